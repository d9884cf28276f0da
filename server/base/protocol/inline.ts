// Inline commands of Redis: a request as one line of words.
//
//   SET city "São\x20Paulo\n" 'it\'s'  →  SET, ["city", "São Paulo⏎", "it's"]
//
// White space separates words. Double quotes allow \xHH, \n, \r, \t, \b and \a, and a backslash before any other byte
// stands for that byte. Single quotes allow only \'. A closing quote ends its word.
import type { RequestLimits, Single } from './request.ts'

const doubleQuote = 0x22
const singleQuote = 0x27
const backslash = 0x5c
const escapes: Readonly<Record<string, number>> = { n: 10, r: 13, t: 9, b: 8, a: 7 }
const nameBytesMax = 128
/** A line is decoded at once. Redis' limit of 64 KiB for a line allows as many words. */
const inlineWordsMax = 2 ** 15

const isQuote = (byte: number | undefined): boolean => byte === doubleQuote || byte === singleQuote
export const isSpace = (byte: number | undefined): boolean =>
  byte === 0x20 || (byte !== undefined && byte >= 9 && byte <= 13)
const endsWord = (byte: number | undefined): boolean =>
  byte === undefined || (isSpace(byte) && byte !== 11 && byte !== 12)

export const inlineTooBig: Single = { kind: 'fatal', reason: 'Protocol error: too big inline request' }

/** Undefined for a line without words, which gets no reply. */
export function decodeInline(line: Buffer, { argumentsMax }: RequestLimits): Single | undefined {
  const wordsMax = Math.min(argumentsMax, inlineWordsMax)
  const args = splitWords(line, wordsMax + 1)
  if (args === undefined) return { kind: 'fatal', reason: 'Protocol error: unbalanced quotes in request' }
  if (args.length > wordsMax) return inlineTooBig
  const spelt = args.shift()?.toString('latin1', 0, nameBytesMax)
  if (spelt === undefined) return undefined
  const name = spelt.toUpperCase()
  // A web page could make a browser send an HTTP request with commands in its body.
  return name === 'POST' || name === 'HOST:' ? { kind: 'foreign' } : { kind: 'request', name, spelt, args }
}

/** Returns copies of the first `countMax` words; undefined if the quotes are wrong. */
export function splitWords(line: Buffer, countMax = Number.POSITIVE_INFINITY): Buffer[] | undefined {
  const output = { bytes: Buffer.allocUnsafe(line.length), end: 0 }
  const words: Buffer[] = []
  for (let at = 0; at < line.length && words.length < countMax; at++) {
    if (isSpace(line[at])) continue
    const start = output.end
    at = copyWord(line, at, output)
    if (at < 0) return undefined
    words.push(output.bytes.subarray(start, output.end))
  }
  return words
}

interface Output {
  readonly bytes: Buffer
  end: number
}

/** Returns the position after the word that begins at `start`, or -1 if its quotes are wrong. */
export function copyWord(line: Buffer, start: number, output: Output): number {
  let at = start
  while (!endsWord(line[at]) && !isQuote(line[at])) {
    output.bytes[output.end++] = line[at++] as number
  }
  if (!endsWord(line[at])) at = copyQuoted(line, at, output)
  return at < line.length && !isSpace(line[at]) ? -1 : at
}

/** Returns the position after the closing quote, or -1 if there is none. */
function copyQuoted(line: Buffer, start: number, output: Output): number {
  const quote = line[start]
  for (let at = start + 1; at < line.length; at++) {
    let byte = line[at] as number
    if (byte === quote) return at + 1
    if (byte === backslash && (quote === doubleQuote || line[at + 1] === quote)) {
      byte = line[++at] ?? backslash
      const hex = byte === 0x78 ? 16 * digitOf(line[at + 1]) + digitOf(line[at + 2]) : Number.NaN
      if (Number.isNaN(hex)) byte = escapes[String.fromCharCode(byte)] ?? byte
      else {
        byte = hex
        at += 2
      }
    }
    output.bytes[output.end++] = byte
  }
  return -1
}

const digitOf = (byte = 0): number => Number.parseInt(String.fromCharCode(byte), 16)
