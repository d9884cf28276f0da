// Members: the fields or members of a large collection, each in an entry of its own, so that a lookup is one read.
//
//   even hash u32 · member          →  value
//   odd hash u32 · SHA-256(member)  →  length of the member u32 · member · value        for a long member
//
// The hash depends on the id of the collection. It spreads the members evenly, and gives the cursor of a scan
// (member-cursors.ts), which is therefore valid on every member of a cluster and after a restart.
import { createHash } from 'node:crypto'
import { isCorruption } from '../../base/errors.ts'
import { keySlabs, SlabBuffer } from '../../base/slab-buffer.ts'
import type { Entries, PageRange, Pair } from '../../base/source.ts'
import { int32At, uint32At, writeUint32 } from './items.ts'
import { bucketWidth, cursorAt, hashAt } from './member-cursors.ts'
import { viewOf } from './memory.ts'
import type { CollectionStore, Scanned } from './store.ts'
import { hashIn, subkeyKinds, subkeyOf, subkeyPrefix, subkeyPrefixBytes, subkeysOfKind } from './subkeys.ts'

const inKeyBytesMax = 200
const memberAt = subkeyPrefixBytes + 4
export const hashCount: number = 2 ** 32
const filterBytesMax = 2 ** 20
const pageBytesMax = 256 * 2 ** 10

/** A signed 32-bit integer. It is a part of the stored format. */
export function hashOf(seed: number, bytes: Uint8Array): number {
  let hash = seed | 0
  for (let i = 0; i < bytes.length; i++) hash = withByte(hash, bytes[i] as number)
  return finished(hash)
}

function withByte(hash: number, byte: number): number {
  const product = Math.imul(hash ^ byte, 0x9e3779b1)
  return product ^ (product >>> 15)
}

function finished(hash: number): number {
  const product = Math.imul(hash, 0x85ebca6b)
  return product ^ (product >>> 13)
}

/** Writes the keys of the members of one collection. */
export class MemberKeys {
  /** Members up to this length stand in their keys, and longer ones are replaced by a digest. */
  static readonly inKeyBytesMax: number = inKeyBytesMax
  /** The size of a key without its member. */
  static readonly baseBytes: number = memberAt
  readonly id: Uint8Array
  // V8 knows that a field holds an integer only if it begins as one.
  readonly seed: number = 0
  // The prefix, the id and the kind, as the integers that are stored.
  readonly #first: number = 0
  readonly #second: number = 0
  readonly #third: number = 0
  readonly #last: number = 0

  /** `kind`: one of `subkeyKinds`. */
  constructor(id: Uint8Array, kind: number = subkeyKinds.member) {
    this.id = id
    this.seed = int32At(id, 0)
    this.#first = (subkeyPrefix << 24) | (this.seed >>> 8)
    this.#second = int32At(id, 3)
    this.#third = int32At(id, 7)
    this.#last = ((id[11] as number) << 8) | kind
  }

