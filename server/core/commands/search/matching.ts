// The comparisons of words and tags that no index answers.
import type { Pattern } from './syntax.ts'

/** REQUIRES: the pattern has a star. */
export function matchesPattern(text: string, pattern: Pattern): boolean {
  const [first, last] = [pattern[0] as string, pattern.at(-1) as string]
  if (!text.startsWith(first) || !text.endsWith(last)) return false
  let end = first.length
  for (let i = 1; i < pattern.length - 1; i++) {
    const part = pattern[i] as string
    const start = text.indexOf(part, end)
    if (start < 0) return false
    end = start + part.length
  }
  return end + last.length <= text.length
}

/** Whether the Levenshtein distance is at most `edits`. The time grows with 3 to the power of `edits`. */
export function isWithinEdits(a: string, b: string, edits: number, startA = 0, startB = 0): boolean {
  if (Math.abs(a.length - startA - (b.length - startB)) > edits) return false
  let [i, j] = [startA, startB]
  for (; i < a.length && j < b.length && a[i] === b[j]; i++) j++
  if (i === a.length || j === b.length) return true
  return (
    edits > 0 &&
    (isWithinEdits(a, b, edits - 1, i + 1, j + 1) ||
      isWithinEdits(a, b, edits - 1, i + 1, j) ||
      isWithinEdits(a, b, edits - 1, i, j + 1))
  )
}

/** Words as one text, in which a phrase is a substring. */
export const phraseText = (words: readonly string[]): string => `\0${words.join('\0')}\0`
