// Chooses the plan of a query and runs it. There are two kinds of plans:
//
// - Reading the smallest range and sorting it. Counting the keys of the ranges gives its cost.
// - Reading in the order of the result until the limit is reached. Its cost depends on where the matches lie, which no
//   count can tell.
//
// So the second plan runs until it has cost as much as the first one would, and the first one takes over only then. A
// query therefore reads at most twice the entries of the best plan. Counting stops at a bound that grows with the
// entries read, so a query with a small limit does not count large ranges.

import { unlessAborted } from '../../base/abort.ts'
import { invalid } from '../../base/errors.ts'
import { limitOf, type RangeOptions } from '../../engine/read/bounds.ts'
import type { CollectionsOption } from '../../engine/read/iterator.ts'
import { isMarkedAt } from '../local/catalog.ts'
import type { Explanation, QueryPage } from '../model/types.ts'
import { Plans, type Source } from './plans.ts'
import { Ranking } from './ranking.ts'
import { Reading, type Scope, theRead } from './reading.ts'
import { type AnyQuery, type Candidate, type Match, Selection } from './selection.ts'

const firstBound = 32
const defaultPageEntries = 100

export async function queryEntries(scope: Scope, query: AnyQuery): Promise<[unknown, unknown][]> {
  return (await withRun(scope, query, (run) => run.matches())).map(({ entry }) => entry)
}

export function explainQuery(scope: Scope, query: AnyQuery): Promise<Explanation> {
  return withRun(scope, query, (run) => run.explanation())
}

export function queryPage(scope: Scope, query: AnyQuery): Promise<QueryPage<unknown, unknown>> {
  const limit = limitOf(query?.limit ?? defaultPageEntries)
  if (limit === 0) throw invalid('The limit of a page must be at least 1.')
  // One more entry shows whether there is a next page.
  return withRun(scope, { ...query, limit: Math.min(limit + 1, Number.MAX_SAFE_INTEGER) }, async (run) => {
    const matches = await run.matches()
    const cursor = matches.length > limit ? run.selection.cursorAfter(matches[limit - 1] as Match) : undefined
    return { entries: matches.slice(0, limit).map(({ entry }) => entry), cursor }
  })
}

/** Counts the entries of all pages of a query. Its bounds may also stand beside `range`, as for other counts. */
export function countMatches(
  scope: Scope,
  options: AnyQuery & RangeOptions<unknown> & CollectionsOption
): Promise<number> {
  const { gt, gte, lt, lte, prefix, collections, ...query } = options
  if (collections === true)
    throw invalid('No collection matches a query. Count them without where, range, filter and orderBy.')
  const range = { gt, gte, lt, lte, prefix, ...query.range }
  return withRun(scope, { ...query, range, limit: -1, cursor: undefined }, (run) => run.count())
}

export const hasConditions = ({ where, range, filter, orderBy }: AnyQuery): boolean =>
  (where ?? range ?? filter ?? orderBy) !== undefined

function withRun<Result>(scope: Scope, query: AnyQuery, use: (run: Run) => Promise<Result>): Promise<Result> {
  const selection = new Selection(scope, query)
  const indexes = selection.conditions.map(({ live }) => live)
  const work = Reading.open(scope, indexes, query).then((reading) =>
    use(new Run(scope.indexed.space.id, selection, reading)).finally(() => reading.close())
  )
  return unlessAborted(theRead, query.signal, work)
}

class Run {
  readonly selection: Selection
  readonly #reading: Reading
  readonly #plans: Plans
  readonly #inOrder: AsyncGenerator<Candidate, void>
  /** undefined if the matches are only counted. */
  #matches: Match[] | undefined = []
  #found = 0
  #entriesRead = 0

  constructor(space: number, selection: Selection, reading: Reading) {
    this.selection = selection
    this.#reading = reading
    this.#plans = new Plans(space, selection, reading)
    this.#inOrder = this.#plans.candidates(this.#plans.inOrder, () => selection.limit - this.#found)
  }

