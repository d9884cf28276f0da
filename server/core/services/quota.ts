// Quota: a limit for the size of the data, which clients know as `maxmemory`. With the policy `noeviction`, the size is
// measured once a second, so that requests only read a flag. The other policies make room instead (eviction/).

import { type EvictionPolicy, evictionPolicies } from '../../../lib/internal/base.ts'
import type { Arguments, CommandDescription } from '../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { dataBytesOf, type Store } from '../store/store.ts'
import { Eviction, type EvictionContext } from './eviction/eviction.ts'

export type QuotaPolicy = EvictionPolicy | 'noeviction'
export const quotaPolicies: readonly QuotaPolicy[] = [...evictionPolicies, 'noeviction']

const overQuota = errorReply("command not allowed when used memory > 'maxmemory'.", 'OOM')

const flushTicks = 5

/** REQUIRES: the command has the flag `write`. */
export const addsData = (command: CommandDescription, args: Arguments): boolean =>
  command.addsData?.(args) ?? !command.flags.includes('allow_oom')

export class Quota {
  readonly #store: Store
  readonly #context: EvictionContext
  #eviction: Eviction | undefined
  #policy: QuotaPolicy = 'noeviction'
  #bytesMax = 0
  #isClosed = false
  #isExceeded = false
  #ticks = 0

  constructor(context: EvictionContext) {
    this.#store = context.store
    this.#context = context
  }

  /** Undefined unless an evicting policy is in effect. */
  get eviction(): Eviction | undefined {
    return this.#eviction
  }

  get policy(): QuotaPolicy {
    return this.#policy
  }

  set policy(policy: QuotaPolicy) {
    this.#policy = policy
    this.tick()
  }

  /** 0 means no limit. */
  get bytesMax(): number {
    return this.#bytesMax
  }

  set bytesMax(bytes: number) {
    this.#bytesMax = bytes
    this.tick()
  }

  /** Whether writes that add data are refused. */
  get isExceeded(): boolean {
    return this.#eviction?.isExhausted ?? this.#isExceeded
  }

  /** The live bytes with an evicting policy, and otherwise the size of the tables and the memtable. */
  get usedBytes(): number {
    return this.#eviction?.evictor.liveBytes ?? dataBytesOf(this.#store)
  }

  refusalOf(command: CommandDescription, args: Arguments): Reply | undefined {
    if (!this.isExceeded || !command.flags.includes('write')) return undefined
    return addsData(command, args) ? overQuota : undefined
  }

  /** Has to be called about once a second. */
  tick(): void {
    if (this.#isClosed) return
    if (this.#policy === 'noeviction') {
      this.#endEviction()
      this.#measure()
      return
    }
    const bound = { maxBytes: this.#bytesMax || Number.POSITIVE_INFINITY, policy: this.#policy }
    this.#isExceeded = false
    this.#eviction ??= new Eviction(this.#context, bound)
    this.#eviction.configure(bound)
    this.#eviction.tick()
  }

  close(): void {
    this.#isClosed = true
    this.#endEviction()
  }

  #endEviction(): void {
    this.#eviction?.close()
    this.#eviction = undefined
  }

  #measure(): void {
    // A memtable that is being flushed is missing from the size, so the data has not shrunk.
    const isFlushing = this.#isExceeded && (this.#store.engineStats()?.memory.frozen ?? 0) > 0
    this.#isExceeded = this.#bytesMax > 0 && (isFlushing || this.usedBytes > this.#bytesMax)
    // Without puts the memtable never fills, and deletes free nothing until they are in tables. The engine reports errors.
    if (this.#isExceeded && ++this.#ticks % flushTicks === 0) this.#store.databases.flush().catch(() => undefined)
  }
}
