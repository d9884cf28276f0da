// Applier: the write path of a cluster member. It applies the entries that the group has committed to the memtable, in
// their order, each once. It takes the place of the Writer, which refuses direct writes in a member.
//
// 1. `position` describes the last applied entry, with the membership at that entry. Memtables are frozen at such a
//    position, so a flushed table always ends with a complete entry.
// 2. A record becomes visible as a whole. Between slices of records, and between the sub-batches of a long one, the
//    event loop may continue. Applying waits while flushes do not keep up. Committed entries are never refused.
//
// For example, the log of a follower has the entries up to 12, and the leader reports that those up to 10 are committed.
// The follower applies those. Reads do not see 11 and 12, because a new leader may still replace them.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { nativeCode, toVarveError, VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { subBatchesOf, subBatchOperationsMax } from '../../bytes/sub-batches.ts'
import { callNative } from '../../disk/fs.ts'
import { limits } from '../../options/options.ts'
import type { IdleMaintenance } from '../compaction/idle-maintenance.ts'
import type { Scheduler } from '../compaction/scheduler.ts'
import type { LogEntry } from '../log/entry.ts'
import type { Time } from '../log/time.ts'
import type { Turn } from '../read/turn.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import type { FlushedState } from '../tree/version.ts'
import type { WriteObservers } from './observer.ts'

export interface ApplierContext {
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly idleMaintenance: IdleMaintenance
  readonly turn: Turn
  readonly time: Time
  readonly observers: Pick<WriteObservers, 'meter' | 'presence'>
  /** Keeps others from replacing the memtable until the work has ended. */
  readonly occupy: (work: () => Promise<void>) => Promise<void>
  /** The error after which nothing is applied any more; undefined if there was none. */
  readonly failure: () => Error | undefined
  /** An entry may have been applied in part, so nothing after it may be applied. */
  readonly onPoison: (error: Error) => void
}

/** The description of an entry that is in the log. Short payloads are read from the log. */
export type Applicable = Pick<LogEntry, 'index' | 'term' | 'timeMs' | 'operations' | 'payload'>

export class Applier {
  readonly #context: ApplierContext
  #position: FlushedState
  #queue: Promise<void> = Promise.resolve()
  #isOver = false
  #isExclusive = false
  /** Ends the pause; undefined if there was none. */
  #resume: (() => void) | undefined
  /** Entries up to this index were applied during a pause. `apply` skips them. */
  #ahead = 0
  readonly counts = { entries: 0, operations: 0, payloadBytes: 0 }

  /** `flushed`: the position up to which entries are in tables. */
  constructor(context: ApplierContext, flushed: FlushedState) {
    this.#context = context
    this.#position = flushed
  }

  get position(): FlushedState {
    return this.#position
  }

  /**
   * Applies the entries that follow the last applied entry. Calls are processed in order. `membership` takes effect
   * with the last of these entries. Resolves when the entries are visible.
   */
  apply(entries: readonly Applicable[], membership?: unknown): Promise<void> {
    const applied = this.#queue.then(() => this.#apply(entries, membership))
    this.#queue = applied.catch(() => undefined)
    return applied
  }

  /**
   * Runs `work` after all earlier entries were applied, and delays later entries until it ends. `work` may change the
   * position.
   */
  exclusively(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(async () => {
      this.#isExclusive = true
      try {
        await work()
      } finally {
        this.#isExclusive = false
      }
    })
    this.#queue = done.catch(() => undefined)
    return done
  }

  /**
   * Delays all entries that are not applied yet. Resolves with a function that ends the pause, once no entry is being
   * applied.
   */
  pause(): Promise<() => void> {
    return new Promise((resolve, reject) => {
      const paused = this.exclusively(() => {
        this.#checkGoingOn()
        return new Promise<void>((resume) => {
          this.#resume = resume
          resolve(resume)
        })
      })
      paused.catch(reject)
    })
  }

  /** Applies the entries that follow the last applied entry, during a pause. */
  applyPaused(entries: readonly Applicable[]): void {
    for (let at = 0; at < entries.length;) {
      const slice = sliceFrom(entries, at)
      at += slice.length
      this.#checkGoingOn()
      assert(this.#isExclusive, 'entries are applied out of turn only during a pause')
      this.#applySlice(slice, undefined)
    }
    void this.#context.observers.meter?.finish()
    this.#ahead = this.#position.index
  }

  /** New tables contain everything up to this position. */
  moveTo(position: FlushedState): void {
    assert(this.#isExclusive || this.#isOver, 'no entry is applied while tables are replaced')
    assert(position.index >= this.#position.index, 'new tables contain all applied entries')
    this.#position = position
    this.#context.time.reach(position.timeMs)
  }

  async #apply(all: readonly Applicable[], membership: unknown): Promise<void> {
    const { turn, observers } = this.#context
    const entries = (all[0]?.index ?? 0) > this.#ahead ? all : all.filter(({ index }) => index > this.#ahead)
    for (let at = 0; at < entries.length;) {
      const slice = sliceFrom(entries, at)
      at += slice.length
      // A long entry was received and written to the log in this same turn, so the event loop runs other work first.
      const rest = bytesOf(slice) > limits.slicedBytes ? turn.spend(limits.slicedOperations) : undefined
      if (rest !== undefined) await rest
      await this.#waitForFlushes()
      const changed = at === entries.length ? membership : undefined
      const operations = countOf(slice)
      if (operations <= subBatchOperationsMax) this.#applySlice(slice, changed)
      else await this.#context.occupy(() => this.#applySubBatches(slice[0] as Applicable, changed))
      while (observers.meter?.step() === true) await turn.spend(limits.slicedOperations)
      const pause = turn.spend(operations)
      if (pause !== undefined && at < entries.length) await pause
    }
  }

  // Waits while too many memtables are unflushed. This bounds the memory; the log may grow meanwhile.
  async #waitForFlushes(): Promise<void> {
    const { tree, scheduler } = this.#context
    for (;;) {
      this.#checkGoingOn()
      if (tree.pressure() !== 'stall') return
      await scheduler.backpressureEnd()
    }
  }

  #checkGoingOn(): void {
    const failure = this.#context.failure()
    if (failure !== undefined) throw failure
    if (this.#isOver) throw new VarveError('VARVE_CLOSED', 'The database is closed.')
  }

  // It does not end with the database, whose close may flush the memtable.
  async #applySubBatches(entry: Applicable, membership: unknown): Promise<void> {
    const { engine, observers } = this.#context
    let before = 0
    for (const { payload, operations } of subBatchesOf(entry.payload)) {
      observers.presence.notePayload(payload)
      const after = entry.operations - before - operations
      const apply = () => native.applyRecords(engine, entry.index, entry.index, payload, before, after)
      if (after === 0) return this.#applySlice([entry], membership, apply)
      this.#orPoison(apply)
      before += operations
      await new Promise<void>((resolve) => timers.nextTurn(resolve))
    }
  }

