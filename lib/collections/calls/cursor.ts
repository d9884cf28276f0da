// The cursor of an iteration over a collection in a store that does not change.
import { noop } from '../../base/empty.ts'
import type { Turn } from '../../engine/read/turn.ts'
import type { CollectionRequest, Cursor, Elements } from '../api/backend.ts'
import { readerFor } from './operations.ts'
import { runInSlices } from './running.ts'
import type { LocalStore } from './store.ts'

export interface Frozen {
  readonly store: LocalStore
  /** Throws if the store can no longer be read. */
  check(): void
  close(): void
}

export function cursorOn(opening: Promise<Frozen>, request: CollectionRequest, turn: Turn): Cursor {
  let reader: ReturnType<typeof readerFor> | undefined
  let isClosed = false
  // The first page reports the error.
  opening.catch(noop)
  return {
    async next() {
      const { store, check } = await opening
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
