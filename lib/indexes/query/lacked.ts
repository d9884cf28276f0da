// An index by field does not store all null terms (model/nulls.ts). Before a query is planned, each condition that accepts
// such terms learns which entries its index *lacks*, and its scans merge those with the stored ones. If they are not known,
// the planner finds them by a scan of the documents.

import type { Steps } from '../../base/source.ts'
import { beginsWithNull, expiringTerm, nullTerm } from '../model/nulls.ts'
import { everything, prefixed, type Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { LackedCache } from './lacked-cache.ts'
import { LackedCollector } from './lacked-entries.ts'
import { Condition, conjunctsOf, type LackedEntry, noEntries, type PlannedQuery, type Predicate } from './query.ts'
import type { IndexPage, QueryReader } from './reader.ts'
import type { Selection } from './selection.ts'

/** A query that has read fewer documents in vain starts no cache. */
const wastedMin = 128

/** By record and by definition, because a server replaces the first with each catalog, and a declaration the second. */
const caches = new WeakMap<object, LackedCache>()

const cacheOf = ({ record, definition }: StoredIndex): LackedCache | undefined =>
  caches.get(record) ?? caches.get(definition)

const acceptsNull = (one: Predicate): one is Condition => one instanceof Condition && one.nullColumns !== 'none'

function lacksByForm({ index, nullColumns }: Condition): boolean {
  const { storedNulls } = index.definition
  return nullColumns !== 'none' && storedNulls !== 'all' && (storedNulls === 'none' || nullColumns === 'all')
}

const mayHaveExpiring = ({ definition }: StoredIndex): boolean => definition.attributes.length > 1

/** Whether the index may lack entries that the condition accepts. */
export const mayLack = (condition: Condition): boolean =>
  lacksByForm(condition) || (condition.nullColumns !== 'none' && mayHaveExpiring(condition.index))

/** Returns the steps that set `lacked` in the conditions of a query; undefined if none accepts null. */
export function findLacked(reader: QueryReader, query: PlannedQuery): Steps<void> | undefined {
  const conjuncts = conjunctsOf(query.where)
  return conjuncts.some(acceptsNull) ? findAll(reader, query, conjuncts.filter(acceptsNull)) : undefined
}

function* findAll(reader: QueryReader, query: PlannedQuery, conditions: readonly Condition[]): Steps<void> {
  for (const condition of conditions) {
    const { index } = condition
    if (!index.isComplete) condition.lacked = undefined
    else if (lacksByForm(condition) && !isPastNulls(condition, query))
      condition.lacked = mayCache(reader, condition, query) ? yield* cached(reader, condition, query) : undefined
    else condition.lacked = mayHaveExpiring(index) ? yield* ofExpiring(reader, index) : noEntries
  }
}

/** Whether the cursor lies behind all entries that the index lacks. */
function isPastNulls(condition: Condition, { order, after, reverse }: PlannedQuery): boolean {
  const { fields = '', storedNulls } = condition.index.definition
  const lacksLater = storedNulls === 'none' && typeof fields !== 'string' && fields.length > 1
  if (order !== condition || after === undefined || reverse === true || lacksLater) return false
  return after.term > nullTerm && !beginsWithNull(after.term)
}

// The log does not list every change of a hash. Programs that list the nulls of one field store them with an option.
const mayCache = (reader: QueryReader, condition: Condition, query: PlannedQuery): boolean =>
  !condition.index.definition.coversHashes &&
  condition.term !== nullTerm &&
  (!reader.isInTransaction || scansAllKeys(condition, query))

/**
 * Whether the query reads its whole range of keys if there are few nulls. The cache makes a transaction depend on that
 * range, so other queries have fewer conflicts without it.
 */
function scansAllKeys(condition: Condition, { where, order, nearest, reverse, limit }: PlannedQuery): boolean {
  if (nearest !== undefined || conjunctsOf(where).length > 1) return false
  if ((limit ?? Number.POSITIVE_INFINITY) === Number.POSITIVE_INFINITY) return true
  return order === condition && condition.term === undefined && (reverse !== true || !hasOneField(condition))
}

const hasOneField = ({ index }: Condition): boolean => typeof index.definition.fields === 'string'

function* cached(
  reader: QueryReader,
  condition: Condition,
  query: PlannedQuery
): Steps<readonly LackedEntry[] | undefined> {
  const { index } = condition
  const cache = cacheOf(index)
  if (cache === undefined) return undefined
  caches.set(index.record, cache).set(index.definition, cache)
  const entries = yield* cache.entriesFor(reader, index)
  if (entries === undefined || !reader.isInTransaction) return entries
  // A scan stops when the nulls have filled the limit.
  if (hasOneField(condition) && entries.length >= (query.limit ?? Number.POSITIVE_INFINITY)) return undefined
  // The put of a null leaves no trace in the index.
  yield* reader.trackKeys?.(query.keys ?? everything) ?? []
  return entries
}

/** Notes how many documents a search has read beyond its result. */
export function noteWastedReads({ reader, conjuncts, query }: Selection, wasted: number): void {
  if (wasted < wastedMin) return
  for (const one of conjuncts) {
    if (!acceptsNull(one) || one.lacked !== undefined || !one.index.isComplete || !mayCache(reader, one, query))
      continue
    const cache = cacheOf(one.index) ?? new LackedCache()
    cache.credit += wasted + wastedMin
    cache.scanReads = wasted
    caches.set(one.index.record, cache).set(one.index.definition, cache)
  }
}

/** Returns the null terms of the hashes with expiring fields. A transaction scans for them, which records its reads. */
function* ofExpiring(reader: QueryReader, index: StoredIndex): Steps<readonly LackedEntry[] | undefined> {
  const whole = prefixed(expiringTerm, everything)
  const collector = new LackedCollector(reader, index)
  for (let span: Span | undefined = whole; span !== undefined;) {
    const page: IndexPage = yield* reader.page({ index, span, reverse: false, limit: 64, readsDocuments: false })
    if (page.entries.length > 0 && reader.isInTransaction) return undefined
    for (const [, key] of page.entries) yield* collector.add(key)
    if (collector.hasFailed) return undefined
    span = page.rest
  }
  reader.track({ index, span: whole }, false, true)?.end()
  return yield* collector.sorted()
}
