// Writer: the start of the write path. The operations of one event-loop turn are collected in a batch (the write
// group). A microtask submits the group, and group-writer.ts writes it and answers the callers.
//
// A read that begins after a write call submits the open group first, so it sees that write. Large groups are written
// on a thread (write-queue.ts), and later groups wait behind them.

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import type { Spans } from '../../base/spans.ts'
import { Batch } from '../../bytes/batch.ts'
import { limits } from '../../options/options.ts'
import { Completion } from './completion.ts'
import type { Derived } from './derived.ts'
import { durablePart, newGroup, type WriteGroup } from './group.ts'
import { GroupWriter, type GroupWriterContext } from './group-writer.ts'
import type { WriteObservers } from './observer.ts'
import { WriteQueue } from './write-queue.ts'

export interface WriterContext extends GroupWriterContext {
  /** Why all direct writes are refused: in a cluster member, writes go through its group. */
  readonly refusal: Error | undefined
}

// A reaction to this promise is a microtask. It is cheaper than queueMicrotask, which creates an async_hooks resource
// per call.
const resolved = Promise.resolve()

/** The cost of an operation on an indexed space, in point reads. */
const deferredWeight = 8

export class Writer {
  readonly #context: WriterContext
  #batch = new Batch()
  #group: WriteGroup | undefined
  /** Groups that are too large for the event loop, and the groups behind them. */
  readonly #queue: WriteQueue
  readonly #groups: GroupWriter
  /** The last sequence of the groups in the write queue. */
  #queuedSequence = 0
  /** The number of batches in the write queue whose derived operations are not known yet. */
  #deferred = 0
  #isOwn = false
  #closed = false
  /** Whether work that was deferred is running. Everything before it is applied, and its writes bypass the write queue. */
  #isAtFront = false
  #frontBatch: Batch | undefined
  /** Is called once, before the next read or write. It submits the writes that its owner has held back. */
  beforeNext: (() => void) | undefined = undefined

  constructor(context: WriterContext) {
    this.#context = context
    this.#queue = new WriteQueue(context.turn)
    this.#groups = new GroupWriter(context, () => this.#queue.isWriting)
  }

  get failure(): Error | undefined {
    return this.#groups.failure
  }

  get observers(): WriteObservers {
    return this.#groups.observers
  }

  get isStalled(): boolean {
    return this.#groups.backpressure.isStalled
  }

