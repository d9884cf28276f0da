// Accounts for the JavaScript heap, because a full heap ends the process. A small value or write takes many times its
// size there. Requests, transactions, scripts, batches and the steps of builds estimate what they hold with the costs
// below, and two rules refuse them:
//
// 1. One part that is made without a check, such as a parsed document, has to fit a quarter of the heap (`fitsHeap`).
// 2. Work that keeps growing ends when the heap is nearly full, if it holds a large share of it (`checkHeap`).
//
// Only the process that decides a write applies them. Recovery and followers do not.

import { VarveError } from './errors.ts'
import { availableMemoryBytes } from './memory.ts'
import { nodeFlags } from './node-flags.ts'

/** Estimates in bytes. The contents of buffers lie outside of the heap. */
export const heapCosts = {
  write: 300,
  callback: 200,
  /** A Buffer, such as an argument, a key or an item of a reply. */
  buffer: 128,
  term: 512,
  /** An open collection that has been read. */
  collection: 1_024,
  /** An entry in the table of a Map, which doubles in one allocation. */
  mapEntry: 64,
  splitCharacter: 16,
  element: 16,
  member: 48,
  container: 64
} as const

const mib = 2 ** 20
/** A size for which every heap has room. Up to it, the size of the heap is not looked up. */
const harmlessBytes = 4 * mib
/** The estimates allow for this much of V8's limit that only new objects use. */
const youngBytesMin = 48 * mib
/** V8 collects garbage when half of the free room is used. So at this share, live objects fill 60 % or more. */
const fullShare = 0.8

const v8 = () => process.getBuiltinModule('node:v8')

let limits: { readonly allBytes: number; readonly oldBytes: number } | undefined

/** Undefined if a flag such as --max-heap-size has raised V8's limit, which `resourceLimits` does not show. */
function oldMibOfWorker(limitBytes: number): number | undefined {
  const { resourceLimits } = process.getBuiltinModule('node:worker_threads')
  const { maxOldGenerationSizeMb: oldMib = 0, maxYoungGenerationSizeMb: youngMib = 0 } = resourceLimits
  // V8 rounds the young generation up, to at most twice its size.
  return limitBytes <= (oldMib + 2 * youngMib) * mib + youngBytesMin ? oldMib : undefined
}

function limitsOfHeap(): NonNullable<typeof limits> {
  if (limits !== undefined) return limits
  const limitBytes = v8().getHeapStatistics().heap_size_limit
  // V8 does not report the limit of its young generation. By default that is 24 MiB for each GiB of memory, up to 96.
  const youngBytes = Math.max(youngBytesMin, Math.min(96 * mib, (availableMemoryBytes() * 24) / 1_024))
  const givenMib =
    Number([...nodeFlags().matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]) ||
    oldMibOfWorker(limitBytes) ||
    Number.POSITIVE_INFINITY
  const oldBytes = Math.min(Math.max(limitBytes / 2, limitBytes - youngBytes), givenMib * mib)
  limits = { allBytes: Math.min(limitBytes, oldBytes + youngBytesMin), oldBytes }
  return limits
}

/** The size of the heap for objects that stay. */
export const heapBytesMax = (): number => limitsOfHeap().oldBytes

/** Whether an estimate fits a quarter of the heap. A write holds both the old and the new document. */
export const fitsHeap = (bytes: number): boolean => bytes <= harmlessBytes || bytes <= limitsOfHeap().allBytes / 4

/** `fitsHeap` for strings. Their size is exact and has no margin, so the young generation and the program get theirs. */
export const fitsHeapAsText = (bytes: number): boolean =>
  bytes <= harmlessBytes || bytes <= (heapBytesMax() - youngBytesMin) / 4

/** Whether work that holds this many bytes has to end. */
export function fillsHeap(heldBytes: number): boolean {
  if (heldBytes <= harmlessBytes || heldBytes < heapBytesMax() / 8) return false
  const fullBytes = fullShare * heapBytesMax()
  const usedBytes = v8().getHeapStatistics().used_heap_size
  if (usedBytes < fullBytes) return false
  const spaces = v8().getHeapSpaceStatistics()
  return usedBytes - (spaces.find((space) => space.space_name === 'new_space')?.space_used_size ?? 0) >= fullBytes
}

/**
 * Throws if `fillsHeap`, or if a part that grows at once does not fit. The caller has to undo its work. `what` is a noun,
 * such as 'batch'.
 */
export function checkHeap(what: string, heldBytes: number, partBytes = 0): void {
  if (fillsHeap(heldBytes) || !fitsHeap(partBytes)) throw new VarveError('VARVE_TOO_LARGE', fullHeapText(what))
}

export const fullHeapText = (what: string): string =>
  `The ${what} fills the heap of Node.js. Nothing was written; divide it, or raise --max-old-space-size in NODE_OPTIONS.`

/** `checkHeap` for a loop that keeps one more item in each round. It looks at the heap only now and then. */
export function checkHeapAt(what: string, count: number, itemBytes: number): void {
  if (count % 1_024 === 0) checkHeap(what, count * itemBytes)
}
