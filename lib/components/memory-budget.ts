// A memory budget: one block cache and one limit of memory for several databases of a thread.
//
// The budget is checked when a small share of it has been written, and shortly after the tables of a database have
// changed. The largest memtables are then flushed until the rest takes half of the budget, and the block cache gets
// what memtables and open tables leave.

import native from '#native'
import { checkOptions } from '../base/known-options.ts'
import type { Disk } from '../disk/fs.ts'
import { Alarm } from '../engine/tree/alarm.ts'
import { type CacheSizing, capacityBytesMin, setCapacity } from '../engine/tree/cache-size.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { memtableEntryBytes } from '../engine/tree/memtable-size.ts'
import {
  budgetBrand,
  limits,
  type MemoryBudget,
  type MemoryBudgetOptions,
  type Settings,
  settingsOf
} from '../options/options.ts'

/** A database, as its budget sees it. @internal */
export interface BudgetUser {
  readonly engine: native.Engine
  readonly tree: LsmTree
  /** Starts a flush of the memtable. Returns false if the database cannot flush. */
  flushSoon(): boolean
  /** Blocks until the frozen memtables are flushed, if the database can flush. */
  finishFlushes(): void
}

/** The shares of the budget for the memtables that accept writes, and for the writes between two checks. */
const share = { memtables: 1 / 2, step: 1 / 64 } as const
const checkMs = 100

const caches = new FinalizationRegistry<native.Cache>((cache) => native.release(cache))
const usedBytesOf = (memtable: native.Memtable): number => native.memtableStats(memtable).usedBytes

/** @internal */
export class SharedBudget implements MemoryBudget {
  readonly [budgetBrand] = true
  readonly memoryBytes: number
  readonly blockCacheBytes: number
  readonly cache: native.Cache
  readonly #users = new Set<BudgetUser>()
  readonly #alarm = new Alarm(() => this.#check())
  readonly #cacheBytesMax: number
  #capacityBytes: number
  #pinnedBytes = 0
  #writtenBytes = 0
  #frozenBytes = 0

  constructor({ memoryBytes, blockCacheBytes, cacheBytesMax }: Settings) {
    this.memoryBytes = memoryBytes
    this.blockCacheBytes = blockCacheBytes
    this.#cacheBytesMax = cacheBytesMax
    this.#capacityBytes = Math.max(capacityBytesMin, Math.min(blockCacheBytes, this.#capacityFor(0)))
    this.cache = native.createCache(this.#capacityBytes)
    caches.register(this, this.cache)
  }

  /** Counts a database until `end` of the result is called. */
  join(user: BudgetUser): CacheSizing {
    this.#users.add(user)
    return {
      update: () => this.#alarm.set(checkMs),
      end: () => void this.#users.delete(user),
      // Memtables are flushed and the cache shrinks, but nothing frees what open tables keep.
      isOverBudget: () => this.#pinnedBytes > this.memoryBytes * (1 - share.memtables)
    }
  }

  noteWritten(payloadBytes: number, operations: number): void {
    this.#writtenBytes += payloadBytes + operations * memtableEntryBytes
    if (this.#writtenBytes >= this.memoryBytes * share.step) this.#check()
  }

  /** Precedes a synchronous write. Blocks for the flushes of all databases, if frozen memtables fill the rest of the budget. */
  catchUp(): void {
    if (this.#frozenBytes <= this.memoryBytes * (1 - share.memtables)) return
    this.#frozenBytes = 0
    for (const user of this.#users) user.finishFlushes()
  }

  #check(): void {
    this.#writtenBytes = 0
    const active = [...this.#users].map((user) => ({ user, bytes: usedBytesOf(user.tree.memtable) }))
    let activeBytes = active.reduce((sum, { bytes }) => sum + bytes, 0)
    this.#pinnedBytes = 0
    this.#frozenBytes = 0
    for (const { tree } of this.#users) {
      this.#pinnedBytes += tree.pinnedBytes()
      for (const { memtable } of tree.frozen) this.#frozenBytes += usedBytesOf(memtable)
    }
    const capacityBytes = this.#capacityFor(activeBytes + this.#frozenBytes + this.#pinnedBytes)
    const [any] = this.#users
    if (any !== undefined && capacityBytes !== this.#capacityBytes) {
      setCapacity(any.engine, capacityBytes, this.blockCacheBytes)
      this.#capacityBytes = capacityBytes
    }
    for (const { user, bytes } of active.sort((a, b) => b.bytes - a.bytes)) {
      if (activeBytes <= this.memoryBytes * share.memtables) return
      // With this many frozen memtables its writers wait already.
      if (user.tree.frozen.length < limits.frozenMax && user.flushSoon()) activeBytes -= bytes
    }
  }

  // The capacity changes in steps, because at each change the cache forgets which blocks it has evicted lately.
  #capacityFor(takenBytes: number): number {
    const stepBytes = Math.ceil(this.memoryBytes * share.step)
    const roomBytes = this.memoryBytes - Math.ceil(takenBytes / stepBytes) * stepBytes
    return Math.max(capacityBytesMin, Math.min(this.#cacheBytesMax, roomBytes))
  }
}

/**
 * Creates a budget of memory that several databases share, with one block cache for all of them. Pass it to `open` as
 * the option `memoryBudget`. It belongs to the thread that has created it.
 *
 * @throws VarveError: VARVE_INVALID_ARGUMENT
 * @example
 * import { createMemoryBudget, open } from 'varve'
 * const memoryBudget = createMemoryBudget({ memoryBytes: 128 * 2 ** 20 })
 * await using first = await open('./tenant-1', { memoryBudget })
 * await using second = await open('./tenant-2', { memoryBudget })
 */
export function createMemoryBudget(options: MemoryBudgetOptions = {}): MemoryBudget {
  checkOptions('createMemoryBudget', options, ['memoryBytes', 'blockCacheBytes'])
  return new SharedBudget(settingsOf(options))
}

/** @internal */
export const budgetOf = ({ memoryBudget }: Settings): SharedBudget | undefined =>
  memoryBudget as SharedBudget | undefined

/** Creates the engine of a database, with its own block cache or that of its budget. @internal */
export function createEngine(disk: Disk, settings: Settings): native.Engine {
  return native.createEngine(disk.executor, disk.fs, settings.blockCacheBytes, budgetOf(settings)?.cache)
}
