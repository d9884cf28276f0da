// BTree: a sequence of items in a B+tree with a count for each child, so that an item is found by its rank in O(log n).
// It needs only point reads. Its root is the content of the head:
//
//   packed   the only leaf
//   large    level of the middle u8 · the children (nodes.ts) front · [middle] · [back]
//
// Front and back are leaves, so a push or pop usually writes one leaf and no inner page. The middle is a tree of all other
// leaves, and exists only if there is a back.
import { noBytes } from '../../base/empty.ts'
import { SlabBuffer } from '../../base/slab-buffer.ts'
import { damaged } from './head.ts'
import {
  bytesAt,
  concatenated,
  copy,
  copyOf,
  endOf,
  isReference,
  numberBytes,
  sizeOfItem,
  spliced,
  startOf,
  uint48At,
  withGap,
  without,
  writeItem,
  writeUint48
} from './items.ts'
import { allocatePage, viewOf } from './memory.ts'
import {
  childAt,
  childEnd,
  childOf,
  childrenOf,
  countAt,
  countBetween,
  countIn,
  type Edge,
  findStarts,
  firstItemAt,
  isOneChild,
  lastChildAt,
  pageAt,
  splitOf,
  starts
} from './nodes.ts'
import { type PageOwner, Pages } from './pages.ts'

/** A position among the items of an ordered tree. */
export interface Probe {
  /** Decides most comparisons by the first bytes of an item: negative if it is before the probe, 0 if they do not tell. */
  compareStart(bytes: Buffer, start: number): number
  /** Undefined if only the first bytes of the item are given, and they do not decide it. */
  isAfter(bytes: Buffer, start: number, end: number, isWhole: boolean): boolean | undefined
}

export interface BTreeState {
  readonly isPacked: boolean
  readonly content: Buffer
  readonly size: number
  readonly nextPage: number
}

/** A child, and the children that lead to its page from the root. */
interface Path {
  readonly page: Buffer
  readonly at: number
  /** The number of the page to which it refers. */
  readonly number: number
  readonly above: Path | undefined
  /** Negative until it is needed. @see firstRankOf */
  first: number
}

/** A position in a leaf. It is valid, and has a rank (`rankOf`), until the tree changes. */
export interface BTreePosition {
  /** Undefined if the leaf is no page. */
  path: Path | undefined
  leaf: Buffer
  /** The number of items before it in the leaf. */
  index: number
  at: number
}

interface PageEdit {
  readonly level: number
  /** Returns the children that replace the page at `at` in `parent`. */
  childrenFor(parent: Buffer, at: number): Buffer
}

// Readers do not depend on these sizes.
export const packedMax = { size: 128, bytes: 2048 } as const
const leafBytesMax = 1024
/** A leaf of a list grows further while it has few items, or pushes and pops would change its parents too often. */
const longLeafMax = { size: 20, bytes: 2048 } as const
const innerBytesMax = { ordered: 1024, unordered: 512 } as const
const inlineBytesMax = 256
/** This many bytes of a long item stay in an ordered tree. */
const prefixBytes = 72
/** A read ends with the item that reaches this size. */
const readBytesMax = 256 * 2 ** 10

/** A run that is merged into a leaf ends with the item that reaches one of these. */
const runMax = { size: 256, bytes: 64 * 2 ** 10 } as const

/** Where the first child lies in the content of a large tree. */
const rootStart = 1
/** Leads to the last leaf. */
const lastRank = -1

export class BTree {
  readonly pages: Pages
  readonly keyBytes: number
  isPacked: boolean
  content: Buffer
  size: number
  readonly #owner: PageOwner
  #level: number
  #edge: Edge

  /** `keyBytes`: one of `keyBytesOf`. The trees of one collection share their `pages`. */
  constructor(owner: PageOwner, { isPacked, content, size, nextPage }: BTreeState, keyBytes: number, pages?: Pages) {
    this.pages = pages ?? new Pages(owner, nextPage)
    this.isPacked = isPacked
    this.content = content
    this.size = size
    this.#owner = owner
    this.keyBytes = keyBytes
    this.#level = isPacked ? 0 : (content[0] as number)
  }

