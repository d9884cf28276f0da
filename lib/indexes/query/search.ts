// Search: chooses the plan of a query and runs it. There are two kinds of plans:
//
// - Reading the smallest range and sorting it. Counting the keys of the ranges gives its cost.
// - Reading in the order of the result until the limit is reached. Its cost depends on where the matches lie, which no
//   count can tell.
//
// So the second plan runs until it has cost as much as the first one would, and the first one takes over only then. A
// query therefore reads at most twice the entries of the best plan. Counting stops at a bound that grows with the
// entries read, so a query with a small limit does not count large ranges.

import type { Steps } from '../../base/source.ts'
import type { Match } from './planned.ts'
import { type Cover, Plans } from './plans.ts'
import { fetched } from './reader.ts'
import type { Candidates } from './scan.ts'
import type { Candidate, Selection } from './selection.ts'

/** Takes the matches of one plan. */
export interface Sink {
  add(match: Match): void
  /** It wants no more. */
  readonly isCut?: boolean
}

/** Why a plan has given the result. `tried` is the number of entries that were read in order before. */
export type Choice =
  | { readonly kind: 'only' }
  | { readonly kind: 'smallest' | 'ended'; readonly keys: number }
  | { readonly kind: 'sorted'; readonly cover: Cover; readonly tried: number }

const firstBound = 32
const longDocumentBytes = 512
/** For the keys of long documents. */
const rememberedMax = { keys: 32_768, keyBytes: 256 } as const
const unlimited = Number.POSITIVE_INFINITY

export class Search<Target extends Sink> {
  readonly selection: Selection
  readonly plans: Plans
  /** That of the present plan. */
  sink: Target
  /** The number of matches that the sink has got. */
  found = 0
  /** Whether those are all matches. */
  isExhausted = false
  readonly #sinkFor: (sorts: boolean) => Target
  readonly #wanted: number
  #inOrder: Candidates | undefined
  #taken = 0
  /** The keys of long documents. A range has a document once for each of its terms, and these are not read again. */
  #remembered: Set<string> | undefined

  /** A plan that takes over begins with a new sink. */
  constructor(selection: Selection, sinkFor: (sorts: boolean) => Target) {
    const { offset = 0, limit = unlimited } = selection.query
    this.selection = selection
    this.plans = new Plans(selection)
    this.sink = sinkFor(false)
    this.#sinkFor = sinkFor
    this.#wanted = limit === 0 ? 0 : offset + limit
  }

  /** Without `mayRestart`, no plan is given up, so no match is reported twice. */
  *run(mayRestart = true): Steps<Choice> {
    const { paths, inOrder } = this.plans
    if (this.#wanted === 0 && this.selection.query.wantsTotal === true) return { kind: 'only' }
    if (paths.every((path) => inOrder.includes(path))) {
      yield* this.#readInOrder(unlimited)
      return { kind: 'only' }
    }
    for (let bound = firstBound; ; bound *= 4) {
      const cover = yield* this.plans.smallest(bound)
      const keys = cover?.keys ?? bound
      if (cover !== undefined && inOrder.includes(cover.path)) {
        yield* this.#readInOrder(unlimited)
        return { kind: 'smallest', keys }
      }
      // Reading in order takes at least as many entries as are wanted, unless an intersection has fewer.
      const mayWin = inOrder.length > 1 || (inOrder.length === 1 && 2 * this.#wanted < keys)
      if (mayRestart && mayWin && (yield* this.#readInOrder(keys))) return { kind: 'ended', keys }
      if (cover === undefined) continue
      const tried = this.selection.entriesRead
      this.sink = this.#sinkFor(true)
      this.found = 0
      this.#remembered = undefined
      yield* this.#read(this.plans.candidatesOf(cover), unlimited, unlimited)
      return { kind: 'sorted', cover, tried }
    }
  }

  /** Adds the matches among a transaction's own writes, which are in no order. */
  *addOwn(keys: Iterable<string>): Steps<void> {
    for (const key of keys) {
      const match = yield* this.selection.examine({ key })
      if (match === undefined) continue
      if (this.#repeats({ key })) yield* this.#addRepeated(match)
      else this.#add(match)
    }
  }

  #readInOrder(takenMax: number): Steps<boolean> {
    this.#inOrder ??= this.plans.candidatesInOrder()
    return this.#read(this.#inOrder, this.#wanted, takenMax)
  }

  // Continues until `takenMax` candidates have been taken in all. Returns whether the result is complete.
  *#read(candidates: Candidates, wanted: number, takenMax: number): Steps<boolean> {
    const { selection } = this
    while (this.found < wanted && this.sink.isCut !== true && !this.isExhausted) {
      if (this.#taken >= takenMax) return false
      const candidate = candidates.take()
      if (candidate === undefined) {
        this.isExhausted = !(yield* candidates.fill(wanted - this.found))
        continue
      }
      this.#taken++
      if (this.#remembered?.has(candidate.key) === true || selection.reader.isOwn(candidate.key)) continue
      const match = yield* selection.examine(candidate)
      if (selection.settledBytes >= longDocumentBytes) this.#remember(candidate)
      if (match === undefined) continue
      if (this.#repeats(candidate)) yield* this.#addRepeated(match)
      else this.#add(match)
    }
    return true
  }

  #remember({ key, through, earlier }: Candidate): void {
    const mayRecur = through !== undefined && (through.term === undefined || earlier !== undefined)
    if (!mayRecur) return
    this.#remembered ??= new Set()
    if (this.#remembered.size < rememberedMax.keys && key.length <= rememberedMax.keyBytes) this.#remembered.add(key)
  }

  // Only the index of the order yields a document once for each term.
  #repeats({ through }: Candidate): boolean {
    const { query, order } = this.selection
    return query.eachTerm === true && order !== undefined && through !== order
  }

  *#addRepeated(match: Match): Steps<void> {
    const { selection } = this
    for (const one of yield* fetched(selection.reader, () => selection.repeated(match))) this.#add(one)
  }

  #add(match: Match): void {
    this.found++
    this.sink.add(match)
  }
}
