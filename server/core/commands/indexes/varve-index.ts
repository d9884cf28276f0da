// VARVE.INDEX CREATE, DROP, LIST and VERIFY: manage the library's indexes (docs/server/indexes.md). An index costs
// every write, and a unique one can refuse any, so CREATE and DROP need a grant to write all keys.

import type { IndexVerification } from '../../../../lib/index.ts'
import { fetched } from '../../../../lib/internal/collections.ts'
import {
  checkedDeclaration,
  type FieldDeclaration,
  type IndexStatus,
  markIn,
  statusOf,
  statusOfFunction,
  verifyIndex
} from '../../../../lib/internal/indexes.ts'
import type { Arguments } from '../../../base/protocol/description.ts'
import { indexKeyText, queryLimits } from '../../../base/protocol/queries.ts'
import {
  arrayReply,
  integerReply,
  mapReply,
  missing,
  ok,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { readsAllKeys } from '../../auth/access.ts'
import type { ArgumentReader } from '../base/argument-reader.ts'
import { refuse, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { declaringCommand, type Part, queryCommand, type Ranked } from '../base/queries.ts'
import { indexNamed, refuseMissing } from './access.ts'
import {
  nameIn,
  readerOf,
  readInteger,
  readText,
  readValue,
  readWord,
  refuseAbove,
  refuseInvalid,
  refuseLast
} from './arguments.ts'

const metrics = new Map((['cosine', 'l2', 'ip'] as const).map((metric) => [metric.toUpperCase(), metric]))

const parsers = new Map(
  Object.entries<(reader: ArgumentReader, earlier: FieldDeclaration) => Partial<FieldDeclaration>>({
    ON: (reader) => ({ fields: readText(reader, 'a field') }),
    COLUMNS(reader) {
      const length = readInteger(reader, 1)
      refuseAbove(queryLimits.columnsMax, length, 'columns')
      return { fields: Array.from({ length }, () => readText(reader, 'a field')) }
    },
    UNIQUE: () => ({ unique: true }),
    NULLS: () => ({ nulls: true }),
    HASHES: (reader) => ({ hashes: reader.take('JSON') !== undefined ? 'json' : true }),
    NUMERIC: (reader, { numeric = [] }) => ({ numeric: [...numeric, readText(reader, 'a field')] }),
    VECTOR: (reader) => ({
      vector: { dimensions: readInteger(reader, 1), metric: readWord(reader, metrics, 'a metric') }
    }),
    VERSION(reader) {
      const version = readValue(reader, 'a version')
      const isValid = typeof version === 'string' || (typeof version === 'number' && Number.isFinite(version))
      return isValid ? { version } : refuseLast(reader, 'A version is a string or a number.')
    }
  })
)

function parseDeclaration(args: Arguments): [name: string, declaration: FieldDeclaration] {
  const reader = readerOf(args, queryLimits.declarationBytesMax)
  const name = readText(reader, 'a name')
  let given: FieldDeclaration = { fields: name }
  while (!reader.isAtEnd) given = { ...given, ...readWord(reader, parsers, 'an option')(reader, given) }
  try {
    return [name, checkedDeclaration(name, given)]
  } catch (error) {
    return refuseInvalid(error)
  }
}

const create: Command = {
  name: 'VARVE.INDEX CREATE',
  arity: -3,
  flags: ['write'],
  rangesIn: () => [{}],
  group: 'varve',
  summary: 'Declares an index by field, or replaces one with another declaration.',
  usage:
    'name [ON field | COLUMNS n field ...] [UNIQUE] [NULLS] [HASHES [JSON]] [NUMERIC field ...] [VECTOR dimensions metric] [VERSION version]',
  ...declaringCommand({
    rebuiltIndex: nameIn,
    *run(db, args) {
      yield* db.indexes.declare(...parseDeclaration(args))
      return ok
    }
  })
}

const drop: Command = {
  name: 'VARVE.INDEX DROP',
  arity: 3,
  flags: ['write', 'allow_oom'],
  rangesIn: () => [{}],
  group: 'varve',
  summary: 'Removes an index, but not its documents.',
  usage: 'name',
  ...declaringCommand({
    *run(db, args) {
      return integerReply((yield* db.indexes.drop(nameIn(args))) ? 1 : 0)
    }
  })
}

type StatusRow = IndexStatus & Ranked

/** The summary has the names of all indexes. */
function* statusesIn(db: Keyspace, wanted: string | undefined): Steps<Part<StatusRow, string[]>> {
  const at = yield* db.indexes.open()
  const isWanted = ({ name }: { readonly name: string }): boolean => name === (wanted ?? name)
  const isComplete = (id: number): boolean => markIn(at.source, at.system, id, 'complete') !== undefined
  const stored = yield* fetched(db.collections, () => db.indexes.all())
  const statuses = yield* fetched(db.collections, () =>
    db.indexes
      .byFunction()
      .filter(isWanted)
      .map((record) => statusOfFunction(record, isComplete(record.id)))
  )
  for (const index of stored) if (isWanted(index.record)) statuses.push(yield* statusOf(index, at, db.collections))
  const rows = statuses.map((status) => ({
    ...(readsAllKeys(db.caller.access) ? status : withoutDetails(status)),
    rank: status.name
  }))
  return { rows, summary: stored.map(({ record }) => record.name) }
}

function withoutDetails(status: IndexStatus): IndexStatus {
  const text = `The index '${status.name}' has the state '${status.state}'. A user who may read all keys can see why.`
  return { ...status, done: 0, total: 0, error: status.error && text }
}

/** An index is ready when every shard has built it for the same declaration. */
function combined(rows: readonly IndexStatus[], shardCount: number): IndexStatus {
  const first = rows[0] as IndexStatus
  const isAgreed = rows.length === shardCount && rows.every(({ declaration }) => declaration === first.declaration)
  const worst = rows.find(({ error }) => error !== null) ?? rows.find(({ state }) => state !== 'ready')
  const sum = (name: 'done' | 'total'): number => rows.reduce((all, row) => all + row[name], 0)
  const isCounted = rows.every(({ state, total }) => state !== 'building' || total > 0)
  return {
    ...(worst ?? { ...first, state: isAgreed ? 'ready' : 'building' }),
    done: sum('done'),
    total: isCounted ? sum('total') : 0
  }
}

const statusReply = ({ name, kind, declaration, state, done, total, error }: IndexStatus): Reply =>
  mapReply({
    name: textValue(name),
    kind: textValue(kind),
    declaration: declaration === null ? missing : textValue(declaration),
    state: textValue(state),
    done: integerReply(done),
    total: integerReply(total),
    error: error === null ? missing : textValue(error)
  })

const list: Command = {
  name: 'VARVE.INDEX LIST',
  arity: -2,
  flags: ['read'],
  group: 'varve',
  summary: 'The indexes with their declarations, and the progress of their builds.',
  usage: '[name]',
  ...queryCommand({
    parse: (args) => (args.length > 1 ? refuse(syntaxError) : args[0] && nameIn(args)),
    usedIndexes: (args) => args[0] && [nameIn(args)],
    part: statusesIn,
    reply(parts, wanted) {
      const byName = new Map<string, IndexStatus[]>()
      for (const row of parts.flatMap(({ rows }) => rows)) byName.set(row.name, [...(byName.get(row.name) ?? []), row])
      if (wanted !== undefined && byName.size === 0) refuseMissing(wanted, parts[0]?.summary ?? [])
      const sorted = [...byName].sort(([a], [b]) => (a < b ? -1 : 1))
      return arrayReply(sorted.map(([, rows]) => statusReply(combined(rows, parts.length))))
    }
  })
}

/** Its rank is the index key as text. */
type DuplicateRow = Ranked & { readonly keys: readonly string[] }

function* verifyPart(db: Keyspace, name: string): Steps<Part<DuplicateRow, IndexVerification>> {
  const at = yield* db.indexes.open()
  const index = yield* fetched(db.collections, () => indexNamed(db, name))
  if (!index.isComplete) refuse(`The index '${name}' is not built. VARVE.INDEX LIST shows its state.`)
  const { duplicates = [], ...counts } = yield* verifyIndex(index, at, db.collections, db.indexes.acceptsKey)
  const rows = duplicates.map(({ indexKey, keys }) => ({ rank: indexKeyText(indexKey), keys }))
  return { rows, summary: counts }
}

const duplicateReply = ({ rank, keys }: DuplicateRow): Reply =>
  arrayReply([textValue(rank), ...keys.map((key) => valueReply(Buffer.from(key, 'latin1')))])

const verify: Command = {
  name: 'VARVE.INDEX VERIFY',
  arity: 3,
  flags: ['read'],
  group: 'varve',
  summary: 'Compares an index with all entries that the user may read.',
  usage: 'name',
  ...queryCommand({
    parse: nameIn,
    usedIndexes: (args) => [nameIn(args)],
    part: verifyPart,
    reply(parts) {
      const sum = (name: 'entries' | 'missing' | 'extra'): Reply =>
        integerReply(parts.reduce((all, { summary }) => all + summary[name], 0))
      const leftOut = parts.reduce((all, { summary }) => all + (summary.leftOut ?? 0), 0)
      return mapReply({
        ok: integerReply(parts.every(({ summary }) => summary.ok) ? 1 : 0),
        entries: sum('entries'),
        missing: sum('missing'),
        extra: sum('extra'),
        duplicates: arrayReply(parts.flatMap(({ rows }) => rows.map(duplicateReply))),
        ...(leftOut > 0 && { left_out: integerReply(leftOut) })
      })
    }
  })
}

export const varveIndex: Command = container({ name: 'VARVE.INDEX', group: 'varve', summary: 'Secondary indexes.' }, [
  create,
  drop,
  list,
  verify
])
