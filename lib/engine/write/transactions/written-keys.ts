// WrittenKeys: the keys that some write calls concern, as latin1 text.

import { textOf } from '../../../base/key-text.ts'
import type { Batch } from '../../../bytes/batch.ts'
import { operationsOf } from '../../../bytes/batch-reader.ts'
import { textOfKey } from '../../../bytes/codec.ts'
import type { Bounds } from '../../read/bounds.ts'
import type { Blockable, Target } from '../claims.ts'
import { type DeletedRange, rangeOf } from './pending.ts'

/** Further keys of a space are not listed. */
const keysMax = 50_000
const rangesMax = 100

/** @internal */
export class WrittenKeys {
  /** With the number of writes of each key. */
  readonly #listed = new Map<Blockable, Map<string, number>>()
  /** The spaces in which other keys than the listed ones may be written. */
  readonly #unlisted = new Set<Blockable>()
  readonly #ranges: [Blockable, DeletedRange][] = []
  /** Whether any key of any space may be written. */
  #isOpen = false

  add({ space, keys, isOpen }: Target): void {
    if (isOpen) this.#isOpen = true
    else if (keys === undefined) this.#unlisted.add(space)
    else this.addTexts(space, keys.map(textOfKey))
  }

  addTexts(space: Blockable, texts: Iterable<string>): void {
    const listed = this.#listed.get(space) ?? new Map<string, number>()
    this.#listed.set(space, listed)
    for (const text of texts) {
      if (listed.size === keysMax) return void this.#unlisted.add(space)
      listed.set(text, (listed.get(text) ?? 0) + 1)
    }
  }

  /** Undoes `add` for a call that has written nothing. */
  remove({ space, keys = [], isOpen }: Target): void {
    const listed = this.#listed.get(space)
    if (isOpen || listed === undefined) return
    for (const text of keys.map(textOfKey)) {
      const left = (listed.get(text) ?? 0) - 1
      if (left > 0) listed.set(text, left)
      else listed.delete(text)
    }
  }

  addRange(space: Blockable, range: DeletedRange): void {
    this.#unlisted.add(space)
    if (this.#ranges.length < rangesMax) this.#ranges.push([space, range])
  }

  /** REQUIRES: the batch is begun, and has no operations of other calls. */
  addBatch(batch: Batch, spaces: readonly Blockable[]): void {
    for (const operation of operationsOf(batch.openPayload())) {
      const space = spaces.find(({ id }) => id === operation.space)
      if (space === undefined) continue
      if (operation.type === 'deleteRange') {
        const { gte, lt } = operation.range
        this.addRange(space, rangeOf(gte, lt))
      } else this.addTexts(space, [textOf(operation.key)])
    }
  }

  /** Whether a key of the target may be written. */
  mayHave({ space, keys }: Target): boolean {
    if (this.#isOpen || this.#unlisted.has(space)) return true
    const listed = this.#listed.get(space)
    return listed !== undefined && (keys?.some((key) => listed.has(textOfKey(key))) ?? true)
  }

  /** Whether a key of the range may be written. */
  mayHaveIn(space: Blockable, bounds: Bounds): boolean {
    if (this.#isOpen || this.#unlisted.has(space)) return true
    return firstIn(this.#listed.get(space)?.keys() ?? [], bounds) !== undefined
  }

  get listed(): ReadonlyMap<Blockable, ReadonlyMap<string, number>> {
    return this.#listed
  }

  /** The first of the deleted ranges. */
  get ranges(): readonly (readonly [Blockable, DeletedRange])[] {
    return this.#ranges
  }
}

/** @internal */
export function firstIn(texts: Iterable<string>, { start, end }: Bounds): string | undefined {
  const first = start === null ? '' : textOf(start)
  const behind = end && textOf(end)
  for (const text of texts) if (text >= first && (behind === null || text < behind)) return text
  return undefined
}
