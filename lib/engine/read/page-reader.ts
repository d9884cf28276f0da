// PageReader: reads a range page by page, with one native call for each page. It always reads at the same
// sequence and time, and flush and compaction keep the entries that are visible there. When its view becomes old, it
// continues on the current view. So it keeps unused files and memtables only for a few seconds.

import native from '#native'
import { noBytes } from '../../base/empty.ts'
import { isPaged } from '../../collections/structures/head.ts'
import { callNative } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { BitmapScan } from './bitmap-scan.ts'
import type { Bounds } from './bounds.ts'
import type { KeptView } from './kept-view.ts'
import { decodePage, type Page, type PageEncodings, type Shape } from './page.ts'
import { viewMsMax } from './pins.ts'
import { tiers } from './reader.ts'
import { asSlab, ownBytesMax, type Slabs, slabBytes } from './slabs.ts'

export interface PageContext {
  readonly engine: native.Engine
  readonly space: number
  readonly slabs: Slabs
  readonly clock: () => number
  readonly view: () => number
}

export interface PageRequest {
  readonly bounds: Bounds
  readonly isReverse: boolean
  readonly fillsCache: boolean
  /**
   * By default, collections are left out and paged strings have their values. 'included': all heads are entries.
   * 'marked': they also get the property `isTyped`. 'paged': like 'marked', without collections. 'none': paged strings
   * are left out too, if values are read.
   */
  readonly heads?: 'included' | 'marked' | 'paged' | 'none' | undefined
  readonly limit: number
  readonly encodings: PageEncodings
  readonly shape: Shape
  readonly at: { readonly sequence: number; readonly timeMs: number }
}

const entriesMax = 1024
// Most iterators are short, so the first page is small.
const firstEntriesMax = 128
const keysBytes = 64 << 10
const done = 1
const keysAscii = 2
const valuesAscii = 4
const blocked = 8
/** Added to the size of the key of a head. */
const headMark = 2 ** 30

// Each page is decoded before the next native call, so all readers share these buffers.
const pageKeys = Buffer.allocUnsafeSlow(keysBytes)
const pageSizes = new Uint32Array(entriesMax * 2)
const pageInfo = new Uint32Array(5)
// Values that are decoded to strings are copied anyway, so they need no memory of their own.
const pageTexts = Buffer.allocUnsafeSlow(64 << 10)

// Each open reader holds a page. So with more readers than this in a thread, the pages become smaller. A reader
// counts from its second page, because programs that take one entry often leave the close to the garbage collector.
const fullPagesMax = 16
const sharedEntriesMin = 16
let openReaders = 0

/** What one of the open readers may use of a limit of a full page. */
function shareOf(full: number, least: number): number {
  return openReaders <= fullPagesMax ? full : Math.max(least, Math.floor((full * fullPagesMax) / openReaders))
}

export class PageReader<Item> {
  readonly #context: PageContext
  readonly #request: PageRequest
  #pages = 0
  #scan: native.Scan | undefined
  #items: Item[] = []
  /** The cost of the page in point reads. */
  #weight = 0
  /** The index of the next item of the page. */
  #next = 0
  #failure: { readonly error: unknown } | undefined
  /** The number of entries that the limit still allows. */
  #left: number
  #pageMax: number
  /** The memory that the next page may allocate for values. 1 allows for one long value and one slab. */
  #ownBytes: number
  #isDone = false
  /** The read on a thread that is using the scan; undefined if there is none. */
  #job: Promise<unknown> | undefined
  #view = 0
  #viewMs = 0
  /** Set if the reader stays on its own view, because the current view may lack entries that it reads. */
  #kept: { readonly engine: native.Engine; readonly letGo: () => void } | undefined
  /** The next entry, while its bitmap pages are read. */
  #joined: { readonly key: Buffer; readonly bitmap: BitmapScan } | undefined

  constructor(context: PageContext, request: PageRequest) {
    this.#context = context
    this.#request = request
    this.#left = request.limit
    this.#pageMax = Math.min(request.limit, firstEntriesMax)
    this.#ownBytes = request.limit <= firstEntriesMax ? ownBytesMax : 1
  }

  get isOpen(): boolean {
    return this.#scan !== undefined
  }

  /** Opens the scan. It sees what is applied at this moment. */
  open(): native.Scan {
    if (this.#scan !== undefined) return this.#scan
    const { space, view } = this.#context
    const engine = this.#kept?.engine ?? this.#context.engine
    const { bounds, isReverse, fillsCache, heads, at, limit } = this.#request
    const flags = (isReverse ? 1 : 0) | (fillsCache ? 0 : 2) | (heads === 'included' || heads === 'marked' ? 4 : 0)
    const wanted = limit < Number.MAX_SAFE_INTEGER ? limit : 0
    this.#scan = callNative(() =>
      native.openScan(engine, space, flags, bounds.start, bounds.end, at.sequence, at.timeMs, wanted)
    )
    this.#view = view()
    this.#viewMs = at.timeMs
    return this.#scan
  }

