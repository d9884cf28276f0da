// The view of the indexes of a server: their states, and a query with its plan and its results. Its route has `space`,
// `index`, `query` and `from`, and `schema` for an index of FT.CREATE.
import { escapedOf } from './bytes.js'
import { go, linkTo } from './route.js'
import { byId, call, count, element, fieldsOf, row, setChildren, setText } from './shared.js'

const states = { ready: 'Ready', duplicates: 'Has duplicates', failed: 'Failed', outdated: 'Outdated' }
let route = {}
let isBuilding = false
/** Count the calls, so that a late answer does not replace a newer one. */
let [lists, runs] = [0, 0]

function fieldsText({ schema, fields, unique, hashes, vector }) {
  if (schema !== undefined) return schema.fields.map(({ name, type }) => `${name} ${type}`).join(', ')
  const notes = [unique && 'unique', hashes && 'also hashes', vector && `${vector.dimensions} dimensions`].filter(
    Boolean
  )
  return [fields].flat().join(', ') + (notes.length > 0 ? ` (${notes.join(', ')})` : '')
}

function stateCell({ state, done, total, error }) {
  if (state !== 'building')
    return element('td', { className: error === null ? '' : 'bad' }, states[state], error === null ? '' : `: ${error}`)
  const bar = element('progress', {
    ariaLabel: 'Progress of the build',
    ...(total > done && { max: total, value: done })
  })
  return element('td', {}, bar, ` Building, ${count(done)} keys done`)
}

function indexRow(index) {
  const { name } = index
  const declaration = JSON.parse(index.declaration)
  if (declaration === null) return row(name, 'A function of the program', stateCell(index))
  const { schema, vector } = declaration
  const word = /^[\w.:-]+$/.test(name) ? name : JSON.stringify(name)
  const clauses = vector ? `NEAREST ${word} [${Array(vector.dimensions).fill(1)}]` : `ORDERBY ${word}`
  const href = linkTo({ index: name, schema: schema && name, query: schema ? '*' : clauses, from: undefined })
  return row(
    element('a', { href, ariaCurrent: name === route.index ? 'true' : null }, name),
    fieldsText(declaration),
    stateCell(index)
  )
}

async function list() {
  const own = ++lists
  isBuilding = false
  const { indexes = [], error } = await call('indexes', { space: route.space }).catch((error) => ({ error }))
  if (own !== lists) return
  isBuilding = indexes.some(({ state }) => state === 'building')
  setChildren(byId('query-indexes'), indexes.map(indexRow))
  byId('query-indexes').parentElement.hidden = byId('query').parentElement.hidden = indexes.length === 0
  const none = 'This database has no indexes. Declare one with varve index create, client.index() or FT.CREATE.'
  setText('query-indexes-note', error?.message ?? (indexes.length === 0 ? none : ''))
}

function entryRow({ id, key, value }) {
  const href = `#keys?${new URLSearchParams({ space: route.space, key: escapedOf(atob(id)) })}`
  return row(element('a', { href }, element('code', {}, key)), element('code', {}, value))
}

function noteOf({ entries, total, error }) {
  if (entries?.length === 0) return 'No document matches.'
  return error?.message ?? (total === undefined ? '' : `Matching documents: ${count(total)}`)
}

async function run() {
  const own = ++runs
  const { space, schema, query: text, from } = route
  setText('query-note', 'The query is running.')
  const page =
    text === undefined ? {} : await call('query', { space, schema, text, from }).catch((error) => ({ error }))
  if (own !== runs) return
  const { plan = '', entries = [], next, error } = page
  setText('query-plan', plan)
  byId('query-entries').replaceChildren(...entries.map(entryRow))
  byId('query-entries').parentElement.hidden = entries.length === 0
  setText('query-note', noteOf(page))
  byId('query-note').classList.toggle('bad', error !== undefined)
  Object.assign(byId('query-first'), { hidden: from === undefined, href: linkTo({ from: undefined }) })
  Object.assign(byId('query-next'), { hidden: next === undefined, href: linkTo({ from: next }) })
}

export function update() {
  if (isBuilding && !byId('view-queries').hidden) list()
}

export function show(next, { spaces }) {
  route = { space: spaces[0].id, ...next }
  const { space, schema, query = '' } = route
  setChildren(
    byId('query-space'),
    spaces.map(({ id, name }) => element('option', { value: id }, name))
  )
  byId('query-space').value = space
  byId('query').elements.text.value = query
  setText('query-title', schema === undefined ? 'Query' : `Search in ${schema}`)
  const example =
    schema === undefined ? 'WHERE city = Oslo AND born >= 1900 ORDERBY born REV' : '@city:{Oslo} @born:[1900 +inf]'
  setText('query-example', `For example: ${example}`)
  list()
  run()
}

byId('query-space').onchange = ({ target }) =>
  go({ space: target.value, index: undefined, schema: undefined, query: undefined, from: undefined })

byId('query').onsubmit = (event) => {
  event.preventDefault()
  const before = location.hash
  go({ query: fieldsOf('query').text, from: undefined })
  if (location.hash === before) run()
}
