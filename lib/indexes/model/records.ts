// The stored form of indexes. Each index has a space of its own, without a name:
//
//   term · primary key  →  primary key       in an index that is not unique, or whose build has found duplicates
//   term                →  primary key       in other unique indexes
//
// A term is an index key in the encoding 'ordered'. An index entry expires together with the entry that it refers to.
// The system space describes the index whose space has the id 5 like this:
//
//   indexes            {"formatVersion":1}
//   index:5            {"space":"users","spaceId":2,"name":"email","fingerprint":"…"}
//   index-complete:5   true     no index entry is missing
//   index-swept:5      true     the index has no orphans: entries that are left over from a deleted range
//
// The record of an index by field also has "definition":{"fields":"email","unique":true}. That of a unique index whose
// build has found duplicates has "duplicates":"found" or "removed", and a "+" after its fingerprint. varve 0.2.0 knows
// neither. No declaration there has these fingerprints, so its writes withdraw the mark 'complete'.
// The record of a unique index by function has "unique":true, unless varve 0.3.0 or earlier has built it.
//
// The marks are withdrawn by deleting them, because a full disk accepts deletes. Versions of varve without indexes
// ignore all of these entries.

import { VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import type { Batch } from '../../bytes/batch.ts'
import { fromText } from '../../bytes/codec.ts'
import { valueEncodingOf } from '../../bytes/encodings.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import { firstNamedId, systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { IndexStore, Pair } from '../local/store.ts'
import { everything, prefixed } from './spans.ts'
import type { IndexFields, IndexOptions } from './types.ts'

export interface IndexRecord {
  /** The id of the space of the index entries. */
  readonly id: number
  readonly space: string
  readonly spaceId: number
  readonly name: string
  /** Changes when the index entries have to be built again. */
  fingerprint: string
  /** Only for an index by field. */
  readonly definition?: Pick<IndexOptions, 'unique' | 'version'> & { readonly fields: IndexFields }
  /** Only for an index by function. Use `isStoredAsUnique` to read it. */
  readonly unique?: true
  duplicates?: 'found' | 'removed'
}

type Mark = 'complete' | 'swept'

const formatVersion = 1
const rootKey = 'indexes'
const recordPrefix = 'index:'
const recordScan = { space: systemSpace, span: prefixed(recordPrefix, everything) }
const json = valueEncodingOf('json')
export const markKey = (id: number, mark: Mark): string => `index-${mark}:${id}`

/** The sequence of the write that has set a mark; undefined if it is not set. */
export const markedAt = (store: IndexStore, id: number, mark: Mark): number | undefined =>
  store.entryNow(systemSpace, markKey(id, mark))?.sequence

export const hasMark = (store: IndexStore, id: number, mark: Mark): boolean => markedAt(store, id, mark) !== undefined

/** `hasMark` at a snapshot. REQUIRES: the writes that the snapshot shows are applied. */
export const isMarkedAt = async (store: IndexStore, id: number, mark: Mark, snapshot: Snapshot): Promise<boolean> =>
  (await store.get(store.reader(systemSpace), markKey(id, mark), json, snapshot)) !== undefined

export const putMark = (batch: Batch, id: number, mark: Mark): void => batch.put(systemSpace, markKey(id, mark), 'true')

export const deleteMark = (batch: Batch, id: number, mark: Mark): void => batch.del(systemSpace, markKey(id, mark))

/** Writes the record of an empty index that still has to be built. */
export function putNewIndex(batch: Batch, record: IndexRecord): void {
  batch.put(systemSpace, rootKey, JSON.stringify({ formatVersion }))
  putRecord(batch, record)
  putMark(batch, record.id, 'swept')
}

function putRecord(batch: Batch, { id, ...record }: IndexRecord): void {
  batch.put(systemSpace, `${recordPrefix}${id}`, JSON.stringify(record))
}

/** Changes the record, and writes it. */
export function noteDuplicates(batch: Batch, record: IndexRecord, duplicates: 'found' | 'removed'): void {
  if (record.duplicates === undefined) record.fingerprint += '+'
  record.duplicates = duplicates
  putRecord(batch, record)
}

/** Whether the index was built for a declaration with this fingerprint. */
export const isBuiltFor = (record: IndexRecord, fingerprint: string): boolean =>
  record.fingerprint === (record.duplicates === undefined ? fingerprint : `${fingerprint}+`)

/** Whether an index by function is unique. If the record does not say so, the form of the first entries does. */
export function isStoredAsUnique(store: IndexStore, { id, unique, duplicates }: IndexRecord): boolean {
  if (unique === true || duplicates !== undefined) return true
  return store
    .pageNow({ space: id, span: everything }, 4)
    .some(([key, primary]) => key === primary || !key.endsWith(primary))
}

/** Removes an index with all of its entries. */
export function eraseIndex(batch: Batch, id: number): void {
  batch.deleteRange(id, '', null)
  batch.del(systemSpace, `${recordPrefix}${id}`)
  deleteMark(batch, id, 'complete')
  deleteMark(batch, id, 'swept')
}

export async function readRecords(store: IndexStore): Promise<IndexRecord[]> {
  const root = await store.get(store.reader(systemSpace), rootKey, json)
  if (root === undefined) return []
  const found = (root as { readonly formatVersion?: unknown } | null)?.formatVersion
  if (found !== formatVersion) {
    throw new VarveError(
      'VARVE_UNSUPPORTED',
      `The indexes have format ${found}; this version of varve reads format ${formatVersion}. Use a later one.`
    )
  }
  const records: IndexRecord[] = []
  for await (const page of store.pages(recordScan)) records.push(...page.map(recordOf))
  return records
}

/** `readRecords` that blocks if the disk is needed. */
export const recordsNow = (store: IndexStore): IndexRecord[] => store.pageNow(recordScan, -1).map(recordOf)

function recordOf([key, value]: Pair): IndexRecord {
  const id = Number(key.slice(recordPrefix.length))
  const record = { ...(fromText(json, bytesOf(value).toString()) as IndexRecord), id }
  if (id >= firstNamedId && typeof record.space === 'string' && typeof record.name === 'string') return record
  throw new VarveError('VARVE_CORRUPTION', `The entry '${key}' of the system space is not valid: ${value}.`)
}
