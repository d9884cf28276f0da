// The planner. `Plans` lists the ways of finding the candidates of a query: a range of the keys, a range of a complete
// index, the union of such ranges, or a merge of equalities. `Search` chooses a plan and runs it. There are two kinds:
//
// - Reading the smallest range and sorting it. Counting the keys of the ranges gives its cost.
// - Reading in the order of the result until the limit is reached. Its cost depends on where the matches lie, which no
//   count can tell.
//
// So the second plan runs until it has cost as much as the first one would, and the first one takes over only then. A
// query therefore reads at most twice the entries of the best plan. Counting stops at a bound that grows with the
// entries read, so a query with a small limit does not count large ranges.
//
// An index that lacks matches of its condition (lacked.ts) is no path. If it has one field, it can still give the order,
// because all entries that it lacks have the term null, and so follow each other in the order of their keys.

import type { Steps } from '../../base/source.ts'
import { groupOf, storedTermOf } from '../model/exact-terms.ts'
import { nullTerm } from '../model/nulls.ts'
import { behind, everything, intersection, isEmpty, prefixed, type Span } from '../model/spans.ts'
import { isKeyedByTerm, storedKeyOf } from '../model/stored-index.ts'
import type { Explanation } from '../model/types.ts'
import { ExactScan } from './exact-scan.ts'
import { noteWastedReads } from './lacked.ts'
import { lackedIn } from './lacked-entries.ts'
import { Condition, childrenOf, conditionsIn, isIndexed, type Match, type Predicate } from './query.ts'
import { fetched } from './reader.ts'
import { type Candidates, Chain, hasFewTerms, isMergeable, Merge, type Ranges, Scan } from './scan.ts'
import { type Candidate, keysFrom, type Selection } from './selection.ts'

/** An access path: an indexed predicate that all matches meet, or the range of the keys. */
type Path = Predicate | 'keys'

/** Ranges whose union has all candidates of a path. */
export interface Cover {
  readonly path: Path
  readonly parts: readonly Ranges[]
  readonly keys: number
}

export function spansOf(condition: Condition, selection: Selection, keys = selection.keys): Span[] {
  const { order, query, reverse } = selection
  const { index, terms } = condition
  let spans = terms?.map((term) => prefixed(term, isKeyedByTerm(index, term) ? everything : keys)) ?? condition.spans
  if (condition === order && query.after !== undefined) {
    const term = condition.attribute.exactKeysOf === undefined ? query.after.term : storedTermOf(query.after.term)
    const group = term === query.after.term ? undefined : groupOf(term, condition.fixedIntegers)
    // The key of the cursor is included, because it may be a term that another entry has taken since.
    const key = group ?? storedKeyOf(index, term, query.after.key)
    const end = group === undefined && !isKeyedByTerm(index, term) ? `${key}\0` : behind(key)
    const rest = reverse ? { start: '', end } : { start: key, end: undefined }
    spans = spans.map((span) => intersection(span, rest))
  }
  return spans.filter((span) => !isEmpty(span))
}

const isInKeyOrder = (predicate: Predicate): boolean =>
  isMergeable(predicate, false) && (!(predicate instanceof Condition) || predicate.term !== undefined)

const lacksOnlyNull = ({ index: { definition, isComplete }, lacked }: Condition): boolean =>
  isComplete && lacked === undefined && typeof definition.fields === 'string' && definition.storedNulls === 'none'

export class Plans {
  /** The paths among which the planner looks for the smallest. */
  readonly paths: readonly Path[]
  /** The paths whose intersection is in the order of the result; none if no index has that order. */
  readonly inOrder: readonly Path[]
  /** Whether reading in order includes a scan for the entries whose field is null. */
  readonly scansNulls: boolean
  readonly #inKeyOrder: readonly Path[]
  readonly #selection: Selection
  #keysCounted = 0
  #merge: Merge | undefined

  constructor(selection: Selection) {
    const { conjuncts, order, query } = selection
    this.#selection = selection
    const indexed = conjuncts.filter(isIndexed)
    const equalities = indexed.filter(isInKeyOrder)
    while (equalities.length > 1 && !hasFewTerms(equalities)) equalities.length >>= 1
    const whole = query.all?.index.isComplete === true ? query.all : 'keys'
    this.#inKeyOrder = equalities.length > 0 ? equalities : [whole]
    this.scansNulls = order !== undefined && lacksOnlyNull(order)
    if (order === undefined) this.inOrder = this.#inKeyOrder
    else this.inOrder = this.scansNulls || (isIndexed(order) && query.order?.isUnindexed !== true) ? [order] : []
    // The range of the keys contains that of each equality, and `all` has the documents of every other path.
    const isWholeUseful =
      whole === 'keys' ? this.inOrder !== equalities : indexed.length === 0 && this.inOrder.length === 0
    this.paths = isWholeUseful ? [...indexed, whole] : indexed
  }