  /** Whether the page has an item that was not taken. */
  get hasItem(): boolean {
    return this.#next < this.#items.length
  }

  /** Whether there is nothing left to take, to read or to throw. */
  get isAtEnd(): boolean {
    return (
      !this.hasItem && this.#failure === undefined && this.#joined === undefined && (this.#isDone || this.#left <= 0)
    )
  }

  /** The error of the entry after the last item of the page, if it could not be decoded. */
  get failure(): { readonly error: unknown } | undefined {
    return this.#failure
  }

  /** The cost of the page in point reads. */
  get weight(): number {
    return this.#weight
  }

  take(): Item | undefined {
    return this.#items[this.#next++]
  }

  /** Takes up to `count` items of the page. The returned array belongs to the caller. */
  takeSome(count: number): Item[] {
    const start = this.#next
    if (start > 0 || this.#items.length > count) {
      this.#next = Math.min(this.#items.length, start + count)
      return this.#items.slice(start, this.#next)
    }
    const all = this.#items
    this.#items = []
    return all
  }

  /** Moves to the current view if the reader's own view is older than `beforeMs`. */
  refresh(beforeMs: number): 'fresh' | 'stale' | 'refreshed' {
    const { view, clock } = this.#context
    if (this.#scan === undefined || this.#kept !== undefined || this.#view === view()) return 'fresh'
    if (this.#viewMs > beforeMs || this.#job !== undefined) return 'stale'
    native.scanRefresh(this.#scan)
    this.#view = view()
    this.#viewMs = clock()
    return 'refreshed'
  }

  /** Stays on the reader's own view, which the scan keeps alive. */
  keep(view: KeptView): void {
    this.#kept ??= { engine: view.engine, letGo: view.hold() }
  }

  /** Reads the next page. Returns false if that would block the event loop for too long. */
  read(tier: number): boolean {
    if (this.#joined !== undefined) return this.#joined.bitmap.read(tier) && this.#afterBitmapRead()
    const scan = this.open()
    if (this.#view !== this.#context.view()) this.refresh(this.#context.clock() - viewMsMax)
    const keys = this.#request.encodings.key === undefined ? noBytes : pageKeys
    const most = Math.min(this.#left, this.#pageMax, shareOf(entriesMax, sharedEntriesMin))
    const { slabs } = this.#context
    let slab = this.#firstSlab()
    const isText = this.#request.encodings.value?.isText === true
    const ownBytes = isText ? 0 : Math.min(this.#ownBytes, shareOf(ownBytesMax, 1))
    for (;;) {
      const isShared = slab === slabs.slab
      const start = isShared ? slabs.offset : 0
      const own: Buffer[] = []
      const nextSlabs: Buffer[] = []
      const count = callNative(() =>
        native.scanPage(scan, tier, keys, slab, start, pageSizes, most, pageInfo, ownBytes, own, nextSlabs)
      )
      const flags = pageInfo[2] ?? 0
      if (count > 0 || (flags & done) !== 0) {
        this.#isDone = (flags & done) !== 0
        this.#notePage()
        this.#ownBytes = Math.min(ownBytesMax, Math.max(2 * slabBytes, 4 * this.#ownBytes))
        for (const next of nextSlabs) slabs.continueIn(asSlab(next))
        if (isShared || nextSlabs.length > 0) slabs.offset += pageInfo[1] ?? 0
        this.#decode(count, pageKeys, slab, start, pageSizes, pageInfo, own, nextSlabs)
        return true
      }
      const nextKeyBytes = pageInfo[3] ?? 0
      const nextValueBytes = pageInfo[4] ?? 0
      // The scan has skipped many deleted or expired entries and has not reached the next live one.
      const isPaused = nextKeyBytes + nextValueBytes === 0 && tier !== tiers.mayBlock
      if ((flags & blocked) !== 0 || isPaused || nextKeyBytes > keysBytes) return false
      if (nextValueBytes <= slab.length - start || slab === noBytes) continue
      const fitsTexts = isText && nextValueBytes <= pageTexts.length
      slab = fitsTexts ? pageTexts.subarray(0, nextValueBytes) : Buffer.allocUnsafeSlow(nextValueBytes)
    }
  }

  #notePage(): void {
    this.#pageMax = entriesMax
    if (this.#scan !== undefined && ++this.#pages === 2) openReaders++
  }

  /** Where the first values of a page go. */
  #firstSlab(): Buffer {
    const { value } = this.#request.encodings
    if (value === undefined) return noBytes
    if (value.isText) {
      const bytes = shareOf(pageTexts.length, slabBytes)
      return bytes === pageTexts.length ? pageTexts : pageTexts.subarray(0, bytes)
    }
    const { slabs } = this.#context
    slabs.reserve(1)
    return slabs.slab
  }

  /** Reads the next page on a read thread. `check` throws if the iterator was closed or aborted meanwhile. */
  async readOnThread(check: () => void): Promise<void> {
    if (this.#joined !== undefined) {
      await this.#joined.bitmap.readOnThread()
      check()
      this.#afterBitmapRead()
      return
    }
    const { encodings } = this.#request
    const most = Math.min(this.#left, this.#pageMax, shareOf(entriesMax, firstEntriesMax))
    const keyRoom = encodings.key === undefined ? 0 : keysBytes
    const valueRoom = encodings.value === undefined ? 0 : slabBytes
    for (;;) {
      // One call is enough unless it passes many deleted or expired entries. Each further call continues on the current
      // view, so that those entries are not visited again.
      this.refresh(Number.POSITIVE_INFINITY)
      const scan = this.open()
      const job = outcome(callNative(() => native.scanPageJob(scan, keyRoom, valueRoom, most)))
      this.#job = job
      const page = await job.finally(() => {
        this.#job = undefined
      })
      check()
      const flags = page.info[2] ?? 0
      if (page.entries > 0 || (flags & done) !== 0) {
        this.#isDone = (flags & done) !== 0
        this.#decode(page.entries, page.keys, page.values, 0, page.sizes, page.info)
        return
      }
    }
  }

  #decode(
    count: number,
    keys: Buffer,
    slab: Buffer,
    start: number,
    sizes: Uint32Array,
    info: Uint32Array,
    own: Page['own'] = [],
    nextSlabs: Page['nextSlabs'] = []
  ): void {
    let valuesBytes = (info[1] ?? 0) + nextSlabs.length * slabBytes
    for (const { length } of own) valuesBytes += length
    const flags = info[2] ?? 0
    const keysAreAscii = (flags & keysAscii) !== 0
    const valuesAreAscii = (flags & valuesAscii) !== 0
    const { encodings, shape, heads } = this.#request
    const marked = takeMarks(sizes, count)
    if (marked !== undefined && encodings.value !== undefined && (heads === undefined || heads === 'none')) {
      this.#meetHead(
        keys.subarray(0, encodings.key === undefined ? 0 : sizes[0]),
        (nextSlabs[0] ?? slab.subarray(start)).subarray(0, sizes[1])
      )
      return
    }
    const page = { count, keys, slab, start, nextSlabs, own, sizes, keysAreAscii, valuesAreAscii }
    const { items, failure } = decodePage(page, encodings, shape)
    if (heads === 'marked' || heads === 'paged')
      for (const i of marked ?? []) Object.assign(items[i] ?? {}, { isTyped: true })
    this.#items = items as Item[]
    this.#failure = failure
    this.#next = 0
    this.#left -= count
    this.#weight = 1 + (count >>> 2) + (valuesBytes >>> 11)
  }

  /** The page has only this entry. */
  #meetHead(key: Buffer, head: Buffer): void {
    this.#items = []
    this.#next = 0
    this.#weight = 1
    if (this.#request.heads === 'none' || !isPaged({ value: head, isTyped: true })) return
    const own = Buffer.from(key)
    const engine = this.#kept?.engine ?? this.#context.engine
    this.#joined = { key: own, bitmap: new BitmapScan(engine, own, Buffer.from(head), this.#request.at.sequence) }
  }

  /** Makes a page of the paged string once it is complete. */
  #afterBitmapRead(): true {
    const joined = this.#joined
    if (joined?.bitmap.isDone === true) {
      const { key, bitmap } = joined
      this.#closeBitmap()
      this.#decode(1, key, bitmap.value, 0, Uint32Array.of(key.length, bitmap.value.length), noInfo)
    }
    this.#weight = BitmapScan.readWeight
    return true
  }

  #closeBitmap(): void {
    this.#joined?.bitmap.close()
    this.#joined = undefined
  }

  /** Moves to the first key at or after `key`, or in reverse to the last key at or before it. */
  seek(key: Uint8Array): void {
    const scan = this.open()
    callNative(() => native.scanSeek(scan, key))
    this.#closeBitmap()
    // Entries that were read ahead but not taken do not count against the limit.
    this.#left += this.#items.length - this.#next
    this.#items = []
    this.#failure = undefined
    this.#next = 0
    this.#isDone = false
    this.#ownBytes = 1
  }

  /** Closes the scan, as soon as no thread is using it. */
  close(): void {
    const scan = this.#scan
    this.#scan = undefined
    this.#closeBitmap()
    this.#kept?.letGo()
    if (scan === undefined) return
    if (this.#pages > 1) openReaders--
    this.#pages = 0
    if (this.#job === undefined) native.release(scan)
    else {
      const release = (): void => native.release(scan)
      this.#job.then(release, release)
    }
  }
}

/** Removes the marks from the sizes of a page, and returns the numbers of the entries that had one, if any. */
function takeMarks(sizes: Uint32Array, count: number): number[] | undefined {
  let marked: number[] | undefined
  for (let i = 0; i < count; i++) {
    const size = sizes[2 * i] as number
    if (size < headMark) continue
    sizes[2 * i] = size - headMark
    marked ??= []
    marked.push(i)
  }
  return marked
}

const noInfo = new Uint32Array(5)
