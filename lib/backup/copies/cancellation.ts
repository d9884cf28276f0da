// Cancellation: cancels a copy when the caller aborts its signal or the database is closed. This file also reports the
// progress of copies, and checks the arguments that all copying calls have in common.

import { abortedError, unlessAborted } from '../../base/abort.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { checkOptions as checkNames } from '../../base/known-options.ts'

/** Options of all calls that copy, verify or repair a database. */
export interface CopyOptions {
  /** Called after each table with the number of processed bytes and the total number of bytes. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined
  /** Aborting this signal cancels the call, which then rejects with VARVE_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

/** @internal */
export class Cancellation {
  readonly signal: AbortSignal
  readonly what: string

  /** `what` begins the error message, for example "The backup". */
  constructor(what: string, ...signals: readonly (AbortSignal | undefined)[]) {
    this.what = what
    this.signal = AbortSignal.any(signals.filter((signal) => signal !== undefined))
  }

  /** Throws VARVE_ABORTED if the copy was cancelled. */
  check(): void {
    if (this.signal.aborted) throw this.#error()
  }

  /**
   * Resolves with the result of `work`, or rejects as soon as the copy is cancelled. `work` itself continues in the
   * background then.
   */
  race<Result>(work: Promise<Result>): Promise<Result> {
    return unlessAborted(this.what, this.signal, work).catch((error) => Promise.reject(this.reason(error)))
  }

  /** Returns the error to report for a failed copy: VARVE_ABORTED if it was cancelled, else the given error. */
  reason(error: unknown): unknown {
    return this.signal.aborted ? this.#error() : error
  }

  #error(): VarveError {
    const { reason } = this.signal
    return reason instanceof VarveError ? reason : abortedError(this.what, this.signal)
  }
}

/**
 * Reports progress to the caller.
 * @internal
 */
export class Progress {
  readonly #total: number
  readonly #onProgress: CopyOptions['onProgress']
  #done = 0

  constructor(total: number, { onProgress }: CopyOptions) {
    this.#total = total
    this.#onProgress = onProgress
  }

  add(bytes: number): void {
    this.#done += bytes
    this.#onProgress?.(this.#done, this.#total)
  }
}

/**
 * Throws if the options are not valid. `others` are options of this call in addition to the common ones.
 * @internal
 */
export function checkOptions(what: string, options: unknown, others: readonly string[] = []): void {
  checkNames(what, options, ['onProgress', 'signal', ...others])
  const { onProgress, signal } = options as CopyOptions
  if (onProgress !== undefined && typeof onProgress !== 'function') throw invalid('onProgress must be a function.')
  if (signal !== undefined && !(signal instanceof AbortSignal)) throw invalid('signal must be an AbortSignal.')
}
