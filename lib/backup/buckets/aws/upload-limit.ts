// UploadLimit: lowers the number of concurrent uploads on a slow line. An upload shows no progress while the buffers of
// its socket drain. That takes longer the more uploads share the line, so all may time out although each would succeed alone.

import { unlessAborted } from '../../../base/abort.ts'

export class UploadLimit {
  readonly #slowMs: number
  #countMax = Number.POSITIVE_INFINITY
  #count = 0
  #nextEnd = Promise.withResolvers<void>()

  constructor(timeoutMs: number) {
    // One more upload at most doubles the time of each, which leaves a margin to the timeout.
    this.#slowMs = timeoutMs / 4
  }

  /** Resolves when an upload may begin. The caller then has to call `end`. */
  async begin(signal: AbortSignal): Promise<void> {
    while (this.#count >= this.#countMax) await unlessAborted('The request', signal, this.#nextEnd.promise)
    this.#count++
  }

  /** After a slow failure the uploads run one at a time. Each fast success allows one more. */
  end(isStored: boolean, ms: number): void {
    if (isStored && ms < this.#slowMs) this.#countMax++
    if (!isStored && ms >= this.#slowMs) this.#countMax = 1
    this.#count--
    this.#nextEnd.resolve()
    this.#nextEnd = Promise.withResolvers<void>()
  }
}
