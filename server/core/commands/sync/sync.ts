// REPLCONF and SYNC, as far as `redis-cli --rdb` needs them. A client that has not sent REPLCONF rdb-only is a replica.
// It is refused, because it would wait for later writes.
//
//   reply to SYNC = "$EOF:" mark CRLF · RDB · mark, after REPLCONF capa eof  |  "$" length CRLF · RDB

import { setImmediate } from 'node:timers/promises'
import { keyAfter, noBytes, type Pair, type Steps } from '../../../../lib/internal/base.ts'
import { collectionOf, earliestExpiryOf, fetched } from '../../../../lib/internal/collections.ts'
import { argument, wordOf } from '../../../base/protocol/description.ts'
import { refusalText } from '../../../base/protocol/refusals.ts'
import { errorReply, ok, type Reply, unanswered } from '../../../base/protocol/reply.ts'
import { slotsField } from '../../../base/rdb/read-file.ts'
import { chunkBytesMax, RdbFileWriter } from '../../../base/rdb/write-file.ts'
import { Encoding, writtenVersions } from '../../../base/rdb/write-value.ts'
import { slotsIn } from '../../../base/topology/shards/map.ts'
import { slotsText } from '../../../base/topology/shards/slot-set.ts'
import { readsAllKeys } from '../../auth/access.ts'
import { storedLibraries } from '../../lua/function-store.ts'
import { PinnedDatabase } from '../../store/reading.ts'
import type { SnapshotStore } from '../../store/snapshot-collections.ts'
import { databaseIndexes } from '../../store/store.ts'
import { conversionOf, trueTime } from '../../store/true-times.ts'
import type { Caller } from '../base/caller.ts'
import type { ChunkOutput, Command } from '../base/command.ts'
import { checkAllSlots, lacksSlots } from '../base/slots.ts'

interface FileContent {
  readonly pinned: PinnedDatabase
  readonly fields: Readonly<Record<string, string | number>>
  readonly databases: readonly number[]
  readonly hasExpiringFields: boolean
}

const pageLimits = { entriesMax: 256, bytesMax: chunkBytesMax } as const

/**
 * Writes a snapshot of this server as an RDB file, with the content that `varve export` gives it. Each call of `write`
 * is awaited, and has a turn of the event loop of its own.
 */
async function writeSnapshot(content: FileContent, write: (chunk: Uint8Array) => unknown): Promise<void> {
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
  if (!content.hasExpiringFields) return writtenVersions.redis70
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
    const record = await pinned.run((store) => fetched(store, () => store.getSubkey(Buffer.from(key), true)))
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
    const expiresAt = yield* fetched(store, () => trueTime(store, (collection ?? entry).expiresAt, 'key'))
    if (collection === undefined) file.string(key, entry.value, expiresAt)
    else {
      const encoding = new Encoding(collection, undefined, yield* conversionOf(collection))
      for (let count = 0; !encoding.isDone;) {
        for (const chunk of yield* encoding.next()) {
          if (count++ === 0) file.collection(key, chunk, expiresAt)
          else file.append(chunk)
        }
        if (!encoding.isDone) yield flush()
      }
    }
    if (file.bytesHeld >= chunkBytesMax) yield flush()
    else if (store.isSliceOver) yield
  }
}

interface SyncOptions {
  isFileOnly?: boolean
  takesMark?: boolean
  isFunctionsOnly?: boolean
}

const announced = new WeakMap<Caller, SyncOptions>()

const replconf: Command = {
  name: 'REPLCONF',
  arity: -1,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'server',
  summary: 'Prepares the connection for SYNC.',
  usage: '[option value ...]',
  serve: (caller, args) => {
    const options = { ...announced.get(caller) }
    for (let i = 0; i < args.length; i += 2) {
      const name = wordOf(argument(args, i))
      const value = i + 1 < args.length ? wordOf(argument(args, i + 1)) : undefined
      if (name === 'CAPA' && value !== undefined) options.takesMark ||= value === 'EOF'
      else if (name === 'RDB-ONLY' && (value === '0' || value === '1')) options.isFileOnly = value === '1'
      else if (name === 'RDB-FILTER-ONLY' && value === 'FUNCTIONS') options.isFunctionsOnly = true
      else return errorReply(refusalText('REPLCONF'))
    }
    announced.set(caller, options)
    return ok
  }
}

const sync: Command = {
  name: 'SYNC',
  arity: -1,
  flags: ['admin', 'dangerous', 'alone'],
  waitsForServers: true,
  group: 'server',
  summary: 'After REPLCONF rdb-only 1, sends all data as an RDB file and closes the connection.',
  serve: async (caller, args, _, output) => {
    const options = announced.get(caller)
    if (!options?.isFileOnly || args.length > 0 || output === undefined) return errorReply(refusalText('SYNC'))
    if (!readsAllKeys(caller.access)) return errorReply('SYNC needs a grant to read all keys', 'NOPERM')
    const pinned = new PinnedDatabase(caller.reads, 0, 'owned')
    try {
      const ownership = await pinned.ownership()
      // A backup has to be possible while the target of a fenced move is down.
      if (ownership?.isFenced !== true) checkAllSlots(ownership)
      const fields = {
        'varve-ver': caller.server.version,
        ctime: Math.floor(caller.server.nowMs() / 1000),
        ...(ownership && lacksSlots(ownership) && { [slotsField]: slotsText(slotsIn(ownership.record.owned)) })
      }
      const databases = options.isFunctionsOnly ? [] : databaseIndexes
      caller.isSyncing = true
      const { hasExpiringFields } = caller.server.store.databases
      return await sendFile({ pinned, fields, databases, hasExpiringFields }, options, caller, output)
    } finally {
      caller.isSyncing = false
      await pinned.close()
    }
  }
}

async function sendFile(
  content: FileContent,
  { takesMark }: SyncOptions,
  { link, server }: Caller,
  output: ChunkOutput
): Promise<Reply> {
  let hasBegun = false
  const send = (chunk: Uint8Array): Promise<void> => {
    hasBegun = true
    // The connection frees what it has sent, so it gets a copy.
    return output.send([{ kind: 'encoded', bytes: Buffer.from(chunk), count: 0 }])
  }
  /** Returns the length of the file. */
  const write = async (onChunk?: typeof send): Promise<number> => {
    let length = 0
    await writeSnapshot(content, (chunk) => {
      if (link.hasEnded) throw new Error('The connection of SYNC has ended.')
      length += chunk.length
      return onChunk?.(chunk)
    })
    return length
  }
  try {
    const mark = takesMark ? Buffer.from(server.store.databases.randomBytes(20)).toString('hex') : ''
    // A first pass measures the file, so that it needs neither memory nor disk space.
    await send(Buffer.from(takesMark ? `$EOF:${mark}\r\n` : `$${await write()}\r\n`))
    await write(send)
    link.close()
    return { kind: 'encoded', bytes: Buffer.from(mark), count: 1 }
  } catch (error) {
    if (link.hasEnded) return unanswered
    // The client would take an error reply for a part of the file.
    if (hasBegun) link.destroy()
    throw error
  }
}

export const syncCommands: readonly Command[] = [replconf, sync]
