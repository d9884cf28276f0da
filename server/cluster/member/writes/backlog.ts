// Backlog: bounds the size of log entries, and the bytes that a leader has accepted and not applied yet. Above that
// bound further writes wait in their order, and the server does not read from their connections. A decision counts
// with the size of its arguments until it has run. It may write more, so the queue carries over the decisions that
// follow when the bound is reached.
//
// The longest entry does not count if it exceeds the usual limit of an entry. Otherwise a single value of 70 MiB would use
// up the backlog, and short writes would get BUSY until it is applied. A second long entry counts, so memory stays bounded.

import { deadlines, msOf } from '../../../base/topology/deadlines.ts'
import type { Writes } from '../../../core/store/databases.ts'
import { bytesOf } from '../../../core/store/decisions.ts'
import { StoreError } from '../../../core/store/store.ts'
import { WaitingList } from '../../../core/store/waiting-list.ts'
import type { LogIndex } from '../../raft/types.ts'

interface Waiting {
  readonly start: () => void
  readonly reject: (error: Error) => void
}

export interface BacklogQueue {
  /** The size of the writes that were admitted and are not proposed yet. */
  readonly bytes: number
  rejectCarriedOver(error: Error): void
}

export const entryWritesBytesMax: number = 8 << 20
const backlogBytesMax = 64 << 20

export class Backlog {
  readonly #nowMs: () => number
  readonly #queue: BacklogQueue
  /** In ascending order of the index. */
  readonly #entries: { readonly index: LogIndex; readonly bytes: number }[] = []
  readonly #waiting = new WaitingList<Waiting>()
  #bytes = 0
  /** The size of the entry that does not count; 0 if there is none. */
  #exemptBytes = 0
  /** When the proposed entries have reached the bound; undefined while they are below it. */
  #fullSinceMs: number | undefined

  constructor(nowMs: () => number, queue: BacklogQueue) {
    this.#nowMs = nowMs
    this.#queue = queue
  }

  /** The bytes that may be proposed until the bound is reached. */
  get roomBytes(): number {
    return backlogBytesMax - (this.#bytes - this.#exemptBytes)
  }

  /** Starts a write of any size once the backlog is below its bound. Rejects with BUSY if that takes too long. */
  admit<Result>(write: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.count === 0 && !this.#isFull) return write()
    return new Promise((resolve, reject) => {
      this.#waiting.add({ start: () => resolve(write()), reject }, this.#nowMs())
    })
  }

  proposed(index: LogIndex, bytes: number): void {
    this.#entries.push({ index, bytes })
    this.#bytes += bytes
    this.#exemptBytes = Math.max(this.#exemptBytes, exemptBytesOf(bytes))
    if (this.roomBytes <= 0) this.#fullSinceMs ??= this.#nowMs()
  }

  /** The entries up to `index` are applied, or no concern of this member any more. */
  release(index: LogIndex): void {
    for (let first = this.#entries[0]; first !== undefined && first.index <= index; first = this.#entries[0]) {
      this.#entries.shift()
      this.#bytes -= first.bytes
      if (first.bytes === this.#exemptBytes)
        this.#exemptBytes = this.#entries.reduce((max, { bytes }) => Math.max(max, exemptBytesOf(bytes)), 0)
    }
    if (this.roomBytes > 0) this.#fullSinceMs = undefined
    this.#startWaiting()
  }

  /** `syncMs`: the time of a slow sync. */
  tick(syncMs: number): void {
    const waitMs = msOf(deadlines.backlog, syncMs)
    this.#startWaiting()
    const nowMs = this.#nowMs()
    if (nowMs - (this.#fullSinceMs ?? nowMs) >= waitMs) this.#queue.rejectCarriedOver(busy())
    this.#waiting.rejectLate(nowMs, waitMs, busy)
  }

  close(error: Error): void {
    this.#waiting.rejectAll(error)
  }

  get #isFull(): boolean {
    return this.#queue.bytes >= this.roomBytes
  }

  #startWaiting(): void {
    while (this.#waiting.count > 0 && !this.#isFull) this.#waiting.shift()?.start()
  }
}

/** Splits writes into the lists for one log entry each. A write that exceeds the limit gets an entry of its own. */
export function splitIntoEntries(writes: readonly Writes[]): (readonly Writes[])[] {
  const entries: Writes[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const write of writes) {
    const size = bytesOf(write)
    if (size === 0) continue
    bytes += size
    if (bytes <= entryWritesBytesMax) entries.at(-1)?.push(write)
    else {
      entries.push([write])
      bytes = size
    }
  }
  return entries.length > 1 ? entries : [writes]
}

const exemptBytesOf = (entryBytes: number): number => (entryBytes > entryWritesBytesMax ? entryBytes : 0)

const busy = (): Error =>
  new StoreError('BUSY', 'Writes arrive faster than the cluster commits them. Nothing was written; try again.')
