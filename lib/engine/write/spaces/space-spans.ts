// Converts between spaces and the spans of stored keys that a compaction takes.

import { noBytes } from '../../../base/empty.ts'
import { spaceEnd, splitKey, storedKey } from '../../../bytes/codec.ts'
import { everySpace, type Span } from '../../compaction/manual.ts'

const isSame = (one: Span, other: Span): boolean => one.first.equals(other.first) && one.last.equals(other.last)

export const isEverySpace = (span: Span): boolean => isSame(span, everySpace)

export function spanOfSpace(space: number): Span {
  const first = storedKey(space, noBytes)
  return { first, last: spaceEnd(first) }
}

/** The id of the space whose keys are exactly this span; undefined if there is none. */
export function wholeSpaceOf(span: Span): number | undefined {
  const { space } = splitKey(span.first)
  return isSame(span, spanOfSpace(space)) ? space : undefined
}
