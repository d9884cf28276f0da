// PointReads: the reads of given keys in a key space. Space has their public types and documentation.

import native from '#native'
import { invalid } from '../base/errors.ts'
import { encodedKeyHash } from '../base/hash.ts'
import type { Spans } from '../base/spans.ts'
import { describeType, type Encoding, encodeKey } from '../bytes/codec.ts'
import {
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type ValueEncoding,
  valueEncodingOf
} from '../bytes/encodings.ts'
import { decodeValueAt, holdsCollection } from '../bytes/explained.ts'
import { isPaged } from '../collections/structures/head.ts'
import type { Components } from '../components/components.ts'
import { callNative } from '../disk/fs.ts'
import { EntryReader, type StoredEntry } from '../engine/read/entry.ts'
import { reserve } from '../engine/read/long-answer.ts'
import { diskNeeded, isHead, ManyRead, Reader, type RespOutput, type Tier, tiers } from '../engine/read/reader.ts'
import type { Snapshot } from '../engine/read/snapshot.ts'
import { checkTarget, copyInto, fitting } from '../engine/read/target.ts'
import { weightOf } from '../engine/read/turn.ts'
import { never } from '../engine/write/expiry.ts'
import { firstProvisionalId } from '../engine/write/spaces/space-records.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import { limits } from '../options/options.ts'
import type { Entry, ReadIntoOptions, ReadOptions } from './space-options.ts'

type AnyReadOptions = ReadOptions<KeyEncoding, ValueEncoding>
type AnyIntoOptions = ReadIntoOptions<KeyEncoding>

/** A snapshot, or a view that a read holds during its pauses. */
interface FixedState {
  readonly engine: native.Engine | undefined
  readonly timeMs: number
  check(): number
}

/**
 * A get that misses the block cache normally tries the page cache on the event loop. If that misses too, it has wasted
 * a system call, and perhaps the wake-up of the thread that starts reads. While at least `lookupsMin` gets wait for the
 * disk, further misses are likely, and the lookup thread is awake anyway. So after a miss of the page cache, the next
 * `misses` gets that miss the block cache skip the page cache, and go straight to the lookup thread.
 */
const skipping = { lookupsMin: 8, misses: 7 } as const

export class PointReads {
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #encodings: Encodings
  readonly #reader: Reader
  /** How far a get searches on the event loop. */
  #tier: Tier = tiers.noWait
  #skipsLeft = 0
  /** The gets that wait for a thread. */
  #lookups = 0

  constructor(components: Components, space: KnownSpace, encodings: Encodings) {
    this.#components = components
    this.#space = space
    this.#encodings = encodings
    const { engine, slabs, time } = components
    const context = { engine, space: space.id, clock: time.now, slabs }
    if (space.id >= firstProvisionalId) Object.defineProperty(context, 'space', { get: () => space.id })
    this.#reader = new Reader(context)
  }

