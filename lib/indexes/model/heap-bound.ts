// Refuses a document that does not fit the heap while it is indexed (base/heap.ts).

import { VarveError } from '../../base/errors.ts'
import { heapCosts as costs, fitsHeap as fits, fitsHeapAsText } from '../../base/heap.ts'
import { bytesOf } from '../../base/key-text.ts'
import { unsliced, type WorkCounter } from '../../base/slices.ts'
import { atOnce, type Steps } from '../../base/source.ts'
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

/** Throws if the bytes are too long to become a string. */
export function checkTextSize(key: string, { length }: Buffer): void {
  if (!fitsHeapAsText(length)) refuse(key, 'too much text')
}

export function checkValueCount(key: string, count: number): void {
  if (!fits(count * costs.element)) refuse(key, 'too many JSON values')
}

export function checkJsonSize(key: string, json: Buffer): void {
  if (!fits(json.length * costs.container)) atOnce(checkingJsonSize(key, json, unsliced))
}

/** `checkJsonSize` in slices. */
export function* checkingJsonSize(key: string, json: Buffer, counter: WorkCounter): Steps<void> {
  checkTextSize(key, json)
  if (!fits(json.length * costs.container) && !(yield* parsedFits(json, counter))) refuse(key, 'too many JSON values')
}

// Whether the parsed JSON fits the heap. Only the first whole value counts, because a parser stops after it.
function* parsedFits(json: Buffer, counter: WorkCounter): Steps<boolean> {
  let bytes = 0
  let depth = 0
  for (let at = 0, countedAt = 0; at < json.length; at++) {
    if (at - countedAt >= 2 ** 15) {
      counter.spend((at - countedAt) >>> 7)
      countedAt = at
      if (counter.isSliceOver) yield
    }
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

export function closingQuoteAfter(json: Buffer, start: number): number {
  let at = start + 1
  while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1
  return at
}
