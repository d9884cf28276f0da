// Waiters: the calls and commands that wait for an element of a collection, such as BLPOP. The library (calls/waits.ts)
// and a server on the same database (server/core/services/waits.ts) share one instance, and so one order.
//
// A waiter is in a wait queue at each of its keys. A write of a key marks its queues as *ready*. The code that builds a
// batch then *serves* them: it runs the request of each waiter again, and adds the writes to that batch. So a push and
// the pop that it allows are usually stored together. A waiter that cannot run within the batch runs *separately*, as
// an ordinary request.
//
//   from       event                                          to
//   waiting    it finds something within a batch              served
//   waiting    it needs the disk or much time, or throws      separate
//   waiting    `end`: a timeout, signal or lost connection    ended
//   served     the batch is stored, or `failed` ends it       ended
//   served     the batch is rolled back or refused            separate
//   separate   it finds nothing                               waiting
//   separate   it finds something, or fails                   ended
//
// 1. A queue is served from its front, until a waiter finds nothing.
// 2. `end` does not interrupt a waiter that is served or separate, because an element that it has popped would be lost.
// 3. A separate waiter that takes elements stays in its queues, so the waiters behind it cannot overtake it.

import { contains } from '../../base/key-ranges.ts'
import type { Range, Source } from '../../base/source.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { type QueueNode, type WaitQueue, WaitQueues } from './wait-queues.ts'

/** What a waiter waits for, and how it runs. An answer is never undefined. */
export interface Wait<Answer> {
  /** The name of the space of its keys. If that changes, as by SWAPDB, `rebuildQueues` has to be called. */
  space(): string
  /** The bytes are not copied, and must not change. */
  readonly keys: readonly Buffer[]
  /** The name of its queue at each key. Waiters that wait for the same thing use the same name. */
  readonly queues: readonly string[]
  /** Whether it also runs when a key is deleted or overwritten by a string. A consumer of a group has to fail then. */
  readonly needsKey: boolean
  /** False if it only reads, like XREAD. It then does not hold up its queues while it runs separately. */
  readonly takes: boolean
  /** The numbers by which `attempt` addresses the spaces of its workspace. */
  readonly numbers: SpaceNumbers
  /**
   * Runs the request synchronously for a key that was written, and adds its cost to `work`. Returns undefined if it
   * finds nothing. If it throws, the waiter runs separately.
   */
  attempt(workspace: Workspace, key: Buffer, work: Work): Answer | undefined
  /** Runs it as an ordinary request, which may wait for the disk. Resolves to undefined if it finds nothing. */
  runSeparately(key: Buffer): Promise<Answer | undefined>
  /**
   * Is called if the batch that served it has failed. Returns how the wait ends, or undefined to try again, which is
   * safe only if the batch has certainly written nothing.
   */
  failed(error: unknown): WaitOutcome<Answer> | undefined
  /** Has to make sure that `serve` is called soon. */
  plan(): void
}

/**
 * The numbers that a workspace has for the space of a head and for the system space. The library uses the ids of
 * spaces, and a server the indexes of its databases. They are translated, so a batch of either can serve a waiter of
 * the other.
 */
export interface SpaceNumbers {
  readonly heads: number
  readonly subkeys: number
}

/** In units of about a microsecond. */
export interface Work {
  units: number
}

export type WaitOutcome<Answer> = { readonly answer: Answer } | { readonly error: unknown }

export interface Waiter<Answer> {
  readonly result: Promise<Answer>
  /**
   * Ends the wait with this outcome, and returns true. If the waiter is served or separate, it returns false, and the
   * outcome applies only if the waiter gets nothing.
   */
  end(outcome: WaitOutcome<Answer>): boolean
}

/**
 * A batch that is being built. Its builder has to call `written` or `failed` of the workspace, which answers the
 * waiters.
 */
export interface OpenBatch {
  readonly workspace: Workspace
  /** Undefined if it cannot write into the space. */
  numbersOf(space: string): SpaceNumbers | undefined
}

interface Entry {
  readonly wait: Wait<unknown>
  /** Its order of arrival. */
  readonly number: number
  readonly settle: (outcome: WaitOutcome<unknown>) => void
  state: 'waiting' | 'served' | 'separate' | 'ended'
  /** Its position in the queue of each key; empty while it is in no queue. */
  nodes: QueueNode<Entry>[]
  /** The outcome of an `end` that came while it was not waiting. */
  late: WaitOutcome<unknown> | undefined
}

