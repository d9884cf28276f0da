// ExpirySchedule: keys by the time at which they expire, in buckets of a tenth of a second. Keys are latin1 text.
import { RangeSerials } from './range-serials.ts'

const prunedAtOnce = 2_000
const bucketsPassedAtOnce = 10_000
export const bucketMs = 100
/** The approximate memory that a key takes in addition to its bytes. */
const keyOverheadBytes = 256

export class ExpirySchedule {
  readonly #entries = new Map<string, { readonly atMs: number; readonly bucket: number; readonly serial: number }>()
  readonly #keysIn = new Map<number, Set<string>>()
  /** All buckets before this one are empty. */
  #first = Number.POSITIVE_INFINITY
  #bytes = 0
  /** Counts the deleted ranges. A range hides the keys that were added before it, until `prune` has removed them. */
  #serial = 0
  #deleted: RangeSerials | undefined
  #pruning: { readonly deleted: RangeSerials; readonly keys: Iterator<string>; left: number } | undefined

  get bytes(): number {
    return this.#bytes
  }

  /** No key is due before this time, and `prune` has nothing to do. */
  get idleUntilMs(): number {
    if (this.#deleted !== undefined || this.#pruning !== undefined) return 0
    if (this.#keysIn.size === 0) return Number.POSITIVE_INFINITY
    for (let left = bucketsPassedAtOnce; left > 0 && !this.#keysIn.has(this.#first); left--) this.#first++
    return this.#first * bucketMs
  }

  deleteRange(from: string, to: string | undefined): void {
    this.#deleted ??= new RangeSerials()
    this.#deleted.add(from, to, ++this.#serial)
  }

  /** Removes some of the keys that deleted ranges hide. */
  prune(): void {
    if (this.#pruning === undefined) {
      if (this.#deleted === undefined) return
      this.#pruning = { deleted: this.#deleted, keys: this.#entries.keys(), left: this.#entries.size }
      this.#deleted = undefined
    }
    const pruning = this.#pruning
    for (let count = 0; count < prunedAtOnce && pruning.left > 0; count++, pruning.left--) {
      const { done, value: key } = pruning.keys.next()
      if (!done && this.#isHidden(key, this.#entries.get(key)?.serial ?? 0)) this.take(key)
    }
    if (pruning.left === 0) this.#pruning = undefined
  }

  #isHidden(key: string, serial: number): boolean {
    return serial < Math.max(this.#deleted?.serialOf(key) ?? 0, this.#pruning?.deleted.serialOf(key) ?? 0)
  }

  /** REQUIRES: the key is not in the schedule. */
  add(key: string, atMs: number, dueMs = atMs): void {
    const bucket = Math.ceil(dueMs / bucketMs)
    this.#entries.set(key, { atMs, bucket, serial: this.#serial })
    this.#keysIn.set(bucket, (this.#keysIn.get(bucket) ?? new Set<string>()).add(key))
    this.#first = Math.min(this.#first, bucket)
    this.#bytes += key.length + keyOverheadBytes
  }

  /** Removes a key, and returns its time. */
  take(key: string): number | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    const { bucket, atMs, serial } = entry
    const keys = this.#keysIn.get(bucket)
    keys?.delete(key)
    if (keys?.size === 0) this.#keysIn.delete(bucket)
    this.#bytes -= key.length + keyOverheadBytes
    this.#entries.delete(key)
    return this.#isHidden(key, serial) ? undefined : atMs
  }

  /** Up to `countMax` keys of the earliest bucket that is due. They stay in the schedule. */
  due(nowMs: number, countMax: number): string[] {
    const last = Math.floor(nowMs / bucketMs)
    // After a jump of the clock there are fewer buckets in use than buckets to pass.
    if (last - this.#first > this.#keysIn.size) {
      this.#first = Number.POSITIVE_INFINITY
      for (const bucket of this.#keysIn.keys()) this.#first = Math.min(this.#first, bucket)
    }
    while (this.#first <= last && !this.#keysIn.has(this.#first)) this.#first++
    const keys: string[] = []
    if (this.#first > last) return keys
    for (const key of this.#keysIn.get(this.#first) ?? []) if (keys.push(key) === countMax) break
    return keys
  }
}
