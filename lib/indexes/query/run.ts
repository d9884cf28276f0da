// The entry points of the planner. They are generators, which the library and the server drive in their own ways.

import type { Steps } from '../../base/source.ts'
import type { Explanation } from '../model/types.ts'
import { explanationOf } from './explanation.ts'
import { runNearest } from './nearest/plan.ts'
import type { Match, PlannedQuery, QueryResult } from './planned.ts'
import type { QueryReader } from './reader.ts'
import { Results } from './results.ts'
import { type Choice, Search } from './search.ts'
import { Selection } from './selection.ts'
import { discarding, totalByDocuments, totalByEntries, totalOf } from './total.ts'

export function* runQuery(reader: QueryReader, query: PlannedQuery): Steps<QueryResult> {
  if (query.nearest !== undefined) return yield* runNearest(reader, query, query.nearest)
  // A sorted page usually has a large total, for which a server may begin again on a snapshot. So that is counted first.
  const countsFirst = query.wantsTotal === true && query.order !== undefined
  let total = countsFirst ? yield* totalByEntries(reader, query) : undefined
  const selection = new Selection(reader, query)
  const search = new Search(selection, (sorts) => new Results(selection, sorts || reader.hasOwnWrites))
  const choice = yield* search.run()
  if (reader.hasOwnWrites) yield* search.addOwn(reader.ownKeys())
  yield* search.sink.finish()
  if (query.wantsTotal === true)
    total ??= search.isExhausted ? search.found : yield* (countsFirst ? totalByDocuments : totalOf)(reader, query)
  return new SearchResult(search, choice, total)
}

/** Runs a query without keeping its matches. */
export function* explain(reader: QueryReader, query: PlannedQuery): Steps<Explanation> {
  if (query.nearest !== undefined) return (yield* runNearest(reader, query, query.nearest)).explanation
  const search = new Search(new Selection(reader, query), discarding)
  return explanationOf(search, yield* search.run())
}

/** Few callers read the explanation, so it is made on demand. */
class SearchResult implements QueryResult {
  readonly matches: Match[]
  readonly total: number | undefined
  readonly isCut: boolean
  readonly #search: Search<Results>
  readonly #choice: Choice

  constructor(search: Search<Results>, choice: Choice, total: number | undefined) {
    this.matches = search.sink.matches
    this.isCut = search.sink.isCut
    this.total = total
    this.#search = search
    this.#choice = choice
  }

  get explanation(): Explanation {
    return explanationOf(this.#search, this.#choice)
  }
}
