// SweptTerms: the terms of the long documents that a sweep meets (sweep.ts, range-sweep.ts). It computes them over several steps, and
// keeps them, because the sweep needs them again for each index entry of the document.

import { bytesOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { type Attribute, longUnits, noTerms } from '../model/attribute.ts'
import { type Document, documentAt, HashDocument, type IndexSource } from '../model/document.ts'
import { coveredBy, indexedTermsInSteps, indexedTermsOf, type StoredIndex } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import { costOf, DocumentCounter, stepUnits, termCost } from './slices.ts'

interface Computation {
  readonly name: string
  readonly sequence: number | undefined
  readonly counter: DocumentCounter
  readonly steps: Steps<Terms>
  /** How often the document has changed before its terms were complete. */
  readonly restarts: number
}

/** Beyond this size of all kept terms the oldest are dropped, but never the last. */
const keptBytesMax = 8 * 2 ** 20
const termBytes = 48
/** A document that had to begin again so often is done without a pause, so that frequent writes cannot stop a sweep. */
const restartsMax = 2

export class SweptTerms {
  /** By the prefix of the attribute and the key of the document. */
  readonly #kept = new Map<string, { readonly sequence: number; readonly terms: Terms; readonly bytes: number }>()
  #keptBytes = 0
  #paused: Computation | undefined
  /** The last document of the present step, which its other attributes need too. */
  #read: { readonly at: IndexSource; readonly document: Document | undefined } | undefined

  /** The `costOf` the last document. */
  get lastCost(): number {
    return costOf(this.#read?.document)
  }

  /** Whether the last document was a damaged hash, whose terms may be incomplete. */
  get hasReadDamaged(): boolean {
    const document = this.#read?.document
    return document instanceof HashDocument && document.isDamaged
  }

  /**
   * Returns the terms of a document in the attribute to which `term` belongs; undefined if the next step has to ask again.
   * It calls `onWork` before it works on the document. It may throw a CacheMiss.
   */
  beside(
    index: StoredIndex,
    at: IndexSource,
    { primary, term }: { readonly primary: string; readonly term: string },
    whole: WorkCounter,
    onWork: (bytes: number | undefined) => void
  ): Terms | undefined {
    const attribute = index.definition.attributeAt(term)
    if (attribute === undefined) return noTerms
    const name = attribute.prefix + primary
    const kept = this.#kept.get(name)
    const paused = this.#paused?.name === name ? this.#paused : undefined
    const sequence = (kept ?? paused) && sequenceAt(at, primary)
    if (kept !== undefined && kept.sequence === sequence) return kept.terms
    let computation = sequence !== undefined && paused?.sequence === sequence ? paused : undefined
    if (computation !== undefined) {
      onWork(undefined)
      computation.counter.begin(whole)
    } else {
      const isRead = this.#read?.at === at && this.#read.document?.key === primary
      const document = isRead ? this.#read?.document : documentAt(at, primary)
      this.#read = { at, document }
      onWork(document?.size ?? 0)
      const counter = new DocumentCounter(whole, stepUnits)
      const steps = termsOf(index, attribute, document, counter)
      computation = { name, sequence, counter, steps, restarts: paused === undefined ? 0 : paused.restarts + 1 }
    }
    return this.#advance(computation, at, primary, computation === paused)
  }

  #advance(computation: Computation, at: IndexSource, primary: string, wasPaused: boolean): Terms | undefined {
    const { name, counter, steps, restarts } = computation
    this.#paused = undefined
    let step = steps.next()
    while (step.done !== true && restarts >= restartsMax) step = steps.next()
    if (step.done === true && !wasPaused && counter.units < 2 * longUnits) return step.value
    const sequence = computation.sequence ?? sequenceAt(at, primary)
    if (step.done !== true) this.#paused = { ...computation, sequence }
    else if (sequence !== undefined) this.#keep(name, sequence, step.value)
    return step.done === true ? step.value : undefined
  }

  #keep(name: string, sequence: number, terms: Terms): void {
    let bytes = termBytes + name.length
    for (const term of terms) bytes += termBytes + term.length
    this.#drop(name)
    for (const oldest of this.#kept.keys()) {
      if (this.#keptBytes + bytes <= keptBytesMax) break
      this.#drop(oldest)
    }
    this.#kept.set(name, { sequence, terms, bytes })
    this.#keptBytes += bytes
  }

  #drop(name: string): void {
    this.#keptBytes -= this.#kept.get(name)?.bytes ?? 0
    this.#kept.delete(name)
  }
}

/** Undefined for a missing document, and for a write that is not stored yet. */
function sequenceAt({ source, documents }: IndexSource, primary: string): number | undefined {
  const sequence = source.get(documents, bytesOf(primary), false)?.sequence ?? -1
  return sequence < 0 ? undefined : sequence
}

/** It reads a hash only before its first pause. */
function* termsOf(
  { definition }: StoredIndex,
  attribute: Attribute,
  document: Document | undefined,
  counter: WorkCounter
): Steps<Terms> {
  yield* definition.parsing(document, counter) ?? []
  const covered = coveredBy(definition, document)
  const steps = indexedTermsInSteps(attribute, covered, counter)
  const terms = steps === undefined ? indexedTermsOf(attribute, covered) : yield* steps
  counter.spend(costOf(document) + termCost * terms.size)
  return terms
}
