// StoredIndex: an index in one state of the database, and the keys of its entries (records.ts).

import { allocateKey } from '../../base/slab-buffer.ts'
import { type Attribute, noTerms } from './attribute.ts'
import { type Definition, isRefusal } from './definition.ts'
import { type Document, documentAt, type IndexSource } from './document.ts'
import { DocumentTooLarge } from './heap-bound.ts'
import type { IndexRecord, Progress } from './records.ts'

export interface StoredIndex {
  readonly record: IndexRecord
  readonly definition: Definition
  /** No index entry is missing. */
  readonly isComplete: boolean
  /** No index entry is left over from a deleted range. */
  readonly isOrphanFree: boolean
  /** Of the build. An index that has none and is not complete is outdated, and its build begins again. */
  readonly progress?: Progress | undefined
}

/** Whether the key of an index entry is only its term. */
export const isKeyedByTerm = ({ definition, record }: StoredIndex): boolean =>
  definition.isUnique && record.duplicates === undefined

/** The key of an index entry. */
export const storedKeyOf = (index: StoredIndex, term: string, primary: string): string =>
  isKeyedByTerm(index) ? term : term + primary

/** `storedKeyOf` as bytes. */
export function storedKeyBytesOf(index: StoredIndex, term: string, primary: Uint8Array): Buffer {
  const bytes = allocateKey(term.length + (isKeyedByTerm(index) ? 0 : primary.length))
  for (let i = 0; i < term.length; i++) bytes[i] = term.charCodeAt(i)
  if (bytes.length > term.length) bytes.set(primary, term.length)
  return bytes
}

/** The term in the key of an index entry. */
export const termIn = (index: StoredIndex, storedKey: string, primary: string): string =>
  isKeyedByTerm(index) ? storedKey : storedKey.slice(0, storedKey.length - primary.length)

/** The key of the document to which an index entry refers. */
export function primaryOf({ definition }: StoredIndex, storedKey: string, value: Buffer): string {
  const attribute = definition.attributeAt(storedKey)
  return attribute?.vector === undefined ? value.latin1Slice(0, value.length) : storedKey.slice(attribute.prefix.length)
}

/** The document, if the index covers it. */
export const coveredBy = (definition: Definition, document: Document | undefined): Document | undefined =>
  document !== undefined && definition.covers(document) ? document : undefined

/** Empty, and stands for the terms of a document that is too large. A process with a larger heap may have indexed it. */
export const unknownTerms: ReadonlySet<string> = new Set()

export const mayInclude = (terms: ReadonlySet<string>, term: string): boolean =>
  terms === unknownTerms || terms.has(term)

/** The terms of a covered document that is already written: `unknownTerms`, or none after any other refusal. */
export function indexedTermsOf(attribute: Attribute, document: Document | undefined): ReadonlySet<string> {
  try {
    return document === undefined ? noTerms : attribute.termsOf(document)
  } catch (error) {
    if (error instanceof DocumentTooLarge) return unknownTerms
    if (isRefusal(error)) return noTerms
    throw error
  }
}

/** The terms of a document in the attribute to which `term` belongs. */
export function termsBeside(
  { definition }: StoredIndex,
  document: Document | undefined,
  term: string
): ReadonlySet<string> {
  const attribute = definition.attributeAt(term)
  return attribute === undefined ? noTerms : indexedTermsOf(attribute, coveredBy(definition, document))
}

/** Whether the document with this key still has the term of its index entry. One that is too large keeps its terms. */
export const hasTerm = (index: StoredIndex, at: IndexSource, primary: string, term: string): boolean =>
  mayInclude(termsBeside(index, documentAt(at, primary), term), term)

/** Whether an index entry is no orphan. */
export function isBacked(index: StoredIndex, at: IndexSource, storedKey: string, value: Buffer): boolean {
  const primary = primaryOf(index, storedKey, value)
  return hasTerm(index, at, primary, termIn(index, storedKey, primary))
}
