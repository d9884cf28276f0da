// The eviction policies, under the names that Redis gives them.

export const evictionPolicies = [
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random'
] as const

export type EvictionPolicy = (typeof evictionPolicies)[number]
