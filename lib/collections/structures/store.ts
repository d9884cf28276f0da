// CollectionStore: what collections need of their host, which is a command of the server or a call of the library. All of
// it is synchronous. A read that would have to wait throws a CacheMiss.

import type { WorkCounter } from '../../base/slices.ts'
import {
  CacheMiss,
  type Entries,
  type Entry,
  type Page,
  type PageLimits,
  type PageRange,
  putFlags,
  type Range,
  type Steps
} from '../../base/source.ts'

/** The sizes up to which Redis keeps a collection in a compact encoding. */
export interface Thresholds {
  readonly hashEntries: number
  readonly hashValueBytes: number
  readonly setEntries: number
  readonly sortedSetEntries: number
  readonly sortedSetValueBytes: number
  /** The number of entries that an approximate trim of a stream removes at once. */
  readonly streamNodeEntries: number
}

export const defaultThresholds: Thresholds = {
  hashEntries: 512,
  hashValueBytes: 64,
  setEntries: 512,
  sortedSetEntries: 128,
  sortedSetValueBytes: 64,
  streamNodeEntries: 100
}

/**
 * One key space for the heads, and the system space for the subkeys. `flags` are `putFlags`. The store counts its
 * own reads and writes, so `spend` is for other work.
 */
export interface CollectionStore extends WorkCounter {
  /** The name of the key space; '' for the default space. */
  readonly spaceName: string
  readonly thresholds: Thresholds
  /** @see Source.nowMs */
  readonly nowMs: number
  /** In a cluster: how far log time, by which timers are due, is ahead of `nowMs`. */
  readonly leadMs?: number
  /** Only in the library: the time to store for an `expiresAt`. It throws if that is refused. */
  checkedExpiry?(expiresAtMs: number): number
  /** A number from 0 to below 1. */
  random(): number
  /** Bytes that no other call returns, in any database. */
  randomBytes(count: number): Uint8Array
  /** Is called before work that ends in writes. A host that begins again at the first write does so here, which is sooner. */
  expectWrites?(): void
  /** A field gets an expiry time. Its removal will take about this many units. */
  expectRemoval?(units: number): void
  /** `isUse`: whether a cache of the library counts the read. By default it does if the value is wanted. */
  get(key: Uint8Array, wantsValue?: boolean, isUse?: boolean): Entry | undefined
  putHead(key: Uint8Array, value: Uint8Array, expiresAt: number | undefined, flags: number): void
  delHead(key: Uint8Array): void
  /** The value of a member, if the host has fetched it and no write can have changed it. Otherwise null. */
  fetchedValueOf?(id: Uint8Array, member: Uint8Array): Buffer | undefined | null
  /** The key of a member's entry, if the host has made it in order to fetch that entry. */
  fetchedKeyOf?(id: Uint8Array, member: Uint8Array): Buffer | undefined
  getSubkey(key: Uint8Array, wantsValue: boolean): Buffer | undefined
  /** @see Source.getMany */
  getSubkeys?(keys: readonly Uint8Array[]): Entries | undefined
  pageSubkeys(range: PageRange, limits: PageLimits): Page
  putSubkey(key: Uint8Array, value: Uint8Array, flags: number): void
  delSubkey(key: Uint8Array): void
  deleteSubkeys(range: Range): void
  /** Frees what fetches have kept for the reads that have succeeded since. */
  forget(): void
  /** May store the writes so far. No other write comes between them and the following ones. */
  flush(): Steps<void>
}

/** A host tries a few slices at once before it begins again in slices. Work on many elements spares it that attempt. */
export function announce(store: CollectionStore, elements: number): void {
  if (elements > 4_000) store.spend(5_000)
}

/** Calls `step` until it returns false. A CacheMiss repeats a step, so it has to read before it has any effect. */
export function* repeat(store: CollectionStore, step: () => boolean): Steps<void> {
  for (let goesOn = true; goesOn;) {
    try {
      goesOn = step()
      store.forget()
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      yield error
    }
    if (goesOn && store.isSliceOver) yield
  }
}

/** Visits the items in order. @see repeat */
export function each<Item>(
  store: CollectionStore,
  items: ArrayLike<Item>,
  visit: (item: Item, index: number) => unknown
): Steps<void> {
  let index = 0
  return repeat(store, () => {
    if (index < items.length) visit(items[index] as Item, index)
    store.spend(1)
    return ++index < items.length
  })
}

/** Resolves the cache misses of one read. */
export function* fetched<Result>(store: CollectionStore, read: () => Result): Steps<Result> {
  for (;;) {
    try {
      const result = read()
      store.forget()
      return result
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      yield error
    }
    if (store.isSliceOver) yield
  }
}

export interface Scanned<Element> {
  readonly elements: readonly Element[]
  /** Where the scan goes on; 0 at its end. */
  readonly cursor: number
}

/** Each call returns the next elements, which may be none; undefined at the end. It waits for the disk by itself. */
export type Reader<Element> = () => Steps<readonly Element[] | undefined>

/** `read` returns the next elements. It may throw a CacheMiss before it has moved on. */
export const readerOf =
  <Element>(store: CollectionStore, read: () => readonly Element[] | undefined): Reader<Element> =>
  () =>
    fetchedInSlice(store, read)

const readMax = { elements: 256, bytes: 128 * 2 ** 10 } as const

/** Reads `count` elements that are in memory. */
export function readerOver<Element>(
  store: CollectionStore,
  count: number,
  elementAt: (index: number) => Element,
  bytesOf: (element: Element) => number
): Reader<Element> {
  let index = 0
  return readerOf(store, () => {
    const elements: Element[] = []
    let bytes = 0
    while (index < count && elements.length < readMax.elements && bytes < readMax.bytes) {
      const element = elementAt(index++)
      elements.push(element)
      bytes += bytesOf(element)
    }
    store.spend((elements.length >>> 1) + (bytes >>> 10))
    return elements.length === 0 ? undefined : elements
  })
}

export const mapped =
  <From, To>(reader: Reader<From>, map: (element: From) => To): Reader<To> =>
  () =>
    readMapped(reader, map)

function* readMapped<From, To>(reader: Reader<From>, map: (element: From) => To): Steps<To[] | undefined> {
  return (yield* reader())?.map(map)
}

/** It is no closure, because V8 makes a prototype and a hidden class for each one of a generator function. */
function* fetchedInSlice<Result>(store: CollectionStore, read: () => Result): Steps<Result> {
  if (store.isSliceOver) yield
  return yield* fetched(store, read)
}

/** Like `drain`, for visits that read the store. Each is a step of `repeat`. */
export function* visitEach<Element>(
  store: CollectionStore,
  reader: Reader<Element>,
  visit: (element: Element) => unknown
): Steps<void> {
  let goesOn = true
  while (goesOn) {
    const elements = yield* reader()
    if (elements === undefined) return
    yield* each(store, elements, (element) => {
      goesOn &&= visit(element) !== false
    })
  }
}

/** Visits all elements of a reader, until a visit returns false. A visit must not read the store. */
export function* drain<Element>(reader: Reader<Element>, visit: (element: Element) => unknown): Steps<void> {
  for (let elements = yield* reader(); elements !== undefined; elements = yield* reader())
    for (const element of elements) if (visit(element) === false) return
}

/** The flag `overValue` if the key holds a value, for the put of a head that replaces whatever is there. */
export function overValueAt(store: CollectionStore, key: Uint8Array): number {
  const entry = store.get(key, false)
  return entry === undefined || entry.isTyped === true ? 0 : putFlags.overValue
}
