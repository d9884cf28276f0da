// Divides the values of a field into pieces, which have the same words or tags as the whole and take a short time each.

import type { SchemaField } from './schema.ts'

export interface Piece {
  readonly values: readonly unknown[]
  /** Whether its first value continues the last one of the piece before. */
  readonly isContinued: boolean
  /** The work of splitting it. */
  readonly units: number
}

/**
 * Separators of words at which case folding and normalization do not depend on the other side. `<`, `=` and `>` are
 * missing, because a combining mark can turn them into a character of a word.
 */
const boundary = /(?<!\\)[ -/:;?@[\]^`{-~\t\n、。，]/g
/** A value counts like this many characters. */
const valueLength = 16

/** The end of the part of a text that has at least the characters before `at`, and the start of the next part. */
function cutFrom(field: SchemaField, text: string, at: number): readonly [end: number, next: number] | undefined {
  if (field.type === 'TEXT') {
    boundary.lastIndex = at
    const end = boundary.exec(text)?.index
    return end === undefined ? undefined : [end, end]
  }
  const end = field.type === 'TAG' && field.separator.length === 1 ? text.indexOf(field.separator, at) : -1
  return end < 0 ? undefined : [end, end + 1]
}

export function* piecesOf(field: SchemaField, all: readonly unknown[], pieceLength = 4_096): Generator<Piece> {
  let values: unknown[] = []
  let length = 0
  let isContinued = false
  const take = (continues: boolean): Piece => {
    const piece = { values, isContinued, units: length >>> 4 }
    ;[values, length, isContinued] = [[], 0, continues]
    return piece
  }
  for (const value of all) {
    let start = 0
    while (typeof value === 'string' && value.length - start > pieceLength) {
      const [end, next] = cutFrom(field, value, start + pieceLength) ?? []
      if (end === undefined || next === undefined) break
      values.push(value.slice(start, end))
      length += end - start
      start = next
      yield take(true)
    }
    values.push(typeof value === 'string' ? value.slice(start) : value)
    length += valueLength + (typeof value === 'string' ? value.length - start : 0)
    if (length >= pieceLength) yield take(false)
  }
  if (values.length > 0) yield take(false)
}
