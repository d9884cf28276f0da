// The kinds of the operations in a batch (batch.ts), and operations that are encoded before they have a batch. It does
// not need the addon.

import { copyAll } from '../base/copy.ts'

export const kindPut = 1
export const kindPutExpiring = 2
export const kindTombstone = 3
export const kindRangeTombstone = 4
export const kindExpire = 5
export const kindPutTyped = 9
export const kindPutTypedExpiring = 10

export interface EncodedOperations {
  readonly encoded: Uint8Array
  readonly count: number
  /** The number of puts that a full disk refuses. */
  readonly growingPuts: number
}

/** The most that `encodeSystemWrite` adds to a key and a value. */
export const systemWriteBytes = 12
const systemSpace = 0

/** Encodes a put in the system space, or without a value a delete. Returns the position after it. */
export function encodeSystemWrite(
  bytes: Uint8Array,
  start: number,
  key: Uint8Array,
  value: Uint8Array | undefined
): number {
  bytes[start] = value === undefined ? kindTombstone : kindPut
  const spaceAt = writeVarint(bytes, start + 1, 1 + key.length)
  bytes[spaceAt] = systemSpace
  const keyEnd = copyAll(key, bytes, spaceAt + 1)
  return value === undefined ? keyEnd : copyAll(value, bytes, writeVarint(bytes, keyEnd, value.length))
}

/** Returns the position after the number. */
export function writeVarint(bytes: Uint8Array, start: number, number: number): number {
  let at = start
  let rest = number
  for (; rest > 127; rest >>>= 7) bytes[at++] = (rest & 127) | 128
  bytes[at] = rest
  return at + 1
}

export function varintBytes(value: number): number {
  return value < 128 ? 1 : value < 16_384 ? 2 : value < 2_097_152 ? 3 : value < 268_435_456 ? 4 : 5
}
