// Divides the memory of the machine or container among the memtables, the block cache and the rest of the process.
// docs/internals/files.md has the reasons.

import { availableMemoryBytes } from '../base/memory.ts'
import { bytesOption } from './values.ts'

interface Given {
  readonly memoryBytes?: number | undefined
  readonly blockCacheBytes?: number | undefined
  readonly memtableBytes?: number | undefined
}

/** @internal */
export interface MemorySizes {
  readonly memoryBytes: number
  readonly memtableBytes: number
  /** The size to which memtables may grow (engine/tree/memtable-size.ts). */
  readonly memtableBytesMax: number
  /** The most that blocks take in the block cache. */
  readonly blockCacheBytes: number
  /** The most that the block cache takes with the parts of indexes and filters. */
  readonly cacheBytesMax: number
  /** Beside files of more than this size, the block cache leaves memory to the page cache. */
  readonly scarceFromBytes: number
}

const MiB = 2 ** 20
/** The one that accepts writes, and those that may wait for their flush. */
const memtables = 5
/** The shares of `memoryBytes` for a memtable of the default size, and for the tables that are being written. */
const share = { memtable: 1 / 16, writers: 1 / 8 } as const
const writersBytesMax = 64 * MiB

/** `budget`: the sizes that a memory budget sets in place of those in `options`. @internal */
export function memorySizesOf(options: Given, budget: Given | undefined): MemorySizes {
  const given = budget ?? options
  const available = availableMemoryBytes()
  const shareOfAll = (divisor: number): number => Math.max(MiB, Math.floor(available / divisor))
  const cacheByDefault = Math.min(Math.max(shareOfAll(8), 64 * MiB), 4096 * MiB)
  const blockCacheBytes = bytesOption('blockCacheBytes', given.blockCacheBytes, cacheByDefault, 0, 2 ** 40)
  const ceilingBytes = bytesOption('memoryBytes', given.memoryBytes, shareOfAll(2), MiB, 2 ** 42)
  // A budget flushes the memtables of its databases by their sum.
  const fitting = budget === undefined ? 2 ** Math.floor(Math.log2(ceilingBytes * share.memtable)) : 16 * MiB
  const memtableByDefault = Math.min(16 * MiB, fitting)
  const memtableBytes = bytesOption('memtableBytes', options.memtableBytes, memtableByDefault, 16 << 10, 1024 * MiB)

  const blockBytes = given.blockCacheBytes ?? Math.min(blockCacheBytes, shareOfAll(4))
  const partBytes = given.blockCacheBytes === undefined ? blockBytes : 0
  const withoutParts =
    given.memoryBytes ?? Math.max(Math.min(256 * MiB, ceilingBytes), blockBytes + memtables * memtableBytes)
  const memoryBytes = Math.max(withoutParts, Math.min(ceilingBytes, withoutParts + partBytes))
  const memtableBytesMax =
    options.memtableBytes ?? Math.max(memtableBytes, Math.min(64 * MiB, withoutParts * share.memtable))
  // Memory that the cache has once used hardly returns to the system. So parts leave what a burst of writes needs.
  const burstBytes = memtables * memtableBytesMax + Math.min(writersBytesMax, memoryBytes * share.writers)
  return {
    memoryBytes,
    memtableBytes,
    memtableBytesMax,
    blockCacheBytes,
    cacheBytesMax: given.blockCacheBytes ?? Math.max(blockBytes, Math.floor(memoryBytes - burstBytes)),
    scarceFromBytes: options.blockCacheBytes === undefined ? available / 2 : Number.POSITIVE_INFINITY
  }
}
