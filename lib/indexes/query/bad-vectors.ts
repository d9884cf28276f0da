// Finds the documents of a schema whose VECTOR field has a value that is no vector of that field, such as one of another
// length. Nothing is stored about them. They are among the documents that have no index entry of the vector, and only
// those are read if the index is complete and exact.

import { noop } from '../../base/empty.ts'
import { textOf } from '../../base/key-text.ts'
import type { Page, PageRange, Steps } from '../../base/source.ts'
import { isRefusal } from '../model/definition.ts'
import type { Document } from '../model/document.ts'
import { everything, prefixed, type Span } from '../model/spans.ts'
import type { CompiledField } from '../schema/attributes.ts'
import { rangeOf } from '../write/slices.ts'
import { Search } from './planner.ts'
import type { Condition } from './query.ts'
import { fetched, type IndexPage, type QueryReader } from './reader.ts'
import { Selection } from './selection.ts'

export interface BadVectors {
  readonly documents: number
  /** The last such document in the order of the keys, as latin1 text, and a sentence on what is wrong with it. */
  readonly last: { readonly key: string; readonly problem: string } | undefined
}

interface Documents {
  /** The condition that all documents of the schema meet. */
  readonly all: Condition
  readonly acceptsKey: ((key: string) => boolean) | undefined
}

/** The most documents that are read. Many may rightly have no vector. */
const documentsMax = 10_000
const pageLimits = { entriesMax: 256, bytesMax: 2 ** 18 }

/** REQUIRES: the fields are VECTOR fields of the index. */
export function* badVectorsOf(
  reader: QueryReader,
  documents: Documents,
  fields: readonly CompiledField[]
): Steps<BadVectors> {
  const { index } = documents.all
  let last: BadVectors['last']
  const test = (document: Document): boolean => {
    const problem = problemOf(document, fields)
    reader.spend(fields.length + (document.size >>> 6))
    if (problem !== undefined && document.key >= (last?.key ?? '')) last = { key: document.key, problem }
    return problem !== undefined
  }
  if (fields.length === 0) return { documents: 0, last }
  const isExact = index.isComplete && (yield* reader.isExact(index))
  const count = yield* isExact
    ? countAmongUnindexed(reader, documents, fields, test)
    : countAmongFirst(reader, documents, test)
  return { documents: count, last }
}

function problemOf(document: Document, fields: readonly CompiledField[]): string | undefined {
  try {
    for (const field of fields) {
      const problem = field.vectorProblemOf(document)
      if (problem !== undefined) return problem
    }
  } catch (error) {
    if (!isRefusal(error)) throw error
  }
  return undefined
}

function* countAmongFirst(
  reader: QueryReader,
  documents: Documents,
  test: (document: Document) => boolean
): Steps<number> {
  let count = 0
  // Every document passes, so the limit is on those that are read.
  const filter = (document: Document): boolean => {
    if (test(document)) count++
    return true
  }
  const selection = new Selection(reader, { ...documents, filter, limit: documentsMax })
  yield* new Search(selection, () => ({ add: noop })).run(false)
  return count
}

function* countAmongUnindexed(
  reader: QueryReader,
  { all, acceptsKey }: Documents,
  fields: readonly CompiledField[],
  test: (document: Document) => boolean
): Steps<number> {
  const { index } = all
  let span = all.spans[0]
  const total = yield* reader.count(index, span as Span)
  const prefixes: string[] = []
  let missing = 0
  for (const { attribute } of fields) {
    const vectors = yield* reader.count(index, prefixed(attribute.prefix, everything))
    if (vectors < total) prefixes.push(attribute.prefix)
    missing += total - vectors
  }
  let read = 0
  let count = 0
  while (span !== undefined && missing > 0) {
    const limit = pageLimits.entriesMax
    const page: IndexPage = yield* reader.page({ index, span, reverse: false, limit, readsDocuments: false })
    const keys = page.entries.map(([, key]) => key)
    const unindexed = new Set<string>()
    for (const prefix of prefixes) {
      const lacking = yield* withoutEntry(reader, all, prefix, keys)
      for (const key of lacking) unindexed.add(key)
      missing -= lacking.size
    }
    for (const key of keys) {
      if (!unindexed.has(key) || acceptsKey?.(key) === false) continue
      const isBad = yield* fetched(reader, () => {
        const document = reader.document(key)
        return document !== undefined && test(document)
      })
      if (isBad) count++
      if (++read === documentsMax) return count
      if (reader.spend(3)) yield
    }
    span = page.rest
  }
  return count
}

/** Returns those of the sorted keys that have no index entry with the prefix. */
function* withoutEntry(reader: QueryReader, { index }: Condition, prefix: string, keys: string[]): Steps<Set<string>> {
  const lacking = new Set(keys)
  if (keys.length === 0) return lacking
  const space = reader.source.entriesOf(index.record.id)
  const span = prefixed(prefix, { start: keys[0] as string, end: `${keys.at(-1)}\0` })
  for (let rest: PageRange | undefined = { ...rangeOf(span), values: false }; rest !== undefined;) {
    const range: PageRange = rest
    const page: Page = yield* fetched(reader, () => reader.source.source.page(space, range, pageLimits))
    for (const [storedKey] of page.entries) lacking.delete(textOf(storedKey).slice(prefix.length))
    if (reader.spend(10 + keys.length + page.entries.length)) yield
    rest = page.rest
  }
  return lacking
}
