// Writes databases and function libraries as an RDB file, which Redis and Valkey load.

import type { PageEntry } from '../../cli/connection/range.ts'
import { version } from '../../config/version.ts'
import { chunkBytesMax, RdbFileWriter } from '../rdb/write-file.ts'
import type { Counts } from './counts.ts'

export interface RdbContent {
  /** The code of each. */
  readonly libraries: readonly Buffer[]
  readonly hasNewFraming: boolean
  readonly pages: AsyncIterable<{ readonly database: number; readonly page: readonly PageEntry[] }>
}

/** What `rdbOf` notices while it writes. */
export interface RdbNotes {
  /** Those with entries. */
  readonly databases: number[]
  /** The first stream that only the servers with the chosen `Framing` can read. */
  boundKey?: Buffer
}

/** Yields the bytes of the file. */
export async function* rdbOf(content: RdbContent, counts: Counts, notes: RdbNotes): AsyncGenerator<Uint8Array> {
  const framing = { isNew: content.hasNewFraming, matters: false }
  const file = new RdbFileWriter({ 'varve-ver': version(), ctime: Math.floor(Date.now() / 1000) }, content.libraries)
  for await (const { database, page } of content.pages) {
    if (page.length > 0 && notes.databases.at(-1) !== database) {
      notes.databases.push(database)
      file.select(database)
    }
    for (const entry of page) {
      const { key, value, expiresAt, collection } = entry
      if (collection === undefined) file.string(key, value as Buffer, expiresAt)
      else {
        let isFirst = true
        for await (const chunk of collection.encoded(framing)) {
          if (isFirst) file.collection(key, chunk, expiresAt)
          else file.append(chunk)
          isFirst = false
          if (file.bytesHeld >= chunkBytesMax) yield* file.take()
        }
        if (framing.matters) notes.boundKey ??= Buffer.from(key)
        counts.types.elements += collection.elementCount
      }
      counts.add(entry)
    }
    yield* file.take()
  }
  file.end()
  yield* file.take()
}
