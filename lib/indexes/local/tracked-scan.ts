// TrackedScan: the part of a scan that a transaction has used, which its commit checks.

import { bytesOf } from '../../base/key-text.ts'
import type { RangeCheck } from '../../engine/write/checks.ts'
import type { ScannedIndex } from '../../engine/write/transactions/read-set.ts'
import type { Tracker } from '../query/reader.ts'
import type { Scan } from './store.ts'

export class TrackedScan implements Tracker {
  readonly index: ScannedIndex | undefined
  readonly #scan: Scan
  readonly #sequence: number
  #last: string | undefined
  #entries = 0
  #isAtEnd = false

  constructor(scan: Scan, sequence: number, index: ScannedIndex | undefined) {
    this.index = index
    this.#scan = scan
    this.#sequence = sequence
  }

  pass(key: string): void {
    this.#last = key
    this.#entries++
  }

  end(unreported = 0): void {
    this.#entries += unreported
    this.#isAtEnd = true
  }

  checks(): RangeCheck[] {
    const { space, span, reverse, collections: withHeads = false } = this.#scan
    let { start, end } = span
    if (!this.#isAtEnd) {
      if (this.#last === undefined) return []
      if (reverse === true) start = this.#last
      else end = `${this.#last}\0`
    }
    const bounds = { start: bytesOf(start), end: end === undefined ? null : bytesOf(end) }
    return [{ type: 'range', space, ...bounds, sequence: this.#sequence, entries: this.#entries, withHeads }]
  }
}
