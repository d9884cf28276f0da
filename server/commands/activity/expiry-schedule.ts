// ExpirySchedule: keys by the time at which they expire, in slots of a tenth of a second. Keys are latin1 text.

export const slotMs = 100
/** The approximate memory that a key takes in addition to its bytes. */
const keyOverheadBytes = 256

export class ExpirySchedule {
  readonly #entries = new Map<string, { readonly atMs: number; readonly slot: number }>()
  readonly #keysIn = new Map<number, Set<string>>()
  /** All slots before this one are empty. */
  #first = Number.POSITIVE_INFINITY
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  keys(): Iterable<string> {
    return this.#entries.keys()
  }

  /** REQUIRES: the key is not in the schedule. */
  add(key: string, atMs: number, dueMs = atMs): void {
    const slot = Math.ceil(dueMs / slotMs)
    this.#entries.set(key, { atMs, slot })
    this.#keysIn.set(slot, (this.#keysIn.get(slot) ?? new Set<string>()).add(key))
    this.#first = Math.min(this.#first, slot)
    this.#bytes += key.length + keyOverheadBytes
  }

  /** Removes a key, and returns its time. */
  take(key: string): number | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    const { slot, atMs } = entry
    const keys = this.#keysIn.get(slot)
    keys?.delete(key)
    if (keys?.size === 0) this.#keysIn.delete(slot)
    this.#bytes -= key.length + keyOverheadBytes
    this.#entries.delete(key)
    return atMs
  }

  /** Up to `countMax` keys of the earliest slot that is due. They stay in the schedule. */
  due(nowMs: number, countMax: number): string[] {
    const last = Math.floor(nowMs / slotMs)
    // After a jump of the clock there are fewer slots in use than slots to pass.
    if (last - this.#first > this.#keysIn.size) {
      this.#first = Number.POSITIVE_INFINITY
      for (const slot of this.#keysIn.keys()) this.#first = Math.min(this.#first, slot)
    }
    while (this.#first <= last && !this.#keysIn.has(this.#first)) this.#first++
    const keys: string[] = []
    if (this.#first > last) return keys
    for (const key of this.#keysIn.get(this.#first) ?? []) if (keys.push(key) === countMax) break
    return keys
  }
}
