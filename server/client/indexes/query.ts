// RemoteQuery: one call of `query`, `page`, `count` or `explain`. It reads as many pages as it needs, and applies
// `filter` to them. Each page is a snapshot of its own.
import { isUtf8 } from 'node:buffer'
import { passes, withInherited } from '../../../lib/internal/base.ts'
import {
  cursorBefore,
  type Explanation,
  includesPosition,
  pageFor,
  positionIn,
  type QueryPage,
  readsBackwards
} from '../../../lib/internal/client.ts'
import { defaultPageEntries, queryLimits } from '../../base/protocol/queries.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { numberOf } from '../answers.ts'
import { type Encodings, encodingsOf } from '../call-options.ts'
import { decodeKey, decodeValue, decodeValueAt, type ValueEncoding } from '../encoding.ts'
import { invalid } from '../errors.ts'
import type { Catalog } from './catalog.ts'
import { explanationOf, type Found, type FoundPage, foundPageOf } from './replies.ts'
import { checkQuery, clausesOf, limitOf } from './requests.ts'
import type { AnyQuery } from './types.ts'

/** With `nearest`, the distance follows. */
export type Pair = [key: unknown, value: unknown]

/** With a filter, pages begin at this size and then double. */
const filteredEntriesMin = 64

export class RemoteQuery {
  readonly limit: number
  readonly #catalog: Catalog
  readonly #query: AnyQuery
  readonly #encodings: Encodings
  readonly #clauses: RequestArgument[]
  readonly #indexes: string[]

  /** `eachTerm`: an entry appears once for each of its keys in the index of `orderBy`. `beside`: further bounds of the keys. */
  constructor(catalog: Catalog, query: AnyQuery, eachTerm = false, beside: AnyQuery['range'] = {}) {
    checkQuery(query)
    this.limit = limitOf(query.limit)
    this.#catalog = catalog
    this.#query = { ...withInherited(query) }
    this.#encodings = encodingsOf(query, catalog.router.settings)
    this.#clauses = clausesOf(query, this.#encodings.keyEncoding, beside)
    if (eachTerm) this.#clauses.push('EACH')
    this.#indexes = Object.keys(query.where ?? {}).concat(query.orderBy ?? query.nearest?.index ?? [])
  }

