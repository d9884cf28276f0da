// Splits a line of `varve shell` or of the console into words, with the quotes and escapes of inline commands. Unlike
// there, a word may go on after a closing quote, and all white space of Unicode separates words.
import { copyQuoted, isQuote } from './inline.ts'

export type Words =
  | { readonly ok: true; readonly words: readonly Buffer[] }
  | { readonly ok: false; readonly fault: string }

export function wordsOf(line: string): Words {
  const bytes = Buffer.from(line)
  const output = { bytes: Buffer.allocUnsafe(bytes.length), end: 0 }
  /** Where each word begins in the output. It ends where the next one begins. */
  const starts: number[] = []
  let isInWord = false
  const enterWord = (): void => {
    if (!isInWord) starts.push(output.end)
    isInWord = true
  }
  for (let at = 0; at < bytes.length; ) {
    let quoteAt = at
    while (quoteAt < bytes.length && !isQuote(bytes[quoteAt])) quoteAt++
    for (const [index, plain] of bytes.toString('utf8', at, quoteAt).split(/\s+/).entries()) {
      if (index > 0) isInWord = false
      if (plain !== '') enterWord()
      output.end += output.bytes.write(plain, output.end)
    }
    if (quoteAt === bytes.length) break
    enterWord()
    at = copyQuoted(bytes, quoteAt, output)
    if (at < 0) return { ok: false, fault: `the quote ${bytes.subarray(quoteAt, quoteAt + 1)} is not closed` }
  }
  return { ok: true, words: starts.map((start, i) => output.bytes.subarray(start, starts[i + 1] ?? output.end)) }
}
