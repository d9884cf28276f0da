// RecordWriter: writes a record that the Writer has submitted. One native call appends it to the write-ahead log,
// inserts it into the memtable and makes it visible to reads.
//
// The callers are answered separately from that. Those that asked for a sync wait for it, and backpressure.ts delays
// all of them while flushes and compactions do not keep up.
//
// A full disk, or a file of the log that cannot be opened, fails only the records that meet it. After another I/O error
// the content of the log is unknown, so the database is *poisoned*: all later writes fail with `failure`.
//
// The first record in a directory of an earlier format waits until the manifest states the base format. It does so in the
// write queue if it can, and blocks otherwise.
//
// For example, a record has two puts, of which one has `sync: true`. Reads see both at once. With the default durability,
// the plain put resolves without waiting for the disk, and the other after the next sync of the log.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { nativeCode, poisoned, toVarveError, withoutFrames } from '../../base/errors.ts'
import type { Batch } from '../../bytes/batch.ts'
import { frameEndBytes, frameStartBytes } from '../../bytes/frame.ts'
import { isFull, isPermanent } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { type Durability, limits } from '../../options/options.ts'
import type { IdleMaintenance } from '../compaction/idle-maintenance.ts'
import type { Installer } from '../tree/installer.ts'
import { Backpressure, type BackpressureContext } from './backpressure.ts'
import { payloadOf, type RecordMeter, WriteObservers } from './observer.ts'
import { type PendingRecord, type RecordFacts, rejectRecord } from './pending-record.ts'

export interface RecordWriterContext extends BackpressureContext {
  readonly engine: native.Engine
  readonly idleMaintenance: IdleMaintenance
  readonly durability: Durability
  readonly clock: () => number
  /** The memory that the database shares with others. */
  readonly budget: { noteWritten(payloadBytes: number, operations: number): void; catchUp(): void } | undefined
}

export type FormatRaiser = Pick<Installer, 'lacksBaseFormat' | 'raiseFormat' | 'raiseFormatNow'>

export class RecordWriter {
  readonly #context: RecordWriterContext
  /** Undefined once the directory has the base format, and if the owner writes the records. */
  #raiser: FormatRaiser | undefined
  /** Whether the next record has waited for an attempt to raise the format. */
  #hasWaited = false
  /** Whether a thread is using the log and the memtable. */
  readonly #isThreadWriting: () => boolean
  readonly #pending = new Set<Promise<unknown>>()
  /**
   * Resolves when the last record that waits for a sync has got it. Syncs end in order, so it covers earlier records.
   */
  #lastSynced: Promise<void> | undefined
  /** The record that a thread writes, until the meter has it. */
  #unmetered: { readonly payload: Uint8Array; readonly sequenceBefore: number } | undefined
  readonly backpressure: Backpressure
  readonly observers: WriteObservers
  readonly counts = { operations: 0, records: 0, payloadBytes: 0 }
  /** The error after which nothing more is written. A plain field, because each put reads it. */
  failure: Error | undefined = undefined
  /** Set by each read. The event loop then has other work, so the next sync should not block it (`#writesAlone`). */
  hasRead = false

  constructor(context: RecordWriterContext, isThreadWriting: () => boolean, raiser: FormatRaiser | undefined) {
    this.#context = context
    this.#raiser = raiser?.lacksBaseFormat === true ? raiser : undefined
    this.#isThreadWriting = isThreadWriting
    this.backpressure = new Backpressure(context, (work) => this.track(work))
    this.observers = new WriteObservers(context.turn)
  }

  get lacksFormat(): boolean {
    return this.#raiser?.lacksBaseFormat === true
  }

  /** For `QueuedRecord.prepare`. After a failure the record makes a second attempt, and reports the error of that. */
  readonly prepareFormat = (): Promise<void> | undefined => {
    if (!this.lacksFormat || this.#hasWaited || this.failure !== undefined) return undefined
    this.#hasWaited = true
    return this.#raiser?.raiseFormat().catch(noop)
  }

  #raiseFormatNow(raiser: FormatRaiser): void {
    this.#hasWaited = false
    raiser.raiseFormatNow()
    this.#raiser = undefined
  }

  /** Writes the record on the event loop, and empties the batch. */
  write(record: PendingRecord, batch: Batch): void {
    if (this.#refuses(record)) {
      batch.reset()
      return
    }
    try {
      this.#apply(record, batch, record.durable !== undefined, !this.#isThreadWriting())
    } catch (error) {
      this.#fail(record, error)
      return
    }
    this.answer(record)
  }

