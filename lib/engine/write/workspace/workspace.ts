// Workspace: writes that are not stored yet, on top of a source. Its reads see both. It is a source itself, so the
// workspace of a batch can lie on the writes that a leader has proposed, and those on the stored entries.
//
// 1. Writes keep their order, and each of them is logged, because change feeds show every write. Only a put with the flag
//    `merged` (`putFlags`) is left out if the same atomic batch writes its key again.
// 2. `rollback` takes back everything since a savepoint: writes, swaps and calls for `afterWrite`, whose `undo` it calls.
// 3. Keys and values are not copied. They must not change until the writes are stored.
// 4. Writes carry the number that their space has in the source. A swap of two spaces, as by SWAPDB, only changes `order`.
//
// For example, the source has a = 1. After `put(a, 2)`, a savepoint and `del(a)`, the workspace has no a. After a rollback
// to that savepoint it has a = 2. The source has a = 1 throughout.

import { assert } from '../../../base/assert.ts'
import { noBytes } from '../../../base/empty.ts'
import { heapCosts } from '../../../base/heap.ts'
import type { KeyList } from '../../../base/key-list.ts'
import { rangeAfter } from '../../../base/key-ranges.ts'
import {
  type AheadPage,
  type AheadRequest,
  CacheMiss,
  type Entries,
  type Entry,
  type LogMark,
  type Neighbourhood,
  type Neighbours,
  type Page,
  type PageLimits,
  type PageRange,
  type Pair,
  putFlags,
  type Range,
  type Source,
  type TableShare,
  type ValueVisitor,
  type Visited,
  type WrittenKeys
} from '../../../base/source.ts'
import { isPaged } from '../../../collections/structures/head.ts'
import type { EntryWrite } from './entry-run.ts'
import { compareKeys } from './key-index.ts'
import { isHead, type Put, type Write, WriteSet, writeBytes } from './write-set.ts'

/** The sequence of an entry that is not stored yet. */
export const unwritten = -1

const never = 2 ** 30 - 1

export interface Savepoint {
  readonly writes: number
  readonly calls: number
  readonly bytes: number
  readonly order: readonly number[] | undefined
  readonly indexedEnd?: number
}

export interface WorkspaceOptions {
  /** Writes that were made before. */
  readonly writes?: WriteSet
  /**
   * Is called before each put that is not shrinking, with the size that all writes have with it. It throws to refuse
   * it.
   */
  readonly checkRoom?: (bytes: number) => void
  /** The same for puts with the flag `fromReserve`. */
  readonly checkReserve?: (bytes: number) => void
  /** Each write throws this error, also one that frees space. */
  readonly refusal?: Error | undefined
}

/** The reads and writes of single keys. */
export type KeyAccess = Pick<Workspace, 'get' | 'put' | 'del'>

export class Workspace implements Source {
  readonly writes: readonly Write[]
  /** Flags for all further puts that are not shrinking. `rollback` clears them. */
  addedFlags = 0
  /** For a server: the indexes agree with the writes below this position. */
  indexedEnd = 0
  readonly #source: Source
  readonly #set: WriteSet
  readonly #checkRoom: WorkspaceOptions['checkRoom']
  readonly #checkReserve: WorkspaceOptions['checkReserve']
  readonly #refusal: Error | undefined
  readonly #calls: (() => void)[] = []
  /** With the position of their call. */
  #undos: (readonly [at: number, undo: (error: unknown) => void])[] | undefined
  #called = 0
  #bytes = 0
  #isRead = false
  #merges = true
  /** The position of the first put that is not shrinking. */
  #growsAt = never
  #usesReserveAt = never
  #order: readonly number[] | undefined
  /** Reads see only the writes below this position. */
  #end = never

  constructor(source: Source, options?: WorkspaceOptions) {
    this.#source = source
    this.#set = options?.writes ?? new WriteSet()
    this.writes = this.#set.writes
    this.#checkRoom = options?.checkRoom
    this.#checkReserve = options?.checkReserve
    this.#refusal = options?.refusal
  }

