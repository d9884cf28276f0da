// Checks whether a history is linearizable: each operation must take effect at one moment between its call and its
// return, with the replies of a sequential object. The algorithm is the search of Wing and Gong with the memoization of
// Lowe.
//
// - A history is linearizable if the history of each key is, so keys are checked one by one.
// - An operation without a reply may take effect at any moment after its call, or never. The search succeeds when all
//   operations with a reply are placed. The others are used only where nothing else fits, as few as possible; among
//   equal ones, the one that was called first.
// - Visited states are stored exactly (placed operations and object state), not only as a hash, so a collision costs
//   time but never gives a wrong answer. A state is skipped if the same state was visited before with a subset of its
//   used operations without a reply.
//
// Times only order calls and returns. A call and a return at the same time count as concurrent, so the checker never
// reports a violation wrongly.
import type { Model } from './models.ts'
import { hashText } from './random.ts'

export interface HistoryOperation<Call, Reply> {
  readonly key: string
  readonly call: Call
  readonly calledAt: number
  /** Undefined if no reply arrived: the operation may or may not have taken effect. */
  readonly returned?: { readonly at: number; readonly reply: Reply }
}

export type Verdict<Call, Reply> =
  | { readonly verdict: 'linearizable'; readonly steps: number }
  /**
   * `operations` are all operations of the key in the order of their calls. `placed` is the highest number of
   * operations with a reply that the search could order.
   */
  | {
      readonly verdict: 'illegal' | 'undecided'
      readonly steps: number
      readonly key: string
      readonly operations: readonly HistoryOperation<Call, Reply>[]
      readonly placed: number
    }

const stepsMaxDefault = 2_000_000

/**
 * Checks a history key by key. The verdict is `undecided` if the search of one key takes more than `stepsMax` steps.
 */
export function checkHistory<State, Call, Reply>(
  model: Model<State, Call, Reply>,
  history: readonly HistoryOperation<Call, Reply>[],
  stepsMax = stepsMaxDefault
): Verdict<Call, Reply> {
  const byKey = new Map<string, HistoryOperation<Call, Reply>[]>()
  for (const operation of history) {
    const part = byKey.get(operation.key)
    if (part === undefined) byKey.set(operation.key, [operation])
    else part.push(operation)
  }
  let steps = 0
  for (const [key, operations] of byKey) {
    operations.sort((a, b) => a.calledAt - b.calledAt)
    const search = new Search(model, withoutIrrelevant(model, operations), stepsMax)
    const verdict = search.run()
    steps += search.steps
    if (verdict !== 'linearizable') return { verdict, steps, key, operations, placed: search.placedMost }
  }
  return { verdict: 'linearizable', steps }
}

function withoutIrrelevant<State, Call, Reply>(
  model: Model<State, Call, Reply>,
  operations: readonly HistoryOperation<Call, Reply>[]
): readonly HistoryOperation<Call, Reply>[] {
  if (model.isIrrelevant === undefined) return operations
  const replies = operations.flatMap(({ returned }) => returned?.reply ?? [])
  const isIrrelevant = model.isIrrelevant(replies)
  return operations.filter(({ call, returned }) => returned !== undefined || !isIrrelevant(call))
}

// The call or the return of an operation that has a reply. Events form a doubly linked list in the order of time, so
// that placing an operation removes its two events in constant time, and undoing it restores them.
interface Event {
  readonly operation: number
  /** For a call, the event of its return; undefined for a return. */
  readonly end: Event | undefined
  /** Position among all calls and returns. */
  readonly order: number
  previous: Link | undefined
  next: Event | undefined
}

interface Link {
  next: Event | undefined
}

/** An operation without a reply. */
interface Lost {
  readonly operation: number
  readonly order: number
  /** Index of the previous operation without a reply that has the same call; -1 if there is none. */
  readonly twin: number
}

/** The state of the search, except for the operations with a reply, which the linked list holds. */
interface SearchState<State> {
  readonly state: State
  /** Bit set of the operations without a reply that were used. */
  readonly used: Int32Array
}

interface Tried {
  /** Bit set of the operations with a reply that are placed. */
  readonly placed: Int32Array
  readonly state: number | string
  readonly used: Int32Array
}

class Search<State, Call, Reply> {
  readonly #model: Model<State, Call, Reply>
  readonly #operations: readonly HistoryOperation<Call, Reply>[]
  readonly #stepsMax: number
  readonly #head: Link
  readonly #lost: readonly Lost[]
  readonly #placed: Int32Array
  readonly #tried = new Map<number, Tried[]>()
  #hash = 0
  #placedCount = 0
  steps = 0
  placedMost = 0

  constructor(
    model: Model<State, Call, Reply>,
    operations: readonly HistoryOperation<Call, Reply>[],
    stepsMax: number
  ) {
    this.#model = model
    this.#operations = operations
    this.#stepsMax = stepsMax
    const { head, lost } = orderOf(operations)
    this.#head = head
    this.#lost = lost
    this.#placed = new Int32Array((operations.length + 31) >>> 5)
  }

