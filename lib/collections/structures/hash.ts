// StoredHash: fields with values. A packed one keeps the fields in the order in which they were added.
//
// Fields may expire (field-expiry/). One that has expired when the hash is opened is *hidden*: it stays stored until
// `removeExpired` or a write of that field, and neither `size` nor any read includes it.

import { type Entry, type Pair, putFlags, type Steps } from '../../base/source.ts'
import { FieldTimes } from './field-expiry/field-times.ts'
import { entryExpiryOf, joinHead, splitHead, type Trailer } from './field-expiry/trailer.ts'
import { damaged, hasFieldExpiry } from './head.ts'
import type { Pages } from './pages.ts'
import { type CollectionStore, fetched, type Scanned } from './store.ts'
import { deleteAllSubkeys, ownerValue, timerKey, tokenBytes, tokenOf } from './subkeys.ts'
import { Table } from './table.ts'

/** A field and its value. @see StoredHash.withExpiries */
export type HashField = Pair & { readonly expiresAt?: number }

export const fieldOf = (name: Buffer, value: Buffer, expiresAt: number | undefined): HashField =>
  expiresAt === undefined ? [name, value] : Object.assign([name, value] as const, { expiresAt })

/** The state of a hash in which fields expire. */
interface Expiring {
  readonly times: FieldTimes
  readonly nowMs: number
  /** As it is stored. */
  trailer: Trailer | undefined
  hidden: number
  /** The number of hidden fields that were removed since `takeRemovedCount`. */
  removed: number
  /** The timer has to be set again, even if the first expiry stays the same. */
  isTimerSpent: boolean
  /** Whether `scan` returns the times. */
  isShown: boolean
  /** The first and the last of the times, if they are known. */
  bounds: readonly [number, number] | undefined
}

/** The first field of a command may be removed by itself, with a save of the hash. */
const removalCost = { firstField: 50, field: 8 } as const

const zero = Buffer.from('0')
const never = Number.POSITIVE_INFINITY

const expiringOf = (times: FieldTimes, nowMs: number, trailer?: Trailer, hidden = 0): Expiring => ({
  times,
  nowMs,
  trailer,
  hidden,
  removed: 0,
  isTimerSpent: false,
  isShown: false,
  bounds: undefined
})

export class StoredHash extends Table<HashField> {
  #expiring: Expiring | undefined

