// Reads the catalog (model/records.ts) of an open database. Each `open` does so, and should not load the code of sources.

import { VarveError } from '../../base/errors.ts'
import { textOf } from '../../base/key-text.ts'
import { valueEncodingOf } from '../../bytes/encodings.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import {
  catalogKey,
  formatVersion,
  type IndexRecord,
  type Mark,
  markKey,
  recordOf,
  recordPrefix
} from '../model/records.ts'
import { everything, prefixed } from '../model/spans.ts'
import type { IndexStore, Pair } from './store.ts'

const recordScan = { space: systemSpace, span: prefixed(recordPrefix, everything), isUtf8: true }
const json = valueEncodingOf('json')
const recordIn = ([key, value]: Pair): IndexRecord => recordOf(key, Buffer.from(value))

/** Returns the sequence of the write that has set a mark; undefined if it is not set. */
export const markedAt = (store: IndexStore, id: number, mark: Mark): number | undefined =>
  store.entryNow(systemSpace, markKey(id, mark))?.sequence

export const hasMark = (store: IndexStore, id: number, mark: Mark): boolean => markedAt(store, id, mark) !== undefined

/** Whether an index by function is unique. If the record does not say so, the form of the first entries does. */
export function isStoredAsUnique(store: IndexStore, { id, unique, duplicates }: IndexRecord): boolean {
  if (unique === true || duplicates !== undefined) return true
  return store
    .pageNow({ space: id, span: everything }, 4)
    .some(([key, primary]) => key === primary || !key.endsWith(primary))
}

export async function readRecords(store: IndexStore): Promise<IndexRecord[]> {
  const root = await store.get(store.reader(systemSpace), textOf(catalogKey), json)
  if (root === undefined) return []
  const found = (root as { readonly formatVersion?: unknown } | null)?.formatVersion
  if (found !== formatVersion) {
    throw new VarveError(
      'VARVE_UNSUPPORTED',
      `The indexes have format ${found}; this version of varve reads format ${formatVersion}. Use a later one.`
    )
  }
  const records: IndexRecord[] = []
  for await (const page of store.pages(recordScan)) records.push(...page.map(recordIn))
  return records
}

/** Returns the records of all indexes, and blocks if the disk is needed. */
export const recordsNow = (store: IndexStore): IndexRecord[] => store.pageNow(recordScan, -1).map(recordIn)