  // A conflict may have begun while the record was open, or in the write queue.
  #refuses(record: PendingRecord): boolean {
    const { conflict } = this.#context.health
    if (conflict === undefined || record.isSystem) return false
    rejectRecord(record, conflict)
    return true
  }

  /** @see Backpressure.catchUp */
  catchUp(): void {
    if (this.failure !== undefined) return
    this.backpressure.catchUp()
    this.#context.budget?.catchUp()
  }

  /**
   * `write` that returns when the record has its durability, or throws. It creates no promise, because the reactions to
   * those would pile up in a loop. REQUIRES: no thread is writing, though the event loop may not have heard that yet.
   */
  writeSync(record: RecordFacts, batch: Batch): void {
    const { log, scheduler } = this.#context
    const { payloadBytes, operations } = batch
    try {
      if (operations > 0) this.#apply(record, batch, record.isDurable, true)
    } catch (error) {
      throw this.#noteFailedWrite(error)
    }
    if (operations > 0) this.backpressure.pass(payloadBytes, operations, record.eviction)
    if (record.isDurable) scheduler.yieldTo('syncs')
    try {
      if (record.isDurable || log.isHeld || log.isSyncOverdue) log.syncNow()
    } catch (error) {
      throw this.#noteFailedSync(error as Error)
    }
  }

  /** `isSynced`: a sync of the record follows. `mayFreeze`: no thread uses the memtable. */
  #apply(record: RecordFacts, batch: Batch, isSynced: boolean, mayFreeze: boolean): void {
    const { engine, log, clock } = this.#context
    const { frame, payloadBytes, operations } = batch
    let memtableBytes: number
    try {
      // The database may have been poisoned while the record was in the write queue.
      if (this.failure !== undefined) throw this.failure
      if (this.#raiser !== undefined) this.#raiseFormatNow(this.#raiser)
      log.expect(record.isDurable)
      try {
        memtableBytes = native.write(engine, frame, payloadBytes, operations, clock())
      } catch (error) {
        this.#sealFullSegment(error)
        throw error
      }
      if (this.observers.meter !== undefined) record.eviction = this.#meter(this.observers.meter, batch)
      this.observers.show(batch, record.isOwn)
    } finally {
      // This precedes all events, because their listeners may write into the same batch.
      batch.reset()
    }
    this.#noteWritten(payloadBytes, operations, isSynced, mayFreeze ? memtableBytes : 0)
  }

  /**
   * Writes the record on a thread. Never rejects. It resolves to a function that answers the callers. The write queue
   * calls that after it has marked the thread as finished, so that a full memtable can be replaced.
   */
  async writeOnThread(record: PendingRecord, batch: Batch): Promise<() => void> {
    const { engine, log, tree, clock } = this.#context
    const { frame, payloadBytes, operations } = batch
    const { memtable } = tree
    if (this.#refuses(record)) return () => batch.free()
    try {
      if (this.failure !== undefined) throw this.failure
      if (this.#raiser !== undefined) this.#raiseFormatNow(this.#raiser)
      log.expect(record.isDurable)
      this.observers.expect(batch, record.isOwn)
      this.#unmetered = { payload: payloadOf(batch), sequenceBefore: native.visibleSequence(engine) }
      const memtableBytes = await outcome(native.writeJob(engine, frame, payloadBytes, operations, clock()))
      this.#meterThreadRecord()
      while (this.observers.meter?.step() === true) await this.#context.turn.spend(limits.slicedOperations)
      record.eviction = this.observers.meter?.finish()
      if (this.observers.isExpecting) await this.observers.showExpected()
      this.observers.cancel()
      batch.free()
      return () => {
        // A synchronous write may have frozen the memtable meanwhile.
        const activeBytes = tree.memtable === memtable ? memtableBytes : 0
        this.#noteWritten(payloadBytes, operations, record.durable !== undefined, activeBytes)
        this.answer(record)
      }
    } catch (error) {
      this.#unmetered = undefined
      this.observers.cancel()
      return () => {
        this.#sealFullSegment(error)
        this.#fail(record, error)
      }
    }
  }

  #meter(meter: RecordMeter, batch: Batch): Promise<void> | undefined {
    const sequenceBefore = native.visibleSequence(this.#context.engine) - batch.operations
    // A synchronous read writes later records before the event loop has heard whether the thread has succeeded.
    if (this.#unmetered?.sequenceBefore === sequenceBefore) this.#unmetered = undefined
    this.#meterThreadRecord()
    meter.begin(payloadOf(batch), sequenceBefore)
    return meter.finish()
  }

  #meterThreadRecord(): void {
    const record = this.#unmetered
    this.#unmetered = undefined
    if (record !== undefined) this.observers.meter?.begin(record.payload, record.sequenceBefore)
  }

  #sealFullSegment(error: unknown): void {
    if (nativeCode(error) === 'NO_SPACE') this.#context.log.sealActive()
  }

  /** Reports a written record to the counters and the background work, and freezes the memtable if it is full. */
  #noteWritten(payloadBytes: number, operations: number, isSynced: boolean, memtableBytes: number): void {
    const { log, tree, scheduler, idleMaintenance, durability, budget } = this.#context
    idleMaintenance.noteWrite()
    scheduler.yieldTo('writes')
    this.backpressure.noteWritten(payloadBytes, operations)
    this.counts.records++
    this.counts.operations += operations
    this.counts.payloadBytes += payloadBytes
    log.noteAppend(frameStartBytes + payloadBytes + frameEndBytes)
    if (durability === 'interval' && !isSynced) log.syncSoon()
    if (memtableBytes >= tree.memtableSize.bytes) {
      const { index, term, timeMs, sequence } = log.state()
      tree.rotate({ index, term, timeMs, sequence })
      scheduler.wake()
    }
    budget?.noteWritten(payloadBytes, operations)
  }

  /** Resolves the promises of a written record: after a sync for the callers that asked for one, else at once. */
  answer(record: PendingRecord): void {
    // While the log buffers records in memory until its next sync, a crash of the process would lose them. So
    // even callers that asked for no sync have to wait for one.
    const isHeld = this.#context.log.isHeld && !record.isDurable
    if (record.durable !== undefined || isHeld) this.#answerAfterSync(record, isHeld)
    if (!isHeld) this.backpressure.admit(record)
  }

  /** `answer` for a record without operations. */
  answerEmpty(record: PendingRecord): void {
    if (this.failure === undefined) this.answer(record)
    else rejectRecord(record, this.failure)
  }

  // A method of its own, because V8 allocates the variables of closures at the start of their function.
  #answerAfterSync(record: PendingRecord, isHeld: boolean): void {
    const { log, scheduler } = this.#context
    scheduler.yieldTo('syncs')
    this.#lastSynced = log.sync(this.#writesAlone(record)).then(
      () => {
        this.backpressure.admitDurable(record)
        if (isHeld) this.backpressure.admit(record)
      },
      (error: Error) => {
        const shown = this.#noteFailedSync(error)
        if (isHeld) rejectRecord(record, shown)
        else record.rejectDurable(shown)
      }
    )
  }

  /**
   * The hint for `Log.sync`, which may sync on the event loop if that has nothing else to do: the number of operations
   * that wait, or 0 if the process has also read since the last hint.
   */
  #writesAlone({ weight }: PendingRecord): number {
    const { hasRead } = this
    this.hasRead = false
    return hasRead ? 0 : weight
  }

  #fail(record: PendingRecord, cause: unknown): void {
    rejectRecord(record, this.#noteFailedWrite(cause))
  }

  /** Returns the error to report to callers. */
  #noteFailedWrite(cause: unknown): Error {
    const error = toVarveError(cause)
    const isFinal = isPermanent(error) || (nativeCode(error) === 'IO_ERROR' && !this.#context.log.isIntactAfter(error))
    if (isFinal) this.poison(error)
    if (isFull(error)) this.#context.health.noteFullDisk(error, 0)
    return isFinal ? (this.failure ?? error) : error
  }

  /** Returns the error to report to callers. */
  #noteFailedSync(error: Error): Error {
    if (isFull(error)) this.#context.health.noteFullDisk(error, 0)
    else this.poison(error)
    return this.failure ?? error
  }

  /** Refuses all further writes. Returns the error to report to callers. */
  poison(cause: Error): Error {
    if (this.failure !== undefined) return this.failure
    const error = withoutFrames(poisoned(cause))
    this.failure = error
    this.#context.scheduler.stopDelayingWriters()
    this.#context.health.poison(error)
    this.#context.log.changes.wake()
    this.#context.emit('poisoned', { error })
    return error
  }

  /** Makes `idle` wait for this work. */
  track(work: Promise<unknown>): void {
    this.#pending.add(work)
    void work.catch(() => undefined).then(() => this.#pending.delete(work))
  }

  /** Resolves when all records have been written and answered. */
  async idle(): Promise<void> {
    for (let synced: Promise<void> | undefined; this.#pending.size > 0 || synced !== this.#lastSynced;) {
      synced = this.#lastSynced
      await Promise.allSettled([...this.#pending, synced])
    }
  }
}
