// Records: a sorted map in a tree, in which a stream keeps its consumer groups. The tree counts the records between any two
// keys in O(log n). An item is
//
//   length of the value u8 · value · key
//
// The value comes first and is short, so that the bytes which stay of a long item (b-tree.ts) reach into its key.

import { type BTree, type BTreePosition, type Probe, rankOf } from '../b-tree.ts'
import { copy } from '../items.ts'
import { allocateKey, viewOf } from '../memory.ts'
import type { Ranks } from '../sequence.ts'

export interface StoredRecord {
  readonly key: Buffer
  readonly value: Buffer
}

export function recordOf(item: Buffer): StoredRecord {
  const keyAt = Math.min(item.length, 1 + (item[0] ?? 0))
  return { key: viewOf(item, keyAt), value: viewOf(item, Math.min(1, keyAt), keyAt) }
}

export class KeyPosition implements Probe {
  readonly #key: Buffer
  readonly #isAfterEqual: boolean
  readonly #from: number

  /** The key begins at `from`. */
  constructor(key: Buffer, isAfterEqual: boolean, from = 0) {
    this.#from = from
    this.#key = key
    this.#isAfterEqual = isAfterEqual
  }

  compareStart(): number {
    return 0
  }

  isAfter(bytes: Buffer, start: number, end: number, isWhole: boolean): boolean | undefined {
    const key = this.#key
    const keyAt = start + 1 + (bytes[start] as number) - this.#from
    const length = Math.min(end - keyAt, key.length)
    for (let i = this.#from; i < length; i++)
      if (bytes[keyAt + i] !== key[i]) return (bytes[keyAt + i] as number) < (key[i] as number)
    if (!isWhole) return key.length > length ? undefined : false
    return end - keyAt === key.length ? this.#isAfterEqual : end - keyAt < key.length
  }
}

/** Changes have to be part of a step of the tree. */
export class Records {
  readonly tree: BTree

  constructor(tree: BTree) {
    this.tree = tree
  }

  get(key: Buffer): Buffer | undefined {
    return this.#find(key)?.value
  }

  /** Returns the value that it replaces. */
  set(key: Buffer, value: Buffer): Buffer | undefined {
    const { tree } = this
    const item = allocateKey(1 + value.length + key.length)
    item[0] = value.length
    copy(key, 0, key.length, item, copy(value, 0, value.length, item, 1))
    const after = tree.search(new KeyPosition(key, true))
    const found = this.#matchBefore(after, key)
    if (found === undefined) tree.insert(after, item)
    else tree.replace(found.place, item)
    return found?.value
  }

  /** Returns the value that the key had. */
  delete(key: Buffer): Buffer | undefined {
    const found = this.#find(key)
    if (found !== undefined) this.tree.remove(found.place, 1)
    return found?.value
  }

  /** The ranks of the records from the key `start` up to the key `end`, which counts only if `includesEnd`. */
  ranksOf(start: Buffer, end: Buffer, includesEnd = false): Ranks {
    const first = rankOf(this.tree.search(new KeyPosition(start, false)))
    return { start: first, end: Math.max(first, rankOf(this.tree.search(new KeyPosition(end, includesEnd)))) }
  }

  /** @see BTree.read */
  read(rank: number, countMax: number): StoredRecord[] {
    return this.tree.read(rank, countMax).map(recordOf)
  }

  #find(key: Buffer): { place: BTreePosition; value: Buffer } | undefined {
    return this.#matchBefore(this.tree.search(new KeyPosition(key, true)), key)
  }

  #matchBefore(after: BTreePosition, key: Buffer): { place: BTreePosition; value: Buffer } | undefined {
    const place = this.tree.before(after)
    const record = place && recordOf(this.tree.itemAt(place))
    return place && record?.key.equals(key) === true ? { place, value: record.value } : undefined
  }
}
