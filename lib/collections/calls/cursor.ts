// The cursor behind an iteration over a collection. Each `next` reads a page of elements from the same unchanging
// state.
import { noop } from '../../base/empty.ts'
import type { Turn } from '../../engine/read/turn.ts'
import type { CollectionRequest, Cursor, Elements } from '../api/backend.ts'
import { readerFor } from './operations.ts'
import { runInSlices } from './running.ts'
import type { LocalStore } from './store.ts'

/** A state that later writes do not change: a snapshot, or a transaction as it was when the iteration began. */
export interface Frozen {
  readonly store: LocalStore
  /** Throws if the store can no longer be read. */
  check(): void
  close(): void
}

/** `opening` resolves when the writes before the iteration are visible. */
export function cursorOn(opening: Promise<Frozen>, request: CollectionRequest, turn: Turn): Cursor {
  let reader: ReturnType<typeof readerFor> | undefined
  let isClosed = false
  // The first `next` reports the error. Until then it must not count as an unhandled rejection.
  opening.catch(noop)
  return {
    async next() {
      const { store, check } = await opening
      // This counts the work of the previous page, so a long iteration lets the event loop continue.
      await turn.spend(store.units)
      check()
      store.units = 0
      return runInSlices(store, turn, () => {
        reader ??= readerFor(store, request)
        return reader()
      }) as Promise<Elements | undefined>
    },
    close() {
      if (!isClosed) opening.then((frozen) => frozen.close(), noop)
      isClosed = true
    }
  }
}
