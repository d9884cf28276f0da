// Etcd: the keys, transactions, leases and watches of etcd. Keys are relative to the configured prefix, and values are
// JSON. The gateway writes bytes as base64 and 64-bit numbers as strings, and leaves out fields that are 0, false or
// empty.

import { type Clock, type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import type { EtcdConfig } from '../../../base/config/config.ts'
import { Gateway, parsed } from './gateway.ts'

export interface EtcdEntry {
  readonly key: string
  /** Undefined if it is no JSON. */
  readonly value: unknown
  readonly lease: string
  /** The revision of its last change. */
  readonly revision: number
}

export interface Listing {
  readonly entries: readonly EtcdEntry[]
  /** The number of all keys that match. */
  readonly count: number
  readonly revision: number
}

export type EtcdEvent = EtcdEntry & { readonly isDeleted: boolean }

/** The key has this lease, or this revision. A missing key has revision 0. */
export type Condition = { readonly key: string } & ({ readonly lease: string } | { readonly revision: number })

export type EtcdWrite =
  { readonly put: string; readonly value: unknown; readonly lease?: string } | { readonly deletePrefix: string }

const decode = (base64: unknown): string => Buffer.from(String(base64 ?? ''), 'base64').toString()
const encode = (text: string): string => Buffer.from(text).toString('base64')
const itemsOf = (list: unknown): Fields[] => (Array.isArray(list) ? list.map(fieldsOf) : [])

export class Etcd {
  readonly #gateway: Gateway
  readonly #prefix: string

  constructor(config: EtcdConfig, clock: Clock) {
    this.#gateway = new Gateway(config, clock)
    this.#prefix = config.prefix
  }

  async get(key: string): Promise<EtcdEntry | undefined> {
    return (await this.#read({ key: this.#keyOf(key) })).entries[0]
  }

  list(prefix: string): Promise<Listing> {
    return this.#read(this.#rangeOf(prefix))
  }

  /** Lists only the key that has changed last, without its value. */
  newest(prefix: string): Promise<Listing> {
    return this.#read({
      ...this.#rangeOf(prefix),
      sort_order: 'DESCEND',
      sort_target: 'MOD',
      limit: 1,
      keys_only: true
    })
  }

  /** Makes the writes if all conditions hold, and returns whether they did. */
  async transact(conditions: readonly Condition[], writes: readonly EtcdWrite[]): Promise<boolean> {
    const compare = conditions.map((each) => ({
      key: this.#keyOf(each.key),
      ...('lease' in each ? { target: 'LEASE', lease: each.lease } : { target: 'MOD', mod_revision: each.revision })
    }))
    const success = writes.map((each) =>
      'put' in each
        ? { request_put: { key: this.#keyOf(each.put), value: encode(JSON.stringify(each.value)), lease: each.lease } }
        : { request_delete_range: this.#rangeOf(each.deletePrefix) }
    )
    return (await this.#gateway.send({ path: 'kv/txn', body: { compare, success } }))['succeeded'] === true
  }

  /** Writes a key with a new lease, and returns the lease; undefined if the key has another revision. */
  async acquire(key: string, value: unknown, seconds: number, revision = 0): Promise<string | undefined> {
    const lease = String((await this.#gateway.send({ path: 'lease/grant', body: { TTL: seconds } }))['ID'])
    if (await this.transact([{ key, revision }], [{ put: key, value, lease }])) return lease
    // This also frees the key if the transaction has failed only because it was repeated.
    await this.revoke(lease)
    return undefined
  }

  /** Returns false if the lease has ended. */
  async renew(lease: string): Promise<boolean> {
    return Number((await this.#gateway.send({ path: 'lease/keepalive', body: { ID: lease } }))['TTL']) > 0
  }

  /** It never rejects, because the lease also ends by itself. */
  async revoke(lease: string): Promise<void> {
    await this.#gateway.send({ path: 'lease/revoke', body: { ID: lease } }).catch(() => {})
  }

  /** Passes on the changes after a revision, until it rejects. */
  async watch(
    prefix: string,
    after: number,
    onEvents: (events: EtcdEvent[]) => void,
    signal: AbortSignal
  ): Promise<void> {
    const body = { create_request: { ...this.#rangeOf(prefix), start_revision: after + 1 } }
    const onAnswer = ({ events }: Fields): void =>
      onEvents(
        itemsOf(events).map(({ type, kv }) => ({ ...this.#entryOf(fieldsOf(kv)), isDeleted: type === 'DELETE' }))
      )
    await this.#gateway.send({ path: 'watch', body, signal, onAnswer })
  }

  close(): void {
    this.#gateway.close()
  }

  async #read(body: object): Promise<Listing> {
    const { header, kvs, count = 0 } = await this.#gateway.send({ path: 'kv/range', body })
    const entries = itemsOf(kvs).map((kv) => this.#entryOf(kv))
    return { entries, count: Number(count), revision: Number(fieldsOf(header)['revision']) }
  }

  #entryOf({ key, value, lease = 0, mod_revision: revision }: Fields): EtcdEntry {
    const name = decode(key).slice(this.#prefix.length)
    return { key: name, value: parsed(decode(value)), lease: String(lease), revision: Number(revision) }
  }

  #keyOf(key: string): string {
    return encode(this.#prefix + key)
  }

  /** No text in UTF-8 has the byte 0xff. */
  #rangeOf(prefix: string): object {
    const end = Buffer.concat([Buffer.from(this.#prefix + prefix), Buffer.of(0xff)])
    return { key: this.#keyOf(prefix), range_end: end.toString('base64') }
  }
}
