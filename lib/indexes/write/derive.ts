// Derivation: adds to an atomic write the index writes that follow from its changes of documents.
//
// 1. Only the states before and after the whole batch count, so two documents can exchange their unique keys.
// 2. `range` reads before it writes, so it can be repeated after a CacheMiss. After any other error, such as
//    VARVE_DUPLICATE_KEY, and if it abandons `keyInSteps`, the caller has to undo the batch.
// 3. A term that a document keeps needs no write, even during a build, which has added it or will add it.
// 4. The puts are shrinking: the writes of the documents decide whether a full disk accepts the batch.
// 5. It holds the terms of one attribute at a time, and passes each write to the sink at once.

import { checkHeap, heapCosts } from '../../base/heap.ts'
import { textOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import type { WorkCounter } from '../../base/slices.ts'
import { CacheMiss, type PageRange, putFlags, type Range, type Steps } from '../../base/source.ts'
import { type Attribute, noTerms, termsInSteps } from '../model/attribute.ts'
import { type Document, documentAt, HashDocument, type IndexSource } from '../model/document.ts'
import { isShared } from '../model/exact-terms.ts'
import { noteNeighbours, noteOrphans, storedRecordOf } from '../model/records.ts'
import type { Sink } from '../model/sink.ts'
import { contains, everything, prefixed } from '../model/spans.ts'
import {
  allowsNeighbours,
  coveredBy,
  exactTermsAt,
  indexedTermsInSteps,
  indexedTermsOf,
  isKeyedByTerm,
  neighbourKeyOf,
  type StoredIndex,
  storedKeyBytesOf,
  unknownTerms
} from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import { duplicateError, longNeighbourError, neighboursError, neighboursMax } from './duplicates.ts'
import { asNeighbour, holderOf } from './entries.ts'
import { checkFits } from './misfits.ts'
import { costOf, DocumentCounter, entryUnitsOf, rangeOf, retried, termCost } from './slices.ts'

/** The state of the derivation for one changed key. */
interface Change {
  readonly key: string
  readonly keyBytes: Uint8Array
  readonly counter: WorkCounter
  /** The index that is being updated, its position, and the documents as far as it covers them. */
  index: StoredIndex
  at: number
  before: Document | undefined
  after: Document | undefined
  hasUnknownTerms: boolean
}

/** The terms of one attribute before and after a change, and what the new index entries have besides. */
interface Difference {
  readonly attribute: Attribute
  readonly old: Terms
  readonly terms: Terms
  readonly value: Uint8Array
  readonly expiresAt: number | undefined
  /** Whether the entries of the terms that stay need no write. */
  readonly isSame: boolean
}

/** The most keys of a deleted range that are read during the write. A larger range is left to a sweep. */
const listedKeysMax = 256
const listedPagesMax = 16
/** A document with less work is derived without a pause, so that a server needs no sliced execution for it. */
const unpausedUnitsMax = 10_000
/** The most rivals whose exact terms a batch remembers. */
const heldMax = 4_096
const noKeys: ReadonlySet<string> = new Set()
const pageLimits = { entriesMax: 64, bytesMax: 2 ** 18 }

/** A delete of such a range clears the indexes too, and needs no sweep. */
export const isEverything = ({ gte, lt }: Range): boolean => (gte?.length ?? 0) === 0 && lt === undefined

export class Derivation {
  /** Whether a damaged hash, or a document that is too large, may have left index entries behind. */
  hasLeftOrphans = false
  /** Whether the writes only move or restore stored documents, which keep their misfits (misfits.ts). */
  acceptsMisfits = false
  /** @see SweepPace.noteWritten */
  onWritten: ((units: number) => void) | undefined
  /** The ranges that `all` has left to a sweep. */
  readonly leftRanges: Range[] = []
  readonly #indexes: readonly StoredIndex[]
  readonly #before: IndexSource
  readonly #after: IndexSource
  readonly #sink: Sink
  #isCleared = false
  /** Whether an index may have neighbours, by its id. */
  #withNeighbours: Map<number, boolean> | undefined
  /** For the position of each unique index, the keys that have taken a term in this batch. Neighbours claim the term and 00. */
  readonly #claims: (Map<string, string[]> | undefined)[] = []
  #claimedBytes = 0
  #held: Map<string, readonly string[]> | undefined

  /** The sink numbers the spaces as `after` does. REQUIRES: both sources have the same time. */
  constructor(indexes: readonly StoredIndex[], before: IndexSource, after: IndexSource, sink: Sink) {
    this.#indexes = indexes
    this.#before = before
    this.#after = after
    this.#sink = sink
  }

  /**
   * Handles a deleted range, and returns its keys, which the caller passes to `keyInSteps`. Returns undefined if there are too
   * many, and leaves their index entries to a sweep. REQUIRES: `keyInSteps` was not called yet.
   */
  range(range: Range): Uint8Array[] | undefined {
    if (this.#isCleared) return []
    if (isEverything(range)) {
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

  /** Derives the index writes of a changed key. The sink keeps `keyBytes`. */
  *keyInSteps(keyBytes: Uint8Array, whole: WorkCounter, mayPause = true): Steps<void> {
    const key = textOf(keyBytes)
    if (!this.#mayCover(key)) {
      this.onWritten?.(costOf(undefined) * this.#indexes.length)
      return whole.spend(1)
    }
    let before: Document | undefined
    let after: Document | undefined
    for (;;) {
      try {
        before ??= this.#isCleared ? undefined : documentAt(this.#before, key, keyBytes)
        after = documentAt(this.#after, key, keyBytes)
        break
      } catch (error) {
        yield missOf(error)
      }
    }
    const counter = new DocumentCounter(whole, unpausedUnitsMax)
    const first = this.#indexes[0] as StoredIndex
    const change: Change = { key, keyBytes, counter, index: first, at: 0, before, after, hasUnknownTerms: false }
    for (let i = 0; i < this.#indexes.length; i++) {
      change.index = this.#indexes[i] as StoredIndex
      change.at = i
      const { definition } = change.index
      const parsingOld = mayPause ? definition.parsing(before, counter) : undefined
      if (parsingOld !== undefined) yield* parsingOld
      const parsing = mayPause ? definition.parsing(after, counter) : undefined
      if (parsing !== undefined) yield* parsing
      change.before = coveredBy(definition, before)
      change.after = coveredBy(definition, after)
      if (change.before === undefined && change.after === undefined) continue
      for (let at = 0; at < definition.attributes.length; at++) {
        const rest = this.#update(definition.attributes[at] as Attribute, change)
        if (rest !== undefined) yield* rest
        if (counter.isSliceOver) yield
      }
    }
    if (change.hasUnknownTerms || (before instanceof HashDocument && before.isDamaged)) {
      this.hasLeftOrphans = true
      this.#noteOrphans()
    }
    counter.spend(costOf(before) + costOf(after))
    if (after !== undefined) this.onWritten?.(costOf(after) * this.#indexes.length)
  }

  /**
   * Derives the index writes of the whole batch, in slices. A key may be listed several times. `unstoredIn` returns the keys
   * of a range that a snapshot would lack. Its sweep cannot find them, so their index entries are removed here.
   */
  *all(
    keys: Iterable<Uint8Array>,
    ranges: Iterable<Range>,
    unstoredIn: (range: Range) => Uint8Array[],
    counter: WorkCounter
  ): Steps<void> {
    const lists = [keys]
    for (const range of ranges) {
      const listed = yield* retried(() => this.range(range))
      if (listed === undefined) this.leftRanges.push(range)
      lists.push(listed ?? (yield* retried(() => unstoredIn(range))))
      counter.spend(listedKeysMax)
      if (counter.isSliceOver) yield
    }
    const seen = new Set<string>()
    for (const list of lists) {
      for (const key of list) {
        const isNew = seen.size < seen.add(textOf(key)).size
        if (isNew) yield* this.keyInSteps(key, counter)
        else counter.spend(1)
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

  /** Updates the entries of an attribute. If that takes long or needs the disk, it returns the steps that do it. */
  #update(attribute: Attribute, change: Change): Steps<void> | undefined {
    const { before, after, counter } = change
    let difference: Difference
    try {
      const oldSteps = indexedTermsInSteps(attribute, before, counter)
      const steps = after && termsInSteps(attribute, after, counter)
      if (oldSteps !== undefined || steps !== undefined) return this.#updateLong(attribute, change, oldSteps, steps)
      const old = indexedTermsOf(attribute, before)
      difference = differenceOf(attribute, change, old, after === undefined ? noTerms : attribute.termsOf(after))
      if (attribute.vector !== undefined && after !== undefined && !this.acceptsMisfits)
        checkFits(change.index.definition, before, after, difference.terms.size > 0)
    } catch (error) {
      return this.#updateAfter(missOf(error), attribute, change)
    }
    const { old, terms } = difference
    // The writes of a unique index read. After a CacheMiss a whole pass is repeated, so it may have only one term.
    const mayRepeat = !change.index.definition.isUnique || (old.size <= 1 && terms.size <= 1)
    const isLong = (old.size + terms.size) * (64 + change.key.length) > 2 ** 18
    if (isLong || !mayRepeat) return this.#writeAll(difference, change)
    let pass = 0
    try {
      for (const term of old) this.#remove(term, difference, change)
      pass++
      for (const term of terms) this.#add(term, difference, change)
    } catch (error) {
      return following(missOf(error), this.#writeAll(difference, change, pass))
    }
    return undefined
  }

  *#updateAfter(miss: CacheMiss, attribute: Attribute, change: Change): Steps<void> {
    yield miss
    yield* this.#update(attribute, change) ?? []
  }

  *#updateLong(
    attribute: Attribute,
    change: Change,
    oldSteps: Steps<Terms> | undefined,
    steps: Steps<Terms> | undefined
  ): Steps<void> {
    const { before, after } = change
    const old = oldSteps === undefined ? indexedTermsOf(attribute, before) : yield* oldSteps
    const terms = steps === undefined ? after && attribute.termsOf(after) : yield* steps
    yield* this.#writeAll(differenceOf(attribute, change, old, terms ?? noTerms), change)
  }

  /** Pass 0 removes the old terms, and pass 1 adds the new ones. */
  *#writeAll(difference: Difference, change: Change, firstPass = 0): Steps<void> {
    for (let pass = firstPass; pass < 2; pass++) {
      const isOld = pass === 0
      for (const term of isOld ? difference.old : difference.terms) {
        for (;;) {
          try {
            if (isOld) this.#remove(term, difference, change)
            else this.#add(term, difference, change)
            break
          } catch (error) {
            yield missOf(error)
          }
        }
        if (change.counter.isSliceOver) yield
      }
    }
  }

  #remove(term: string, { terms }: Difference, change: Change): void {
    const { index, counter } = change
    counter.spend(termCost)
    const storedKey = terms.has(term) ? undefined : this.#oldKeyOf(term, change)
    if (storedKey === undefined) return
    this.#sink.del(this.#after.entriesOf(index.record.id), storedKey)
    counter.spend(entryUnitsOf(storedKey, undefined))
  }

  #add(term: string, { attribute, old, value, expiresAt, isSame }: Difference, change: Change): void {
    const { index, key, keyBytes, counter } = change
    const isUnique = index.definition.isUniqueTerm(term)
    counter.spend(termCost)
    let storedKey: Buffer | undefined
    // Duplicates from the time before the index may keep their term.
    if (old.has(term)) {
      // A long integer may have changed without its term. The put then makes a claim, which later keys see.
      if (isUnique && (isKeyedByTerm(index) ? this.#mayHaveNeighbours(index, term) : isShared(attribute, term)))
        storedKey = this.#checkedKeyOf(term, change, change.before)
      if (!isSame) storedKey ??= this.#oldKeyOf(term, change)
    } else storedKey = isUnique ? this.#checkedKeyOf(term, change) : storedKeyBytesOf(index, term, keyBytes)
    if (storedKey === undefined) return
    this.#sink.put(this.#after.entriesOf(index.record.id), storedKey, value, expiresAt, putFlags.shrinking)
    counter.spend(entryUnitsOf(storedKey, value))
    if (!isUnique) return
    const claim = isKeyedByTerm(index) && storedKey.length > term.length ? `${term}\0` : term
    const claims = this.#claims[change.at] ?? new Map<string, string[]>()
    this.#claims[change.at] = claims
    const keys = claims.get(claim)
    if (keys === undefined) claims.set(claim, [key])
    else keys.push(key)
    this.#claimedBytes += heapCosts.write + term.length
    if (claims.size % 64 === 0) checkHeap('write', this.#claimedBytes, claims.size * heapCosts.mapEntry)
  }

  #mayHaveNeighbours(index: StoredIndex, term: string): boolean {
    if (!allowsNeighbours(index, term)) return false
    const { id } = index.record
    this.#withNeighbours ??= new Map()
    const may = this.#withNeighbours.get(id) ?? storedRecordOf(this.#before, id)?.neighbours === true
    this.#withNeighbours.set(id, may)
    return may
  }

  #asNeighbour(term: string, { index, key }: Change): Buffer | undefined {
    if (this.#isCleared || !this.#mayHaveNeighbours(index, term)) return undefined
    return asNeighbour(index, this.#before, term, key)
  }

  // Returns the key of an old term's index entry; undefined if this batch or a build has given that to another document.
  #oldKeyOf(term: string, change: Change): Buffer | undefined {
    const { index, key, keyBytes } = change
    if (isKeyedByTerm(index, term)) {
      const neighbour = this.#asNeighbour(term, change)
      if (neighbour !== undefined) return neighbour
      if (this.#claims[change.at]?.has(term) === true) return undefined
      if (!index.isComplete && holderOf(index, this.#before, term) !== key) return undefined
    }
    return storedKeyBytesOf(index, term, keyBytes)
  }

  // Returns the key for the index entry of a term, after `#checkUnique`; undefined if no index key with the term is new.
  #checkedKeyOf(term: string, change: Change, before?: Document): Buffer | undefined {
    const { index, key, keyBytes } = change
    const neighbours = this.#checkUnique(term, change, before)
    if (neighbours === undefined) return undefined
    // A document keeps the entry that it has as a neighbour, also if that is an orphan. So it never has two for a term.
    const kept = this.#asNeighbour(term, change)
    if (kept !== undefined) return kept
    if (neighbours.size === 0 || !isKeyedByTerm(index)) return storedKeyBytesOf(index, term, keyBytes)
    const claimant = this.#claims[change.at]?.get(term)?.at(-1)
    const holder = claimant ?? (this.#isCleared ? undefined : holderOf(index, this.#before, term))
    if (holder === undefined || !neighbours.has(holder)) return storedKeyBytesOf(index, term, keyBytes)
    if (term.length + key.length >= keyBytesMax) throw longNeighbourError(index.definition, key)
    if (!this.#mayHaveNeighbours(index, term)) {
      const record = storedRecordOf(this.#before, index.record.id) ?? index.record
      noteNeighbours(this.#sink, this.#after.system, record)
      this.#withNeighbours?.set(record.id, true)
    }
    return neighbourKeyOf(term, key)
  }

  // Throws if another document has an index key with this term that is new in this one. Returns the other documents with
  // the term; undefined if no index key is new. It misses a document that the build has not reached, which that reports.
  #checkUnique(term: string, change: Change, before?: Document): ReadonlySet<string> | undefined {
    const { index, counter } = change
    const after = change.after as Document
    let added: string[] | undefined
    if (before !== undefined) {
      const kept = new Set(exactTermsAt(index, before, term))
      added = exactTermsAt(index, after, term).filter((exact) => !kept.has(exact))
      if (added.length === 0) return undefined
    }
    let neighbours: Set<string> | undefined
    this.#visitRivals(change, term, (rival) => {
      const held = rival === after.key ? [] : this.#heldBy(rival, index, term, counter)
      if (held.length === 0) return
      added ??= exactTermsAt(index, after, term)
      const same = added.find((exact) => held.includes(exact) || held[0] === term)
      if (same !== undefined) throw duplicateError(index.definition, same, rival, after.key)
      neighbours ??= new Set()
      if (neighbours.add(rival).size === neighboursMax) throw neighboursError(index.definition, added[0] as string)
    })
    return neighbours ?? noKeys
  }

  // Returns the exact terms that a key has at a term after the batch. Many keys of a batch may have the same rivals.
  #heldBy(rival: string, index: StoredIndex, term: string, counter: WorkCounter): readonly string[] {
    const name = `${index.record.id} ${term}${rival}`
    let held = this.#held?.get(name)
    counter.spend(1)
    if (held !== undefined) return held
    const document = documentAt(this.#after, rival)
    held = exactTermsAt(index, document, term)
    counter.spend(2 * costOf(document))
    if (this.#held === undefined || this.#held.size === heldMax) this.#held = new Map()
    this.#held.set(name, held)
    return held
  }

  // Visits the keys that have taken the term in this batch, and those that had it before. There may be very many old
  // duplicates, so it reads a page only when `visit` has accepted the keys before it.
  #visitRivals({ index, at }: Change, term: string, visit: (rival: string) => void): void {
    this.#claims[at]?.get(term)?.forEach(visit)
    if (isKeyedByTerm(index)) this.#claims[at]?.get(`${term}\0`)?.forEach(visit)
    if (this.#isCleared) return
    if (isKeyedByTerm(index) && !this.#mayHaveNeighbours(index, term)) {
      const holder = holderOf(index, this.#before, term)
      if (holder !== undefined) visit(holder)
      return
    }
    for (let rest: PageRange | undefined = rangeOf(prefixed(term, everything)); rest !== undefined;) {
      const page = this.#before.source.page(this.#before.entriesOf(index.record.id), rest, pageLimits)
      for (const [, holder] of page.entries) visit(textOf(holder))
      rest = page.rest
    }
  }
}

/** Throws any error but a CacheMiss. */
function missOf(error: unknown): CacheMiss {
  if (error instanceof CacheMiss) return error
  throw error
}

function* following(miss: CacheMiss, steps: Steps<void>): Steps<void> {
  yield miss
  yield* steps
}

function differenceOf(attribute: Attribute, change: Change, old: Terms, terms: Terms): Difference {
  const { before, after, keyBytes } = change
  if (old === unknownTerms) change.hasUnknownTerms = true
  if (after === undefined || terms.size === 0)
    return { attribute, old, terms, value: keyBytes, expiresAt: undefined, isSame: false }
  const expiresAt = attribute.expiryOf(after)
  const vector = attribute.vectorOf?.(after)
  const isSame =
    before !== undefined &&
    old.size > 0 &&
    attribute.expiryOf(before) === expiresAt &&
    (vector === undefined || Buffer.compare(vector, attribute.vectorOf?.(before) as Uint8Array) === 0)
  return { attribute, old, terms, value: vector ?? keyBytes, expiresAt, isSame }
}
