// Checks: the conditions of conditional writes and transactions. The writer evaluates them in the order of the log,
// against the latest visible state. An expired entry counts as absent. Compaction does not change the sequence of an
// entry.

import type native from '#native'
import { holdsCollection } from '../../bytes/explained.ts'
import type { Time } from '../log/time.ts'
import { countIn, countInFromDisk } from '../read/counting.ts'
import type { EntryReader } from '../read/entry.ts'
import { diskNeeded, type Tier } from '../read/reader.ts'

export type Expected =
  'absent' | 'present' | { readonly sequence: number } | { readonly value: Uint8Array; readonly expiresAt?: number }

export interface KeyCheck {
  readonly type: 'key'
  readonly space: number
  readonly key: string | Uint8Array
  readonly expected: Expected
}

/** The range [start, end) must contain exactly `entries` visible entries, none of them newer than `sequence`. */
export interface RangeCheck {
  readonly type: 'range'
  readonly space: number
  readonly start: Uint8Array | null
  readonly end: Uint8Array | null
  readonly sequence: number
  readonly entries: number
  /** Whether the heads of collections count as entries. */
  readonly withHeads?: boolean | undefined
}

export type Check = KeyCheck | RangeCheck

const comparesValue = ({ expected }: KeyCheck): boolean => typeof expected === 'object' && 'value' in expected

export class Checker {
  readonly #engine: native.Engine
  readonly #entries: EntryReader
  readonly #time: Time

  constructor(engine: native.Engine, entries: EntryReader, time: Time) {
    this.#engine = engine
    this.#entries = entries
    this.#time = time
  }

  /** Whether the condition holds; `diskNeeded` if the tier does not allow the necessary reads. */
  holds(check: Check, tier: Tier): boolean | typeof diskNeeded {
    const nowMs = this.#time.now()
    if (check.type === 'range') {
      const { space, start, end, sequence, entries, withHeads } = check
      const counted = countIn(this.#engine, { space, start, end, nowMs, entriesMax: entries, withHeads }, tier)
      if (counted === diskNeeded) return diskNeeded
      return counted.entries === entries && counted.sequenceLast <= sequence
    }
    const { expected } = check
    const wantsValue = comparesValue(check)
    const found = wantsValue
      ? this.#entries.getWhole(check.space, check.key, -1, nowMs, tier)
      : this.#entries.get(check.space, check.key, -1, nowMs, tier, false)
    if (found === diskNeeded) return diskNeeded
    if (expected === 'absent') return found === undefined
    if (expected === 'present') return found !== undefined
    if (found === undefined) return false
    if (wantsValue && found.isTyped) throw holdsCollection(check.key)
    if (!('value' in expected)) return found.sequence === expected.sequence
    return found.value.equals(expected.value) && found.expiresAt === (expected.expiresAt ?? found.expiresAt)
  }

  /** Reads the blocks that the check needs from the disk into the cache. */
  async fetch(check: Check): Promise<void> {
    const nowMs = this.#time.now()
    if (check.type === 'key' && comparesValue(check))
      await this.#entries.getWholeInSlices(check.space, check.key, -1, this.#time.now)
    else if (check.type === 'key') await this.#entries.getFromDisk(check.space, check.key, -1, nowMs)
    else {
      const { space, start, end, entries, withHeads } = check
      await countInFromDisk(this.#engine, { space, start, end, nowMs, entriesMax: entries, withHeads })
    }
  }
}
