// RangeSweep: removes the index entries of one deleted range. A snapshot from before the delete shows its documents, so the
// work depends only on what was deleted. Its steps have the rules of the steps of a build (build.ts).

import { noop } from '../../base/empty.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Attribute } from '../model/attribute.ts'
import type { IndexSource } from '../model/document.ts'
import type { Sink } from '../model/sink.ts'
import { contains, type Span } from '../model/spans.ts'
import { isKeyedByTerm, mayInclude, type StoredIndex, storedKeyBytesOf, unknownTerms } from '../model/stored-index.ts'
import { asNeighbour, holderOf } from './entries.ts'
import { costOf, entryCost, passStep, rangeOf } from './slices.ts'
import { SweptTerms } from './swept-terms.ts'

/** The most ranges of one index that wait with their snapshots. A pass over the whole index replaces more of them. */
export const rangesMax = 4_096
const termsMin = 16

export interface RangeStep {
  /** The state before the delete, and the latest one. */
  readonly before: IndexSource
  readonly at: IndexSource
  readonly sink: Sink
  readonly counter: WorkCounter
}

export interface RangeEvents {
  /** @see SweepPace.noteSwept */
  onDocument(units: number): void
  /** A document is damaged or too large for this heap, so only a sweep of the whole index can find its entries. */
  onUnknownTerms(): void
}

/** How far the work on a document has come: the position of the attribute, its old terms, and how many of them are done. */
interface Progress {
  readonly primary: string
  readonly attribute: number
  readonly terms?: readonly string[]
  readonly done: number
}

export class RangeSweep {
  readonly #index: StoredIndex
  readonly #events: RangeEvents
  readonly #oldTerms = new SweptTerms()
  /** The terms of the documents that were written again since. */
  readonly #presentTerms = new SweptTerms()
  /** Set if a step has ended within a long document. */
  #unfinished: Progress | undefined

  constructor(index: StoredIndex, events: RangeEvents) {
    this.#index = index
    this.#events = events
  }

  /** Sweeps the first documents of the span. Returns the key for the next step; undefined at the end. */
  step(span: Span, step: RangeStep): string | undefined {
    let hasPaused = false
    const visit = (primary: string, keyBytes: Buffer): boolean => {
      if (!this.#index.definition.keys.some((covered) => contains(covered, primary))) {
        this.#events.onDocument(costOf(undefined))
        step.counter.spend(1)
        return true
      }
      const resumed = this.#unfinished?.primary === primary ? this.#unfinished : { primary, attribute: 0, done: 0 }
      // After a CacheMiss this is not reached, and the next step repeats the deletes, which does no harm.
      this.#unfinished = this.#advance(resumed, keyBytes, step)
      hasPaused = this.#unfinished !== undefined
      if (!hasPaused) this.#events.onDocument(this.#oldTerms.lastCost)
      return !hasPaused
    }
    const { source, documents } = step.before
    const range = { ...rangeOf(span), values: false, collections: this.#index.definition.coversHashes }
    const next = passStep({ source, space: documents, range, visit }, step.counter)
    return hasPaused ? this.#unfinished?.primary : next
  }

  /** Returns undefined at the end of the document. */
  #advance(from: Progress, keyBytes: Buffer, step: RangeStep): Progress | undefined {
    const index = this.#index
    const { attributes } = index.definition
    const { primary } = from
    const { before, at, counter } = step
    for (
      let { attribute, terms, done } = from;
      attribute < attributes.length;
      attribute++, terms = undefined, done = 0
    ) {
      const place = { primary, term: (attributes[attribute] as Attribute).prefix }
      if (terms === undefined) {
        const old = this.#oldTerms.beside(index, before, place, counter, noop)
        if (old === undefined) return { primary, attribute, done }
        if (old === unknownTerms || this.#oldTerms.hasReadDamaged) this.#events.onUnknownTerms()
        terms = [...old]
      }
      const kept = this.#presentTerms.beside(index, at, place, counter, noop)
      if (kept === undefined) return { primary, attribute, terms, done }
      // A step does some terms even if its time is over, because it may have spent that on the rewritten document.
      for (const first = done; done < terms.length; done++) {
        if (done >= first + termsMin && counter.isSliceOver) return { primary, attribute, terms, done }
        const term = terms[done] as string
        if (!mayInclude(kept, term)) this.#remove(term, primary, keyBytes, step)
        counter.spend(entryCost)
      }
    }
    return undefined
  }

  #remove(term: string, primary: string, keyBytes: Buffer, { at, sink }: RangeStep): void {
    const index = this.#index
    const neighbour = asNeighbour(index, at, term, primary)
    // Another document may have taken the term of a unique index.
    if (neighbour !== undefined || !isKeyedByTerm(index, term) || holderOf(index, at, term) === primary)
      sink.del(at.entriesOf(index.record.id), neighbour ?? storedKeyBytesOf(index, term, keyBytes))
  }
}
