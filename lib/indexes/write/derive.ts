// Derivation: adds to an atomic write the index writes that follow from its changes of documents.
//
// 1. Only the states before and after the whole batch count, so two documents can exchange their unique keys.
// 2. `key` and `range` read before they write, so they can be repeated after a CacheMiss. After any other error, such as
//    VARVE_DUPLICATE_KEY, the caller has to undo the batch.
// 3. A term that a document keeps needs no write, even during a build, which has added it or will add it.
// 4. The puts are shrinking: the writes of the documents decide whether a full disk accepts the batch.

import { textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import { type PageRange, putFlags, type Range, type Steps } from '../../base/source.ts'
import { type Attribute, noTerms } from '../model/attribute.ts'
import { type Document, documentAt, HashDocument, type IndexSource } from '../model/document.ts'
import { isShared } from '../model/exact-terms.ts'
import { noteOrphans } from '../model/records.ts'
import type { Sink } from '../model/sink.ts'
import { contains, everything, prefixed } from '../model/spans.ts'
import {
  coveredBy,
  exactTermsAt,
  indexedTermsOf,
  isKeyedByTerm,
  type StoredIndex,
  storedKeyBytesOf,
  unknownTerms
} from '../model/stored-index.ts'
import { duplicateError, neighboursError, neighboursMax, sharedTermError } from './duplicates.ts'
import { holderOf } from './entries.ts'
import { costOf, entryCost, rangeOf, retried, termCost } from './slices.ts'

/** A planned write of an index entry: a put, or a delete if it has no value. */
interface Planned {
  readonly index: StoredIndex
  readonly term: string
  readonly value: Uint8Array | undefined
  readonly expiresAt: number | undefined
}

/** The state of the derivation for one changed key. */
interface Change {
  readonly key: string
  readonly keyBytes: Uint8Array
  readonly writes: Planned[]
  terms: number
  hasUnknownTerms: boolean
}

/** The most keys of a deleted range that are read during the write. A larger range is left to a sweep. */
const listedKeysMax = 256
const listedPagesMax = 16
/** The most rivals whose exact terms a batch remembers. */
const heldMax = 4_096
const pageLimits = { entriesMax: 64, bytesMax: 2 ** 18 }

export class Derivation {
  /** Whether a damaged hash, or a document that is too large, may have left index entries behind. */
  hasLeftOrphans = false
  readonly #indexes: readonly StoredIndex[]
  readonly #before: IndexSource
  readonly #after: IndexSource
  readonly #sink: Sink
  #isCleared = false
  /** The keys that have taken a term of a unique index in this batch, by `claimOf`. */
  #claims: Map<string, string[]> | undefined
  #held: Map<string, readonly string[]> | undefined
  /** The work of comparing the present key with its rivals in unique indexes. */
  #rivalUnits = 0

  /** The sink numbers the spaces as `after` does. REQUIRES: both sources have the same time. */
  constructor(indexes: readonly StoredIndex[], before: IndexSource, after: IndexSource, sink: Sink) {
    this.#indexes = indexes
    this.#before = before
    this.#after = after
    this.#sink = sink
  }

  /**
   * Handles a deleted range, and returns its keys, which the caller passes to `key`. Returns undefined if there are too
   * many, and leaves their index entries to a sweep. REQUIRES: `key` was not called yet.
   */
  range(range: Range): Uint8Array[] | undefined {
    if (this.#isCleared) return []
    if ((range.gte?.length ?? 0) === 0 && range.lt === undefined) {
      this.#isCleared = true
      for (const { record } of this.#indexes) this.#sink.deleteRange(this.#after.entriesOf(record.id), {})
      return []
    }
    const { source, documents } = this.#before
    const collections = this.#indexes.some(({ definition }) => definition.coversHashes)
    const keys: Uint8Array[] = []
    let rest: PageRange | undefined = { ...range, values: false, collections }
    for (let pages = 0; rest !== undefined && pages < listedPagesMax && keys.length <= listedKeysMax; pages++) {
      const page = source.page(documents, rest, pageLimits)
      for (const [key] of page.entries) keys.push(key)
      rest = page.rest
    }
    if (rest === undefined && keys.length <= listedKeysMax) return keys
    this.#noteOrphans()
    return undefined
  }

  /** Derives the index writes of a changed key, and returns the units of work. The sink keeps `keyBytes`. */
  key(keyBytes: Uint8Array): number {
    const key = textOf(keyBytes)
    if (!this.#mayCover(key)) return 1
    const before = this.#isCleared ? undefined : documentAt(this.#before, key, keyBytes)
    const after = documentAt(this.#after, key, keyBytes)
    this.#rivalUnits = 0
    const change: Change = { key, keyBytes, writes: [], terms: 0, hasUnknownTerms: false }
    for (const index of this.#indexes) {
      const old = coveredBy(index.definition, before)
      const next = coveredBy(index.definition, after)
      if (old === undefined && next === undefined) continue
      for (const attribute of index.definition.attributes) this.#compare(index, attribute, old, next, change)
    }
    for (const write of change.writes) this.#write(write, change)
    if (change.hasUnknownTerms || (before instanceof HashDocument && before.isDamaged)) {
      this.hasLeftOrphans = true
      this.#noteOrphans()
    }
    return (
      costOf(before) + costOf(after) + termCost * change.terms + entryCost * change.writes.length + this.#rivalUnits
    )
  }

  /** Derives the index writes of the whole batch, in slices. A key may be listed several times. */
  *all(keys: Iterable<Uint8Array>, ranges: Iterable<Range>, counter: WorkCounter): Steps<void> {
    const lists = [keys]
    for (const range of ranges) {
      lists.push((yield* retried(() => this.range(range))) ?? [])
      counter.spend(listedKeysMax)
      if (counter.isSliceOver) yield
    }
    const seen = new Set<string>()
    for (const list of lists) {
      for (const key of list) {
        const isNew = seen.size < seen.add(textOf(key)).size
        counter.spend(isNew ? yield* retried(() => this.key(key)) : 1)
        this.#before.source.forget()
        if (counter.isSliceOver) yield
      }
    }
  }

  #mayCover(key: string): boolean {
    for (const { definition } of this.#indexes) for (const span of definition.keys) if (contains(span, key)) return true
    return false
  }

  #noteOrphans(): void {
    for (const { record } of this.#indexes) noteOrphans(this.#sink, this.#after.system, record.id)
  }

  #compare(
    index: StoredIndex,
    attribute: Attribute,
    before: Document | undefined,
    after: Document | undefined,
    change: Change
  ): void {
    const { key, writes } = change
    const old = indexedTermsOf(attribute, before)
    const terms = after === undefined ? noTerms : attribute.termsOf(after)
    if (old === unknownTerms) change.hasUnknownTerms = true
    change.terms += old.size + terms.size
    for (const term of old)
      if (!terms.has(term) && this.#holds(index, term, key))
        writes.push({ index, term, value: undefined, expiresAt: undefined })
    if (after === undefined || terms.size === 0) return
    const expiresAt = attribute.expiryOf(after)
    const vector = attribute.vectorOf?.(after)
    const isSame =
      before !== undefined &&
      old.size > 0 &&
      attribute.expiryOf(before) === expiresAt &&
      (vector === undefined || Buffer.compare(vector, attribute.vectorOf?.(before) as Uint8Array) === 0)
    for (const term of terms) {
      // Duplicates from the time before the index may keep their term.
      if (old.has(term)) {
        const isChecked = index.definition.isUnique && !isKeyedByTerm(index) && isShared(attribute, term)
        // A long integer may have changed without its term. The put then makes a claim, which later keys see.
        const hasChanged = isChecked && this.#checkUnique(index, term, after, before)
        if (!hasChanged && (isSame || !this.#holds(index, term, key))) continue
      } else if (index.definition.isUnique) this.#checkUnique(index, term, after)
      writes.push({ index, term, value: vector ?? change.keyBytes, expiresAt })
    }
  }

  // Whether the index entry of an old term is still that of this key. A build may have given it to a duplicate.
  #holds(index: StoredIndex, term: string, key: string): boolean {
    if (!isKeyedByTerm(index)) return true
    if (this.#claims?.has(claimOf(index, term)) === true) return false
    return index.isComplete || holderOf(index, this.#before, term) === key
  }

  // Throws if another document has an index key with this term that is new in this one, and returns whether one is new.
  // It misses a document that the build has not reached, which the build reports.
  #checkUnique(index: StoredIndex, term: string, after: Document, before?: Document): boolean {
    let added: string[] | undefined
    if (before !== undefined) {
      const kept = new Set(exactTermsAt(index, before, term))
      added = exactTermsAt(index, after, term).filter((exact) => !kept.has(exact))
      if (added.length === 0) return false
    }
    let neighbours: Set<string> | undefined
    this.#visitRivals(index, term, (rival) => {
      const held = rival === after.key ? [] : this.#heldBy(rival, index, term)
      if (held.length === 0) return
      added ??= exactTermsAt(index, after, term)
      const same = added.find((exact) => held.includes(exact) || held[0] === term)
      if (same !== undefined) throw duplicateError(index.definition, same, rival, after.key)
      if (isKeyedByTerm(index)) throw sharedTermError(index.definition, held[0] as string, added[0] as string)
      neighbours ??= new Set()
      if (neighbours.add(rival).size === neighboursMax) throw neighboursError(index.definition, added[0] as string)
    })
    return true
  }

  // Returns the exact terms that a key has at a term after the batch. Many keys of a batch may have the same rivals.
  #heldBy(rival: string, index: StoredIndex, term: string): readonly string[] {
    const name = claimOf(index, term + rival)
    let held = this.#held?.get(name)
    this.#rivalUnits++
    if (held !== undefined) return held
    const document = documentAt(this.#after, rival)
    held = exactTermsAt(index, document, term)
    this.#rivalUnits += 2 * costOf(document)
    if (this.#held === undefined || this.#held.size === heldMax) this.#held = new Map()
    this.#held.set(name, held)
    return held
  }

  // Visits the keys that have taken the term in this batch, and those that had it before. There may be very many old
  // duplicates, so it reads a page only when `visit` has accepted the keys before it.
  #visitRivals(index: StoredIndex, term: string, visit: (rival: string) => void): void {
    this.#claims?.get(claimOf(index, term))?.forEach(visit)
    if (this.#isCleared) return
    if (isKeyedByTerm(index)) {
      const holder = holderOf(index, this.#before, term)
      if (holder !== undefined) visit(holder)
      return
    }
    for (let rest: PageRange | undefined = rangeOf(prefixed(term, everything)); rest !== undefined; ) {
      const page = this.#before.source.page(this.#before.entriesOf(index.record.id), rest, pageLimits)
      for (const [, holder] of page.entries) visit(textOf(holder))
      rest = page.rest
    }
  }

  #write({ index, term, value, expiresAt }: Planned, { key, keyBytes }: Change): void {
    const space = this.#after.entriesOf(index.record.id)
    const storedKey = storedKeyBytesOf(index, term, keyBytes)
    if (value === undefined) {
      this.#sink.del(space, storedKey)
      return
    }
    this.#sink.put(space, storedKey, value, expiresAt, putFlags.shrinking)
    if (!index.definition.isUnique) return
    const claim = claimOf(index, term)
    this.#claims ??= new Map()
    const keys = this.#claims.get(claim)
    if (keys === undefined) this.#claims.set(claim, [key])
    else keys.push(key)
  }
}

const claimOf = ({ record }: StoredIndex, term: string): string => `${record.id} ${term}`
