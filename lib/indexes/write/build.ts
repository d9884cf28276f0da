// The steps of a build, which adds the documents that existed before an index was declared. A step reads the latest
// state, and its writes have to be the next ones, as one atomic write. If it throws a CacheMiss, it has written nothing.

import { VarveError } from '../../base/errors.ts'
import { textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Work } from '../../disk/crash-guard.ts'
import { buildStateIn } from '../model/catalog.ts'
import type { Document, IndexSource } from '../model/document.ts'
import {
  type BuildState,
  type IndexRecord,
  newBuild,
  noteComplete,
  noteDuplicates,
  noteMisfits,
  putBuildState,
  storedRecordOf
} from '../model/records.ts'
import type { Sink } from '../model/sink.ts'
import { behind, intersection, isEmpty } from '../model/spans.ts'
import { allowsNeighbours, hasTerm, isKeyedByTerm, type StoredIndex } from '../model/stored-index.ts'
import { DocumentBuild, type StepContext, type Unfinished } from './document-build.ts'
import { holderOf, type IndexEntry } from './entries.ts'
import { costOf, passStep, rangeOf, stepCounter } from './slices.ts'
import { visitedDocument } from './work.ts'

export interface BuildOptions {
  readonly counter?: WorkCounter
  /** If it is stopped, the build ends with that failure. */
  readonly work?: Work | undefined
  /** The number of keys that the build will visit, to be stored with the progress. A step cannot count them itself. */
  readonly total?: number | undefined
  /** The state after a bulk load, which is ahead of the stored one. */
  readonly loaded?: BuildState | undefined
  /** That of the last step, if its writes are stored. Without it, a long document begins again. */
  readonly unfinished?: Unfinished | undefined
  readonly onRefusal?: (error: Error) => void
}

export interface BuildStep {
  readonly state: BuildState
  /** Whether the build has ended. The index is then complete, unless the state has a `failure`. */
  readonly isDone: boolean
  /** The new record, if the step has found the first duplicate, or has ended a build that has met misfits. */
  readonly record?: IndexRecord
  /** The document within which the step has ended. */
  readonly unfinished?: Unfinished | undefined
}

export const needsBuild = ({ isComplete, progress }: StoredIndex): boolean =>
  !isComplete && progress?.failure === undefined

/** Makes one step from the stored position. An outdated index is emptied first. REQUIRES: `needsBuild`. */
export function buildStep(index: StoredIndex, at: IndexSource, sink: Sink, options: BuildOptions = {}): BuildStep {
  const { id } = index.record
  const stored = buildStateIn(at.source, at.system, id)
  const step = stored && addDocuments(index, at, sink, options.loaded ?? stored, options)
  if (step === undefined) {
    sink.deleteRange(at.entriesOf(id), {})
    putBuildState(sink, at.system, id, newBuild)
    // After a duplicate, the index changes to the keys that allow duplicates.
    return {
      state: newBuild,
      isDone: false,
      ...(stored && { record: noteDuplicates(sink, at.system, index.record, 'found') })
    }
  }
  const { isDone } = step
  const state = isDone ? { ...step.state, failure: step.state.refusal } : step.state
  if (isDone && state.failure === undefined) noteComplete(sink, at.system, id)
  else putBuildState(sink, at.system, id, state)
  if (isDone && state.hasMisfits) return { state, isDone, record: noteMisfits(sink, at.system, index.record, 'found') }
  return { state, isDone, unfinished: step.unfinished }
}

/** Writes only the index entries of a step. Returns undefined at a duplicate that the index cannot store. */
export function addDocuments(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  from: BuildState,
  options: BuildOptions
): BuildStep | undefined {
  const { counter = stepCounter(), total = from.total, work } = options
  const { definition, record } = index
  const state = { ...from, total, end: from.end ?? endOf(at) }
  const stopReason = work?.stopReason()
  if (stopReason !== undefined) {
    options.onRefusal?.(new VarveError('VARVE_TOO_LARGE', stopReason))
    return { state: { ...state, refusal: stopReason }, isDone: true }
  }
  const spans = definition.keys.map((one) => intersection(one, { start: state.next, end: state.end }))
  const [span, following] = spans.filter((one) => !isEmpty(one))
  if (span === undefined) return { state, isDone: true }
  const claimed = isKeyedByTerm(index) ? new Set<string>() : undefined
  let hasDuplicate = false
  // The build continues after a refusal, so that a unique index holds for the other documents.
  const onRefusal = (error: Error): void => {
    state.refusal ??= error.message
    options.onRefusal?.(error)
  }
  const add = ({ term, key, value, expiresAt }: IndexEntry, primary: string): boolean => {
    // Neighbours count as duplicates here, so a build needs no data format for them.
    const claims = definition.isUniqueTerm(term) ? claimed : undefined
    hasDuplicate = claims !== undefined && (claims.has(term) || isTaken(index, at, term, primary))
    if (hasDuplicate) return false
    claims?.add(term)
    sink.put(at.entriesOf(record.id), key, value, expiresAt)
    return true
  }
  const onLeftOut = (document: Document): void => {
    if (definition.problemOf(document) !== undefined) state.hasMisfits = true
  }
  const context: StepContext = { index, at, counter, add, onRefusal, onLeftOut }
  const begin = (key: string, keyBytes: Buffer): DocumentBuild | undefined => {
    const document = visitedDocument(work, at, key, keyBytes)
    counter.spend(costOf(document))
    return document && new DocumentBuild(document, keyBytes, context)
  }
  let unfinished: Unfinished | undefined
  const visit = (key: string, keyBytes: Buffer): boolean => {
    const resumed = DocumentBuild.resumed(options.unfinished, key, context)
    if (resumed !== undefined) work?.visit(key)
    unfinished = (resumed ?? begin(key, keyBytes))?.advance()
    if (unfinished === undefined) state.done++
    else state.next = key
    return unfinished === undefined && !hasDuplicate
  }
  const range = { ...rangeOf(span), values: false, collections: definition.coversHashes }
  const next = passStep({ source: at.source, space: at.documents, range, visit }, counter) ?? following?.start
  if (unfinished !== undefined) return { state, isDone: false, unfinished }
  return hasDuplicate ? undefined : { state: { ...state, next: next ?? state.end }, isDone: next === undefined }
}

// Returns the key after the present last one. The build stops there, so it ends even if keys are appended all the time.
function endOf({ source, documents }: IndexSource): string {
  const { entries, rest } = source.page(
    documents,
    { reverse: true, values: false, collections: true },
    { entriesMax: 1, bytesMax: 1 }
  )
  const last = entries[0]?.[0] ?? rest?.lt
  return last === undefined ? '' : `${textOf(last)}\0`
}

function isTaken(index: StoredIndex, at: IndexSource, term: string, key: string): boolean {
  const holder = holderOf(index, at, term)
  if (holder !== undefined && holder !== key && hasTerm(index, at, holder, term)) return true
  if (!allowsNeighbours(index, term) || storedRecordOf(at, index.record.id)?.neighbours !== true) return false
  // A write during the build may have added a neighbour.
  const range = { ...rangeOf({ start: `${term}\0`, end: behind(term) }), values: false }
  const { entries, rest } = at.source.page(at.entriesOf(index.record.id), range, { entriesMax: 1, bytesMax: 1 })
  return entries.length > 0 || rest !== undefined
}
