// Reads a range page by page and requests the next page while the current one is being used. The pages are not one
// snapshot: concurrent writes may or may not be included, but no key appears twice.

import { keyAfter, noBytes, toArray } from '../../lib/internal/base.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import type { Range } from '../core/store/store.ts'
import { bytesOrNone, listOf, numberOf } from './answers.ts'
import type { CallOptions } from './call.ts'
import type { Send } from './decide.ts'
import { ClientError } from './errors.ts'
import type { RangeIterator } from './ranges.ts'
import { boundsOf } from './ranges.ts'

export interface Pages extends CallOptions {
  readonly reverse: boolean
  /** false omits the values; each value is then empty. */
  readonly values: boolean
  /** true includes the keys of collections. REQUIRES: no values. */
  readonly collections?: boolean
  /** Maximum number of entries per page. */
  readonly count: number
  readonly bytes?: number
}

export type PageEntry = readonly [key: Buffer, value: Buffer]

export interface Page {
  readonly entries: readonly PageEntry[]
  /** The part of the range after this page; undefined if nothing is left. */
  readonly rest: Range | undefined
}

export type PagedRange = [range: Range | undefined, limit: number, pages: Omit<Pages, 'count'>]

function requestPage(send: Send, range: Range, pages: Pages, isTally = false): Promise<ReplyValue> {
  const { reverse, values, collections, count, bytes, ...options } = pages
  const words: RequestArgument[] = ['PAGE', ...boundsOf(range)]
  if (reverse) words.push('REV')
  if (!values) words.push('KEYS')
  if (isTally) words.push('TALLY')
  if (collections === true) words.push('COLLECTIONS')
  words.push('COUNT', count)
  if (bytes !== undefined) words.push('BYTES', bytes)
  return send(words, true, options)
}

const keyOf = (item: ReplyValue | undefined): Buffer | undefined => bytesOrNone(Array.isArray(item) ? item[0] : item)

function restOf(
  range: Range,
  { reverse }: Pages,
  more: ReplyValue | undefined,
  last: Buffer | undefined
): Range | undefined {
  if (numberOf(more) === 0 || last === undefined) return undefined
  return reverse ? { ...range, lt: last } : { ...range, gte: keyAfter(last) }
}

export async function pageOf(send: Send, range: Range, pages: Pages): Promise<Page> {
  const { values } = pages
  const [more, ...items] = listOf(await requestPage(send, range, pages))
  const entries: PageEntry[] = []
  for (let i = 0; i < items.length; i += values ? 2 : 1) {
    const key = keyOf(items[i])
    const value = values ? bytesOrNone(items[i + 1]) : noBytes
    if (key === undefined || value === undefined) throw new ClientError('PROTOCOL', 'The server sent half an entry.')
    entries.push([key, value])
  }
  return { entries, rest: restOf(range, pages, more, entries.at(-1)?.[0]) }
}

/** Counts the keys of ranges. Shards, and servers of 0.8.0, send the keys of each page in place of their number. */
export class RangeCounts {
  readonly #send: Send
  #knowsTally = true

  constructor(send: Send) {
    this.#send = send
  }

  /** REQUIRES: the pages have no values. */
  async of(...[range, limit, given]: PagedRange): Promise<number> {
    let total = 0
    for (let rest = range; rest !== undefined && total < limit;) {
      const pages = { count: Math.min(limit - total, pageEntriesMax), ...given }
      const [more, ...items] = listOf(await this.#ask(rest, pages))
      const [tally] = items
      total += typeof tally === 'number' ? tally : items.length
      rest = restOf(rest, pages, more, numberOf(more) === 0 || items.length === 0 ? undefined : keyOf(items.at(-1)))
    }
    return total
  }

  #ask(range: Range, pages: Pages): Promise<ReplyValue> {
    if (!this.#knowsTally) return requestPage(this.#send, range, pages)
    return requestPage(this.#send, range, pages, true).catch((error: ClientError) => {
      if (error.reply !== 'ERR' || !error.message.includes('syntax error')) throw error
      this.#knowsTally = false
      return requestPage(this.#send, range, pages)
    })
  }
}

/** Yields at most `limit` entries of a range. */
export async function* entriesIn(
  send: Send,
  ...[range, limit, pages]: PagedRange
): AsyncGenerator<PageEntry, void, undefined> {
  let left = limit
  const ask = (rest: Range | undefined): Promise<Page> | undefined =>
    rest === undefined || left <= 0
      ? undefined
      : pageOf(send, rest, { ...pages, count: Math.min(left, pageEntriesMax) })
  for (let asked = ask(range); asked !== undefined;) {
    const { entries, rest } = await asked
    left -= entries.length
    asked = ask(rest)
    // If the caller stops early, this page is never awaited, so its rejection must be handled here.
    asked?.catch(() => {})
    yield* entries
  }
}

/** `begin` is called by the first `next`, which therefore reports invalid options. @internal */
export const rangeIterator = <Item>(
  begin: () => AsyncIterable<PageEntry>,
  decode: (entry: PageEntry) => Item
): RangeIterator<Item> => Object.assign(decoded(begin, decode), { toArray: toArray<Item> })

async function* decoded<Item>(
  begin: () => AsyncIterable<PageEntry>,
  decode: (entry: PageEntry) => Item
): AsyncGenerator<Item, void, undefined> {
  for await (const entry of begin()) yield decode(entry)
}

export const pageEntriesMax = 1_000
