// Throttle: backpressure on the clients of a move's source (moves.ts has the overview). The fence needs a moment at
// which nearly the whole log is sent, and that never comes if clients write faster than the move sends.
//
// The *lag* is the number of logged operations that the move has not read yet. If it persists, the throttle makes it
// shrink: for every two changes that the move reads, clients may make one. It delays the replies to their writes until the
// move has read enough. For example, if 50 clients have each written one key, the last one gets its reply after the move
// has read 100 changes. A client waits for its reply before its next write runs, so the number of clients does not matter.
//
// The moving slots and the other slots have an allowance each. That of the others applies only while their changes set the
// pace: the move has to read past them, and one batch examines only a limited part of the log.

import { noop, type Spans } from '../../../../lib/internal/base.ts'
import type { Write } from '../../../../lib/internal/workspace.ts'
import { maskOf } from '../../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { isZeroCopy, writesAt } from '../../../core/store/databases.ts'
import type { Key, WriteObserver, WriteThrottle } from '../../../core/store/store.ts'
import type { ReadBatch } from './stream.ts'
import type { MoveTask } from './task.ts'

/** Clients are not slowed down if the move catches up within this many batches. */
const freeBatches = 16
/** The rates are compared over this time. */
const windowMs = 10_000
/**
 * The target counts as silent once it takes this much longer than for its slowest answer in the last `gapsMax` batches.
 * The delayed replies are then sent.
 * With a fixed limit of 1 s, 50 clients would outrun a link that takes 2 s for 50 changes.
 */
const overdueMs = 1_000
const gapsMax = 16

type Answered = 'batch' | 'fragment'

/** The changes that clients may make. */
class Allowance {
  written = 0
  #granted = 0
  /** Each waits until `#granted` has reached what was written up to its own write. */
  readonly #waiting: { readonly written: number; readonly resolve: () => void }[] = []

  wait(): Promise<void> | undefined {
    const { written } = this
    return written <= this.#granted ? undefined : new Promise((resolve) => this.#waiting.push({ written, resolve }))
  }

  /** What clients have not used is not saved, so that they cannot write it all at once. */
  grant(changes: number): void {
    this.#granted = Math.min(this.#granted + changes, this.written)
    const end = this.#waiting.findIndex(({ written }) => written > this.#granted)
    for (const { resolve } of this.#waiting.splice(0, end < 0 ? this.#waiting.length : end)) resolve()
  }
}

export class Throttle implements WriteThrottle, WriteObserver {
  readonly #task: MoveTask
  readonly #mask: Uint8Array
  readonly #moving = new Allowance()
  readonly #others = new Allowance()
  #slowsOthers = false
  /** The number of batches since the last `reset`. */
  #batches = 0
  /** The start of the present comparison of rates, the lag at that time, and the operations read since. */
  #window = { startMs: 0, lag: 0, taken: 0 }
  /** For each of the last batches, the longest time between two answers of the target. */
  #gapsMs: number[] = []
  /** What the target answered last. After a fragment, the next gap belongs to the same batch. */
  #answered: Answered = 'batch'
  #answeredAtMs = 0
  #cancelTimer: () => void = noop

  constructor(task: MoveTask) {
    this.#task = task
    this.#mask = maskOf(task.move.slots)
    task.onEnd = () => this.reset()
  }

  /** Has to follow each batch, unless `reset` does. The batch has read `taken` operations, and has left `lag` unread. */
  note({ changes, isLimitedByLog }: ReadBatch, taken: number, lag: number): void {
    const { store, clock } = this.#task.context
    if (this.#task.isOver) return
    const nowMs = clock.monotonicMs()
    if (this.#batches === 0) {
      this.#gapsMs = []
      this.#answeredAtMs = nowMs
    }
    if (++this.#batches <= freeBatches) {
      this.#window = { startMs: nowMs, lag, taken: 0 }
      return
    }
    store.shard.throttle = this
    store.writeObservers.add(this)
    this.#slowsOthers = isLimitedByLog && changes.others > changes.moving
    // A rare write to the moving slots must not wait until the move has read past all those of the others.
    this.#moving.grant(changes.moving / 2 + Number(this.#slowsOthers))
    this.#others.grant(this.#slowsOthers ? changes.others / 2 : Number.POSITIVE_INFINITY)
    this.#compareRates(nowMs, taken, lag)
    this.#restartSilenceTimer()
  }

  noteAnswer(answered: Answered): void {
    const nowMs = this.#task.context.clock.monotonicMs()
    const earlierMs = this.#answered === 'fragment' ? (this.#gapsMs.pop() ?? 0) : 0
    this.#gapsMs = [...this.#gapsMs, Math.max(earlierMs, nowMs - this.#answeredAtMs)].slice(-gapsMax)
    this.#answered = answered
    this.#answeredAtMs = nowMs
    if (this.#batches > freeBatches) this.#restartSilenceTimer()
  }

  #restartSilenceTimer(): void {
    this.#cancelTimer()
    this.#cancelTimer = this.#task.context.clock.after(Math.max(0, ...this.#gapsMs) + overdueMs, () => {
      this.#releaseAll()
      this.#restartSilenceTimer()
    })
  }

  /** Lets clients write freely, because the move has caught up, failed or ended. */
  reset(): void {
    const { store } = this.#task.context
    this.#batches = 0
    this.#task.shortfall = undefined
    // The task of a later term may have set its own.
    if (store.shard.throttle === this) store.shard.throttle = undefined
    store.writeObservers.delete(this)
    this.#cancelTimer()
    this.#releaseAll()
  }

  #releaseAll(): void {
    for (const allowance of [this.#moving, this.#others]) allowance.grant(Number.POSITIVE_INFINITY)
  }

  written(writes: readonly Write[] | Spans): void {
    for (const write of isZeroCopy(writes) ? writesAt(writes) : writes)
      if ('key' in write) (this.#isMoving(write.key) ? this.#moving : this.#others).written++
  }

  wait(keys: readonly Key[] | undefined): Promise<void> | undefined {
    if (keys?.some((key) => this.#isMoving(key)) ?? true) return this.#moving.wait()
    return this.#slowsOthers ? this.#others.wait() : undefined
  }

  #isMoving(key: Key): boolean {
    return this.#mask[slotOf(key)] === 1
  }

  /** The lag can still grow, by the server's own writes and those of ever new connections. */
  #compareRates(nowMs: number, taken: number, lag: number): void {
    const task = this.#task
    const window = this.#window
    window.taken += taken
    if (nowMs - window.startMs < windowMs) return
    this.#window = { startMs: nowMs, lag, taken: 0 }
    const rateOf = (operations: number): number => Math.round((1000 * operations) / (nowMs - window.startMs))
    const written = rateOf(window.taken + lag - window.lag)
    const read = rateOf(window.taken)
    const shortfall = `Clients write ${written} changes a second to the source, and the move passes only ${read}. Reduce the writes, or check the disks of the target and the network.`
    if (lag >= window.lag && task.shortfall === undefined)
      task.context.log.warn({ move: task.move.id, obstacle: shortfall }, 'a move of slots does not catch up')
    task.shortfall = lag >= window.lag ? shortfall : undefined
  }
}
