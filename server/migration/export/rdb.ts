// Writes databases and function libraries as an RDB file, which Redis and Valkey load.

import type { HashField } from '../../../lib/internal/collections.ts'
import { version } from '../../base/config/version.ts'
import { RdbOutput } from '../../base/rdb/output.ts'
import { beginRedisHash, beginValkeyHash } from '../../base/rdb/write-expiring-hash.ts'
import { chunkBytesMax, RdbFileWriter } from '../../base/rdb/write-file.ts'
import { writtenVersions } from '../../base/rdb/write-value.ts'
import type { StoredCollection } from '../../tooling/connection/collections.ts'
import { type PageEntry, printable } from '../../tooling/connection/range.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import type { Counts } from './counts.ts'
import { damaged } from './format.ts'

export interface RdbContent {
  /** The code of each. */
  readonly libraries: readonly Buffer[]
  readonly hasNewFraming: boolean
  readonly version: keyof typeof writtenVersions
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
  const file = new RdbFileWriter(
    { 'varve-ver': version(), ctime: Math.floor(Date.now() / 1000) },
    content.libraries,
    writtenVersions[content.version]
  )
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
        const chunks =
          collection.earliestExpiry === undefined ? collection.encoded(framing) : expiringHash(key, collection, content)
        for await (const chunk of chunks) {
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

/** Returns the key of the first hash in which a field expires. */
export async function firstExpiringHash(pages: RdbContent['pages']): Promise<Buffer | undefined> {
  for await (const { page } of pages) {
    const found = page.find(({ collection }) => collection?.earliestExpiry !== undefined)
    if (found !== undefined) return Buffer.from(found.key)
  }
  return undefined
}

async function* expiringHash(key: Buffer, hash: StoredCollection, { version }: RdbContent): AsyncGenerator<Uint8Array> {
  // Each pass over a shared directory has a snapshot of its own.
  if (version === 'redis70')
    throw exit(exitCodes.failed, `A field of ${printable(key)} got an expiry during the export: run it again.`)
  const chunks: Uint8Array[] = []
  const output = new RdbOutput((chunk) => chunks.push(chunk))
  const write = (version === 'valkey9' ? beginValkeyHash : beginRedisHash)(output, hash.size, hash.earliestExpiry ?? 1)
  let count = 0
  for await (const fields of hash.portions()) {
    for (const field of fields) write(field as HashField)
    count += fields.length
    output.flush()
    yield* chunks.splice(0)
  }
  if (count !== hash.size) throw damaged(key, hash.size, count)
}
