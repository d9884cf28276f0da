// EntryReader: reads an entry with its sequence and expiry. `getWhole` and `getWholeInSlices` return a paged string as
// a plain one, and the other reads return its head.

import native from '#native'
import { noBytes } from '../../base/empty.ts'
import { toVarveError } from '../../base/errors.ts'
import type { KeyList } from '../../base/key-list.ts'
import { SlabBuffer } from '../../base/slab-buffer.ts'
import type { Entries, Entry } from '../../base/source.ts'
import { timers } from '../../base/timers.ts'
import { isPaged } from '../../collections/structures/head.ts'
import { callNative } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { BitmapScan } from './bitmap-scan.ts'
import { diskNeeded, missing, type Tier, tiers, wouldBlock } from './reader.ts'
import { Slabs, slabValueBytesMax } from './slabs.ts'

export interface StoredEntry {
  /** Empty if the value was not requested. */
  readonly value: Buffer
  readonly sequence: number
  /** Milliseconds since 1970; 0 if the entry does not expire. */
  readonly expiresAt: number
  /** The value is a head: of a collection, or of a paged string. */
  readonly isTyped?: true | undefined
}

/** The value is longer than the caller wants to copy on its thread. */
export const longValue: unique symbol = Symbol('long value')

type Found = StoredEntry | undefined | typeof diskNeeded
type Request = [space: number, key: string | Uint8Array, sequence: number, nowMs: number, tier: Tier, wants: boolean]

const left = -16
const facts = new Float64Array(3)
const manyMax = 64
const keySizes = new Uint32Array(manyMax)
const sizes = new Int32Array(manyMax)
const manyFacts = new Float64Array(facts.length * manyMax)
const bitmapReadsPerTurn = 4
let ownSlabs: Slabs | undefined
let systemSlabs: Slabs | undefined

/** The system space, whose id is 0, has the pages of collections. Only a few of them would fit into a usual slab. */
function slabsOf(space: number): Slabs {
  ownSlabs ??= new Slabs()
  if (space !== 0) return ownSlabs
  systemSlabs ??= new Slabs(64 * 2 ** 10)
  return systemSlabs
}

export class EntryReader {
  /** The number of calls of `getLong` that are running. */
  longReads = 0
  readonly #engine: native.Engine

  constructor(engine: native.Engine) {
    this.#engine = engine
  }