  get state(): BTreeState {
    return { isPacked: this.isPacked, content: this.content, size: this.size, nextPage: this.pages.next }
  }

  /** Takes the root of another tree, whose pages the caller stores under the same numbers. REQUIRES: it is empty. */
  adopt({ isPacked, content, size, nextPage }: BTreeState): void {
    Object.assign(this, { isPacked, content, size })
    this.pages.next = nextPage
    this.#level = isPacked ? 0 : (content[0] as number)
  }

  /** Makes changes all or none, because each of them may throw a CacheMiss. Every change has to be part of a step. */
  step<Result>(change: () => Result): Result {
    const { content, size, isPacked } = this
    const level = this.#level
    this.pages.beginStep()
    try {
      return change()
    } catch (error) {
      this.pages.undoStep()
      Object.assign(this, { content, size, isPacked })
      this.#level = level
      throw error
    }
  }

  /** The place of the item with this rank, or the end of the last leaf. */
  seek(rank: number): BTreePosition {
    const place = this.#top()
    let first = 0
    for (let level = this.#height(); level > 0;) {
      const page = place.leaf
      let at = place.path === undefined ? rootStart : 0
      for (let next = childEnd(page, at); next < page.length; next = childEnd(page, at)) {
        const end = first + countAt(page, at)
        if (rank < end) break
        first = end
        at = next
      }
      level = this.#descend(place, at, level, first)
    }
    place.index = rank - first
    place.at = rank === this.size ? place.leaf.length : this.#checked(place.leaf, skip(place.leaf, place.index))
    return place
  }

