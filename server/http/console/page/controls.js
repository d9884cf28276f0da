// Small controls and labels that the parts of the view of keys share.
import { count, element, period, size } from './shared.js'

export const types = {
  string: { name: 'String' },
  hash: { name: 'Hash', nouns: ['field', 'fields'] },
  list: { name: 'List', nouns: ['value', 'values'] },
  set: { name: 'Set', nouns: ['member', 'members'] },
  zset: { name: 'Sorted set', nouns: ['member', 'members'] },
  stream: { name: 'Stream', nouns: ['entry', 'entries'] }
}

export const badge = (type) => element('span', { className: `badge ${type}` }, types[type].name)

export function sizeText({ type, size: amount }, hasNoun = true) {
  if (amount === undefined) return '–'
  if (type === 'string') return size(amount)
  return hasNoun ? `${count(amount)} ${types[type].nouns[amount === 1 ? 0 : 1]}` : count(amount)
}

let clockOffsetMs = 0
/** Expiry follows the clock of the server. */
export const setClock = (nowMs) => {
  clockOffsetMs = nowMs - Date.now()
}
export const serverNowMs = () => Date.now() + clockOffsetMs

const leftText = (atMs) =>
  atMs <= serverNowMs() ? 'now' : `in ${period(1000 * Math.ceil((atMs - serverNowMs()) / 1000))}`

export const dateText = (atMs) => (Math.abs(atMs) > 8.64e15 ? '–' : new Date(atMs).toLocaleString('sv'))

export const exactTimeText = (atMs) =>
  Math.abs(atMs) > 8.64e15
    ? `${atMs} ms since 1970`
    : new Date(atMs).toLocaleString('sv', { dateStyle: 'short', timeStyle: 'long' })

export function countdown(atMs) {
  const time = element('time', { className: 'countdown', title: exactTimeText(atMs) }, leftText(atMs))
  time.dataset.at = atMs
  return time
}

export function tickCountdowns() {
  for (const time of document.querySelectorAll('.countdown')) {
    const text = leftText(Number(time.dataset.at))
    if (time.textContent !== text) time.textContent = text
  }
}

/** `id` lets the focus return to a button that was drawn again. */
export function button(text, onclick, properties = {}) {
  const made = element('button', { type: 'button', onclick, ...properties }, text)
  made.dataset.id = properties.ariaLabel ?? text
  return made
}

const icons = {
  view: 'M1.5 8s2.5-4.5 6.5-4.5S14.5 8 14.5 8s-2.5 4.5-6.5 4.5S1.5 8 1.5 8zM8 6a2 2 0 1 0 0 4 2 2 0 0 0 0-4z',
  edit: 'M2.5 13.5l.7-3.2 7.8-7.8 2.5 2.5-7.8 7.8zM9.5 4l2.5 2.5',
  remove: 'M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.6 9h6.8l.6-9M6.7 7v4M9.3 7v4',
  reload: 'M13.5 8a5.5 5.5 0 1 1-1.8-4.1M12.5 1.5v3h-3',
  done: 'M3 8.5l3.2 3.2L13 4.5'
}

export function iconButton(icon, label, onclick) {
  const [svg, path] = ['svg', 'path'].map((tag) => document.createElementNS('http://www.w3.org/2000/svg', tag))
  svg.setAttribute('viewBox', '0 0 16 16')
  svg.ariaHidden = 'true'
  path.setAttribute('d', icons[icon])
  svg.append(path)
  return button(svg, onclick, { className: `icon ${icon}`, ariaLabel: label, title: label })
}

/** Buttons of which one is pressed. `choices` has their texts by value. */
export function switcher(label, choices, chosen, onChange) {
  const buttons = Object.entries(choices).map(([value, text]) => {
    const choose = ({ currentTarget }) => {
      for (const each of buttons) each.ariaPressed = each === currentTarget
      onChange(value)
    }
    return button(text, choose, { value, ariaPressed: value === chosen })
  })
  return element('div', { className: 'switcher', role: 'group', ariaLabel: label }, ...buttons)
}

/** Replaces the children, and keeps the focus on the same button or else within the parent. */
export function redraw(parent, ...children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement : undefined
  parent.replaceChildren(...children)
  if (focused === undefined || focused === parent) return
  const same = [...parent.querySelectorAll('button:enabled')].find(({ dataset }) => dataset.id === focused.dataset.id)
  const target = focused.isConnected ? focused : (same ?? parent.closest('[tabindex]'))
  target?.focus({ preventScroll: true })
}
