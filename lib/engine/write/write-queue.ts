// WriteQueue: applies large write groups on a thread, one at a time, so that they do not block the event loop. Later
// groups wait behind them, which keeps the order. Between two groups no thread uses the log or the memtable, so both
// can be replaced at that moment, even if large groups follow one another.

import type { Turn } from '../read/turn.ts'

export interface QueuedGroup {
  /** The number of operations. */
  readonly weight: number
  /** Only for a large group: writes it on a thread. Never rejects. The returned function ends the write. */
  readonly start?: (() => Promise<() => void>) | undefined
  /** Called when the group is the next one. Returns a promise if `writeNow` would have to wait for the disk. */
  readonly prepare?: () => Promise<unknown> | undefined
  /** Writes the group on the event loop. */
  writeNow(): void
}

interface Queued {
  readonly group: QueuedGroup
  readonly resolve: () => void
  /** The reads that were called after this group and before the next one. */
  readonly reads: (() => void)[]
}

export class WriteQueue {
  readonly #turn: Turn
  #queue: Queued[] = []
  /** Number of groups that are not written yet. */
  #left = 0
  #last: Promise<void> = Promise.resolve()
  #isProcessing = false
  #isOccupied = false
  /** The group that a thread is writing. */
  #onThread: Queued | undefined
  #between: (() => void)[] = []

  constructor(turn: Turn) {
    this.#turn = turn
  }

  /** Resolves when all added groups are written; undefined if there are none. */
  get last(): Promise<void> | undefined {
    return this.#left > 0 ? this.#last : undefined
  }

  /** Whether a thread is using the log and the memtable. */
  get isWriting(): boolean {
    return this.#onThread !== undefined
  }

  /** Resolves when the group has been written or has failed. */
  add(group: QueuedGroup): Promise<void> {
    this.#left++
    this.#last = new Promise((resolve) => {
      this.#queue.push({ group, resolve, reads: [] })
    })
    if (!this.#isProcessing) void this.#process()
    return this.#last
  }

  async #process(): Promise<void> {
    this.#isProcessing = true
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      const { group } = next
      const preparing = group.prepare?.()
      if (preparing !== undefined) {
        // The group stays in the queue, so `writeNow` can still write it in its place.
        await preparing
        continue
      }
      this.#queue.shift()
      if (group.start !== undefined) {
        this.#onThread = next
        const end = await group.start()
        this.#onThread = undefined
        this.#end(next, end)
        for (const work of this.#between.splice(0)) work()
      } else this.#end(next, () => group.writeNow())
      // Even without a pause, the calls that have waited for this group continue before the next one is written.
      await this.#turn.spend(group.start === undefined ? group.weight : 1)
    }
    this.#isProcessing = false
  }

  #end({ resolve, reads }: Queued, end: () => void): void {
    this.#left--
    end()
    runAll(reads)
    resolve()
  }

  /** Writes all waiting groups on the event loop. REQUIRES: no thread is writing. */
  writeNow(): void {
    // The group of the thread is applied, although the event loop has not heard of that yet.
    if (this.#onThread !== undefined) runAll(this.#onThread.reads)
    while (this.#queue.length > 0) {
      const next = this.#queue.shift() as Queued
      this.#end(next, () => next.group.writeNow())
    }
    // Only the group on the thread is left. A loop that waited for a resolved promise would never let it end.
    if (this.isWriting) this.#last = this.whenFree(() => undefined)
  }

  /** Runs `work` while no thread is writing: at once, or after the current group. */
  whenFree<Result>(work: () => Result): Promise<Result> {
    return runFrom(this.isWriting || this.#isOccupied ? this.#between : undefined, work)
  }

  /** Makes `whenFree` wait for other work. REQUIRES: the write queue has no groups, as in a member of a cluster. */
  async occupy(work: () => Promise<void>): Promise<void> {
    this.#isOccupied = true
    try {
      await work()
    } finally {
      this.#isOccupied = false
      runAll(this.#between)
    }
  }

  /** Runs `read` when the groups that were added so far are written, and before any later one is. */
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