  /** It may throw a CacheMiss while it counts the hidden fields. */
  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined) {
    const parts = entry?.isTyped === true && hasFieldExpiry(entry.value) ? splitHead(key, entry) : undefined
    super(store, key, parts === undefined ? entry : parts.fields, 'hash')
    if (parts === undefined) return
    const { trailer } = parts
    const times = new FieldTimes(this, parts.times, trailer.shiftMs)
    const nowMs = entry?.fieldsAtMs ?? store.nowMs
    const hidden = trailer.firstMs > nowMs ? 0 : times.countUpTo(nowMs)
    if (hidden > this.size) throw damaged(key, 'it has more expiry times than fields')
    this.#expiring = expiringOf(times, nowMs, trailer, hidden)
    this.size -= hidden
  }

  override get hiddenCount(): number {
    return this.#expiring?.hidden ?? 0
  }

  /** Whether one of the visible fields expires. */
  get hasExpiries(): boolean {
    return (this.times?.size ?? 0) > this.hiddenCount
  }

  /** No field expires before this time. REQUIRES: all changes are saved. */
  get earliestExpiry(): number | undefined {
    return this.trailer?.firstMs
  }

  get times(): FieldTimes | undefined {
    return this.#expiring?.times
  }

  get trailer(): Trailer | undefined {
    return this.#expiring?.trailer
  }

  /** Lets `scan` and `reader` return the expiry times too, which costs a lookup for each field. */
  withExpiries(): this {
    if (this.#expiring !== undefined) this.#expiring.isShown = true
    return this
  }

  get(field: Uint8Array): Buffer | undefined {
    const value = this.valueOfMember(field)
    return value === undefined || this.isHidden(field) ? undefined : value
  }

  override has(field: Uint8Array): boolean {
    return super.has(field) && !this.isHidden(field)
  }

  /** Undefined if the field does not expire, or is missing. */
  expiryOf(field: Uint8Array): number | undefined {
    const atMs = this.times?.timeOf(field)
    return this.#hasPassed(atMs) ? undefined : atMs
  }

  /** Returns whether the field is new. Without `expiry` it does not expire, and a time that has passed removes it. */
  set(field: Uint8Array, value: Uint8Array, expiry?: number | 'keep'): boolean {
    if (this.#expiring === undefined && typeof expiry !== 'number') return super.put(field, value)
    if (expiry !== 'keep' && this.#hasPassed(expiry)) {
      const isNew = !this.remove(field)
      // Redis stores the field before it removes it.
      this.isCompact &&= this.staysCompact(field, value, this.size + 1)
      return isNew
    }
    const isStored = super.has(field)
    const before = isStored ? this.times?.timeOf(field) : undefined
    const isHidden = this.#hasPassed(before)
    const atMs = expiry !== 'keep' ? expiry : isHidden ? undefined : before
    this.grow(field)
    if (atMs !== before) this.#setTime(field, atMs)
    if (isHidden) this.#reveal(1)
    return super.put(field, value, !isStored) || isHidden
  }

  /** Sets or removes the expiry of a field. A time that has passed removes the field. REQUIRES: it exists. */
  expire(field: Uint8Array, atMs: number | undefined): void {
    if (this.#hasPassed(atMs)) this.remove(field, true)
    else this.#setTime(field, atMs)
  }

  override remove(field: Uint8Array, isKnown = false): boolean {
    if (this.#expiring === undefined) return super.remove(field, isKnown)
    if (!isKnown && !this.has(field)) return false
    this.#setTime(field, undefined)
    return super.remove(field, true)
  }

  /** Removes up to `countMax` hidden fields, when the timer is due. After a CacheMiss the host has to undo the writes. */
  removeExpired(countMax: number): void {
    const expiring = this.#expiring
    if (expiring === undefined) return
    expiring.bounds = undefined
    this.isChanged = expiring.isTimerSpent = true
    for (let left = Math.min(countMax, expiring.hidden); left > 0;) {
      const fields = expiring.times.takeFirst(left)
      this.#reveal(fields.length)
      for (const field of fields) super.remove(field, true)
      left = this.store.isSliceOver ? 0 : left - fields.length
    }
  }

  /** The number of expired fields that were removed or overwritten since the last call. */
  takeRemovedCount(): number {
    const count = this.#expiring?.removed ?? 0
    if (this.#expiring !== undefined) this.#expiring.removed = 0
    return count
  }

  /**
   * Stores and returns the sum that `add` makes of a field's value, which is 0 if the field is missing. The caller
   * gives the arithmetic, which has 64 bits or fractions. `add` may throw.
   */
  increment<Sum>(field: Uint8Array, encode: (sum: Sum) => Uint8Array, add: (value: Buffer) => Sum): Sum {
    const sum = add(this.get(field) ?? zero)
    this.set(field, encode(sum), 'keep')
    return sum
  }

  insert(field: HashField): boolean {
    return this.set(field[0], field[1], field.expiresAt)
  }

  override insertNew(fields: readonly HashField[]): boolean {
    return this.hiddenCount === 0 && fields.every(({ expiresAt }) => expiresAt === undefined) && super.insertNew(fields)
  }

  override scan(cursor: number, count: number): Scanned<HashField> {
    const scanned = super.scan(cursor, count)
    const expiring = this.#expiring
    if (expiring === undefined || (expiring.hidden === 0 && !expiring.isShown)) return scanned
    const fields = scanned.elements.map(([name, value]) => fieldOf(name, value, expiring.times.timeOf(name)))
    this.store.spend(fields.length)
    return { elements: fields.filter(({ expiresAt }) => !this.#hasPassed(expiresAt)), cursor: scanned.cursor }
  }

  override copyFrom(source: this): Steps<void> {
    return super.copyFrom(source.withExpiries())
  }

  override save(): void {
    if (this.#expiring !== undefined) this.#prepareSave(this.#expiring)
    super.save()
  }

  override saveInSlices(): Steps<void> {
    return this.#expiring === undefined ? super.saveInSlices() : this.#saveExpiring(this.#expiring)
  }

  override deleteSubkeys(): void {
    if (this.id !== undefined && this.times?.id !== undefined) deleteAllSubkeys(this.store, this.id)
    else super.deleteSubkeys()
    this.#deleteTimer()
  }

  memberOf(pair: Pair): Buffer {
    return pair[0]
  }

  bytesOf([field, value]: Pair): number {
    return field.length + value.length
  }

  protected override get pages(): Pages | undefined {
    return this.#expiring?.times.pages
  }

  protected override put(field: Uint8Array, value: Uint8Array): boolean {
    return this.set(field, value)
  }

  protected override putHead(head: Buffer): void {
    const expiring = this.#expiring
    if (expiring?.bounds === undefined) {
      super.putHead(head)
      return
    }
    const {
      times,
      bounds: [firstMs, lastMs]
    } = expiring
    const size = this.size + expiring.hidden
    const trailer = {
      keyMs: this.expiresAt ?? never,
      firstMs,
      lastMs: times.size === size ? lastMs : never,
      shiftMs: times.shiftMs,
      timer: this.#setTimer(expiring, firstMs)
    }
    const joined = joinHead(head, size, times.head(), trailer)
    this.store.putHead(this.key, joined, entryExpiryOf(trailer), this.flags | putFlags.typed | this.overValue)
    expiring.trailer = trailer
  }

  protected valueIn(pair: Pair): Buffer {
    return pair[1]
  }

  protected elementOf(pair: Pair): Pair {
    return pair
  }

  protected staysCompact(field: Uint8Array, value: Uint8Array, size: number): boolean {
    const { hashEntries, hashValueBytes } = this.store.thresholds
    return size <= hashEntries && Math.max(field.length, value.length) <= hashValueBytes
  }

  #hasPassed(atMs: number | undefined): boolean {
    return atMs !== undefined && atMs <= (this.#expiring ?? this.store).nowMs
  }

  protected override isHidden(field: Uint8Array): boolean {
    const expiring = this.#expiring
    return expiring !== undefined && expiring.hidden > 0 && this.#hasPassed(expiring.times.timeOf(field))
  }

  /** Counts hidden fields as ordinary ones, before they are overwritten or removed. */
  #reveal(count: number): void {
    const expiring = this.#expiring as Expiring
    expiring.hidden -= count
    expiring.removed += count
    this.size += count
  }

  #setTime(field: Uint8Array, atMs: number | undefined): void {
    if (atMs !== undefined) {
      this.#expiring ??= expiringOf(new FieldTimes(this), this.store.nowMs)
      this.grow()
      this.#expiring.times.setTime(field, atMs)
      this.store.expectRemoval?.(this.isChanged ? removalCost.field : removalCost.firstField)
    } else if (this.#expiring?.times.remove(field) !== true) return
    this.#expiring.bounds = undefined
    this.isChanged = true
  }

  *#saveExpiring(expiring: Expiring): Steps<void> {
    yield* fetched(this.store, () => this.#prepareSave(expiring))
    yield* super.saveInSlices()
  }

  /** The part of a save that reads. It is one step, and a second call does nothing. */
  #prepareSave(expiring: Expiring): void {
    if (!this.isChanged && !this.isPostponed) return
    const { times } = expiring
    if (times.size === 0) this.#deleteTimer()
    else if (this.exists) expiring.bounds ??= [times.timeAt(0), times.timeAt(times.size - 1)]
    else {
      // Only hidden fields are left.
      this.deleteSubkeys()
      this.#expiring = expiringOf(new FieldTimes(this), expiring.nowMs)
      this.#expiring.removed = expiring.removed + expiring.hidden
    }
  }

  /** Returns its key. A timer is never set in the past, so a hash with many hidden fields takes turns with others. */
  #setTimer(expiring: Expiring, firstMs: number): Buffer {
    const { store } = this
    const { trailer, nowMs } = expiring
    if (trailer?.firstMs === firstMs && !expiring.isTimerSpent) return trailer.timer
    const token = trailer === undefined ? store.randomBytes(tokenBytes) : tokenOf(trailer.timer)
    const timer = timerKey(Math.max(firstMs, nowMs) + (store.leadMs ?? 0), token)
    this.#deleteTimer()
    store.putSubkey(timer, ownerValue(store.spaceName, this.key), this.flags)
    expiring.isTimerSpent = false
    return timer
  }

  #deleteTimer(): void {
    if (this.#expiring?.trailer === undefined) return
    this.store.delSubkey(this.#expiring.trailer.timer)
    this.#expiring.trailer = undefined
  }
}
