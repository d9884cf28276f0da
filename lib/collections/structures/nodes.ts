// The pages of a tree. A leaf, which has level 0, is a sequence of items (items.ts). An inner page is a sequence of
//
//   child   number of items below it u32 · number of its page u48 · item
//
// That item is the key of the first item below the child: the bytes by which the tree is ordered.
import { copy, endOf, numberBytes, startOf, uint32At, uint48At, writeUint32, writeUint48 } from './items.ts'
import { allocatePage, viewOf } from './memory.ts'

/** How many bytes at the start of an item are its key, in a tree without order, one by id and one by whole items. */
export const keyBytesOf = { none: 0, id: 16, item: 2 ** 30 - 1 } as const

/** The position of the item in a child. */
export const firstItemAt = 4 + numberBytes

export const countAt = uint32At
export const pageAt = (bytes: Buffer, at: number): number => uint48At(bytes, at + 4)
export const childEnd = (bytes: Buffer, at: number): number => endOf(bytes, at + firstItemAt)
export const childAt = (bytes: Buffer, at: number): Buffer => viewOf(bytes, at, childEnd(bytes, at))

export const isOneChild = (bytes: Buffer): boolean => bytes.length > 0 && childEnd(bytes, 0) === bytes.length

export function childrenOf(bytes: Buffer, start = 0): Buffer[] {
  const children: Buffer[] = []
  for (let at = start; at < bytes.length; at = childEnd(bytes, at)) children.push(childAt(bytes, at))
  return children
}

export function lastChildAt(bytes: Buffer, keyBytes: number): number {
  if (keyBytes !== keyBytesOf.item) return Math.max(0, bytes.length - (firstItemAt + 1 + keyBytes))
  let at = 0
  for (let next = childEnd(bytes, 0); next < bytes.length; next = childEnd(bytes, at)) at = next
  return at
}

/** The child that refers to a page with these bytes. */
export function childOf(page: number, count: number, bytes: Buffer, level: number, keyBytes: number): Buffer {
  const start = level === 0 ? 0 : firstItemAt
  const isWhole = keyBytes === keyBytesOf.item
  const length = isWhole ? endOf(bytes, start) - start : 1 + keyBytes
  const child = allocatePage(firstItemAt + length)
  writeUint32(child, 0, count)
  writeUint48(child, 4, page)
  if (isWhole) copy(bytes, start, start + length, child, firstItemAt)
  else {
    const keyAt = startOf(bytes, start)
    child[firstItemAt] = 2 * keyBytes
    copy(bytes, keyAt, keyAt + keyBytes, child, firstItemAt + 1)
  }
  return child
}

/** The number of items in or below a page. */
export function countIn(bytes: Buffer, level: number): number {
  if (level > 0) return countBetween(bytes, 0, bytes.length)
  let count = 0
  for (let at = 0; at < bytes.length; at = endOf(bytes, at)) count++
  return count
}

/** The number of items below the children from the position `start` up to `end`. */
export function countBetween(bytes: Buffer, start: number, end: number): number {
  let count = 0
  for (let at = start; at < end; at = childEnd(bytes, at)) count += countAt(bytes, at)
  return count
}

/** The result of the last call of `findStarts`. */
export const starts: number[] = []

/**
 * Puts the positions of the records from `start` on into `starts`, and after them their end. Returns their number.
 * `itemAt` is the position of the item in a record.
 */
export function findStarts(bytes: Buffer, start: number, itemAt: number): number {
  const found = starts
  const { length } = bytes
  const offset = itemAt | 0
  // V8 checks both arrays again in each round, so a round takes three records.
  for (let count = 0, at = start | 0; ; count += 3) {
    found[count] = at
    if (at >= length) return count
    found[count + 1] = at = endOf(bytes, at + offset)
    if (at >= length) return count + 1
    found[count + 2] = at = endOf(bytes, at + offset)
    if (at >= length) return count + 2
    at = endOf(bytes, at + offset)
  }
}

/** The end of a tree at which an item is added. */
export type Edge = 'front' | 'back' | undefined

/**
 * The position at which a page is split; 0 if it has too few records. At an edge only the outermost record moves, so
 * that pushes leave full pages behind.
 */
export function splitOf(bytes: Buffer, level: number, edge: Edge): number {
  const count = findStarts(bytes, 0, level === 0 ? 0 : firstItemAt)
  const least = level === 0 ? 1 : 2
  if (count < 2 * least) return 0
  if (edge !== undefined) return starts[edge === 'front' ? 1 : count - 1] as number
  let index = least
  while (index < count - least && (starts[index] as number) < bytes.length / 2) index++
  return starts[index] as number
}
