// The index entries of one document.

import { noBytes } from '../../base/empty.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { type Attribute, termsInSteps } from '../model/attribute.ts'
import { isRefusal } from '../model/definition.ts'
import type { Document, IndexSource } from '../model/document.ts'
import { allowsNeighbours, neighbourKeyOf, type StoredIndex, storedKeyBytesOf } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import { entryUnitsOf, retried } from './slices.ts'

export interface IndexEntry {
  readonly term: string
  readonly key: Buffer
  readonly value: Uint8Array
  readonly expiresAt: number | undefined
}

/**
 * Returns the index entries of a document, and holds the terms of one attribute at a time. A refusal of the document goes
 * to `onRefusal`, and is not thrown.
 */
export function* entriesOfDocument(
  index: StoredIndex,
  document: Document | undefined,
  onRefusal?: (error: Error) => void
): Generator<IndexEntry, void> {
  if (document === undefined || !index.definition.covers(document)) return
  try {
    for (const attribute of index.definition.attributes)
      yield* entriesOfTerms(index, attribute, document, attribute.termsOf(document))
  } catch (error) {
    if (!isRefusal(error)) throw error
    onRefusal?.(error)
  }
}

/** `entriesOfDocument` in slices. It ignores a refusal. */
export function* visitEntries(
  index: StoredIndex,
  document: Document | undefined,
  counter: WorkCounter,
  visit: (entry: IndexEntry) => void
): Steps<void> {
  const { definition } = index
  yield* definition.parsing(document, counter) ?? []
  if (document === undefined || !definition.covers(document)) return
  try {
    for (const attribute of definition.attributes) {
      const steps = yield* retried(() => termsInSteps(attribute, document, counter))
      const terms = yield* steps ?? retried(() => attribute.termsOf(document))
      for (const entry of entriesOfTerms(index, attribute, document, terms)) {
        visit(entry)
        counter.spend(entryUnitsOf(entry.key, entry.value))
        if (counter.isSliceOver) yield
      }
    }
  } catch (error) {
    if (!isRefusal(error)) throw error
  }
}

/** REQUIRES: the terms are those of the attribute, so that the document has read all that it needs. */
export function* entriesOfTerms(
  index: StoredIndex,
  attribute: Attribute,
  document: Document,
  terms: Terms
): Generator<IndexEntry, void> {
  if (terms.size === 0) return
  const primary = bytesOf(document.key)
  const value = attribute.vectorOf?.(document) ?? primary
  const expiresAt = attribute.expiryOf(document)
  for (const term of terms) yield { term, key: storedKeyBytesOf(index, term, primary), value, expiresAt }
}

export function isStored(index: StoredIndex, at: IndexSource, entry: IndexEntry, primary: string): boolean {
  const { term, key, value, expiresAt } = entry
  const stored = at.source.get(at.entriesOf(index.record.id), asNeighbour(index, at, term, primary) ?? key, true)
  return stored?.value.equals(value) === true && stored.expiresAt === expiresAt
}

/** Returns the key of the index entry that a document has as a neighbour; undefined if it has none. */
export function asNeighbour(index: StoredIndex, at: IndexSource, term: string, primary: string): Buffer | undefined {
  if (!allowsNeighbours(index, term) || term.length + primary.length >= keyBytesMax) return undefined
  const key = neighbourKeyOf(term, primary)
  return at.source.get(at.entriesOf(index.record.id), key, false) && key
}

/** Returns the key of the document that holds a term. REQUIRES: the index is keyed by term. */
export function holderOf(index: StoredIndex, at: IndexSource, term: string): string | undefined {
  const entry = at.source.get(at.entriesOf(index.record.id), storedKeyBytesOf(index, term, noBytes), true)
  return entry && textOf(entry.value)
}
