// TableLayout: how the entries of tables are spread over a range of keys. It uses their counts and the parts of their
// indexes that are in memory, and takes the entries of one table to be of equal size. It knows nothing of memtables.

import native from '#native'
import { bytesOf, textOf } from '../../base/key-text.ts'
import type { Range, TableShare } from '../../base/source.ts'
import { spaceEnd, storedKey } from '../../bytes/codec.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'

/** All keys are in stored form, as latin1. */
interface Span {
  readonly first: string
  readonly last: string
  readonly number: number
  readonly entries: number
  readonly bytes: number
}

/** Keys that have this many bytes in common are not told apart. */
const positionBytesMax = 1_024
/** Without an index, offsets are interpolated. The search for a position would then add such bytes to the limit. */
const endless = '\xff'.repeat(16)

/** REQUIRES: it is used within one turn, since a compaction replaces the tables. */
export class TableLayout {
  readonly #tree: LsmTree
  readonly #prefixBytes: number
  readonly #start: string
  readonly #end: string
  readonly #spans: Span[] = []

  constructor(tree: LsmTree, space: number, { gte, lt }: Range) {
    const prefix = storedKey(space, new Uint8Array(0))
    const start = gte === undefined ? prefix : storedKey(space, gte)
    const end = lt === undefined ? spaceEnd(prefix) : storedKey(space, lt)
    this.#tree = tree
    this.#prefixBytes = prefix.length
    this.#start = textOf(start)
    this.#end = textOf(end)
    for (const { keyFirst, keyLast, number, entries, fileBytes } of tree.openTables()) {
      if (keyLast.compare(start) < 0 || keyFirst.compare(end) >= 0) continue
      this.#spans.push({ first: textOf(keyFirst), last: textOf(keyLast), number, entries, bytes: fileBytes })
    }
  }

  get share(): TableShare {
    const sum = { entries: 0, bytes: 0 }
    for (const span of this.#spans) {
      const part = Math.max(0, this.#partBefore(span, this.#end) - this.#partBefore(span, this.#start))
      sum.entries += part * span.entries
      sum.bytes += part * span.bytes
    }
    return sum
  }

  /** The least key that has about this many entries of the range before it. Undefined if the range has fewer. */
  boundAfter(entries: number): Uint8Array | undefined {
    const wanted = entries + this.#entriesBefore(this.#spans, this.#start)
    if (wanted > this.#entriesBefore(this.#spans, this.#end)) return undefined
    // Only a few tables have keys between two neighbouring first keys.
    const firsts = [this.#start, ...this.#spans.map(({ first }) => first).filter((key) => key > this.#start)].sort()
    const at = lastThat(firsts.length, (i) => this.#entriesBefore(this.#spans, firsts[i] as string) < wanted)
    const low = firsts[at] as string
    const high = firsts[at + 1] ?? this.#end
    const near = this.#spans.filter(({ first, last }) => first <= low && last >= low)
    const wantedNear = wanted - this.#entriesBefore(this.#spans, low) + this.#entriesBefore(near, low)
    const isShort = (key: string): boolean => key <= low || (key < high && this.#entriesBefore(near, key) < wantedNear)
    let key = low.slice(0, this.#prefixBytes)
    while (key.length < positionBytesMax && !key.endsWith(endless) && isShort(`${key}\0`))
      key += String.fromCharCode(lastThat(256, (byte) => isShort(key + String.fromCharCode(byte))))
    return bytesOf(`${key.slice(this.#prefixBytes)}\0`)
  }

  #entriesBefore(spans: readonly Span[], key: string): number {
    return spans.reduce((sum, span) => sum + this.#partBefore(span, key) * span.entries, 0)
  }

  #partBefore({ first, last, number, bytes }: Span, key: string): number {
    if (key <= first) return 0
    if (key > last) return 1
    return native.tableOffset(this.#tree.table(number).handle, Buffer.from(key, 'latin1'), false) / bytes
  }
}

/** The last of the numbers below `count` that passes, or 0. REQUIRES: those that pass come first. */
function lastThat(count: number, passes: (i: number) => boolean): number {
  let low = 0
  let high = count - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if (passes(middle)) low = middle
    else high = middle - 1
  }
  return low
}