  /** `name` is a short member, or with `isDigest` the digest of a long one. Returns the size of the key. */
  write(target: DataView, at: number, name: Uint8Array, isDigest = false): number {
    target.setInt32(at, this.#first)
    target.setInt32(at + 4, this.#second)
    target.setInt32(at + 8, this.#third)
    target.setInt16(at + 12, this.#last)
    const start = at + memberAt
    const length = name.length | 0
    let hash = this.seed
    let i = 0
    // One pass copies and hashes. V8 checks the arrays again in each round, so a round takes four bytes.
    for (; i + 4 <= length; i += 4) {
      const a = name[i] as number
      const b = name[i + 1] as number
      const c = name[i + 2] as number
      const d = name[i + 3] as number
      target.setInt32(start + i, a | (b << 8) | (c << 16) | (d << 24), true)
      hash = withByte(withByte(withByte(withByte(hash, a), b), c), d)
    }
    for (; i < length; i++) {
      const byte = name[i] as number
      target.setUint8(start + i, byte)
      hash = withByte(hash, byte)
    }
    target.setInt32(at + subkeyPrefixBytes, (finished(hash) & ~1) | (isDigest ? 1 : 0))
    return memberAt + length
  }
}

/** The members that `readAhead` was given, their keys and what is stored under them, and the position of the next one. */
interface Ahead {
  readonly members: readonly Uint8Array[]
  readonly keys: readonly Buffer[]
  readonly hashes: readonly number[]
  stored: Entries | undefined
  next: number
}

export class Members {
  readonly #store: CollectionStore
  readonly #id: Uint8Array
  readonly #kind: number
  #keys: MemberKeys | undefined
  #ahead: Ahead | undefined
  /** A Bloom filter of all members, with one bit for each. It spares the lookups while a new collection is filled. */
  readonly #filter: Uint8Array | undefined

  /** `kind`: one of `subkeyKinds`. `expected`: there is no member yet, and about this many will be put. */
  constructor(store: CollectionStore, id: Uint8Array, kind: number, expected = 0) {
    this.#filter = expected === 0 ? undefined : new Uint8Array(Math.min(4 * expected, filterBytesMax))
    this.#store = store
    this.#id = id
    this.#kind = kind
  }

  keyOf(member: Uint8Array): Buffer {
    if (this.isAhead(member)) return this.#ahead?.keys[this.#ahead.next] as Buffer
    const fetched = this.#kind === subkeyKinds.member ? this.#store.fetchedKeyOf?.(this.#id, member) : undefined
    if (fetched !== undefined) return fetched
    const isLong = member.length > inKeyBytesMax
    const name = isLong ? createHash('sha256').update(member).digest() : member
    if (isLong) this.#store.spend(member.length >>> 9)
    this.#keys ??= new MemberKeys(this.#id, this.#kind)
    const start = keySlabs.take(memberAt + name.length)
    return new SlabBuffer(keySlabs.memory, start, this.#keys.write(keySlabs.words, start, name, isLong))
  }

  has(key: Buffer): boolean {
    return this.#stored(key, false) !== undefined
  }

  get(key: Buffer): Buffer | undefined {
    return valueIn(key, this.#stored(key, true))
  }

  /** Reads members together, for lookups in the same order. */
  readAhead(members: readonly Uint8Array[]): void {
    this.#ahead = undefined
    if (this.#filter !== undefined) return
    const keys = members.map((member) => this.keyOf(member))
    this.#ahead = { members, keys, hashes: keys.map(hashIn), stored: this.#store.getSubkeys?.(keys), next: 0 }
  }

  isAhead(member: Uint8Array): boolean {
    return this.#ahead?.members[this.#ahead.next] === member
  }

  find(member: Uint8Array): Buffer | undefined {
    const fetched = this.#kind === subkeyKinds.member ? this.#store.fetchedValueOf?.(this.#id, member) : null
    if (fetched !== null && this.#store.fetchedValueOf !== undefined) return fetched
    const isFiltered = this.#filter !== undefined && member.length <= inKeyBytesMax
    if (isFiltered && !this.#mayHave(hashOf(uint32At(this.#id, 0), member))) return undefined
    return this.get(this.keyOf(member))
  }

  delete(key: Buffer): void {
    this.#outdate(key)
    this.#store.delSubkey(key)
  }

  deleteAll(): void {
    this.#ahead = undefined
    this.#store.deleteSubkeys(subkeysOfKind(this.#id, this.#kind))
  }

  put(key: Buffer, member: Uint8Array, value: Uint8Array, flags: number): void {
    this.#outdate(key)
    const filter = this.#filter
    if (filter !== undefined) {
      const bit = bitOf(filter, hashIn(key))
      filter[bit >>> 3] = (filter[bit >>> 3] as number) | (1 << (bit & 7))
    }
    if (!isDigest(key)) {
      this.#store.putSubkey(key, value, flags)
      return
    }
    const stored = Buffer.concat([Buffer.alloc(4), member, value])
    writeUint32(stored, 0, member.length)
    this.#store.putSubkey(key, stored, flags)
  }

  /** The keys of all members; undefined if there are more than `countMax`, or if they cannot be read at once. */
  fewKeys(countMax: number): Buffer[] | undefined {
    const range = { ...this.range(0, hashCount), values: false }
    try {
      const { entries, rest } = this.#store.pageSubkeys(range, { entriesMax: countMax + 1, bytesMax: pageBytesMax })
      return rest === undefined ? entries.map(([key]) => key) : undefined
    } catch (error) {
      // A collection in a damaged table can still be deleted.
      if (isCorruption(error)) return undefined
      throw error
    }
  }

  /** About `count` members from the cursor on. The members of a bucket come together. */
  scan(cursor: number, count: number): Scanned<Pair> {
    const from = hashAt(cursor)
    if (from >= hashCount) return { elements: [], cursor: 0 }
    const limits = { entriesMax: count + 1, bytesMax: pageBytesMax }
    const { entries, rest } = this.#store.pageSubkeys(this.range(from, hashCount), limits)
    if (rest === undefined) return { elements: pairsOf(entries), cursor: 0 }
    const last = uint32At(rest.gte as Uint8Array, subkeyPrefixBytes)
    const start = last - (last % bucketWidth)
    const before = entries.slice(0, entries.findLastIndex(([key]) => uint32At(key, subkeyPrefixBytes) < start) + 1)
    if (before.length > 0) return { elements: pairsOf(before), cursor: cursorAt(start) }
    const end = start + bucketWidth
    return { elements: pairsOf(this.#all(this.range(Math.max(from, start), end))), cursor: cursorAt(end % hashCount) }
  }

  #stored(key: Buffer, wantsValue: boolean): Buffer | undefined {
    const ahead = this.#ahead
    if (ahead !== undefined && ahead.keys[ahead.next] === key) {
      const index = ahead.next++
      const stored = ahead.stored === undefined ? null : ahead.stored[index]
      if (stored !== null) return stored?.value
    }
    return this.#mayHave(hashIn(key)) ? this.#store.getSubkey(key, wantsValue) : undefined
  }

  /** Forgets what was read ahead if a member that changes may be among those that follow. */
  #outdate(key: Buffer): void {
    const ahead = this.#ahead
    if (ahead?.hashes.includes(hashIn(key), ahead.next) === true) ahead.stored = undefined
  }

  #mayHave(hash: number): boolean {
    const filter = this.#filter
    if (filter === undefined) return true
    const bit = bitOf(filter, hash)
    return ((filter[bit >>> 3] as number) & (1 << (bit & 7))) !== 0
  }

  #all(range: PageRange): Pair[] {
    const found: Pair[] = []
    for (let rest: PageRange | undefined = range; rest !== undefined;) {
      const page = this.#store.pageSubkeys(rest, { entriesMax: 16, bytesMax: pageBytesMax })
      found.push(...page.entries)
      rest = page.rest
    }
    return found
  }

  /** The keys with the hashes from `from` to below `to`. */
  range(from: number, to: number): PageRange {
    const bound = (hash: number): Uint8Array => {
      if (hash >= hashCount) return subkeysOfKind(this.#id, this.#kind).lt
      const key = subkeyOf(this.#id, this.#kind, 4)
      writeUint32(key, subkeyPrefixBytes, hash)
      return key
    }
    return { gte: bound(from), lt: bound(to) }
  }
}

const bitOf = (filter: Uint8Array, hash: number): number => (hash >>> 2) % (8 * filter.length)

const isDigest = (key: Buffer): boolean => ((key[memberAt - 1] as number) & 1) === 1

export function pairOf(key: Buffer, stored: Buffer): Pair {
  if (!isDigest(key)) return [viewOf(key, memberAt), stored]
  const end = 4 + uint32At(stored, 0)
  return [stored.subarray(4, end), stored.subarray(end)]
}

const valueIn = (key: Buffer, stored: Buffer | undefined): Buffer | undefined =>
  stored === undefined || !isDigest(key) ? stored : pairOf(key, stored)[1]

const pairsOf = (entries: readonly Pair[]): Pair[] => entries.map((entry) => pairOf(entry[0], entry[1]))
