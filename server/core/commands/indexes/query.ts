// VARVE.QUERY, VARVE.COUNT and VARVE.EXPLAIN run their clauses with the library's planner. VARVE.QUERY returns one
// page, which ends at its limit or its size, and its cursor is that of the library. The other two keep no entries.

import type { Explanation } from '../../../../lib/index.ts'
import { bytesOf } from '../../../../lib/internal/base.ts'
import { fetched } from '../../../../lib/internal/collections.ts'
import {
  type AnyQuery,
  cursorAfter,
  explain as explainPlanned,
  fieldEncodings,
  HashDocument,
  type Match,
  type PlannedQuery,
  plannedOf,
  type QueryReader,
  readerOn,
  readsBackwards,
  runQuery,
  type StoredIndex,
  totalOf
} from '../../../../lib/internal/indexes.ts'
import { defaultPageEntries, queryLimits } from '../../../base/protocol/queries.ts'
import {
  arrayReply,
  doubleReply,
  errorReply,
  integerReply,
  mapReply,
  missing,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { heldBytesMin } from '../../../base/protocol/request.ts'
import { readsAllKeys } from '../../auth/access.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { mergedRows, type Part, planWithheld, queryCommand, type Ranked } from '../base/queries.ts'
import { indexNamed } from './access.ts'
import { type Clauses, clausesUsage, parseClauses, refuseInvalid, usedIndexes } from './arguments.ts'

function fieldIndexNamed(db: Keyspace, name: string): StoredIndex {
  const index = indexNamed(db, name)
  if (index.definition.fields !== undefined) return index
  return refuse(errorReply(`The index '${name}' was made by FT.CREATE. Read it with FT.SEARCH.`, 'BADQUERY'))
}

/** The query covers only the keys that the user may read and that the shard owns. */
function* withPlanned<Result>(
  db: Keyspace,
  { query, eachTerm }: Clauses,
  run: (reader: QueryReader, planned: PlannedQuery) => Steps<Result>
): Steps<Result> {
  const source = yield* db.indexes.open()
  try {
    const { where, keys, order, nearest, reverse, isBackwards, missing, limit, after } = yield* fetched(
      db.collections,
      () => plannedOf(query as AnyQuery, (name) => fieldIndexNamed(db, name), fieldEncodings.keyEncoding, true)
    )
    // A spread that adds properties is slow in V8.
    const { acceptsKey } = db.indexes
    const planned = {
      where,
      keys,
      order,
      nearest,
      reverse,
      isBackwards,
      missing,
      limit,
      after,
      eachTerm,
      acceptsKey,
      bytesMax: queryLimits.pageBytes
    }
    return yield* run(readerOn(source, db.collections), planned)
  } catch (error) {
    return refuseInvalid(error)
  }
}

type Fields = (readonly [name: Buffer, value: Buffer])[]

interface Row extends Ranked {
  readonly key: string
  readonly value: Buffer | Fields | undefined
  /** As text, because it may be infinite. */
  readonly distance: string | undefined
  /** The approximate memory of the row. */
  readonly bytes: number
  /** Set if the reply may need it. */
  cursor: string | undefined
}

type PagePart = Part<Row, { readonly hasMore: boolean }>

/** The memory of the objects of a row or field. */
const itemBytes = 64
/** In the units of `spend`. */
const rowCost = 4
const itemsPerSlice = 1_000
const fieldsPerRead = 256

const limitOf = ({ query }: Clauses): number => Math.min(query.limit ?? defaultPageEntries, queryLimits.pageEntriesMax)

const pagePart = (db: Keyspace, clauses: Clauses, isWhole: boolean): Steps<PagePart> =>
  withPlanned(db, clauses, (reader, planned) => readPage(db, reader, planned, clauses, isWhole))

function* readPage(
  db: Keyspace,
  reader: QueryReader,
  planned: PlannedQuery,
  clauses: Clauses,
  isWhole: boolean
): Steps<PagePart> {
  const limit = limitOf(clauses)
  // One more match shows whether there is a next page.
  const { matches, isCut } = yield* runQuery(reader, { ...planned, limit: limit && limit + 1 })
  const rows: Row[] = []
  let bytes = 0
  for (const match of matches) {
    if (rows.length === limit || bytes >= queryLimits.pageBytes) break
    const row = yield* rowOf(db, match, clauses.hasValues)
    if (clauses.hasValues) db.noteUse(bytesOf(row.key))
    if (clauses.hasCursors || !isWhole) row.cursor = cursorAfter(planned, row)
    rows.push(row)
    bytes += row.bytes
    db.indexes.spend(rowCost)
    if (db.isSliceOver) yield
  }
  const hasMore = isCut || rows.length < matches.length
  const last = rows.at(-1)
  if (hasMore && last !== undefined) last.cursor ??= cursorAfter(planned, last)
  return { rows, summary: { hasMore } }
}

function* rowOf(db: Keyspace, { rank, key, document, distance }: Match, hasValues: boolean): Steps<Row> {
  const [value, valueBytes] = !hasValues
    ? [undefined, 0]
    : document instanceof HashDocument
      ? yield* fieldsOf(db, document)
      : [document.bytes, document.bytes.length]
  return {
    rank,
    key,
    value,
    distance: distance?.toString(),
    bytes: itemBytes + rank.length + valueBytes,
    cursor: undefined
  }
}

function* fieldsOf(db: Keyspace, document: HashDocument): Steps<[Fields, bytes: number]> {
  const fields: Fields = []
  let cursor = 0
  let bytes = 0
  do {
    const scanned = yield* fetched(db.collections, () => document.hash().scan(cursor, fieldsPerRead))
    for (const [name, value] of scanned.elements) {
      fields.push([name, value])
      bytes += itemBytes + name.length + value.length
    }
    if (fields.length > queryLimits.hashFieldsMax || bytes > Math.max(heldBytesMin, db.caller.heldBytesMax))
      refuse(
        errorReply('A hash in the result is too large for one reply. Add KEYS, and read it with HSCAN.', 'TOO_LARGE')
      )
    cursor = scanned.cursor
    db.indexes.spend(1 + scanned.elements.length)
    if (db.isSliceOver) yield
  } while (cursor !== 0)
  return [fields, bytes]
}

function* pageReply(parts: readonly PagePart[], clauses: Clauses): Steps<Reply> {
  const reverse = (clauses.query.reverse === true) !== readsBackwards(clauses.query.cursor)
  const merged = yield* mergedRows(parts, { limit: limitOf(clauses), reverse })
  // The rows that a shard has left out may come before the later rows of other shards.
  const ends = new Set(parts.filter(({ summary }) => summary.hasMore).map(({ rows }) => rows.at(-1)))
  const entries: Reply[] = []
  let bytes = 0
  let items = 0
  for (const row of merged) {
    entries.push(entryReply(row, clauses.hasCursors))
    bytes += row.bytes
    if (ends.has(row) || bytes >= queryLimits.pageBytes) break
    items += Array.isArray(row.value) ? row.value.length : 1
    if (items < itemsPerSlice) continue
    items = 0
    yield
  }
  const hasMore = ends.size > 0 || entries.length < parts.reduce((sum, { rows }) => sum + rows.length, 0)
  const cursor = hasMore ? merged[entries.length - 1]?.cursor : undefined
  return arrayReply([cursor === undefined ? missing : textValue(cursor), arrayReply(entries)])
}

function entryReply({ key, value, distance, cursor = '' }: Row, hasCursor: boolean): Reply {
  const items = [valueReply(bytesOf(key))]
  if (Array.isArray(value))
    items.push({ kind: 'map', pairs: value.map(([name, bytes]) => [valueReply(name), valueReply(bytes)]) })
  else if (value !== undefined) items.push(valueReply(value))
  if (distance !== undefined) items.push(doubleReply(Number(distance)))
  if (hasCursor) items.push(textValue(cursor))
  return arrayReply(items)
}

export const query: Command = {
  name: 'VARVE.QUERY',
  arity: -1,
  flags: ['read'],
  group: 'varve',
  summary: 'A cursor, and a page of the entries that meet conditions on indexes.',
  usage: clausesUsage,
  ...queryCommand({ parse: parseClauses, usedIndexes, part: pagePart, reply: pageReply })
}

const description = { arity: -1, flags: ['read'], group: 'varve', usage: clausesUsage } as const

export const count: Command = {
  name: 'VARVE.COUNT',
  summary: 'The number of entries on all pages of a query.',
  ...description,
  ...queryCommand({
    parse: parseClauses,
    usedIndexes,
    *part(db, clauses) {
      const total = yield* withPlanned(db, clauses, (reader, planned) =>
        totalOf(reader, { ...planned, after: undefined, limit: undefined })
      )
      return { rows: [], summary: total }
    },
    reply: (parts) => integerReply(parts.reduce((sum, { summary }) => sum + summary, 0))
  })
}

/** The choice of a plan and its costs would tell whether some forbidden entry has a value. */
const withheld: Omit<Explanation, 'results'> = {
  indexes: [],
  sorts: false,
  reason: planWithheld,
  entriesRead: 0,
  keysVisited: 0
}

export const explain: Command = {
  name: 'VARVE.EXPLAIN',
  summary: 'Runs a query, and returns its plan and cost.',
  ...description,
  ...queryCommand({
    parse: parseClauses,
    usedIndexes,
    *part(db, clauses) {
      const plan = yield* withPlanned(db, clauses, explainPlanned)
      return { rows: [], summary: readsAllKeys(db.caller.access) ? plan : { ...plan, ...withheld } }
    },
    reply: (parts, clauses) =>
      planReply(
        parts.map(({ summary }) => summary),
        clauses
      )
  })
}

function planReply(plans: readonly Explanation[], { query }: Clauses): Reply {
  const sum = (name: 'entriesRead' | 'keysVisited' | 'results'): number =>
    plans.reduce((all, plan) => all + plan[name], 0)
  const { reason } = plans.reduce((costliest, plan) => (plan.entriesRead > costliest.entriesRead ? plan : costliest))
  return mapReply({
    indexes: arrayReply([...new Set(plans.flatMap(({ indexes }) => indexes))].map(textValue)),
    sorts: integerReply(plans.some(({ sorts }) => sorts) ? 1 : 0),
    reason: textValue(plans.length === 1 ? reason : `In the busiest of ${plans.length} shards: ${reason}`),
    entries_read: integerReply(sum('entriesRead')),
    keys_visited: integerReply(sum('keysVisited')),
    results: integerReply(Math.min(sum('results'), query.limit ?? Number.POSITIVE_INFINITY))
  })
}
