// IdMap: the items of a tree whose keys are one prefix and an id. These are the entries of a stream, the pending entries of a
// group, or those of a consumer. It works on many sorted ids at a time, so that it searches and copies each leaf only once.
import { SlabBuffer } from '../../../base/slab-buffer.ts'
import type { Steps } from '../../../base/source.ts'
import { type BTree, type BTreePosition, endRankOf, type Probe, rankOf } from '../b-tree.ts'
import { damaged } from '../head.ts'
import { copy, copyOf, endOf, startOf, uint32At } from '../items.ts'
import { allocateKey } from '../memory.ts'
import type { PageOwner } from '../pages.ts'
import { sorted } from '../sorting.ts'
import { announce, type CollectionStore, each, fetched, repeat } from '../store.ts'
import { IdPosition } from './entries.ts'
import { compareIds, type StreamId, streamIdBytes } from './ids.ts'
import { KeyPosition } from './records.ts'

/** Up to this number of ids, it is faster to take them one by one. */
export const fewIdsMax = 4
/** One step removes at most this many neighbouring items. */
const runMax = 4_096

export interface IdLayout {
  readonly tree: BTree
  /** Empty for entries, which begin with their id. The other items are records (records.ts). */
  readonly prefix: Buffer
  readonly valueBytes: number
  /** Makes one step of the tree. */
  step<Result>(change: () => Result): Result
}

/** Gets the index of an id, and the position of its value. */
type Visit = (index: number, bytes: Buffer, valueAt: number) => void

/** Has to precede a change of this many ids, so that the host does not have to repeat it. */
export function announceChange(store: CollectionStore, count: number): void {
  if (count > fewIdsMax) store.expectWrites?.()
  announce(store, count)
}

/** Items with the same id keep their order. */
export function* sortedByIds<Item>(
  store: CollectionStore,
  items: Item[],
  idOf: (item: Item) => StreamId
): Steps<Item[]> {
  const order = (a: Item, b: Item): number => compareIds(idOf(a), idOf(b))
  let end = 1
  yield* repeat(store, () => {
    store.spend(10)
    for (let left = 100; left > 0; left--, end++)
      if (end >= items.length || order(items[end - 1] as Item, items[end] as Item) > 0) return false
    return true
  })
  const timeOf = (item: Item): number => uint32At(idOf(item), 0) * 2 ** 32 + uint32At(idOf(item), 4)
  return end >= items.length ? items : yield* sorted(store, items, timeOf, order)
}

export class IdMap {
  readonly #owner: PageOwner
  readonly #layout: IdLayout
  /** The first item that is after `#lastId`, or the end of the tree. */
  #place: BTreePosition | undefined
  #lastId: StreamId | undefined

  /** REQUIRES: while it is in use, the tree changes only through it. */
  constructor(owner: PageOwner, layout: IdLayout) {
    this.#owner = owner
    this.#layout = layout
  }

