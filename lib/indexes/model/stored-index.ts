// StoredIndex: an index in one state of the database, and the keys of its entries (records.ts).

import { bytesOf, textOf } from '../../base/key-text.ts'
import { allocateKey } from '../../base/slab-buffer.ts'
import { unsliced, type WorkCounter } from '../../base/slices.ts'
import { atOnce, type Steps } from '../../base/source.ts'
import { type Attribute, noTerms, termsInSteps } from './attribute.ts'
import { type Definition, isRefusal } from './definition.ts'
import { type Document, documentAt, type IndexSource } from './document.ts'
import { exactTermsOf, isShared, leadingTermOf, storedTermOf } from './exact-terms.ts'
import { DocumentTooLarge } from './heap-bound.ts'
import type { IndexRecord, Progress } from './records.ts'
import { flagPrefix } from './stand-ins.ts'
import type { Terms } from './term-set.ts'

export interface StoredIndex {
  readonly record: IndexRecord
  readonly definition: Definition
  /** Whether the index has the entries of all documents. */
  readonly isComplete: boolean
  /** Whether the index has no orphans, which are entries that are left over from a deleted range. */
  readonly isOrphanFree: boolean
  /** The progress of the build. An index that has none and is not complete is outdated, and its build begins again. */
  readonly progress?: Progress | undefined
}

/** Beyond these, flags are not compared with their documents, because that would take too long. */
const checkedFlagsMax = { count: 8, documentBytes: 2 ** 17 } as const

/** Whether an earlier release may have left orphans of which no mark tells (stand-ins.ts). It may throw a CacheMiss. */
export function mayHaveLostFlag(index: StoredIndex, at: IndexSource): boolean {
  if (index.definition.attributes[0]?.wholeKeysOf === undefined) return false
  const limits = { entriesMax: checkedFlagsMax.count, bytesMax: 2 ** 16 }
  const { entries, rest } = at.source.page(at.entriesOf(index.record.id), { gte: bytesOf(flagPrefix) }, limits)
  const isLost = ([key, value]: (typeof entries)[number]): boolean => {
    const primary = textOf(value)
    const document = documentAt(at, primary)
    const flag = termIn(index, textOf(key), primary)
    return (document?.size ?? 0) > checkedFlagsMax.documentBytes || !termsBeside(index, document, flag).has(flag)
  }
  return rest !== undefined || entries.some(isLost)
}

/** Whether the key of an index entry is only its term, except for neighbours. Without `term`: whether that holds for any. */
export const isKeyedByTerm = ({ definition, record }: StoredIndex, term?: string): boolean =>
  definition.isUnique && record.duplicates === undefined && (term === undefined || definition.isUniqueTerm(term))

export const storedKeyOf = (index: StoredIndex, term: string, primary: string): string =>
  isKeyedByTerm(index, term) ? term : term + primary

export function storedKeyBytesOf(index: StoredIndex, term: string, primary: Uint8Array): Buffer {
  const bytes = allocateKey(term.length + (isKeyedByTerm(index, term) ? 0 : primary.length))
  for (let i = 0; i < term.length; i++) bytes[i] = term.charCodeAt(i)
  if (bytes.length > term.length) bytes.set(primary, term.length)
  return bytes
}

/** Whether other documents may have this term too, in an index that is keyed by term. */
export const allowsNeighbours = (index: StoredIndex, term: string): boolean =>
  isKeyedByTerm(index, term) && isShared(index.definition.attributes[0] as Attribute, term)

/** Returns the key of a neighbour's index entry. The byte 00 keeps it from being the term if the primary key is empty. */
export const neighbourKeyOf = (term: string, primary: string): Buffer => bytesOf(`${term}\0${primary}`)

export function termIn(index: StoredIndex, storedKey: string, primary: string): string {
  if (!isKeyedByTerm(index)) return storedKey.slice(0, storedKey.length - primary.length)
  return storedKey.endsWith(primary) ? leadingTermOf(storedKey) : storedKey
}

/** Returns the key of the document to which an index entry refers. */
export function primaryOf({ definition }: StoredIndex, storedKey: string, value: Buffer): string {
  const attribute = definition.attributeAt(storedKey)
  return attribute?.vector === undefined ? value.latin1Slice(0, value.length) : storedKey.slice(attribute.prefix.length)
}

export const coveredBy = (definition: Definition, document: Document | undefined): Document | undefined =>
  document !== undefined && definition.covers(document) ? document : undefined

/** An empty set in place of the terms of a document too large for this heap. Another process may have indexed it. */
export const unknownTerms: Terms = new Set()

export const mayInclude = (terms: Terms, term: string): boolean => terms === unknownTerms || terms.has(term)

/** Returns the terms of a stored document: `unknownTerms` if it is too large, and none after any other refusal. */
export function indexedTermsOf(attribute: Attribute, document: Document | undefined): Terms {
  try {
    return document === undefined ? noTerms : attribute.termsOf(document)
  } catch (error) {
    return termsAfter(error)
  }
}

function termsAfter(error: unknown): Terms {
  if (error instanceof DocumentTooLarge) return unknownTerms
  if (isRefusal(error)) return noTerms
  throw error
}

/** `termsInSteps` for `indexedTermsOf`. */
export function indexedTermsInSteps(
  attribute: Attribute,
  document: Document | undefined,
  counter: WorkCounter
): Steps<Terms> | undefined {
  try {
    const steps = document && termsInSteps(attribute, document, counter)
    return steps && withoutRefusal(steps)
  } catch (error) {
    if (isRefusal(error)) return undefined
    throw error
  }
}

function* withoutRefusal(steps: Steps<Terms>): Steps<Terms> {
  try {
    return yield* steps
  } catch (error) {
    return termsAfter(error)
  }
}

/** `indexedTermsOf` that counts its work, but does not pause. */
export function countedTermsOf(attribute: Attribute, document: Document | undefined, counter: WorkCounter): Terms {
  const steps = indexedTermsInSteps(attribute, document, counter)
  return steps === undefined ? indexedTermsOf(attribute, document) : atOnce(steps)
}

/** Returns the terms of a document in the attribute to which `term` belongs. */
export function termsBeside(
  { definition }: StoredIndex,
  document: Document | undefined,
  term: string,
  counter: WorkCounter = unsliced
): Terms {
  const attribute = definition.attributeAt(term)
  return attribute === undefined ? noTerms : countedTermsOf(attribute, coveredBy(definition, document), counter)
}

/** Whether the document with this key still has the term of its index entry. One that is too large keeps its terms. */
export const hasTerm = (index: StoredIndex, at: IndexSource, primary: string, term: string): boolean =>
  mayInclude(termsBeside(index, documentAt(at, primary), term), term)

/** Returns the exact terms of a document that have this stored term. One that is too large has only that term. */
export function exactTermsAt(index: StoredIndex, document: Document | undefined, term: string): string[] {
  const terms = termsBeside(index, document, term)
  if (!mayInclude(terms, term)) return []
  const attribute = index.definition.attributeAt(term) as Attribute
  if (terms === unknownTerms || !isShared(attribute, term)) return [term]
  return [...exactTermsOf(attribute, document as Document, terms)].filter((exact) => storedTermOf(exact) === term)
}

/** Whether the document of an index entry still has its term. Otherwise the entry is an orphan. */
export function isBacked(index: StoredIndex, at: IndexSource, storedKey: string, value: Buffer): boolean {
  const primary = primaryOf(index, storedKey, value)
  return hasTerm(index, at, primary, termIn(index, storedKey, primary))
}
