// Pages: the numbered sub-entries of one opened collection. Changes stay here until `write`, so a page that many
// steps change is written once. Leaves are never changed in place, so views of their items stay valid.
import { damaged } from './head.ts'
import { copyOf, numberBytes, uint32At, writeUint32, writeUint48 } from './items.ts'
import type { CollectionStore } from './store.ts'
import { subEntryKey, subEntryKinds, subEntryPrefixBytes } from './sub-entries.ts'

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
  readonly bytes: Buffer | undefined
  /** If it is known from a read or write. */
  key: Buffer | undefined
}

interface Recount {
  readonly page: Buffer
  readonly at: number
  readonly count: number
  readonly earlier: Recount | undefined
}

const keptBuckets = 32
/** `set` looks among so many changes of the step for an earlier one of its page. */
const recentMax = 16
/** Further changed pages are copied, because each could keep a whole slab in memory (memory.ts). */
const inSlabsMax = 256
/** Longer pages and items are neither copied nor kept. */
const shortBytesMax = 4096

export function pageKey(id: Uint8Array, number: number): Buffer {
  const key = subEntryKey(id, subEntryKinds.page, numberBytes)
  writeUint48(key, subEntryPrefixBytes, number)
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
  #changed: Map<number, Buffer | undefined> | undefined
  /** The copies that `recounted` has made since the last `write`. Nothing else refers to their bytes. */
  #copies: Map<number, Buffer> | undefined
  /** The counts that the last step has changed in place, the latest first. */
  #recounts: Recount | undefined
  /** Stored pages that were read or written lately, each in the bucket of its number. */
  #kept: (Page | undefined)[] | undefined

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
    const found = find(this.#step, number)?.bytes ?? this.#changed?.get(number) ?? this.#keptOf(number)?.bytes
    if (found !== undefined) return found
    const { store, id } = this.#owner
    const key = id && pageKey(id, number)
    const bytes = key && store.getSubEntry(key, true)
    if (bytes === undefined) throw damaged(this.#owner.key, `its page ${number} is missing`)
    if (isKept) this.#keep({ number, bytes, key })
    return bytes
  }

  set(number: number, bytes: Buffer | undefined): void {
    const step = this.#step
    let index = Math.max(0, step.length - recentMax)
    while (index < step.length && (step[index] as Page).number !== number) index++
    step[index] = { number, bytes, key: this.#keptOf(number)?.key }
  }

  /**
   * Adds to the count of a child (nodes.ts), and returns the bytes of its page. While the save is postponed, they are
   * copied only once. `number` is that of an inner page, or negative for a root, which the caller keeps.
   */
  recounted(number: number, given: Buffer, at: number, added: number): Buffer {
    const count = uint32At(given, at)
    let page = given
    if (this.#copies?.get(number) === page) this.#recounts = { page, at, count, earlier: this.#recounts }
    else {
      page = copyOf(given)
      if (number >= 0) this.set(number, page)
      if (this.#owner.isPostponed === true) this.#copies = (this.#copies ?? new Map()).set(number, page)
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
    for (const { number, bytes } of this.#step) {
      if (bytes === undefined && number >= this.#firstNew) this.#changed.delete(number)
      else
        this.#changed.set(
          number,
          isMany && bytes !== undefined && bytes.length <= shortBytesMax ? Buffer.from(bytes) : bytes
        )
    }
    this.#step = []
  }

  undoStep(): void {
    for (let one = this.#recounts; one !== undefined; one = one.earlier) writeUint32(one.page, one.at, one.count)
    this.#recounts = undefined
    this.#step = []
  }

  /** Passes up to `countMax` changes to the store. Returns whether there are more. */
  write(flags: number, countMax = Number.POSITIVE_INFINITY): boolean {
    this.#copies = undefined
    if (this.#changed === undefined) for (const page of this.#step) this.#put(page, flags)
    else {
      this.beginStep()
      let count = 0
      for (const [number, bytes] of this.#changed) {
        if (count++ === countMax) return true
        this.#put({ number, bytes, key: this.#keptOf(number)?.key }, flags)
        this.#changed.delete(number)
      }
    }
    this.#step = []
    this.#changed = undefined
    this.#firstNew = this.next
    return false
  }

  #put(page: Page, flags: number): void {
    const { store, id } = this.#owner
    page.key ??= pageKey(id as Uint8Array, page.number)
    if (page.bytes === undefined) store.delSubEntry(page.key)
    else store.putSubEntry(page.key, page.bytes, flags)
    this.#keep(page)
  }

  #keptOf(number: number): Page | undefined {
    const page = this.#kept?.[number % keptBuckets]
    return page?.number === number ? page : undefined
  }

  #keep(page: Page): void {
    this.#kept ??= new Array(keptBuckets)
    this.#kept[page.number % keptBuckets] = (page.bytes?.length ?? 0) > shortBytesMax ? undefined : page
  }
}

function find(pages: readonly Page[], number: number): Page | undefined {
  for (let i = pages.length - 1; i >= 0; i--) if ((pages[i] as Page).number === number) return pages[i]
  return undefined
}
