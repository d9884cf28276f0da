// Writer: the start of the write path. It makes reads and writes take effect in the order of their calls.
//
// A write call only encodes its operations into a batch, which it shares with the calls around it. They will be one
// record of the log, the *open record*. It is *submitted* by the next microtask, when it has grown large, or when a
// read begins (`drain`). Later writes then open a new record. A submitted record takes one of two paths:
//
// - Usually record-writer.ts writes it at once to the log and the memtable. It is then *applied*: reads see it.
// - It waits in the write queue (write-queue.ts) if it is so large that a thread has to write it, if that queue is
//   not empty, or if the format of the directory has to be raised first.
//
// Some writes have to read first: those into a space with indexes, conditional writes, and the calls of collections. If
// they cannot read at once, they are *deferred*: they take a place in the write queue, and compute their operations when
// they reach its front.
//
// A *synchronous write* applies all earlier writes at once, as a synchronous read does, and is then a record by itself.
//
// For example, a program calls `put('a', 1)`, `put('b', 2)` and `get('a')` without awaiting any. Both puts join the open
// record. The get submits it, and so finds the value 1 before the promises of the puts have resolved.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { noop } from '../../base/empty.ts'
import { VarveError, wouldBlock } from '../../base/errors.ts'
import type { Spans } from '../../base/spans.ts'
import { Batch } from '../../bytes/batch.ts'
import { limits } from '../../options/options.ts'
import { Completion, type Deriving } from './derived.ts'
import type { WriteObservers } from './observer.ts'
import { durablePart, newRecord, type PendingRecord, rejectRecord } from './pending-record.ts'
import { type FormatRaiser, RecordWriter, type RecordWriterContext } from './record-writer.ts'
import { type QueuedRecord, WriteQueue } from './write-queue.ts'

export interface WriterContext extends RecordWriterContext {
  /** Why all direct writes are refused: in a cluster member, writes go through Raft. */
  readonly refusal: Error | undefined
}

// A reaction to this promise is a microtask. It is cheaper than queueMicrotask, which creates an async_hooks resource
// per call.
const resolved = Promise.resolve()

/** The cost of an operation on an indexed space. A weight of 1 is the cost of reading one key (read/turn.ts). */
const deferredWeight = 8

const isLarge = ({ operations, payloadBytes }: Batch): boolean =>
  operations > limits.slicedOperations || payloadBytes > limits.slicedBytes

interface FrontDecision {
  readonly isForced: boolean
  /** Its last record, if that needs a thread or the disk. It takes over the decision's place in the write queue. */
  successor: QueuedRecord | undefined
}

export class Writer {
  readonly #context: WriterContext
  #batch = new Batch()
  /** The promises of the open record, whose operations are in `#batch`. Undefined if no record is open. */
  #record: PendingRecord | undefined
  /** The number of scheduled calls of `#submitIfLast`. */
  #microtasks = 0
  /** Records that are too large for the event loop, and the records behind them. */
  readonly #queue: WriteQueue
  readonly #recordWriter: RecordWriter
  /** The last sequence of the records in the write queue. A deferred write counts once its operations are known. */
  #queuedSequence = 0
  /** The number of deferred writes in the write queue. */
  #deferred = 0
  #isOwn = false
  #closed = false
  /** True while the work of `defer` runs. It is at the front of the write queue, so its own writes skip the queue. */
  #isAtFront = false
  #frontBatch: Batch | undefined
  /** Set while the work of `deferDecision` runs. */
  #decision: FrontDecision | undefined
  #syncBatch: Batch | undefined
  /**
   * The number of batches that are being filled or completed. Codecs and the functions of indexes run meanwhile, and a
   * synchronous write of theirs would cut the batch in two, or change the values from which it is derived.
   */
  #unfinished = 0
  /**
   * A caller that gathers writes outside of the writer, as the calls of collections do, sets this to a function that
   * hands them over. The writer calls it once, before the next read or write, which therefore cannot overtake them.
   */
  beforeNext: (() => void) | undefined = undefined

  /** `raiser` is missing if the writes go to an owner. */
  constructor(context: WriterContext, raiser?: FormatRaiser) {
    this.#context = context
    this.#queue = new WriteQueue(context.turn)
    this.#recordWriter = new RecordWriter(context, () => this.#queue.isWriting, raiser)
  }

  get failure(): Error | undefined {
    return this.#recordWriter.failure
  }

  get observers(): WriteObservers {
    return this.#recordWriter.observers
  }

