// Sets of hash slots, as ranges in ascending order that neither overlap nor touch.
import { slotCount } from '../slots.ts'

/** Both ends belong to the range. */
export type SlotRange = readonly [first: number, last: number]
export type Slots = readonly SlotRange[]

export const allSlots: Slots = [[0, slotCount - 1]]

/** The ranges may overlap and have any order. */
export function unionOf(...sets: readonly (readonly SlotRange[])[]): Slots {
  const union: [number, number][] = []
  for (const [first, last] of sets.flat().sort(([a], [b]) => a - b)) {
    const previous = union.at(-1)
    if (previous !== undefined && first <= previous[1] + 1) previous[1] = Math.max(previous[1], last)
    else union.push([first, last])
  }
  return union
}

function complementOf(slots: Slots): Slots {
  const gaps: SlotRange[] = []
  let next = 0
  for (const [first, last] of slots) {
    if (first > next) gaps.push([next, first - 1])
    next = last + 1
  }
  return next < slotCount ? [...gaps, [next, slotCount - 1]] : gaps
}

export const without = (slots: Slots, removed: Slots): Slots => complementOf(unionOf(complementOf(slots), removed))

export const intersectionOf = (a: Slots, b: Slots): Slots => without(a, complementOf(b))

export const sizeOf = (slots: Slots): number => slots.reduce((sum, [first, last]) => sum + last - first + 1, 0)

/** Has a 1 at the index of each slot of the set. */
export function maskOf(slots: Slots): Uint8Array {
  const mask = new Uint8Array(slotCount)
  for (const [first, last] of slots) mask.fill(1, first, last + 1)
  return mask
}

/** As in CLUSTER NODES, for example `0-5460 7000`. */
export const slotsText = (slots: Slots): string =>
  slots.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)).join(' ')

/** Reads what `slotsText` has written. */
export const parseSlots = (text: string): Slots =>
  [...text.matchAll(/(\d+)(?:-(\d+))?/g)].map(([, first, last = first]) => [Number(first), Number(last)])

export const isSlotRange = (range: unknown): range is SlotRange =>
  Array.isArray(range) && range.every(Number.isInteger) && 0 <= range[0] && range[0] <= range[1] && range[1] < slotCount
