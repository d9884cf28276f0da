// Waiters: the calls and commands that wait for a write of a collection. The library and a server that shares its database
// have one instance. A write marks the wait queues of its key as ready, and whoever builds the next part of a batch
// serves them.
//
//   waiting ─ found something in a batch ─▶ served ─ the batch is stored ─▶ ended
//      ▲ │                                    │ it is rolled back or refused
//      │ └─ needs the disk or much time ──▶ separate ◀┘
//      └──────────── found nothing ───────────┴─ found something, or failed ─▶ ended
//
// 1. A wait queue is served from its start, until a waiter finds nothing.
// 2. A waiter that is served or runs separately cannot be ended from outside. So what it has taken always reaches its
//    owner.
// 3. A waiter that runs separately keeps its nodes, and those behind it wait.
import { contains, type Range, type Source } from '../../base/source.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { type QueueNode, type WaitQueue, WaitQueues } from './wait-queues.ts'

/** What a waiter waits for, and how it runs. An answer is never undefined. */
export interface Wait<Answer> {
  /** The name of the space. `regroup` has to follow a change. */
  space(): string
  /** They must not change. */
  readonly keys: readonly Buffer[]
  /** The name of its wait queue at each key. Waiters that can take each other's node have the same name. */
  readonly queues: readonly string[]
  /** Whether it also has to run when a key is deleted or gets a string. */
  readonly needsKey: boolean
  /** False if it takes nothing away from others. It then does not hold up its wait queues while it runs separately. */
  readonly takes: boolean
  /** The numbers of its space and of the parts of collections in the workspace of `attempt`. */
  readonly numbers: SpaceNumbers
  /** Runs for a key that was written. Undefined: it has found nothing. After an exception it runs separately. */
  attempt(workspace: Workspace, key: Buffer, work: Work): Answer | undefined
  /** Runs as a call of its own. Resolves to undefined if it has found nothing. */
  runSeparately(key: Buffer): Promise<Answer | undefined>
  /** The batch that has served it has failed. Returns undefined if that has certainly written nothing. */
  failed(error: unknown): WaitOutcome<Answer> | undefined
  /** Has to make sure that `serve` is called soon. */
  plan(): void
}

export interface SpaceNumbers {
  readonly heads: number
  readonly subEntries: number
}

/** In units of about a microsecond. */
export interface Work {
  units: number
}

export type WaitOutcome<Answer> = { readonly answer: Answer } | { readonly error: unknown }

export interface Waiter<Answer> {
  readonly result: Promise<Answer>
  /** Ends the wait, and returns true. If it is being served, the outcome counts only in case that it finds nothing. */
  end(outcome: WaitOutcome<Answer>): boolean
}

/** A batch that is being built. Its workspace has to be told `written` or `failed`. */
export interface OpenBatch {
  readonly workspace: Workspace
  /** Undefined if it cannot write into the space. */
  numbersOf(space: string): SpaceNumbers | undefined
}

interface Entry {
  readonly wait: Wait<unknown>
  readonly number: number
  readonly settle: (outcome: WaitOutcome<unknown>) => void
  state: 'waiting' | 'served' | 'separate' | 'ended'
  nodes: QueueNode<Entry>[]
  /** The outcome of an `end` that came while it was not waiting. */
  late: WaitOutcome<unknown> | undefined
}

/** The work of an attempt besides its reads and writes, with the delivery of its answer. */
const attemptUnits = 40

export class Waiters {
  readonly #queues = new WaitQueues<Entry>()
  readonly #entries = new Set<Entry>()
  readonly #ready = new Set<WaitQueue<Entry>>()
  readonly #separate = new Set<Promise<void>>()
  #numbers = 0
  #needingKey = 0
  #separateStarts = 0

  get count(): number {
    return this.#entries.size
  }

  /** Whether `serve` has something to do. */
  get isReady(): boolean {
    return this.#ready.size > 0
  }

  /** Whether `written` has to be told of deletes and of strings, too. */
  get needsAllWrites(): boolean {
    return this.#needingKey > 0
  }

  /** How often a waiter that takes something has begun to run separately. */
  get separateStarts(): number {
    return this.#separateStarts
  }

  /** Resolves when the present runs of that kind have ended; undefined if there are none. */
  get separate(): Promise<unknown> | undefined {
    return this.#separate.size === 0 ? undefined : Promise.all(this.#separate)
  }

  /** `isInOrder`: it has just found nothing, on a state with all writes that `written` was told of. */
  add<Answer>(wait: Wait<Answer>, isInOrder: boolean): Waiter<Answer> {
    let settle: Entry['settle'] = () => {}
    const result = new Promise<Answer>((resolve, reject) => {
      settle = (outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome.answer as Answer))
    })
    const entry: Entry = { wait, number: this.#numbers++, settle, state: 'waiting', nodes: [], late: undefined }
    this.#entries.add(entry)
    if (wait.needsKey) this.#needingKey++
    this.#link(entry)
    if (!isInOrder) this.#wake(entry)
    const end = (outcome: WaitOutcome<Answer>): boolean => {
      entry.late ??= outcome
      if (entry.state !== 'waiting') return false
      this.#finish(entry, outcome)
      return true
    }
    return { result, end }
  }

