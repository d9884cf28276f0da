const fnvOffsetBasis = 0x811c9dc5 | 0
const fnvPrime = 0x01000193

/** The FNV-1a hash of a part of the bytes, as a signed 32-bit integer. */
export function fnv1a(bytes: Uint8Array, start: number, end: number): number {
  let hash = fnvOffsetBasis
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), fnvPrime)
  return hash
}

/** A number from 0 to below 2^30, for tables in memory. It takes four bytes at a time, which V8 runs twice as fast. */
export function tableHash(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  let hash = seed + ((end - start) << 8)
  if (end - start < 4) for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), fnvPrime)
  else {
    for (let at = start; at + 4 < end; at += 4) hash = withWord(hash, bytes, at)
    hash = withWord(hash, bytes, end - 4)
  }
  hash = Math.imul(hash, 0x85ebca6b)
  return (hash ^ (hash >>> 13)) & 0x3fffffff
}

function withWord(hash: number, bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8)
  const product = Math.imul(
    hash ^ low ^ ((bytes[at + 2] as number) << 16) ^ ((bytes[at + 3] as number) << 24),
    0x9e3779b1
  )
  return product ^ (product >>> 15)
}

export const cacheBuckets = 64

/** The place of a key in a small cache. Related keys differ in their length or at their end. */
export function cacheBucketOf(key: Uint8Array): number {
  const { length } = key
  return tableHash(key, Math.max(0, length - 4), length, length) & (cacheBuckets - 1)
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
