// Eviction, for a server with `maxmemory`.

export { type EvictionPolicy, evictionPolicies } from '../base/eviction-policies.ts'
export { keyHash } from '../base/hash.ts'
export { evictorOf } from '../database/evictor-of.ts'
export type { Evictor } from '../eviction/evictor.ts'
export type { Usage } from '../eviction/recency.ts'
export type { EvictionBound, EvictorOptions, Victim } from '../eviction/types.ts'
