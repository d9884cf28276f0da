// Sorting in memory, in slices.
import type { Steps } from '../../base/source.ts'
import type { CollectionStore } from './store.ts'

/** A stable merge sort that yields. `unitsOf` is the work of a comparison with the item, if that is more than one of numbers. */
export function* sorted<Item>(
  store: CollectionStore,
  items: Item[],
  order: (a: Item, b: Item) => number,
  unitsOf?: (item: Item) => number
): Steps<Item[]> {
  let from = items
  for (let width = 1; width < items.length; width *= 2) {
    const to: Item[] = []
    for (let start = 0; start < from.length; start += 2 * width) {
      const [middle, end] = [Math.min(start + width, from.length), Math.min(start + 2 * width, from.length)]
      for (let left = start, right = middle; to.length < end; ) {
        const isLeft = right === end || (left < middle && order(from[left] as Item, from[right] as Item) <= 0)
        const item = from[isLeft ? left++ : right++] as Item
        to.push(item)
        store.spend(unitsOf?.(item) ?? Number(to.length % 8 === 0))
        if (store.isSliceOver) yield
      }
    }
    from = to
  }
  return from
}
