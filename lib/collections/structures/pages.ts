// Pages: the numbered subkeys of one opened collection. Changes stay here until `write`, so a page that many
// steps change is written once. Leaves are never changed in place, so views of their items stay valid.
import { damaged } from './head.ts'
import { copyOf, numberBytes, uint32At, writeUint32, writeUint48 } from './items.ts'
import type { CollectionStore } from './store.ts'
import { subkeyKinds, subkeyOf, subkeyPrefixBytes } from './subkeys.ts'

export interface PageOwner {
  readonly store: CollectionStore
  readonly key: Uint8Array
  /** Undefined only while no page is stored. */
  readonly id: Uint8Array | undefined
  /** If it is set, the save follows after little work. @see Collection.postpone */
  readonly isPostponed?: boolean
}

interface Page {
  readonly number: number
  /** Undefined: the page is deleted. */
  bytes: Buffer | undefined
  /** If it is known from a read or write. */
  key: Buffer | undefined
  /** `recounted` has copied the bytes since the last `write`. Nothing else refers to them. */
  isOwn: boolean
}

interface Recount {
  readonly page: Buffer
  readonly at: number
  readonly count: number
  readonly earlier: Recount | undefined
}

/** Powers of two. */
const keptBuckets = { few: 32, many: 256 } as const
const fewSearchesMax = 16
/** `set` looks among this many changes of the step for an earlier one of its page. */
const recentMax = 16
/** Further changed pages are copied, because each could keep a whole slab in memory (memory.ts). */
const inSlabsMax = 256
/** Longer pages and items are neither copied nor kept. */
const shortBytesMax = 4096

export function pageKey(id: Uint8Array, number: number): Buffer {
  const key = subkeyOf(id, subkeyKinds.page, numberBytes)
  writeUint48(key, subkeyPrefixBytes, number)
  return key
}

export class Pages {
  /** Numbers are never used twice. */
  next: number
  readonly #owner: PageOwner
  /** The pages from this number on are not stored. */
  #firstNew: number
  /** The changes of the last step, in order. Most commands have one step, and so need no map. */
  #step: Page[] = []
  #changed: Map<number, Page> | undefined
  /** The copy of a root that `recounted` has made since the last `write`. */
  #ownRoot: Buffer | undefined
  /** The counts that the last step has changed in place, the latest first. */
  #recounts: Recount | undefined
  /** The present state of the pages that were used lately, each in the bucket of its number. */
  #kept: (Page | undefined)[] | undefined
  #searches = 0

  constructor(owner: PageOwner, next: number) {
    this.#owner = owner
    this.next = this.#firstNew = next
  }

  /** Whether more than one step has changed pages. */
  get isLong(): boolean {
    return this.#changed !== undefined
  }

  /** `isKept`: it will probably be read again. */
  get(number: number, isKept = true): Buffer {
    const { bytes } = this.#keptOf(number) ?? this.#load(number, isKept)
    if (bytes === undefined) throw damaged(this.#owner.key, `its page ${number} is missing`)
    return bytes
  }

  set(number: number, bytes: Buffer | undefined, isOwn = false): void {
    const step = this.#step
    let index = Math.max(0, step.length - recentMax)
    while (index < step.length && (step[index] as Page).number !== number) index++
    step[index] = this.#keep({ number, bytes, key: this.#keptOf(number)?.key, isOwn })
  }

  /** Many searches go to all parts of a tree, so more pages are kept for them than for reads in order. */
  countSearch(): void {
    if (++this.#searches === fewSearchesMax) this.#kept = new Array(keptBuckets.many)
  }

  /**
   * Adds to the count of a child (nodes.ts), and returns the bytes of its page. While the save is postponed, they are
   * seldom copied again. `number` is that of an inner page, or negative for a root, which the caller keeps.
   */
  recounted(number: number, given: Buffer, at: number, added: number): Buffer {
    const count = uint32At(given, at)
    const kept = this.#keptOf(number)
    let page = given
    if (number < 0 ? given === this.#ownRoot : kept?.isOwn === true && given === kept.bytes)
      this.#recounts = { page, at, count, earlier: this.#recounts }
    else {
      const isOwn = this.#owner.isPostponed === true
      page = copyOf(given)
      if (number >= 0) this.set(number, page, isOwn)
      else if (isOwn) this.#ownRoot = page
    }
    writeUint32(page, at, count + added)
    return page
  }

  /** Keeps the changes so far, whatever becomes of the following ones. */
  beginStep(): void {
    this.#recounts = undefined
    if (this.#step.length === 0) return
    this.#owner.store.spend(this.#step.length)
    this.#changed ??= new Map()
    const isMany = this.#changed.size > inSlabsMax && this.#owner.isPostponed !== true
    for (const page of this.#step) {
      const { number, bytes } = page
      if (bytes === undefined && number >= this.#firstNew) this.#changed.delete(number)
      else this.#changed.set(number, page)
      if (!isMany) continue
      page.key = undefined
      if (bytes !== undefined && bytes.length <= shortBytesMax) page.bytes = Buffer.from(bytes)
    }
    this.#step = []
  }

  undoStep(): void {
    for (let one = this.#recounts; one !== undefined; one = one.earlier) writeUint32(one.page, one.at, one.count)
    if (this.#step.length > 0) this.#kept?.fill(undefined)
    this.#recounts = undefined
    this.#step = []
  }

  /** Passes up to `countMax` changes to the store. Returns whether there are more. */
  write(flags: number, countMax = Number.POSITIVE_INFINITY): boolean {
    this.#ownRoot = undefined
    if (this.#changed === undefined) for (const page of this.#step) this.#put(page, flags)
    else {
      this.beginStep()
      const hasMore = this.#changed.size > countMax
      let count = 0
      for (const page of this.#changed.values()) {
        if (count++ === countMax) return true
        this.#put(page, flags)
        if (hasMore) this.#changed.delete(page.number)
      }
    }
    this.#step = []
    this.#changed = undefined
    this.#firstNew = this.next
    return false
  }

  #load(number: number, isKept: boolean): Page {
    let page = find(this.#step, number) ?? this.#changed?.get(number)
    if (page === undefined) {
      const { store, id } = this.#owner
      const key = id && pageKey(id, number)
      page = { number, bytes: key && store.getSubkey(key, true), key, isOwn: false }
    }
    return isKept ? this.#keep(page) : page
  }

  #put(page: Page, flags: number): void {
    const { store, id } = this.#owner
    page.isOwn = false
    page.key ??= pageKey(id as Uint8Array, page.number)
    if (page.bytes === undefined) store.delSubkey(page.key)
    else store.putSubkey(page.key, page.bytes, flags)
  }

  #keptOf(number: number): Page | undefined {
    const kept = this.#kept
    const page = kept?.[number & (kept.length - 1)]
    return page === undefined || page.number !== number ? undefined : page
  }

  #keep(page: Page): Page {
    this.#kept ??= new Array(keptBuckets.few)
    this.#kept[page.number & (this.#kept.length - 1)] = (page.bytes?.length ?? 0) > shortBytesMax ? undefined : page
    return page
  }
}

function find(pages: readonly Page[], number: number): Page | undefined {
  for (let i = pages.length - 1; i >= 0; i--) if ((pages[i] as Page).number === number) return pages[i]
  return undefined
}
