// Keys and values as text for people.

/** The bytes as text if they are valid UTF-8, else as base64. */
export function textOrBase64(bytes: Buffer): { readonly text: string; readonly isBase64: boolean } {
  const text = bytes.toString()
  return Buffer.from(text).equals(bytes)
    ? { text, isBase64: false }
    : { text: bytes.toString('base64'), isBase64: true }
}

/** The characters that can command a terminal, break a line, or change the order in which it is shown. */
const controls = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu

/** Escapes the control characters other than line feeds and tabs as JSON does, so that a line of JSON keeps its value. */
export const withControlsEscaped = (text: string): string =>
  text.replace(controls, (character) =>
    character === '\n' || character === '\t' ? character : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  )

/** Bytes as one line of readable text: control characters and invalid UTF-8 are escaped. */
export function printable(bytes: Buffer): string {
  const { text, isBase64 } = textOrBase64(bytes)
  if (isBase64) return bytes.reduce((shown, byte) => shown + printableBytes[byte], '')
  return text.replaceAll('\\', '\\\\').replace(controls, escapeOf)
}

const printableBytes: readonly string[] = Array.from({ length: 256 }, (_, byte) =>
  byte >= 0x20 && byte < 0x7f && byte !== 0x5c ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`
)

function escapeOf(character: string): string {
  if (character === '\n') return '\\n'
  if (character === '\r') return '\\r'
  if (character === '\t') return '\\t'
  return [...Buffer.from(character)].map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('')
}

/** The shortest text that Redis reads as the same score. */
export const scoreText = (score: number): string =>
  Object.is(score, -0) ? '-0' : String(score).replace('Infinity', 'inf')

/** At most the first `bytesMax` bytes. The cut does not split a character of UTF-8. */
export function beginningOf(bytes: Buffer, bytesMax: number): Buffer {
  let end = Math.min(bytes.length, bytesMax)
  while (end > Math.max(0, bytesMax - 3) && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return bytes.subarray(0, end)
}
