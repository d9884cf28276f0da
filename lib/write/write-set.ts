// WriteSet: writes in their order, which can be found by key and taken back from the end. The indexes are brought up to
// date by the reads that need them, so writes that nothing reads cost one element of an array.
import { contains, type PageRange, putFlags, type Range } from '../base/source.ts'

export interface Put {
  readonly type: 'put'
  readonly space: number
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly expiresAt: number | undefined
  /** @see putFlags */
  readonly flags?: number
}

export type Write =
  | Put
  /** `expiredAt`: the write records that the entry has expired at this time, and changes nothing. */
  | { readonly type: 'del'; readonly space: number; readonly key: Uint8Array; readonly expiredAt?: number }
  | { readonly type: 'deleteRange'; readonly space: number; readonly range: Range }

export const isHead = ({ flags = 0 }: Put): boolean => (flags & putFlags.typed) !== 0

const none = -1
/** More new puts than this are sorted together with the others, fewer are inserted one by one. */
const insertedMax = 64
/** So many writes are sorted in a few milliseconds. */
const sortedAtOnceMax = 1_000

export class WriteSet {
  readonly writes: Write[]
  // A hash table of positions. Each chain begins with its newest write, so the last write is always first in its chain.
  #buckets: number[] = []
  readonly #hashes: number[] = []
  readonly #older: number[] = []
  /** The positions of the deleted ranges. */
  readonly #ranges: number[] = []
  /** The positions of the puts below `#sortedEnd`, by space and key. */
  #sorted: number[] = []
  #sortedEnd = 0

  constructor(writes: Write[] = []) {
    this.writes = writes
  }

  /** Whether a read may have returned the value of a write. */
  get isRead(): boolean {
    return this.#buckets.length > 0
  }

  /** The newest write that covers the key. */
  find(space: number, key: Uint8Array): Write | undefined {
    const { writes } = this
    if (writes.length === 0) return undefined
    this.#index()
    const hash = hashOf(space, key)
    let at = this.#buckets[hash & (this.#buckets.length - 1)] as number
    while (at !== none && !(this.#hashes[at] === hash && isOf(writes[at] as Put, space, key)))
      at = this.#older[at] as number
    for (let i = this.#ranges.length - 1; i >= 0 && (this.#ranges[i] as number) > at; i--) {
      const write = writes[this.#ranges[i] as number] as Extract<Write, { type: 'deleteRange' }>
      if (write.space === space && contains(write.range, key)) return write
    }
    return at === none ? undefined : writes[at]
  }

  /** The puts in a range that no later write has replaced, in the direction of the range. REQUIRES: `sort` is complete. */
  *putsIn(space: number, range: PageRange): Generator<Put, void> {
    const step = range.reverse === true ? -1 : 1
    const bound = step === 1 ? range.gte : range.lt
    const first = bound === undefined ? this.#rank(step === 1 ? space : space + 1, noBytes) : this.#rank(space, bound)
    for (let i = step === 1 ? first : first - 1; i >= 0 && i < this.#sorted.length; i += step) {
      const put = this.#putAt(i)
      if (put.space !== space || !contains(range, put.key)) return
      if (this.find(space, put.key) === put) yield put
    }
  }

  /** Takes back all writes but the first `count`. */
  truncate(count: number): void {
    while (this.#hashes.length > count) {
      const [hash, older] = [this.#hashes.pop() as number, this.#older.pop() as number]
      if (hash !== none) this.#buckets[hash & (this.#buckets.length - 1)] = older
      else if (this.#ranges.at(-1) === this.#hashes.length) this.#ranges.pop()
    }
    if (this.#sortedEnd > count) {
      this.#sorted = this.#sorted.filter((at) => at < count)
      this.#sortedEnd = count
    }
    this.writes.length = count
  }

  #index(): void {
    const { writes } = this
    const hashes = this.#hashes
    if (writes.length > this.#buckets.length) {
      this.#buckets = new Array<number>(2 ** Math.ceil(Math.log2(4 * writes.length + 60))).fill(none)
      for (let at = 0; at < hashes.length; at++) this.#link(at)
    }
    for (let at = hashes.length; at < writes.length; at++) {
      const write = writes[at] as Write
      if (write.type === 'deleteRange') this.#ranges.push(at)
      const hasKey = write.type === 'put' || (write.type === 'del' && write.expiredAt === undefined)
      hashes.push(hasKey ? hashOf(write.space, write.key) : none)
      this.#older.push(none)
      this.#link(at)
    }
  }

  #link(at: number): void {
    const hash = this.#hashes[at] as number
    if (hash === none) return
    const bucket = hash & (this.#buckets.length - 1)
    this.#older[at] = this.#buckets[bucket] as number
    this.#buckets[bucket] = at
  }

  /** Sorts the next writes. Returns whether all are sorted. */
  sort(): boolean {
    const { writes } = this
    const end = Math.min(writes.length, this.#sortedEnd + sortedAtOnceMax)
    const added: number[] = []
    for (let at = this.#sortedEnd; at < end; at++) if (writes[at]?.type === 'put') added.push(at)
    const rankOf = (at: number): number => this.#rank((writes[at] as Put).space, (writes[at] as Put).key)
    if (added.length <= insertedMax) for (const at of added) this.#sorted.splice(rankOf(at), 0, at)
    else {
      added.sort((a, b) => compare(writes[a] as Put, (writes[b] as Put).space, (writes[b] as Put).key))
      const merged: number[] = []
      let taken = 0
      for (const at of [...added, none]) {
        for (const rank = at === none ? this.#sorted.length : rankOf(at); taken < rank; )
          merged.push(this.#sorted[taken++] as number)
        if (at !== none) merged.push(at)
      }
      this.#sorted = merged
    }
    this.#sortedEnd = end
    return end === writes.length
  }

  /** The number of sorted puts below the key. */
  #rank(space: number, key: Uint8Array): number {
    let [low, high] = [0, this.#sorted.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compare(this.#putAt(middle), space, key) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  #putAt(rank: number): Put {
    return this.writes[this.#sorted[rank] as number] as Put
  }
}

const noBytes = new Uint8Array(0)

const compare = (put: Put, space: number, key: Uint8Array): number => put.space - space || Buffer.compare(put.key, key)

function isOf(write: Put, space: number, key: Uint8Array): boolean {
  if (write.space !== space || write.key.length !== key.length) return false
  for (let i = 0; i < key.length; i++) if (write.key[i] !== key[i]) return false
  return true
}

/** A number from 0 to below 2^30. */
function hashOf(space: number, key: Uint8Array): number {
  let hash = space ^ 0x811c9dc5
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ (key[i] as number), 0x01000193)
  return (hash ^ (hash >>> 15)) & 0x3fffffff
}