  get keysVisited(): number {
    return this.#keysCounted + (this.#merge?.keysVisited ?? 0)
  }

  /** Returns the path with the fewest keys, or undefined if all have more than `keysMax`. */
  *smallest(keysMax: number, paths: readonly Path[] = this.paths): Steps<Cover | undefined> {
    let best: Cover | undefined
    for (const path of paths) {
      const cover = yield* this.#coverOf(path, best?.keys ?? keysMax)
      if (cover !== undefined && (best === undefined || cover.keys < best.keys || this.inOrder.includes(path)))
        best = cover
    }
    return best
  }

  *#coverOf(path: Path, keysMax: number): Steps<Cover | undefined> {
    let keys = 0
    if (path === 'keys' || path instanceof Condition) {
      const ranges = this.#rangesOf(path)
      for (const span of ranges.spans) {
        keys += yield* this.#selection.reader.estimate({ index: ranges.condition?.index, span }, keysMax - keys)
        keys += lackedIn(ranges.condition?.lacked, span)
        if (keys > keysMax) break
      }
      this.#keysCounted += keys
      return keys > keysMax ? undefined : { path, parts: [ranges], keys }
    }
    if ('and' in path) return yield* this.smallest(keysMax, path.and.filter(isIndexed))
    const parts: Ranges[] = []
    for (const child of childrenOf(path)) {
      const cover = yield* this.#coverOf(child, keysMax - keys)
      if (cover === undefined) return undefined
      keys += cover.keys
      for (const part of cover.parts) parts.push(part)
    }
    return { path, parts, keys }
  }

  #rangesOf(path: Condition | 'keys', keys = this.#selection.keys): Ranges {
    if (path !== 'keys') return { condition: path, spans: spansOf(path, this.#selection, keys) }
    const { query } = this.#selection
    const spans = query.all?.index.definition.keys.map((span) => intersection(span, keys)) ?? [keys]
    return { condition: undefined, spans: spans.filter((span) => !isEmpty(span)) }
  }

  /** Returns the candidates of a cover. A document that is in several parts is taken from the first of them. */
  candidatesOf({ parts }: Cover, readsDocuments = true): Candidates {
    const earlier: Condition[] = []
    return new Chain((at) => {
      if (at > 0) earlier.push(parts[at - 1]?.condition as Condition)
      const part = parts[at]
      return part && this.#scanOf({ ...part, readsDocuments }, earlier)
    })
  }

  #scanOf(ranges: Ranges, earlier: readonly Condition[] | undefined): Candidates {
    const { reader, reverse, order, query } = this.#selection
    if (order?.attribute.exactKeysOf === undefined || ranges.condition !== order)
      return new Scan(reader, ranges, reverse, earlier)
    return new ExactScan(reader, ranges, { reverse, earlier, after: query.after })
  }

  candidatesInOrder(): Candidates {
    const { order, missingTerm, reverse } = this.#selection
    const present = this.#intersect(this.inOrder)
    if (this.scansNulls) {
      const nulls = this.#nullsOf(order as Condition)
      return new Chain((at) => (reverse ? [present, nulls] : [nulls, present])[at])
    }
    if (missingTerm === undefined) return present
    const parts = [present, this.#intersect(this.#inKeyOrder, [order as Condition])]
    return new Chain((at) => parts[at])
  }

  #nullsOf({ index }: Condition): Candidates {
    const { keys, query, reverse } = this.#selection
    const rest = query.after?.term === nullTerm ? intersection(keys, keysFrom(query.after, reverse)) : keys
    return this.#intersect(this.#inKeyOrder, [new Condition(index, {})], rest)
  }

  #intersect(paths: readonly Path[], earlier?: readonly Condition[], keys?: Span): Candidates {
    const first = paths[0]
    if (paths.length === 1 && (first === 'keys' || first instanceof Condition))
      return this.#scanOf(this.#rangesOf(first, keys), earlier)
    this.#merge = new Merge(this.#selection, paths as Predicate[], earlier, keys)
    return this.#merge
  }
}

