// Keys and values in the page. They are byte strings, as atob returns them: each character is one byte.
//
// Their escaped form is a text that gives back the same bytes. It has \\ for a backslash, and \n, \r, \t or \xNN for bytes
// that are no UTF-8 and for characters that are invisible or reorder the text around them.
import { element } from './shared.js'

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
/** The joiner U+200D is a part of emoji. */
const hidden = /(?:(?!\u200d)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])+/gu
const hiddenInLines = /(?:(?!\u200d|\n|\t)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])+/gu
const notAscii = /[^ -~]+/g
const shortEscapes = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }
const marksMax = 2_000

const hexOfByte = (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')
const byteOfHex = (digits) => String.fromCharCode(Number.parseInt(digits, 16))
const escapesOf = (bytes) => bytes.replace(/./gs, (byte) => shortEscapes[byte] ?? `\\x${hexOfByte(byte)}`)

/** Undefined if the bytes are no UTF-8. With `isCut`, they may end within a character. */
export function decodeUtf8(bytes, isCut = false) {
  const array = new Uint8Array(bytes.length)
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i)
  for (let left = 0; left <= (isCut ? 3 : 0); left++) {
    try {
      return decoder.decode(array.subarray(0, array.length - left))
    } catch {}
  }
}

export function bytesOf(text) {
  const array = new TextEncoder().encode(text)
  let bytes = ''
  for (let at = 0; at < array.length; at += 8192) bytes += String.fromCharCode(...array.subarray(at, at + 8192))
  return bytes
}

/** The text, if people would call the bytes text. */
export function readableTextOf(bytes, isCut) {
  const text = decodeUtf8(bytes, isCut)
  return text === undefined || /(?![\t\n\r])\p{Cc}/u.test(text) ? undefined : text
}

/** The text, if a field of a form shows all of it and gives it back unchanged. A browser turns \r into \n. */
export function plainTextOf(bytes, hasLines) {
  const text = decodeUtf8(bytes)
  return text?.search(hasLines ? hiddenInLines : hidden) === -1 ? text : undefined
}

export function escapedOf(bytes) {
  const doubled = bytes.replaceAll('\\', '\\\\')
  return decodeUtf8(doubled)?.replace(hidden, (run) => escapesOf(bytesOf(run))) ?? doubled.replace(notAscii, escapesOf)
}

/** Any other backslash stands for itself. */
export const unescapedOf = (text) =>
  bytesOf(text).replace(/\\(x[\da-fA-F]{2}|[nrt\\])/g, (_, rest) =>
    rest.length === 3 ? byteOfHex(rest.slice(1)) : { n: '\n', r: '\r', t: '\t', '\\': '\\' }[rest]
  )

export const hexOf = (bytes) => bytes.replace(/./gs, (byte) => `${hexOfByte(byte)} `).trimEnd()

export function bytesOfHex(text) {
  const digits = text.replace(/\s/g, '')
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) throw new Error('Hex needs two digits for each byte.')
  return digits.replace(/../g, byteOfHex)
}

/** A glob pattern for the server, in which \xNN is a byte. `suffix` follows a text that has no wildcards. */
export function patternOf(text, suffix = '') {
  const pattern = bytesOf(text).replace(
    /\\(x[\da-fA-F]{2}|.|$)/gs,
    (found, rest) => `\\${/^(x..|[nrt]|)$/.test(rest) ? unescapedOf(found) : rest}`
  )
  return text === '' || /[*?[]/.test(pattern.replace(/\\./gs, '')) ? pattern : pattern + suffix
}

function marked(text, runs, bytesOfRun) {
  const nodes = []
  let at = 0
  for (const { 0: run, index } of text.matchAll(runs)) {
    if (nodes.length >= 2 * marksMax) break
    nodes.push(text.slice(at, index), element('span', { className: 'escape' }, escapesOf(bytesOfRun(run))))
    at = index + run.length
  }
  return [...nodes, text.slice(at).replace(runs, (run) => escapesOf(bytesOfRun(run)))]
}

/** The nodes that show a text, with marked escapes in the place of hidden characters. */
export const textNodes = (text, hasLines = false) => marked(text, hasLines ? hiddenInLines : hidden, bytesOf)

export function byteNodes(bytes, { hasLines = false, isCut = false } = {}) {
  const text = decodeUtf8(bytes, isCut)
  return text === undefined ? marked(bytes, notAscii, (run) => run) : textNodes(text, hasLines)
}

/** The beginning of stored bytes, on one line. Text of right-to-left scripts does not reorder what is around it. */
export function shown(bytes, bytesMax = 300) {
  if (bytes === '') return element('i', { className: 'note' }, 'empty')
  const isCut = bytes.length > bytesMax
  const nodes = byteNodes(bytes.slice(0, bytesMax), { isCut })
  return element('bdi', { className: 'stored', dir: 'ltr' }, ...nodes, isCut ? '…' : '')
}
