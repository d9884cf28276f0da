// Refuses a document that does not fit the heap while it is indexed (base/heap.ts).

import { VarveError } from '../../base/errors.ts'
import { heapCosts as costs, fitsHeap as fits, fitsHeapAsText } from '../../base/heap.ts'
import { bytesOf } from '../../base/key-text.ts'
import { shownKey } from '../../bytes/explained.ts'

/** The error with which an index refuses a document that does not fit the heap. */
export class DocumentTooLarge extends VarveError {}

const [quote, backslash, comma, colon, openArray, openObject, closeArray, closeObject] = bytesOf('"\\,:[{]}')

function refuse(key: string, excess: string): never {
  throw new DocumentTooLarge(
    'VARVE_TOO_LARGE',
    `The entry ${shownKey(bytesOf(key))} has ${excess} to be indexed in the heap of this process. Divide it, or raise --max-old-space-size.`
  )
}

/** `length` is that of all terms together, if they can be long. */
export function checkTermCount(key: string, count: number, length = 0): void {
  if (!fits(count * costs.term) || !fitsHeapAsText(length)) refuse(key, 'too many index keys')
}

/** Throws if a text is too long to be split into words or tags. */
export function checkTextLength(key: string, length: number): void {
  if (!fits(length * costs.splitCharacter)) refuse(key, 'too much text')
}

export function checkJsonSize(key: string, json: Buffer): void {
  if (!fitsHeapAsText(json.length)) refuse(key, 'too much text')
  if (!fits(json.length * costs.container) && !parsedFits(json)) refuse(key, 'too many JSON values')
}

// Whether the parsed JSON fits the heap. Only the first whole value counts, because a parser stops after it.
function parsedFits(json: Buffer): boolean {
  let [bytes, depth] = [0, 0]
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] as number
    if (byte === openArray || byte === openObject) {
      bytes += costs.container
      depth++
    } else if (depth === 0 && byte > 32) return true
    else if (byte === quote) at = closingQuoteAfter(json, at)
    else if (byte === comma) bytes += costs.element
    else if (byte === colon) bytes += costs.member
    else if ((byte === closeArray || byte === closeObject) && --depth === 0) return true
    if (!fits(bytes)) return false
  }
  return true
}

function closingQuoteAfter(json: Buffer, start: number): number {
  let at = start + 1
  while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1
  return at
}