  get counts(): { operations: number; records: number; payloadBytes: number; stalls: number } {
    return { ...this.#groups.counts, stalls: this.#groups.backpressure.stalls }
  }

  put(
    space: number,
    key: string | Uint8Array,
    value: string | Uint8Array,
    sync: boolean,
    expiresAtMs: number
  ): Promise<void> {
    // Records of the system space, 0, may use the reserve of the disk: an administrator needs a login to free space.
    const refusal = this.#refusal() ?? (space === 0 ? undefined : this.#context.health.refusal)
    if (refusal !== undefined) return Promise.reject(refusal)
    this.#batch.put(space, key, value, expiresAtMs)
    return this.#join(sync)
  }

  /** Stores keys and values that are spans of one buffer. Each put is a separate write. */
  putPlaced(space: number, puts: Spans, sync: boolean): Promise<void> {
    const refusal = this.#refusal() ?? this.#context.health.refusal
    if (refusal !== undefined) return Promise.reject(refusal)
    if (this.#batch.operations + puts.count - puts.from > limits.slicedOperations && this.#group !== undefined)
      this.#submit()
    this.#batch.putPlaced(space, puts)
    return this.#join(sync)
  }

  del(space: number, key: string | Uint8Array, sync: boolean): Promise<void> {
    const refusal = this.#refusal()
    if (refusal !== undefined) return Promise.reject(refusal)
    this.#batch.del(space, key)
    return this.#join(sync)
  }

  /**
   * Writes one atomic batch. `each` writes the operations to it. If `each` throws, nothing is written. `begun` is a
   * batch that already contains operations.
   */
  batch(each: (batch: Batch) => void, sync: boolean, begun?: Batch): Promise<void> {
    const refusal = this.#refusal()
    if (refusal !== undefined) return Promise.reject(refusal)
    if (begun !== undefined) return this.#batchBegun(begun, each, sync)
    this.#batch.beginBatch()
    const mark = this.#batch.mark()
    try {
      each(this.#batch)
      const { refusal: full } = this.#context.health
      if (full !== undefined && this.#batch.puts > mark.puts) throw full
    } catch (error) {
      this.#batch.rewind(mark)
      this.#batch.endBatch()
      throw error
    }
    this.#batch.endBatch()
    return this.#join(sync)
  }

  // The given batch replaces the current one, which is submitted first.
  #batchBegun(begun: Batch, each: (batch: Batch) => void, sync: boolean): Promise<void> {
    each(begun)
    const { refusal: full } = this.#context.health
    if (full !== undefined && begun.puts > 0) throw full
    begun.endBatch()
    if (this.#group !== undefined) this.#submit()
    this.#batch = begun
    return this.#join(sync)
  }

  /** `batch` in a database with indexes. `each` returns the indexed spaces that it has written into. */
  derivedBatch(
    each: (batch: Batch) => ReadonlyMap<number, Derived> | undefined,
    sync: boolean,
    begun?: Batch
  ): Promise<void> {
    const refusal = this.#refusal()
    if (refusal !== undefined) return Promise.reject(refusal)
    // Deriving reads the result of the open group.
    const isNext = this.drain() === undefined
    const batch = begun ?? this.#batch
    if (begun === undefined) batch.beginBatch()
    try {
      const spaces = each(batch)
      const { refusal: full } = this.#context.health
      if (full !== undefined && batch.puts > 0) throw full
      if (spaces !== undefined) {
        const completion = new Completion(batch, spaces)
        if (!this.#isAtFront && (completion.prepare(isNext) !== undefined || !isNext))
          return this.#defer(completion, sync)
        completion.finish()
      }
    } catch (error) {
      batch.reset()
      throw error
    }
    batch.endBatch()
    this.#batch = batch
    return this.#join(sync)
  }

  /** Gives the writes of the call groups of their own, which the listener of the observers recognises. */
  own<Result>(write: () => Result): Result {
    this.#submit()
    this.#isOwn = true
    try {
      return write()
    } finally {
      this.#submit()
      this.#isOwn = false
    }
  }

  #defer(completion: Completion, sync: boolean): Promise<void> {
    const { batch } = completion
    const group = newGroup()
    group.isDurable = sync || this.#context.durability === 'sync'
    group.isOwn = this.#isOwn
    group.weight = batch.operations * deferredWeight
    const result = group.isDurable ? durablePart(group) : group.written
    const writeNow = (): void => {
      this.#deferred--
      try {
        if (this.failure !== undefined) throw this.failure
        completion.finish()
        batch.finish()
        this.#queuedSequence += batch.operations
        this.#groups.write(group, batch)
      } catch (error) {
        group.reject(error as Error)
        group.rejectDurable(error as Error)
      }
    }
    // Many small batches may wait at once.
    this.#batch = new Batch(512)
    this.#queuedSequence = this.#submittedSequence()
    this.#deferred++
    this.#groups.track(this.#queue.add({ weight: group.weight, prepare: () => completion.prepare(true), writeNow }))
    return result
  }

  /**
   * Gives work that reads and writes its place in the write queue. It is called when the earlier writes are applied, and again
   * after each promise that it returns. With `isForced` it has to finish, because a synchronous read waits for it.
   */
  defer(work: (isForced: boolean) => Promise<unknown> | undefined): void {
    this.drain()
    this.#queuedSequence = this.#submittedSequence()
    this.#deferred++
    const writeNow = (): void => {
      this.#deferred--
      this.#atFront(() => work(true))
    }
    this.#groups.track(this.#queue.add({ weight: 1, prepare: () => this.#atFront(() => work(false)), writeNow }))
  }

  // The writes of later calls are set aside meanwhile.
  #atFront<Result>(work: () => Result): Result {
    const [batch, group, { beforeNext }] = [this.#batch, this.#group, this]
    this.#frontBatch ??= new Batch()
    this.#batch = this.#frontBatch
    this.#group = this.beforeNext = undefined
    this.#isAtFront = true
    try {
      return work()
    } finally {
      this.interrupt()
      this.#submit()
      this.#isAtFront = false
      this.#batch = batch
      this.#group = group
      this.beforeNext = beforeNext
    }
  }

  /** @see beforeNext */
  interrupt(): void {
    const { beforeNext } = this
    if (beforeNext === undefined) return
    this.beforeNext = undefined
    beforeNext()
  }

  /**
   * Submits the open group, so that a read that begins next sees it. Returns a promise if a thread still has to apply
   * it.
   */
  drain(): Promise<unknown> | undefined {
    this.interrupt()
    this.#groups.hasRead = true
    if (this.#group !== undefined) this.#submit()
    return this.#isAtFront ? undefined : this.#queue.last
  }

  /**
   * For a read to which `drain` has just returned a promise: runs it after the earlier writes and before all later
   * ones. A reaction to that promise could come too late, because a synchronous read applies all writes at once.
   */
  inOrder<Result>(read: () => Result | Promise<Result>, _snapshot: object | undefined): Promise<Result> {
    return this.#queue.inOrder(read)
  }

  /** `drain` for synchronous reads: blocks until all earlier writes are applied. */
  drainSync(): void {
    this.interrupt()
    this.#groups.hasRead = true
    if (this.#group !== undefined) this.#submit()
    if (this.#queue.last === undefined || this.#isAtFront) return
    native.waitForWrites(this.#context.engine)
    this.#queue.writeNow()
  }

  /** Blocks until the batches are applied that wait for their derived operations. */
  drainDeferred(): void {
    if (this.#deferred > 0) this.drainSync()
  }

  /** The sequence of the last write call. It may not be applied yet. */
  lastSequence(): number {
    this.drain()
    this.drainDeferred()
    return this.#submittedSequence()
  }

  // The last sequence of the submitted groups.
  #submittedSequence(): number {
    const isApplied = this.#queue.last === undefined || this.#isAtFront
    return isApplied ? native.visibleSequence(this.#context.engine) : this.#queuedSequence
  }

  /** Runs `work` while no thread uses the log or the memtable: at once, or after the large group in progress. */
  whenFree<Result>(work: () => Result): Promise<Result> {
    return this.#queue.whenFree(work)
  }

  /** Makes `whenFree` wait for work that fills the memtable over several turns of the event loop. */
  occupy(work: () => Promise<void>): Promise<void> {
    return this.#queue.occupy(work)
  }

  /** Whether a thread is writing. Calls that need the log or the memtable would block until it is done. */
  get isWriting(): boolean {
    return this.#queue.isWriting
  }

  /** Throws VARVE_CLOSED after close. */
  checkOpen(): void {
    if (this.#closed) throw new VarveError('VARVE_CLOSED', 'The database is closed.')
  }

  #refusal(): Error | undefined {
    this.interrupt()
    if (this.#closed && !this.#isAtFront) return new VarveError('VARVE_CLOSED', 'The database is closed.')
    return this.#groups.failure ?? this.#context.refusal
  }

  #join(sync: boolean): Promise<void> {
    let group = this.#group
    if (group === undefined) {
      group = newGroup()
      this.#group = group
      void resolved.then(() => {
        if (this.#group === group) this.#submit()
      })
    }
    const isDurable = sync || this.#context.durability === 'sync'
    if (!isDurable) group.isDurable = false
    const result = isDurable ? durablePart(group) : group.written
    if (this.#batch.payloadBytes >= limits.slicedBytes) this.#submit()
    return result
  }

  #submit(): void {
    const group = this.#group
    const batch = this.#batch
    if (group === undefined) return
    this.#group = undefined
    group.isOwn = this.#isOwn
    group.weight = batch.operations
    batch.finish()
    if (batch.operations === 0) {
      this.#groups.answer(group)
      return
    }
    const isLarge = batch.operations > limits.slicedOperations || batch.payloadBytes > limits.slicedBytes
    if (this.#isAtFront) this.#queuedSequence += batch.operations
    if (!this.#isAtFront && (isLarge || this.#queue.last !== undefined)) this.#enqueue(group, batch, isLarge)
    else this.#groups.write(group, batch)
  }

  #enqueue(group: WriteGroup, batch: Batch, isLarge: boolean): void {
    this.#batch = new Batch()
    this.#queuedSequence = this.#submittedSequence() + batch.operations
    const written = this.#queue.add({
      weight: batch.operations,
      start: isLarge ? () => this.#groups.writeOnThread(group, batch) : undefined,
      writeNow: () => this.#groups.write(group, batch)
    })
    this.#groups.track(written)
  }

  /** Refuses all further writes. Returns the error to report to callers. */
  poison(cause: Error): Error {
    return this.#groups.poison(cause)
  }

  /** Finishes accepted writes and refuses later ones. */
  async close(): Promise<void> {
    this.interrupt()
    if (this.#group !== undefined) this.#submit()
    this.#closed = true
    await this.#groups.idle()
  }
}
