// MoveTask: the part that one leader has in a move, or in its cleanup, during one term. It keeps nothing that the next leader
// needs.

import { type Backoff, backoffMs } from '../../../lib/base/backoff.ts'
import { sleep, WakeSignal } from '../../../lib/base/clock.ts'
import type { PageLimits } from '../../../lib/base/source.ts'
import { type DecisionView, databaseIndexes } from '../../store/store.ts'
import type { Move, MoveProgress } from '../../topology/shards/moves.ts'
import type { ShardRecord } from '../../topology/shards/record.ts'
import { decideOnRecord, type MovesContext } from './context.ts'
import { isSame } from './messages.ts'

/** Both leaders handle such a batch in a few milliseconds. */
const defaultBatchLimits: PageLimits = { entriesMax: 512, bytesMax: 256 * 2 ** 10 }
const backoff: Backoff = { firstMs: 10, mostMs: 250 }
/** An obstacle is logged once it has lasted for this many attempts, which is longer than an election. */
const quietFailures = 16
/** The rate holds for each interval of this length, so a move does not make up for the time in which a shard was busy. */
const burstMs = 16

export class MoveTask {
  readonly context: MovesContext
  /** As it was when the task began. */
  readonly move: Move
  readonly batchLimits: PageLimits
  /** The limits of one step at the rate of the move. */
  readonly pageLimits: PageLimits
  progress: MoveProgress = { keys: 0, bytes: 0, share: 0 }
  obstacle: string | undefined
  readonly term: number
  #dueMs: number
  #isEnded = false
  readonly #wakeSignal = new WakeSignal()

  constructor(context: MovesContext, move: Move) {
    this.context = context
    this.move = move
    this.batchLimits = context.batchLimits ?? defaultBatchLimits
    const bytesMax = Math.min(this.batchLimits.bytesMax, Math.ceil((move.bytesPerSecond * burstMs) / 1000))
    this.pageLimits = { ...this.batchLimits, bytesMax }
    this.term = context.store.status().term
    this.#dueMs = context.clock.monotonicMs()
  }

  get isOver(): boolean {
    const { store } = this.context
    if (this.#isEnded || !store.leadership.isReady || store.status().term !== this.term) return true
    return !this.#concerns(store.shard.record?.move)
  }

  #concerns(move: Move | undefined): move is Move {
    return isSame(move, this.move) && (move?.step === 'cleaning') === (this.move.step === 'cleaning')
  }

  end(): void {
    this.#isEnded = true
    this.#wakeSignal.wake()
  }

  /** Repeats the step until the task is over, and with pauses while it fails. */
  async repeat(step: () => Promise<unknown>): Promise<void> {
    for (let failures = 0; !this.isOver; ) {
      try {
        await step()
        this.obstacle = undefined
        failures = 0
      } catch (error) {
        this.obstacle = error instanceof Error ? error.message : String(error)
        if (++failures === quietFailures)
          this.context.log.warn({ move: this.move.id, obstacle: this.obstacle }, 'a move of slots does not advance')
        await this.sleep(backoffMs(failures, backoff))
      }
    }
  }

  /** Makes the change only if the task is not over when its turn comes. An answer may be older than a later task's fence. */
  change(change: (record: ShardRecord, move: Move, view: DecisionView) => ShardRecord): Promise<void> {
    return decideOnRecord(this.context.store, (record, view) => ({
      result: undefined,
      next: !this.isOver && this.#concerns(record.move) ? change(record, record.move, view) : record
    }))
  }

  /** Ends early with the task. */
  async sleep(ms: number): Promise<void> {
    if (ms <= 0 || this.#isEnded) return
    await sleep(this.context.clock, Math.ceil(ms), this.#wakeSignal)
  }

  /** The time until the rate allows more work. A timer may fire a millisecond early. */
  get restMs(): number {
    return Math.max(0, Math.floor(this.#dueMs - this.context.clock.monotonicMs() - 1))
  }

  spend(bytes: number): void {
    const fromMs = Math.max(this.#dueMs, this.context.clock.monotonicMs() - burstMs)
    this.#dueMs = fromMs + (1000 * bytes) / this.move.bytesPerSecond
  }

  /** The keys of all slots and databases. */
  async estimateKeys(): Promise<number> {
    const { databases } = this.context.store
    let keys = 0
    for (const database of databaseIndexes) {
      if (databases.storedIdOf(database) === undefined) continue
      keys += databases.spaceOf(database).estimateCount({ collections: true })
      await new Promise(setImmediate)
    }
    return keys
  }
}
