// VARVE.IMPORT: the server's part of `varve import --follow`. A batch of commands is stored together with the record
// that says how far the import has come (store/import-record.ts). Each subcommand may be repeated after a lost reply.
import { putFlags } from '../../../../lib/internal/base.ts'
import { type Arguments, argument, type CommandRequest, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, missing, ok, textValue } from '../../../base/protocol/reply.ts'
import { slotsIn } from '../../../base/topology/shards/map.ts'
import { allSlots, slotsText } from '../../../base/topology/shards/slot-set.ts'
import { type ImportRecord, importErrors, importRecordIn, importRecordKey } from '../../store/import-record.ts'
import { systemDatabase } from '../../store/store.ts'
import { countAt, refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { databaseOf } from '../base/database.ts'
import { syntaxError } from '../base/expiry.ts'
import type { Keyspace } from '../base/keyspace.ts'
import { releaseSome } from './release.ts'

const textBytesMax = 2 ** 20
const notOwner = errorReply('another import has taken over, or has ended this one', importErrors.notOwner)
/** An older leader would accept the writes of clients during the import. */
const clusterVersionMin = 5
const notFinalized = errorReply(
  `--follow needs cluster version ${clusterVersionMin}: upgrade all members, then run \`varve cluster upgrade finalize\``
)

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
  for (let at = from; at < args.length; ) {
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
    const [owner, previous, { ownership }] = [textAt(args, 0), textAt(args, 1), db]
    const { store, activity } = db.caller.server
    if ((store.cluster?.version ?? clusterVersionMin) < clusterVersionMin) return notFinalized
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
    const [record, batch] = [ownRecord(db, args), countAt(args, 1)]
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
