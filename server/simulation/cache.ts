// Cache: a workload for servers with a volatile eviction policy. Each key is written once, so no check needs a search:
//
// 1. A key is whole or missing, and does not vanish within a transaction.
// 2. A key that was evicted never returns, on any node.
// 3. A key without an expiry time is never evicted.
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import type { Verdict } from './linearizability.ts'
import type { Random } from './random.ts'
import type { ClientConnection, RequestWords, Workload } from './transactions.ts'
import { Violation } from './violation.ts'

interface Written {
  readonly key: string
  /** A string has one part, and a list several. */
  readonly parts: readonly string[]
  readonly isVolatile: boolean
  isEvicted: boolean
}

/** Longer than any simulation, so only an eviction removes a key. */
const ttlSeconds = '1000000'
const partBytes = 1_000
/** A list of this length has subkeys. */
const listParts = 12

export class Cache implements Workload {
  /** The number of acknowledged keys that a read has missed. */
  evicted = 0
  operations = 0
  readonly #random: Random
  readonly #acknowledged: Written[] = []
  #fault: string | undefined

  constructor({ random }: { readonly random: Random }) {
    this.#random = random
  }

  get objectCount(): number {
    return this.#acknowledged.length
  }

  perform(connection: ClientConnection): Promise<boolean> {
    this.operations++
    if (this.objectCount === 0 || this.#random.chance(50)) return this.#write(connection)
    return this.read(connection, this.#random.between(0, this.objectCount - 1))
  }

  async read(connection: ClientConnection, object: number): Promise<boolean> {
    const written = this.#acknowledged[object] as Written
    const { key, parts, isVolatile, isEvicted: wasEvicted } = written
    const request = parts.length === 1 ? ['MGET', key] : ['LRANGE', key, '0', '-1']
    const replies = await transact(connection, [['EXISTS', key], request])
    if (replies === undefined) return false
    const exists = replies[0] === 1
    if (String(replies[1]) !== (exists ? String(parts) : '')) this.#fault ??= `${key} is neither whole nor missing.`
    if (exists && wasEvicted) this.#fault ??= `${key} has returned after its eviction.`
    if (!exists && !isVolatile) this.#fault ??= `${key} has no expiry time, and is missing.`
    if (!exists && !written.isEvicted) this.evicted++
    written.isEvicted ||= !exists
    return true
  }

  /** Throws a Violation. */
  check(): Verdict<unknown, unknown> {
    if (this.#fault !== undefined) throw new Violation('an eviction is a delete of a whole key', this.#fault)
    return { verdict: 'linearizable', steps: 0 }
  }

  async #write(connection: ClientConnection): Promise<boolean> {
    const key = `cached ${this.operations}`
    const isVolatile = this.#random.chance(90)
    const length = this.#random.chance(30) ? listParts : 1
    const parts = Array.from({ length }, (_, i) => `${key}.${i}`.padEnd(isVolatile ? partBytes : 0, '.'))
    const requests = [[length === 1 ? 'SET' : 'RPUSH', key, ...parts]]
    if (isVolatile) requests.push(['EXPIRE', key, ttlSeconds])
    if ((await transact(connection, requests)) === undefined) return false
    this.#acknowledged.push({ key, parts, isVolatile, isEvicted: false })
    return true
  }
}

/** Undefined if the transaction has failed, or its outcome is unknown. */
async function transact(
  connection: ClientConnection,
  requests: readonly RequestWords[]
): Promise<readonly ReplyValue[] | undefined> {
  const replies = (await connection.ask([['MULTI'], ...requests, ['EXEC']]))?.at(-1)
  return Array.isArray(replies) && !replies.some((reply) => reply instanceof ReplyError) ? replies : undefined
}
