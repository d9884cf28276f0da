// FieldTimes: the fields of a hash that expire, as a sorted set by their times. It has no key: its head is a part of the
// hash's head (trailer.ts), its subkeys lie under the hash's id, and the hash saves it.
import type { Entry } from '../../../base/source.ts'
import type { Pages } from '../pages.ts'
import { scoreAt } from '../scores.ts'
import { StoredSortedSet } from '../sorted-set.ts'
import type { CollectionStore } from '../store.ts'
import { subkeyKinds } from '../subkeys.ts'

interface Hash {
  readonly store: CollectionStore
  readonly key: Uint8Array
  unpack(): Uint8Array
}

export class FieldTimes extends StoredSortedSet {
  /** @see Trailer.shiftMs */
  readonly shiftMs: number
  readonly #hash: Hash

  constructor(hash: Hash, entry?: Entry, shiftMs = 0) {
    super(hash.store, hash.key, entry)
    this.#hash = hash
    this.shiftMs = shiftMs
    this.isCompact = false
  }

  timeOf(field: Uint8Array): number | undefined {
    const score = this.scoreOf(field)
    return score === undefined ? undefined : score + this.shiftMs
  }

  setTime(field: Uint8Array, timeMs: number): void {
    this.add(field, timeMs - this.shiftMs)
  }

  /** REQUIRES: the rank exists. */
  timeAt(rank: number): number {
    const { tree } = this
    return scoreAt(tree.beginningAt(tree.seek(rank)), 0) + this.shiftMs
  }

  /** The number of fields that have expired at this time. */
  countUpTo(timeMs: number): number {
    const bound = { value: timeMs - this.shiftMs, isExclusive: false }
    return this.ranksByScore(bound, bound).end
  }

  /** Removes the first fields: at least one, and at most `countMax` and those of one leaf. */
  takeFirst(countMax: number): Buffer[] {
    return this.take(0, countMax, false).map(({ member }) => member)
  }

  override get pages(): Pages {
    return super.pages
  }

  override head(): Buffer {
    return super.head()
  }

  protected override get memberKind(): number {
    return subkeyKinds.fieldTime
  }

  protected override newId(): Uint8Array {
    return this.#hash.unpack()
  }
}
