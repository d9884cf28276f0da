// Tree: a sequence of items in a B+tree with a count for each child, so that an item is found by its rank in O(log n).
// It needs only point reads. Its root is the content of the head:
//
//   packed   the only leaf
//   large    level of the middle u8 · the children (nodes.ts) front · [middle] · [back]
//
// Front and back are leaves, so a push or pop usually writes one leaf and no inner page. The middle is a tree of all other
// leaves, and exists only if there is a back.
import { noBytes } from '../base/empty.ts'
import { damaged } from './head.ts'
import {
  bytesAt,
  copy,
  endOf,
  isReference,
  numberBytes,
  sizeOfItem,
  spliced,
  startOf,
  uint48At,
  withGap,
  writeItem,
  writeUint48
} from './items.ts'
import {
  childAt,
  childEnd,
  childOf,
  childrenOf,
  countAt,
  countIn,
  type Edge,
  firstItemAt,
  isOneChild,
  pageAt,
  splitOf
} from './nodes.ts'
import { type PageOwner, Pages } from './pages.ts'

/** A position among the items of an ordered tree. */
export interface Probe {
  /** Undefined if only the first bytes of the item are given, and they do not decide it. */
  isAfter(bytes: Buffer, start: number, end: number, isWhole: boolean): boolean | undefined
}

export interface TreeState {
  readonly isPacked: boolean
  readonly content: Buffer
  readonly size: number
  readonly nextPage: number
}

/** Returns the children that replace the leaf at `at` in `parent`. `rank` counts from the leaf's first item. */
type LeafEdit = (parent: Buffer, at: number, rank: number) => Buffer

// Readers do not depend on these sizes.
export const packedMax = { size: 128, bytes: 2048 } as const
const leafBytesMax = 1024
const innerBytesMax = { ordered: 1024, unordered: 512 } as const
const inlineBytesMax = 256
/** So many bytes of a long item stay in an ordered tree. */
const prefixBytes = 72
/** A read ends with the item that reaches this size. */
const readBytesMax = 256 * 2 ** 10

/** Where the first child lies in the content of a large tree. */
const rootStart = 1

export class Tree {
  readonly pages: Pages
  isPacked: boolean
  content: Buffer
  size: number
  readonly #owner: PageOwner
  readonly #isOrdered: boolean
  #level: number
  #edge: Edge

  constructor(owner: PageOwner, { isPacked, content, size, nextPage }: TreeState, isOrdered: boolean) {
    this.pages = new Pages(owner, nextPage)
    this.isPacked = isPacked
    this.content = content
    this.size = size
    this.#owner = owner
    this.#isOrdered = isOrdered
    this.#level = isPacked ? 0 : (content[0] as number)
  }

  /** Makes changes all or none, because each of them may throw a Fetch. Every change has to be part of a step. */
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