  /** Whether the wait queue is about to be served. A new call then has to wait in it, even if the key has elements. */
  isBusy(space: string, key: Uint8Array, name: string): boolean {
    if (this.#ready.size === 0 && this.#separate.size === 0) return false
    const queue = this.#queues.find(space, key)?.queues.get(name)
    return queue !== undefined && (this.#ready.has(queue) || queue.first?.waiter.state === 'separate')
  }

  /** @see WaitQueues.mayHave */
  mayHave(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#queues.mayHave(bytes, start, end)
  }

  /** Marks the wait queues of a key as ready. The caller has to make sure that `serve` is called. */
  written(isSpace: (space: string) => boolean, key: Uint8Array): void {
    const candidates = this.#queues.candidates(key)
    if (candidates === undefined) return
    for (const at of candidates)
      if (isSpace(at.space) && at.key.equals(key)) for (const queue of at.queues.values()) this.#ready.add(queue)
  }

  /** `written` for all keys in a range. */
  rangeWritten(isSpace: (space: string) => boolean, range: Range): void {
    for (const at of this.#queues.keys())
      if (isSpace(at.space) && contains(range, at.key)) for (const queue of at.queues.values()) this.#ready.add(queue)
  }

  /** Moves the waiters whose space has changed to its wait queues, and marks these as ready. */
  regroup(): void {
    const spaceOf = ({ nodes }: Entry) => nodes[0]?.queue.at.space
    if (![...this.#entries].some((entry) => entry.nodes.length > 0 && spaceOf(entry) !== entry.wait.space())) return
    const linked = [...this.#entries].filter(({ nodes }) => nodes.length > 0)
    for (const entry of linked) this.#unlink(entry)
    for (const entry of linked) this.#link(entry)
    for (const entry of linked) this.#wake(entry)
  }

  /** Serves ready wait queues until about so much work is done, and returns the work. */
  serve(batch: OpenBatch, unitsMax: number): number {
    const work = { units: 0 }
    for (const queue of this.#ready) {
      for (let entry = queue.first?.waiter; entry?.state === 'waiting'; entry = queue.first?.waiter) {
        if (work.units >= unitsMax) {
          entry.wait.plan()
          return work.units
        }
        work.units += attemptUnits + entry.nodes.length
        if (!this.#attempt(entry, queue, batch, work)) break
      }
      this.#ready.delete(queue)
    }
    return work.units
  }

  /** Returns whether the waiter has left the state `waiting`. */
  #attempt(entry: Entry, { at: { space, key } }: WaitQueue<Entry>, batch: OpenBatch, work: Work): boolean {
    const { wait } = entry
    const { workspace } = batch
    try {
      const numbers = batch.numbersOf(space)
      if (numbers === undefined) throw otherSpace
      const inBatch = (number: number): number =>
        number === wait.numbers.subEntries ? numbers.subEntries : numbers.heads
      const own = new Workspace(renumbered(workspace, inBatch))
      const answer = wait.attempt(own, key, work)
      if (answer === undefined) return entry.state !== 'waiting'
      workspace.absorb(own, inBatch)
      entry.state = 'served'
      this.#unlink(entry)
      workspace.afterWrite(
        () => this.#finish(entry, { answer }),
        (error) => this.#takeBack(entry, key, error)
      )
      // It may have added to another key.
      for (const write of own.writes)
        if (write.type === 'put' && write.space !== wait.numbers.subEntries)
          this.written((name) => name === space, write.key)
    } catch {
      // The run reports the error, if it is one.
      if (entry.state === 'waiting') this.#runSeparately(entry, key)
    }
    return true
  }

  #takeBack(entry: Entry, key: Buffer, error: unknown): void {
    const outcome = (error === undefined ? undefined : entry.wait.failed(error)) ?? entry.late
    if (outcome === undefined) this.#runSeparately(entry, key)
    else this.#finish(entry, outcome)
  }

  #runSeparately(entry: Entry, key: Buffer): void {
    const { wait } = entry
    entry.state = 'separate'
    if (!wait.takes) this.#unlink(entry)
    else if (entry.nodes.length === 0) this.#link(entry)
    const ended = (outcome: WaitOutcome<unknown> | undefined): void => {
      this.#separate.delete(running)
      if (entry.nodes.length === 0) this.#link(entry)
      this.#wake(entry)
      if (outcome === undefined) entry.state = 'waiting'
      else this.#finish(entry, outcome)
    }
    // It must not begin while a batch is being built.
    const running: Promise<void> = Promise.resolve(key)
      .then((ready) => (entry.late === undefined ? wait.runSeparately(ready) : undefined))
      .then(
        (answer) => ended(answer === undefined ? entry.late : { answer }),
        (error: unknown) => ended({ error })
      )
    if (!wait.takes) return
    this.#separate.add(running)
    this.#separateStarts++
  }

  #finish(entry: Entry, outcome: WaitOutcome<unknown>): void {
    entry.state = 'ended'
    this.#unlink(entry)
    this.#entries.delete(entry)
    if (entry.wait.needsKey) this.#needingKey--
    entry.settle(outcome)
  }

  #wake({ nodes, wait }: Entry): void {
    for (const { queue } of nodes) this.#ready.add(queue)
    wait.plan()
  }

  #link(entry: Entry): void {
    const { keys, queues } = entry.wait
    const space = entry.wait.space()
    entry.nodes = keys.map((key, i) => this.#queues.add(entry, space, key, queues[i] as string))
  }

  #unlink(entry: Entry): void {
    for (const node of entry.nodes) {
      this.#queues.remove(node)
      if (node.queue.first === undefined) this.#ready.delete(node.queue)
    }
    entry.nodes = []
  }
}

const otherSpace = new Error('The batch cannot write into the space of the waiter.')

const renumbered = (source: Source, numberOf: (space: number) => number): Source => ({
  nowMs: source.nowMs,
  original: source,
  get: (space, key, wantsValue) => source.get(numberOf(space), key, wantsValue),
  page: (space, range, limits) => source.page(numberOf(space), range, limits),
  prefetch: (space, keys) => source.prefetch(numberOf(space), keys),
  forget: () => source.forget()
})
