// Counts the matches of any tree of conditions from index entries, by a hash join. The entries of a range are not in
// the order of their keys, so they cannot be merged. Instead the keys of the smallest range become a set of candidates.
// Each other condition reads its entries and marks the candidates that it has, and the tree combines those bitmaps.
// A range that has most documents reads the entries outside of it instead, if that tells the same.

import { bytesOf, textOf } from '../../base/key-text.ts'
import { sliceUnits } from '../../base/slices.ts'
import type { Steps, ValueVisitor } from '../../base/source.ts'
import { contains, everything, isEmpty, prefixed, type Span } from '../model/spans.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { rangeOf } from '../write/slices.ts'
import { KeySet } from './key-set.ts'
import { type Cover, Plans, spansOf } from './planner.ts'
import { Condition, childrenOf, conditionsIn, isIndexed, type Predicate, severalTermOf } from './query.ts'
import { fetched, type IndexPage, longWork, type QueryReader } from './reader.ts'
import type { Selection } from './selection.ts'

const candidatesMax = 2 ** 18
/** The costs of testing a document and of beginning a scan, in index entries. */
const costs = { document: 24, scan: 64 } as const
const entryUnits = 0.2
/** For so few candidates, no range is counted beyond `entries`, as that may take longer than to test them. */
const few = { candidates: 512, entries: 2_048 } as const
const pageEntries = 256
/** The complement of a range has to save this many entries, because it takes several counts. */
const savedEntriesMin = 4_096

const hasTest = (predicate: Predicate): boolean => 'test' in predicate || childrenOf(predicate).some(hasTest)

/** Whether the predicate holds for every key of its cover. */
const isUnion = (predicate: Predicate): boolean =>
  predicate instanceof Condition || ('or' in predicate && predicate.or.every(isUnion))

/**
 * Returns undefined if the documents have to be tested, if that is cheaper, or if the candidates are too many.
 * REQUIRES: the indexes are complete and exact, and one of the conjuncts is indexed.
 */
export function* countByHashJoin(selection: Selection, conjuncts: readonly Predicate[]): Steps<number | undefined> {
  if (conjuncts.some(hasTest)) return undefined
  const { reader } = selection
  const plans = new Plans(selection)
  let cover: Cover | undefined
  for (let bound = 32; cover === undefined && bound < 16 * candidatesMax; bound *= 16)
    cover = yield* plans.smallest(Math.min(bound, candidatesMax), conjuncts.filter(isIndexed))
  if (cover === undefined) return undefined
  const { path, parts, keys } = cover
  const others = conjuncts.filter((one) => one !== path || !isUnion(one))
  const entries = yield* costOf(selection, others, keys)
  if (entries === undefined) return undefined
  if ((keys + entries) * entryUnits > 2 * sliceUnits) yield longWork
  const candidates = new KeySet(keys)
  const add: ValueVisitor = (bytes, start, end) => candidates.add(bytes, start, end)
  for (const { condition, spans } of parts) yield* visitKeys(reader, (condition as Condition).index, spans, add)
  if (candidates.hasOverflowed) return undefined
  const bitmap = yield* bitmapOf(selection, candidates, { and: others })
  reader.checkIndexes?.()
  return yield* countAccepted(selection, candidates, bitmap)
}

/** Returns the cost of reading all entries of the conditions; undefined if it exceeds that of the documents. */
function* costOf(selection: Selection, predicates: readonly Predicate[], documents: number): Steps<number | undefined> {
  const costMax = Math.min(documents * costs.document, documents > few.candidates ? Infinity : few.entries)
  let cost = 0
  for (const condition of conditionsIn(predicates)) {
    for (const span of spansOf(condition, selection)) {
      cost += costs.scan
      if (cost <= costMax) cost += yield* selection.reader.estimate({ index: condition.index, span }, costMax - cost)
      if (cost > costMax) return undefined
    }
  }
  return cost
}

/**
 * Returns the spans of the numbers that the condition rejects, if they have far fewer entries than it accepts. Returns
 * undefined unless every document has exactly one number, because only then do all other documents match.
 */