  /** The place after the last item before the probe. With `isAtItem`, the place of that item, which has to exist. */
  search(probe: Probe, isAtItem = false): BTreePosition {
    if (!this.isPacked) this.pages.countSearch()
    const place = this.#top()
    for (let level = this.#height(); level > 0;) {
      const { leaf: page, path } = place
      const count = findStarts(page, path === undefined ? rootStart : 0, firstItemAt)
      const index = this.#firstAfter(page, 1, count, firstItemAt, probe) - 1
      level = this.#descend(place, starts[index] as number, level, -1)
    }
    const index = this.#firstAfter(place.leaf, 0, findStarts(place.leaf, 0, 0), 0, probe) - (isAtItem ? 1 : 0)
    if (index < 0) throw damaged(this.#owner.key, 'a member is missing in the order of the scores')
    place.index = index
    place.at = starts[index] as number
    return place
  }

  /** The item before a place that `search` has found; undefined if there is none. */
  before({ path, leaf, index }: BTreePosition): BTreePosition | undefined {
    return index === 0 ? undefined : { path, leaf, index: index - 1, at: skip(leaf, index - 1) }
  }

  itemAt({ leaf, at }: BTreePosition): Buffer {
    return this.#itemAt(leaf, at)
  }

  /** The item, or of a long one only what its leaf has. */
  beginningAt({ leaf, at }: BTreePosition): Buffer {
    this.#checked(leaf, endOf(leaf, at) - 1)
    return bytesAt(leaf, at)
  }

  /** From the item at `rank` on, in either direction: at least one item, and at most `countMax` and those of one leaf. */
  read(rank: number, countMax: number, isReverse = false): Buffer[] {
    const place = this.seek(rank)
    const { leaf } = place
    const count = isReverse ? Math.min(countMax, place.index + 1) : countMax
    const starts: number[] = []
    let at = this.#checked(leaf, isReverse ? skip(leaf, place.index + 1 - count) : place.at)
    for (; at < leaf.length && starts.length < count; at = endOf(leaf, at)) starts.push(at)
    if (isReverse) starts.reverse()
    this.#checked(leaf, at - 1)
    // The getter of `buffer` takes as long as to make a view.
    const { buffer, byteOffset } = leaf
    const items: Buffer[] = []
    for (let bytes = 0; items.length < starts.length && bytes < readBytesMax;) {
      const next = starts[items.length] as number
      const start = startOf(leaf, next)
      const item = isReference(leaf, next)
        ? this.#itemAt(leaf, next)
        : new SlabBuffer(buffer, byteOffset + start, endOf(leaf, next) - start)
      bytes += item.length
      items.push(item)
    }
    this.#owner.store.spend(1 + (items.length >>> 1))
    return items
  }

  insert(place: BTreePosition, item: Uint8Array): void {
    const { leaf, at } = place
    const isFull = this.size >= packedMax.size || leaf.length + sizeOfItem(item.length) > packedMax.bytes
    if (this.isPacked && isFull) {
      this.#unpack()
      this.insert(this.seek(rankOf(place)), item)
      return
    }
    const isLong = !this.isPacked && item.length > inlineBytesMax
    const stored = isLong ? this.#referenceTo(item) : item
    this.#checked(leaf, at - 1)
    const changed = withGap(leaf, at, at, sizeOfItem(stored.length))
    writeItem(changed, at, stored, isLong)
    this.#edge = this.#isAtEnd(place) ? 'back' : at === 0 && rankOf(place) === 0 ? 'front' : undefined
    this.#replaceLeaf(place, changed, 1)
  }

  /**
   * Inserts the sorted items from the index `from` on, as far as they belong into one leaf. Returns their number, which is
   * at least 1. REQUIRES: none of them is in the tree.
   */
  insertRun<Item extends Uint8Array>(items: readonly Item[], from: number, probeOf: (item: Item) => Probe): number {
    const place = this.search(probeOf(items[from] as Item))
    const { leaf } = place
    const isAtEnd = this.#isAtEnd(place)
    const places = [place.at]
    const next = nextChildOf(place)
    let bytes = (items[from] as Item).length
    for (
      let at = place.at;
      from + places.length < items.length && places.length < runMax.size && bytes < runMax.bytes;
    ) {
      const item = items[from + places.length] as Item
      if (!isAtEnd) {
        const probe = probeOf(item)
        if (this.isPacked || (next !== undefined && this.#isBefore(next.page, next.at + firstItemAt, probe))) break
        while (at < leaf.length && this.#isBefore(leaf, at, probe)) at = endOf(leaf, at)
      }
      places.push(at)
      bytes += item.length
    }
    const run = items.slice(from, from + places.length)
    if (run.length === 1) this.insert(place, run[0] as Item)
    else if (isAtEnd) this.extend(run, 'back')
    else this.#merge(place, run, places)
    this.#owner.store.spend(run.length + (bytes >>> 10))
    return run.length
  }

  /**
   * Removes the sorted items from the index `from` on, as far as they are in one leaf. Returns their number, which is at
   * least 1. `probeOf` is the position just after an item. REQUIRES: each is in the tree, and is given once.
   */
  removeRun<Item>(items: readonly Item[], from: number, probeOf: (item: Item) => Probe): number {
    const place = this.search(probeOf(items[from] as Item), true)
    const { leaf } = place
    const next = nextChildOf(place)
    const ranks = [rankOf(place)]
    for (let at = endOf(leaf, place.at), rank = rankOf(place); from + ranks.length < items.length; ranks.push(rank)) {
      const probe = probeOf(items[from + ranks.length] as Item)
      if (next !== undefined && this.#isBefore(next.page, next.at + firstItemAt, probe)) break
      for (; at < leaf.length && this.#isBefore(leaf, at, probe); rank++) at = endOf(leaf, at)
      if (rank === ranks.at(-1)) throw damaged(this.#owner.key, 'an item is missing in its tree')
    }
    this.removeRanks(place, ranks)
    return ranks.length
  }

  /** REQUIRES: the ranks rise, begin with that of the place, and are in its leaf. */
  removeRanks(place: BTreePosition, ranks: readonly number[]): void {
    const { leaf } = place
    const kept = copyOf(leaf)
    let { at, at: length } = place
    for (let rank = rankOf(place), i = 0; i < ranks.length; rank++) {
      const end = this.#checked(leaf, endOf(leaf, at) - 1) + 1
      if (rank !== ranks[i]) length = copy(leaf, at, end, kept, length)
      else {
        if (isReference(leaf, at)) this.pages.set(uint48At(leaf, end - numberBytes), undefined)
        i++
      }
      at = end
    }
    this.#edge = undefined
    this.#replaceLeaf(place, viewOf(kept, 0, copy(leaf, at, leaf.length, kept, length)), -ranks.length)
    this.#owner.store.spend(ranks.length)
  }

  /** Adds items at one end, whole leaves at a time. They are in the order that they get in the tree. */
  extend(items: readonly Uint8Array[], edge: 'front' | 'back'): void {
    const bytes = items.reduce((sum, { length }) => sum + sizeOfItem(length), 0)
    const joined = (old: Buffer, added: Buffer): Buffer =>
      old.length === 0 ? added : concatenated(edge === 'front' ? [added, old] : [old, added])
    if (this.isPacked && this.size + items.length <= packedMax.size && this.content.length + bytes <= packedMax.bytes) {
      const added = allocatePage(bytes)
      items.reduce((at, item) => writeItem(added, at, item), 0)
      this.content = joined(this.content, added)
    } else if (this.#height() > 0 && this.#bytesInLeaves(items) < leafBytesMax) {
      // Leaves of their own would be too small.
      const place = this.seek(edge === 'front' ? 0 : this.size)
      this.#merge(place, items, new Array(items.length).fill(place.at))
      return
    } else {
      if (this.isPacked && this.size > 0) this.#unpack()
      this.isPacked = false
      this.#edge = undefined
      const [front = noBytes, ...others] = this.size === 0 ? [] : childrenOf(this.content, rootStart)
      const [back = noBytes, middle = noBytes] = others.reverse()
      const leaves = this.#leavesOf(items)
      if (edge === 'front') this.#setRoot(joined(this.#withFirstItem(front), leaves), middle, back)
      else this.#setRoot(front, middle, joined(back, leaves))
    }
    this.size += items.length
  }

  /** REQUIRES: the item keeps its place in the order. */
  replace(place: BTreePosition, item: Uint8Array): void {
    const { leaf, at } = place
    const start = startOf(leaf, at)
    const end = endOf(leaf, at)
    this.#edge = undefined
    if (!isReference(leaf, at) && item.length <= Math.max(end - start, this.isPacked ? 0 : inlineBytesMax)) {
      this.#checked(leaf, end - 1)
      const changed = withGap(leaf, at, end, sizeOfItem(item.length))
      writeItem(changed, at, item)
      this.#replaceLeaf(place, changed, 0)
      return
    }
    const rank = rankOf(place)
    this.insert(place, item)
    this.remove(this.seek(rank + 1), 1)
  }

  /** Removes items from a place on: at least one, and at most `countMax` and those of one leaf. Returns their number. */
  remove(place: BTreePosition, countMax: number): number {
    const { leaf, at } = place
    let end = this.#checked(leaf, at)
    let count = 0
    for (; end < leaf.length && count < countMax; count++) {
      const isLong = isReference(leaf, end)
      end = endOf(leaf, end)
      if (isLong) this.pages.set(uint48At(leaf, end - numberBytes), undefined)
    }
    this.#edge = undefined
    this.#checked(leaf, end - 1)
    this.#replaceLeaf(place, without(leaf, at, end), -count)
    return count
  }

  /**
   * Removes a part of the `count` items from a rank on, and returns its size: whole leaves of one parent, or else items of the
   * first leaf. What is left of them begins at the same rank.
   */
  removeRange(rank: number, count: number): number {
    const first = this.seek(rank)
    const isWhole = first.at === 0 && first.path?.above !== undefined
    const { path } = isWhole || endRankOf(first) >= rank + count ? first : this.seek(endRankOf(first))
    const start = firstRankOf(path)
    if (path?.above === undefined || start < rank) return this.remove(first, count)
    const { page, at } = path
    let end = at
    let removed = 0
    for (; end < page.length && start + removed + countAt(page, end) <= rank + count; end = childEnd(page, end))
      removed += this.#dropLeaf(page, end)
    if (removed === 0) return this.remove(first, count)
    this.#edge = undefined
    this.#changeRoot(start, without(page, at, end), -removed, 1)
    this.size -= removed
    return removed
  }

  /** `insertRun` for short items that all belong at one place. */
  insertAll(place: BTreePosition, items: readonly Uint8Array[], from: number): number {
    const run = items.slice(from, from + (this.#height() === 0 ? 1 : runMax.size))
    if (run.length === 1) this.insert(place, run[0] as Uint8Array)
    else if (this.#isAtEnd(place)) this.extend(run, 'back')
    else this.#merge(place, run, new Array(run.length).fill(place.at))
    this.#owner.store.spend(run.length)
    return run.length
  }

  /** Replaces the leaf of a place. REQUIRES: its items keep their lengths and their order, and no long one changes. */
  overwrite(place: BTreePosition, leaf: Buffer): void {
    this.#edge = undefined
    this.#replaceLeaf(place, leaf, 0)
  }

  /** Deletes the pages of a leaf and of its long items. Returns the number of its items. */
  #dropLeaf(parent: Buffer, child: number): number {
    this.#checked(parent, childEnd(parent, child) - 1)
    const leaf = this.pages.get(pageAt(parent, child), false)
    for (let at = 0; at < leaf.length; at = endOf(leaf, at))
      if (isReference(leaf, at)) this.pages.set(uint48At(leaf, endOf(leaf, at) - numberBytes), undefined)
    this.pages.set(pageAt(parent, child), undefined)
    this.#owner.store.spend(2)
    return countAt(parent, child)
  }

  /** Above 0 if the content has children. */
  #height(): number {
    return this.isPacked || this.size === 0 ? 0 : 1
  }

  #top(): BTreePosition {
    return { path: undefined, leaf: this.size === 0 ? noBytes : this.content, index: 0, at: 0 }
  }

  #isAtEnd(place: BTreePosition): boolean {
    return place.at >= place.leaf.length && rankOf(place) === this.size
  }

  /** Goes down to the child at `at`, and returns its level. */
  #descend(place: BTreePosition, at: number, level: number, first: number): number {
    const { leaf: page, path } = place
    place.path = { page, at, number: pageAt(page, at), above: path, first }
    place.leaf = this.pages.get(place.path.number)
    return path === undefined ? this.#levelAt(at) : level - 1
  }

  /** A binary search among `starts`, from the index `from` up to `to`, for the first record that is after the probe. */
  #firstAfter(page: Buffer, from: number, to: number, itemAt: number, probe: Probe): number {
    let low = from
    for (let high = to; low < high;) {
      const middle = (low + high) >>> 1
      if (this.#isBefore(page, (starts[middle] as number) + itemAt, probe)) low = middle + 1
      else high = middle
    }
    return low
  }

  #isBefore(bytes: Buffer, at: number, probe: Probe): boolean {
    const order = probe.compareStart(bytes, startOf(bytes, at))
    return order === 0 ? this.#isWholeBefore(bytes, at, probe) : order < 0
  }

  #isWholeBefore(bytes: Buffer, at: number, probe: Probe): boolean {
    const start = startOf(bytes, at)
    const end = endOf(bytes, at)
    if (!isReference(bytes, at)) return probe.isAfter(bytes, start, end, true) as boolean
    const byPrefix = probe.isAfter(bytes, start, end - numberBytes, false)
    if (byPrefix !== undefined) return byPrefix
    const item = this.#itemAt(bytes, at)
    return probe.isAfter(item, 0, item.length, true) as boolean
  }

  #itemAt(bytes: Buffer, at: number): Buffer {
    this.#checked(bytes, endOf(bytes, at) - 1)
    if (!isReference(bytes, at)) return bytesAt(bytes, at)
    return this.pages.get(uint48At(bytes, endOf(bytes, at) - numberBytes), false)
  }

  /** Inserts each item at its position in the leaf of the place. REQUIRES: the tree is large. */
  #merge(place: BTreePosition, items: readonly Uint8Array[], positions: readonly number[]): void {
    const { leaf } = place
    this.#checked(leaf, (positions.at(-1) as number) - 1)
    const stored = items.map((item) => (item.length > inlineBytesMax ? this.#referenceTo(item) : item))
    const merged = allocatePage(stored.reduce((sum, { length }) => sum + sizeOfItem(length), leaf.length))
    let from = 0
    let to = 0
    for (let i = 0; i < items.length; i++) {
      const at = positions[i] as number
      to = writeItem(merged, copy(leaf, from, at, merged, to), stored[i] as Uint8Array, stored[i] !== items[i])
      from = at
    }
    copy(leaf, from, leaf.length, merged, to)
    this.#edge = undefined
    this.#replaceLeaf(place, merged, items.length)
  }

  /** The root does not follow the first item of the front, so its child is made again before it moves inwards. */
  #withFirstItem(front: Buffer): Buffer {
    if (front.length === 0 || this.keyBytes === 0) return front
    return childOf(pageAt(front, 0), countAt(front, 0), this.pages.get(pageAt(front, 0)), 0, this.keyBytes)
  }

  /** Stores the items in new, full leaves, and returns their children. */
  #leavesOf(items: readonly Uint8Array[]): Buffer {
    const stored = items.map((item) => (item.length > inlineBytesMax ? this.#referenceTo(item) : item))
    const children: Buffer[] = []
    for (let start = 0, end = 0; start < items.length; start = end) {
      let bytes = 0
      for (; end < items.length; end++) {
        const withNext = bytes + sizeOfItem((stored[end] as Uint8Array).length)
        if (withNext > this.#bytesMax(0, end + 1 - start)) break
        bytes = withNext
      }
      const leaf = allocatePage(bytes)
      for (let i = start, at = 0; i < end; i++)
        at = writeItem(leaf, at, stored[i] as Uint8Array, stored[i] !== items[i])
      children.push(this.#put(this.pages.next++, leaf, 0, end - start))
    }
    return concatenated(children)
  }

  /** Of a long item, a leaf has only the reference. */
  #bytesInLeaves(items: readonly Uint8Array[]): number {
    const referenceBytes = Math.min(this.keyBytes, prefixBytes) + numberBytes
    return items.reduce((sum, { length }) => sum + sizeOfItem(length > inlineBytesMax ? referenceBytes : length), 0)
  }

  #referenceTo(item: Uint8Array): Buffer {
    const number = this.pages.next++
    this.pages.set(number, item instanceof Buffer ? item : Buffer.from(item.buffer, item.byteOffset, item.length))
    const kept = Math.min(this.keyBytes, prefixBytes)
    const reference = allocatePage(kept + numberBytes)
    writeUint48(reference, copy(item, 0, kept, reference, 0), number)
    return reference
  }

  /** The level of a child of the root. */
  #levelAt(at: number): number {
    return at === rootStart || childEnd(this.content, at) === this.content.length ? 0 : this.#level
  }

  #checked(page: Buffer, at: number): number {
    if (at < page.length) return at
    throw damaged(this.#owner.key, 'a page has fewer items than its parent counts')
  }

  #unpack(): void {
    this.#edge = undefined
    this.isPacked = false
    this.#setRoot(this.#put(this.pages.next++, this.content, 0, this.size), noBytes, noBytes)
  }

  #replaceLeaf({ path, at }: BTreePosition, leaf: Buffer, added: number): void {
    if (this.isPacked) this.content = leaf
    else if (path === undefined) this.#setRoot(this.#put(this.pages.next++, leaf, 0, added), noBytes, noBytes)
    else {
      const isInRoot = path.above === undefined
      const bytesMax = this.#bytesMax(0, countAt(path.page, path.at) + added)
      const fits = leaf.length <= bytesMax && leaf.length >= (isInRoot || added > 0 ? 1 : leafBytesMax / 3)
      // No search looks at the first item of the front in the root.
      const keepsFirst = this.keyBytes === 0 || at > 0 || (isInRoot && path.at === rootStart)
      if (fits && keepsFirst) this.#recount(path, leaf, added)
      else this.#changeRoot(firstRankOf(path), leaf, added)
    }
    this.size += added
  }

