// Admission: lets a transaction succeed although other transactions keep changing what it reads. After several conflicts
// it gets *priority*, during which the commits wait that meet its reads.
//
// 1. Transactions that conflict with each other wait for priority in one queue, in the order of their arrival. Those of
//    different queues run concurrently.
// 2. A transaction at the front of its queue waits for those that conflict with it and have reached their fronts earlier.
// 3. Priority is limited in time, because the function of the transaction may wait for a commit that waits for it.

import { timers } from '../../../base/timers.ts'
import type { TransactionAttempt } from './attempt.ts'
import type { LongHolds } from './long-holds.ts'
import type { RecentReads } from './recent-reads.ts'

/** @internal */
export interface Contender {
  readonly reads: RecentReads
  /** The last attempt. The next one will probably write the same keys. */
  readonly failed: TransactionAttempt
}

interface Queue {
  front: Contender
  frontEnded: Promise<void>
  lastEnded: Promise<void>
}

/** Each commit is compared with the front of each queue. Further transactions join the queue that has moved last. */
const queuesMax = 8

const conflict = (a: Contender, b: Contender): boolean => a.reads.mayMeet(b.failed) || b.reads.mayMeet(a.failed)

/** @internal */
export class Admission {
  readonly #longHolds: LongHolds
  #queues: Queue[] = []

  constructor(longHolds: LongHolds) {
    this.#longHolds = longHolds
  }

  /** Returns undefined if the attempt may commit. Otherwise the caller has to wait, and to ask again. */
  obstacleOf(attempt: TransactionAttempt): Promise<void> | undefined {
    const queue = this.#queues.find(({ front }) => front.reads.mayMeet(attempt))
    if (queue !== undefined) this.#longHolds.noteWait(queue.frontEnded)
    return queue?.lastEnded
  }

  /** Runs `work` with priority, which it may end early. */
  async withPriority<Result>(
    front: Contender,
    msMax: number,
    work: (end: () => void) => Promise<Result>
  ): Promise<Result> {
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    const joined = this.#queues.find((one) => conflict(one.front, front)) ?? this.#queues[queuesMax - 1]
    const queue = joined ?? { front, frontEnded: ended, lastEnded: ended }
    const before = joined?.lastEnded
    queue.lastEnded = ended
    if (before !== undefined) await before
    const others = this.#queues.filter((one) => one !== queue)
    this.#queues = [...others, Object.assign(queue, { front, frontEnded: ended })]
    await Promise.all(others.filter((one) => conflict(one.front, front)).map((one) => one.frontEnded))
    const end = (): void => {
      if (queue.lastEnded === ended) this.#queues = this.#queues.filter((one) => one !== queue)
      resolve()
    }
    const cancelTimer = timers.after(msMax, end, true)
    try {
      return await work(end)
    } finally {
      cancelTimer()
      end()
    }
  }
}
