// PendingRecord: a record of the log whose callers are not answered yet. It holds the promises of its writes.

import { noop } from '../../base/empty.ts'

export interface PendingRecord {
  /** The cost in point reads, for read/turn.ts. */
  weight: number
  readonly written: Promise<void>
  readonly resolve: () => void
  readonly reject: (error: Error) => void
  /** true if every caller waits until the write is on disk. */
  isDurable: boolean
  /** Whether it was written within `Writer.own`. */
  isOwn: boolean
  /** Whether it has only single puts and deletes in the system space. @see Health.conflict */
  isSystem: boolean
  /** The callers also wait for this, because a cache into which they have put is behind with its evictions. */
  eviction: Promise<void> | undefined
  /** The promise of the callers that wait until the write is on disk; undefined if there are none. */
  durable: Promise<void> | undefined
  resolveDurable: () => void
  rejectDurable: (error: Error) => void
}

/** The part of a record that a synchronous write has, too. */
export type RecordFacts = Pick<PendingRecord, 'isDurable' | 'isOwn' | 'eviction'>

// All promises share one executor, because a writer that awaits each put would pay for a closure with each.
let lastResolve: () => void = noop
let lastReject: (error: Error) => void = noop
function capture(resolve: () => void, reject: (error: Error) => void): void {
  lastResolve = resolve
  lastReject = reject
}

export function newRecord(): PendingRecord {
  const written = new Promise<void>(capture)
  return {
    weight: 0,
    isDurable: true,
    isOwn: false,
    isSystem: false,
    eviction: undefined,
    written,
    resolve: lastResolve,
    reject: lastReject,
    durable: undefined,
    resolveDurable: noop,
    rejectDurable: noop
  }
}

export function durablePart(record: PendingRecord): Promise<void> {
  if (record.durable !== undefined) return record.durable
  record.durable = new Promise<void>(capture)
  record.resolveDurable = lastResolve
  record.rejectDurable = lastReject
  return record.durable
}

/** Rejects the promises of all callers that are not answered yet. */
export function rejectRecord(record: PendingRecord, error: Error): void {
  // Perhaps all callers use `durable`. The rejection of `written` must then not be reported as unhandled.
  if (record.durable !== undefined) record.written.catch(noop)
  record.reject(error)
  record.rejectDurable(error)
}
