// The inputs of dialogs. Each has an `element`, and `read`, which returns a field of the call or throws why it cannot.
import { bytesOf, bytesOfHex, escapedOf, hexOf, plainTextOf, readableTextOf, unescapedOf } from './bytes.js'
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

function compactJsonOf(text) {
  const tokens = tokensOf(text)
  if (tokens === undefined) throw new Error('This is no object or array of JSON. Correct it, or choose Text.')
  return bytesOf(tokens.join(''))
}

/** `write` returns undefined for bytes that the notation would not give back as they are. */
const notations = {
  json: {
    name: 'JSON',
    write(bytes) {
      const text = plainTextOf(bytes, true)
      const tokens = tokensOf(text)
      return tokens !== undefined && tokens.join('') === text ? indented(tokens).join('') : undefined
    },
    read: compactJsonOf
  },
  text: { name: 'Text', write: plainTextOf, read: bytesOf },
  escaped: { name: 'Escaped', write: escapedOf, read: unescapedOf },
  hex: { name: 'Hex', write: hexOf, read: bytesOfHex }
}

/** Edits any bytes without loss, and reads them in base64. */
export function bytesInput(label, bytes = '', hasLines = false) {
  const input = hasLines ? element('textarea', { ...plain, dir: 'ltr' }) : element('input', { ...plain, dir: 'ltr' })
  const offered = Object.keys(notations).filter((each) => each !== 'json' || (hasLines && notations.json.write(bytes)))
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

/** Reads milliseconds, or undefined if the field is empty. */
export function ttlInput(leftMs) {
  const unitMs = Object.keys(units).findLast((ms) => leftMs >= 10 * ms) ?? '1000'
  const value = leftMs === undefined ? '' : Math.max(1, Math.round(leftMs / unitMs))
  const input = element('input', { type: 'number', min: 0, step: 'any', placeholder: 'never', value })
  const unit = select({ ariaLabel: 'Unit of the time' }, units, unitMs)
  const made = labelled('Expires in', input, unit)
  made.classList.add('ttl')
  return { element: made, read: () => (input.value === '' ? undefined : String(Math.round(input.value * unit.value))) }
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
