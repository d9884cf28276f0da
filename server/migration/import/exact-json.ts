// Parses JSON without rounding numbers. A number that JavaScript cannot hold, such as 12345678901234567890 or 1e400,
// keeps the text that the file has for it.
import { numberMark, withMarkedNumbers } from '../../../lib/internal/base.ts'

export interface ExactJson {
  readonly value: unknown
  /** The text under which a part of the value is stored: a string as it is, everything else as JSON. */
  readonly textOf: (part: unknown) => string
}

/** Matches texts that may have a number beyond the precision of JavaScript. Most lines have none. */
const suspicious = /\d{16}|\d\.?\d*[eE]|\d[\d.]{15}|-0/

/** Throws the SyntaxError of JSON.parse. `keepsNumbers`: all numbers keep their text, also 1.10. */
export function parseExact(text: string, keepsNumbers = false): ExactJson {
  if (!keepsNumbers && !suspicious.test(text)) return { value: JSON.parse(text) as unknown, textOf: plainText }
  // The text is parsed as it is first, so that the error of a wrong text has the right position.
  const value: unknown = JSON.parse(text)
  const marked = withMarkedNumbers(text, (number) => keepsNumbers || !isExact(number))
  return marked === text ? { value, textOf: plainText } : { value: JSON.parse(marked) as unknown, textOf: markedText }
}

const plainText = (part: unknown): string => (typeof part === 'string' ? part : JSON.stringify(part))

let markedNumber: RegExp | undefined

function markedText(part: unknown): string {
  const mark = numberMark()
  if (typeof part === 'string') return part.startsWith(mark) ? part.slice(mark.length) : part
  markedNumber ??= new RegExp(`"${mark}([^"]*)"`, 'g')
  return JSON.stringify(part).replace(markedNumber, '$1')
}

/** Whether JavaScript writes the number with the same decimal value as the text has. */
function isExact(text: string): boolean {
  return isSameDecimal(text, JSON.stringify(Number(text)))
}

function isSameDecimal(a: string, b: string): boolean {
  const one = decimalOf(a)
  const other = decimalOf(b)
  return one !== undefined && one === other
}

/** The digits without zeros at either end, with their sign and power of ten; undefined for null. */
function decimalOf(text: string): string | undefined {
  const parts = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(text)
  if (parts === null) return undefined
  const [, sign = '', whole = '', fraction = '', power = '0'] = parts
  const digits = (whole + fraction).replace(/^0+/, '')
  const short = digits.replace(/0+$/, '')
  if (short === '') return `${sign}0`
  return `${sign}${short}e${Number(power) - fraction.length + digits.length - short.length}`
}
