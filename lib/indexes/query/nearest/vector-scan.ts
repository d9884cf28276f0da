// VectorScan: compares all vectors of an attribute with that of a query. It divides them into a few ranges, and read
// threads scan one part of each at a time. It takes the parts in the order of their starts, so the speed of the threads
// does not change the course of a query.

import { bytesOf, textOf } from '../../../base/key-text.ts'
import type { Neighbours, Range, Source, Steps } from '../../../base/source.ts'
import { prefixed, type Span } from '../../model/spans.ts'
import { bytesOfVector } from '../../model/vector.ts'
import { awaited, fetched, longWork, type QueryReader } from '../reader.ts'
import { type Run, runOf, type TopK } from './top-k.ts'

interface Part {
  readonly run: Run
  readonly compared: number
  readonly rest: Range | undefined
}

const rangesMax = 4
/** The most runs that `next` returns. With more of them, the caller tests fewer documents that nearer ones replace. */
const runsMax = 16
const pageLimits = { entriesMax: 32, bytesMax: 256 * 2 ** 10 }
const oneKey = { entriesMax: 1, bytesMax: 1 }

export class VectorScan {
  /** The range of the index entries to scan. */
  readonly span: Span
  compared = 0
  readonly #topK: TopK
  readonly #reader: QueryReader
  readonly #source: Source
  readonly #space: number
  /** The unread ranges for which no scan is running. */
  readonly #ranges: Range[]
  /** The running scans. They never reject, because the query may end without waiting for them. */
  readonly #started: Promise<[PromiseSettledResult<Neighbours>]>[] = []

  constructor(topK: TopK) {
    const { reader, keys } = topK.selection
    const { index, attribute } = topK.nearest
    this.span = attribute.prefix === '' ? keys : prefixed(attribute.prefix, keys)
    const { start, end } = this.span
    this.#topK = topK
    this.#reader = reader
    this.#source = reader.source.source
    this.#space = reader.source.entriesOf(index.record.id)
    this.#ranges = [{ gte: bytesOf(start), ...(end !== undefined && { lt: bytesOf(end) }) }]
  }

  get isAtEnd(): boolean {
    return this.#ranges.length + this.#started.length === 0
  }

  /**
   * Returns the candidates of the next parts. Threads go on while the caller tests them. Only the first part comes alone,
   * because its matches bound the distance for the others.
   */
  *next(): Steps<Run[]> {
    const isFirst = this.compared === 0
    const runs: Run[] = []
    yield* this.#start(runs)
    while (this.#started.length > 0 && runs.length < runsMax) {
      const [outcome] = yield* awaited(this.#started.shift() as Promise<[PromiseSettledResult<Neighbours>]>)
      if (outcome.status === 'rejected') throw outcome.reason
      this.#take(this.#partOf(outcome.value), runs)
      yield* this.#divide()
      if (!isFirst) yield* this.#start(runs)
    }
    return runs
  }

  /** Starts the next part of each range. One that no thread can scan is read at once, and added to `runs`. */
  *#start(runs: Run[]): Steps<void> {
    const { metric, nearest, distanceMax } = this.#topK
    const around = { metric, vector: bytesOfVector(nearest.vector), distanceMax }
    for (const range of this.#ranges.splice(0)) {
      const onThread = yield* fetched(this.#reader, () => this.#source.nearest?.(this.#space, range, around))
      if (onThread === undefined) this.#take(yield* this.#readPage(range, distanceMax), runs)
      else this.#started.push(Promise.allSettled([onThread]))
    }
  }

  #take({ run, compared, rest }: Part, runs: Run[]): void {
    runs.push(run)
    this.compared += compared
    if (rest !== undefined) this.#ranges.push(rest)
  }

  #partOf({ count, distanceAt, keyAt, compared, rest }: Neighbours): Part {
    const { length } = this.#topK.nearest.attribute.prefix
    return { run: { count, distanceAt, candidateAt: (i) => ({ key: keyAt(i).slice(length) }) }, compared, rest }
  }

  *#readPage(range: Range, distanceMax: number): Steps<Part> {
    const { length } = this.#topK.nearest.attribute.prefix
    const { entries, rest } = yield* fetched(this.#reader, () => this.#source.page(this.#space, range, pageLimits))
    // Threads can scan only a snapshot.
    if (rest !== undefined && this.compared === 0) yield longWork
    const near = entries
      .map(([key, value]) => ({ key: textOf(key).slice(length), distance: this.#topK.distanceTo(value) }))
      .filter(({ distance }) => distance <= distanceMax)
    if (this.#reader.spend(8 + 2 * entries.length)) yield
    return { run: runOf(near, (item) => item), compared: entries.length, rest }
  }

  // Splits ranges until there are `rangesMax`. If the halves are unequal, one ends soon, and another range is split.
  *#divide(): Steps<void> {
    if (this.#ranges.length === 0) return
    for (let tries = rangesMax - this.#ranges.length - this.#started.length; tries > 0; tries--) {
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

/** Returns a key above `first` and not above `last`; undefined if they are equal. */
function keyBetween(first: Buffer, last: Buffer): Buffer | undefined {
  const at = last.findIndex((byte, i) => byte !== first[i])
  if (at < 0) return undefined
  const middle = Buffer.from(last.subarray(0, at + 1))
  middle[at] = Math.ceil(((first[at] ?? 0) + (last[at] as number)) / 2)
  return middle
}
