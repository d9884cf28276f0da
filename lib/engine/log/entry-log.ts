// EntryLog: the replicated log of a cluster member, stored in the write-ahead log. Entries are appended here, and
// applied later by write/applier.ts, once the group has committed them.
//
// 1. Calls take effect in their order, and `sync` covers all calls before it. Without a sync, a crash may lose the last
//    calls, but never an earlier call without all later ones.
// 2. An entry whose index is not above the last one replaces the entry with this index and all later ones.
// 3. After the first failed write or sync, even for lack of disk space, every call fails. It is unknown which of the
//    later bytes are on disk, so no later entry may be acknowledged. Opening the log again determines its content.
// 4. A call that fails with VARVE_IO_ERROR could not open or read a file, and may be repeated.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { backoffMs } from '../../base/backoff.ts'
import { timers } from '../../base/timers.ts'
import { frameEndBytes, frameStartBytes } from '../../bytes/frame.ts'
import { callNative } from '../../disk/fs.ts'
import { memberPatience } from '../../disk/retries.ts'
import { emptyBody, entriesOf, framed, hardStateKind, kindNumbers, type LogEntry } from './entry.ts'
import type { Log } from './log.ts'

/** The state that a Raft member must persist. `commit` is a lower bound. Entries up to it are never replaced. */
export interface HardState {
  readonly term: number
  readonly vote: number
  readonly commit: number
}

export interface EntryLogOptions {
  readonly engine: native.Engine
  readonly log: Log
  /** The last index that the log had before the database joined the group. */
  readonly sinceIndex: number
  /** The error after which nothing is written any more; undefined if there was none. */
  readonly failure: () => Error | undefined
  /** Refuses further writes: `failure` returns the error from then on. */
  readonly onPoison: (error: Error) => void
  /** `tryRead` has failed. */
  readonly onReadError: (error: Error) => void
}

const hardStateBytes = 24
/** Enough for a value of 8 MiB. */
const keptPayloadBytesMax = (8 << 20) + (64 << 10)
/** The most that one call reads, unless a single entry is longer. */
const readBytesMax = 8 << 20
/** Failed reads that are further apart do not count as one fault. */
const faultGapMs = 10_000

export class EntryLog {
  readonly #options: EntryLogOptions
  readonly #hardStateFrame = Buffer.alloc(frameStartBytes + hardStateBytes + frameEndBytes)
  /**
   * A reused buffer for entries that come without a frame. The addon copies it within the call, and copying is cheaper
   * than allocating memory.
   */
  #frame = framed(emptyBody.payload)
  #lastIndex: number
  #hardState: HardState
  /** The failures of `tryRead` in a row, and the index at which the last one began. */
  #unread: { readonly first: number; readonly tries: number; readonly retryAtMs: number } | undefined

  constructor(options: EntryLogOptions) {
    this.#options = options
    const { index, hardTerm, hardVote, hardCommit } = options.log.state()
    this.#lastIndex = index
    this.#hardState = { term: hardTerm, vote: hardVote, commit: hardCommit }
  }