  async entries(): Promise<Pair[]> {
    const entries: Pair[] = []
    await this.#each(this.limit, (entry) => entries.push(entry))
    return readsBackwards(this.#query.cursor) ? entries.reverse() : entries
  }

  async page(): Promise<QueryPage<unknown, unknown>> {
    const limit = this.#query.limit === undefined ? defaultPageEntries : this.limit
    if (limit === 0) throw invalid('The limit of a page must be at least 1.')
    const entries: Pair[] = []
    const positions: (string | undefined)[] = []
    const add = (entry: Pair, found: Found): void => {
      entries.push(entry)
      positions.push(found.cursor)
    }
    const { filter, cursor } = this.#query
    if (filter === undefined) {
      const read = await this.#each(limit, add, readsBackwards(cursor) ? ['WITHCURSORS'] : [])
      return pageFor(cursor, { entries, first: positions[0], last: read.cursor })
    }
    // One more entry shows whether there is a further page.
    const { results } = await this.#each(limit + 1, add, ['WITHCURSORS'])
    const last = results > limit ? positions[limit - 1] : undefined
    return pageFor(cursor, { entries: entries.slice(0, limit), first: positions[0], last })
  }

  /** REQUIRES: the query has no cursor. */
  async count(): Promise<number> {
    if (this.#query.filter !== undefined) return (await this.#each(Number.POSITIVE_INFINITY)).results
    return numberOf(await this.#send('VARVE.COUNT', Number.POSITIVE_INFINITY, undefined))
  }

  /** With a filter, the plan is that for as many entries as the filter has tested. */
  async explain(): Promise<Explanation> {
    const { filter, cursor } = this.#query
    if (filter === undefined) return explanationOf(await this.#send('VARVE.EXPLAIN', this.limit, cursor))
    const { results, tested } = await this.#each(this.limit)
    const limit = results < this.limit ? Number.POSITIVE_INFINITY : tested
    return { ...explanationOf(await this.#send('VARVE.EXPLAIN', limit, cursor)), results }
  }

  /** One reply of the server, which may have fewer entries although more follow. */
  async fetch(count: number, cursor: string | undefined, words: readonly string[] = []): Promise<FoundPage> {
    const reply = await this.#send('VARVE.QUERY', Math.min(count, queryLimits.pageEntriesMax), cursor, words)
    return foundPageOf(reply, this.#query.nearest !== undefined)
  }

  decode({ key, value = [], distance }: Found): Pair {
    const { keyEncoding, valueEncoding } = this.#encodings
    const entry: Pair = [
      decodeKey(keyEncoding, key),
      Buffer.isBuffer(value)
        ? decodeValueAt(key, valueEncoding, value)
        : Object.fromEntries(value.map(([name, bytes]) => [name, decodeField(valueEncoding, bytes)]))
    ]
    if (distance !== undefined) entry.push(distance)
    return entry
  }

  // Visits up to `limit` entries that pass the filter. `cursor` is that of the last reply, which is a position.
  async #each(
    limit: number,
    visit?: (entry: Pair, found: Found) => void,
    words?: readonly string[]
  ): Promise<{ results: number; tested: number; cursor: string | undefined }> {
    const { filter, orderBy, nearest } = this.#query
    const isBackwards = readsBackwards(this.#query.cursor)
    let cursor: string | undefined
    let next = this.#query.cursor
    let results = 0
    let tested = 0
    // A write between two pages can move an entry behind the cursor, unless the order is that of the keys.
    const seen = new Set<string>()
    do {
      const surplus = filter === undefined ? 0 : Math.max(filteredEntriesMin, tested)
      const page = await this.fetch(limit - results + surplus, next, words)
      cursor = page.cursor
      next = isBackwards && cursor !== undefined ? cursorBefore(cursor) : cursor
      // Without a filter, a page that reaches the limit is the last one that is read.
      const isLast =
        cursor === undefined || (filter === undefined && seen.size === 0 && page.found.length >= limit - results)
      for (const found of page.found) {
        if (results === limit) break
        tested++
        if (seen.size > 0 && seen.has(found.key.toString('latin1'))) continue
        const entry = this.decode(found)
        if (filter !== undefined && !passes(filter(entry[1], entry[0]), invalid)) continue
        if (!isLast && (orderBy ?? nearest) !== undefined) seen.add(found.key.toString('latin1'))
        results++
        visit?.(entry, found)
      }
    } while (cursor !== undefined && results < limit)
    return { results, tested, cursor }
  }

  #send(
    command: string,
    limit: number,
    cursor: string | undefined,
    words: readonly string[] = []
  ): Promise<ReplyValue> {
    const args = [command, ...this.#clauses, ...words]
    if (Number.isFinite(limit)) args.push('LIMIT', limit)
    const position = positionIn(cursor)
    if (position !== undefined) args.push(readsBackwards(cursor) ? 'BEFORE' : 'CURSOR', position)
    if (includesPosition(cursor)) args.push('INCLUSIVE')
    return this.#catalog.read(args, this.#indexes, this.#query)
  }
}

/** As in the library, text that is not JSON stays a string, and other bytes a Buffer, because HSET may store any. */
function decodeField(encoding: ValueEncoding, bytes: Buffer): unknown {
  try {
    return decodeValue(encoding, bytes)
  } catch {
    return isUtf8(bytes) ? bytes.toString() : Buffer.from(bytes)
  }
}

/** The bounds of the keys may also stand beside `range`, as for other counts. */
export function countMatches(
  catalog: Catalog,
  options: AnyQuery & AnyQuery['range'] & { readonly collections?: boolean }
): Promise<number> {
  const { gt, gte, lt, lte, prefix, collections, ...query } = withInherited(options)
  if (collections === true)
    throw invalid('A query has no option collections. Count them without where, range, filter and orderBy.')
  const whole = { ...query, limit: -1, cursor: undefined }
  return new RemoteQuery(catalog, whole, false, { gt, gte, lt, lte, prefix }).count()
}
