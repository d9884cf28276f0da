// Reads key ranges of a server page by page, and formats keys and values as text.
import { Option } from 'commander'
import { keyAfter, noBytes, prefixEnd } from '../../../lib/internal/base.ts'
import { printable, textOrBase64 } from '../../base/protocol/printable.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import type { RedisType } from '../../base/protocol/type-names.ts'
import type { Framing } from '../../base/rdb/output.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import { elementJson, elementsIn, type Part, type StoredCollection, timedFieldsIn } from './collections.ts'
import { bytesIn, itemsIn } from './replies.ts'
import type { Wire } from './wire.ts'

export { printable, textOrBase64 }

export interface RangeFlags {
  readonly from?: string
  readonly to?: string
  readonly prefix?: string
  readonly reverse?: boolean
  readonly limit?: number
}

export interface KeyRange {
  readonly from: Buffer
  /** The exclusive end; empty means up to the last key. */
  readonly to: Buffer
  readonly isReverse: boolean
  readonly limit: number
}

export const rangeOptions = (): Option[] => [
  new Option('--from <key>', 'first key (default: the first key of the server)'),
  new Option('--to <key>', 'end of the range, excluding this key (default: after the last key)'),
  new Option('--prefix <text>', 'only keys with this prefix').conflicts(['from', 'to']),
  new Option('--limit <n>', 'maximum number of entries').argParser(parseLimit)
]

function parseLimit(text: string): number {
  const limit = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(limit)) return limit
  throw exit(exitCodes.usage, '--limit must be a whole number.')
}

export function rangeOf({ from = '', to = '', prefix, reverse, limit }: RangeFlags): KeyRange {
  const options = { isReverse: reverse === true, limit: limit ?? Number.POSITIVE_INFINITY }
  if (prefix === undefined) return { from: Buffer.from(from), to: Buffer.from(to), ...options }
  const start = Buffer.from(prefix)
  return { from: start, to: prefixEnd(start) ?? noBytes, ...options }
}

export interface PageEntry {
  readonly key: Buffer
  /** Undefined if only keys were requested, or if the entry was deleted after the page was made. */
  readonly value: Buffer | undefined
  /** In milliseconds since 1970; undefined if the entry does not expire, or if expiry times were not requested. */
  readonly expiresAt?: number | undefined
  /** If the key holds one, in place of a value. */
  readonly collection?: StoredCollection
}

/** With `rdb`, pages are those of `times`, but their collections are encoded. */
export type PageContent = 'keys' | 'values' | 'times' | 'rdb'

const pageEntries = 1_000
const pageWords = { keys: ['KEYS'], values: [], times: ['TIMES'], rdb: ['RDB'] } as const
const pageWidths = { keys: 1, values: 2, times: 3, rdb: 3 } as const

function entriesOf(wire: Wire, items: readonly ReplyValue[], content: PageContent): PageEntry[] {
  const entries: PageEntry[] = []
  for (let i = 0; i < items.length; i += pageWidths[content]) {
    const name = items[i]
    const value = content === 'keys' ? undefined : items[i + 1]
    const time = pageWidths[content] === 3 ? Number(items[i + 2]) : -1
    const expiresAt = time < 0 ? undefined : time
    if (Array.isArray(name)) entries.push({ ...collectionIn(wire, name, value), value: undefined, expiresAt })
    else entries.push({ key: bytesIn(name) ?? noBytes, value: bytesIn(value), expiresAt })
  }
  return entries
}

function collectionIn(
  wire: Wire,
  [name, typeName, size, elementCount = size, earliest]: readonly ReplyValue[],
  packed: ReplyValue | undefined
): { readonly key: Buffer; readonly collection: StoredCollection } {
  const key = bytesIn(name) ?? noBytes
  const type = String(typeName) as RedisType
  const hasTimes = earliest !== undefined
  const stored = {
    type,
    size: Number(size),
    elementCount: Number(elementCount),
    earliestExpiry: hasTimes ? Number(earliest) : undefined
  }
  const decode = (items: readonly ReplyValue[]) => (hasTimes ? timedFieldsIn(items) : elementsIn(type, items))
  if (Array.isArray(packed)) {
    const encoded = () => packed as readonly Buffer[]
    return { key, collection: { ...stored, portions: () => [decode(packed)], encoded } }
  }
  async function* portions() {
    for await (const [items] of portionsAt(wire, key, ...(hasTimes ? ['FIELDTIMES'] : []))) yield decode(itemsIn(items))
  }
  async function* encoded(framing: Framing) {
    for await (const [chunks, matters] of portionsAt(wire, key, framing.isNew ? 'NEWRDB' : 'RDB')) {
      framing.matters ||= matters === 1
      yield* itemsIn(chunks) as readonly Buffer[]
    }
  }
  return { key, collection: { ...stored, portions, encoded } }
}

