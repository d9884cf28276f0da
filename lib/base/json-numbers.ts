// Reads the numbers of a JSON text that JSON.parse would round. They are replaced by marked strings before it parses.

const quoteOrNumber = /"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g

let mark: string | undefined

/** The beginning of a string that stands for a number. It is random, so that no string of a text is taken for one. */
export function numberMark(): string {
  mark ??= `${Buffer.from(crypto.getRandomValues(new Uint8Array(12))).toString('hex')}:`
  return mark
}

/** Replaces each number that `keepsText` selects by a marked string with its text. REQUIRES: the text is JSON. */
export function withMarkedNumbers(text: string, keepsText: (number: string) => boolean): string {
  const parts: string[] = []
  let copied = 0
  quoteOrNumber.lastIndex = 0
  for (let match = quoteOrNumber.exec(text); match !== null; match = quoteOrNumber.exec(text)) {
    const [token] = match
    if (token === '"') quoteOrNumber.lastIndex = stringEnd(text, match.index)
    else if (keepsText(token)) {
      parts.push(text.slice(copied, match.index), `"${numberMark()}${token}"`)
      copied = match.index + token.length
    }
  }
  return copied === 0 ? text : parts.join('') + text.slice(copied)
}

/** Returns the position behind the string that begins at `from`. Regular expressions overflow on long strings. */
export function stringEnd(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let backslashes = 0
    while (text[at - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return at + 1
  }
  return text.length
}

/** Whether a float is so large that several integers are rounded to it. */
export const isLong = (value: unknown): value is number =>
  typeof value === 'number' && Math.abs(value) >= 2 ** 53 && Number.isFinite(value)

/** Whether a text is a *long integer*: one that is written in digits, and whose float is long. */
export const isLongInteger = (text: string): boolean =>
  text.length > 15 && /^[-+]?\d+$/.test(text) && isLong(Number(text))

/** Parses a text whose long integers `unmarked` can then read. REQUIRES: the text is JSON. */
export const parseMarked = (text: string): unknown => JSON.parse(withMarkedNumbers(text, isLongInteger))

/** Returns a part of the result of `parseMarked`, with a bigint for a long integer. */
export const unmarked = <Value>(value: Value): Value | bigint =>
  typeof value === 'string' && value.startsWith(numberMark()) ? BigInt(value.slice(numberMark().length)) : value

/** Returns the integer that JSON.stringify writes for a long float. It may differ from the exact value of the float. */
export function writtenIntegerOf(long: number): bigint {
  const [digits = '', exponent] = long.toExponential().split('e')
  const decimals = digits.split('.')[1]?.length ?? 0
  return BigInt(digits.replace('.', '')) * 10n ** BigInt(Number(exponent) - decimals)
}