  /** An id shortly after the last one needs no search. */
  find(id: StreamId): BTreePosition | undefined {
    const place = this.#place
    if (place === undefined) return this.#search(id)
    const { path, leaf } = place
    let { index, at } = place
    let order = -1
    for (; at < leaf.length; at = endOf(leaf, at), index++) {
      order = this.#compare(leaf, at, id)
      if (order >= 0) break
    }
    if (order < 0 && rankOf({ path, leaf, index, at }) !== this.#layout.tree.size) return this.#search(id)
    if (order !== 0 && at === place.at && compareIds(id, this.#lastId as StreamId) <= 0) return this.#search(id)
    this.#lastId = id
    place.at = order === 0 ? endOf(leaf, at) : at
    place.index = order === 0 ? index + 1 : index
    return order === 0 ? { path, leaf, index, at } : undefined
  }

  /** The position of the value of the record at `at`. A damaged tree can have a record of another shape there. */
  valueAt(leaf: Buffer, at: number): number {
    const { prefix, valueBytes } = this.#layout
    const start = startOf(leaf, at)
    const end = start + 1 + valueBytes + prefix.length + streamIdBytes
    if (leaf[start] !== valueBytes || end !== endOf(leaf, at) || end > leaf.length) throw this.#damaged()
    return start + 1
  }

  /** The records from a rank on: at least one, and at most `countMax` and those of one leaf. */
  read<Element>(
    rank: number,
    countMax: number,
    of: (id: StreamId, leaf: Buffer, valueAt: number) => Element
  ): Element[] {
    const { tree, prefix, valueBytes } = this.#layout
    const elements: Element[] = []
    let { leaf, at } = tree.seek(rank)
    const { buffer, byteOffset } = leaf
    do {
      const valueAt = this.valueAt(leaf, at)
      if (compareIds(leaf, prefix, valueAt + valueBytes, prefix.length) !== 0) throw this.#damaged()
      at = endOf(leaf, at)
      elements.push(of(new SlabBuffer(buffer, byteOffset + at - streamIdBytes, streamIdBytes), leaf, valueAt))
    } while (at < leaf.length && elements.length < countMax)
    this.#owner.store.spend(1 + (elements.length >>> 1))
    return elements
  }

  /** Removes the ids that exist, and returns their number. It visits each of these once. REQUIRES: no id falls. */
  *remove(ids: readonly StreamId[], visit?: (id: StreamId, place: BTreePosition) => void): Steps<number> {
    const ranks: number[] = []
    yield* each(this.#owner.store, ids, (id) => {
      const place = this.find(id)
      if (place === undefined || rankOf(place) === ranks.at(-1)) return
      this.#addRank(ranks, place)
      visit?.(id, place)
    })
    this.#place = undefined
    if (ranks.length > 0) yield* this.#removeRanks(ranks)
    return ranks.length
  }

  /** Adds or replaces records, whose values `write` fills in. `visitOld` sees those that exist. REQUIRES: some rising ids. */
  *set(ids: readonly StreamId[], write: Visit, visitOld?: Visit): Steps<void> {
    const { tree, prefix, valueBytes, step } = this.#layout
    const ranks: number[] = []
    const indexes: number[] = []
    const added: Buffer[] = []
    const isOneGap = yield* fetched(this.#owner.store, () => this.#isOneGap(ids))
    yield* each(this.#owner.store, ids, (id, i) => {
      const place = isOneGap ? undefined : this.find(id)
      if (place === undefined) {
        const item = allocateKey(1 + valueBytes + prefix.length + streamIdBytes)
        item[0] = valueBytes
        write(i, item, 1)
        copy(id, 0, streamIdBytes, item, copy(prefix, 0, prefix.length, item, 1 + valueBytes))
        added.push(item)
      } else {
        visitOld?.(i, place.leaf, this.valueAt(place.leaf, place.at))
        this.#addRank(ranks, place)
        indexes.push(i)
      }
    })
    this.#place = undefined
    if (ranks.length > 0) yield* this.#overwrite(ranks, (i, leaf, at) => write(indexes[i] as number, leaf, at))
    if (added.length === 0) return
    const probeOf = (item: Buffer): Probe => new KeyPosition(item, true, 1 + valueBytes)
    let done = 0
    yield* repeat(this.#owner.store, () => {
      done += step(() =>
        isOneGap
          ? tree.insertAll(tree.search(probeOf(added[done] as Buffer)), added, done)
          : tree.insertRun(added, done, probeOf)
      )
      return done < added.length
    })
  }

  /** Whether the tree has no item from the first of these ids to the last. */
  #isOneGap(ids: readonly StreamId[]): boolean {
    if (this.find(ids[0] as StreamId) !== undefined) return false
    const rank = rankOf(this.#place as BTreePosition)
    return this.find(ids.at(-1) as StreamId) === undefined && rankOf(this.#place as BTreePosition) === rank
  }

  #search(id: StreamId): BTreePosition | undefined {
    const { tree, prefix } = this.#layout
    const after = tree.search(prefix.length === 0 ? new IdPosition(id, true) : new KeyPosition(this.#keyOf(id), true))
    const before = tree.before(after)
    const found = before !== undefined && this.#compare(before.leaf, before.at, id) === 0 ? before : undefined
    this.#place = found || after.at < after.leaf.length || rankOf(after) >= tree.size ? after : tree.seek(rankOf(after))
    this.#lastId = id
    this.#owner.store.spend(3)
    return found
  }

  #keyOf(id: StreamId): Buffer {
    const { prefix } = this.#layout
    const key = allocateKey(prefix.length + streamIdBytes)
    copy(id, 0, streamIdBytes, key, copy(prefix, 0, prefix.length, key, 0))
    return key
  }

  /** A record of another kind differs within the prefix, which its leaf has also if the record is long. */
  #compare(leaf: Buffer, at: number, id: StreamId): number {
    const { prefix } = this.#layout
    const start = startOf(leaf, at)
    const keyAt = prefix.length === 0 ? start : start + 1 + (leaf[start] as number)
    return compareIds(leaf, prefix, keyAt, prefix.length) || compareIds(leaf, id, keyAt + prefix.length)
  }

  #addRank(ranks: number[], place: BTreePosition): void {
    const rank = rankOf(place)
    if (rank <= (ranks.at(-1) ?? -1) || rank >= this.#layout.tree.size) throw this.#damaged()
    ranks.push(rank)
  }

  /** The ranks are those before the first removal. */
  #removeRanks(ranks: readonly number[]): Steps<void> {
    const { tree, step } = this.#layout
    let done = 0
    let runEnd = 0
    return repeat(this.#owner.store, () => {
      const rank = (ranks[done] as number) - done
      runEnd = Math.max(runEnd, done)
      while (runEnd < done + runMax && ranks[runEnd] === rank + runEnd) runEnd++
      const place = tree.seek(rank)
      const end = endRankOf(place)
      if (rank + runEnd - done >= end) done += step(() => tree.removeRange(rank, runEnd - done))
      else {
        const inLeaf: number[] = []
        for (let i = done; i < ranks.length && (ranks[i] as number) - done < end; i++)
          inLeaf.push((ranks[i] as number) - done)
        step(() => tree.removeRanks(place, inLeaf))
        done += inLeaf.length
      }
      return done < ranks.length
    })
  }

  #overwrite(ranks: readonly number[], write: Visit): Steps<void> {
    const { tree, step } = this.#layout
    let done = 0
    return repeat(this.#owner.store, () => {
      const place = tree.seek(ranks[done] as number)
      const leaf = copyOf(place.leaf)
      let next = done
      for (let { at } = place, rank = rankOf(place); at < leaf.length; at = endOf(leaf, at), rank++)
        if (rank === ranks[next]) write(next++, leaf, this.valueAt(leaf, at))
      step(() => tree.overwrite(place, leaf))
      this.#owner.store.spend(10 + next - done)
      done = next
      return done < ranks.length
    })
  }

  #damaged(): Error {
    return damaged(this.#owner.key, 'its items are not where its pages count them')
  }
}
