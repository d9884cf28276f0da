// How long work on an index is divided into steps and slices.

import { bytesOf, textOf } from '../../base/key-text.ts'
import { SliceCounter, type WorkCounter } from '../../base/slices.ts'
import { CacheMiss, type PageRange, type Range, type Source, type Steps } from '../../base/source.ts'
import type { Document } from '../model/document.ts'
import type { Span } from '../model/spans.ts'

/** The work of one step of a build or sweep. */
export const stepUnits = 2_000

export const stepCounter = (): WorkCounter => new SliceCounter(stepUnits)

/** The work of reading and parsing a document. */
export const costOf = (document: Document | undefined): number => 6 + ((document?.size ?? 0) >>> 6)
export const termCost = 1
/** The work of reading or writing an index entry. */
export const entryCost = 4

/** The work of writing an index entry. */
export const entryUnitsOf = (key: Uint8Array, value: Uint8Array | undefined): number =>
  entryCost + ((key.length + (value?.length ?? 0)) >>> 8)

/** Counts the work on one document as a part of other work. It pauses only after some work, so most documents never do. */
export class DocumentCounter implements WorkCounter {
  units = 0
  #whole: WorkCounter
  readonly #unitsMin: number

  constructor(whole: WorkCounter, unitsMin: number) {
    this.#whole = whole
    this.#unitsMin = unitsMin
  }

  get isSliceOver(): boolean {
    return this.units >= this.#unitsMin && this.#whole.isSliceOver
  }

  spend(units: number): void {
    this.units += units
    this.#whole.spend(units)
  }

  /** Continues in another step. */
  begin(whole: WorkCounter): void {
    this.#whole = whole
    this.units = 0
  }
}

export const rangeOf = ({ start, end }: Span): PageRange =>
  end === undefined ? { gte: bytesOf(start) } : { gte: bytesOf(start), lt: bytesOf(end) }

export const spanOf = ({ gte, lt }: Range): Span => ({
  start: gte === undefined ? '' : textOf(gte),
  end: lt && textOf(lt)
})

export interface Pass<Result = unknown> {
  readonly source: Source
  readonly space: number
  readonly range: PageRange
  /** Is called for each entry. If its result is false, the pass ends. */
  visit(key: string, keyBytes: Buffer, value: Buffer): Result
}

const limits = { entriesMax: 64, bytesMax: 2 ** 18 }
const pageCost = 40

/**
 * Visits entries until the slice is over, and returns the key at which the next step begins; undefined at the end. A
 * CacheMiss ends the step, and is thrown only if the step has done nothing. So a visit has to read before it has any
 * effect.
 */
export function passStep({ source, space, range, visit }: Pass, counter: WorkCounter): string | undefined {
  let next: string | undefined
  try {
    for (let rest = range; ;) {
      const page = source.page(space, rest, limits)
      for (const [keyBytes, value] of page.entries) {
        const key = textOf(keyBytes)
        const goesOn = visit(key, keyBytes, value) !== false
        next = `${key}\0`
        if (!goesOn || counter.isSliceOver) return next
      }
      if (page.rest === undefined) return undefined
      rest = page.rest
      next = textOf(rest.gte as Uint8Array)
      counter.spend(pageCost)
      if (counter.isSliceOver) return next
    }
  } catch (error) {
    if (error instanceof CacheMiss && next !== undefined) return next
    throw error
  }
}

/** Repeats a read after each CacheMiss. */
export function* retried<Result>(read: () => Result): Steps<Result> {
  for (;;) {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      yield error
    }
  }
}

/** Visits all entries, in slices. A visit that reads returns its steps. REQUIRES: the source is a snapshot. */
export function* wholePass(
  { source, space, range, visit }: Pass<Steps<unknown> | undefined>,
  counter: WorkCounter
): Steps<void> {
  for (let rest: PageRange | undefined = range; rest !== undefined;) {
    const asked: PageRange = rest
    const page = yield* retried(() => source.page(space, asked, limits))
    for (const [key, value] of page.entries) {
      const steps = visit(textOf(key), key, value)
      if (steps !== undefined && (yield* steps) === false) return
      source.forget()
      if (counter.isSliceOver) yield
    }
    rest = page.rest
    counter.spend(pageCost)
    if (counter.isSliceOver) yield
  }
}
