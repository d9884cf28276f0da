// The types in which a repair reports lost data.

import type native from '#native'

/** A key and the id of its space. The default space has the id 1, and the system space the id 0. */
export interface KeyBound {
  readonly space: number
  readonly key: Buffer
}

/** A range of lost keys, including both bounds. Unknown bounds are left out. */
export interface LostKeys {
  /**
   * 'keys': entries of the range may be missing or have an older value. 'deletions': entries that a range deletion
   * removed may be visible again.
   */
  readonly kind: 'keys' | 'deletions'
  readonly first?: KeyBound
  readonly last?: KeyBound
  /** The position and size of the unreadable part of the file. */
  readonly offset: number
  readonly bytes: number
}

/** Lost writes in the log. Their keys are unknown; only their sequences are known. */
export interface LostWrites {
  readonly kind: 'writes'
  /** The position of the damage in the file. */
  readonly offset: number
  readonly sequenceFirst: number
  /** Left out if everything up to the end of the log is lost. */
  readonly sequenceLast?: number
}

/** Data that a repair could not save. */
export type Lost = LostKeys | LostWrites

/** A damaged file, and the data in it that a repair could not save. */
export interface DamagedFile {
  readonly name: string
  /** A description of the damage. */
  readonly error: string
  readonly lost: readonly Lost[]
  /** Only for tables: the number of unreadable entries, if it is known. Old versions of a key count as entries, too. */
  readonly entriesLost?: number
}

/**
 * Splits a stored key into the id of its space (a varint) and the user's bytes.
 * @internal
 */
function keyBoundOf(stored: Buffer): KeyBound {
  let space = 0
  let at = 0
  for (let factor = 1; at < stored.length && at < 8; factor *= 128) {
    const byte = stored[at++] ?? 0
    space += (byte & 0x7f) * factor
    if (byte < 0x80) break
  }
  return { space, key: stored.subarray(at) }
}

/**
 * Converts an unreadable span of a table. Unknown bounds are replaced by the bounds of the table.
 * @internal
 */
export function lostKeysOf(
  { offset, bytes, first, last, isRanges }: native.LostSpan,
  within: { readonly keyFirst: Buffer; readonly keyLast: Buffer } | undefined
): LostKeys {
  const from = first ?? within?.keyFirst
  const to = last ?? within?.keyLast
  return {
    kind: isRanges ? 'deletions' : 'keys',
    ...(from === undefined ? {} : { first: keyBoundOf(from) }),
    ...(to === undefined ? {} : { last: keyBoundOf(to) }),
    offset,
    bytes
  }
}

/** @internal */
export const lostWritesOf = ({ offset, sequenceFirst, sequenceLast }: native.LostRecords): LostWrites => ({
  kind: 'writes',
  offset,
  sequenceFirst,
  ...(sequenceLast === 0 ? {} : { sequenceLast })
})
