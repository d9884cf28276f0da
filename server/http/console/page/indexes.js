// The view of the indexes of a directory: their states, and the entries of one with links to their objects.
import { escapedOf } from './bytes.js'
import { go, linkTo } from './route.js'
import { byId, call, element, fieldsOf, optionalCell, row, setChildren, setText, size } from './shared.js'
import { keysText } from './tiles.js'

let route = {}
let chosen
/** Counts the reads, so that a late answer does not replace a newer one. */
let reads = 0

function standingOf({ isComplete, isSwept, hasDuplicates }) {
  if (!isComplete)
    return [
      'Incomplete',
      'It is being built, or a program has written without declaring it. It may lack entries, and have outdated ones.'
    ]
  if (hasDuplicates)
    return ['Has duplicates', 'The index is unique, but its build has found several objects with one index key.']
  return ['Ready', isSwept ? '' : 'It still has entries of a deleted range, which the program removes.']
}

function indexRow(index, spaces) {
  const { space, name, fields, isUnique, tableBytes } = index
  const [standing] = standingOf(index)
  const href = `#indexes?${new URLSearchParams({ space, index: name })}`
  return row(
    element('a', { href, ariaCurrent: index === chosen ? 'true' : null }, name),
    spaces.find(({ id }) => id === space).name,
    optionalCell(
      fields === undefined ? 'A function of the program' : `${fields.join(', ')}${isUnique ? ' (unique)' : ''}`
    ),
    element('span', { className: standing === 'Ready' ? '' : 'bad' }, standing),
    keysText(index),
    optionalCell(tableBytes ? size(tableBytes) : '–')
  )
}

const identityOf = (index) => index && `${index.space} ${index.name} ${index.isComplete}`

function showList({ directory: { indexes }, spaces }) {
  const own = indexes.filter(({ space }) => space === route.space)
  chosen = own.find(({ name }) => name === route.index) ?? own[0] ?? indexes[0]
  setChildren(
    byId('indexes'),
    indexes.map((index) => indexRow(index, spaces))
  )
  setText(
    'indexes-note',
    chosen === undefined ? 'This directory has no indexes. A program declares them with space.index().' : ''
  )
  byId('indexes').parentElement.hidden = byId('index').hidden = chosen === undefined
  if (chosen === undefined) return
  setText('index-title', `Entries of ${chosen.name}`)
  setText('index-standing', standingOf(chosen)[1])
}

export function update(state) {
  if (byId('view-indexes').hidden) return
  const before = identityOf(chosen)
  showList(state)
  if (identityOf(chosen) !== before) read()
}

export function show(next, state) {
  route = next
  byId('index-search').elements.term.value = route.term ?? ''
  showList(state)
  read()
}

const entryRow = (space, { term, id, key, value }) =>
  row(
    element('code', {}, term),
    element(
      'a',
      { href: `#keys?${new URLSearchParams({ space, key: escapedOf(atob(id)) })}` },
      element('code', {}, key)
    ),
    value === undefined ? element('i', { className: 'note' }, 'deleted') : element('code', {}, value)
  )

async function read() {
  const own = ++reads
  if (chosen === undefined) return
  const { space, name } = chosen
  const { term = '', from } = route
  const page = await call('index', { space, name, search: term, after: from }).catch((error) => ({ error }))
  if (own !== reads) return
  const { entries = [], next, error } = page
  byId('index-entries').replaceChildren(...entries.map((entry) => entryRow(space, entry)))
  const none = term === '' ? 'The index has no entries here.' : 'Nothing matches.'
  setText('index-note', error?.message ?? (entries.length === 0 ? none : ''))
  Object.assign(byId('index-first'), { hidden: from === undefined, href: linkTo({ from: undefined }) })
  Object.assign(byId('index-next'), { hidden: next === undefined, href: linkTo({ space, index: name, from: next }) })
}

byId('index-search').onsubmit = (event) => {
  event.preventDefault()
  const before = location.hash
  go({ term: fieldsOf('index-search').term || undefined, from: undefined })
  if (location.hash === before) read()
}
