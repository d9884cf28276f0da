// Cursor: reads the operations of the log in their order, a slice at a time.

import { type LoggedOperation, operationsOf } from '../bytes/batch-reader.ts'
import type { History, LogRecord } from './history.ts'

export interface Logged {
  readonly operation: LoggedOperation
  readonly sequence: number
  readonly record: LogRecord
}

const readBytes = 64 << 10
const sliceOperations = 256

export class Cursor {
  /** The operations that were decoded so far, including skipped ones, and the size of their keys and values. */
  readonly work = { operations: 0, bytes: 0 }
  readonly #history: History
  #sequence: number
  #nextIndex: number
  /** The records that were read, and the rest of their operations. */
  #pending: { readonly records: readonly LogRecord[]; readonly rest: Generator<Logged, void> } | undefined

  /** Throws VARVE_HISTORY_GONE if the log lacks an operation after `since`. */
  constructor(history: History, since: number) {
    this.#history = history
    this.#sequence = since
    this.#nextIndex = history.locate(since)
    history.keep(this, this.#nextIndex)
  }

  /** The last operation that was returned. */
  get sequence(): number {
    return this.#sequence
  }

  /** The last record that was read. */
  get index(): number {
    return this.#nextIndex - 1
  }

  get heldBytes(): number {
    return this.#pending?.records[0]?.payload.buffer.byteLength ?? 0
  }

  get isAtEnd(): boolean {
    return this.#pending === undefined && this.#nextIndex > this.#history.end.index
  }

  /** Returns the next operations. There may be none before the end. REQUIRES: no thread is writing. */
  take(countMax = sliceOperations): Logged[] {
    if (this.#pending === undefined) this.#read()
    const { work } = this
    const [operationsEnd, bytesEnd] = [work.operations + sliceOperations, work.bytes + readBytes]
    const slice: Logged[] = []
    while (this.#pending !== undefined && slice.length < countMax) {
      const { done, value } = this.#pending.rest.next()
      if (done) this.#pending = undefined
      else if (value.sequence > this.#sequence) slice.push(value)
      work.bytes += done ? 0 : bytesOf(value.operation)
      if (++work.operations >= operationsEnd || work.bytes >= bytesEnd) break
    }
    this.#sequence = slice.at(-1)?.sequence ?? this.#sequence
    return slice
  }

  #read(): void {
    const history = this.#history
    // The records that have left the log may all be empty.
    if (this.#nextIndex < history.context.log.state().firstIndex) this.#nextIndex = history.locate(this.#sequence)
    if (this.isAtEnd) return
    const records = history.read(this.#nextIndex, readBytes)
    history.keep(this, this.#nextIndex)
    this.#nextIndex += records.length
    this.work.operations += records.length
    this.#pending = { records, rest: operationsIn(records) }
  }

  /** Frees the records that were read. `take` reads them again. */
  dropRecords(): void {
    this.#nextIndex -= this.#pending?.records.length ?? 0
    this.#pending = undefined
  }

  close(): void {
    this.#pending = undefined
    this.#history.keep(this, undefined)
  }
}

function bytesOf(operation: LoggedOperation): number {
  if (operation.type === 'deleteRange') return operation.range.gte.length + (operation.range.lt?.length ?? 0)
  return operation.key.length + (operation.type === 'put' ? (operation.value?.length ?? 0) : 0)
}

function* operationsIn(records: readonly LogRecord[]): Generator<Logged, void> {
  for (const record of records) {
    if (record.kind !== 'batches') continue
    let { sequence } = record
    for (const operation of operationsOf(record.payload, true)) yield { operation, sequence: sequence++, record }
  }
}