  async matches(): Promise<Match[]> {
    await this.explanation()
    const stored = this.#matches as Match[]
    if (!this.#reading.isInTransaction) return stored
    const ranking = new Ranking(this.selection)
    for (const match of [...stored, ...(await this.#ownMatches())]) ranking.add(match)
    return ranking.matches(this.#reading.store.context.turn)
  }

  async count(): Promise<number> {
    this.#matches = undefined
    return (await this.#countKeys()) ?? (await this.explanation()).results + (await this.#ownMatches()).length
  }

  // Counts without reading entries, if the only condition is an equality and no index entry is left over.
  async #countKeys(): Promise<number | undefined> {
    const { store, snapshot, signal, isInTransaction } = this.#reading
    const { conditions, filter } = this.selection
    const [{ space, spans, condition }] = this.#plans.inOrder as [Source]
    if (isInTransaction || filter !== undefined || conditions.length !== 1 || condition?.term === undefined)
      return undefined
    await store.context.writer.drain()
    condition.live.check()
    if (!(await isMarkedAt(store, space, 'swept', snapshot))) return undefined
    return spans[0] === undefined ? 0 : store.countAt(space, spans[0], snapshot, signal)
  }

  async #ownMatches(): Promise<Match[]> {
    const matches: Match[] = []
    for await (const [primary, stored] of this.#reading.ownEntries()) {
      const match = this.selection.match({ primary }, stored)
      if (match !== undefined) matches.push(match)
    }
    return matches
  }

  /** Runs the query on the entries of the snapshot. */
  async explanation(): Promise<Explanation> {
    const { sources, inOrder } = this.#plans
    const ordered = `Reading ${describeSources(inOrder)} gives the order of the result`
    if (sources.length === inOrder.length) return this.#finishInOrder(`${ordered}, and no other range can be smaller.`)
    for (let bound = firstBound; ; bound *= 4) {
      const smallest = await this.#plans.smallest(bound)
      if (smallest !== undefined && inOrder.includes(smallest.source)) {
        return this.#finishInOrder(`${ordered}, and no range is smaller than its ${smallest.keys} keys.`)
      }
      const cost = smallest?.keys ?? bound
      // Reading in order takes at least `limit` entries, unless an intersection has fewer.
      const mayWin = inOrder.length > 1 || 2 * this.selection.limit < cost
      if (mayWin && (await this.#readInOrder(cost))) {
        return this.#explained(
          inOrder,
          `${ordered}, and ended after ${this.#entriesRead} entries; every range has at least ${cost} keys.`
        )
      }
      if (smallest !== undefined) return this.#sort(smallest.source, cost)
    }
  }

  async #finishInOrder(reason: string): Promise<Explanation> {
    await this.#readInOrder(Number.POSITIVE_INFINITY)
    return this.#explained(this.#plans.inOrder, reason)
  }

  // Continues until `entriesMax` entries have been read in all. Resolves to whether the result is complete.
  async #readInOrder(entriesMax: number): Promise<boolean> {
    while (this.#found < this.selection.limit) {
      if (this.#entriesRead >= entriesMax) return false
      const { done, value } = await this.#inOrder.next()
      if (done) break
      const match = await this.#test(value)
      if (match === undefined) continue
      this.#found++
      this.#matches?.push(match)
    }
    return true
  }

  async #sort(source: Source, keys: number): Promise<Explanation> {
    const tried =
      this.#entriesRead === 0
        ? ''
        : ` Reading ${describeSources(this.#plans.inOrder)} in order had not ended after ${this.#entriesRead} entries.`
    const ranking = this.#matches && new Ranking(this.selection)
    let found = 0
    for await (const candidate of this.#plans.candidates([source], () => keys)) {
      const match = await this.#test(candidate)
      if (match === undefined) continue
      found++
      ranking?.add(match)
    }
    this.#found = Math.min(found, this.selection.limit)
    this.#matches = await ranking?.matches(this.#reading.store.context.turn)
    return this.#explained(
      [source],
      `The range of ${describeSources([source])} is the smallest (keys: ${keys}).${tried}`
    )
  }

  async #test(candidate: Candidate): Promise<Match | undefined> {
    this.#entriesRead++
    let { stored } = candidate
    if (stored === undefined) stored = await this.#reading.stored(candidate.primary)
    else await this.#reading.take()
    return stored === undefined ? undefined : this.selection.match(candidate, stored)
  }

  #explained(sources: readonly Source[], reason: string): Explanation {
    const { inOrder, keysVisited } = this.#plans
    return {
      indexes: indexesOf(sources),
      sorts: sources !== inOrder,
      reason,
      entriesRead: this.#entriesRead,
      keysVisited,
      results: this.#found
    }
  }
}

const indexesOf = (sources: readonly Source[]): string[] =>
  sources.flatMap(({ condition }) => condition?.live.record.name ?? [])

function describeSources(sources: readonly Source[]): string {
  const names = indexesOf(sources).map((name) => `'${name}'`)
  if (names.length === 0) return 'the space'
  return `${names.length === 1 ? 'the index' : 'the intersection of'} ${names.join(' and ')}`
}
