// Eviction, for a server with `maxmemory`.

export { evictorOf } from '../database/evictor-of.ts'
export type { Evictor } from '../eviction/evictor.ts'
export type { EvictionBound, EvictorOptions, Victim } from '../eviction/types.ts'
