// The time limit and the signal of a call that takes several requests.
import { type Clock, onAbort } from '../../../lib/internal/base.ts'
import type { CallOptions } from '../call.ts'
import { aborted, ClientError } from '../errors.ts'
import { type Settings, time } from '../options.ts'

export class Limits {
  /** What the call has last waited for. */
  obstacle: Error | undefined
  readonly #clock: Clock
  readonly #signal: AbortSignal | undefined
  readonly #timeoutMs: number
  readonly #endMs: number

  constructor(settings: Settings, options: CallOptions, startMs = settings.environment.monotonicMs()) {
    this.#clock = settings.environment
    this.#signal = options.signal
    this.#timeoutMs = time('timeoutMs', options.timeoutMs ?? settings.timeoutMs)
    this.#endMs = startMs + this.#timeoutMs
  }

  /** The options for the next request. */
  get left(): CallOptions & { readonly timeoutMs: number } {
    const timeoutMs = Math.max(1, Math.min(this.#timeoutMs, Math.ceil(this.#endMs - this.#clock.monotonicMs())))
    return this.#signal === undefined ? { timeoutMs } : { timeoutMs, signal: this.#signal }
  }

  /** Calls `fail` when the time is over or the signal is aborted, until the returned function is called. */
  watch(fail: (error: ClientError) => void): () => void {
    const signal = this.#signal
    const end = (): void => fail(signal?.aborted ? aborted(signal) : this.#late())
    const stopTimer = this.#clock.after(signal?.aborted ? 0 : this.left.timeoutMs, end)
    const stopListening = signal && onAbort(signal, end)
    return () => {
      stopTimer()
      stopListening?.()
    }
  }

  within<Result>(work: Promise<Result>): Promise<Result> {
    let stop: () => void
    return new Promise<Result>((resolve, reject) => {
      stop = this.watch(reject)
      work.then(resolve, reject)
    }).finally(() => stop())
  }

  #late(): ClientError {
    const cause = this.obstacle
    const why = cause === undefined ? '' : ` The last answer was: ${cause.message}`
    return new ClientError('TIMEOUT', `No shard served the keys within ${this.#timeoutMs} ms.${why}`, { cause })
  }
}
