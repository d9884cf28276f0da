/** The FNV-1a hash of a part of the bytes, as a signed 32-bit integer. */
export function fnv1a(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193)
  return hash
}

export const cacheBuckets = 64

/** The place of a key in a small cache. Related keys differ in their length or at their end. */
export function cacheBucketOf(key: Uint8Array): number {
  return (fnv1a(key, Math.max(0, key.length - 4), key.length) + key.length) & (cacheBuckets - 1)
}
