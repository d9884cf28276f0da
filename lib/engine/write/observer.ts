// WriteObservers: reports written operations to at most three observers.
//
// - The *listener* gets all operations. It is a server that shares the database with a program.
// - The *watcher* needs only those of some keys. It wakes the calls that wait for an element of a collection.
// - The *meter* reads whole records, and follows the size of caches. The RecordWriter or the Applier calls it.
//
// Operations are reported in the order of the log, once they are visible and before a decision can read them. Those of
// a large record, which a thread writes, are reported in slices.

import type { Batch } from '../../bytes/batch.ts'
import { type KeyFilter, type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'
import { frameStartBytes } from '../../bytes/frame.ts'
import type { Turn } from '../read/turn.ts'
import { CollectionPresence } from './collection-presence.ts'

export interface WriteListener {
  /** Records are decoded only while this is true. */
  readonly isListening: boolean
  /** `isOwn`: written within `Writer.own`. It must not throw or use the database, and has to copy what it keeps. */
  written(operations: readonly LoggedOperation[], isOwn: boolean): void
}

/** It does not see what is written within `Writer.own`. */
export interface KeyWatcher {
  wants(batch: Pick<Batch, 'mayHaveHeads'>): boolean
  readonly mayWant: KeyFilter
  /** It must not throw or use the database. */
  written(operations: Iterable<LoggedOperation>): void
}

export interface RecordMeter {
  /** Takes an applied record, after it has finished the last one. The payload must not change until it is read. */
  begin(payload: Uint8Array, sequenceBefore: number): void
  /** Reads a slice of the record, and returns whether more is left. */
  step(): boolean
  /** Reads the rest. Returns a promise if the writers of the record have to wait. */
  finish(): Promise<void> | undefined
  /** Whether it has to see all writes into the space. */
  covers(space: number): boolean
  /** The tables were replaced. */
  reset(): void
}

interface Rest {
  readonly operations: Iterator<LoggedOperation, void>
  readonly isOwn: boolean
  readonly listener: WriteListener | undefined
  readonly watcher: KeyWatcher | undefined
}

export const payloadOf = ({ frame, payloadBytes }: Batch): Uint8Array =>
  frame.subarray(frameStartBytes, frameStartBytes + payloadBytes)

const sliceOperations = 200

export class WriteObservers {
  listener: WriteListener | undefined
  watcher: KeyWatcher | undefined
  meter: RecordMeter | undefined
  /** It is no observer of operations: it learns only which kinds of subkeys a record has. */
  readonly presence = new CollectionPresence()
  readonly #turn: Turn
  /** What is left to show of the last record. */
  #rest: Rest | undefined

  constructor(turn: Turn) {
    this.#turn = turn
  }

  /** Whether an observer may need to see puts of plain values. */
  get wantsPuts(): boolean {
    return this.listener !== undefined || this.watcher?.wants({ mayHaveHeads: false }) === true
  }

  /** Shows a record that was written on the event loop. */
  show(batch: Batch, isOwn: boolean): void {
    this.presence.note(batch.systemPrefixes)
    const watcher = this.#watcherOf(batch, isOwn)
    watcher?.written(operationsOf(payloadOf(batch), false, 0, watcher.mayWant))
    if (this.listener === undefined) return
    this.#expect(batch, isOwn, undefined)
    while (this.#rest !== undefined) this.#showSlice()
  }

  /** Announces the record that a thread writes. `cancel` has to follow before its batch is freed. */
  expect(batch: Batch, isOwn: boolean): void {
    this.presence.note(batch.systemPrefixes)
    this.#expect(batch, isOwn, this.#watcherOf(batch, isOwn))
  }

  get isExpecting(): boolean {
    return this.#rest !== undefined
  }

  #expect(batch: Batch, isOwn: boolean, watcher: KeyWatcher | undefined): void {
    // A synchronous read writes later records before the event loop has heard that the thread is done.
    while (this.#rest !== undefined) this.#showSlice()
    const listener = this.listener?.isListening === true ? this.listener : undefined
    if (listener !== undefined || watcher !== undefined)
      this.#rest = { operations: operationsOf(payloadOf(batch)), isOwn, listener, watcher }
  }

  #watcherOf(batch: Batch, isOwn: boolean): KeyWatcher | undefined {
    return !isOwn && this.watcher?.wants(batch) === true ? this.watcher : undefined
  }

  /** Lets the event loop continue between slices. */
  async showExpected(): Promise<void> {
    while (this.#rest !== undefined) {
      this.#showSlice()
      await this.#turn.spend(sliceOperations)
    }
  }

  cancel(): void {
    this.#rest = undefined
  }

  #showSlice(): void {
    const rest = this.#rest
    if (rest === undefined) return
    const slice: LoggedOperation[] = []
    while (this.#rest !== undefined && slice.length < sliceOperations) {
      const next = rest.operations.next()
      if (next.done === true) this.#rest = undefined
      else slice.push(next.value)
    }
    if (slice.length > 0 && rest.listener === this.listener) this.listener?.written(slice, rest.isOwn)
    rest.watcher?.written(slice)
  }
}
