// Quota: a limit for the size of the data, which clients know as `maxmemory` with the policy `noeviction`. The size is
// measured once a second, so that requests only read a flag.

import type { Arguments, CommandDescription } from '../protocol/description.ts'
import { errorReply, type Reply } from '../protocol/reply.ts'
import { dataBytesOf, type Store } from '../store/store.ts'

const overQuota = errorReply("command not allowed when used memory > 'maxmemory'.", 'OOM')

const flushTicks = 5

/** REQUIRES: the command has the flag `write`. */
export const addsData = (command: CommandDescription, args: Arguments): boolean =>
  command.addsData?.(args) ?? !command.flags.includes('allow_oom')

export class Quota {
  readonly #store: Store
  #bytesMax = 0
  #isExceeded = false
  #ticks = 0

  constructor(store: Store) {
    this.#store = store
  }

  /** 0 means no limit. */
  get bytesMax(): number {
    return this.#bytesMax
  }

  set bytesMax(bytes: number) {
    this.#bytesMax = bytes
    this.tick()
  }

  get isExceeded(): boolean {
    return this.#isExceeded
  }

  /** The size of the tables and the memtable. */
  get usedBytes(): number {
    return dataBytesOf(this.#store)
  }

  refusalOf(command: CommandDescription, args: Arguments): Reply | undefined {
    if (!this.#isExceeded || !command.flags.includes('write')) return undefined
    return addsData(command, args) ? overQuota : undefined
  }

  /** Has to be called about once a second. */
  tick(): void {
    // A memtable that is being flushed is missing from the size, so the data has not shrunk.
    const isFlushing = this.#isExceeded && (this.#store.engineStats()?.memory.frozen ?? 0) > 0
    this.#isExceeded = this.#bytesMax > 0 && (isFlushing || this.usedBytes > this.#bytesMax)
    // Without puts the memtable never fills, and deletes free nothing until they are in tables. The engine reports errors.
    if (this.#isExceeded && ++this.#ticks % flushTicks === 0) this.#store.databases.flush().catch(() => undefined)
  }
}
