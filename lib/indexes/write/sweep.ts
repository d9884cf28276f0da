// The steps of a sweep, which removes orphans: the index entries of large deleted ranges. They have the rules of the
// steps of a build (build.ts).

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import { putFlags } from '../../base/source.ts'
import type { Work } from '../../disk/attempts.ts'
import { markIn } from '../model/catalog.ts'
import { documentAt, type IndexSource } from '../model/document.ts'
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
  termIn,
  termsBeside
} from '../model/stored-index.ts'
import { asNeighbour, holderOf } from './entries.ts'
import { costOf, entryCost, passStep, rangeOf, stepCounter, termCost } from './slices.ts'

/** Makes one step from the stored position, which `noteOrphans` resets. Returns whether the sweep has ended. */
export function sweepStep(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  counter: WorkCounter = stepCounter(),
  work?: Work
): boolean {
  const { id } = index.record
  const position = markIn(at.source, at.system, id, 'sweep')
  const next = sweepEntries(index, at, sink, { start: position === undefined ? '' : textOf(position), work }, counter)
  if (next === undefined) noteSwept(sink, at.system, id)
  else sink.put(at.system, bytesOf(markKey(id, 'sweep')), bytesOf(next), undefined, putFlags.shrinking)
  return next === undefined
}

/** Deletes the orphans among the next index entries. Returns the key for the next step; undefined at the end. */
export function sweepEntries(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  { start, work }: { readonly start: string; readonly work?: Work | undefined },
  counter: WorkCounter
): string | undefined {
  const space = at.entriesOf(index.record.id)
  const visit = (key: string, keyBytes: Buffer, value: Buffer): void => {
    const primary = primaryOf(index, key, value)
    const document = documentAt(at, primary)
    // A document has many index entries, and healthy work must not return to a place.
    work?.visit(key, document?.size ?? 0)
    const term = termIn(index, key, primary)
    const terms = termsBeside(index, document, term, counter)
    if (!mayInclude(terms, term)) sink.del(space, keyBytes)
    counter.spend(costOf(document) + termCost * terms.size + entryCost)
  }
  return passStep({ source: at.source, space, range: { gte: bytesOf(start) }, visit }, counter)
}

/** A deleted range, and a snapshot that still shows its documents. */
export interface Deleted {
  readonly span: Span
  readonly before: IndexSource
  onDocument(): void
}

/** Makes a step as `sweepEntries` does, but examines only the index entries of the deleted documents. */
export function sweepDeleted(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  { span, before, onDocument }: Deleted,
  counter: WorkCounter
): string | undefined {
  const space = at.entriesOf(index.record.id)
  const visit = (primary: string, keyBytes: Buffer): void => {
    const document = documentAt(before, primary, keyBytes)
    const old = coveredBy(index.definition, document)
    const present = coveredBy(index.definition, documentAt(at, primary, keyBytes))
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
