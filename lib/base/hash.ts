const fnvOffsetBasis = 0x811c9dc5 | 0
const fnvPrime = 0x01000193

/** The FNV-1a hash of a part of the bytes, as a signed 32-bit integer. */
export function fnv1a(bytes: Uint8Array, start: number, end: number): number {
  let hash = fnvOffsetBasis
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), fnvPrime)
  return hash
}

export const cacheBuckets = 64

/** The place of a key in a small cache. Related keys differ in their length or at their end. */
export function cacheBucketOf(key: Uint8Array): number {
  return (fnv1a(key, Math.max(0, key.length - 4), key.length) + key.length) & (cacheBuckets - 1)
}

/** The finalizer of MurmurHash3: each bit of the result depends on all bits of the number. */
export function mixed(number: number): number {
  const first = Math.imul(number ^ (number >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return second ^ (second >>> 16)
}

/** Identifies a key for eviction. Processes and cluster members send these hashes to each other. */
export const keyHash = (bytes: Uint8Array, start: number, end: number): number => mixed(fnv1a(bytes, start, end))

/** The `keyHash` of an encoded key. A string stands for its utf8 bytes. */
export function encodedKeyHash(key: string | Uint8Array): number {
  if (typeof key !== 'string') return keyHash(key, 0, key.length)
  let hash = fnvOffsetBasis
  for (let at = 0; at < key.length; at++) {
    const code = key.charCodeAt(at)
    if (code > 127) return encodedKeyHash(Buffer.from(key))
    hash = Math.imul(hash ^ code, fnvPrime)
  }
  return mixed(hash)
}