  /** From the item at `rank` on, in either direction: at least one item, and at most `countMax` and those of one leaf. */
  read(rank: number, countMax: number, isReverse = false): Buffer[] {
    let [leaf, index] = [this.content, rank]
    for (let level = this.isPacked ? 0 : Number.POSITIVE_INFINITY; level > 0; ) {
      const isRoot = leaf === this.content
      let at = isRoot ? rootStart : 0
      for (; index >= countAt(leaf, at); at = this.#checked(leaf, childEnd(leaf, at))) index -= countAt(leaf, at)
      level = isRoot ? this.#levelAt(at) : level - 1
      leaf = this.pages.get(pageAt(leaf, at))
    }
    const first = isReverse ? Math.max(0, index - countMax + 1) : index
    const starts: number[] = []
    let at = this.#checked(leaf, skip(leaf, 0, first))
    for (const count = isReverse ? index - first + 1 : countMax; at < leaf.length; at = endOf(leaf, at))
      if (starts.push(at) === count) break
    if (isReverse) starts.reverse()
    const items: Buffer[] = []
    for (let bytes = 0; items.length < starts.length && bytes < readBytesMax; ) {
      const item = this.#itemAt(leaf, starts[items.length] as number)
      bytes += item.length
      items.push(item)
    }
    this.#owner.store.spend(1 + (items.length >>> 1))
    return items
  }

  /** The number of items before the probe. */
  rankOf(probe: Probe): number {
    let [page, rank] = [this.content, 0]
    if (this.size === 0) return 0
    for (let level = this.isPacked ? 0 : Number.POSITIVE_INFINITY; level > 0; ) {
      const isRoot = page === this.content
      let at = isRoot ? rootStart : 0
      for (let next = childEnd(page, at); next < page.length; next = childEnd(page, at)) {
        if (!this.#isBefore(page, next + firstItemAt, probe)) break
        rank += countAt(page, at)
        at = next
      }
      level = isRoot ? this.#levelAt(at) : level - 1
      page = this.pages.get(pageAt(page, at))
    }
    for (let at = 0; at < page.length && this.#isBefore(page, at, probe); at = endOf(page, at)) rank++
    return rank
  }

  /** The item gets this rank. */
  insert(rank: number, item: Uint8Array): void {
    this.#edge = rank === this.size ? 'back' : rank === 0 ? 'front' : undefined
    const isFull = this.size >= packedMax.size || this.content.length + sizeOfItem(item.length) > packedMax.bytes
    if (this.isPacked && isFull) this.#unpack()
    const isLong = !this.isPacked && item.length > inlineBytesMax
    const stored = isLong ? this.#referenceTo(item) : item
    this.#changeLeaf(rank, (leaf, index, count) => {
      const at = index === count ? leaf.length : this.#checked(leaf, skip(leaf, 0, index))
      const changed = withGap(leaf, at, at, sizeOfItem(stored.length))
      writeItem(changed, at, stored, isLong)
      this.size++
      return changed
    })
  }

  /** Removes items from `rank` on: at least one, and at most `countMax` and those of one leaf. Returns their number. */
  remove(rank: number, countMax: number): number {
    const { size } = this
    this.#edge = undefined
    this.#changeLeaf(rank, (leaf, index) => {
      const start = this.#checked(leaf, skip(leaf, 0, index))
      let end = start
      for (; end < leaf.length && size - this.size < countMax; this.size--) {
        const isLong = isReference(leaf, end)
        end = endOf(leaf, end)
        if (isLong) this.pages.set(uint48At(leaf, end - numberBytes), undefined)
      }
      this.#checked(leaf, end - 1)
      return withGap(leaf, start, end, 0)
    })
    return size - this.size
  }

  #isBefore(bytes: Buffer, at: number, probe: Probe): boolean {
    const [start, end] = [startOf(bytes, at), endOf(bytes, at)]
    if (!isReference(bytes, at)) return probe.isAfter(bytes, start, end, true) as boolean
    const byPrefix = probe.isAfter(bytes, start, end - numberBytes, false)
    if (byPrefix !== undefined) return byPrefix
    const item = this.#itemAt(bytes, at)
    return probe.isAfter(item, 0, item.length, true) as boolean
  }

  #itemAt(bytes: Buffer, at: number): Buffer {
    if (!isReference(bytes, at)) return bytesAt(bytes, at)
    return this.pages.get(uint48At(bytes, endOf(bytes, at) - numberBytes), false)
  }

  #referenceTo(item: Uint8Array): Buffer {
    const number = this.pages.next++
    this.pages.set(number, item instanceof Buffer ? item : Buffer.from(item.buffer, item.byteOffset, item.length))
    const kept = this.#isOrdered ? prefixBytes : 0
    const reference = Buffer.allocUnsafe(kept + numberBytes)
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
    const edge = this.#edge
    this.#edge = undefined
    this.isPacked = false
    this.#setRoot(childrenOf(this.#put(this.pages.next++, this.content, 0, this.size)), noBytes, [])
    this.#edge = edge
  }

  /** `change` returns the new bytes of the leaf that has the rank, and updates the size. */
  #changeLeaf(rank: number, change: (leaf: Buffer, index: number, count: number) => Buffer): void {
    const { content, size } = this
    if (this.isPacked) this.content = change(content, rank, size)
    else if (size === 0) this.#setRoot([this.#put(this.pages.next++, change(noBytes, 0, 0), 0, this.size)], noBytes, [])
    else {
      this.#changeRoot(rank, (parent, at, index) => {
        const [page, count] = [pageAt(parent, at), countAt(parent, at)]
        const changed = change(this.pages.get(page), index, count)
        return this.#put(page, changed, 0, count + this.size - size)
      })
    }
  }

  #changeRoot(rank: number, edit: LeafEdit): void {
    const { content } = this
    let [at, end, index, position] = [rootStart, childEnd(content, rootStart), rank, 0]
    for (; end < content.length && index >= countAt(content, at); position++) {
      index -= countAt(content, at)
      at = end
      end = childEnd(content, at)
    }
    const level = this.#levelAt(at)
    const children = this.#rewrite(content, at, level, index, edit)
    if (isOneChild(children) && (level === 0 || !isOneChild(this.pages.get(pageAt(children, 0))))) {
      this.content = spliced(content, at, end, children)
      return
    }
    const all = childrenOf(content.subarray(rootStart)).map((child, i) => (i === position ? children : child))
    const [front, middle, back] = all.length === 3 ? all : [all[0], noBytes, all[1] ?? noBytes]
    this.#setRoot(childrenOf(front as Buffer), middle as Buffer, childrenOf(back as Buffer))
  }

  /** Moves leaves into or out of the middle, until there is one at each end. */
  #setRoot(front: Buffer[], given: Buffer, back: Buffer[]): void {
    let middle = this.#joined(given)
    const editAt = (rank: number, edit: (leaf: Buffer) => Buffer[]): void => {
      const children = this.#rewrite(middle, 0, this.#level, rank, (parent, at) =>
        Buffer.concat(edit(childAt(parent, at)))
      )
      middle = this.#joined(children)
    }
    const take = (into: Buffer[]) => (leaf: Buffer) => into.splice(0, 0, leaf)
    if (middle.length === 0) {
      front.push(...back.splice(0))
      if (front.length > 1) back.push(front.pop() as Buffer)
      middle = this.#joined(Buffer.concat(front.splice(1)))
    } else if (front.length > 1) editAt(0, (leaf) => [...front.splice(1), leaf])
    else if (front.length === 0) editAt(0, take(front))
    else if (back.length > 1) editAt(countAt(middle, 0) - 1, (leaf) => [leaf, ...back.splice(0, back.length - 1)])
    else if (back.length === 0) editAt(countAt(middle, 0) - 1, take(back))
    this.content = Buffer.concat([Buffer.of(this.#level), ...front, middle, ...back])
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

  /** Returns the children that replace the one at `at` in `parent`. A rank at its end leads to its last leaf. */
  #rewrite(parent: Buffer, at: number, level: number, rank: number, edit: LeafEdit): Buffer {
    if (level === 0) return edit(parent, at, rank)
    const number = pageAt(parent, at)
    const page = this.pages.get(number)
    let [before, start, end, index] = [-1, 0, childEnd(page, 0), rank]
    while (end < page.length && index >= countAt(page, start)) {
      index -= countAt(page, start)
      before = start
      start = end
      end = childEnd(page, start)
    }
    this.#checked(page, end - 1)
    const children = this.#rewrite(page, start, level - 1, index, edit)
    const added = countIn(children, 1) - countAt(page, start)
    let changed = spliced(page, start, end, children)
    if (added < 0 && isOneChild(children) && this.#isSparse(children, level - 1)) {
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
    const [left, right] = [this.pages.get(pageAt(parent, at)), this.pages.get(pageAt(parent, next))]
    if (left.length + right.length > this.#bytesMax(level)) return undefined
    this.pages.set(pageAt(parent, next), undefined)
    const count = countAt(parent, at) + countAt(parent, next)
    const child = this.#put(pageAt(parent, at), Buffer.concat([left, right]), level, count)
    return spliced(parent, at, childEnd(parent, next), child)
  }

  /** Stores the bytes as no page, one or several. Returns their children. */
  #put(number: number, bytes: Buffer, level: number, count: number, mayBeAtEdge = true): Buffer {
    const split = bytes.length > this.#bytesMax(level) ? splitOf(bytes, level, mayBeAtEdge ? this.#edge : undefined) : 0
    if (split === 0) {
      if (bytes.length > 0) this.#checked(bytes, endOf(bytes, level === 0 ? 0 : firstItemAt) - 1)
      this.pages.set(number, bytes.length === 0 ? undefined : bytes)
      return bytes.length === 0 ? noBytes : childOf(number, count, bytes, level, this.#isOrdered)
    }
    const left = bytes.subarray(0, split)
    const leftCount = countIn(left, level)
    return Buffer.concat([
      this.#put(number, left, level, leftCount, false),
      this.#put(this.pages.next++, bytes.subarray(split), level, count - leftCount, false)
    ])
  }

  #bytesMax(level: number): number {
    if (level === 0) return leafBytesMax
    return this.#isOrdered ? innerBytesMax.ordered : innerBytesMax.unordered
  }
}

/** The position after `count` items. */
function skip(leaf: Buffer, from: number, count: number): number {
  let at = from
  for (let i = 0; i < count && at < leaf.length; i++) at = endOf(leaf, at)
  return at
}
