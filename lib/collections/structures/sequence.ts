// Sequence: what lists, sorted sets and streams share: elements in a tree, which are read and removed by their ranks.
import type { Entry, Steps } from '../../base/source.ts'
import { BTree, type BTreeState } from './b-tree.ts'
import { batchMax, bulkMin, Collection } from './collection.ts'
import { damaged } from './head.ts'
import { keyBytesOf } from './nodes.ts'
import { type Pages, pageKey } from './pages.ts'
import {
  announce,
  type CollectionStore,
  drain,
  each,
  fetched,
  type Reader,
  readerOf,
  readerOver,
  repeat,
  type Scanned
} from './store.ts'
import { Walk } from './walk.ts'

/** The ranks from `start` up to, but not including, `end`. */
export interface Ranks {
  readonly start: number
  readonly end: number
}

/** Skips `offset` ranks at the start, or in reverse at the end, and keeps `limit`; all if that is negative. */
export function limitedRanks({ start, end }: Ranks, offset: number, limit: number, isReverse = false): Ranks {
  const skipped = Math.min(offset, end - start)
  const count = Math.min(end - start - skipped, limit < 0 ? end : limit)
  const first = isReverse ? end - skipped - count : start + skipped
  return { start: first, end: first + count }
}

/** The `keyBytes` of the tree of each type. */
export const orders = { list: keyBytesOf.none, sortedSet: keyBytesOf.item, stream: keyBytesOf.id } as const

/** A removal of this many elements may delete their subkeys as one range. */
export const clearedMin = 4_000

const pushedMax = 256

/** A copy stores a batch after at most this many items that it has looked at. */
const copiedItemsMax = 16_000
/** The size of the pages in the first batch of a copy. */
const firstCopiedBytes = 2 ** 14

export abstract class Sequence<Element> extends Collection<Element> {
  readonly #tree: BTree
  /** Items that belong at one end of the tree, and enter it together before its next use. */
  #pushed: { readonly items: Uint8Array[]; readonly isLast: boolean } | undefined

  /** `treeIn` finds the tree in a head that has more than that. */
  constructor(
    store: CollectionStore,
    key: Uint8Array,
    entry: Entry | undefined,
    type: keyof typeof orders,
    treeIn?: (opened: BTreeState) => BTreeState
  ) {
    super(store, key, entry, type)
    this.#tree = new BTree(this, treeIn?.(this.opened) ?? this.opened, orders[type])
  }

  get size(): number {
    return this.#tree.size + (this.#pushed?.items.length ?? 0)
  }

  /** The ranks from `first` to `last`, which count from the end if they are negative. In reverse, 0 is the last. */
  ranksBetween(first: number, last: number, isReverse = false): Ranks {
    const { size } = this
    const start = Math.min(size, Math.max(0, first < 0 ? size + first : first))
    const end = Math.max(start, Math.min(size, (last < 0 ? size + last : last) + 1))
    return isReverse ? { start: size - end, end: size - start } : { start, end }
  }

  /** A negative rank counts from the end. */
  at(rank: number): Element | undefined {
    const index = rank < 0 ? this.size + rank : rank
    return index >= 0 && index < this.size ? this.elementOf(this.tree.itemAt(this.tree.seek(index))) : undefined
  }

  /** REQUIRES: the ranks exist. */
  override reader({ start, end }: Ranks = { start: 0, end: this.size }, isReverse = false): Reader<Element> {
    let count = 0
    return readerOf(this.store, () => {
      if (count >= end - start) return undefined
      const items = this.tree.read(isReverse ? end - 1 - count : start + count, end - start - count, isReverse)
      count += items.length
      return items.map((item) => this.elementOf(item))
    })
  }

  /** The cursor is a rank. */
  scan(cursor: number, count: number): Scanned<Element> {
    const elements = cursor < this.size ? this.tree.read(cursor, count).map((item) => this.elementOf(item)) : []
    return { elements, cursor: cursor + elements.length < this.size ? cursor + elements.length : 0 }
  }

  pop(isLast: boolean): Element | undefined {
    const { tree } = this
    if (tree.size === 0) return undefined
    const place = tree.seek(isLast ? tree.size - 1 : 0)
    const element = this.elementOf(tree.itemAt(place))
    this.step(() => tree.remove(place, 1))
    this.removed(element)
    return element
  }

  /** Removes up to `count` elements at one end, and visits them from that end on. REQUIRES: if none is left, only a save follows. */
  popMany(count: number, isLast: boolean, visit: (element: Element) => void): Steps<void> {
    let left = Math.min(count, this.size)
    announce(this.store, left)
    if (left === this.size && left >= clearedMin) return this.#popAll(isLast, visit)
    if (left >= bulkMin)
      return this.#removeByPages(limitedRanks({ start: 0, end: this.size }, 0, left, isLast), isLast, visit)
    return repeat(this.store, () => {
      const elements = left === 0 ? [] : this.take(isLast ? this.size - 1 : 0, left, isLast)
      for (const element of elements) visit(element)
      left -= elements.length
      return left > 0
    })
  }

  /** REQUIRES: the ranks exist. */
  removeRanks({ start, end }: Ranks): Steps<void> {
    let left = end - start
    announce(this.store, left)
    if (left >= bulkMin && this.hasMembers) return this.#removeByPages({ start, end }, false)
    return repeat(this.store, () => {
      if (left > 0) left -= this.removeSome(start, left)
      return left > 0
    })
  }

