// Bitmap: a string during one command that uses a part of it. It is plain, and then whole in memory, or paged
// (pages.ts). The rules of Collection apply. Positions are in bytes, and all bytes after the end are zeros.
import { noBytes } from '../../../base/empty.ts'
import { type Entry, putFlags, type Steps } from '../../../base/source.ts'
import { idBytes, idOf, isPaged, sizeOf } from '../head.ts'
import { copy } from '../items.ts'
import { allocatePage, viewOf } from '../memory.ts'
import { pageKey } from '../pages.ts'
import { announce, type CollectionStore, fetched, overValueAt, repeat } from '../store.ts'
import { deleteAllSubkeys, fewSubkeysMax, ownerKey, putOwner } from '../subkeys.ts'
import { bitmapPageBytes, bitmapPageCountOf, bitmapPagesBetween, pagedHead, positionOf } from './pages.ts'

/** The bytes that one step works on. */
export const windowBytes: number = 64 * bitmapPageBytes
/** A build stores its pages after this many. */
const batchPagesMax = 1_024
const scanLimits = { entriesMax: windowBytes / bitmapPageBytes, bytesMax: 2 * windowBytes } as const

export interface Segment {
  readonly at: number
  readonly bytes: Buffer
}

/** All bytes up to `end` that no segment has are zeros. */
export interface Stretch {
  readonly segments: readonly Segment[]
  readonly end: number
}

interface OpenPage {
  bytes: Buffer
  readonly isStored: boolean
  isChanged: boolean
}

export class Bitmap {
  readonly store: CollectionStore
  readonly key: Uint8Array
  expiresAt: number | undefined
  length: number
  /** Undefined while the string is plain. */
  id: Uint8Array | undefined
  isChanged = false
  #plain: Buffer = noBytes
  #isPlainOwn = false
  #pages = 0
  #unflushed = 0
  #hasOwner = false
  /** By their numbers. */
  readonly #open = new Map<number, OpenPage>()

  /** REQUIRES: the entry is a string, and was read with its value. */
  constructor(
    store: CollectionStore,
    key: Uint8Array,
    entry: Pick<Entry, 'value' | 'expiresAt' | 'isTyped'> | undefined
  ) {
    this.store = store
    this.key = key
    this.expiresAt = entry?.expiresAt
    if (entry !== undefined && isPaged(entry)) {
      this.length = sizeOf(entry.value)
      this.id = idOf(entry.value)
      this.#pages = bitmapPageCountOf(entry.value)
      this.#hasOwner = true
    } else {
      this.#plain = entry?.value ?? noBytes
      this.length = this.#plain.length
    }
  }

  /** The value of a plain string; undefined for a paged one. */
  get plain(): Buffer | undefined {
    return this.id === undefined ? this.#plain : undefined
  }