  #orPoison(apply: () => number): number {
    try {
      return callNative(apply)
    } catch (error) {
      this.#context.onPoison(toVarveError(error))
      throw this.#context.failure() ?? error
    }
  }

  /** `applyRest` completes an entry whose first sub-batches are applied. */
  #applySlice(slice: readonly Applicable[], membership: unknown, applyRest?: () => number): void {
    const { engine, scheduler, time, idleMaintenance, observers } = this.#context
    if (applyRest === undefined)
      for (const { payload, operations } of slice) if (operations > 0) observers.presence.notePayload(payload)
    const next = positionAfter(this.#position, slice)
    const memtableBytes = this.#orPoison(() => {
      const bytes = applyRest?.() ?? this.#applyRecords(slice)
      const visible = native.visibleSequence(engine)
      assert(visible === next.sequence, 'each operation of an applied entry takes one sequence')
      return bytes
    })
    this.#meter(slice)
    time.onRecord?.(next.timeMs)
    this.#position = membership === undefined ? next : { ...next, membership }
    time.reach(next.timeMs)
    idleMaintenance.noteWrite()
    scheduler.yieldTo('commits')
    this.counts.entries += slice.length
    this.counts.operations += countOf(slice)
    this.counts.payloadBytes += bytesOf(slice)
    this.#rotateIfFull(memtableBytes)
  }

  /** Returns the size of the memtable. If the log cannot be read, the remaining entries are applied from their payloads. */
  #applyRecords(slice: readonly Applicable[]): number {
    const { engine } = this.#context
    let { index: last, sequence } = this.#position
    try {
      return native.applyRecords(engine, last + 1, last + slice.length, longPayloadOf(slice))
    } catch (error) {
      if (nativeCode(toVarveError(error)) !== 'IO_ERROR') throw error
    }
    let memtableBytes = 0
    for (const { index, operations, payload } of slice) {
      sequence += operations
      if (sequence > native.visibleSequence(engine)) memtableBytes = native.applyRecords(engine, index, index, payload)
    }
    return memtableBytes
  }

  /** The caller lets the meter read the last entry, which may be long. */
  #meter(slice: readonly Applicable[]): void {
    const { meter } = this.#context.observers
    if (meter === undefined) return
    assert(slice[0]?.index === this.#position.index + 1, 'entries are metered before the position passes them')
    let { sequence } = this.#position
    for (const { payload, operations } of slice) {
      if (operations > 0) meter.begin(payload, sequence)
      sequence += operations
    }
  }

  #rotateIfFull(memtableBytes: number): void {
    const { tree, scheduler } = this.#context
    if (memtableBytes < tree.memtableSize.bytes) return
    tree.rotate(this.#position)
    scheduler.wake()
  }

  /** Stops applying. The remaining entries stay in the log. */
  end(): void {
    this.#isOver = true
    this.#resume?.()
  }

  /** Resolves when the entry in progress is applied. */
  async close(): Promise<void> {
    this.end()
    await this.#queue
  }
}

const bytesOf = (slice: readonly Applicable[]): number => slice.reduce((sum, { payload }) => sum + payload.length, 0)
const countOf = (slice: readonly Applicable[]): number => slice.reduce((sum, { operations }) => sum + operations, 0)

// The payload is passed only for a single long entry. Short entries are read back from the log, many in one call.
function longPayloadOf([entry, ...others]: readonly Applicable[]): Uint8Array | undefined {
  const isLong = entry !== undefined && others.length === 0 && entry.payload.length > limits.slicedBytes
  return isLong && entry.operations > 0 ? entry.payload : undefined
}

function positionAfter(position: FlushedState, slice: readonly Applicable[]): FlushedState {
  let { index, term, timeMs, sequence } = position
  for (const entry of slice) {
    if (entry.index !== index + 1) assert(false, `entry ${entry.index} is to be applied after entry ${index}`)
    index = entry.index
    term = entry.term
    timeMs = Math.max(timeMs, entry.timeMs)
    sequence += entry.operations
  }
  return { ...position, index, term, timeMs, sequence }
}

// At least one entry, and further ones as long as the slice is small.
function sliceFrom(entries: readonly Applicable[], from: number): readonly Applicable[] {
  let operations = 0
  let bytes = 0
  let to = from
  for (let entry = entries[to]; entry !== undefined; entry = entries[++to]) {
    operations += entry.operations
    bytes += entry.payload.length
    if (to > from && (operations > limits.slicedOperations || bytes > limits.slicedBytes)) break
  }
  return entries.slice(from, to)
}