  /** `removeRanks` that is fast for all elements, too. REQUIRES: it is no stream, and only a save follows. */
  removeRange(ranks: Ranks): Steps<void> {
    return this.size > 0 && ranks.end - ranks.start === this.size ? this.clear() : this.removeRanks(ranks)
  }

  /** It copies whole pages, each after comparing it with its parent. */
  override *copyFrom(source: this): Steps<void> {
    this.store.expectWrites?.()
    this.expect(source.size)
    yield* fetched(this.store, () => this.grow())
    if (source.id !== undefined) this.becomeLarge()
    this.isChanged = true
    yield* this.copyTrees(source)
  }

  protected copyTrees(source: this): Steps<void> {
    return this.copyTree(source, source.tree, this.tree)
  }

  /** `visit` gets each item, as a step of `repeat`. */
  protected *copyTree(source: this, from: BTree, to: BTree, visit?: (item: Buffer) => void): Steps<void> {
    const { store, id } = this
    let items = 0
    let bytes = 0
    let stored = 0
    const fail = (fault: string): never => {
      throw damaged(source.key, fault)
    }
    // Pages wait for the end of their batch, so that they do not interrupt a run of members.
    const pages: [number, Buffer][] = []
    const visitPage = (number: number, page: Buffer): void => {
      pages.push([number, page])
      bytes += page.length
    }
    const putPages = (): void => {
      for (const [number, page] of pages.splice(0)) store.putSubkey(pageKey(id as Uint8Array, number), page, this.flags)
    }
    const { reader } = new Walk(source, from.state, from.keyBytes, fail, { visitPage, skipsItems: visit === undefined })
    to.adopt(from.state)
    for (let some = yield* reader(); some !== undefined; some = yield* reader()) {
      if (visit !== undefined && some.length > 0) yield* each(store, some, visit)
      items += some.length
      // Each batch has a fixed cost, so they grow with the copy.
      if (bytes < Math.min(batchMax.bytes, firstCopiedBytes + stored) && items < copiedItemsMax) continue
      putPages()
      yield* this.storeBatch()
      stored += bytes
      items = bytes = 0
    }
    putPages()
  }

  /** REQUIRES: `insertNew` takes any elements, as that of a list or stream does. */
  protected override *insertAll(elements: readonly Element[]): Steps<void> {
    const reader = readerOver(
      this.store,
      elements.length,
      (i) => elements[i] as Element,
      (element) => this.bytesOf(element)
    )
    for (let run = yield* reader(); run !== undefined; run = yield* reader())
      yield* fetched(this.store, () => this.insertNew(run))
  }

  protected get tree(): BTree {
    if (this.#pushed !== undefined) this.#addPushed(this.#pushed.items, this.#pushed.isLast)
    return this.#tree
  }

  /** Adds an item at one end. While the save is postponed, it waits for further ones, so that its leaf is copied once. */
  protected pushItem(item: Uint8Array, isLast: boolean): void {
    const pushed = this.#pushed
    if (pushed?.isLast === isLast && pushed.items.length < pushedMax) pushed.items.push(item)
    else {
      const { tree } = this
      if (this.isPostponed && !tree.isPacked) this.#pushed = { items: [item], isLast }
      else this.step(() => tree.insert(tree.seek(isLast ? tree.size : 0), item))
    }
    this.isChanged = true
  }

  #addPushed(items: readonly Uint8Array[], isLast: boolean): void {
    const tree = this.#tree
    tree.step(() => (isLast ? tree.extend(items, 'back') : tree.extend(items.toReversed(), 'front')))
    this.#pushed = undefined
  }

  protected abstract elementOf(item: Buffer): Element

  /** The element has left the tree. */
  protected removed(_: Element): void {}

  /** Long items are read only if `removed` needs them. @see BTree.removeRange */
  protected removeSome(rank: number, countMax: number): number {
    if (this.hasMembers) return this.take(rank, countMax, false).length
    return this.step(() => this.tree.removeRange(rank, countMax))
  }

  protected get content(): Buffer {
    return this.tree.content
  }

  protected get pages(): Pages {
    return this.tree.pages
  }

  /** @see BTree.step */
  protected step<Result>(change: () => Result): Result {
    this.store.expectWrites?.()
    const result = this.tree.step(change)
    this.isChanged = true
    if (this.id === undefined && !this.tree.isPacked) this.becomeLarge()
    return result
  }

  /** Removes items from the tree without reading them, by whole leaves where it can. REQUIRES: there are some. */
  protected removeItems({ start, end }: Ranks): Steps<void> {
    let left = end - start
    return repeat(this.store, () => {
      left -= this.step(() => this.tree.removeRange(start, left))
      return left > 0
    })
  }

  *#popAll(isLast: boolean, visit: (element: Element) => void): Steps<void> {
    this.store.expectWrites?.()
    yield* drain(this.reader(undefined, isLast), (element) => void visit(element))
    yield* this.clear()
  }

  *#removeByPages(ranks: Ranks, isReverse: boolean, visit?: (element: Element) => void): Steps<void> {
    this.store.expectWrites?.()
    yield* drain(this.reader(ranks, isReverse), (element) => {
      visit?.(element)
      this.removed(element)
    })
    yield* this.removeItems(ranks)
  }

  protected take(rank: number, countMax: number, isReverse: boolean): Element[] {
    const items = this.tree.read(rank, countMax, isReverse)
    this.step(() => this.tree.remove(this.tree.seek(isReverse ? rank - items.length + 1 : rank), items.length))
    const elements = items.map((item) => this.elementOf(item))
    for (const element of elements) this.removed(element)
    return elements
  }
}
