// Random elements of hashes, sets and sorted sets. Each element has the same chance.

import type { Steps } from '../../base/source.ts'
import { bulkMin, type Collection } from './collection.ts'
import { damaged } from './head.ts'
import { inMemoryMax, ScoreArray } from './score-array.ts'
import { drain, type Reader, readerOf, readerOver } from './store.ts'

export interface Sampled<Element> extends Collection<Element> {
  /** One attempt to choose an element by two random numbers; undefined if it has failed. */
  pick(where: number, which: number): Element | undefined
  memberOf(element: Element): Buffer
  hold(held: ScoreArray, element: Element): void
  /** The element that `hold` was given after `index` others. */
  heldAt(held: ScoreArray, index: number): Element
}

/** About every second attempt succeeds, unless elements are hidden. */
const failuresMax = 1_000
/** To pick an element takes about as long as to read this many in a row. */
const pickCost = 32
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
  const { store } = from
  const seen = isDistinct ? new Set<string>() : undefined
  let [left, failures] = [count, 0]
  // The numbers stay until their attempt has read what it needs, so that a fetch is not in vain.
  let numbers: [number, number] | undefined
  return readerOf(store, () => {
    if (left === 0) return undefined
    numbers ??= [store.random(), store.random()]
    const element = from.pick(...numbers)
    numbers = undefined
    store.spend(1)
    const name = element === undefined || seen === undefined ? '' : from.memberOf(element).toString('latin1')
    if (element === undefined || seen?.has(name) === true) {
      if (++failures >= failuresMax * (1 + from.hiddenCount / from.size))
        throw damaged(from.key, 'it has fewer members than its head counts')
      return []
    }
    seen?.add(name)
    failures = 0
    left--
    return [element]
  })
}

/** Selection sampling: one pass, in which each element is taken with the chance that is left for it. */
function selected<Element>(from: Sampled<Element>, count: number): Reader<Element> {
  const all = from.reader()
  let [wanted, left] = [count, from.size]
  const isTaken = (): boolean => from.store.random() * left-- < wanted && wanted-- > 0
  return function* () {
    return wanted === 0 ? undefined : (yield* all())?.filter(isTaken)
  }
}