  // Searches depth-first over the operations with a reply. A key can have more of them than the call stack has frames.
  run(): 'linearizable' | 'illegal' | 'undecided' {
    const start = { state: this.#model.initial, used: new Int32Array((this.#lost.length + 31) >>> 5) }
    const stack = [this.#successorsOf(start)]
    while (this.#head.next !== undefined) {
      const next = stack.at(-1)?.next()
      if (next === undefined) return this.steps >= this.#stepsMax ? 'undecided' : 'illegal'
      if (next.done) stack.pop()
      else stack.push(this.#successorsOf(next.value))
    }
    return 'linearizable'
  }

  // Between two operations with a reply, the search is breadth-first over those without.
  *#successorsOf(start: SearchState<State>): Generator<SearchState<State>> {
    let frontier = [start]
    while (frontier.length > 0) {
      const next: SearchState<State>[] = []
      for (const searchState of frontier) {
        yield* this.#placeNext(searchState)
        this.#useLost(searchState, next)
        if (this.steps >= this.#stepsMax) return
      }
      frontier = next
    }
  }

  // Yields each way to place one more operation with a reply, and undoes it when it is resumed. Only calls before the
  // next return are candidates: later calls come after that return.
  *#placeNext({ state, used }: SearchState<State>): Generator<SearchState<State>> {
    for (let event = this.#head.next; event?.end !== undefined; event = event.next) {
      this.steps++
      const after = this.#step(state, event.operation)
      if (after === undefined) continue
      this.#place(event, event.end)
      const searchState = { state: after, used }
      if (!this.#isTried(searchState)) yield searchState
      this.#unplace(event, event.end)
    }
  }

  // Adds to `found` the states that are reached by using one more operation without a reply.
  #useLost({ state, used }: SearchState<State>, found: SearchState<State>[]): void {
    const end = this.#firstReturn()
    for (const [at, { operation, order, twin }] of this.#lost.entries()) {
      if (order > end) break
      if (has(used, at) || (twin >= 0 && !has(used, twin))) continue
      this.steps++
      const after = this.#step(state, operation)
      if (after === undefined) continue
      const searchState = { state: after, used: used.slice() }
      toggle(searchState.used, at)
      if (!this.#isTried(searchState)) found.push(searchState)
    }
  }

  #step(state: State, operation: number): State | undefined {
    const found = this.#operations[operation]
    return found && this.#model.step(state, found.call, found.returned?.reply)
  }

  #firstReturn(): number {
    let event = this.#head.next
    while (event?.end !== undefined) event = event.next
    return event?.order ?? Number.POSITIVE_INFINITY
  }

  #place(event: Event, end: Event): void {
    unlink(event)
    unlink(end)
    this.#toggle(event)
    this.#placedCount++
    this.placedMost = Math.max(this.placedMost, this.#placedCount)
  }

  #unplace(event: Event, end: Event): void {
    relink(end)
    relink(event)
    this.#toggle(event)
    this.#placedCount--
  }

  #toggle({ operation }: Event): void {
    toggle(this.#placed, operation)
    this.#hash ^= scatter(operation)
  }

  // Records this state. Returns true if an equal state with a subset of the used operations was visited before.
  #isTried({ state, used }: SearchState<State>): boolean {
    const identity = this.#model.identify(state)
    const hash = this.#hash ^ (typeof identity === 'number' ? scatter(identity | 0) : hashText(identity))
    const same = this.#tried.get(hash)
    if (same !== undefined) {
      for (const tried of same) {
        if (tried.state === identity && equal(tried.placed, this.#placed) && within(tried.used, used)) return true
      }
    }
    const here = { placed: this.#placed.slice(), state: identity, used }
    if (same === undefined) this.#tried.set(hash, [here])
    else same.push(here)
    return false
  }
}

function orderOf<Call, Reply>(
  operations: readonly HistoryOperation<Call, Reply>[]
): { readonly head: Link; readonly lost: readonly Lost[] } {
  const moments: { readonly at: number; readonly isReturn: boolean; readonly operation: number }[] = []
  for (const [operation, { calledAt, returned }] of operations.entries()) {
    moments.push({ at: calledAt, isReturn: false, operation })
    if (returned !== undefined) moments.push({ at: returned.at, isReturn: true, operation })
  }
  moments.sort((a, b) => a.at - b.at || Number(a.isReturn) - Number(b.isReturn))
  const head: Link = { next: undefined }
  const lost: Lost[] = []
  const twins = new Map<string, number>()
  const ends = new Map<number, Event>()
  const events: Event[] = []
  // Backwards, so that the return of a call is known when the call is reached.
  for (const [order, { isReturn, operation }] of [...moments.entries()].reverse()) {
    const end = ends.get(operation)
    if (!isReturn && end === undefined) continue
    const event: Event = { operation, end: isReturn ? undefined : end, order, previous: undefined, next: undefined }
    if (isReturn) ends.set(operation, event)
    events.push(event)
  }
  let last = head
  for (const event of events.reverse()) {
    last.next = event
    event.previous = last
    last = event
  }
  for (const [order, { isReturn, operation }] of moments.entries()) {
    if (isReturn || ends.has(operation)) continue
    const same = JSON.stringify(operations[operation]?.call)
    lost.push({ operation, order, twin: twins.get(same) ?? -1 })
    twins.set(same, lost.length - 1)
  }
  return { head, lost }
}

function unlink({ previous, next }: Event): void {
  if (previous !== undefined) previous.next = next
  if (next !== undefined) next.previous = previous
}

function relink(event: Event): void {
  if (event.previous !== undefined) event.previous.next = event
  if (event.next !== undefined) event.next.previous = event
}

function has(set: Int32Array, at: number): boolean {
  return ((set[at >>> 5] ?? 0) & (1 << (at & 31))) !== 0
}

function toggle(set: Int32Array, at: number): void {
  set[at >>> 5] = (set[at >>> 5] ?? 0) ^ (1 << (at & 31))
}

function equal(a: Int32Array, b: Int32Array): boolean {
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

function within(some: Int32Array, all: Int32Array): boolean {
  for (let i = 0; i < some.length; i++) if (((some[i] ?? 0) & ~(all[i] ?? 0)) !== 0) return false
  return true
}

function scatter(value: number): number {
  let mixed = Math.imul(value + 0x9e3779b9, 0x85ebca6b)
  mixed ^= mixed >>> 13
  mixed = Math.imul(mixed, 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