  get nowMs(): number {
    return this.#source.nowMs
  }

  /** @see WriteSet.operations */
  get operations(): number {
    return this.#set.operations
  }

  /** The estimated size of the writes and the calls in the heap. */
  get heapBytes(): number {
    return this.#set.heapBytes + this.#calls.length * heapCosts.callback
  }

  /** Whether the value of a write may be used after it is stored: a read has returned one, or `keepValues` was called. */
  get isRead(): boolean {
    return this.#isRead
  }

  keepValues(): void {
    this.#isRead = true
  }

  /** Whether it has a put that a full disk refuses. */
  get grows(): boolean {
    return this.#growsAt !== never
  }

  /** Whether the disk has room for further puts. */
  get hasRoom(): boolean {
    try {
      this.#checkRoom?.(this.bytes + writeBytes)
      return true
    } catch {
      return false
    }
  }

  /** Whether it has a put with the flag `fromReserve`. */
  get usesReserve(): boolean {
    return this.#usesReserveAt !== never
  }

  /** An upper bound for the size of the writes in the log, if they are stored atomically. */
  get bytes(): number {
    return this.#merges ? this.#bytes - this.#set.replacedBytes : this.#bytes
  }

  /**
   * What the log gets of the writes from `start` up to `end`, if they are stored atomically with those up to
   * `atomicEnd`.
   */
  logged(start = 0, end: number = this.writes.length, atomicEnd: number = end): readonly Write[] {
    return this.#set.logged(start, end, this.#merges ? atomicEnd : 0)
  }

  /** No merged put is left out, neither an earlier nor a later one. */
  logEachWrite(): void {
    this.#merges = false
  }

  /** After the writes, space `i` gets the content of space `order[i] ?? i`. Undefined if there was no swap. */
  get order(): readonly number[] | undefined {
    return this.#order
  }

  /** @see KeyIndex.find for `keyHash` */
  get(space: number, key: Uint8Array, wantsValue = true, keyHash?: number): Entry | undefined {
    const own = this.#inSource(space)
    const write = this.#set.find(own, key, this.#end, keyHash)
    return write === undefined ? this.#source.get(own, key, wantsValue) : this.#entryOf(write)
  }

  /** `get` for a key whose entry in the source is known. @see KeyIndex.find for `keyHash` */
  getOver(space: number, key: Uint8Array, stored: Entry | undefined, keyHash?: number): Entry | undefined {
    const write = this.#set.find(this.#inSource(space), key, this.#end, keyHash)
    return write === undefined ? stored : this.#entryOf(write)
  }