  /** An upper bound for the bytes that are stored. */
  get storedBytes(): number {
    return this.id === undefined ? this.length : Math.min(this.length, this.#pages * bitmapPageBytes)
  }

  /** The next stored bytes from `start` up to `end`, at most a window of them. REQUIRES: no unsaved `write`. */
  stretch(start: number, end: number, pagesMax: number = scanLimits.entriesMax): Stretch {
    const { id, store } = this
    const last = Math.min(end, this.length)
    if (start >= last) return { segments: [], end }
    if (id === undefined) {
      const to = Math.min(last, start + windowBytes)
      return { segments: [{ at: start, bytes: viewOf(this.#plain, start, to) }], end: to === last ? end : to }
    }
    const segments: Segment[] = []
    const add = (at: number, bytes: Buffer = noBytes): void => {
      const from = Math.max(start, at)
      const to = Math.min(last, at + Math.min(bytes.length, bitmapPageBytes))
      if (from < to) segments.push({ at: from, bytes: viewOf(bytes, from - at, to - at) })
    }
    const number = Math.floor(start / bitmapPageBytes)
    if (last <= (number + 1) * bitmapPageBytes) {
      add(number * bitmapPageBytes, store.getSubkey(pageKey(id, number), true))
      return { segments, end }
    }
    const { entries, rest } = store.pageSubkeys(bitmapPagesBetween(id, start, last), {
      ...scanLimits,
      entriesMax: pagesMax
    })
    for (const [key, bytes] of entries) add(positionOf(key), bytes)
    // The rest begins after the key of a page, which the scan may have left out because it is deleted.
    return { segments, end: rest === undefined ? end : Math.min(end, positionOf(rest.gte as Buffer) + bitmapPageBytes) }
  }

  /** Visits the stored bytes from `start` up to `end` in order, until a visit returns false. */
  visit(start: number, end: number, visit: (segment: Segment) => unknown): Steps<void> {
    let at = start
    return repeat(this.store, () => {
      const stretch = this.stretch(at, end)
      for (const segment of stretch.segments) {
        this.store.spend(1 + (segment.bytes.length >>> 9))
        if (visit(segment) === false) return false
      }
      at = stretch.end
      return at < end
    })
  }

  /** Fills a buffer of zeros with the bytes from `start` on. Returns whether any of them are stored. */
  *copyInto(target: Buffer, start: number): Steps<boolean> {
    let isStored = false
    yield* this.visit(start, start + target.length, ({ at, bytes }) => {
      target.set(bytes, at - start)
      isStored = true
    })
    return isStored
  }

  /** One byte, as `write` has left it. */
  byteAt(at: number): number {
    if (at >= this.length) return 0
    return (
      (this.id === undefined
        ? this.#plain[at]
        : this.#page(Math.floor(at / bitmapPageBytes)).bytes[at % bitmapPageBytes]) ?? 0
    )
  }

  /** Has to precede `write`. It makes the string at least this long, and with `inPages` paged. */
  *prepare(length: number, inPages: boolean): Steps<void> {
    const plain = this.plain
    this.isChanged ||= length > this.length
    this.length = Math.max(this.length, length)
    if (plain === undefined) return
    if (inPages) {
      announce(this.store, plain.length / bitmapPageBytes)
      this.id = this.store.randomBytes(idBytes)
      this.isChanged = true
      this.#plain = noBytes
      yield* this.fill(0, plain)
    } else if (!this.#isPlainOwn || plain.length < this.length) {
      this.#plain = Buffer.alloc(this.length)
      this.#isPlainOwn = true
      yield* this.fill(0, plain)
    }
  }

  /**
   * Writes bytes where there are only zeros so far. Pages are stored in several batches, and are invisible until `save`
   * writes the head. REQUIRES: `prepare` has made the string, and the bytes share no page with earlier ones.
   */
  *fill(start: number, bytes: Buffer): Steps<void> {
    const { store, id } = this
    const stepBytes = id === undefined ? windowBytes : bitmapPageBytes
    for (let at = 0; at < bytes.length; at += stepBytes) {
      const some = viewOf(bytes, at, Math.min(bytes.length, at + stepBytes))
      store.spend(2 + (some.length >>> 11))
      if (id === undefined) this.#plain.set(some, start + at)
      else this.#store((start + at) / bitmapPageBytes, some, false)
      if (id !== undefined && this.#unflushed >= batchPagesMax) {
        putOwner(store, id, this.key, putFlags.merged)
        this.#unflushed = 0
        yield* store.flush()
      }
      if (store.isSliceOver) yield
    }
  }

  /** Overwrites a few bytes. REQUIRES: `prepare` has made room for them. */
  write(start: number, bytes: Uint8Array): void {
    this.isChanged = true
    if (this.id === undefined) {
      this.#plain.set(bytes, start)
      return
    }
    const first = Math.floor(start / bitmapPageBytes)
    const end = start + bytes.length
    for (let number = first; number * bitmapPageBytes < end; number++) this.#page(number)
    for (let number = first, at = start; at < end; at = ++number * bitmapPageBytes) {
      const page = this.#page(number)
      if (!page.isChanged) {
        const own = allocatePage(bitmapPageBytes).fill(0)
        page.bytes.copy(own)
        page.bytes = own
        page.isChanged = true
      }
      copy(bytes, at - start, Math.min(end, (number + 1) * bitmapPageBytes) - start, page.bytes, at % bitmapPageBytes)
    }
  }

  /** `write` for any number of bytes. */
  writeLong(start: number, bytes: Buffer): Steps<void> {
    let at = start
    return repeat(this.store, () => {
      const end = Math.min(start + bytes.length, at - (at % bitmapPageBytes) + bitmapPageBytes)
      this.write(at, viewOf(bytes, at - start, end - start))
      this.#storeOpen()
      at = end
      return at < start + bytes.length
    })
  }

  /** Writes the changes, if there are any. */
  *save(): Steps<void> {
    const { store, key, id, expiresAt } = this
    if (!this.isChanged) return
    while (this.#storeOpen()) if (store.isSliceOver) yield
    if (id === undefined) store.putHead(key, this.#plain, expiresAt, 0)
    else {
      const overValue = this.#hasOwner ? 0 : yield* fetched(store, () => overValueAt(store, key))
      if (!this.#hasOwner) putOwner(store, id, key, putFlags.merged)
      this.#hasOwner = true
      store.putHead(
        key,
        pagedHead(id, this.length, this.#pages),
        expiresAt,
        putFlags.merged | putFlags.typed | overValue
      )
    }
    this.isChanged = this.#isPlainOwn = false
  }

  /** For a caller that overwrites or deletes the head. Its time does not depend on the length. */
  deleteSubkeys(): void {
    const { store, id } = this
    if (id === undefined) return
    if (this.#pages <= fewSubkeysMax && this.#pages === Math.ceil(this.length / bitmapPageBytes)) {
      // No page is left out, so their keys are known without a read.
      for (let number = 0; number < this.#pages; number++) store.delSubkey(pageKey(id, number))
      store.delSubkey(ownerKey(id))
      return
    }
    const range = { ...bitmapPagesBetween(id, 0, this.length), values: false }
    const few = this.#pages <= fewSubkeysMax ? store.pageSubkeys(range, scanLimits) : undefined
    if (few === undefined || few.rest !== undefined) deleteAllSubkeys(store, id)
    else for (const key of [...few.entries.map(([subkey]) => subkey), ownerKey(id)]) store.delSubkey(key)
  }

  #page(number: number): OpenPage {
    let page = this.#open.get(number)
    if (page === undefined) {
      const bytes = this.store.getSubkey(pageKey(this.id as Uint8Array, number), true)
      page = { bytes: bytes ?? noBytes, isStored: bytes !== undefined, isChanged: false }
      this.#open.set(number, page)
    }
    return page
  }

  /** Stores some of the open pages, and returns whether there are more. */
  #storeOpen(): boolean {
    let left: number = scanLimits.entriesMax
    for (const [number, { bytes, isStored, isChanged }] of this.#open) {
      if (left-- === 0) return true
      if (isChanged) this.#store(number, bytes, isStored)
      this.#open.delete(number)
    }
    return false
  }

  #store(number: number, bytes: Buffer, isStored: boolean): void {
    let end = bytes.length
    while (end > 0 && bytes[end - 1] === 0) end--
    const key = pageKey(this.id as Uint8Array, number)
    if (end > 0) this.store.putSubkey(key, viewOf(bytes, 0, end), putFlags.merged)
    else if (isStored) this.store.delSubkey(key)
    this.#pages += Number(end > 0) - Number(isStored)
    this.#unflushed += Number(end > 0)
  }
}

/** A copy under a new id, with the same expiry time. It is not saved yet. */
export function* copyOf(source: Bitmap, store: CollectionStore, key: Uint8Array): Steps<Bitmap> {
  const target = new Bitmap(store, key, undefined)
  announce(store, source.storedBytes / bitmapPageBytes)
  yield* target.prepare(source.length, true)
  for (let at = 0; at < source.length;) {
    const { segments, end } = yield* fetched(source.store, () => source.stretch(at, source.length))
    for (const segment of segments) yield* target.fill(segment.at, segment.bytes)
    at = end
  }
  target.expiresAt = source.expiresAt
  return target
}