/** The work of an attempt besides its reads and writes, with the delivery of its answer. */
const attemptUnits = 120

export class Waiters {
  readonly #queues = new WaitQueues<Entry>()
  readonly #entries = new Set<Entry>()
  readonly #ready = new Set<WaitQueue<Entry>>()
  /** The running requests of the separate waiters that take elements. */
  readonly #separate = new Set<Promise<void>>()
  #numbers = 0
  #needingKey = 0
  #separateStarts = 0

  get count(): number {
    return this.#entries.size
  }

  /** @see WaitQueues.keyCounts */
  get keyCounts(): { readonly all: number; readonly needed: number } {
    return this.#queues.keyCounts
  }

  /** Whether `serve` has something to do. */
  get isReady(): boolean {
    return this.#ready.size > 0
  }

  /** Whether `written` has to be told of deletes and of strings, too. */
  get needsAllWrites(): boolean {
    return this.#needingKey > 0
  }

  /** Counts the starts of separate waiters that take elements. A caller compares it before and after `serve`. */
  get separateStarts(): number {
    return this.#separateStarts
  }

  /**
   * Resolves when the separate waiters that take elements have finished their requests; undefined if none is running.
   */
  get separate(): Promise<unknown> | undefined {
    return this.#separate.size === 0 ? undefined : Promise.all(this.#separate)
  }

  /**
   * Adds a waiter at the end of its queues. `isInOrder`: no write has come since it found nothing. Otherwise it may
   * have missed one, so its queues are marked as ready.
   */
  add<Answer>(wait: Wait<Answer>, isInOrder: boolean): Waiter<Answer> {
    const { promise: result, resolve, reject } = Promise.withResolvers<Answer>()
    const settle: Entry['settle'] = (outcome) =>
      'error' in outcome ? reject(outcome.error) : resolve(outcome.answer as Answer)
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

  /**
   * Whether earlier waiters of the queue are about to run. A new request then has to join it, even if the key has
   * elements.
   */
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

  /** If the space of a waiter has changed, rebuilds all queues and marks them as ready. */
  rebuildQueues(): void {
    const spaceOf = ({ nodes }: Entry) => nodes[0]?.queue.at.space
    if (![...this.#entries].some((entry) => entry.nodes.length > 0 && spaceOf(entry) !== entry.wait.space())) return
    const linked = [...this.#entries].filter(({ nodes }) => nodes.length > 0)
    for (const entry of linked) this.#unlink(entry)
    for (const entry of linked) this.#link(entry)
    for (const entry of linked) this.#wake(entry)
  }

  /** Serves ready queues, and returns the work done. After about `unitsMax`, it plans another `serve` for the rest. */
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

  /** Tries one waiter within the batch. Returns false if it has found nothing and keeps waiting. */
  #attempt(entry: Entry, { at: { space, key } }: WaitQueue<Entry>, batch: OpenBatch, work: Work): boolean {
    const { wait } = entry
    const { workspace } = batch
    try {
      const numbers = batch.numbersOf(space)
      if (numbers === undefined) throw otherSpace
      const inBatch = (number: number): number => (number === wait.numbers.subkeys ? numbers.subkeys : numbers.heads)
      // The waiter gets a workspace on top of the batch, so an attempt that fails leaves no writes behind.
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
      // A request such as BLMOVE pushes to another key, which may have waiters of its own.
      for (const write of own.writes)
        if (write.type === 'put' && write.space !== wait.numbers.subkeys)
          this.written((name) => name === space, write.key)
    } catch {
      // The waiter needs the disk or more time, or has a real error, which the separate request meets again and
      // reports.
      if (entry.state === 'waiting') this.#runSeparately(entry, key)
    }
    return true
  }

  /** The batch that served the waiter has failed, or was rolled back if `error` is undefined. */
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
    // The request begins in a microtask, because the caller may be in the middle of building a batch.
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

/** A view of the batch's workspace under the space numbers of a waiter. */
const renumbered = (source: Source, numberOf: (space: number) => number): Source => ({
  nowMs: source.nowMs,
  original: source,
  get: (space, key, wantsValue) => source.get(numberOf(space), key, wantsValue),
  page: (space, range, limits) => source.page(numberOf(space), range, limits),
  prefetch: (space, keys, valueBytesMax) => source.prefetch(numberOf(space), keys, valueBytesMax),
  forget: () => source.forget()
})
