// Updates: runs the calls of `update` on one key one after the other. Side by side, each would spoil the attempts of the others.

import { noop, onAbort } from '../../lib/internal/base.ts'
import { aborted, ClientError } from './errors.ts'

interface Queue {
  /** Resolves when the last call has ended. */
  last: Promise<unknown>
  /** When the server last answered a call of the queue. */
  answeredMs: number
}

export class Updates {
  readonly #monotonicMs: () => number
  /** By the key as latin1 text. */
  readonly #queues = new Map<string, Queue>()

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs
  }

  /**
   * Calls `update` with its time limit after the earlier calls on the key. The limit begins again with each of those that
   * succeeds. So a long queue is no cause for a timeout, but without a server all calls fail at the same time.
   */
  run<Result>(
    key: string,
    { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
    update: (timeoutMs: number) => Promise<Result>
  ): Promise<Result> {
    const calledMs = this.#monotonicMs()
    const earlier = this.#queues.get(key)
    const queue = earlier ?? { last: Promise.resolve(), answeredMs: calledMs }
    this.#queues.set(key, queue)
    return new Promise((resolve, reject) => {
      const stopListening = signal === undefined ? noop : onAbort(signal, () => reject(aborted(signal)))
      const begin = async (): Promise<void> => {
        // From here on, only the request can tell whether an abort has prevented the write.
        stopListening()
        if (signal?.aborted === true) throw aborted(signal)
        const leftMs = timeoutMs - (this.#monotonicMs() - Math.max(calledMs, queue.answeredMs))
        if (leftMs <= 0)
          throw new ClientError('TIMEOUT', 'Earlier updates of the key took too long. Nothing was written.')
        resolve(await update(leftMs))
        queue.answeredMs = this.#monotonicMs()
      }
      const last = (earlier === undefined ? begin() : queue.last.then(begin)).catch(reject).then(() => {
        if (queue.last === last) this.#queues.delete(key)
      })
      queue.last = last
    })
  }

  /** Resolves when the present calls have ended; undefined if there are none. */
  ended(): Promise<unknown> | undefined {
    return this.#queues.size === 0 ? undefined : Promise.all([...this.#queues.values()].map(({ last }) => last))
  }
}
