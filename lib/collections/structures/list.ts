// StoredList: values in the order in which they were pushed or inserted.
import type { Entry, Steps } from '../../base/source.ts'
import { bulkMin } from './collection.ts'
import { Sequence } from './sequence.ts'
import { type CollectionStore, drain, fetched, readerOver, repeat } from './store.ts'

export class StoredList extends Sequence<Buffer> {
  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined) {
    super(store, key, entry, 'list')
  }

  insert(value: Uint8Array): void {
    this.insertAt(this.size, value)
  }

  override insertNew(values: readonly Uint8Array[]): boolean {
    this.grow()
    this.step(() => this.tree.extend(values, 'back'))
    return true
  }

  push(value: Uint8Array, isLast: boolean): void {
    this.grow()
    this.pushItem(value, isLast)
  }

  /** Pushes `count` values, and returns that number. @see Collection.change */
  pushMany(count: number, valueAt: (index: number) => Uint8Array, isLast: boolean): number | Steps<number> {
    if (count >= bulkMin) return this.#pushRuns(count, valueAt, isLast)
    return this.change(count, (i) => {
      this.push(valueAt(i), isLast)
      return true
    })
  }

  *#pushRuns(count: number, valueAt: (index: number) => Uint8Array, isLast: boolean): Steps<number> {
    const reader = readerOver(this.store, count, valueAt, ({ length }) => length)
    this.expect(count)
    for (let values = yield* reader(); values !== undefined; values = yield* reader()) {
      const run = isLast ? values : values.toReversed()
      yield* fetched(this.store, () => {
        this.grow()
        this.step(() => this.tree.extend(run, isLast ? 'back' : 'front'))
      })
    }
    return count
  }

  /** REQUIRES: the index is from 0 to the size. */
  insertAt(index: number, value: Uint8Array): void {
    this.grow()
    this.step(() => this.tree.insert(this.tree.seek(index), value))
  }

  /** A negative index counts from the end. Returns whether it exists. */
  set(index: number, value: Uint8Array): boolean {
    const rank = index < 0 ? this.size + index : index
    if (rank < 0 || rank >= this.size) return false
    this.grow()
    this.step(() => this.tree.replace(this.tree.seek(rank), value))
    return true
  }

  /** Visits the indexes of a value among the first or last `countMax` values, until a visit returns false. */
  find(value: Uint8Array, isReverse: boolean, countMax: number, visit: (index: number) => unknown): Steps<void> {
    const { size } = this
    const count = Math.min(size, countMax)
    let index = isReverse ? size : -1
    return drain(
      this.reader(isReverse ? { start: size - count, end: size } : { start: 0, end: count }, isReverse),
      (item) => {
        index += isReverse ? -1 : 1
        return !isSame(item, value) || visit(index)
      }
    )
  }

  /** The index of the first or last occurrence of a value. */
  *indexOf(value: Uint8Array, isReverse: boolean): Steps<number | undefined> {
    let found: number | undefined
    yield* this.find(value, isReverse, this.size, (index) => {
      found = index
      return false
    })
    return found
  }

  /** Inserts a value before or after the first occurrence of `pivot`. Returns whether there is one. */
  *insertBeside(pivot: Uint8Array, value: Uint8Array, isAfter: boolean): Steps<boolean> {
    const index = yield* this.indexOf(pivot, false)
    if (index !== undefined) yield* fetched(this.store, () => this.insertAt(isAfter ? index + 1 : index, value))
    return index !== undefined
  }

  /**
   * Pops a value, pushes it to `target`, which may be this list, and returns it. After a CacheMiss, the host has to
   * open both lists again. REQUIRES: this list is not empty.
   */
  moveTo(target: StoredList, isFromLast: boolean, isToLast: boolean): Buffer {
    const value = this.pop(isFromLast) as Buffer
    target.push(value, isToLast)
    return value
  }

  /** Keeps only the values from `first` to `last`, as in `ranksBetween`. REQUIRES: only a save follows. */
  *trim(first: number, last: number): Steps<void> {
    const { start, end } = this.ranksBetween(first, last)
    if (start === end) return yield* this.removeRange({ start: 0, end: this.size })
    yield* this.removeRanks({ start: end, end: this.size })
    yield* this.removeRanks({ start: 0, end: start })
  }

  /** Removes the first or last `countMax` occurrences of a value. Returns their number. */
  *remove(value: Uint8Array, isReverse: boolean, countMax: number): Steps<number> {
    const { size } = this
    yield* repeat(this.store, this.#removal(value, isReverse, countMax))
    return size - this.size
  }

  /** `remove` as one step. REQUIRES: the list is packed. */
  removeFromPacked(value: Uint8Array, isReverse: boolean, countMax: number): number {
    const { size } = this
    for (const step = this.#removal(value, isReverse, countMax); step(););
    return size - this.size
  }

  /** The result makes a step of `remove`, and returns false at the end. */
  #removal(value: Uint8Array, isReverse: boolean, countMax: number): () => boolean {
    const { tree, size } = this
    let kept = 0
    return () => {
      const left = countMax - (size - this.size)
      if (left <= 0 || kept >= this.size) return false
      const first = isReverse ? this.size - 1 - kept : kept
      // The value is often among the first, as that of a queue's oldest job is.
      const items = tree.read(first, Math.max(left, 4 * kept), isReverse)
      const ranks: number[] = []
      for (let i = 0; i < items.length && ranks.length < left; i++)
        if (isSame(items[i] as Buffer, value)) ranks.push(isReverse ? first - i : first + i)
      if (isReverse) ranks.reverse()
      if (ranks.length > 0) this.step(() => tree.removeRanks(tree.seek(ranks[0] as number), ranks))
      kept += items.length - ranks.length
      return true
    }
  }

  bytesOf(value: Buffer): number {
    return value.length
  }

  protected elementOf(item: Buffer): Buffer {
    return item
  }
}

/** For short values, a loop is faster than the call of `equals`. */
function isSame(item: Buffer, value: Uint8Array): boolean {
  if (item.length !== value.length) return false
  if (item.length > 64) return item.equals(value)
  for (let i = item.length - 1; i >= 0; i--) if (item[i] !== value[i]) return false
  return true
}
