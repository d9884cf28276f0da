// Writes a snapshot of this server as an RDB file, with the content that `varve export` gives it.
import { setImmediate } from 'node:timers/promises'
import { type DataFormat, keyAfter, noBytes, type Pair, type Steps } from '../../../../lib/internal/base.ts'
import { collectionOf, earliestExpiryOf, fetched } from '../../../../lib/internal/collections.ts'
import { chunkBytesMax, RdbFileWriter } from '../../../base/rdb/write-file.ts'
import { Encoding, writtenVersions } from '../../../base/rdb/write-value.ts'
import { storedLibraries } from '../../lua/function-store.ts'
import type { PinnedDatabase } from '../../store/reading.ts'
import type { SnapshotStore } from '../../store/snapshot-collections.ts'

export interface FileContent {
  readonly pinned: PinnedDatabase
  readonly fields: Readonly<Record<string, string | number>>
  readonly databases: readonly number[]
  readonly dataFormat: DataFormat
}

const pageLimits = { entriesMax: 256, bytesMax: chunkBytesMax } as const

/** Each call of `write` is awaited, and has a turn of the event loop of its own. */
export async function writeSnapshot(content: FileContent, write: (chunk: Uint8Array) => unknown): Promise<void> {
  const { pinned, fields } = content
  const file = new RdbFileWriter(fields, await librariesIn(pinned), await versionOf(content))
  const flush = async (): Promise<void> => {
    for (const chunk of file.take()) {
      await write(chunk)
      await setImmediate()
    }
  }
  let selected: number | undefined
  for await (const { database, page } of pagesOf(content)) {
    if (database !== selected) file.select(database)
    selected = database
    const keys = page.map(([key]) => key)
    await pinned.run((store) => writeKeys(file, store, keys, flush), database)
  }
  file.end()
  await flush()
}

async function* pagesOf({
  pinned,
  databases
}: FileContent): AsyncGenerator<{ database: number; page: readonly Pair[] }> {
  for (const database of databases) {
    for (let gte: Uint8Array = noBytes; ; await setImmediate()) {
      const page = await pinned.page({ gte, values: false, collections: true }, pageLimits, database)
      if (page.length === 0) break
      yield { database, page }
      gte = keyAfter((page.at(-1) as Pair)[0])
    }
  }
}

/** The version precedes the entries, so it takes a pass over the keys to find a field that expires. */
async function versionOf(content: FileContent): Promise<number> {
  if (content.dataFormat < 4) return writtenVersions.redis70
  for await (const { database, page } of pagesOf(content))
    if (await content.pinned.run((store) => hasFieldExpiry(store, page), database)) return writtenVersions.redis74
  return writtenVersions.redis70
}

function* hasFieldExpiry(store: SnapshotStore, page: readonly Pair[]): Steps<boolean> {
  for (const [key] of page.filter(({ isTyped }) => isTyped)) {
    const collection = yield* fetched(store, () => collectionOf(store, key, store.getAny(key)))
    if (earliestExpiryOf(collection) !== undefined) return true
  }
  return false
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
    const collection = yield* fetched(store, () => collectionOf(store, key, entry))
    if (collection === undefined) file.string(key, entry.value, entry.expiresAt)
    else {
      for (let encoding = new Encoding(collection), count = 0; !encoding.isDone; ) {
        for (const chunk of yield* encoding.next()) {
          if (count++ === 0) file.collection(key, chunk, collection.expiresAt)
          else file.append(chunk)
        }
        if (!encoding.isDone) yield flush()
      }
    }
    if (file.bytesHeld >= chunkBytesMax) yield flush()
    else if (store.isSliceOver) yield
  }
}