  /** Throws if the database is closed or the space was dropped. `get` and `getSync` inline it, which is faster. */
  checkReadable(): void {
    this.#components.checkOpen()
    checkNotDropped(this.#space)
  }

  get<Found>(key: unknown, options: AnyReadOptions | undefined): Promise<Found | undefined> {
    try {
      this.#components.checkOpen()
      checkNotDropped(this.#space)
      const { keyEncoding, valueEncoding } = encodingsOf(options, this.#encodings)
      const keyed = encodeKey(keyEncoding, key)
      const snapshot = options?.snapshot
      const sequence = snapshot === undefined ? -1 : snapshot.check()
      const nowMs = snapshot === undefined ? 0 : snapshot.timeMs
      this.#space.usage?.touch(encodedKeyHash(keyed))
      if (!this.#components.order.isApplied(this.#space))
        return this.#getInOrder(snapshot, keyed, valueEncoding, sequence, nowMs)
      return this.#getSettled(snapshot, keyed, valueEncoding, sequence, nowMs)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  // This keeps a closure out of `get`, which would otherwise allocate its variables in every call.
  #getInOrder<Found>(
    snapshot: Snapshot | undefined,
    key: string | Uint8Array,
    encoding: Encoding,
    sequence: number,
    nowMs: number
  ): Promise<Found | undefined> {
    const read = (): Promise<Found | undefined> => this.#getSettled(snapshot, key, encoding, sequence, nowMs)
    return this.#components.order.read(this.#space, [key], snapshot, read)
  }

  #inOrder<Result>(
    key: string | Uint8Array,
    snapshot: Snapshot | undefined,
    read: () => Promise<Result>
  ): Promise<Result> {
    const { order } = this.#components
    return order.isApplied(this.#space) ? read() : order.read(this.#space, [key], snapshot, read)
  }

  /** The reader for a snapshot. It differs from the usual one only after all tables were replaced. */
  #readerAt(snapshot: FixedState | undefined): Reader {
    const engine = snapshot?.engine
    return engine === undefined ? this.#reader : this.#reader.on(engine)
  }

  #entriesAt(snapshot: FixedState | undefined): EntryReader {
    const engine = snapshot?.engine
    return engine === undefined ? this.#components.entries : new EntryReader(engine)
  }

  #getSettled<Found>(
    snapshot: Snapshot | undefined,
    key: string | Uint8Array,
    encoding: Encoding,
    sequence: number,
    nowMs: number
  ): Promise<Found | undefined> {
    const reader = this.#readerAt(snapshot)
    const value = reader.get(key, encoding, sequence, nowMs, this.#tier)
    if (value === diskNeeded || value === isHead)
      return this.#getSlowly(value, snapshot, key, encoding) as Promise<Found | undefined>
    return this.#components.turn.answer(value as Found | undefined, reader.weight)
  }

  async #getSlowly(
    obstacle: typeof diskNeeded | typeof isHead,
    snapshot: FixedState | undefined,
    key: string | Uint8Array,
    encoding: Encoding
  ): Promise<unknown> {
    if (obstacle === diskNeeded) {
      const { sequence, nowMs } = pointOf(snapshot && { snapshot })
      if (++this.#lookups >= skipping.lookupsMin) {
        this.#skipsLeft = this.#tier === tiers.noWait ? skipping.misses : this.#skipsLeft - 1
        this.#tier = this.#skipsLeft > 0 ? tiers.cacheOnly : tiers.noWait
      }
      try {
        const value = await this.#readerAt(snapshot).getFromDisk(key, encoding, sequence, nowMs)
        if (value !== isHead) return value
      } finally {
        if (--this.#lookups < skipping.lookupsMin) this.#tier = tiers.noWait
      }
    }
    const entry = await this.#wholeEntry(key, snapshot)
    return entry && toEntry(key, entry, encoding).value
  }

  #wholeEntry(key: string | Uint8Array, snapshot: FixedState | undefined): Promise<StoredEntry | undefined> {
    const clock = (): number => snapshot?.timeMs ?? this.#components.time.now()
    return this.#entriesAt(snapshot).getWholeInSlices(this.#space.id, key, snapshot?.check() ?? -1, clock)
  }

  getSync<Found>(key: unknown, options: AnyReadOptions | undefined): Found | undefined {
    this.#components.checkOpen()
    checkNotDropped(this.#space)
    const { keyEncoding, valueEncoding } = encodingsOf(options, this.#encodings)
    const keyed = encodeKey(keyEncoding, key)
    const snapshot = options?.snapshot
    const sequence = snapshot === undefined ? -1 : snapshot.check()
    const nowMs = snapshot === undefined ? 0 : snapshot.timeMs
    this.#components.order.beforeSyncRead(this.#space, keyed, snapshot)
    this.#space.usage?.touch(encodedKeyHash(keyed))
    const value = this.#readerAt(snapshot).get(keyed, valueEncoding, sequence, nowMs, tiers.mayBlock)
    if (value !== isHead) return value as Found | undefined
    const atMs = snapshot?.timeMs ?? this.#components.time.now()
    const entry = this.#entriesAt(snapshot).getWhole(this.#space.id, keyed, sequence, atMs, tiers.mayBlock)
    return entry && toEntry<Found>(keyed, entry as StoredEntry, valueEncoding).value
  }

  getInto(key: unknown, target: Uint8Array, options: AnyIntoOptions | undefined): Promise<number | undefined> {
    try {
      this.checkReadable()
      const keyed = encodeKey(encodingsOf(options, this.#encodings).keyEncoding, key)
      checkTarget(target)
      const snapshot = options?.snapshot
      const { sequence, nowMs } = pointOf(options)
      this.#space.usage?.touch(encodedKeyHash(keyed))
      const { turn } = this.#components
      const read = (): Promise<number | undefined> => {
        checkTarget(target)
        const reader = this.#readerAt(snapshot)
        const size = reader.getInto(keyed, target, sequence, nowMs, tiers.noWait)
        if (typeof size !== 'symbol') return turn.answer(fitting(keyed, size, target), reader.weight)
        // The caller may use or detach the target at any time, so no other thread writes to it.
        const value = this.#getSlowly(size, snapshot, keyed, valueEncodingOf('buffer'))
        return value.then((bytes) => copyInto(keyed, bytes as Buffer | undefined, target))
      }
      return this.#inOrder(keyed, snapshot, read)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  getIntoSync(key: unknown, target: Uint8Array, options: AnyIntoOptions | undefined): number | undefined {
    this.checkReadable()
    const keyed = encodeKey(encodingsOf(options, this.#encodings).keyEncoding, key)
    checkTarget(target)
    const { sequence, nowMs } = pointOf(options)
    this.#components.order.beforeSyncRead(this.#space, keyed, options?.snapshot)
    this.#space.usage?.touch(encodedKeyHash(keyed))
    const size = this.#readerAt(options?.snapshot).getInto(keyed, target, sequence, nowMs, tiers.mayBlock)
    if (typeof size !== 'symbol') return fitting(keyed, size, target)
    return copyInto(keyed, this.getSync<Buffer>(key, { ...options, valueEncoding: 'buffer' }), target)
  }

  async getMany<Found>(keys: readonly unknown[], options: AnyReadOptions | undefined): Promise<(Found | undefined)[]> {
    const { valueEncoding } = encodingsOf(options, this.#encodings)
    const snapshot = options?.snapshot
    return this.#eachSlice('getMany', keys, options, async (reader, slice, { sequence, nowMs }) => {
      const { usage } = this.#space
      if (usage !== undefined) for (const key of slice) usage.touch(encodedKeyHash(key))
      const [only] = slice
      // A single key uses the slab of point reads; several keys get slabs of their own.
      if (slice.length === 1 && only !== undefined)
        return [await this.#getSettled<Found>(snapshot, only, valueEncoding, sequence, nowMs)]
      const many = new ManyRead(slice, valueEncoding, sequence, nowMs)
      const pause = this.#getUntilPause(reader, many)
      const values = pause === undefined ? this.#completed(many, snapshot) : this.#getAfter(pause, many, snapshot)
      return values as (Found | undefined)[] | Promise<(Found | undefined)[]>
    })
  }

  /** Returns the pause after which the read has to continue, unless it is done. */
  #getUntilPause(reader: Reader, many: ManyRead): Promise<void> | undefined {
    let pause: Promise<void> | undefined
    while (!many.isDone && pause === undefined) {
      reader.getSome(many, tiers.noWait)
      pause = this.#components.turn.spend(reader.weight)
    }
    return many.isDone ? undefined : pause
  }

  /** Reads the other keys at the present state, whatever is written or closed in the pauses. */
  async #getAfter(first: Promise<void>, many: ManyRead, snapshot: Snapshot | undefined): Promise<unknown[]> {
    const { time, tree, fileGc } = this.#components
    many.nowMs ||= time.now()
    many.ownKeys()
    const engine = callNative(() => native.holdView(snapshot?.engine ?? this.#components.engine))
    try {
      const reader = this.#reader.on(engine)
      for (let pause: Promise<void> | undefined = first; pause !== undefined; pause = this.#getUntilPause(reader, many))
        await pause
      return await this.#completed(many, { engine, timeMs: many.nowMs, check: () => many.sequence })
    } finally {
      native.release(engine)
      if (tree.obsolete.size > 0 && !this.#components.isClosed) void fileGc.collect()
    }
  }

  /** Adds the values that need the disk or have bitmap pages. */
  #completed({ keys, encoding, values }: ManyRead, snapshot: FixedState | undefined): unknown[] | Promise<unknown[]> {
    if (!values.includes(diskNeeded) && !values.includes(isHead)) return values
    const fetched = values.map((value, i) =>
      value === diskNeeded || value === isHead
        ? this.#getSlowly(value, snapshot, keys[i] as Uint8Array, encoding)
        : value
    )
    return Promise.all(fetched)
  }

  /**
   * Reads many keys in slices, between which the event loop continues. Returns the answers in the order of the keys.
   */
  #eachSlice<Found>(
    method: string,
    keys: readonly unknown[],
    options: AnyReadOptions | undefined,
    read: SliceRead<Found>
  ): Promise<Found[]> {
    this.checkReadable()
    if (!Array.isArray(keys)) throw invalid(`${method} takes an array of keys, not ${describeType(keys)}.`)
    const { keyEncoding } = encodingsOf(options, this.#encodings)
    const { length } = keys
    // The caller may change the array after the call, so it is copied here. The keys of a long array are encoded later.
    const few = length > limits.slicedOperations ? undefined : encodeKeys(keyEncoding, keys)
    const slices = few === undefined ? slicesOf(keys) : [few]
    const snapshot = options?.snapshot
    const at = pointOf(options)
    const { order, turn, settings } = this.#components
    const readAll = async (): Promise<Found[]> => {
      const copied = few === undefined ? turn.spend(slices.length) : undefined
      if (copied !== undefined) await copied
      const found = reserve<Found>(length)
      let end = 0
      for (let i = 0; i < slices.length; i++) {
        // The owner may close the database at any time.
        if (settings.attach) this.checkReadable()
        if (settings.shared) snapshot?.check()
        const slice = slices[i] as unknown[]
        slices[i] = []
        for (const one of await read(this.#readerAt(snapshot), few ?? encodeKeys(keyEncoding, slice), at))
          found[end++] = one
        const pause = turn.spend(slice.length)
        if (pause !== undefined) await pause
      }
      return found
    }
    return order.isApplied(this.#space) ? readAll() : order.read(this.#space, few, snapshot, readAll)
  }

  /**
   * Writes the replies for several keys to a buffer, ready to be sent. Stops when the buffer is full or the disk is
   * needed, and returns the number of the first key without a reply. Returns undefined if earlier writes are not
   * applied yet.
   * @internal
   */
  getRespEncoded(keys: Spans, respOutput: RespOutput): number | undefined {
    this.checkReadable()
    if (!this.#components.order.tryBeforeSyncRead(this.#space)) return undefined
    return this.#reader.getRespEncoded(keys, respOutput)
  }

  async has(key: unknown, options: AnyReadOptions | undefined): Promise<boolean> {
    this.checkReadable()
    const keyed = encodeKey(encodingsOf(options, this.#encodings).keyEncoding, key)
    const { sequence, nowMs } = pointOf(options)
    const snapshot = options?.snapshot
    const { turn } = this.#components
    const read = (): Promise<boolean> => {
      const reader = this.#readerAt(snapshot)
      const answer = reader.has(keyed, sequence, nowMs, tiers.noWait)
      return answer === diskNeeded ? reader.hasOnDisk(keyed, sequence, nowMs) : turn.answer(answer)
    }
    return this.#inOrder(keyed, snapshot, read)
  }

  async hasMany(keys: readonly unknown[], options: AnyReadOptions | undefined): Promise<boolean[]> {
    return this.#eachSlice('hasMany', keys, options, async (reader, slice, { sequence, nowMs }) => {
      const found = slice.map((key) => reader.has(key, sequence, nowMs, tiers.noWait))
      if (!found.includes(diskNeeded)) return found as boolean[]
      const fetched = found.map((answer, i) =>
        answer === diskNeeded ? reader.hasOnDisk(slice[i] as Uint8Array, sequence, nowMs) : answer
      )
      return Promise.all(fetched) as Promise<boolean[]>
    })
  }

  /** Tells a cache that the caller gets the value of this key. The other reads of values inline it. */
  noteUse(key: string | Uint8Array): void {
    this.#space.usage?.touch(encodedKeyHash(key))
  }

  /** With 'head', only a head is read with its value, and a paged string is not joined. It is no use. @internal */
  async storedEntry(
    key: string | Uint8Array,
    snapshot: Snapshot | undefined,
    wanted: boolean | 'head'
  ): Promise<StoredEntry | undefined> {
    const { time, turn } = this.#components
    this.checkReadable()
    const sequence = snapshot === undefined ? -1 : snapshot.check()
    const read = (wantsValue = wanted === true): Promise<StoredEntry | undefined> => {
      const { id } = this.#space
      const nowMs = snapshot === undefined ? time.now() : snapshot.timeMs
      const entries = this.#entriesAt(snapshot)
      const whole = (found: StoredEntry | undefined) => {
        if (wanted === 'head')
          return found?.isTyped && found.expiresAt !== never && !wantsValue ? read(true) : undefined
        return found && isPaged(found) ? this.#wholeEntry(key, snapshot) : undefined
      }
      const entry = entries.get(id, key, sequence, nowMs, tiers.noWait, wantsValue)
      if (entry !== diskNeeded) return whole(entry) ?? turn.answer(entry, 1 + weightOf(entry?.value.length ?? 0))
      return entries.getFromDisk(id, key, sequence, nowMs, wantsValue).then((found) => whole(found) ?? found)
    }
    return this.#inOrder(key, snapshot, () => read())
  }
}

type SliceRead<Found> = (reader: Reader, slice: readonly (Uint8Array | string)[], at: typeof latest) => Promise<Found[]>

const encodeKeys = (encoding: Encoding, keys: readonly unknown[]): (string | Uint8Array)[] =>
  keys.map((key) => encodeKey(encoding, key))

/**
 * Copies an array in slices. This is much faster than one copy of a million keys, for which V8 would have to get new
 * memory from the system.
 */
function slicesOf(keys: readonly unknown[]): unknown[][] {
  const slices: unknown[][] = []
  for (let from = 0; from < keys.length; from += limits.slicedOperations)
    slices.push(keys.slice(from, from + limits.slicedOperations))
  return slices
}

const latest: { readonly sequence: number; readonly nowMs: number } = { sequence: -1, nowMs: 0 }

/**
 * The point to read at: the sequence and time of a snapshot, or -1 and 0 for the latest state.
 * @internal
 */
export function pointOf(options: { readonly snapshot?: FixedState | undefined } | undefined): typeof latest {
  const snapshot = options?.snapshot
  return snapshot === undefined ? latest : { sequence: snapshot.check(), nowMs: snapshot.timeMs }
}

/**
 * Converts a stored entry to the form that callers receive.
 * @internal
 */
export function toEntry<Value>(
  key: string | Uint8Array,
  { value, sequence, expiresAt, isTyped }: StoredEntry,
  encoding: Encoding
): Entry<Value> {
  if (isTyped) throw holdsCollection(key)
  const decoded = decodeValueAt(key, encoding, value) as Value
  return { value: decoded, sequence, expiresAt: expiresAt === never ? undefined : expiresAt }
}