/** Yields the replies of ELEMENTS without their cursors. */
async function* portionsAt(wire: Wire, key: Buffer, ...options: string[]): AsyncGenerator<readonly ReplyValue[]> {
  for (let cursor: number | undefined; cursor !== 0;) {
    const [next, ...rest] = itemsIn(await wire.call('ELEMENTS', key, cursor ?? 0, ...options))
    yield rest
    cursor = Number(next)
  }
}

/** Returns the items of a page that includes collections. */
export const callPage = async (wire: Wire, ...words: readonly RequestArgument[]): Promise<readonly ReplyValue[]> =>
  itemsIn(await wire.call('PAGE', ...words, 'COLLECTIONS'))

/**
 * Yields the entries of a range in key order. Concurrent writes may or may not be included, unless `options` has PINNED
 * for the snapshot that an earlier PAGE has taken.
 */
export async function* pagesOf(
  wire: Wire,
  range: KeyRange,
  content: PageContent,
  options: readonly string[] = [],
  askPage = (...words: readonly RequestArgument[]) => callPage(wire, ...words)
): AsyncGenerator<readonly PageEntry[]> {
  let { from, to, limit } = range
  while (limit > 0) {
    const count = Math.min(limit, pageEntries)
    const words = [...(range.isReverse ? ['REV'] : []), ...pageWords[content], ...options, 'COUNT', count]
    const [more, ...items] = await askPage(from, to, ...words)
    const all = entriesOf(wire, items, content)
    // Entries without a value were deleted after the server made the page.
    const page =
      pageWidths[content] === 3 ? all.filter(({ value, collection }) => (value ?? collection) !== undefined) : all
    if (page.length > 0) yield page
    const last = all.at(-1)?.key
    if (more !== 1 || last === undefined) return
    limit -= page.length
    if (range.isReverse) to = last
    else from = keyAfter(last)
    // An empty `to` means no bound, but no key precedes the empty key.
    if (range.isReverse && to.length === 0) return
  }
}

/** The pages of a range without its collections, which do not count towards the limit. */
export async function* stringsIn(
  range: KeyRange,
  read: (range: KeyRange) => AsyncIterable<readonly PageEntry[]>,
  onSkip: () => void
): AsyncGenerator<readonly PageEntry[]> {
  let { limit } = range
  if (limit === 0) return
  for await (const page of read({ ...range, limit: Number.POSITIVE_INFINITY })) {
    const strings: PageEntry[] = []
    for (const entry of page) {
      if (entry.collection !== undefined) onSkip()
      else if (strings.push(entry) === limit) break
    }
    if (strings.length > 0) yield strings
    limit -= strings.length
    if (limit === 0) return
  }
}

/**
 * An entry as a line of JSON with "key", "value" and "expiresAt". Bytes that are not valid UTF-8 are in "keyBase64" and
 * "valueBase64". A collection has "type" and "size".
 */
export function jsonEntry({ key, value, expiresAt, collection }: PageEntry): string {
  const name = textOrBase64(key)
  const entry: Record<string, string | number> = { [name.isBase64 ? 'keyBase64' : 'key']: name.text }
  if (value !== undefined) {
    const { text, isBase64 } = textOrBase64(value)
    entry[isBase64 ? 'valueBase64' : 'value'] = text
  }
  if (collection !== undefined) Object.assign(entry, { type: collection.type, size: collection.size })
  if (expiresAt !== undefined) entry['expiresAt'] = expiresAt
  return JSON.stringify(entry)
}

/** Elements of a collection as a line of JSON. If they are not all of it, the line says which they are. */
export function jsonPart(key: Buffer, { type, size, offset, elements }: Part, expiresAt: number | undefined): string {
  const place = elements.length === size ? '' : `,"size":${JSON.stringify(size)},"offset":${offset}`
  const expiry = expiresAt === undefined ? '' : `,"expiresAt":${expiresAt}`
  const start = jsonEntry({ key, value: undefined }).slice(0, -1)
  return `${start},"type":"${type}"${place}${expiry},"elements":[${elements.map(elementJson).join(',')}]}`
}
