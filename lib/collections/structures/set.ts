// StoredSet: distinct members. While it is compact, they are 64-bit integers, and a packed one keeps them in their
// order.
import { noBytes } from '../../base/empty.ts'
import type { Entry, Pair, Steps } from '../../base/source.ts'
import { endOf, startOf } from './items.ts'
import { announce, type CollectionStore, drain, each } from './store.ts'
import { Table } from './table.ts'

const minus = 0x2d
const zero = 0x30
const integerBytesMax = 20

export class StoredSet extends Table<Buffer> {
  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined) {
    super(store, key, entry, 'set')
  }

  /** Returns whether the member is new. */
  insert(member: Uint8Array): boolean {
    return this.put(member, noBytes)
  }

  /** Removes and returns up to `countMax` random members. REQUIRES: if none is left, only a save follows. */
  *popRandom(countMax: number, visit?: (member: Buffer) => void): Steps<Buffer[]> {
    const count = Math.min(countMax, this.size)
    const popped: Buffer[] = []
    announce(this.store, count)
    if (count > 0) this.store.expectWrites?.()
    yield* drain(this.sample(count, true), (member) => {
      visit?.(member)
      popped.push(member)
    })
    yield* count > 1 && count === this.size
      ? this.clear()
      : each(this.store, popped, (member) => this.remove(member, true))
    return popped
  }

  memberOf(member: Buffer): Buffer {
    return member
  }

  bytesOf(member: Buffer): number {
    return member.length
  }

  protected valueIn(): Buffer {
    return noBytes
  }

  protected elementOf(pair: Pair): Buffer {
    return pair[0]
  }

  protected staysCompact(member: Uint8Array, _: Uint8Array, size: number): boolean {
    if (size > this.store.thresholds.setEntries || member.length > integerBytesMax) return false
    const start = member[0] === minus ? 1 : 0
    if (member.length === start || (member[start] === zero && member.length > 1)) return false
    for (let i = start; i < member.length; i++) if (((member[i] as number) - zero) >>> 0 > 9) return false
    if (member.length < integerBytesMax - 1) return true
    const number = BigInt(String.fromCharCode(...member))
    return BigInt.asIntN(64, number) === number
  }

  protected override isInOrder(members: readonly Buffer[]): boolean {
    return members.every((member, i) => i === 0 || !isBelow(member, 0, member.length, members[i - 1] as Buffer))
  }

  protected override placeOf(member: Uint8Array): number {
    const { content } = this
    if (!this.isCompact) return content.length
    let at = 0
    while (at < content.length && isBelow(content, startOf(content, at), endOf(content, at), member))
      at = endOf(content, at)
    return at
  }
}

/** The order of a compact set, for two different members. */
export const compareIntegers = (a: Buffer, b: Buffer): number => (isBelow(a, 0, a.length, b) ? -1 : 1)

/** Compares two different integers in their decimal form. */
function isBelow(bytes: Buffer, start: number, end: number, other: Uint8Array): boolean {
  const isNegative = bytes[start] === minus
  if (isNegative !== (other[0] === minus)) return isNegative
  let order = end - start - other.length
  for (let i = 0; order === 0 && i < other.length; i++) order = (bytes[start + i] as number) - (other[i] as number)
  return order < 0 !== isNegative
}
