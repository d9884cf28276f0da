// Tests of strings and bytes against UTF-8. Node.js replaces what does not fit by U+FFFD, in both directions.

import { isUtf8 } from 'node:buffer'

/** Whether decoding may have replaced bytes. It takes no time for a string of latin1 characters. */
export const mayBeDamaged = (text: string): boolean => text.includes('\ufffd')

/** Returns undefined if the bytes are not UTF-8. */
export function utf8Of(bytes: Buffer): string | undefined {
  const text = bytes.utf8Slice(0, bytes.length)
  return !mayBeDamaged(text) || isUtf8(bytes) ? text : undefined
}

/** The beginning of a message about bytes that are not UTF-8. `part` is 'key', 'value', 'field' or 'member'. */
export function notUtf8Text(part: string, encoding: string, bytes: Buffer): string {
  const hex = `${bytes.toString('hex', 0, shownBytesMax)}${bytes.length > shownBytesMax ? '…' : ''}`
  return `The ${part} 0x${hex} is not UTF-8 (${part}Encoding '${encoding}'). Read it with the ${part}Encoding it was written with, or with 'buffer'.`
}

const shownBytesMax = 32
