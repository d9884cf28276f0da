// DocumentBuild: adds the index entries of one document for a build (build.ts), over several steps if that takes long.
//
// The stored position of the build stays before the document until all its entries are written. Writes maintain the
// index meanwhile, so the finished attributes stay right if the document changes. The present one begins again.

import type { WorkCounter } from '../../base/slices.ts'
import { CacheMiss, type Steps } from '../../base/source.ts'
import { termsInSteps } from '../model/attribute.ts'
import { isRefusal } from '../model/definition.ts'
import { type Document, documentAt, type IndexSource } from '../model/document.ts'
import { type StoredIndex, storedKeyBytesOf } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import type { IndexEntry } from './entries.ts'
import { DocumentCounter, entryUnitsOf, stepUnits } from './slices.ts'

/** What a document needs of the present step of its build. */
export interface StepContext {
  readonly index: StoredIndex
  readonly at: IndexSource
  readonly counter: WorkCounter
  /** Returns false to end the document. It may throw a CacheMiss, and then has no effect. */
  add(entry: IndexEntry, key: string): boolean
  onRefusal(error: Error): void
  /** Is called for a document without terms. It may throw a CacheMiss. */
  onLeftOut(document: Document): void
}

/** A document whose entries the steps so far have written in part. */
export interface Unfinished {
  readonly build: DocumentBuild
}

/** An attribute that had to begin again so often is done without a pause, so that frequent writes cannot stop a build. */
const restartsMax = 2

export class DocumentBuild {
  readonly #key: string
  readonly #keyBytes: Buffer
  #step: StepContext
  readonly #counter: DocumentCounter
  /** Undefined if it has to be read again. A hash reads its fields through the source of one step. */
  #document: Document | undefined
  /** The sequence of the document in the last step; undefined if it is not known. */
  #sequence: number | undefined
  /** The result of the last step. An earlier one is of no use: if a caller has it, the writes since then were lost. */
  #unfinished: Unfinished | undefined
  /** The position of the present attribute, and the rest of the work. */
  #position = 0
  #steps: Steps<void> | undefined
  #restarts = 0

  constructor(document: Document, keyBytes: Buffer, step: StepContext) {
    this.#key = document.key
    this.#keyBytes = keyBytes
    this.#document = document
    this.#step = step
    this.#counter = new DocumentCounter(step.counter, stepUnits)
  }

  /** Returns the build of a document if this step can continue it. It may throw a CacheMiss. */
  static resumed(unfinished: Unfinished | undefined, key: string, step: StepContext): DocumentBuild | undefined {
    const build = unfinished?.build
    if (build === undefined || build.#unfinished !== unfinished || build.#key !== key) return undefined
    if (build.#step.index.record.id !== step.index.record.id) return undefined
    const sequence = build.#sequenceIn(step.at)
    if (sequence === undefined || sequence !== build.#sequence) {
      if (build.#steps !== undefined) build.#restarts++
      build.#document = build.#steps = undefined
    } else if (build.#document?.kind === 'hash') build.#document = undefined
    build.#sequence = sequence
    build.#step = step
    build.#counter.begin(step.counter)
    return build
  }

  /** Does the work of one step. Returns undefined at the end of the document. A CacheMiss means that it has done nothing. */
  advance(): Unfinished | undefined {
    const before = this.#unfinished
    this.#unfinished = undefined
    this.#steps ??= this.#addAll()
    let next = this.#steps.next()
    while (next.done !== true && next.value === undefined && this.#restarts >= restartsMax) next = this.#steps.next()
    if (next.done === true) return undefined
    if (next.value instanceof CacheMiss && this.#counter.units === 0) {
      this.#unfinished = before
      throw next.value
    }
    try {
      if (before === undefined) this.#sequence = this.#sequenceIn(this.#step.at)
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
    }
    this.#unfinished = { build: this }
    return this.#unfinished
  }

  /** A write that is not stored yet has no sequence. */
  #sequenceIn({ source, documents }: IndexSource): number | undefined {
    const sequence = source.get(documents, this.#keyBytes, false)?.sequence ?? -1
    return sequence < 0 ? undefined : sequence
  }

  *#addAll(): Steps<void> {
    const { definition } = this.#step.index
    const counter = this.#counter
    for (let attribute = definition.attributes[this.#position]; attribute !== undefined;) {
      let terms: Terms
      let value: Uint8Array
      let expiresAt: number | undefined
      try {
        this.#document ??= documentAt(this.#step.at, this.#key, this.#keyBytes)
        const document = this.#document
        const parsing = definition.parsing(document, counter)
        if (parsing !== undefined) yield* parsing
        if (document === undefined || !definition.covers(document)) return
        const computing = termsInSteps(attribute, document, counter)
        // A hash has to be read before the first pause.
        expiresAt = attribute.expiryOf(document)
        terms = computing === undefined ? attribute.termsOf(document) : yield* computing
        if (terms.size === 0) this.#step.onLeftOut(document)
        value = (terms.size > 0 && attribute.vectorOf?.(document)) || this.#keyBytes
      } catch (error) {
        if (isRefusal(error)) return this.#step.onRefusal(error)
        if (!(error instanceof CacheMiss)) throw error
        yield error
        continue
      }
      for (const term of terms) {
        const entry = { term, key: storedKeyBytesOf(this.#step.index, term, this.#keyBytes), value, expiresAt }
        let added = this.#add(entry)
        for (; added instanceof CacheMiss; added = this.#add(entry)) yield added
        if (!added) return
        counter.spend(entryUnitsOf(entry.key, value))
        if (counter.isSliceOver) yield
      }
      this.#restarts = 0
      attribute = definition.attributes[++this.#position]
      if (attribute !== undefined && counter.isSliceOver) yield
    }
  }

  #add(entry: IndexEntry): boolean | CacheMiss {
    try {
      return this.#step.add(entry, this.#key)
    } catch (error) {
      if (error instanceof CacheMiss) return error
      throw error
    }
  }
}
