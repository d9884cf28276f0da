// ChangeSource: the log as change feeds read it. The thread that has the files reads its History (LocalSource). An
// attached thread asks the owner (sharing/rpc/remote-source.ts).

import { carriedOver, type Lineage } from '../engine/tree/lineage.ts'
import { Cursor, type Logged } from './cursor.ts'
import type { History } from './history.ts'

/** A sequence, and the lineage under which it was reached. A refresh may give a read-only database another lineage. */
export interface Position {
  readonly sequence: number
  readonly lineage: Lineage
}

export interface Slice extends Position {
  /** The operations up to `sequence` that no earlier slice had. They may not be on disk yet. */
  readonly operations: readonly Logged[]
  /** Whether the slice reaches every write that was made before it was requested. */
  readonly isLast: boolean
}

/** Keeps the records that it has not returned yet in the log, until it is closed. */
export interface LogReader {
  /** `keptIndex`: the log also keeps the records from this index on. Rejects at the end of a log that has failed. */
  next(keptIndex?: number): Promise<Slice>
  close(): void
}

export interface ChangeSource {
  readonly lineage: Lineage
  /** The sequence after which the log has every change. An attached thread knows only a lower bound. */
  readonly start: number
  /** The sequence of the last write. */
  now(): number
  /** Throws VARVE_HISTORY_GONE, or leaves that to the first `next`. */
  open(since: Position | 'start'): LogReader
  /** Resolves when the record is on disk. */
  sync(index: number): Promise<void>
  /** Resolves when there may be an operation after this sequence, or the log has failed or is closed. */
  wait(sequence: number): Promise<void>
  /** Throws if the database is closed. */
  checkOpen(): void
}

const pollMs = 1000

// The log of a member also changes without a write, as by the installation of a snapshot. A log may have failed since
// the caller has read it.
function nextWrite(history: History): Promise<unknown> {
  const { applier, writer } = history.context
  return history.sleep(applier === undefined && writer.failure === undefined ? undefined : pollMs)
}

export class LocalSource implements ChangeSource {
  readonly #history: History
  readonly #waitForWrite: () => Promise<unknown>

  /** `waitForWrite` resolves when the log may have grown. */
  constructor(history: History, waitForWrite = (): Promise<unknown> => nextWrite(history)) {
    this.#waitForWrite = waitForWrite
    this.#history = history
  }

  get lineage(): Lineage {
    return this.#history.lineage
  }

  get start(): number {
    return this.#history.start
  }

  now(): number {
    const { applier, writer } = this.#history.context
    return applier?.position.sequence ?? writer.lastSequence()
  }

  open(since: Position | 'start'): LogReader {
    return new LocalReader(this.#history, since === 'start' ? { sequence: this.start, lineage: this.lineage } : since)
  }

  sync(index: number): Promise<void> {
    return this.#history.sync(index)
  }

  async wait(sequence: number): Promise<void> {
    this.checkOpen()
    if (this.#history.end.sequence <= sequence) await this.#waitForWrite()
  }

  checkOpen(): void {
    this.#history.context.checkOpen()
  }
}

class LocalReader implements LogReader {
  readonly #history: History
  #lineage: Lineage
  #cursor: Cursor
  #isClosed = false

  constructor(history: History, since: Position) {
    this.#history = history
    this.#lineage = history.lineage
    this.#cursor = this.#cursorAt(since)
  }

  #cursorAt({ sequence, lineage }: Position): Cursor {
    const history = this.#history
    return new Cursor(history, carriedOver(sequence, lineage, history.lineage, history.end.sequence))
  }

  async next(keptIndex?: number): Promise<Slice> {
    const { context } = this.#history
    context.checkOpen()
    const written = context.writer.drain()
    if (written !== undefined && this.#cursor.isAtEnd) await written
    return context.writer.whenFree(() => this.#take(keptIndex, written === undefined))
  }

  #take(keptIndex: number | undefined, wasDrained: boolean): Slice {
    const history = this.#history
    const { writer } = history.context
    history.context.checkOpen()
    if (this.#isClosed) return { operations: [], sequence: this.#cursor.sequence, lineage: this.#lineage, isLast: true }
    if (this.#lineage !== history.lineage) {
      const cursor = this.#cursorAt({ sequence: this.#cursor.sequence, lineage: this.#lineage })
      this.#cursor.close()
      this.#cursor = cursor
      this.#lineage = history.lineage
    }
    const cursor = this.#cursor
    if (writer.failure !== undefined && cursor.isAtEnd) throw writer.failure
    history.keep(this, keptIndex)
    const operations = cursor.take()
    const { end } = history
    const isAtEnd = cursor.hasReached(end)
    // The log may end with the skipped sequences of a write that has failed.
    const sequence = isAtEnd ? Math.max(cursor.sequence, end.sequence) : cursor.sequence
    const isLast = isAtEnd && (wasDrained || writer.drain() === undefined)
    return { operations, sequence, lineage: this.#lineage, isLast }
  }

  close(): void {
    this.#isClosed = true
    this.#cursor.close()
    this.#history.keep(this, undefined)
  }
}
