// VectorScan: compares all vectors of an attribute with that of a query, in rounds. Each round reads the next part of a
// few ranges, which read threads can do at the same time.

import { bytesOf, textOf } from '../../../base/key-text.ts'
import type { Neighbours, Range, Source, Steps } from '../../../base/source.ts'
import { prefixed, type Span } from '../../model/spans.ts'
import { bytesOfVector } from '../../model/vector.ts'
import { awaited, fetched, longWork, type QueryReader } from '../reader.ts'
import { type Best, type Run, runOf } from './best.ts'

interface Part {
  readonly run: Run
  readonly compared: number
  readonly rest: Range | undefined
}

interface Round {
  readonly parts: Part[]
  /** These never reject, because the query may end without waiting for them. */
  readonly started: Promise<[PromiseSettledResult<Neighbours>]>[]
}

const rangesMax = 4
const pageLimits = { entriesMax: 32, bytesMax: 256 * 2 ** 10 }
const oneKey = { entriesMax: 1, bytesMax: 1 }

export class VectorScan {
  /** Of the index entries. */
  readonly span: Span
  compared = 0
  readonly #best: Best
  readonly #reader: QueryReader
  readonly #source: Source
  readonly #space: number
  #ranges: Range[]
  /** Threads read it while the caller tests the candidates of the round before. */
  #ahead: Round | undefined

  constructor(best: Best) {
    const { reader, keys } = best.selection
    const { index, attribute } = best.nearest
    this.span = attribute.prefix === '' ? keys : prefixed(attribute.prefix, keys)
    const { start, end } = this.span
    this.#best = best
    this.#reader = reader
    this.#source = reader.source.source
    this.#space = reader.source.entriesOf(index.record.id)
    this.#ranges = [{ gte: bytesOf(start), ...(end !== undefined && { lt: bytesOf(end) }) }]
  }

  get isAtEnd(): boolean {
    return this.#ranges.length === 0
  }

  /** Returns the candidates of the next round. The first has one range, because it lacks a bound for the distance. */
  *next(): Steps<Run[]> {
    const { parts, started } = this.#ahead ?? (yield* this.#begin())
    for (const [outcome] of started.length > 0 ? yield* awaited(Promise.all(started)) : []) {
      if (outcome.status === 'rejected') throw outcome.reason
      parts.push(this.#partOf(outcome.value))
    }
    const isFirst = this.compared === 0
    for (const { compared } of parts) this.compared += compared
    this.#ranges = parts.flatMap(({ rest }) => rest ?? [])
    const usesThreads = started.length > 0 && !this.isAtEnd
    if (usesThreads) yield* this.#divide()
    this.#ahead = usesThreads && !isFirst ? yield* this.#begin() : undefined
    return parts.map(({ run }) => run)
  }

  *#begin(): Steps<Round> {
    const { metric, nearest, distanceMax } = this.#best
    const around = { metric, vector: bytesOfVector(nearest.vector), distanceMax }
    const round: Round = { parts: [], started: [] }
    for (const range of this.#ranges) {
      const onThread = yield* fetched(this.#reader, () => this.#source.nearest?.(this.#space, range, around))
      if (onThread === undefined) round.parts.push(yield* this.#readPage(range, distanceMax))
      else round.started.push(Promise.allSettled([onThread]))
    }
    return round
  }

  #partOf({ count, distanceAt, keyAt, compared, rest }: Neighbours): Part {
    const { length } = this.#best.nearest.attribute.prefix
    return { run: { count, distanceAt, candidateAt: (i) => ({ key: keyAt(i).slice(length) }) }, compared, rest }
  }

  *#readPage(range: Range, distanceMax: number): Steps<Part> {
    const { length } = this.#best.nearest.attribute.prefix
    const { entries, rest } = yield* fetched(this.#reader, () => this.#source.page(this.#space, range, pageLimits))
    // Threads can scan only a snapshot.
    if (rest !== undefined && this.compared === 0) yield longWork
    const near = entries
      .map(([key, value]) => ({ key: textOf(key).slice(length), distance: this.#best.distanceTo(value) }))
      .filter(({ distance }) => distance <= distanceMax)
    if (this.#reader.spend(8 + 2 * entries.length)) yield
    return { run: runOf(near, (item) => item), compared: entries.length, rest }
  }

  // The halves may be far from equal. Then one ends soon, and a later round divides again.
  *#divide(): Steps<void> {
    for (let tries = rangesMax - this.#ranges.length; tries > 0; tries--) {
      const range = this.#ranges.shift() as Range
      const [first, last] = [yield* this.#outerKey(range, false), yield* this.#outerKey(range, true)]
      const middle = first && last && keyBetween(first, last)
      if (middle === undefined) this.#ranges.push(range)
      else this.#ranges.push({ ...range, lt: middle }, { ...range, gte: middle })
    }
  }

  *#outerKey(range: Range, reverse: boolean): Steps<Buffer | undefined> {
    const keys = { ...range, reverse, values: false }
    return (yield* fetched(this.#reader, () => this.#source.page(this.#space, keys, oneKey))).entries[0]?.[0]
  }
}

/** A key above `first` and not above `last`; undefined if they are equal. */
function keyBetween(first: Buffer, last: Buffer): Buffer | undefined {
  const at = last.findIndex((byte, i) => byte !== first[i])
  if (at < 0) return undefined
  const middle = Buffer.from(last.subarray(0, at + 1))
  middle[at] = Math.ceil(((first[at] ?? 0) + (last[at] as number)) / 2)
  return middle
}
