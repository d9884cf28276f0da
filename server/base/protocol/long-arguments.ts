// Long arguments of requests. Each has a buffer of its own, which a store may free once it has copied the bytes.
import { availableMemoryBytes, freedBytesMin, heapBytesMax } from '../../../lib/internal/base.ts'

/**
 * The default limit of a value. A compaction holds a value of each table that it merges, while the next value is in
 * memory twice, so the limit is a small share of the memory.
 */
export const valueBytesForMemory = (memoryBytes: number = availableMemoryBytes()): number =>
  Math.min(512 * 2 ** 20, Math.floor(memoryBytes / 16))

/** The default of `limits.script_memory`. A script may receive a quarter of it, which is the longest value. */
export const scriptBytesForMemory = (memoryBytes?: number): number => 4 * valueBytesForMemory(memoryBytes)

/**
 * The heap for the arguments of a request, and again for the state that clients keep. With the default heap of Node.js,
 * the default limits are lower.
 */
export const clientHeapBytesMax: number = Math.max(2 ** 23, (heapBytesMax() - 64 * 2 ** 20) / 1.5)

/** The first bytes of an argument, and its whole length. */
export interface Excerpt {
  readonly head: Buffer
  readonly length: number
}

export const excerptBytes = 128
const excerpts = new WeakMap<ArrayBufferLike, Excerpt>()

/** Declares that the buffer of `argument` holds no other argument. */
export function noteOwnBuffer(argument: Buffer): void {
  const { buffer, length } = argument
  if (length >= freedBytesMin) excerpts.set(buffer, { head: Buffer.from(argument.subarray(0, excerptBytes)), length })
}

export const isLongArgument = (bytes: Uint8Array): boolean =>
  bytes.length >= freedBytesMin && excerpts.has(bytes.buffer)

/** The excerpt is also available after the argument was freed. */
export const excerptOf = (argument: Buffer): Excerpt =>
  excerpts.get(argument.buffer) ?? { head: argument.subarray(0, excerptBytes), length: argument.length }
