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
  /** The callers also wait for this, because a cache into which they have put is behind with its evictions. */
  eviction: Promise<void> | undefined
  /** The promise of the callers that wait until the write is on disk; undefined if there are none. */
  durable: Promise<void> | undefined
  resolveDurable: () => void
  rejectDurable: (error: Error) => void
}

/** The part of a record that a synchronous write has, too. */
export type RecordFacts = Pick<PendingRecord, 'isDurable' | 'isOwn' | 'eviction'>

export function newRecord(): PendingRecord {
  let resolve: () => void = noop
  let reject: (error: Error) => void = noop
  const written = new Promise<void>((accept, refuse) => {
    resolve = accept
    reject = refuse
  })
  return {
    weight: 0,
    isDurable: true,
    isOwn: false,
    eviction: undefined,
    written,
    resolve,
    reject,
    durable: undefined,
    resolveDurable: noop,
    rejectDurable: noop
  }
}

export function durablePart(record: PendingRecord): Promise<void> {
  if (record.durable !== undefined) return record.durable
  record.durable = new Promise<void>((accept, refuse) => {
    record.resolveDurable = accept
    record.rejectDurable = refuse
  })
  // The callers get the rejection through `durable`. If no caller uses `written`, its rejection must not be reported as
  // unhandled.
  record.written.catch(noop)
  return record.durable
}
