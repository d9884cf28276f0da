// Random elements of hashes, sets and sorted sets. Each element has the same chance.

import type { Steps } from '../../base/source.ts'
import { bulkMin, type Collection } from './collection.ts'
import { inMemoryMax, ScoreArray } from './score-array.ts'
import { type CollectionStore, drain, fetched, type Reader, readerOver } from './store.ts'

/** Each call chooses one of the stored elements. It returns undefined if that is hidden. */
export type Picker<Element> = () => Steps<Element | undefined>

export const pickerByRank =
  <Element>(store: CollectionStore, size: number, at: (rank: number) => Element | undefined): Picker<Element> =>
  () => {
    // The rank stays until its read has succeeded, so that a fetch is not in vain.
    const rank = Math.floor(store.random() * size)
    return fetched(store, () => at(rank))
  }

export interface Sampled<Element> extends Collection<Element> {
  /** REQUIRES: it is not empty. */
  picker(): Picker<Element>
  memberOf(element: Element): Buffer
  hold(held: ScoreArray, element: Element): void
  /** The element that `hold` was given after `index` others. */
  heldAt(held: ScoreArray, index: number): Element
}

/** After this many picks in vain, one pass finds an element. It also notices if the head counts elements that are missing. */
const failuresMax = 1_000
/** To pick an element takes about as long as to read this many in a row. */
export const pickCost = 32
/** The most picks that are remembered in order to avoid repetitions. */
const rememberedMax = 50_000

/** `count` elements; if they are distinct, at most all. The collection must not change meanwhile. */
export function sample<Element>(from: Sampled<Element>, count: number, isDistinct: boolean): Reader<Element> {
  // Among many hidden elements, picks would take longer than one pass.
  const isSparse = from.hiddenCount > from.size && count * pickCost >= from.size
  const isMany = isSparse || (count >= bulkMin && from.size <= count * 8)
  if (!isDistinct && isMany && from.size > 0 && from.size <= inMemoryMax.size) {
    let reader: Reader<Element> | undefined
    return function* () {
      reader ??= (yield* pickedInMemory(from, count)) ?? picked(from, count, false)
      return yield* reader()
    }
  }
  const isScanned = isDistinct && (count > 1 || isSparse) && (count * pickCost >= from.size || count > rememberedMax)
  return isScanned ? selected(from, count) : picked(from, from.size === 0 ? 0 : count, isDistinct && count > 1)
}

/** Undefined if the collection is too large. */
function* pickedInMemory<Element>(from: Sampled<Element>, count: number): Steps<Reader<Element> | undefined> {
  const { store, size } = from
  const held = new ScoreArray(store)
  yield* drain(from.reader(), (element) => {
    from.hold(held, element)
    return held.bytes <= inMemoryMax.bytes
  })
  if (held.bytes > inMemoryMax.bytes) return undefined
  const pick = (): Element => from.heldAt(held, Math.floor(store.random() * size))
  return readerOver(store, count, pick, (element) => from.bytesOf(element))
}

function picked<Element>(from: Sampled<Element>, count: number, isDistinct: boolean): Reader<Element> {
  const state: Picks<Element> = { from, left: count, pick: undefined, seen: isDistinct ? new Set() : undefined }
  return () => nextPicked(state)
}

interface Picks<Element> {
  readonly from: Sampled<Element>
  readonly seen: Set<string> | undefined
  left: number
  pick: Picker<Element> | undefined
}

function* nextPicked<Element>(picks: Picks<Element>): Steps<Element[] | undefined> {
  const { from, seen } = picks
  if (picks.left === 0) return undefined
  picks.left--
  picks.pick ??= from.picker()
  for (let failures = 0; ; failures++) {
    if (from.store.isSliceOver) yield
    from.store.spend(1)
    const isInVain = failures >= failuresMax * (1 + from.hiddenCount / from.size)
    const element = yield* isInVain ? oneSelected(from) : picks.pick()
    if (element === undefined) continue
    const name = seen === undefined ? '' : from.memberOf(element).toString('latin1')
    if (seen?.has(name) === true) continue
    seen?.add(name)
    return [element]
  }
}

function* oneSelected<Element>(from: Sampled<Element>): Steps<Element | undefined> {
  let found: Element | undefined
  yield* drain(selected(from, 1), (element) => {
    found = element
  })
  return found
}

/** Selection sampling: one pass, in which each element is taken with the chance that is left for it. */
function selected<Element>(from: Sampled<Element>, count: number): Reader<Element> {
  const all = from.reader()
  let wanted = count
  let left = from.size
  const isTaken = (): boolean => from.store.random() * left-- < wanted && wanted-- > 0
  return function* () {
    return wanted === 0 ? undefined : (yield* all())?.filter(isTaken)
  }
}