  /** Most changes leave the shape of the tree as it is. */
  #recount(path: Path, leaf: Buffer, added: number): void {
    this.pages.set(path.number, leaf)
    if (added === 0) return
    let child = path
    for (; child.above !== undefined; child = child.above)
      this.pages.recounted(child.above.number, child.page, child.at, added)
    this.content = this.pages.recounted(-1, child.page, child.at, added)
  }

  /** Replaces the page of a level that has the item of this rank. */
  #changeRoot(rank: number, page: Buffer, added: number, pageLevel = 0): void {
    const { content } = this
    let at = rootStart
    let end = childEnd(content, at)
    let index = rank
    for (; end < content.length && index >= countAt(content, at); end = childEnd(content, at)) {
      index -= countAt(content, at)
      at = end
    }
    const level = this.#levelAt(at)
    const children = this.#rewrite(content, at, level, index, {
      level: pageLevel,
      childrenFor: (parent, at) => this.#put(pageAt(parent, at), page, pageLevel, countAt(parent, at) + added)
    })
    if (isOneChild(children) && (level === 0 || !isOneChild(this.pages.get(pageAt(children, 0))))) {
      this.content = spliced(content, at, end, children)
      return
    }
    const all = childrenOf(content, rootStart)
    all[at === rootStart ? 0 : end < content.length ? 1 : all.length - 1] = children
    const back = all.length > 1 ? (all.pop() as Buffer) : noBytes
    this.#setRoot(all[0] as Buffer, all[1] ?? noBytes, back)
  }

  /** Each argument has any number of children. Moves leaves into or out of the middle, until there is one at each end. */
  #setRoot(givenFront: Buffer, givenMiddle: Buffer, givenBack: Buffer): void {
    let front = givenFront
    let middle = this.#joined(givenMiddle)
    let back = givenBack
    if (middle.length === 0) {
      const leaves = childrenOf(concatenated([front, back]))
      front = leaves.shift() ?? noBytes
      back = leaves.pop() ?? noBytes
      middle = this.#joined(concatenated(leaves))
    } else if (!isOneChild(front)) {
      middle = this.#editEnd(middle, 0, (leaf) => {
        const leaves = concatenated([front, leaf])
        front = childAt(leaves, 0)
        return without(leaves, 0, front.length)
      })
    } else if (!isOneChild(back)) {
      middle = this.#editEnd(middle, lastRank, (leaf) => {
        const leaves = concatenated([leaf, back])
        back = viewOf(leaves, lastChildAt(leaves, this.keyBytes))
        return without(leaves, leaves.length - back.length, leaves.length)
      })
    }
    this.content = concatenated([Buffer.of(this.#level), front, middle, back])
  }

  /** Replaces the child of the first or last leaf of the middle, and returns the new middle. */
  #editEnd(middle: Buffer, rank: number, edit: (child: Buffer) => Buffer): Buffer {
    const ofLeaf: PageEdit = { level: 0, childrenFor: (parent, at) => edit(childAt(parent, at)) }
    return this.#joined(this.#rewrite(middle, 0, this.#level, rank, ofLeaf, false))
  }

  /** Makes one child, or none, of the children at the top of the middle, and adjusts its level. */
  #joined(given: Buffer): Buffer {
    let children = given
    if (children.length === 0) this.#level = 0
    while (children.length > 0 && !isOneChild(children))
      children = this.#put(this.pages.next++, children, ++this.#level, countIn(children, 1))
    for (; this.#level > 0 && isOneChild(this.pages.get(pageAt(children, 0))); this.#level--) {
      const page = pageAt(children, 0)
      children = this.pages.get(page)
      this.pages.set(page, undefined)
    }
    return children
  }

  /**
   * Returns the children that replace the one at `at` in `parent`. Pages at an end need no merge: pops empty them, and
   * pushes fill them.
   */
  #rewrite(parent: Buffer, at: number, level: number, rank: number, edit: PageEdit, merges = true): Buffer {
    if (level <= edit.level) return edit.childrenFor(parent, at)
    const number = pageAt(parent, at)
    const page = this.pages.get(number)
    let before = -1
    let start = rank === lastRank ? lastChildAt(page, this.keyBytes) : 0
    let end = childEnd(page, start)
    let index = rank
    while (end < page.length && index >= countAt(page, start)) {
      index -= countAt(page, start)
      before = start
      start = end
      end = childEnd(page, start)
    }
    this.#checked(page, end - 1)
    const children = this.#rewrite(page, start, level - 1, index, edit, merges)
    const added = countIn(children, 1) - countAt(page, start)
    let changed = spliced(page, start, end, children)
    if (merges && added < 0 && isOneChild(children) && this.#isSparse(children, level - 1)) {
      const withFormer = before < 0 ? undefined : this.#merged(changed, before, level - 1)
      changed = withFormer ?? (end < page.length ? this.#merged(changed, start, level - 1) : undefined) ?? changed
    }
    return this.#put(number, changed, level, countAt(parent, at) + added)
  }

  #isSparse(child: Buffer, level: number): boolean {
    return this.pages.get(pageAt(child, 0)).length < this.#bytesMax(level) / 3
  }

  /** Merges the child at `at` with the next one, and returns the new bytes of their parent; undefined if they do not fit. */
  #merged(parent: Buffer, at: number, level: number): Buffer | undefined {
    const next = childEnd(parent, at)
    const left = this.pages.get(pageAt(parent, at))
    const right = this.pages.get(pageAt(parent, next))
    if (left.length + right.length > this.#bytesMax(level)) return undefined
    this.pages.set(pageAt(parent, next), undefined)
    const count = countAt(parent, at) + countAt(parent, next)
    const child = this.#put(pageAt(parent, at), concatenated([left, right]), level, count)
    return spliced(parent, at, childEnd(parent, next), child)
  }

  /** Stores the bytes as no page, one or several. Returns their children. */
  #put(number: number, bytes: Buffer, level: number, count: number, mayBeAtEdge = true): Buffer {
    const split =
      bytes.length > this.#bytesMax(level, count) ? splitOf(bytes, level, mayBeAtEdge ? this.#edge : undefined) : 0
    if (split === 0) {
      if (bytes.length > 0) this.#checked(bytes, endOf(bytes, level === 0 ? 0 : firstItemAt) - 1)
      else if (count > 0) this.#checked(bytes, 0)
      this.pages.set(number, bytes.length === 0 ? undefined : bytes)
      return bytes.length === 0 ? noBytes : childOf(number, count, bytes, level, this.keyBytes)
    }
    const left = viewOf(bytes, 0, split)
    const leftCount = countIn(left, level)
    return concatenated([
      this.#put(number, left, level, leftCount, false),
      this.#put(this.pages.next++, viewOf(bytes, split), level, count - leftCount, false)
    ])
  }

  #bytesMax(level: number, count = Number.POSITIVE_INFINITY): number {
    if (level === 0) return this.keyBytes === 0 && count <= longLeafMax.size ? longLeafMax.bytes : leafBytesMax
    return this.keyBytes > 0 ? innerBytesMax.ordered : innerBytesMax.unordered
  }
}

