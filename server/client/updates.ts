// Updates: runs the calls of `update` on one key one after the other. Side by side, each would spoil the attempts of the others.

import { afterAnyTime, type Cancel, type Clock, noop, onAbort } from '../../lib/internal/base.ts'
import { aborted, ClientError } from './errors.ts'

interface Queue {
  /** Resolves when the last call has ended. */
  last: Promise<unknown>
  /** When a call of the queue last succeeded. */
  succeededMs: number
}

interface Limits {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

export class Updates {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>
  /** By the key as latin1 text. */
  readonly #queues = new Map<string, Queue>()

  constructor(clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.#clock = clock
  }

  /**
   * Calls `update` with its time limit after the earlier calls on the key. The limit begins again with each of those that
   * succeeds. So a long queue is no cause for a timeout, but without a server all calls fail at the same time.
   */
  run<Result>(
    key: string,
    { timeoutMs, signal }: Limits,
    update: (timeoutMs: number) => Promise<Result>
  ): Promise<Result> {
    const { monotonicMs } = this.#clock
    const calledMs = monotonicMs()
    const earlier = this.#queues.get(key)?.last
    const queue = this.#queues.get(key) ?? { last: Promise.resolve(), succeededMs: calledMs }
    const leftMs = (): number => timeoutMs - (monotonicMs() - Math.max(calledMs, queue.succeededMs))
    const begin = async (): Promise<Result> => {
      const result = await update(leftMs())
      queue.succeededMs = monotonicMs()
      return result
    }
    const result = earlier === undefined ? begin() : this.#wait(earlier, leftMs, signal).then(begin)
    // A call that gives up must not let the next one overtake the earlier ones.
    const last: Promise<void> = Promise.all([earlier, result.catch(noop)]).then(() => {
      if (queue.last === last) this.#queues.delete(key)
    })
    queue.last = last
    this.#queues.set(key, queue)
    return result
  }

  #wait(earlier: Promise<unknown>, leftMs: () => number, signal: AbortSignal | undefined): Promise<unknown> {
    let cancelTimer: Cancel = noop
    let stopListening: Cancel = noop
    const waited = new Promise((resolve, reject) => {
      const timeOut = (): void =>
        reject(new ClientError('TIMEOUT', 'Earlier updates of the key took too long. Nothing was written.'))
      const watch = (): void => {
        if (leftMs() > 0) cancelTimer = afterAnyTime(this.#clock, leftMs(), watch)
        else timeOut()
      }
      watch()
      if (signal?.aborted === true) reject(aborted(signal))
      else if (signal !== undefined) stopListening = onAbort(signal, () => reject(aborted(signal)))
      void earlier.then(() => (leftMs() > 0 ? resolve(undefined) : timeOut()))
    })
    return waited.finally(() => {
      cancelTimer()
      stopListening()
    })
  }

  /** Resolves when the present calls have ended; undefined if there are none. */
  ended(): Promise<unknown> | undefined {
    return this.#queues.size === 0 ? undefined : Promise.all([...this.#queues.values()].map(({ last }) => last))
  }
}