  /** The index of the first entry in the log; the index after the last one if the log is empty. */
  get firstIndex(): number {
    return Math.max(this.#options.log.firstIndex, this.#options.sinceIndex + 1)
  }

  get lastIndex(): number {
    return this.#lastIndex
  }

  get hardState(): HardState {
    return this.#hardState
  }

  /** The term of an entry, or of the entry before the first one; undefined outside this range. */
  term(index: number): number | undefined {
    if (index > this.#lastIndex || index < this.firstIndex - 1) return undefined
    return callNative(() => native.recordTerm(this.#options.engine, index))
  }

  /**
   * Returns the entries from `first` on: about `bytesMax` bytes at most, but at least one entry. Returns undefined if
   * the log begins after `first`.
   */
  read(first: number, bytesMax: number): LogEntry[] | undefined {
    if (first < this.firstIndex) return undefined
    if (first > this.#lastIndex) return []
    return entriesOf(this.readRecords(first, bytesMax))
  }

  /**
   * `read` for a caller that cannot wait, and asks again later. It returns no entries during the pause after an error of
   * the disk, and throws if the error lasts.
   */
  tryRead(first: number, bytesMax: number): LogEntry[] | undefined {
    if (this.#unread !== undefined && first >= this.firstIndex) {
      const lateMs = timers.monotonicMs() - this.#unread.retryAtMs
      if (lateMs < 0) return []
      if (lateMs > faultGapMs) this.#unread = undefined
    }
    try {
      const entries = this.read(first, bytesMax)
      if (this.#unread?.first === first) this.#unread = undefined
      return entries
    } catch (error) {
      const tries = (this.#unread?.tries ?? 0) + 1
      if (!memberPatience.isRepeated(error) || tries >= memberPatience.triesMax) throw error
      this.#unread = { first, tries, retryAtMs: timers.monotonicMs() + backoffMs(tries, memberPatience) }
      this.#options.onReadError(error as Error)
      return []
    }
  }

  /** The bytes that `entriesOf` turns into the result of `read`. */
  readRecords(first: number, bytesMax: number): Buffer {
    assert(first >= this.firstIndex && first <= this.#lastIndex, 'a read of the log begins at one of its entries')
    const bytes = Math.floor(Math.max(0, Math.min(bytesMax, readBytesMax)))
    return callNative(() => native.readRecords(this.#options.engine, first, bytes))
  }

  /** The log restarts after this index; all of its entries are gone. */
  noteRestart(index: number): void {
    this.#lastIndex = index
  }

  /** Appends entries with consecutive indexes. */
  append(entries: readonly LogEntry[]): void {
    this.#write(() => {
      for (const entry of entries) this.#append(entry)
    })
  }

  #append({ kind, term, index, timeMs, operations, payload, frame }: LogEntry): void {
    const { engine, log } = this.#options
    const room = frame ?? this.#framed(payload)
    native.appendRecord(engine, kindNumbers[kind], term, index, timeMs, operations, room, payload.length)
    this.#lastIndex = index
    log.noteAppend(frameStartBytes + payload.length + frameEndBytes)
  }

  #framed(payload: Uint8Array): Uint8Array {
    if (payload.length > keptPayloadBytesMax) return framed(payload)
    if (this.#frame.length < frameStartBytes + payload.length + frameEndBytes) this.#frame = framed(payload)
    else this.#frame.set(payload, frameStartBytes)
    return this.#frame
  }

  /** The hard state is written after the entries that its commit index covers. */
  setHardState({ term, vote, commit }: HardState): void {
    const { engine, log } = this.#options
    const frame = this.#hardStateFrame
    for (const [at, word] of [term, vote, commit].entries())
      frame.writeBigUInt64LE(BigInt(word), frameStartBytes + at * 8)
    this.#write(() => {
      native.appendRecord(engine, hardStateKind, 0, 0, 0, 0, frame, hardStateBytes)
      this.#hardState = { term, vote, commit }
      log.noteAppend(frame.length)
    })
  }

  #write(work: () => void): void {
    const { failure, onPoison } = this.#options
    const known = failure()
    if (known !== undefined) throw known
    try {
      // No caller is answered before the next sync, so the record may wait in memory until then.
      this.#options.log.expect(true)
      callNative(work)
    } catch (error) {
      if (!this.#options.log.isIntactAfter(error)) onPoison(error as Error)
      throw failure() ?? error
    }
    // Starting the next segment may have failed after the record was written.
    const late = failure()
    if (late !== undefined) throw late
  }

  /** Resolves when everything that was appended before the call is on disk. Calls resolve in their order. */
  async sync(): Promise<void> {
    const { log, failure, onPoison } = this.#options
    const known = failure()
    if (known !== undefined) throw known
    try {
      await log.sync()
    } catch (error) {
      onPoison(error as Error)
      throw failure() ?? error
    }
    const late = failure()
    if (late !== undefined) throw late
  }
}
