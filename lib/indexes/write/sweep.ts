// The steps of a sweep, which removes orphans: the index entries of large deleted ranges. They have the rules of the
// steps of a build (build.ts).

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import { putFlags } from '../../base/source.ts'
import type { Work } from '../../disk/crash-guard.ts'
import { markIn } from '../model/catalog.ts'
import { type Document, documentAt, type IndexSource } from '../model/document.ts'
import { markKey, noteSwept } from '../model/records.ts'
import type { Sink } from '../model/sink.ts'
import type { Span } from '../model/spans.ts'
import {
  countedTermsOf,
  coveredBy,
  isKeyedByTerm,
  mayInclude,
  primaryOf,
  type StoredIndex,
  storedKeyBytesOf,
  termIn
} from '../model/stored-index.ts'
import { asNeighbour, holderOf } from './entries.ts'
import { costOf, entryCost, passStep, rangeOf, stepCounter, termCost } from './slices.ts'
import type { SweptTerms } from './swept-terms.ts'

/** What the steps of one sweep share. */
export interface Sweep {
  readonly terms: SweptTerms
  readonly work?: Work | undefined
}

/** Makes one step from the stored position, which `noteOrphans` resets. Returns whether the sweep has ended. */
export function sweepStep(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  sweep: Sweep,
  counter: WorkCounter = stepCounter()
): boolean {
  const { id } = index.record
  const position = markIn(at.source, at.system, id, 'sweep')
  const next = sweepEntries(
    index,
    at,
    sink,
    { ...sweep, start: position === undefined ? '' : textOf(position) },
    counter
  )
  if (next === undefined) noteSwept(sink, at.system, id)
  else sink.put(at.system, bytesOf(markKey(id, 'sweep')), bytesOf(next), undefined, putFlags.shrinking)
  return next === undefined
}

/** Deletes the orphans among the next index entries. Returns the key for the next step; undefined at the end. */
export function sweepEntries(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  { start, terms: swept, work, onEntry }: Sweep & { readonly start: string; readonly onEntry?: () => void },
  counter: WorkCounter
): string | undefined {
  const space = at.entriesOf(index.record.id)
  let unfinished: string | undefined
  const visit = (key: string, keyBytes: Buffer, value: Buffer): boolean => {
    const primary = primaryOf(index, key, value)
    const term = termIn(index, key, primary)
    // A document has many index entries, and healthy work must not return to a place.
    const terms = swept.beside(index, at, { primary, term }, counter, (bytes) => work?.visit(key, bytes))
    if (terms === undefined) unfinished = key
    else if (!mayInclude(terms, term)) sink.del(space, keyBytes)
    onEntry?.()
    counter.spend(entryCost)
    return terms !== undefined
  }
  const next = passStep({ source: at.source, space, range: { gte: bytesOf(start) }, visit }, counter)
  return unfinished ?? next
}

/** A deleted range, and a snapshot that still shows its documents. */
export interface Deleted {
  readonly span: Span
  readonly before: IndexSource
  onDocument(): void
  /** The step has skipped a document that would take too long, so the whole index has to be swept. */
  onLongDocument(): void
}

const longDocumentBytes = 2 ** 16

function isLong({ definition }: StoredIndex, document: Document | undefined): boolean {
  // This reads the fields of a hash, which then count in its size.
  if (document?.kind === 'hash') for (const attribute of definition.attributes) attribute.expiryOf(document)
  return (document?.size ?? 0) > longDocumentBytes
}

/** Makes a step as `sweepEntries` does, but examines only the index entries of the deleted documents. */
export function sweepDeleted(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  { span, before, onDocument, onLongDocument }: Deleted,
  counter: WorkCounter
): string | undefined {
  const space = at.entriesOf(index.record.id)
  const visit = (primary: string, keyBytes: Buffer): void => {
    const document = documentAt(before, primary, keyBytes)
    const rewritten = documentAt(at, primary, keyBytes)
    counter.spend(costOf(rewritten))
    if (isLong(index, document) || isLong(index, rewritten)) {
      counter.spend(costOf(document))
      onLongDocument()
      return
    }
    const old = coveredBy(index.definition, document)
    const present = coveredBy(index.definition, rewritten)
    // After a CacheMiss the next step repeats these deletes, which does no harm.
    for (const attribute of index.definition.attributes) {
      const terms = countedTermsOf(attribute, old, counter)
      const kept = countedTermsOf(attribute, present, counter)
      for (const term of terms) {
        if (mayInclude(kept, term)) continue
        const neighbour = asNeighbour(index, at, term, primary)
        // Another document may have taken the term of a unique index.
        if (neighbour !== undefined || !isKeyedByTerm(index) || holderOf(index, at, term) === primary)
          sink.del(space, neighbour ?? storedKeyBytesOf(index, term, keyBytes))
      }
      counter.spend(entryCost * terms.size + termCost * kept.size)
    }
    onDocument()
    counter.spend(2 * costOf(document))
  }
  const range = { ...rangeOf(span), values: false, collections: index.definition.coversHashes }
  return passStep({ source: before.source, space: before.documents, range, visit }, counter)
}
