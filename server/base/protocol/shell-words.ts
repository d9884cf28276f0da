// Splits a line of `varve shell` or of the console into words, as redis-cli and inline commands do.
import { splitWords } from './inline.ts'

export type Words =
  { readonly ok: true; readonly words: readonly Buffer[] } | { readonly ok: false; readonly fault: string }

export const quoteFault = 'a quote is not closed, or no space follows it'

export function wordsOf(line: string): Words {
  const words = splitWords(Buffer.from(line))
  if (words !== undefined) return { ok: true, words }
  return { ok: false, fault: `${quoteFault}. Put JSON in single quotes, as in '{"a":"b c"}'` }
}