/** The rank of the first item below a child. Most changes need no rank, so a search does not add up the counts. */
function firstRankOf(path: Path | undefined): number {
  if (path === undefined) return 0
  if (path.first >= 0) return path.first
  const { page, at, above } = path
  // The parent has the sum of all counts, so the shorter side is enough.
  const before =
    above === undefined || 2 * at <= page.length
      ? countBetween(page, above === undefined ? rootStart : 0, at)
      : countAt(above.page, above.at) - countBetween(page, at, page.length)
  path.first = firstRankOf(above) + before
  return path.first
}

export const rankOf = ({ path, index }: BTreePosition): number => firstRankOf(path) + index

/** The rank after the last item in the leaf of a place. */
export const endRankOf = ({ path, leaf }: BTreePosition): number =>
  firstRankOf(path) + (path === undefined ? countIn(leaf, 0) : countAt(path.page, path.at))

/** The child that begins with the leaf after that of the place; undefined for the last leaf. */
function nextChildOf({ path }: BTreePosition): Pick<Path, 'page' | 'at'> | undefined {
  for (let parent = path; parent !== undefined; parent = parent.above) {
    const at = childEnd(parent.page, parent.at)
    if (at < parent.page.length) return { page: parent.page, at }
  }
  return undefined
}

/** The position after `count` items. */
function skip(leaf: Buffer, count: number): number {
  let at = 0
  for (let i = 0; i < count && at < leaf.length; i++) at = endOf(leaf, at)
  return at
}
