// Writes a snapshot of this server as an RDB file, with the content that `varve export` gives it.
import { setImmediate } from 'node:timers/promises'
import { keyAfter, noBytes, type Steps } from '../../../lib/internal/base.ts'
import { collectionOf, fetched } from '../../../lib/internal/collections.ts'
import { storedLibraries } from '../../lua/function-store.ts'
import type { PinnedDatabase } from '../../store/reading.ts'
import type { SnapshotStore } from '../../store/snapshot-collections.ts'
import { chunkBytesMax, RdbFileWriter } from '../../transfer/rdb/write-file.ts'
import { Encoding } from '../../transfer/rdb/write-value.ts'

export interface FileContent {
  readonly pinned: PinnedDatabase
  readonly fields: Readonly<Record<string, string | number>>
  readonly databases: readonly number[]
}

const pageLimits = { entriesMax: 256, bytesMax: chunkBytesMax } as const

/** Each call of `write` is awaited, and has a turn of the event loop of its own. */
export async function writeSnapshot(
  { pinned, fields, databases }: FileContent,
  write: (chunk: Uint8Array) => unknown
): Promise<void> {
  const file = new RdbFileWriter(fields, await librariesIn(pinned))
  const flush = async (): Promise<void> => {
    for (const chunk of file.take()) {
      await write(chunk)
      await setImmediate()
    }
  }
  for (const database of databases) {
    for (let gte: Uint8Array = noBytes; ; await setImmediate()) {
      const page = await pinned.page({ gte, values: false, collections: true }, pageLimits, database)
      const keys = page.map(([key]) => key)
      if (keys.length === 0) break
      if (gte === noBytes) file.select(database)
      await pinned.run((store) => writeKeys(file, store, keys, flush), database)
      gte = keyAfter(keys.at(-1) as Buffer)
    }
  }
  file.end()
  await flush()
}

async function librariesIn(pinned: PinnedDatabase): Promise<Buffer[]> {
  const get = async (key: string): Promise<unknown> => {
    const record = await pinned.run((store) => fetched(store, () => store.getSubEntry(Buffer.from(key), true)))
    return record && JSON.parse(record.toString())
  }
  return (await storedLibraries({ get })).map(({ code }) => Buffer.from(code, 'latin1'))
}

function* writeKeys(
  file: RdbFileWriter,
  store: SnapshotStore,
  keys: readonly Buffer[],
  flush: () => Promise<void>
): Steps<void> {
  for (const key of keys) {
    const entry = yield* fetched(store, () => store.get(key))
    if (entry === undefined) continue
    const collection = collectionOf(store, key, entry)
    if (collection === undefined) file.string(key, entry.value, entry.expiresAt)
    else {
      for (let encoding = new Encoding(collection), count = 0; !encoding.isDone; ) {
        for (const chunk of yield* encoding.next()) {
          if (count++ === 0) file.collection(key, chunk, entry.expiresAt)
          else file.append(chunk)
        }
        if (!encoding.isDone) yield flush()
      }
    }
    if (file.bytesHeld >= chunkBytesMax) yield flush()
    else if (store.isSliceOver) yield
  }
}
