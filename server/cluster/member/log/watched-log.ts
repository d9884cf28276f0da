// MemberWatchedLog: reports the puts and swaps of log entries to the watches of a member (store/watches.ts). A watch lives
// on the member of its client and sees what that member applies, so a change of leader does not affect it.
import { isSubkey } from '../../../../lib/internal/collections.ts'
import { type EntryBody, operationsOf } from '../../../../lib/internal/member.ts'
import { positionsKey, swappedDatabaseOf, systemSpace } from '../../../core/store/databases.ts'
import type { WatchedLog, Watches } from '../../../core/store/watches.ts'
import type { Entry, LogIndex } from '../../raft/types.ts'
import type { MemberDatabases } from '../databases.ts'
import { eachPart, isLong, isOfSystem, namesRecord } from './entries.ts'
import type { MemberLog } from './log.ts'

/** A replay examines this much in one turn of the event loop. */
const sliceBytes = 256 * 2 ** 10

export class MemberWatchedLog implements WatchedLog {
  readonly #log: MemberLog
  readonly #databases: MemberDatabases
  readonly #applied: () => LogIndex

  constructor(log: MemberLog, databases: MemberDatabases, applied: () => LogIndex) {
    this.#log = log
    this.#databases = databases
    this.#applied = applied
  }

  get applied(): LogIndex {
    return this.#applied()
  }

  get last(): LogIndex {
    return this.#log.lastIndex()
  }

  async replay(since: LogIndex, last: LogIndex, to: Watches): Promise<void> {
    // Another leader may have cut off the end of the log. The entries that replace it are reported when they are applied.
    for (let next = since + 1; next <= Math.min(last, this.last);) {
      const entries = this.#log.entries(next, Math.min(last, this.last) + 1, sliceBytes) ?? []
      if (entries.length === 0) return to.reset()
      if (entries.some(isLong)) await eachPart(entries, (entry) => this.report([entry], to))
      else this.report(entries, to)
      next += entries.length
      if (next <= last) await new Promise(setImmediate)
    }
  }

  report(entries: readonly Entry[], to: Watches): void {
    try {
      // After a swap among these entries, a space does not belong to the database that it had at the time of a put.
      const hasSwap = to.needsPuts && entries.some((entry) => namesRecord(entry, positionsKey))
      const databases = hasSwap ? undefined : new Map<number, number>()
      for (const entry of entries) {
        if (entry.kind !== 'normal' || entry.payload.ref === undefined) continue
        if (to.needsPuts || isOfSystem(entry))
          this.#reportEntry(entry.index, entry.payload.ref as EntryBody, to, databases)
      }
    } catch {
      // The names of the spaces lie in a damaged table. The member must go on, so that it can repair the table.
      to.reset()
    }
  }

  /** `databases` caches the database of each space. Without it, a put touches its key in all databases. */
  #reportEntry(index: LogIndex, { payload }: EntryBody, to: Watches, databases?: Map<number, number>): void {
    let swapped: number[] | undefined
    for (const operation of operationsOf(payload)) {
      if (operation.type !== 'put') continue
      const { space, key } = operation
      if (space === systemSpace) {
        if (isSubkey(key)) continue
        const text = Buffer.from(key).toString('latin1')
        if (text === positionsKey) swapped = []
        const database = swappedDatabaseOf(text)
        if (database !== undefined) swapped?.push(database)
        continue
      }
      if (databases?.has(space) === false) databases.set(space, this.#databases.databaseOf(space))
      const database = databases?.get(space)
      // A space is unknown until the entry that creates it is applied.
      to.put(key, database === -1 ? undefined : database)
    }
    if (swapped === undefined) return
    // The databases show what the swap has brought only while it is the last entry.
    const isVisible = index === this.#databases.lastApplying && index === this.#log.applied
    to.swapped(swapped, (database, key) => !isVisible || this.#databases.holds(database, key))
  }
}
