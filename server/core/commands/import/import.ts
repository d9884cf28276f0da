// VARVE.IMPORT: the server's part of `varve import --follow`. A batch of commands is stored together with the record
// that says how far the import has come (store/import-record.ts). Each subcommand may be repeated after a lost reply.
import { putFlags } from '../../../../lib/internal/base.ts'
import { each, fetched, hasFieldExpiry, keyExpiryOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, type CommandRequest, wordOf } from '../../../base/protocol/description.ts'
import { arrayReply, errorReply, missing, ok, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { slotsIn } from '../../../base/topology/shards/map.ts'
import { allSlots, slotsText } from '../../../base/topology/shards/slot-set.ts'
import {
  type ImportRecord,
  importErrors,
  importRecordIn,
  importRecordKey,
  isShifted,
  releasedTime
} from '../../store/import-record.ts'
import { systemDatabase } from '../../store/store.ts'
import { countAt, databaseOf, refuse, syntaxError } from '../base/arguments.ts'
import { hashes, saveInSlices } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { expireAt } from '../base/expiry.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { smallNumberOf } from '../base/number.ts'

const textBytesMax = 2 ** 20
const notOwner = errorReply('another import has taken over, or has ended this one', importErrors.notOwner)

const textAt = (args: Arguments, at: number): string =>
  argument(args, at).length > textBytesMax ? refuse('the state of an import has at most 1 MiB') : String(args[at])

function ownRecord(db: Keyspace, args: Arguments): ImportRecord {
  const record = importRecordIn(db.workspace)
  if (record?.owner !== textAt(args, 0)) refuse(notOwner)
  if (record.stamp !== (db.ownership?.stamp ?? ''))
    refuse(errorReply('slots of the target have moved', importErrors.outdated))
  return record
}

function write(db: Keyspace, record: ImportRecord | undefined): void {
  db.beforeSystemWrite()
  if (record === undefined) db.workspace.del(systemDatabase, importRecordKey)
  else
    db.workspace.put(
      systemDatabase,
      importRecordKey,
      Buffer.from(JSON.stringify(record)),
      undefined,
      putFlags.shrinking
    )
}

function* requestsIn(args: Arguments, from: number): Generator<CommandRequest> {
  for (let at = from; at < args.length;) {
    const end = at + 1 + countAt(args, at)
    if (end < at + 2 || end > args.length) refuse(syntaxError)
    yield { name: wordOf(argument(args, at + 1)), args: args.slice(at + 2, end) }
    at = end
  }
}

const writing = {
  flags: ['write', 'admin', 'dangerous', 'alone', 'allow_oom', 'secret'],
  rangesIn: () => [{}],
  group: 'varve'
} as const satisfies Partial<Command>

/** It counts as a write, so that the leader answers it. */
const state: Command = {
  ...writing,
  name: 'VARVE.IMPORT STATE',
  arity: 2,
  summary: 'The record of the import as JSON, or nil if there is none.',
  run: (db) => {
    const record = importRecordIn(db.workspace)
    return record === undefined ? missing : textValue(JSON.stringify(record))
  }
}

const claim: Command = {
  ...writing,
  name: 'VARVE.IMPORT CLAIM',
  arity: 4,
  summary: 'Takes the import over from its previous owner, which is empty at first, and returns the record.',
  usage: 'owner previous',
  needsSync: () => true,
  run: (db, args) => {
    const owner = textAt(args, 0)
    const previous = textAt(args, 1)
    const { ownership } = db
    const { activity } = db.caller.server
    db.afterWrite(() => activity.importGuard.invalidate())
    let record = importRecordIn(db.workspace)
    if (record?.owner !== owner) {
      if ((record?.owner ?? '') !== previous) return notOwner
      const slots = slotsText(ownership === undefined ? allSlots : slotsIn(ownership.record.owned))
      record = { owner, batch: 0, state: record?.state ?? '', slots, stamp: ownership?.stamp ?? '' }
      write(db, record)
    }
    return textValue(JSON.stringify(record))
  }
}

const apply: Command = {
  ...writing,
  name: 'VARVE.IMPORT APPLY',
  arity: -5,
  summary: 'Executes the next batch of commands and stores the state, or does neither.',
  usage: 'owner batch state [word ...]',
  *run(db, args) {
    const record = ownRecord(db, args)
    const batch = countAt(args, 1)
    if (batch <= record.batch) return ok
    if (batch > record.batch + 1) return errorReply('the target has lost its last writes', importErrors.outdated)
    write(db, { ...record, batch, state: textAt(args, 2) })
    yield* db.runImported(requestsIn(args, 3))
    return ok
  }
}

const release: Command = {
  ...writing,
  name: 'VARVE.IMPORT RELEASE',
  arity: 6,
  summary: 'Gives some keys and fields their real expiry times. Returns the next key and cursor, or nil at the end.',
  usage: 'owner database key cursor',
  run: (db, args) => {
    ownRecord(db, args)
    const database = databaseOf(argument(args, 1))
    return typeof database === 'number' ? releaseSome(db.in(database), argument(args, 2), argument(args, 3)) : database
  }
}

const end: Command = {
  ...writing,
  name: 'VARVE.IMPORT END',
  arity: 3,
  summary: 'Removes the record, so that the server may evict.',
  usage: 'owner',
  needsSync: () => true,
  run: (db, args) => {
    if (importRecordIn(db.workspace) === undefined) return ok
    ownRecord(db, args)
    write(db, undefined)
    return ok
  }
}

export const varveImport: Command = container(
  { name: 'VARVE.IMPORT', group: 'varve', summary: 'The steps of an import that follows a Redis.' },
  [state, claim, apply, release, end]
)

const pageLimits = { entriesMax: 500, bytesMax: 2 ** 18 } as const
const fieldsMax = 200

const place = (key: Uint8Array, cursor = 0): Reply => arrayReply([valueReply(key), textValue(String(cursor))])

/** `cursor` is the place among the fields of the key `from`. */
function* releaseSome(db: Keyspace, from: Buffer, cursor: Buffer): Steps<Reply> {
  const { entries, rest } = db.page({ gte: from, values: false, collections: true }, pageLimits)
  let bytes = 0
  let fields = 0
  for (const [key] of entries) {
    if (bytes >= pageLimits.bytesMax || fields >= fieldsMax) return place(key)
    const entry = yield* fetched(db.collections, () => releaseKey(db, key))
    bytes += entry?.value.length ?? 0
    if (entry?.isTyped === true && hasFieldExpiry(entry.value)) {
      const start = key.equals(from) ? Math.max(0, smallNumberOf(cursor) ?? 0) : 0
      const scanned = yield* releaseFields(db, key, start)
      if (scanned.cursor !== 0) return place(key, scanned.cursor)
      fields += scanned.count
    }
    if (db.isSliceOver) yield
  }
  return rest?.gte === undefined ? missing : place(rest.gte)
}

/** Returns the entry as it was, unless it is a string that needs no change. */
function releaseKey(db: Keyspace, key: Buffer): ReturnType<Keyspace['getAny']> {
  const found = db.getAny(key, false)
  const entry = found?.isTyped === true || isShifted(found?.expiresAt, 'key') ? db.getAny(key) : undefined
  const atMs = entry && keyExpiryOf(entry)
  if (entry !== undefined && isShifted(atMs, 'key')) expireAt(db, key, entry, releasedTime(atMs, 'key'))
  return entry
}

function* releaseFields(db: Keyspace, key: Buffer, start: number): Steps<{ cursor: number; count: number }> {
  const store = db.collections
  const hash = yield* fetched(store, () => hashes.get(db, key).withExpiries())
  const { elements, cursor } = yield* fetched(store, () => hash.scan(start, fieldsMax))
  yield* each(store, elements, ({ 0: name, expiresAt }) => {
    if (isShifted(expiresAt, 'field')) hash.expire(name, releasedTime(expiresAt, 'field'))
  })
  yield* saveInSlices(db, hash, 'hexpire')
  return { cursor, count: elements.length }
}
