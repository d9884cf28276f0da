// Writes the elements of a stream into a data directory. No call of the library can set all of them.
import { each, fetched } from '../../../lib/collections/store.ts'
import type { StreamElement } from '../../../lib/collections/streams/elements.ts'
import { Stream } from '../../../lib/collections/streams/stream.ts'
import { addElement } from '../../../lib/collections/streams/transfer.ts'
import { writeAlone } from '../../../lib/database/collections/alone.ts'
import type { Database } from '../../../lib/index.ts'

/** Rejects with ERR_ELEMENT, and writes nothing, if an element contradicts the stream. @see writeAlone */
export const addToStream = (
  database: Database<Buffer, Buffer>,
  spaceName: string,
  key: Buffer,
  elements: readonly StreamElement[]
): Promise<void> =>
  writeAlone(database as Database<unknown, unknown>, spaceName, function* (store) {
    const stream = yield* fetched(store, () => new Stream(store, key, store.get(key)))
    yield* fetched(store, () => stream.create())
    yield* each(store, elements, (element) => {
      const fault = addElement(stream, element)
      if (fault !== undefined) throw Object.assign(new Error(fault), { code: 'ERR_ELEMENT' })
    })
    yield* stream.saveInSlices()
  })
