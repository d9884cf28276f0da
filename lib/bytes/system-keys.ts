// Tells which kinds of keys a record puts into the system space. Those of collections have a first byte below 8, their
// *prefix*. A set of prefixes is a number with one bit for each.

import { batchHeaderBytes, endOfField, kinds } from './batch-reader.ts'
import { kindPut } from './operations.ts'

export const prefixBit = (firstByte = 0): number => (firstByte < 8 ? 1 << firstByte : 0)

/** The prefixes of the plain puts of short keys into the system space. It decodes nothing, because members call it for each entry. */
export function systemPrefixesOf(payload: Uint8Array): number {
  let prefixes = 0
  for (let at = 0, batchEnd = 0; at < payload.length;) {
    if (at >= batchEnd) {
      let bytes = 0
      for (let i = 3; i >= 0; i--) bytes = bytes * 256 + (payload[at + i] as number)
      at += batchHeaderBytes
      batchEnd = at + bytes
      continue
    }
    const kind = payload[at]
    // It skips keys whose length takes several bytes. Owner records and timers have short ones.
    const length = payload[at + 1] as number
    if (kind === kindPut && length > 1 && length < 128 && payload[at + 2] === 0) prefixes |= prefixBit(payload[at + 3])
    at = endOfField(payload, at + 1)
    if (kind === kinds.expire || kind === kinds.putExpiring || kind === kinds.typedExpiring) at += 8
    if (kind !== kinds.expire && kind !== kinds.tombstone) at = endOfField(payload, at)
  }
  return prefixes
}