/** Takes the matches of one plan. */
export interface Sink {
  add(match: Match): void
  /** Whether the sink accepts no further matches. */
  readonly isCut?: boolean
}

/** The reason for the choice of a plan. `tried` is the number of entries that were read in order before a sort. */
export type Choice =
  | { readonly kind: 'only' }
  | { readonly kind: 'smallest' | 'ended'; readonly keys: number }
  | { readonly kind: 'sorted'; readonly cover: Cover; readonly tried: number }

const firstBound = 32
const longDocumentBytes = 512
/** The most keys of long documents that a search remembers, and the longest such key. */
const rememberedMax = { keys: 32_768, keyBytes: 256 } as const
const unlimited = Number.POSITIVE_INFINITY

export class Search<Target extends Sink> {
  readonly selection: Selection
  readonly plans: Plans
  /** The sink of the present plan. */
  sink: Target
  found = 0
  /** Whether the sink has got all matches. */
  isExhausted = false
  readonly #sinkFor: (sorts: boolean) => Target
  readonly #wanted: number
  #inOrder: Candidates | undefined
  #taken = 0
  /** The keys of long documents that need no second read. A range has a document once for each of its terms. */
  #remembered: Set<string> | undefined

  /** `sinkFor` creates a sink. It is called again when another plan takes over. */
  constructor(selection: Selection, sinkFor: (sorts: boolean) => Target) {
    const { offset = 0, limit = unlimited } = selection.query
    this.selection = selection
    this.plans = new Plans(selection)
    this.sink = sinkFor(false)
    this.#sinkFor = sinkFor
    this.#wanted = limit === 0 ? 0 : offset + limit
  }

