// Backlog: bounds the size of log entries, and the bytes that a leader has accepted and not applied yet. Above that
// bound further writes wait in their order, and the server does not read from their connections. The size of a
// decision is known only once it has run, so the queue postpones the decisions that follow when the bound is reached.
import { isPlaced, type Write } from '../../store/queue.ts'
import { StoreError } from '../../store/store.ts'
import type { LogIndex } from '../core/types.ts'

interface Waiting {
  readonly sinceMs: number
  readonly start: () => void
  readonly reject: (error: Error) => void
}

export interface BacklogQueue {
  /** The size of the writes that were admitted and are not proposed yet. */
  readonly bytes: number
  rejectPostponed(error: Error): void
}

const groupBytesMax = 8 << 20
const backlogBytesMax = 64 << 20
const waitMsMax = 2_000
/** The most that the encoding adds to an operation: its kind, lengths, space and expiry. */
const operationBytes = 32

export class Backlog {
  readonly #nowMs: () => number
  readonly #queue: BacklogQueue
  /** In ascending order of the index. */
  readonly #entries: { readonly index: LogIndex; readonly bytes: number }[] = []
  readonly #waiting: Waiting[] = []
  #bytes = 0
  /** When the proposed entries have reached the bound; undefined while they are below it. */
  #fullSinceMs: number | undefined

  constructor(nowMs: () => number, queue: BacklogQueue) {
    this.#nowMs = nowMs
    this.#queue = queue
  }

  /** The bytes that may be proposed until the bound is reached. */
  get roomBytes(): number {
    return backlogBytesMax - this.#bytes
  }

  /** Starts a write of any size once the backlog is below its bound. Rejects with BUSY if that takes too long. */
  admit<Result>(write: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.length === 0 && !this.#isFull) return write()
    return new Promise((resolve, reject) => {
      this.#waiting.push({ sinceMs: this.#nowMs(), start: () => resolve(write()), reject })
    })
  }

  proposed(index: LogIndex, bytes: number): void {
    this.#entries.push({ index, bytes })
    this.#bytes += bytes
    if (this.roomBytes <= 0) this.#fullSinceMs ??= this.#nowMs()
  }

  /** The entries up to `index` are applied, or no concern of this member any more. */
  release(index: LogIndex): void {
    for (let first = this.#entries[0]; first !== undefined && first.index <= index; first = this.#entries[0]) {
      this.#entries.shift()
      this.#bytes -= first.bytes
    }
    if (this.roomBytes > 0) this.#fullSinceMs = undefined
    this.#startWaiting()
  }

  tick(): void {
    this.#startWaiting()
    const nowMs = this.#nowMs()
    if (nowMs - (this.#fullSinceMs ?? nowMs) >= waitMsMax) this.#queue.rejectPostponed(new StoreError('BUSY', busy))
    while (nowMs - (this.#waiting[0]?.sinceMs ?? nowMs) >= waitMsMax)
      this.#waiting.shift()?.reject(new StoreError('BUSY', busy))
  }

  close(error: Error): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error)
  }

  get #isFull(): boolean {
    return this.#queue.bytes >= this.roomBytes
  }

  #startWaiting(): void {
    while (this.#waiting.length > 0 && !this.#isFull) this.#waiting.shift()?.start()
  }
}

/** Splits writes into the groups for one log entry each. A write that exceeds the limit is a group of its own. */
export function groupsOf(writes: readonly Write[]): (readonly Write[])[] {
  const groups: Write[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const write of writes) {
    const size = bytesOf(write)
    if (size === 0) continue
    bytes += size
    if (bytes <= groupBytesMax) groups.at(-1)?.push(write)
    else {
      groups.push([write])
      bytes = size
    }
  }
  return groups.length > 1 ? groups : [writes]
}

/** An upper bound for the size of a write in the log. */
export function bytesOf(write: Write): number {
  let bytes = 0
  if (isPlaced(write)) {
    const { spans, from, count } = write
    for (let i = from; i < count; i++) bytes += operationBytes + (spans[4 * i + 1] ?? 0) + (spans[4 * i + 3] ?? 0)
    return bytes
  }
  for (const operation of write) {
    if (operation.type === 'deleteRange')
      bytes += (operation.range.gte?.length ?? 0) + (operation.range.lt?.length ?? 0)
    else bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0)
  }
  return bytes + write.length * operationBytes
}

const busy = 'Writes arrive faster than the cluster commits them. Nothing was written; try again.'
