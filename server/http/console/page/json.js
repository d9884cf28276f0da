// Formats JSON by its tokens. Parsing and printing it again would round long numbers, reorder and merge members, and
// change escapes.
import { textNodes } from './bytes.js'
import { element } from './shared.js'

const token = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g
const indentsMax = 32
const colouredMax = 20_000

/** Undefined unless the text is an object or an array. */
export function tokensOf(text = '') {
  if (!/^\s*[{[]/.test(text)) return undefined
  try {
    JSON.parse(text)
  } catch {
    return undefined
  }
  return text.match(token).map((each) => (/^[{[]/.test(each) ? each.replace(/\s/g, '') : each))
}

/** The tokens with their line breaks and indents. */
export function indented(tokens) {
  let depth = 0
  const newLine = () => `\n${'  '.repeat(Math.min(depth, indentsMax))}`
  return tokens.map((each) => {
    if (each === '{' || each === '[') depth++
    if (each === '}' || each === ']') depth--
    if (each === '{' || each === '[' || each === ',') return each + newLine()
    if (each === '}' || each === ']') return newLine() + each
    return each === ':' ? ': ' : each
  })
}

export function jsonNodes(tokens) {
  const parts = indented(tokens)
  if (parts.length > colouredMax) return textNodes(parts.join(''), true)
  return parts.map((part, i) => {
    if (/^[{}[\],:]/.test(tokens[i])) return part
    const kind = tokens[i + 1] === ':' ? 'name' : part.startsWith('"') ? 'text' : 'literal'
    return element('span', { className: `json-${kind}` }, ...textNodes(part))
  })
}
