// Endpoints: selects the server to which a client connects. With several addresses, the client tries them in turn until
// a member has named the leader, and then connects to the leader. While one is silent, the pool tries the others too.
import type { ConnectionOptions } from 'node:tls'
import { withoutSecrets } from '../../lib/internal/base.ts'
import { invalid } from './errors.ts'

/**
 * The address of a server, with TLS options if TLS is used.
 * @internal
 */
export interface Target {
  readonly host: string
  readonly port: number
  /** The path of a Unix socket, which is used instead of the host and the port. */
  readonly socket?: string | undefined
  readonly tls: ConnectionOptions | undefined
}

/** What a pool knows about the shard that it belongs to. @internal */
export interface ShardPlace {
  readonly id: string
  /** Its members according to the latest map. */
  targets(): readonly Target[]
  has(target: Target): boolean
  /** A connection has failed, so the map may be out of date. */
  onFailure(): void
}

/** The shard id of the servers that belong to no shard. */
export const unshardedId = ''

/** The number of former leaders that are remembered in addition to the given addresses. */
const learnedMax = 8

export const isSame = (one: Target, other: Target): boolean => one.host === other.host && one.port === other.port

export class Endpoints {
  #targets: Target[]
  #givenCount: number
  #at: number
  #leader: Target | undefined

  /** REQUIRES: `first` is an index of `targets`. */
  constructor(targets: readonly Target[], first = 0) {
    this.#targets = [...targets]
    this.#givenCount = targets.length
    this.#at = first
  }

  get count(): number {
    return this.#targets.length
  }

  /** The server to connect to. */
  get current(): Target {
    return this.#leader ?? (this.#targets[this.#at] as Target)
  }

  /** Whether a member has named `current` as the leader. */
  get hasLeader(): boolean {
    return this.#leader !== undefined
  }

  /** The addresses other than `current`. */
  get others(): readonly Target[] {
    return this.besides(this.current)
  }

  besides(target: Target): readonly Target[] {
    return this.#targets.filter((one) => !isSame(one, target))
  }

  /** `answered` has accepted a connection while `silent` has not. Moves on to it, unless something else already did. */
  replace(silent: Target, answered: Target): void {
    const at = this.#targets.indexOf(answered)
    if (silent !== this.current || at < 0) return
    this.#leader = undefined
    this.#at = at
  }

  /** Takes the `host:port` of the leader that a member has named. */
  learn(address: string): void {
    const leader = targetOf(address, this.current.tls)
    this.#leader = leader
    if (leader === undefined || this.#targets.some((one) => isSame(one, leader))) return
    // The members at the given addresses may all be replaced over time.
    if (this.#targets.push({ ...leader }) > this.#givenCount + learnedMax) this.#targets.splice(this.#givenCount, 1)
  }

  /** Takes the present members of a shard, if one of them is new. */
  update(targets: readonly Target[]): void {
    const isKnown = (target: Target): boolean => this.#targets.some((one) => isSame(one, target))
    if (targets.every(isKnown)) return
    this.#targets = [...targets]
    this.#givenCount = targets.length
    this.#at = 0
  }

  /** A connection to `target` failed or was lost. Moves on to the next address, unless another failure already did. */
  failed(target: Target): void {
    if (target !== this.current) return
    const wasListed = this.#leader === undefined
    this.#leader = undefined
    if (wasListed || isSame(this.current, target)) this.#at = (this.#at + 1) % this.#targets.length
  }
}

/** Parses `host:port`; an IPv6 address may be in brackets. Returns undefined if the text is not valid. */
export function targetOf(address: string, tls: ConnectionOptions | undefined): Target | undefined {
  const [, bracketed, bare, digits] = /^(?:\[([^\]]+)\]|([^\s@[\]]+)):(\d{1,5})$/.exec(address) ?? []
  const host = bracketed ?? bare
  const port = Number(digits)
  return host === undefined || port === 0 || port > 65_535 ? undefined : { host, port, tls }
}

export function targetsOf(addresses: readonly string[], tls: ConnectionOptions | undefined): readonly Target[] {
  if (!Array.isArray(addresses) || addresses.length === 0) throw invalid('addresses must be a list of host:port.')
  return addresses.map((address: unknown) => {
    const target = typeof address === 'string' ? targetOf(address, tls) : undefined
    if (target === undefined)
      throw invalid(`addresses must be a list of host:port, and ${withoutSecrets(String(address))} is none.`)
    return target
  })
}
