// The key browser. It reads only when it opens and when the user asks.
import { byId, call, element, fieldsOf, handler, setText, size } from './shared.js'

let shownFor
/** Counts the reads, so that a late answer does not replace a newer one. */
let reads = 0

export function showKeys({ visitor: { user, role } }) {
  if (shownFor === `${user} ${role}`) return
  shownFor = `${user} ${role}`
  reads++
  showList([], role === 'none' ? 'Log in as a user that may read keys.' : '')
  byId('browser').hidden = role === 'none'
  if (role !== 'none') search()
}

function showList(items, note) {
  byId('keys').replaceChildren(...items)
  setText('keys-note', note)
  setText('value-note', items.length === 0 ? '' : 'Choose a key to see its value.')
  setText('value', '')
}

async function list(query) {
  const read = ++reads
  const { keys, isFull } = await call('keys', query)
  if (read !== reads) return
  const isFirst = query.after === undefined
  showList(
    keys.map((key) => itemOf(key, query.database)),
    keys.length > 0 ? '' : `There are no ${isFirst ? 'such' : 'more'} keys.`
  )
  if (!isFirst && !isFull) byId('keys').querySelector('button')?.focus()
  byId('next').hidden = !isFull
  byId('next').onclick = handler(() => list({ ...query, after: keys.at(-1).id }))
}

const nouns = { hash: ['field', 'fields'], list: ['value', 'values'], stream: ['entry', 'entries'] }
const summaryOf = ({ type, size: count }) =>
  `${type} with ${count.toLocaleString()} ${(nouns[type] ?? ['member', 'members'])[count === 1 ? 0 : 1]}`

function itemOf(key, database) {
  const { id, text } = key
  const button = element('button', { type: 'button' }, text || element('i', {}, 'the empty key'))
  if (key.type !== undefined) button.append(' ', element('i', {}, `(${summaryOf(key)})`))
  button.onclick = handler(async () => {
    const read = ++reads
    const entry = await call('entry', { id, database })
    if (read !== reads) return
    for (const each of byId('keys').querySelectorAll('button')) each.ariaCurrent = each === button ? 'true' : null
    const expiry =
      entry.expiresAt === undefined ? 'does not expire' : `expires at ${new Date(entry.expiresAt).toLocaleString()}`
    const what = entry.type === undefined ? `has ${size(entry.bytes)}` : `is a ${summaryOf(entry)}`
    setText('value-note', `The value ${what} and ${expiry}.`)
    setText('value', entry.text ?? '')
  })
  return element('li', {}, button)
}

const search = handler(() => list(fieldsOf('search')))
byId('search').onsubmit = search
