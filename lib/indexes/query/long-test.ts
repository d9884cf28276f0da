// LongTest: lets the test of one document pause. The test is a synchronous function (selection.ts) that asks for the
// verdicts of its conditions. If one cannot be given within the slice, a Pause is thrown. The caller takes its steps, and
// repeats the test, which then finds that verdict and the earlier ones.

import type { WorkCounter } from '../../base/slices.ts'
import type { CacheMiss, Steps } from '../../base/source.ts'
import { type Attribute, longUnits, noTerms } from '../model/attribute.ts'
import type { Document } from '../model/document.ts'
import { indexedTermsInSteps, unknownTerms } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import { retried } from '../write/slices.ts'
import type { Condition, Test } from './query.ts'
import type { QueryReader } from './reader.ts'

export class Pause {
  readonly steps: Steps<void>

  constructor(steps: Steps<void>) {
    this.steps = steps
  }
}

/** The terms of further attributes replace those that are kept, once there are this many. */
const keptTermsMax = 20_000

export class LongTest implements WorkCounter {
  isSliceOver = false
  readonly #reader: QueryReader
  readonly #document: Document
  readonly #verdicts = new Map<object, unknown>()
  readonly #terms = new Map<Attribute, Terms>()
  #keptTerms = 0

  constructor(reader: QueryReader, document: Document) {
    this.#reader = reader
    this.#document = document
  }

  spend(units: number): void {
    this.isSliceOver = this.#reader.spend(units)
  }

  /** Returns the verdict about `of`. `decide` gives it once, when `termsOf` has the terms of the condition. */
  verdictOn<Verdict>(of: object, condition: Condition, decide: () => Verdict): Verdict {
    return this.#verdictOf(of, () => this.#decide(condition, decide))
  }

  /** REQUIRES: it is called by the `decide` of the condition. */
  termsOf({ attribute }: Condition): Terms {
    return this.#terms.get(attribute) as Terms
  }

  passes(test: Test): boolean {
    return this.#verdictOf(test, () => this.#passes(test))
  }

  #verdictOf<Verdict>(of: object, begin: () => Steps<Verdict>): Verdict {
    if (this.#verdicts.has(of)) return this.#verdicts.get(of) as Verdict
    const steps = begin()
    const first = steps.next()
    if (first.done !== true) throw new Pause(this.#finish(of, first.value, steps))
    this.#verdicts.set(of, first.value)
    return first.value
  }

  *#finish(of: object, awaited: CacheMiss | Promise<unknown> | undefined, steps: Steps<unknown>): Steps<void> {
    yield awaited
    this.#verdicts.set(of, yield* steps)
  }

  *#passes(test: Test): Steps<boolean> {
    const document = this.#document
    const steps = yield* retried(() => test.testInSteps?.(document, this))
    const passes = yield* steps ?? retried(() => test.test(document))
    this.spend(steps === undefined ? 1 + Math.min(longUnits, document.size >>> 6) : 1)
    if (this.isSliceOver) yield
    return passes
  }

  *#decide<Verdict>(condition: Condition, decide: () => Verdict): Steps<Verdict> {
    const terms = this.#terms.get(condition.attribute) ?? (yield* this.#load(condition))
    const verdict = yield* retried(decide)
    this.spend(condition.term === undefined ? 1 + (terms.size >>> 4) : 1)
    if (this.isSliceOver) yield
    return verdict
  }

  *#load(condition: Condition): Steps<Terms> {
    const { index, attribute } = condition
    const document = this.#document
    if (this.#keptTerms > keptTermsMax) {
      this.#terms.clear()
      this.#keptTerms = 0
    }
    const isSliced = index.definition.keysOf === undefined && index.definition.covers(document)
    const steps = isSliced ? yield* retried(() => indexedTermsInSteps(attribute, document, this)) : undefined
    let terms = steps && (yield* steps)
    // The reader decides what follows from a refusal.
    if (terms === undefined || terms === unknownTerms || terms === noTerms) {
      terms = yield* retried(() => this.#reader.termsOf(document, condition))
      this.spend(terms.size)
    }
    this.#terms.set(attribute, terms)
    this.#keptTerms += terms.size
    if (this.isSliceOver) yield
    return terms
  }
}