  /**
   * Returns the entry, undefined if there is none, or `diskNeeded` if the tier does not allow the necessary reads. A
   * value that exceeds both a slab and `bytesMax` is `longValue`.
   */
  get(...request: Request): Found
  get(...request: [...Request, bytesMax: number]): Found | typeof longValue
  get(
    space: number,
    key: string | Uint8Array,
    sequence: number,
    nowMs: number,
    tier: Tier,
    wantsValue: boolean,
    bytesMax = Number.POSITIVE_INFINITY
  ): Found | typeof longValue {
    const slabs = slabsOf(space)
    slabs.reserve(slabValueBytesMax / 4)
    for (let room = wantsValue ? slabs.slab : noBytes; ;) {
      const isInSlab = room === slabs.slab
      const offset = isInSlab ? slabs.offset : 0
      let size: number
      try {
        size = native.getEntry(this.#engine, space, key, sequence, nowMs, tier, facts, room, offset)
      } catch (error) {
        throw toVarveError(error)
      }
      if (size === missing) return undefined
      if (size === wouldBlock) return diskNeeded
      if (size >= 0) {
        if (isInSlab) slabs.offset += size
        const value = isInSlab
          ? new SlabBuffer(slabs.buffer, offset, size)
          : wantsValue
            ? room.subarray(0, size)
            : noBytes
        return {
          value,
          sequence: facts[0] as number,
          expiresAt: facts[1] as number,
          isTyped: facts[2] === 1 || undefined
        }
      }
      const isShort = left - size <= slabValueBytesMax
      if (!isShort && left - size > bytesMax) return longValue
      if (isShort) slabs.reserve(left - size)
      room = isShort ? slabs.slab : Buffer.allocUnsafeSlow(left - size)
    }
  }

  /** `get` with the value. */
  getWhole(space: number, key: string | Uint8Array, sequence: number, nowMs: number, tier: Tier): Found {
    for (;;) {
      const entry = this.get(space, key, sequence, nowMs, tier, true)
      if (entry === undefined || entry === diskNeeded || !isPaged(entry)) return entry
      const bitmap = new BitmapScan(this.#engine, Buffer.from(key), entry.value, sequence)
      try {
        // Another thread may have written the string before the scan was opened.
        const again = this.get(space, key, sequence, nowMs, tier, false)
        if (again === diskNeeded) return again
        if (again?.sequence !== entry.sequence) continue
        while (!bitmap.isDone) if (!bitmap.read(tier)) return diskNeeded
        return { value: bitmap.value, sequence: entry.sequence, expiresAt: entry.expiresAt }
      } finally {
        bitmap.close()
      }
    }
  }

  /** `getWhole` that lets the event loop continue. If the head is in memory, it shows the moment of the call. */
  async getWholeInSlices(
    space: number,
    key: string | Uint8Array,
    sequence: number,
    clock: () => number
  ): Promise<StoredEntry | undefined> {
    const own = Buffer.from(key)
    const read = (wantsValue: boolean) => {
      const found = this.get(space, own, sequence, clock(), tiers.noWait, wantsValue)
      return found === diskNeeded ? this.getFromDisk(space, own, sequence, clock(), wantsValue) : found
    }
    for (;;) {
      const first = read(true)
      const entry = first instanceof Promise ? await first : first
      if (entry === undefined || !isPaged(entry)) return entry
      const bitmap = new BitmapScan(this.#engine, own, entry.value, sequence)
      try {
        if ((await read(false))?.sequence !== entry.sequence) continue
        for (let pages = 1; !bitmap.isDone; pages++) {
          if (!bitmap.read(tiers.noWait)) await bitmap.readOnThread()
          else if (pages % bitmapReadsPerTurn === 0) await new Promise<void>((resolve) => timers.nextTurn(resolve))
        }
        return { value: bitmap.value, sequence: entry.sequence, expiresAt: entry.expiresAt }
      } finally {
        bitmap.close()
      }
    }
  }

  /** @see Source.getMany */
  getMany(space: number, keys: KeyList, sequence: number, nowMs: number): Entries {
    const count = Math.min(keys.count, manyMax)
    for (let i = 0, start = 0; i < count; start = keys.ends[i++] as number)
      keySizes[i] = (keys.ends[i] as number) - start
    const entries = new Array<Entry | undefined | null>(keys.count)
    const slabs = slabsOf(space)
    // An import from another bundle would be read again for each entry.
    const Value = SlabBuffer
    let at = 0
    // A call ends when its slab is full.
    while (at < count) {
      slabs.reserve(slabValueBytesMax)
      const { buffer } = slabs
      const room = [new SlabBuffer(buffer, slabs.offset, slabs.slab.length - slabs.offset)]
      const end = this.#lookUp(space, keys, at, sequence, nowMs, room)
      if (end === at) break
      let { offset } = slabs
      for (; at < end; at++) {
        const size = sizes[at] as number
        if (size < 0) entries[at] = size === missing ? undefined : null
        else {
          entries[at] = entryAt(at, new Value(buffer, offset, size))
          offset += size
        }
      }
      slabs.offset = offset
    }
    for (; at < keys.count; at++) entries[at] = null
    return entries
  }

  /** Looks up the keys from `from` on, and returns the first one without an answer. */
  #lookUp(space: number, keys: KeyList, from: number, sequence: number, nowMs: number, room: Buffer[]): number {
    const count = Math.min(keys.count, manyMax)
    try {
      // biome-ignore format: a list of arguments would take a line for each.
      const end = native.getMany(this.#engine, space, keys.bytes, keySizes, from, count, sequence, nowMs, tiers.noWait, room,
        slabValueBytesMax, sizes, undefined, false, manyFacts)
      return end < 0 ? -end - 1 : end
    } catch {
      // `get` reports the error for the key that has caused it.
      return from
    }
  }

  /** @see native.cacheKeysJob. It needs no job if all that is wanted is in memory. */
  async cache(
    space: number,
    keys: readonly Uint8Array[],
    sequence: number,
    nowMs: number,
    valueBytesMax: number
  ): Promise<number> {
    const isCold = (key: Uint8Array): boolean =>
      native.has(this.#engine, space, key, sequence, nowMs, tiers.noWait) === wouldBlock
    const cold = valueBytesMax > 0 ? keys : callNative(() => keys.filter(isCold))
    if (cold.length === 0) return valueBytesMax
    return outcome(callNative(() => native.cacheKeysJob(this.#engine, space, cold, sequence, nowMs, valueBytesMax)))
  }

  /** `get` that waits for the disk together with the other reads of this turn. */
  async getFromDisk(
    space: number,
    key: string | Uint8Array,
    sequence: number,
    nowMs: number,
    wantsValue = true
  ): Promise<StoredEntry | undefined> {
    const job = callNative(() => native.getEntryJob(this.#engine, space, key, sequence, nowMs, wantsValue))
    const entry = await outcome(job)
    return entry === undefined ? undefined : { ...entry, value: entry.value ?? noBytes }
  }

  /** `getFromDisk` that also copies the value on a thread. @see native.getLongEntryJob */
  async getLong(space: number, key: Uint8Array, sequence: number, nowMs: number): Promise<StoredEntry | undefined> {
    const job = callNative(() => native.getLongEntryJob(this.#engine, space, key, sequence, nowMs, true))
    this.longReads++
    return (await outcome(job).finally(() => this.longReads--)) as StoredEntry | undefined
  }
}

function entryAt(index: number, value: Buffer): Entry {
  const expiresAt = manyFacts[3 * index + 1] as number
  return {
    value,
    sequence: manyFacts[3 * index] as number,
    expiresAt: expiresAt === 0 ? undefined : expiresAt,
    isTyped: manyFacts[3 * index + 2] === 1 || undefined
  }
}
