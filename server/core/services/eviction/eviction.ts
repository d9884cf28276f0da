// Eviction: runs the library's evictor on the numbered databases, for as long as the policy evicts. The evictor
// estimates the live bytes and chooses the keys. This class decides when it may do so, and tells it of reads.
//
// Every member of a cluster has an evictor, because each bounds its own files and may become the leader. Only that of
// the leader removes keys.

import { type Clock, keyHash, type Source } from '../../../../lib/internal/base.ts'
import type { EvictionBound, Evictor, Victim } from '../../../../lib/internal/eviction.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { leaderOf } from '../../../base/topology/view.ts'
import { importRecordKey } from '../../store/import-record.ts'
import { type Key, systemDatabase } from '../../store/store.ts'
import type { Pause } from '../pause.ts'
import { ReadReports } from './read-reports.ts'
import { type RemovalContext, removeVictims } from './removal.ts'

export interface EvictionContext extends RemovalContext {
  readonly clock: Clock
  readonly pause: Pause
}

/** While an import follows its source, that alone decides what is evicted. */
const hasImport = (source: Source): boolean => source.get(systemDatabase, importRecordKey, false) !== undefined

/** A shard's bound is this much higher while it stores keys that it has given away, or its own would go in their place. */
const leavingFactor = 1.5

export const hashOf = (key: Key): number => keyHash(key, 0, key.length)

export class Eviction {
  readonly evictor: Evictor
  readonly #context: EvictionContext
  readonly #reports: ReadReports | undefined
  readonly #stopWatchingRole: (() => void) | undefined
  readonly #stopWatchingSlots: (() => void) | undefined
  #bound: EvictionBound
  #leads = false
  #isImporting = false
  #isClosed = false
  /** The evictor was told that it may not evict, so it has to be woken. */
  #isHeld = false

  constructor(context: EvictionContext, bound: EvictionBound) {
    const { store } = context
    this.#context = context
    this.#bound = bound
    this.evictor = store.databases.newEvictor({
      ...this.#effectiveBound,
      clock: context.clock,
      seesReads: store.library !== undefined,
      mayEvict: () => {
        this.#isHeld ||= !this.#mayEvict
        return this.#mayEvict
      },
      accepts: (key) => store.shard?.ownership?.serves(slotOf(key)) ?? true,
      remove: (victims) => this.#remove(victims)
    })
    this.#reports = store.cluster && new ReadReports(store.cluster, (hash) => this.evictor.usage.touch(hash))
    this.#stopWatchingRole = store.cluster?.onChange(() => this.#noteRole())
    this.#stopWatchingSlots = store.shard?.onChange(() => {
      this.evictor.configure(this.#effectiveBound)
      if (this.evictor.isExhausted) this.evictor.wake()
    })
    this.#noteRole()
    this.#countIndexes()
  }

  get #effectiveBound(): EvictionBound {
    const step = this.#context.store.shard?.record?.move?.step
    const { maxBytes, policy } = this.#bound
    return { maxBytes: step === 'fenced' || step === 'cleaning' ? leavingFactor * maxBytes : maxBytes, policy }
  }

  get #mayEvict(): boolean {
    return this.#leads && !this.#isClosed && !this.#isImporting && this.#context.pause.mode === undefined
  }

  get countsFrequency(): boolean {
    return this.#bound.policy.endsWith('lfu')
  }

  /** The data exceeds the bound, and only keys without an expiry time are left for a volatile policy, or eviction is stopped. */
  get isExhausted(): boolean {
    const { evictor } = this
    return evictor.isExhausted && this.#mayEvict && (this.#bound.policy.startsWith('volatile') || evictor.isStopped)
  }

  configure(bound: EvictionBound): void {
    if (bound.maxBytes === this.#bound.maxBytes && bound.policy === this.#bound.policy) return
    this.#bound = bound
    this.evictor.configure(this.#effectiveBound)
  }

  touch(hash: number): void {
    this.evictor.usage.touch(hash)
    if (!this.#leads) this.#reports?.add(hash)
  }

  /**
   * What the reply to a write has to wait for; undefined while eviction keeps up. A client's next write follows that
   * reply, so this slows writers without changing the order of their writes.
   */
  backpressure(): Promise<void> | undefined {
    return this.evictor.isBehind ? this.evictor.whenCaughtUp() : undefined
  }

  /** Has to be called about once a second. */
  tick(): void {
    this.#reports?.send()
    this.#countIndexes()
    this.#isImporting = this.#context.store.databases.holds(systemDatabase, importRecordKey)
    this.resume()
  }

  /** Goes on, if the reason why nothing could be evicted has ended. */
  resume(): void {
    if (!this.#isHeld || !this.#mayEvict) return
    this.#isHeld = false
    this.evictor.wake()
  }

  close(): void {
    this.#isClosed = true
    this.#stopWatchingRole?.()
    this.#stopWatchingSlots?.()
    this.#reports?.close()
    this.evictor.close()
  }

  /** Victims are spared if the bound or the policy changes before their turn. */
  #remove(victims: readonly Victim[]): Promise<number> {
    const chosenBy = this.#bound
    const mayEvict = (source: Source): boolean => {
      this.#isImporting = hasImport(source)
      return this.#mayEvict && this.#bound === chosenBy
    }
    return removeVictims({ ...this.#context, evictor: this.evictor, mayEvict }, victims)
  }

  #countIndexes(): void {
    const { indexes } = this.#context.store
    try {
      this.evictor.countIndexes(indexes.appliedIds())
    } catch {
      // The store reports a damaged table itself. The next tick tries again.
    }
  }

  #noteRole(): void {
    const { cluster } = this.#context.store
    this.#leads = cluster === undefined || leaderOf(cluster)?.id === cluster.ownId
    this.resume()
  }
}
