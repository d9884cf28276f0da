// The inputs of dialogs. Each has an `element`, and `read`, which returns a field of the call or throws why it cannot.
import { bytesOf, bytesOfHex, escapedOf, hexOf, plainTextOf, readableTextOf, unescapedOf } from './bytes.js'
import { exactTimeText, serverNowMs } from './controls.js'
import { indented, tokensOf } from './json.js'
import { element } from './shared.js'

const plain = { autocapitalize: 'none', autocomplete: 'off', spellcheck: false }
let inputs = 0

function labelled(label, input, ...others) {
  input.id = `input-${++inputs}`
  return element('div', { className: 'input' }, element('label', { htmlFor: input.id }, label), input, ...others)
}

function select(properties, choices, value) {
  const options = Object.entries(choices).map(([each, text]) => element('option', { value: each }, text))
  return Object.assign(element('select', properties, ...options), { value })
}

export function textInput(label, value = '', properties = {}) {
  const input = element('input', { value, ...plain, ...properties })
  return { element: labelled(label, input), read: () => input.value.trim() }
}

export function choiceInput(label, choices, onchange) {
  const input = select({ onchange }, choices, Object.keys(choices)[0])
  return { element: labelled(label, input), read: () => input.value }
}

function checkedTokensOf(text) {
  const tokens = tokensOf(text)
  if (tokens === undefined) throw new Error('This is no object or array of JSON. Correct it, or choose Text.')
  return tokens
}

/** For JSON that is stored without spaces. */
const compactJson = {
  name: 'JSON',
  write(bytes) {
    const tokens = tokensOf(plainTextOf(bytes, true))
    return tokens && indented(tokens).join('')
  },
  read: (text) => bytesOf(checkedTokensOf(text).join(''))
}

/** Other JSON keeps its spaces and its kind of line break. */
const spacedJson = (lineBreak) => ({
  name: 'JSON',
  write(bytes) {
    const lines = bytes.split(lineBreak)
    const text = lines.some((line) => line.includes('\n')) ? undefined : plainTextOf(lines.join('\n'), true)
    return tokensOf(text) && text
  },
  read: (text) => checkedTokensOf(text) && bytesOf(text.replaceAll('\n', lineBreak))
})

/** The notation that gives back these bytes, if they are JSON. */
function jsonNotationOf(bytes) {
  return [compactJson, spacedJson('\n'), spacedJson('\r\n')].find(({ write, read }) => {
    const text = write(bytes)
    return text !== undefined && read(text) === bytes
  })
}

/** `write` returns undefined for bytes that the notation would not give back as they are. */
const plainNotations = {
  text: { name: 'Text', write: plainTextOf, read: bytesOf },
  escaped: { name: 'Escaped', write: escapedOf, read: unescapedOf },
  hex: { name: 'Hex', write: hexOf, read: bytesOfHex }
}

/** Edits any bytes without loss, and reads them in base64. */
export function bytesInput(label, bytes = '', hasLines = false) {
  const input = hasLines ? element('textarea', { ...plain, dir: 'ltr' }) : element('input', { ...plain, dir: 'ltr' })
  const json = hasLines && jsonNotationOf(bytes)
  const notations = { ...(json && { json }), ...plainNotations }
  const offered = Object.keys(notations)
  const isBinary = hasLines && readableTextOf(bytes) === undefined
  let notation = isBinary ? 'hex' : offered.find((each) => notations[each].write(bytes, hasLines) !== undefined)
  input.value = notations[notation].write(bytes, hasLines)
  if (hasLines) input.rows = Math.min(18, Math.max(4, input.value.split('\n').length, input.value.length >> 6))
  const problem = element('p', { className: 'bad', role: 'alert' })
  const names = Object.fromEntries(offered.map((each) => [each, notations[each].name]))
  const chooser = select({ ariaLabel: `Notation of: ${label}` }, names, notation)
  const convert = () => {
    // Text that is no valid JSON yet stays as it is.
    if (notation === 'json' && chooser.value === 'text' && tokensOf(input.value) === undefined) return input.value
    const text = notations[chooser.value].write(notations[notation].read(input.value), hasLines)
    if (text === undefined) throw new Error(`${names[chooser.value]} cannot show these bytes without changing them.`)
    return text
  }
  chooser.onchange = () => {
    try {
      input.value = convert()
      notation = chooser.value
      problem.textContent = ''
    } catch (error) {
      chooser.value = notation
      problem.textContent = error.message
    }
  }
  return { element: labelled(label, input, chooser, problem), read: () => btoa(notations[notation].read(input.value)) }
}

const units = { 1000: 'seconds', 60000: 'minutes', 3600000: 'hours', 86400000: 'days' }

/** Reads milliseconds, or undefined if the field is empty. `isKept` tells whether it still shows the time `expiresAt`. */
export function ttlInput(expiresAt) {
  const value = expiresAt === undefined ? '' : String(Math.max(1, Math.round((expiresAt - serverNowMs()) / 1000)))
  // An input of the type number drops letters, and so would look empty.
  const input = element('input', { ...plain, inputMode: 'decimal', placeholder: 'never', value })
  const unit = select({ ariaLabel: 'Unit of the time' }, units, '1000')
  const present = expiresAt === undefined ? '' : `Without a change, it expires at ${exactTimeText(expiresAt)}.`
  const made = labelled('Expires in', input, unit, element('p', { className: 'note' }, present))
  made.classList.add('ttl')
  const read = () => {
    const text = input.value.trim()
    if (text === '') return undefined
    if (!/^\d*\.?\d+$/.test(text)) throw new Error('The time must be a number, such as 90 or 1.5, or empty for never.')
    return String(Math.round(text * unit.value))
  }
  return { element: made, read, isKept: () => input.value.trim() === value && (value === '' || unit.value === '1000') }
}

/** The fields and values of an entry of a stream. */
export function pairsInput() {
  const all = []
  const more = element('button', { type: 'button' }, 'Another field')
  const add = () => {
    const pair = [bytesInput('Field'), bytesInput('Value')]
    all.push(...pair)
    more.before(...pair.map((input) => input.element))
    return pair[0].element
  }
  const made = element('div', { className: 'pairs' }, more)
  more.onclick = () => add().querySelector('input').focus()
  add()
  const read = () => {
    const items = all.map((input) => input.read())
    // A further pair that was left empty does not count.
    return items.filter((_, i) => i < 2 || items[i] !== '' || items[i ^ 1] !== '').join(',')
  }
  return { element: made, read }
}
