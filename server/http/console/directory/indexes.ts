// The indexes of a directory: their states, and pages of their entries with the objects that these lead to. The stored
// entries are all that this needs, so it also works for an index whose function only the program has.

import type { Database, Snapshot } from '../../../../lib/index.ts'
import { Definition } from '../../../../lib/internal/indexes.ts'
import { encodeOrderedPrefix, type StoredIndex } from '../../../../lib/internal/tools.ts'
import type { KeySpace } from '../../../core/store/databases.ts'
import { queryIn } from '../commands/query-text.ts'
import { excerpt } from '../keys.ts'
import type { Fields } from '../request.ts'
import { decodedKey, decodedValue, orderedTextOf } from './encodings.ts'

const pageEntries = 50
const shownBytes = 200

export function descriptionOf({ name, definition, isComplete, isOrphanFree, duplicates }: StoredIndex): object {
  const fields =
    definition &&
    ('schema' in definition ? definition.schema.fields.map((one) => one.name) : [definition.fields].flat())
  return {
    name,
    fields,
    isUnique: definition && 'unique' in definition && definition.unique,
    isComplete,
    isSwept: isOrphanFree,
    hasDuplicates: duplicates === 'found'
  }
}

/** The entries whose index keys begin with `search`, and that follow the entry `after`. The search may also be a query. */
export async function indexPageOf(
  database: Database<Buffer, Buffer>,
  space: KeySpace,
  index: StoredIndex,
  { search = '', after }: Fields
): Promise<object> {
  using snapshot = database.snapshot()
  if (/^\s*WHERE\s/.test(search) || /^\s*where\s+\S+\s+([<>=]|in\s)/i.test(search))
    return await queryPageOf(space, search, after, snapshot)
  const found: [Buffer, Buffer][] = []
  const rest = after === undefined ? {} : { gt: Buffer.from(after, 'base64') }
  const definition = index.definition && Definition.of(index.name, index.definition)
  const starts = (definition?.attributes.map(({ prefix }) => prefix) ?? ['']).map((one) => Buffer.from(one, 'latin1'))
  for (const prefix of starts.flatMap((start) => prefixesOf(search).map((one) => Buffer.concat([start, one])))) {
    const limit = pageEntries + 1 - found.length
    if (limit > 0) found.push(...(await index.entries.iterator({ ...rest, prefix, limit, snapshot }).all()))
  }
  const page = found.slice(0, pageEntries)
  const entries: object[] = []
  for (const [whole, value] of page) {
    const attribute = definition?.attributeAt(whole.toString('latin1'))
    const stored = whole.subarray(attribute?.prefix.length)
    const key = attribute?.vector === undefined ? value : stored
    // Only the entries of a unique index do not end with their key.
    const term = orderedTextOf(stored) ?? orderedTextOf(stored.subarray(0, stored.length - key.length))
    entries.push({
      term: (attribute?.prefix ? `${attribute.name}: ` : '') + (attribute?.vector ? '(vector)' : short(term ?? stored)),
      id: key.toString('base64'),
      key: short(decodedKey(key)?.text ?? key),
      value: await previewOf(space, key, snapshot)
    })
  }
  return { entries, next: found.length > pageEntries ? page.at(-1)?.[0].toString('base64') : undefined }
}

async function queryPageOf(
  space: KeySpace,
  text: string,
  cursor: string | undefined,
  snapshot: Snapshot
): Promise<object> {
  const { query } = queryIn(text).clauses
  const limit = Math.min(query.limit ?? pageEntries, pageEntries)
  const page = await space.page({ ...query, limit, snapshot, ...(cursor !== undefined && { cursor }) } as Query)
  const entries = page.entries.map(([key, value]) => ({
    term: '–',
    id: key.toString('base64'),
    key: short(decodedKey(key)?.text ?? key),
    value: Buffer.isBuffer(value) ? short(decodedValue(value)?.text ?? value) : '(collection)'
  }))
  return { entries, next: page.cursor }
}

type Query = Parameters<KeySpace['page']>[0]

const short = (shown: string | Buffer): string =>
  excerpt(typeof shown === 'string' ? Buffer.from(shown) : shown, shownBytes)

/** Undefined if the entry is outdated: its key was deleted. */
async function previewOf(space: KeySpace, key: Buffer, snapshot: Snapshot): Promise<string | undefined> {
  const [value] = await space.values({ gte: key, lte: key, snapshot }).all()
  if (value !== undefined) return short(decodedValue(value)?.text ?? value)
  const [head] = await space.keys({ gte: key, lte: key, snapshot, collections: true }).all()
  return head && '(collection)'
}

/**
 * The stored prefixes for a search, in their order. The text stands for a string, and also for a value if it is JSON.
 * Each may be the index key, or the first of its columns.
 */
function prefixesOf(search: string): Buffer[] {
  if (search === '') return [Buffer.alloc(0)]
  const startOfArray = encodeOrderedPrefix([])
  const all = [() => search, () => JSON.parse(search) as unknown].flatMap((read) => {
    try {
      const prefix = encodeOrderedPrefix(read())
      return [prefix, Buffer.concat([startOfArray, prefix])]
    } catch {
      return []
    }
  })
  const covers = (outer: Buffer, inner: Buffer): boolean => inner.subarray(0, outer.length).equals(outer)
  return all.sort(Buffer.compare).filter((prefix, i) => !all.slice(0, i).some((earlier) => covers(earlier, prefix)))
}
