// Updates: runs the calls of `update` on one key in their order. Side by side, each would spoil the attempts of the others.
// The running call may do the work of those that wait behind it (update-round.ts).

import { afterAnyTime, type Cancel, type Clock, noop, onAbort } from '../../lib/internal/base.ts'
import { aborted, ClientError } from './errors.ts'

interface Limits {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

export interface QueuedUpdate<Work> {
  readonly work: Work
  /** While the running call has sent its write, it must not time out by itself. */
  isTaken: boolean
  /** These also remove it from the queue. */
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

interface Call<Work> extends QueuedUpdate<Work>, Limits {
  readonly calledMs: number
  stopWaiting: Cancel
}

interface Queue<Work> {
  readonly waiting: Set<Call<Work>>
  /** When a call of the queue last succeeded. */
  succeededMs: number
  ended?: Promise<void>
}

/**
 * Settles the call, and resolves to whether it has succeeded. It never rejects. `followers` yields the next calls, as long as they
 * can share the limits of this one.
 */
export type RunUpdate<Work> = (
  call: QueuedUpdate<Work>,
  timeoutMs: number,
  followers: () => Iterable<QueuedUpdate<Work>>
) => Promise<boolean>

/** A follower may have this many times as much time left as the running call. */
const sharedLimitFactor = 17 / 16

const late = (): ClientError =>
  new ClientError('TIMEOUT', 'Earlier updates of the key took too long. Nothing was written.')

export class Updates<Work> {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>
  readonly #update: RunUpdate<Work>
  /** By the key as latin1 text. */
  readonly #queues = new Map<string, Queue<Work>>()

  constructor(clock: Pick<Clock, 'monotonicMs' | 'after'>, update: RunUpdate<Work>) {
    this.#clock = clock
    this.#update = update
  }

  /**
   * Runs the work with its time limit after the earlier calls on the key. The limit begins again with each of those that
   * succeeds. So a long queue is no cause for a timeout, but without a server all calls fail at the same time.
   */
  run(key: string, { timeoutMs, signal }: Limits, work: Work): Promise<unknown> {
    const calledMs = this.#clock.monotonicMs()
    const running = this.#queues.get(key)
    const queue = running ?? { waiting: new Set(), succeededMs: calledMs }
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const leaving = (settle: (outcome: unknown) => void) => (outcome: unknown) => {
      queue.waiting.delete(call)
      call.stopWaiting()
      settle(outcome)
    }
    const call: Call<Work> = {
      work,
      isTaken: false,
      resolve: leaving(resolve),
      reject: leaving(reject),
      timeoutMs,
      signal,
      calledMs,
      stopWaiting: noop
    }
    queue.waiting.add(call)
    if (running !== undefined) this.#wait(queue, call)
    else {
      this.#queues.set(key, queue)
      queue.ended = this.#runAll(key, queue)
    }
    return promise
  }

  #leftMs({ succeededMs }: Queue<Work>, { timeoutMs, calledMs }: Call<Work>): number {
    return timeoutMs - (this.#clock.monotonicMs() - Math.max(calledMs, succeededMs))
  }

  async #runAll(key: string, queue: Queue<Work>): Promise<void> {
    for (const call of queue.waiting) {
      queue.waiting.delete(call)
      call.stopWaiting()
      const leftMs = this.#leftMs(queue, call)
      if (leftMs <= 0) call.reject(late())
      else if (await this.#update(call, leftMs, () => this.#followersOf(queue, call)))
        queue.succeededMs = this.#clock.monotonicMs()
    }
    this.#queues.delete(key)
  }

  *#followersOf(queue: Queue<Work>, first: Call<Work>): Generator<Call<Work>> {
    if (first.signal !== undefined) return
    const leftMsMax = sharedLimitFactor * this.#leftMs(queue, first)
    for (const call of queue.waiting) {
      if (call.signal !== undefined || call.timeoutMs !== first.timeoutMs) return
      if (this.#leftMs(queue, call) > leftMsMax) return
      yield call
    }
  }

  #wait(queue: Queue<Work>, call: Call<Work>): void {
    const { signal } = call
    let cancelTimer: Cancel = noop
    let stopListening: Cancel = noop
    call.stopWaiting = () => {
      cancelTimer()
      stopListening()
    }
    const watch = (): void => {
      const leftMs = this.#leftMs(queue, call)
      if (leftMs > 0) cancelTimer = afterAnyTime(this.#clock, leftMs, watch)
      else if (!call.isTaken) call.reject(late())
    }
    if (signal?.aborted === true) call.reject(aborted(signal))
    else {
      if (signal !== undefined) stopListening = onAbort(signal, () => call.reject(aborted(signal)))
      watch()
    }
  }

  /** Resolves when the present calls have ended; undefined if there are none. */
  ended(): Promise<unknown> | undefined {
    return this.#queues.size === 0 ? undefined : Promise.all([...this.#queues.values()].map(({ ended }) => ended))
  }
}
