// The spaces of a directory, in the overview.
import { byId, element, optionalCell, row, setChildren, setText, size } from './shared.js'
import { keysText } from './tiles.js'

const rowsMax = 100

export function showSpaces({ spaces, directory: { indexes } }) {
  const spaceRow = ({ id, name, tableBytes, ...counted }) => {
    const own = indexes.filter(({ space }) => space === id).length
    const link = (view, text) => element('a', { href: `#${view}?${new URLSearchParams({ space: id })}` }, text)
    const bytes = optionalCell(tableBytes ? size(tableBytes) : '–')
    return row(link('keys', name), keysText(counted), bytes, own === 0 ? '–' : link('indexes', String(own)))
  }
  setChildren(byId('spaces'), spaces.slice(0, rowsMax).map(spaceRow))
  setText('spaces-note', spaces.length > rowsMax ? `The view of keys has all ${spaces.length} spaces.` : '')
}
