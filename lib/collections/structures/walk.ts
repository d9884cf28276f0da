// Walk: reads all items of a tree (b-tree.ts) in their order, and trusts no page. It compares each page with the child
// that refers to it, and reads no page twice, so it ends whatever the pages contain.
import { noBytes } from '../../base/empty.ts'
import { SlabBuffer } from '../../base/slab-buffer.ts'
import type { BTreeState } from './b-tree.ts'
import { endOf, isReference, numberBytes, startOf, uint48At } from './items.ts'
import { childEnd, childOf, childrenOf, countAt, countIn, firstItemAt, pageAt } from './nodes.ts'
import { type PageOwner, pageKey } from './pages.ts'
import { type Reader, readerOf } from './store.ts'

interface Child {
  readonly child: Buffer
  readonly level: number
  readonly isFront?: boolean
}

/** An item, the number of a long item, or a child. */
type Unread = Buffer | number | Child

export interface WalkOptions {
  /** Gets each page and long item. It must not read the store. */
  readonly visitPage?: (number: number, bytes: Buffer) => void
  /** The reader returns no items. */
  readonly skipsItems?: boolean
}

const bitsPerMask = 32

export class Walk {
  readonly reader: Reader<Buffer>
  /** The number of pages and long items that were found so far. */
  pages = 0
  readonly #owner: PageOwner
  readonly #nextPage: number
  readonly #keyBytes: number
  readonly #onFault: (fault: string) => void
  readonly #options: WalkOptions
  /** The next one is the last. */
  readonly #unread: Unread[] = []
  /** A bit for each page that was read. */
  readonly #masks = new Map<number, number>()

  /** If `onFault` returns, the walk goes on with what can be read. */
  constructor(
    owner: PageOwner,
    state: BTreeState,
    keyBytes: number,
    onFault: (fault: string) => void,
    options: WalkOptions = {}
  ) {
    this.#options = options
    this.reader = readerOf(owner.store, () => this.#next())
    this.#owner = owner
    this.#nextPage = state.nextPage
    this.#keyBytes = keyBytes
    this.#onFault = onFault
    const { content, isPacked, size } = state
    if (isPacked) this.#enter(content, 0)
    else {
      const children = childrenOf(content.subarray(1))
      const levelAt = (i: number): number => (i === 1 && children.length === 3 ? (content[0] as number) : 0)
      this.#unread = children.map((child, i) => ({ child, level: levelAt(i), isFront: i === 0 })).reverse()
      if (countIn(content.subarray(1), 1) !== size) onFault('its head counts other members than its pages')
    }
  }

  #next(): Buffer[] | undefined {
    const unread = this.#unread
    const next = unread.at(-1)
    if (next === undefined) return undefined
    if (Buffer.isBuffer(next)) {
      const items: Buffer[] = []
      while (unread[unread.length - 1] instanceof Uint8Array) items.push(unread.pop() as Buffer)
      this.#owner.store.spend(items.length)
      return items
    }
    const number = typeof next === 'number' ? next : pageAt(next.child, 0)
    const page = this.#read(number)
    unread.pop()
    if (page === undefined) return []
    this.#options.visitPage?.(number, page)
    if (typeof next === 'number') return this.#options.skipsItems === true ? [] : [page]
    if (!this.#matches(next, page)) this.#onFault(`its page ${number} does not match its parent`)
    this.#enter(page, next.level)
    return []
  }

  #read(number: number): Buffer | undefined {
    const { store, id = noBytes } = this.#owner
    const at = Math.floor(number / bitsPerMask)
    const bit = 1 << (number % bitsPerMask)
    const mask = this.#masks.get(at) ?? 0
    const page = (mask & bit) === 0 ? store.getSubkey(pageKey(id, number), true) : undefined
    if (page === undefined) this.#onFault(`its page ${number} ${(mask & bit) === 0 ? 'is missing' : 'has two parents'}`)
    else {
      if (number >= this.#nextPage) this.#onFault(`its page ${number} is newer than its head`)
      this.#masks.set(at, mask | bit)
      this.pages++
    }
    return page
  }

  /** The head does not follow the first item of the front. */
  #matches({ child, level, isFront }: Child, page: Buffer): boolean {
    if (page.length === 0 || countIn(page, level) !== countAt(child, 0)) return false
    if (isFront === true) return true
    const isWhole = endOf(page, level === 0 ? 0 : firstItemAt) <= page.length
    return isWhole && childOf(pageAt(child, 0), countAt(child, 0), page, level, this.#keyBytes).equals(child)
  }

  #enter(page: Buffer, level: number): void {
    const found: Unread[] = []
    const { skipsItems } = this.#options
    // The getter of `buffer` takes as long as to make a view.
    const { buffer, byteOffset } = page
    for (let at = 0, end = 0; at < page.length; at = end) {
      end = level === 0 ? endOf(page, at) : childEnd(page, at)
      const start = startOf(page, at)
      if (end > page.length) this.#onFault('a page ends within an item')
      else if (level > 0) found.push({ child: page.subarray(at, end), level: level - 1 })
      else if (isReference(page, at)) found.push(uint48At(page, end - numberBytes))
      else if (skipsItems !== true) found.push(new SlabBuffer(buffer, byteOffset + start, end - start))
    }
    this.#owner.store.spend(page.length >>> 8)
    for (const one of found.reverse()) this.#unread.push(one)
  }
}