  /** Chooses and runs a plan. Without `mayRestart`, no plan is given up, so no match is reported twice. */
  *run(mayRestart = true): Steps<Choice> {
    const choice = yield* this.#choose(mayRestart)
    noteWastedReads(this.selection, this.selection.entriesRead - Math.min(this.found, this.#wanted))
    return choice
  }

  *#choose(mayRestart: boolean): Steps<Choice> {
    const { paths, inOrder, scansNulls } = this.plans
    if (this.#wanted === 0 && this.selection.query.wantsTotal === true) return { kind: 'only' }
    if (paths.every((path) => inOrder.includes(path))) {
      yield* this.#readInOrder(unlimited)
      return { kind: 'only' }
    }
    for (let bound = firstBound; ; bound *= 4) {
      const cover = yield* this.plans.smallest(bound)
      const keys = cover?.keys ?? bound
      if (cover !== undefined && inOrder.includes(cover.path)) {
        yield* this.#readInOrder(unlimited)
        return { kind: 'smallest', keys }
      }
      // Reading in order takes at least as many entries as are wanted, unless an intersection has fewer.
      const mayWin = inOrder.length > 1 || (inOrder.length === 1 && 2 * this.#wanted < keys)
      // The scan for nulls may pass over as many entries as the cover has before the index gets its turn.
      const takenMax = scansNulls && cover !== undefined ? 2 * keys : keys
      if (mayRestart && mayWin && (yield* this.#readInOrder(takenMax))) return { kind: 'ended', keys }
      if (cover === undefined) continue
      const tried = this.selection.entriesRead
      this.selection.reader.abandonPlan?.()
      this.sink = this.#sinkFor(true)
      this.found = 0
      this.#remembered = undefined
      yield* this.#read(this.plans.candidatesOf(cover), unlimited, unlimited)
      return { kind: 'sorted', cover, tried }
    }
  }

  /** Adds the matches among a transaction's own writes, which are in no order. */
  *addOwn(keys: Iterable<string>): Steps<void> {
    for (const key of keys) {
      const match = yield* this.selection.examine({ key })
      if (match === undefined) continue
      if (this.#repeats({ key })) yield* this.#addRepeated(match)
      else this.#add(match)
    }
  }

  #readInOrder(takenMax: number): Steps<boolean> {
    this.#inOrder ??= this.plans.candidatesInOrder()
    return this.#read(this.#inOrder, this.#wanted, takenMax)
  }

  // Examines candidates until `takenMax` have been taken in all. Returns whether the result is complete.
  *#read(candidates: Candidates, wanted: number, takenMax: number): Steps<boolean> {
    const { selection } = this
    while (this.found < wanted && this.sink.isCut !== true && !this.isExhausted) {
      if (this.#taken >= takenMax) return false
      const candidate = candidates.take()
      if (candidate === undefined) {
        this.isExhausted = !(yield* candidates.fill(wanted - this.found))
        continue
      }
      this.#taken++
      if (this.#remembered?.has(candidate.key) === true || selection.reader.isOwn(candidate.key)) continue
      const match = yield* selection.examine(candidate)
      if (selection.settledBytes >= longDocumentBytes) this.#remember(candidate)
      if (match === undefined) continue
      if (this.#repeats(candidate)) yield* this.#addRepeated(match)
      else this.#add(match)
    }
    return true
  }

  #remember({ key, through, earlier }: Candidate): void {
    const mayRecur = through !== undefined && (through.term === undefined || earlier !== undefined)
    if (!mayRecur) return
    this.#remembered ??= new Set()
    if (this.#remembered.size < rememberedMax.keys && key.length <= rememberedMax.keyBytes) this.#remembered.add(key)
  }

  // Whether `eachTerm` needs the match repeated. Only the index of the order yields a document once for each term.
  #repeats({ through }: Candidate): boolean {
    const { query, order } = this.selection
    return query.eachTerm === true && order !== undefined && through !== order
  }

  *#addRepeated(match: Match): Steps<void> {
    const { selection } = this
    for (const one of yield* fetched(selection.reader, () => selection.repeated(match))) this.#add(one)
  }

  #add(match: Match): void {
    this.found++
    this.sink.add(match)
  }
}

export function explanationOf(search: Search<Sink>, choice: Choice): Explanation {
  const { plans, selection, found } = search
  const { offset = 0, limit = found } = selection.query
  const paths = choice.kind === 'sorted' ? pathsOf(choice) : plans.inOrder
  return {
    indexes: [...new Set(conditionsOf(paths).map(({ index }) => index.record.name))],
    sorts: choice.kind === 'sorted',
    reason: reasonOf(search, choice) + costOfMissing(selection) + costOfNulls(selection),
    entriesRead: selection.entriesRead,
    keysVisited: plans.keysVisited,
    results: Math.max(0, Math.min(found - offset, limit))
  }
}

function reasonOf({ plans, selection }: Search<Sink>, choice: Choice): string {
  const inOrder = describe(plans.inOrder, plans.inOrder.length > 1 ? 'intersection' : 'union')
  const ordered = `Reading ${inOrder} gives the order of the result`
  switch (choice.kind) {
    case 'only':
      return `${ordered}, and no other range can be smaller.`
    case 'smallest':
      return `${ordered}, and no range is smaller than its ${choice.keys} keys.`
    case 'ended':
      return `${ordered}, and ended after ${selection.entriesRead} entries; every range has at least ${choice.keys} keys.`
    case 'sorted': {
      const tried =
        choice.tried === 0 ? '' : ` Reading ${inOrder} in order had not ended after ${choice.tried} entries.`
      return `The range of ${describe(pathsOf(choice), 'union')} is the smallest (keys: ${choice.cover.keys}).${tried}`
    }
  }
}

const costOfMissing = ({ query: { missing = [] }, entriesRead }: Selection): string =>
  missing.length === 0
    ? ''
    : ` No index lists the entries without a key in '${missing.join("' and '")}', so ${entriesRead} entries were read and tested.`

function costOfNulls({ conjuncts, entriesRead }: Selection): string {
  const lacking = conjuncts.filter((one) => one instanceof Condition && one.lacked === undefined) as Condition[]
  if (lacking.length === 0) return ''
  return ` Entries with null or absent fields may be missing from ${lacking.map(nameOf).join(' and ')}, so a scan finds them; ${entriesRead} entries were read and tested. An index with the option nulls stores them.`
}

const pathsOf = ({ cover }: Choice & { kind: 'sorted' }): Path[] =>
  cover.parts.map(({ condition }) => condition ?? 'keys')

const conditionsOf = (paths: readonly Path[]): Condition[] => conditionsIn(paths.filter((path) => path !== 'keys'))

const nameOf = ({ index, attribute }: Condition): string =>
  attribute.prefix === '' ? `'${index.record.name}'` : `'${index.record.name}' (${attribute.name})`

function describe(paths: readonly Path[], combination: 'union' | 'intersection'): string {
  if (paths.includes('keys')) return 'the space'
  const names = [...new Set(conditionsOf(paths).map(nameOf))]
  if (names.length === 0) return 'nothing'
  return `${names.length === 1 ? 'the index' : `the ${combination} of`} ${names.join(' and ')}`
}