  get backpressure(): RecordWriter['backpressure'] {
    return this.#recordWriter.backpressure
  }

  get isStalled(): boolean {
    return this.#recordWriter.backpressure.isStalled
  }

  get counts(): { operations: number; records: number; payloadBytes: number; stalls: number } {
    return { ...this.#recordWriter.counts, stalls: this.#recordWriter.backpressure.stalls }
  }

  put(
    space: number,
    key: string | Uint8Array,
    value: string | Uint8Array,
    sync: boolean,
    expiresAtMs: number
  ): Promise<void> {
    // A nearly full disk still accepts puts into the system space (id 0): an administrator needs a login to free space.
    const refusal = this.#refusal(space === 0) ?? (space === 0 ? undefined : this.#context.health.refusal)
    if (refusal !== undefined) return Promise.reject(refusal)
    this.#batch.put(space, key, value, expiresAtMs)
    return this.#join(sync, space === 0)
  }

  /** Stores keys and values that are spans of one buffer. Each put is a separate write. */
  putZeroCopy(space: number, puts: Spans, sync: boolean): Promise<void> {
    const refusal = this.#refusal() ?? this.#context.health.refusal
    if (refusal !== undefined) return Promise.reject(refusal)
    if (this.#batch.operations + puts.count - puts.from > limits.slicedOperations && this.#record !== undefined)
      this.#submit()
    this.#batch.putZeroCopy(space, puts)
    return this.#join(sync)
  }

  del(space: number, key: string | Uint8Array, sync: boolean): Promise<void> {
    const refusal = this.#refusal(space === 0)
    if (refusal !== undefined) return Promise.reject(refusal)
    this.#batch.del(space, key)
    return this.#join(sync, space === 0)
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
    this.#unfinished++
    try {
      each(this.#batch)
      const { refusal: full } = this.#context.health
      if (full !== undefined && this.#batch.puts > mark.puts) throw full
    } catch (error) {
      this.#batch.rewind(mark)
      throw error
    } finally {
      this.#unfinished--
      this.#batch.endBatch()
    }
    return this.#join(sync)
  }

  /**
   * Gives its durability to a write that logs nothing because its result is in place: the write that caused this result
   * may not be on disk yet. Returns undefined if there is nothing to wait for.
   */
  confirm(sync: boolean): Promise<void> | undefined {
    const { durability, refusal, log } = this.#context
    if (!sync && durability !== 'sync') return undefined
    // A member shows only committed writes, and `close` syncs the log itself.
    if (refusal !== undefined || (this.#closed && !this.#isAtFront)) return undefined
    if (!this.#isAtFront && this.drain() !== undefined)
      return new Promise((resolve) => this.deferDecision(() => void resolve(this.confirm(sync))))
    if (this.#isAtFront) this.#writeSuccessor()
    return log.state().needsSync ? this.batch(noop, true) : undefined
  }

  // The given batch replaces the current one, which is submitted first.
  #batchBegun(begun: Batch, each: (batch: Batch) => void, sync: boolean): Promise<void> {
    each(begun)
    const { refusal: full } = this.#context.health
    if (full !== undefined && begun.puts > 0) throw full
    begun.endBatch()
    if (this.#record !== undefined) this.#submit()
    this.#batch = begun
    return this.#join(sync)
  }

  /**
   * `batch` in a database with indexes: it adds the changes of the index entries (derived.ts). `each` returns the
   * indexed spaces that it has written into.
   */
  derivedBatch(
    each: (batch: Batch) => ReadonlyMap<number, Deriving> | undefined,
    sync: boolean,
    begun?: Batch
  ): Promise<void> {
    const refusal = this.#refusal()
    if (refusal !== undefined) return Promise.reject(refusal)
    // The index entries depend on the values that the batch replaces, so all earlier writes have to be applied first.
    const isNext = this.drain() === undefined
    const batch = begun ?? this.#batch
    if (begun === undefined) batch.beginBatch()
    this.#unfinished++
    try {
      const spaces = each(batch)
      const { refusal: full } = this.#context.health
      if (full !== undefined && batch.puts > 0) throw full
      if (spaces !== undefined) {
        const completion = new Completion(batch, spaces, this.#context.turn)
        if (this.#mayQueue && (completion.prepare(isNext) !== undefined || !isNext))
          return this.#defer(completion, sync)
        completion.finish()
      }
    } catch (error) {
      batch.reset()
      throw error
    } finally {
      this.#unfinished--
    }
    batch.endBatch()
    this.#batch = batch
    return this.#join(sync)
  }

  /** `derivedBatch` that returns when the batch has its durability, or throws. */
  batchSync(each: (batch: Batch) => ReadonlyMap<number, Deriving> | undefined, sync: boolean): void {
    const { health, turn, durability } = this.#context
    if (this.#unfinished > 0 || (this.#isAtFront && this.#decision === undefined))
      throw wouldBlock('A synchronous write was called within another write, by a codec, an index or a listener.')
    this.drainSync()
    if (!this.#closed) this.#recordWriter.catchUp()
    const refusal = this.#refusal()
    if (refusal !== undefined) throw refusal
    this.#recordWriter.backpressure.checkPassable()
    this.#syncBatch ??= new Batch()
    const batch = this.#syncBatch
    batch.beginBatch()
    this.#unfinished++
    try {
      const spaces = each(batch)
      if (health.refusal !== undefined && batch.puts > 0) throw health.refusal
      // A codec may have made further calls.
      this.drainSync()
      if (spaces !== undefined) new Completion(batch, spaces, turn).finish()
      batch.finish()
    } catch (error) {
      batch.reset()
      throw error
    } finally {
      this.#unfinished--
    }
    this.#queuedSequence += batch.operations
    const isDurable = sync || durability === 'sync'
    this.#recordWriter.writeSync({ isDurable, isOwn: this.#isOwn, eviction: undefined }, batch)
    this.#recordWriter.backpressure.keepUpNow?.()
  }

  #whileUnfinished<Result>(work: () => Result): Result {
    this.#unfinished++
    try {
      return work()
    } finally {
      this.#unfinished--
    }
  }

  /**
   * Puts the writes that `write` makes into separate records, which are marked `isOwn`. A server that shares the
   * database with a program uses the mark to tell its own writes from those of the program (observer.ts).
   */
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

  /** Queues a batch whose index entries cannot be computed yet, as a record by itself. */
  #defer(completion: Completion, sync: boolean): Promise<void> {
    const { batch } = completion
    const record = newRecord()
    record.isDurable = sync || this.#context.durability === 'sync'
    record.isOwn = this.#isOwn
    record.weight = batch.operations * deferredWeight
    const result = record.isDurable ? durablePart(record) : record.written
    // Returns whether the batch is accepted.
    const complete = (): boolean => {
      this.#deferred--
      try {
        if (this.failure !== undefined) throw this.failure
        this.#whileUnfinished(() => completion.finish())
        batch.finish()
        this.#queuedSequence += batch.operations
        return true
      } catch (error) {
        rejectRecord(record, error as Error)
        return false
      }
    }
    const start = async () => (complete() ? this.#recordWriter.writeOnThread(record, batch) : noop)
    const queued: QueuedRecord = {
      weight: record.weight,
      prepare: () => this.#recordWriter.prepareFormat() ?? this.#whileUnfinished(() => completion.prepare(true)),
      // The size is known only after `prepare`.
      get start() {
        return isLarge(batch) ? start : undefined
      },
      writeNow: () => void (complete() && this.#recordWriter.write(record, batch))
    }
    // The queue keeps the old batch. The new one starts small, because many deferred batches may wait at once.
    this.#batch = new Batch(512)
    this.#countDeferred()
    this.#add(queued)
    return result
  }

  #countDeferred(): void {
    if (!this.#isAtFront) this.#queuedSequence = this.#submittedSequence()
    this.#deferred++
  }

  /** Whether a record may wait for a thread or for the disk. */
  get #mayQueue(): boolean {
    return !this.#isAtFront || this.#decision?.isForced === false
  }

  #add(queued: QueuedRecord): void {
    assert(this.#mayQueue, 'a record that has to be written at once does not enter the write queue')
    if (this.#decision === undefined) this.#recordWriter.track(this.#queue.add(queued))
    else {
      this.#decision.successor = queued
      // The record may have that batch.
      this.#frontBatch = undefined
    }
  }

  /** Precedes each further read or write of a decision at the front. */
  #writeSuccessor(): undefined {
    const decision = this.#decision
    if (decision?.successor === undefined) return
    const { successor } = decision
    decision.successor = undefined
    successor.writeNow()
  }

  /**
   * Queues work that reads and then writes. `work(false)` is called when all earlier writes are applied. If it has to
   * wait, it returns a promise and is called again after that. The last call is always `work(true)`, which has to
   * finish what is left, even by blocking on the disk. A synchronous read can bring that call forward.
   */
  defer(work: (isForced: boolean) => Promise<unknown> | undefined): void {
    this.drain()
    this.#countDeferred()
    const writeNow = (): void => {
      this.#deferred--
      this.#atFront(() => work(true))
    }
    this.#recordWriter.track(this.#queue.add({ weight: 1, prepare: () => this.#atFront(() => work(false)), writeNow }))
  }

  /**
   * `defer` for work that writes once. It is not called again after it has returned undefined, and its record is written
   * like any other: a large one on a thread, and one with indexes after its fetches.
   */
  deferDecision(work: (isForced: boolean) => Promise<unknown> | undefined): void {
    this.drain()
    this.#countDeferred()
    let decided: FrontDecision | undefined
    const decide = (isForced: boolean): Promise<unknown> | undefined => {
      if (decided !== undefined) return undefined
      const decision: FrontDecision = { isForced, successor: undefined }
      this.#decision = decision
      const waiting = this.#atFront(() => work(isForced))
      this.#decision = undefined
      if (waiting !== undefined) return waiting
      decided = decision
      this.#deferred--
      return undefined
    }
    const queued: QueuedRecord = {
      weight: deferredWeight,
      prepare: () => decide(false) ?? decided?.successor?.prepare?.(),
      get start() {
        return decided?.successor?.start
      },
      writeNow: () => {
        decide(true)
        decided?.successor?.writeNow()
      }
    }
    this.#recordWriter.track(this.#queue.add(queued))
  }

  /** Deferred work has installed loaded tables, which took this many sequences. They count as one record. */
  noteLoaded(sequences: number): void {
    this.#queuedSequence += sequences
    this.#recordWriter.counts.records++
  }

  /** Runs deferred work. The open record belongs to later calls, so it is set aside, and the work gets a new one. */
  #atFront<Result>(work: () => Result): Result {
    const batch = this.#batch
    const record = this.#record
    const { beforeNext } = this
    this.#frontBatch ??= new Batch()
    this.#batch = this.#frontBatch
    this.#record = this.beforeNext = undefined
    this.#isAtFront = true
    try {
      return work()
    } finally {
      this.interrupt()
      this.#submit()
      this.#isAtFront = false
      this.#batch = batch
      this.#record = record
      this.beforeNext = beforeNext
    }
  }

  interrupt(): void {
    const { beforeNext } = this
    if (beforeNext === undefined) return
    this.beforeNext = undefined
    beforeNext()
  }

  /**
   * Has to precede a read: submits the open record. Returns undefined if all earlier writes are applied, or else a
   * promise that resolves when they are. It does not wait for a sync.
   */
  drain(): Promise<unknown> | undefined {
    this.interrupt()
    this.#recordWriter.hasRead = true
    if (this.#record !== undefined) this.#submit()
    return this.#isAtFront ? this.#writeSuccessor() : this.#queue.last
  }

  /**
   * Runs a read after all earlier writes and before all later ones. Awaiting `drain` does not ensure the second part,
   * because `drainSync` may apply later writes before the awaiting code continues.
   */
  inOrder<Result>(
    read: () => Result | Promise<Result>,
    _snapshot: object | undefined,
    _keys?: readonly (string | Uint8Array)[]
  ): Promise<Result> {
    assert(this.#queue.last !== undefined, 'a read enters the write queue only if `drain` has returned a promise')
    return this.#queue.inOrder(read)
  }

  /** `drain` for synchronous reads: blocks until all earlier writes are applied. */
  drainSync(): void {
    this.interrupt()
    this.#recordWriter.hasRead = true
    if (this.#record !== undefined) this.#submit()
    if (this.#isAtFront) this.#writeSuccessor()
    if (this.#queue.last === undefined || this.#isAtFront) return
    native.waitForWrites(this.#context.engine)
    this.#queue.writeNow()
  }

  /** `drainSync`, but only if the write queue has deferred writes. */
  drainDeferred(): void {
    if (this.#deferred > 0) this.drainSync()
  }

  /** The sequence of the last write call. It may not be applied yet. */
  lastSequence(): number {
    this.drain()
    this.drainDeferred()
    return this.#submittedSequence()
  }

  #submittedSequence(): number {
    const isApplied = this.#queue.last === undefined || this.#isAtFront
    return isApplied ? native.visibleSequence(this.#context.engine) : this.#queuedSequence
  }

  /** Runs `work` while no thread uses the log or the memtable: at once, or after the large record in progress. */
  whenFree<Result>(work: () => Result): Promise<Result> {
    return this.#queue.whenFree(work)
  }

  /** Whether `whenFree` would run its work at once. */
  get isFree(): boolean {
    return this.#queue.isFree
  }

  /** Makes `whenFree` wait for work that fills the memtable over several turns of the event loop. */
  occupy(work: () => Promise<void>): Promise<void> {
    return this.#queue.occupy(work)
  }

  /** Whether a thread is writing. Calls that need the log or the memtable would block until it is done. */
  get isWriting(): boolean {
    return this.#queue.isWriting
  }

  checkOpen(): void {
    if (this.#closed) throw new VarveError('VARVE_CLOSED', 'The database is closed.')
  }

  /** Every write call begins here. Returns the error with which it has to fail, if there is one. */
  #refusal(isSystem = false): Error | undefined {
    this.interrupt()
    if (this.#closed && !this.#isAtFront) return new VarveError('VARVE_CLOSED', 'The database is closed.')
    const { refusal, health } = this.#context
    return this.#recordWriter.failure ?? refusal ?? health.writeRefusal ?? (isSystem ? undefined : health.conflict)
  }

  /** Returns the promise for the operations that were just added to `#batch`, and opens a record if none is open. */
  #join(sync: boolean, isSystem = false): Promise<void> {
    let record = this.#record
    if (record === undefined) {
      record = newRecord()
      record.isSystem = true
      this.#record = record
      this.#microtasks++
      void resolved.then(this.#submitIfLast)
    }
    if (!isSystem) record.isSystem = false
    const isDurable = sync || this.#context.durability === 'sync'
    if (!isDurable) record.isDurable = false
    const result = isDurable ? durablePart(record) : record.written
    if (this.#batch.payloadBytes >= limits.slicedBytes) this.#submit()
    return result
  }

  // Each record schedules this once. A record that is still open belongs to the last of these microtasks.
  readonly #submitIfLast = (): void => {
    if (--this.#microtasks === 0) this.#submit()
  }

  /** Ends the open record, and writes it or adds it to the write queue. */
  #submit(): void {
    const record = this.#record
    const batch = this.#batch
    if (record === undefined) return
    this.#record = undefined
    record.isOwn = this.#isOwn
    record.weight = batch.operations
    batch.finish()
    if (batch.operations === 0) this.#submitEmpty(record)
    else if (this.#isAtFront) this.#submitAtFront(record, batch)
    else if (this.#mustWait(batch) || this.#queue.last !== undefined) this.#enqueue(record, batch)
    else this.#recordWriter.write(record, batch)
  }

  #mustWait(batch: Batch): boolean {
    return isLarge(batch) || this.#recordWriter.lacksFormat
  }

  // Like any write, an empty one vouches for those before it.
  #submitEmpty(record: PendingRecord): void {
    const answer = (): void => this.#recordWriter.answerEmpty(record)
    if (this.#isAtFront) this.#writeSuccessor()
    if (this.#isAtFront || this.#queue.last === undefined) answer()
    // A synchronous read ends the wait for the queue before the outcome of a thread is known.
    else void this.#queue.inOrder(() => this.#queue.whenFree(answer))
  }

  #submitAtFront(record: PendingRecord, batch: Batch): void {
    this.#writeSuccessor()
    this.#queuedSequence += batch.operations
    if (this.#mayQueue && this.#mustWait(batch)) this.#enqueue(record, batch)
    else this.#recordWriter.write(record, batch)
  }

  #enqueue(record: PendingRecord, batch: Batch): void {
    this.#batch = new Batch()
    if (!this.#isAtFront) this.#queuedSequence = this.#submittedSequence() + batch.operations
    this.#add({
      weight: batch.operations,
      prepare: this.#recordWriter.prepareFormat,
      start: isLarge(batch) ? () => this.#recordWriter.writeOnThread(record, batch) : undefined,
      writeNow: () => this.#recordWriter.write(record, batch)
    })
  }

  /** Refuses all further writes. Returns the error to report to callers. */
  poison(cause: Error): Error {
    return this.#recordWriter.poison(cause)
  }

  /** Finishes accepted writes and refuses later ones. */
  async close(): Promise<void> {
    this.interrupt()
    if (this.#record !== undefined) this.#submit()
    this.#closed = true
    await this.#recordWriter.idle()
  }
}
