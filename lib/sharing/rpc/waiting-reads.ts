// WaitingReads: the keys of the reads that wait for earlier writes of their thread. A later write of such a key must not
// reach the owner before the read has begun, or the read would see it. Equal keys of different spaces count as one.

import { operationsOf } from '../../bytes/batch-reader.ts'
import { textOfKey } from '../../bytes/codec.ts'

/** A longer payload waits for all reads, because a search would hold the event loop. */
const searchedBytesMax = 32 << 10

export class WaitingReads {
  /** For each key, the beginning of its last read. Reads begin in the order of their calls. */
  readonly #byKey = new Map<string, Promise<void>>()
  #last: Promise<void> | undefined

  /** REQUIRES: `begun` does not reject. */
  add(keys: readonly (string | Uint8Array)[], begun: Promise<void>): void {
    const texts = keys.map((key) => textOfKey(key))
    for (const text of texts) this.#byKey.set(text, begun)
    this.#last = begun
    void begun.then(() => {
      for (const text of texts) if (this.#byKey.get(text) === begun) this.#byKey.delete(text)
    })
  }

  /** Resolves when the batches may be sent; undefined if they may be sent at once. */
  before(payload: Uint8Array): Promise<void> | undefined {
    if (this.#byKey.size === 0) return undefined
    if (payload.length > searchedBytesMax) return this.#last
    let found: Promise<void> | undefined
    for (const operation of operationsOf(payload)) {
      if (operation.type === 'deleteRange') return this.#last
      const begun = this.#byKey.get(textOfKey(operation.key))
      if (begun !== undefined && found !== undefined) return this.#last
      found ??= begun
    }
    return found
  }
}