  #entryOf(write: Write): Entry | undefined {
    if (write.type !== 'put') return undefined
    this.#isRead = true
    return {
      value: bufferOf(write.value),
      sequence: unwritten,
      expiresAt: write.expiresAt,
      isTyped: isHead(write) || undefined
    }
  }

  hasWriteOf(space: number, key: Uint8Array): boolean {
    return this.#set.find(this.#inSource(space), key) !== undefined
  }

  /** `keyAt` returns a key of the list, if the caller has a Buffer of each. */
  getMany(space: number, keys: KeyList, keyAt = (index: number): Uint8Array => keys.at(index)): Entries | undefined {
    const own = this.#inSource(space)
    const stored = this.#source.getMany?.(own, keys)
    if (this.writes.length === 0) return stored
    return stored?.map((entry, i) => (this.#set.find(own, keyAt(i)) === undefined ? entry : null))
  }

  page(space: number, range: PageRange, limits: PageLimits): Page {
    const own = this.#inSource(space)
    if (this.writes.length === 0) return this.#source.page(own, range, limits)
    if (!this.#set.sort(own)) throw unsorted
    const stored = this.#source.page(own, range, limits)
    const merged = stored.entries.filter((entry) => this.#set.find(own, entry[0], this.#end) === undefined)
    const storedCount = merged.length
    const add = (put: Put): boolean => {
      const { key, value, expiresAt } = put
      if (expiresAt !== undefined && expiresAt <= this.nowMs) return true
      if (isHead(put) && range.collections !== true && !isPaged({ value, isTyped: true })) return true
      this.#isRead = true
      const pair: Pair = [bufferOf(key), range.values === false ? noBytes : bufferOf(value)]
      merged.push(isHead(put) ? Object.assign(pair, { isTyped: true } as const) : pair)
      return merged.length < storedCount + limits.entriesMax
    }
    if (this.#set.hasSorted(own)) this.#set.visitPuts(own, coveredBy(stored, range), add, this.#end)
    if (merged.length === storedCount) return { entries: merged, rest: stored.rest }
    merged.sort(([a], [b]) => (range.reverse === true ? compareKeys(b, a) : compareKeys(a, b)))
    const entries: Pair[] = []
    let bytes = 0
    for (const entry of merged) {
      bytes += entry[0].length + entry[1].length
      if (entries.push(entry) >= limits.entriesMax || bytes >= limits.bytesMax)
        return { entries, rest: rangeAfter(range, entry[0]) }
    }
    return { entries, rest: stored.rest }
  }

  pageAhead(index: number, documents: number, request: AheadRequest): AheadPage | undefined {
    return this.writes.length === 0
      ? this.#source.pageAhead?.(this.#inSource(index), this.#inSource(documents), request)
      : undefined
  }

  unstoredKeys(space: number, range: Range): Uint8Array[] {
    const own = this.#inSource(space)
    if (this.writes.length > 0 && !this.#set.sort(own)) throw unsorted
    const keys = this.#source.unstoredKeys?.(own, range) ?? []
    this.#set.visitPuts(own, range, ({ key }) => keys.push(key) > 0, this.#end)
    return keys
  }

  /** The part ends before the first put, which is left to a page. It may have entries that a write has deleted. */
  nearest(space: number, range: Range, around: Neighbourhood): Promise<Neighbours> | undefined {
    const own = this.#inSource(space)
    if (this.writes.length > 0 && !this.#set.sort(own)) throw unsorted
    let first: Uint8Array | undefined
    this.#set.visitPuts(own, range, ({ key }) => {
      first = key
      return false
    })
    const end = first
    if (end === undefined) return this.#source.nearest?.(own, range, around)
    const before = this.#source.nearest?.(own, { ...range, lt: end }, around)
    return before?.then((part) => ({ ...part, rest: { ...range, gte: part.rest?.gte ?? end } }))
  }

  /**
   * The entries as they were before the write at a position, by default with all present and later writes. Its spaces
   * have the numbers that the writes carry. REQUIRES: `markIndexed` or `savepoint` was called at that position.
   */
  upTo(end: number = never): Workspace {
    const view = new Workspace(this.#source, { writes: this.#set })
    view.#end = end
    return view
  }

  countUpTo(space: number, range: Range, keysMax: number, withCollections?: boolean): number | undefined {
    return this.writes.length === 0
      ? this.#source.countUpTo?.(this.#inSource(space), range, keysMax, withCollections)
      : undefined
  }

  recallCount(space: number, range: Range): number | undefined {
    return this.writes.length === 0 ? this.#source.recallCount?.(this.#inSource(space), range) : undefined
  }

  writtenKeys(space: number, after: LogMark | undefined): WrittenKeys | undefined {
    return this.writes.length === 0 ? this.#source.writtenKeys?.(this.#inSource(space), after) : undefined
  }

  tableShare(space: number, range: Range): TableShare | undefined {
    return this.#source.tableShare?.(this.#inSource(space), range)
  }

  tableBound(space: number, range: Range, entries: number): Uint8Array | undefined {
    return this.#source.tableBound?.(this.#inSource(space), range, entries)
  }

  visitValues(space: number, range: Range, visit: ValueVisitor): Visited | undefined {
    return this.writes.length === 0 ? this.#source.visitValues?.(this.#inSource(space), range, visit) : undefined
  }

  /** The source, which lacks the writes, and the number that a space has there. */
  beneath(space: number): { readonly source: Source; readonly space: number } {
    return { source: this.#source, space: this.#inSource(space) }
  }

  prefetch(space: number, keys: readonly Uint8Array[], valueBytesMax?: number): Promise<unknown> {
    return this.#source.prefetch(this.#inSource(space), keys, valueBytesMax)
  }

  forget(): void {
    this.#source.forget()
  }

  /** An expiry time that has passed deletes the entry. */
  put(space: number, key: Uint8Array, value: Uint8Array, expiresAt?: number, ownFlags = 0): void {
    if (expiresAt !== undefined && expiresAt <= this.nowMs) {
      this.del(space, key)
      return
    }
    const flags = this.#countPut(key.length + value.length + writeBytes, ownFlags & ~putFlags.overValue)
    if ((ownFlags & putFlags.overValue) !== 0) this.del(space, key)
    this.#set.add({ type: 'put', space: this.#inSource(space), key, value, expiresAt, flags })
  }

  /** `put`, or without a value `del`, for the member of a collection. @see WriteSet.addMember */
  writeMember(space: number, key: Uint8Array, value: Uint8Array | undefined, ownFlags: number): void {
    this.#checkWritable()
    if (value === undefined) this.#bytes += key.length + writeBytes
    const flags = value === undefined ? 0 : this.#countPut(key.length + value.length + writeBytes, ownFlags)
    this.#set.addMember(this.#inSource(space), key, value, flags)
  }

  /** `put`, or without a value `del`, for an index entry. @see WriteSet.addEntry */
  writeEntry(entry: EntryWrite, id: number, ownFlags = 0): void {
    const { key, value, expiresAt } = entry
    if (value !== undefined && (expiresAt === undefined || expiresAt > this.nowMs)) {
      this.#set.addEntry(entry, id, this.#countPut(key.length + value.length + writeBytes, ownFlags))
      return
    }
    this.#bytes += key.length + writeBytes
    this.#set.addEntry(value === undefined ? entry : { ...entry, value: undefined }, id, 0)
  }

  #checkWritable(): void {
    if (this.#refusal !== undefined) throw this.#refusal
  }

  /** Throws if there is no room for a put of this size. Returns its flags. */
  #countPut(bytes: number, ownFlags: number): number {
    this.#checkWritable()
    const flags = (ownFlags & putFlags.shrinking) === 0 ? ownFlags | this.addedFlags : ownFlags
    if ((flags & putFlags.fromReserve) !== 0) {
      this.#checkReserve?.(this.bytes + bytes)
      this.#usesReserveAt = Math.min(this.#usesReserveAt, this.#set.nextPosition)
    } else if ((flags & putFlags.shrinking) === 0) {
      this.#checkRoom?.(this.bytes + bytes)
      if (this.#growsAt === never) this.#growsAt = this.#set.nextPosition
    }
    this.#bytes += bytes
    return flags
  }

  del(space: number, key: Uint8Array): void {
    this.#checkWritable()
    this.#bytes += key.length + writeBytes
    this.#set.add({ type: 'del', space: this.#inSource(space), key })
  }

  /** Logs that an entry has expired at this time. */
  expire(space: number, key: Uint8Array, expiredAt: number): void {
    this.#checkWritable()
    this.#bytes += key.length + writeBytes
    this.#set.add({ type: 'del', space: this.#inSource(space), key, expiredAt })
  }

  deleteRange(space: number, range: Range): void {
    this.#checkWritable()
    this.#bytes += (range.gte?.length ?? 0) + (range.lt?.length ?? 0) + writeBytes
    this.#set.add({ type: 'deleteRange', space: this.#inSource(space), range })
  }

  /** Exchanges all entries of two spaces. */
  swap(one: number, other: number): void {
    this.#checkWritable()
    const order = [...(this.#order ?? [])]
    ;[order[one], order[other]] = [this.#inSource(other), this.#inSource(one)]
    this.#order = order
  }

  /**
   * Delays a call, such as the delivery of a message, until `written`. `undo` is called in its place by `failed`, or
   * without an error by `rollback`.
   */
  afterWrite(call: () => void, undo?: (error: unknown) => void): void {
    if (undo !== undefined) {
      this.#undos ??= []
      this.#undos.push([this.#calls.length, undo])
    }
    this.#calls.push(call)
  }

  /** Has to be called if the writes could not be stored. */
  failed(error: unknown): void {
    this.#undo(this.#called, error)
  }

  #undo(start: number, error: unknown): void {
    const undos = this.#undos
    if (undos === undefined) return
    for (const [, undo] of undos.splice(undos.findLastIndex(([at]) => at < start) + 1)) undo(error)
  }

  /** Has to be called once the writes are stored. Makes up to `countMax` calls, and returns whether there are more. */
  written(countMax: number = never): boolean {
    const calls = this.#calls
    for (let left = countMax; left > 0 && this.#called < calls.length; left--) calls[this.#called++]?.()
    return this.#called < calls.length
  }

  /** @see WriteSet.compact. The values below `indexedEnd` stay, because the indexes need them. */
  compact(start: number): number {
    const freed = this.#set.compact(Math.max(start, this.indexedEnd))
    this.#bytes -= freed
    return freed
  }

  savepoint(): Savepoint {
    this.#set.endRun()
    const { writes, indexedEnd } = this
    return { writes: writes.length, calls: this.#calls.length, bytes: this.#bytes, order: this.#order, indexedEnd }
  }

  /** Notes that the indexes agree with all writes so far. */
  markIndexed(): void {
    this.#set.endRun()
    this.indexedEnd = this.writes.length
  }

  rollback({ writes, calls, bytes, order, indexedEnd = 0 }: Savepoint): void {
    this.indexedEnd = indexedEnd
    this.#set.truncate(writes)
    if (this.#growsAt >= writes) this.#growsAt = never
    if (this.#usesReserveAt >= writes) this.#usesReserveAt = never
    this.addedFlags = 0
    if (this.#calls.length > calls) this.#calls.length = calls
    this.#undo(calls, undefined)
    this.#bytes = bytes
    this.#order = order
  }

  /**
   * Takes over all that another workspace has done. REQUIRES: its source showed what this workspace shows. `spaceOf`
   * translates the numbers of its spaces.
   */
  absorb(other: Workspace, spaceOf?: (space: number) => number): void {
    assert(this.#order === undefined, 'a workspace with a swap absorbs no other')
    if (other.writes.length > 0 || other.#order !== undefined) this.#checkWritable()
    if (other.grows) this.#checkRoom?.(this.bytes + other.bytes)
    if (other.usesReserve) {
      this.#checkReserve?.(this.bytes + other.bytes)
      this.#usesReserveAt = Math.min(this.#usesReserveAt, this.writes.length + other.#usesReserveAt)
    }
    if (other.grows) this.#growsAt = Math.min(this.#growsAt, this.writes.length + other.#growsAt)
    for (const write of other.writes) {
      const space = spaceOf?.(write.space) ?? write.space
      this.#set.add(space === write.space ? write : { ...write, space })
    }
    for (const call of other.#calls) this.#calls.push(call)
    this.#bytes += other.#bytes
    this.#order = other.#order
    this.#isRead ||= other.#isRead
    this.#merges &&= other.#merges
  }

  #inSource(space: number): number {
    return this.#order === undefined ? space : (this.#order[space] ?? space)
  }
}

/** Each repetition of the read sorts further writes. */
export const unsorted: CacheMiss = new CacheMiss(async () => {}, true)

const bufferOf = (bytes: Uint8Array): Buffer =>
  bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** The part of the range of which the page has all entries. */
function coveredBy({ rest }: Page, range: PageRange): PageRange {
  if (rest === undefined) return range
  return range.reverse === true ? { ...range, gte: rest.lt ?? noBytes } : { ...range, lt: rest.gte ?? noBytes }
}
