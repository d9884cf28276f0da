// The iterations of streams that have no end, and wait for new entries.
import { onAbort } from '../../../base/abort.ts'
import { toArray } from '../../../base/to-array.ts'
import type { CollectionIterator } from '../handle.ts'
import type { StreamEntry, StreamHandle } from './handle.ts'
import type { Row } from './requests.ts'

/** Options of the iterations that wait for new entries. */
export interface FollowOptions {
  /** Ends the iteration with an error, also while it waits. */
  readonly signal?: AbortSignal | undefined
}

/**
 * `pagesOf` has to reject once its signal is aborted. `return` aborts that, because a generator would first wait for the
 * next entry. With `setAside`, an entry that cannot be decoded goes there, and does not end the iteration.
 * @internal
 */
export function following<Fields>(
  handle: StreamHandle<Fields>,
  { signal }: FollowOptions,
  pagesOf: (signal: AbortSignal) => AsyncIterable<readonly Row[]>,
  setAside?: (row: Row, error: unknown) => void
): CollectionIterator<StreamEntry<Fields>> {
  const ending = new AbortController()
  let isReturned = false
  const entryOf = (row: Row): StreamEntry<Fields> | undefined => {
    try {
      return handle.entryOf(row)
    } catch (error) {
      if (setAside === undefined) throw error
      return void setAside(row, error)
    }
  }
  const generator = (async function* () {
    const abort = (): void => ending.abort(signal?.reason)
    const stopListening = signal && onAbort(signal, abort)
    if (signal?.aborted === true) abort()
    try {
      for await (const rows of pagesOf(ending.signal))
        for (const row of rows) {
          const entry = ending.signal.aborted ? undefined : entryOf(row)
          if (entry !== undefined) yield entry
        }
    } catch (error) {
      if (!isReturned) throw error
    } finally {
      stopListening?.()
    }
  })()
  return {
    toArray,
    next: () => generator.next(),
    return() {
      isReturned = true
      ending.abort()
      return generator.return()
    },
    [Symbol.asyncIterator]() {
      return this
    }
  }
}