function* complementOf({ reader, query }: Selection, condition: Condition): Steps<Span[] | undefined> {
  const { index, attribute, terms } = condition
  if (query.all?.index !== index || attribute.marksSeveral !== true || terms !== undefined) return undefined
  const span = condition.spans[0] as Span
  const all = query.all.spans[0] as Span
  if (isEmpty(span)) return undefined
  const accepted = yield* reader.estimate({ index, span }, Number.POSITIVE_INFINITY)
  const documentsMax = 2 * accepted - savedEntriesMin
  if (documentsMax < accepted || (yield* reader.estimate({ index, span: all }, documentsMax)) > documentsMax)
    return undefined
  const numbers = { start: attribute.prefix, end: severalTermOf(attribute) }
  if ((yield* reader.count(index, prefixed(numbers.end, everything))) > 0) return undefined
  if ((yield* reader.count(index, numbers)) !== (yield* reader.count(index, all))) return undefined
  const below = { start: numbers.start, end: span.start }
  const above = { start: span.end as string, end: numbers.end }
  return [below, above].filter((side) => !isEmpty(side))
}

/** Visits the key of the document of each index entry in the spans. */
function* visitKeys(reader: QueryReader, index: StoredIndex, spans: readonly Span[], visit: ValueVisitor): Steps<void> {
  for (const whole of spans)
    for (let span: Span | undefined = whole; span !== undefined;) span = yield* visitPart(reader, index, span, visit)
}

/** Visits the first entries of a span, and returns its rest. */
function* visitPart(reader: QueryReader, index: StoredIndex, span: Span, visit: ValueVisitor): Steps<Span | undefined> {
  const { source } = reader.source
  const space = reader.source.entriesOf(index.record.id)
  const visited = yield* fetched(reader, () => source.visitValues?.(space, rangeOf(span), visit))
  if (visited !== undefined) {
    if (reader.spend((costs.scan + visited.count) * entryUnits)) yield
    return visited.rest?.gte && { start: textOf(visited.rest.gte), end: span.end }
  }
  const page: IndexPage = yield* reader.page({ index, span, reverse: false, limit: pageEntries, readsDocuments: false })
  const keys = bytesOf(page.entries.map(([, key]) => key).join(''))
  const view = new DataView(keys.buffer, keys.byteOffset, keys.length)
  let end = 0
  for (const [, { length }] of page.entries) {
    visit(view, end, end + length)
    end += length
  }
  if (reader.spend(page.entries.length * entryUnits)) yield
  return page.rest
}

/** Returns one bit for each candidate, which is set if the predicate holds for it. */
function* bitmapOf(selection: Selection, candidates: KeySet, predicate: Predicate): Steps<Int32Array> {
  const bitmap = new Int32Array((candidates.size + 31) >>> 5)
  if (predicate instanceof Condition) {
    const complement = candidates.size > few.candidates ? yield* complementOf(selection, predicate) : undefined
    const spans = complement ?? spansOf(predicate, selection)
    yield* visitKeys(selection.reader, predicate.index, spans, (bytes, start, end) => {
      const number = candidates.numberOf(bytes, start, end)
      if (number >= 0) bitmap[number >>> 5] = (bitmap[number >>> 5] as number) | (1 << (number & 31))
    })
    return complement === undefined ? bitmap : bitmap.map((word) => ~word)
  }
  const isUnited = 'or' in predicate
  const inversion = 'not' in predicate ? -1 : 0
  if (!isUnited) bitmap.fill(-1)
  for (const child of childrenOf(predicate)) {
    const other = yield* bitmapOf(selection, candidates, child)
    for (let i = 0; i < bitmap.length; i++) {
      const word = (other[i] as number) ^ inversion
      bitmap[i] = isUnited ? (bitmap[i] as number) | word : (bitmap[i] as number) & word
    }
    if (selection.reader.spend(1 + (bitmap.length >>> 8))) yield
  }
  return bitmap
}

function* countAccepted({ reader, keys, query }: Selection, candidates: KeySet, bitmap: Int32Array): Steps<number> {
  const { acceptsKey } = query
  const testsKeys = acceptsKey !== undefined || keys !== everything
  const isAccepted = (key: string): boolean => contains(keys, key) && acceptsKey?.(key) !== false
  const countIn = (start: number, end: number): number => {
    let count = 0
    for (let number = start; number < end; number++) {
      const isMatch = (((bitmap[number >>> 5] as number) >>> (number & 31)) & 1) === 1
      if (isMatch && (!testsKeys || isAccepted(candidates.textAt(number)))) count++
    }
    return count
  }
  let total = 0
  for (let start = 0; start < candidates.size; start += pageEntries) {
    total += countIn(start, Math.min(candidates.size, start + pageEntries))
    if (reader.spend(testsKeys ? pageEntries : 1)) yield
  }
  return total
}
