// MoveTask: the lifetime of one leader's work on a move (moves.ts has the overview). MoveSource, MoveTarget and Cleanup
// run their loops in a task, which gives them retries, the rate limit, and guarded changes of the record.
//
// A task is over when its Raft term ends, or when the move ends or reaches its cleanup, which is a task of its own. It
// keeps nothing that the next leader needs.

import {
  type Backoff,
  backoffMs,
  messageOf,
  type PageLimits,
  sleep,
  WakeSignal
} from '../../../../lib/internal/base.ts'
import type { Move, MoveProgress } from '../../../base/topology/shards/moves.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { type DecisionView, databaseIndexes } from '../../../core/store/store.ts'
import { decideOnRecord, type MovesContext } from './context.ts'
import { isSame } from './messages.ts'

/** Both leaders handle such a batch in a few milliseconds. */
const defaultBatchLimits: PageLimits = { entriesMax: 512, bytesMax: 256 * 2 ** 10 }
/** The target parses and indexes the documents of a page in one decision. */
const indexedPageLimits: PageLimits = { entriesMax: 128, bytesMax: 16 * 2 ** 10 }
const backoff: Backoff = { firstMs: 10, mostMs: 250 }
/** An obstacle is logged once it has lasted for this many attempts, which is longer than an election. */
const quietFailures = 16
/** Unused rate is saved for at most this long, so a move that was held up does not catch up at full speed. */
const windowMs = 16

export class MoveTask {
  readonly context: MovesContext
  /** The move as it was recorded when the task began. Its `step` may be out of date. */
  readonly move: Move
  readonly batchLimits: PageLimits
  progress: MoveProgress = { keys: 0, bytes: 0, share: 0 }
  /** Why the move does not advance, for status reports. It is cleared by a step that succeeds. */
  obstacle: string | undefined
  /** Set while clients write faster than the move sends, although its steps succeed (throttle.ts). */
  shortfall: string | undefined
  /** Is called at once when the task ends, while its loop may still wait for an answer. */
  onEnd: (() => void) | undefined
  readonly term: number
  /** The time from which the rate allows more work. */
  #dueMs: number
  #isEnded = false
  readonly #wakeSignal = new WakeSignal()

  constructor(context: MovesContext, move: Move) {
    this.context = context
    this.move = move
    this.batchLimits = context.batchLimits ?? defaultBatchLimits
    this.term = context.store.status().term
    this.#dueMs = context.clock.monotonicMs()
  }

  /** The limits of one page of a scan or cleanup. At a low rate, pages are smaller so that the load stays even. */
  get pageLimits(): PageLimits {
    const { batchLimits, store } = this.context
    const { entriesMax, bytesMax } = batchLimits ?? (store.indexes.mayExist ? indexedPageLimits : defaultBatchLimits)
    return { entriesMax, bytesMax: Math.min(bytesMax, Math.ceil((this.move.bytesPerSecond * windowMs) / 1000)) }
  }

  get isOver(): boolean {
    const { store } = this.context
    if (this.#isEnded || !store.leadership.isReady || store.status().term !== this.term) return true
    return !this.#concerns(store.shard.record?.move)
  }

  /** Whether the recorded move is that of this task, and has not gone on to its cleanup since. */
  #concerns(move: Move | undefined): move is Move {
    return isSame(move, this.move) && (move?.step === 'cleaning') === (this.move.step === 'cleaning')
  }

  /** Whether the task may write in a decision that has this record. */
  isWanted(record: ShardRecord | undefined): record is ShardRecord & { readonly move: Move } {
    return !this.isOver && this.#concerns(record?.move)
  }

  end(): void {
    this.#isEnded = true
    this.onEnd?.()
    this.#wakeSignal.wake()
  }

  /** Repeats the step until the task is over. After a failure it backs off, but it never gives up. */
  async repeat(step: () => Promise<unknown>): Promise<void> {
    for (let failures = 0; !this.isOver;) {
      try {
        await step()
        this.obstacle = undefined
        failures = 0
      } catch (error) {
        this.obstacle = messageOf(error)
        if (++failures === quietFailures)
          this.context.log.warn({ move: this.move.id, obstacle: this.obstacle }, 'a move of slots does not advance')
        await this.sleep(backoffMs(failures, backoff))
      }
    }
  }

  /**
   * Changes the record, unless the task is over by the time the decision runs. Otherwise an old task could act on an
   * outdated answer of the target, and lift a fence that a later task has committed.
   */
  change(change: (record: ShardRecord, move: Move, view: DecisionView) => ShardRecord): Promise<void> {
    return decideOnRecord(this.context.store, (record, view) => ({
      result: undefined,
      next: this.isWanted(record) ? change(record, record.move, view) : record
    }))
  }

  /** Resolves early if `end` is called. */
  async sleep(ms: number): Promise<void> {
    if (ms <= 0 || this.#isEnded) return
    await sleep(this.context.clock, Math.ceil(ms), this.#wakeSignal)
  }

  /** The time until the rate allows more work. It is a millisecond short, because a timer may fire that much early. */
  get restMs(): number {
    return Math.max(0, Math.floor(this.#dueMs - this.context.clock.monotonicMs() - 1))
  }

  /** Counts bytes against the rate of the move, which increases `restMs`. */
  spend(bytes: number): void {
    const fromMs = Math.max(this.#dueMs, this.context.clock.monotonicMs() - windowMs)
    this.#dueMs = fromMs + (1000 * bytes) / this.move.bytesPerSecond
  }

  /** Estimates the number of keys in all databases, including those of slots that do not move. */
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
