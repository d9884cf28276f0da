// Shows bytes as formatted JSON, as text or as a hex dump.
import { byteNodes, hexOf, readableTextOf, textNodes } from './bytes.js'
import { switcher } from './controls.js'
import { jsonNodes, tokensOf } from './json.js'
import { count, element, size } from './shared.js'

/** The browser lays out only the blocks that are visible. */
const blockLines = 128

function hexNodes(bytes, offset) {
  const width = matchMedia('(max-width: 44rem)').matches ? 8 : 16
  const lineAt = (at) => {
    const part = bytes.slice(at, at + width)
    const address = (offset + at).toString(16).padStart(8, '0')
    return `${address}  ${hexOf(part).padEnd(3 * width)} ${part.replace(/[^ -~]/g, '.')}\n`
  }
  const blocks = []
  for (let start = 0; start < bytes.length; start += blockLines * width) {
    let text = ''
    for (let at = start; at < Math.min(bytes.length, start + blockLines * width); at += width) text += lineAt(at)
    blocks.push(element('span', { className: 'block' }, text))
  }
  return blocks
}

/**
 * `value` has `bytes` in base64, which begin at `offset` in a value of `length` bytes. It may also have a `decoded` form,
 * and it has an `alternative` if the bytes are valid both as text and in that form. `memory.format` keeps the choice of the user.
 */
export function valueView(
  { bytes: encoded, offset, length, decoded: preferred, alternative },
  memory = {},
  ...actions
) {
  const decoded = preferred ?? alternative
  const bytes = atob(encoded)
  const isCut = bytes.length < length
  // The pages of a string end between characters.
  const endsAnywhere = isCut && offset === undefined
  const text = readableTextOf(bytes, endsAnywhere)
  const tokens = decoded !== undefined ? tokensOf(decoded.text) : isCut ? undefined : tokensOf(text)
  const structured = () => (tokens === undefined ? textNodes(decoded.text, true) : jsonNodes(tokens))
  const formats = {
    json: structured,
    text: () => byteNodes(bytes, { hasLines: true, isCut: endsAnywhere }),
    hex: () => hexNodes(bytes, offset ?? 0)
  }
  const choices = { ...((decoded ?? tokens) && { json: decoded?.encoding ?? 'JSON' }), text: 'Text', hex: 'Hex' }
  const best = (alternative === undefined ? 'json' in choices : preferred)
    ? 'json'
    : text === undefined
      ? 'hex'
      : 'text'
  const content = element('pre', { dir: 'ltr' })
  const draw = (format) => {
    content.className = `content ${format}`
    content.replaceChildren(...(length === 0 ? [element('i', { className: 'note' }, 'empty')] : formats[format]()))
  }
  const chosen = memory.format in choices ? memory.format : best
  draw(chosen)
  const choose = (format) => {
    memory.format = format
    draw(format)
  }
  const cut = `The value has ${count(length)} bytes. The console shows ${size(bytes.length)} of it here, and cannot edit it.`
  const doubt = alternative && `The bytes are valid both as ${alternative.encoding} and as text.`
  const note = element('span', { className: 'note' }, isCut ? cut : (doubt ?? ''))
  const tools = element('div', { className: 'tools' }, switcher('Format', choices, chosen, choose), note, ...actions)
  return element('div', { className: 'value' }, tools, content)
}
