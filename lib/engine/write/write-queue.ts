// WriteQueue: the records that could not be applied at once, in their order. It is usually empty. It holds:
//
// - large records, which a thread writes so that they do not block the event loop (`start`);
// - deferred writes, which have to read before their operations are known (`prepare`);
// - ordinary records that were submitted after one of these, and must not overtake it.
//
// The records are written one at a time. Two kinds of work run between them: reads that were called at that point of
// the order (`inOrder`), and work that needs the log or the memtable while no thread uses them (`whenFree`).
//
// For example, a program calls `batch` with 10 MB, then `get('a')`, then `put('a', 2)`. A thread writes the batch, while
// the other two calls wait here. The get sees the batch, but not the later put.

import { assert } from '../../base/assert.ts'
import type { Turn } from '../read/turn.ts'

export interface QueuedRecord {
  /** The cost of writing it on the event loop, in point reads (read/turn.ts). */
  readonly weight: number
  /** Only for a large record: writes it on a thread. Never rejects. The returned function answers the callers. */
  readonly start?: (() => Promise<() => void>) | undefined
  /** Called when the record is at the front. It returns a promise while it is not ready, and is then called again. */
  readonly prepare?: () => Promise<unknown> | undefined
  /** Writes the record on the event loop. */
  writeNow(): void
}

interface Queued {
  readonly record: QueuedRecord
  readonly resolve: () => void
  /** The reads that were called after this record and before the next one. */
  readonly reads: (() => void)[]
}

export class WriteQueue {
  readonly #turn: Turn
  #queue: Queued[] = []
  /** Number of records that are not written yet. */
  #left = 0
  #last: Promise<void> = Promise.resolve()
  #isProcessing = false
  #isOccupied = false
  /** The record that a thread is writing. */
  #onThread: Queued | undefined
  /** The calls of `whenFree` that wait. */
  #between: (() => void)[] = []

  constructor(turn: Turn) {
    this.#turn = turn
  }

  /** Resolves when all added records are written; undefined if there are none. */
  get last(): Promise<void> | undefined {
    return this.#left > 0 ? this.#last : undefined
  }

  /** Whether a thread is using the log and the memtable. */
  get isWriting(): boolean {
    return this.#onThread !== undefined
  }

  get isFree(): boolean {
    return !this.isWriting && !this.#isOccupied
  }

  /** Resolves when the record has been written or has failed. */
  add(record: QueuedRecord): Promise<void> {
    this.#left++
    this.#last = new Promise((resolve) => {
      this.#queue.push({ record, resolve, reads: [] })
    })
    if (!this.#isProcessing) void this.#process()
    return this.#last
  }

  async #process(): Promise<void> {
    this.#isProcessing = true
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      const { record } = next
      const preparing = record.prepare?.()
      if (preparing !== undefined) {
        // The record stays in the queue meanwhile, so that a synchronous read can still force its write (`writeNow`).
        await preparing
        continue
      }
      this.#queue.shift()
      const { start } = record
      if (start !== undefined) {
        this.#onThread = next
        const end = await start()
        this.#onThread = undefined
        this.#end(next, end)
        for (const work of this.#between.splice(0)) work()
      } else this.#end(next, () => record.writeNow())
      // This lets the event loop continue after much work. In any case it yields one microtask, in which the code that
      // awaits this record continues before the next record is written.
      await this.#turn.spend(start === undefined ? record.weight : 1)
    }
    this.#isProcessing = false
  }

  #end({ resolve, reads }: Queued, end: () => void): void {
    this.#left--
    end()
    runAll(reads)
    resolve()
  }

  /** For a synchronous read: writes all waiting records on the event loop. REQUIRES: the thread has finished. */
  writeNow(): void {
    // The thread has applied its record, but its promise has not resolved yet. Its reads precede the next record.
    if (this.#onThread !== undefined) runAll(this.#onThread.reads)
    while (this.#queue.length > 0) {
      const next = this.#queue.shift() as Queued
      this.#end(next, () => next.record.writeNow())
    }
    // `#last` has resolved, but the thread's record still counts in `#left`. A caller that awaits `last` in a loop
    // would spin in microtasks, and the event loop would never deliver the thread's result. So `last` gets a new
    // promise.
    if (this.isWriting) this.#last = this.whenFree(() => undefined)
  }

  /** Runs `work` while no thread is writing: at once, or after the current record. */
  whenFree<Result>(work: () => Result): Promise<Result> {
    return runFrom(this.isFree ? undefined : this.#between, work)
  }

  /**
   * Makes `whenFree` wait until `work` has ended. A cluster member uses it while it applies a long entry in slices
   * (applier.ts).
   */
  async occupy(work: () => Promise<void>): Promise<void> {
    assert(this.isFree, 'the memtable is filled by one writer at a time')
    this.#isOccupied = true
    try {
      await work()
    } finally {
      this.#isOccupied = false
      runAll(this.#between)
    }
  }

  /** Runs `read` when the records that were added so far are written, and before any later one is. */
  inOrder<Result>(read: () => Result | Promise<Result>): Promise<Result> {
    return runFrom((this.#queue.at(-1) ?? this.#onThread)?.reads, read)
  }
}

/** Adds `work` to a list, or runs it at once if there is none. Resolves to its result. */
function runFrom<Result>(list: (() => void)[] | undefined, work: () => Result | Promise<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const run = (): void => {
      try {
        resolve(work())
      } catch (error) {
        reject(error)
      }
    }
    if (list === undefined) run()
    else list.push(run)
  })
}

function runAll(list: (() => void)[]): void {
  for (const run of list.splice(0)) run()
}
