// The sets of options for metamorphic programs. No answer may depend on them.
import type { OpenOptions } from '../../../../lib/index.ts'
import { layoutAt } from '../../../support/layouts.ts'

export interface OptionSet {
  readonly name: string
  readonly options: OpenOptions
  /** Jobs run step by step, in an order that depends on this seed (0: in order). If left out, they run on threads. */
  readonly stepped?: number
  /** The page cache is empty, so everything outside the block cache is read on a thread. */
  readonly isCold?: boolean
  /** The size of a block cache that is too small for the indexes and filters. */
  readonly cacheBytes?: number
}

const KiB = 1024
const tiny: OpenOptions = { memtableBytes: 16 * KiB, tableBytes: 32 * KiB, durability: 'os' }
const bytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const

const sets: readonly OptionSet[] = [
  { name: 'tiny', options: tiny },
  { name: 'defaults', options: {} },
  { name: 'tiny, stepped at random', options: tiny, stepped: 1_234_567 },
  { name: 'tiny without cache', options: { ...tiny, durability: 'interval', syncIntervalMs: 1, blockCacheBytes: 0 } },
  { name: 'tiny and cold', options: { ...tiny, blockCacheBytes: 0 }, isCold: true, cacheBytes: 0 },
  { name: 'tiny and synced', options: { ...tiny, tableBytes: 64 * KiB, durability: 'sync' } },
  { name: 'small with little memory', options: { memtableBytes: 32 * KiB, memoryBytes: 1024 * KiB } },
  { name: 'large tables', options: { ...tiny, tableBytes: 1024 * KiB, blockCacheBytes: 64 * KiB } },
  { name: 'tiny with a small cache', options: { ...tiny, blockCacheBytes: 16 * KiB }, cacheBytes: 4 * KiB },
  { name: 'tiny, in bytes', options: { ...tiny, ...bytes, blockCacheBytes: 32 * KiB } },
  { name: 'small, stepped in order', options: { ...tiny, memtableBytes: 48 * KiB }, stepped: 0 },
  { name: 'middling', options: { memtableBytes: 256 * KiB, tableBytes: 64 * KiB } },
  {
    name: 'tiny and cold, stepped at random',
    options: { ...tiny, blockCacheBytes: 16 * KiB },
    stepped: 89,
    isCold: true
  },
  { name: 'small tables', options: { memtableBytes: 1024 * KiB, tableBytes: 32 * KiB, blockCacheBytes: 0 } },
  { name: 'small, views', options: { ...tiny, memtableBytes: 24 * KiB, keyEncoding: 'view', valueEncoding: 'view' } },
  { name: 'small and synced, stepped at random', options: { ...tiny, durability: 'sync' }, stepped: 4_711 },
  {
    name: 'tiny with least memory',
    options: { ...tiny, memoryBytes: 1024 * KiB, blockCacheBytes: 8 * KiB, durability: 'interval' }
  },
  {
    name: 'small and cold, in bytes',
    options: { ...tiny, ...bytes, memtableBytes: 64 * KiB, blockCacheBytes: 0 },
    isCold: true
  },
  {
    name: 'small without cache, stepped at random',
    options: { ...tiny, memtableBytes: 32 * KiB, blockCacheBytes: 0, durability: 'interval', syncIntervalMs: 5 },
    stepped: 31,
    cacheBytes: 2 * KiB
  }
]

/** The first two sets keep the default layout. */
export const optionSets: readonly OptionSet[] = sets.map((set, i) =>
  i < 2 ? set : { ...set, options: { ...set.options, ...layoutAt(i) } }
)
