// The stored form of indexes. Each index has a space of its own, without a name:
//
//   term · primary key  →  primary key       in an index that is not unique, or whose build has found duplicates
//   term                →  primary key       in other unique indexes, except for null terms (nulls.ts)
//   term · 00 · primary key → primary key    there, for a *neighbour*: a long integer whose term another one holds
//   prefix · primary key → 32-bit floats    for a vector
//
// A term is an index key in the encoding 'ordered', or the flag of a stand-in (stand-ins.ts). An index entry expires together with the entry that it refers to.
// The *catalog* in the system space describes the index whose space has the id 5 like this:
//
//   indexes            {"formatVersion":1}     is written with each change of the catalog, so readers can cache that
//   index:5            {"space":"users","spaceId":2,"name":"email","fingerprint":"…"}
//   index-complete:5   true     no index entry is missing
//   index-swept:5      true     the index has no orphans: entries that are left over from a deleted range
//   index-build:5      {"next":"k7","end":"k9","done":7}     the state of a build. Every write has maintained the index
//   index-sweep:5      the key of the index entry at which a sweep continues. An empty one also says that all orphans
//                      come from deleted ranges, which a server may still have in memory
//
// The record of an index by field or a schema also has its declaration, such as
// "definition":{"fields":"email","unique":true}. That of a unique index whose
// build has found duplicates has "duplicates":"found" or "removed", and a "+" after its fingerprint. varve 0.2.0 knows
// neither. No declaration there has these fingerprints, so its writes withdraw the mark 'complete'.
// The record of a unique index by function has "unique":true, unless varve 0.3.0 or earlier has built it.
// With its first neighbour, a record gets "neighbours":true and the "+".
// The record of an index of several columns has "laterNulls":true and the "+", unless varve 0.8.0 or earlier has built it,
// or a cluster below version 8. That needs data format 6, as does a declaration with "nulls":true. By the "+", an
// earlier version that opens the directory before the manifest states that format builds the index again.
//
// The marks are withdrawn by deleting them, because a full disk accepts deletes. Versions of varve without indexes
// ignore all of these entries.

import { VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { putFlags } from '../../base/source.ts'
import { fromText } from '../../bytes/codec.ts'
import { valueEncodingOf } from '../../bytes/encodings.ts'
import { firstNamedId } from '../../engine/write/spaces/space-records.ts'
import type { Declaration } from './declaration.ts'
import type { Definition } from './definition.ts'
import type { IndexSource } from './document.ts'
import type { Sink } from './sink.ts'

export interface IndexRecord {
  /** The id of the space of the index entries. */
  readonly id: number
  readonly space: string
  readonly spaceId: number
  readonly name: string
  /** A hash of the declaration or function. If it changes, the index has to be built again. */
  readonly fingerprint: string
  /** The declaration. An index by function has none. */
  readonly definition?: Declaration
  /** Whether an index by function is unique. Older records lack it, so read it with `isStoredAsUnique`. */
  readonly unique?: true
  readonly duplicates?: 'found' | 'removed'
  /** Whether the build of a vector index has met misfits (write/misfits.ts). */
  readonly misfits?: 'found' | 'removed'
  /** Whether the index may have entries of neighbours. A record in memory may lack it, so read it with `storedRecordOf`. */
  readonly neighbours?: true
  /** Whether the index stores the null terms of the columns behind the first (nulls.ts). */
  readonly laterNulls?: true
}

export interface Progress {
  /** The number of keys that the build has visited. It may exceed `total`, if keys are added meanwhile. */
  readonly done: number
  readonly total?: number | undefined
  /** The reason why the build has ended without a complete index. */
  readonly failure?: string | undefined
}

export interface BuildState extends Progress {
  /** The first key that the build has not visited. It continues up to `end`, which its first step sets. */
  readonly next: string
  readonly end?: string
  /** The reason why the index has refused a document. It becomes the `failure` at the end of the build. */
  readonly refusal?: string | undefined
  readonly hasMisfits?: true
}

const marks = ['complete', 'swept', 'build', 'sweep'] as const
export type Mark = (typeof marks)[number]

export const formatVersion = 1
export const catalogKey: Buffer = bytesOf('indexes')
export const recordPrefix = 'index:'
export const sweepPrefix = 'index-sweep:'
export const newBuild: BuildState = { next: '', done: 0 }
export const markKey = (id: number, mark: Mark): string => `index-${mark}:${id}`

/** Writes the root entry of the catalog. The value is a new Buffer, by which a cache recognises an unstored change. */
export const touchCatalog = (sink: Sink, system: number): void =>
  sink.put(system, catalogKey, Buffer.from(JSON.stringify({ formatVersion })), undefined, putFlags.shrinking)

function put(sink: Sink, system: number, key: string, value: unknown, flags = 0): void {
  sink.put(system, bytesOf(key), Buffer.from(JSON.stringify(value)), undefined, flags)
  touchCatalog(sink, system)
}

function deleteMarks(sink: Sink, system: number, id: number, ...deleted: Mark[]): void {
  for (const mark of deleted) sink.del(system, bytesOf(markKey(id, mark)))
  touchCatalog(sink, system)
}

export const putBuildState = (sink: Sink, system: number, id: number, state: BuildState): void =>
  put(sink, system, markKey(id, 'build'), state)

export function noteComplete(sink: Sink, system: number, id: number): void {
  sink.del(system, bytesOf(markKey(id, 'build')))
  put(sink, system, markKey(id, 'complete'), true)
}

/** Marks an index as outdated: documents have changed without it, so its build has to begin again. */
export const noteOutdated = (sink: Sink, system: number, id: number): void =>
  deleteMarks(sink, system, id, 'complete', 'build')

/** Marks an index as having orphans. A sweep has to pass over all of it, even if one is already running. */
export const noteOrphans = (sink: Sink, system: number, id: number): void =>
  deleteMarks(sink, system, id, 'swept', 'sweep')

/** Has to follow `noteOrphans`. A later `noteOrphans` withdraws this mark, and so does `sweepStep`. */
export const noteOnlyRanges = (sink: Sink, system: number, id: number): void => noteSweepFrom(sink, system, id, '')

export const hasOnlyRanges = ({ source, system }: IndexSource, id: number): boolean =>
  source.get(system, bytesOf(markKey(id, 'sweep')), true)?.value.length === 0

/** Notes that the orphans of an index lie at or behind this key. */
export const noteSweepFrom = (sink: Sink, system: number, id: number, start: string): void =>
  sink.put(system, bytesOf(markKey(id, 'sweep')), bytesOf(start), undefined, putFlags.shrinking)

export function noteSwept(sink: Sink, system: number, id: number): void {
  sink.del(system, bytesOf(markKey(id, 'sweep')))
  put(sink, system, markKey(id, 'swept'), true, putFlags.shrinking)
}

export function newRecord(
  { name, fingerprint, declaration, isUnique, storedNulls }: Definition,
  { id, space, spaceId }: Pick<IndexRecord, 'id' | 'space' | 'spaceId'>
): IndexRecord {
  return {
    id,
    space,
    spaceId,
    name,
    fingerprint: storedNulls === 'later' ? `${fingerprint}+` : fingerprint,
    ...(declaration ? { definition: declaration } : isUnique && { unique: true }),
    ...(storedNulls === 'later' && { laterNulls: true })
  }
}

/** Writes the record of an empty index that still has to be built. REQUIRES: the directory has its format. */
export function putNewIndex(sink: Sink, system: number, record: IndexRecord): void {
  const { id } = record
  sink.put(system, bytesOf(markKey(id, 'swept')), Buffer.from('true'))
  sink.put(system, bytesOf(markKey(id, 'build')), Buffer.from(JSON.stringify(newBuild)))
  putRecord(sink, system, record)
}

export const putRecord = (sink: Sink, system: number, { id, ...record }: IndexRecord): void =>
  put(sink, system, `${recordPrefix}${id}`, record)

/** Notes in the record that duplicates were found or removed, and returns the changed record. */
export function noteDuplicates(
  sink: Sink,
  system: number,
  record: IndexRecord,
  duplicates: 'found' | 'removed'
): IndexRecord {
  const changed = { ...record, fingerprint: changedFingerprintOf(record), duplicates }
  putRecord(sink, system, changed)
  return changed
}

/** Notes in the record that misfits were found or removed, and returns the changed record. */
export function noteMisfits(
  sink: Sink,
  system: number,
  record: IndexRecord,
  misfits: 'found' | 'removed'
): IndexRecord {
  const changed = { ...record, misfits }
  putRecord(sink, system, changed)
  return changed
}

export function noteNeighbours(sink: Sink, system: number, { id, ...record }: IndexRecord): void {
  const changed = { ...record, fingerprint: changedFingerprintOf(record), neighbours: true }
  put(sink, system, `${recordPrefix}${id}`, changed, putFlags.shrinking)
}

const isChanged = (record: Omit<IndexRecord, 'id'>): boolean =>
  (record.duplicates ?? record.neighbours ?? record.laterNulls) !== undefined

const changedFingerprintOf = (record: Omit<IndexRecord, 'id'>): string =>
  record.fingerprint + (isChanged(record) ? '' : '+')

export const isBuiltFor = (record: IndexRecord, fingerprint: string): boolean =>
  record.fingerprint === (isChanged(record) ? `${fingerprint}+` : fingerprint)

/** It may throw a CacheMiss. */
export function storedRecordOf({ source, system }: IndexSource, id: number): IndexRecord | undefined {
  const key = `${recordPrefix}${id}`
  const entry = source.get(system, bytesOf(key), true)
  return entry && recordOf(key, entry.value)
}

export function eraseIndex(sink: Sink, at: Pick<IndexSource, 'system' | 'entriesOf'>, id: number): void {
  sink.deleteRange(at.entriesOf(id), {})
  sink.del(at.system, bytesOf(`${recordPrefix}${id}`))
  deleteMarks(sink, at.system, id, ...marks)
}

export function recordOf(key: string, value: Buffer): IndexRecord {
  const id = Number(key.slice(recordPrefix.length))
  const record = { ...(fromText(valueEncodingOf('json'), value.toString()) as IndexRecord), id }
  if (id >= firstNamedId && typeof record.space === 'string' && typeof record.name === 'string') return record
  throw new VarveError('VARVE_CORRUPTION', `The entry '${key}' of the system space is not valid: ${value}.`)
}
