// The view of keys: the search and the filters above the tree, and the chosen key beside it. Its route has `space`,
// `search`, `type`, `layout` and `key`, the last in the escaped form of bytes.js.
import { escapedOf, patternOf, unescapedOf } from './bytes.js'
import { iconButton, switcher, tickCountdowns } from './controls.js'
import { closeDialog } from './dialog.js'
import { askNewKey } from './edits.js'
import { reloadDetail, showDetail } from './key-detail.js'
import { chooseKey, focusTree, reloadKeys, showKeys } from './key-tree.js'
import { currentRoute, go, linkTo } from './route.js'
import { byId, element, fieldsOf, setChildren, setText } from './shared.js'

const search = byId('search').elements.search
const filters = byId('filters').elements
const layouts = switcher('Layout', { tree: 'Tree', list: 'List' }, 'tree', (layout) =>
  go({ layout: layout === 'list' ? layout : undefined })
)
/** What is shown, as JSON. */
let shown = {}
/** The command line may have changed the data. */
let isStale = false

/** Data must not stay in the page when its user logs out, also in a view that is hidden. */
export function update({ visitor, spaces, shard }) {
  showShard(shard)
  if (shown.visitor !== JSON.stringify(visitor)) {
    shown = { visitor: JSON.stringify(visitor) }
    showKeys(undefined)
    showDetail(undefined)
    closeDialog()
  }
  const { value } = filters.space
  setChildren(
    filters.space,
    spaces.map(({ id, name }) => element('option', { value: id }, name))
  )
  if (filters.space.value !== value) filters.space.value = value
  if (!byId('view-keys').hidden) tickCountdowns()
}

export function show(route, { visitor, spaces }) {
  const mayRead = visitor.role !== 'none'
  const refusal = visitor.user === undefined ? visitor.writeObstacle : 'Your user may not list keys, which needs SCAN.'
  setText('keys-obstacle', mayRead ? '' : (visitor.hasUsers && visitor.obstacle) || refusal)
  byId('browser').hidden = byId('detail').hidden = !mayRead
  if (!mayRead) return
  const { space = spaces[0].id, search: text = '', type = '', layout = 'tree' } = route
  const key = route.key === undefined ? undefined : unescapedOf(route.key)
  const query = { space, type, pattern: btoa(patternOf(text, '*')), tree: String(layout !== 'list') }
  chooseKey(key)
  byId('view-keys').classList.toggle('has-key', key !== undefined)
  if (isNew('query', query)) {
    search.value = text
    filters.space.value = space
    filters.type.value = type
    for (const each of layouts.children) each.ariaPressed = each.value === layout
    showKeys(query)
  } else if (isStale) reloadKeys()
  const hadFocus = byId('detail').contains(document.activeElement)
  if (isNew('key', [space, key]) || isStale) showDetail(key === undefined ? undefined : { space, key }, visitor)
  else reloadDetail()
  isStale = false
  // A phone shows only one of the two panes.
  if (byId('browser').offsetParent === null) byId('detail').focus()
  else if (key === undefined && hadFocus) focusTree()
  const { newKeyTypes = [] } = visitor
  byId('new-key').hidden = newKeyTypes.length === 0
  byId('new-key').onclick = () =>
    askNewKey(space, newKeyTypes, (made) => {
      shown.key = undefined
      if (made === key) showDetail({ space, key }, visitor)
      go({ key: escapedOf(made) })
      chooseKey(made)
      reloadKeys()
    })
}

/** A search finds no key of another shard, but opening that key names its shard. */
function showShard(shard) {
  const route = currentRoute()
  const parts = shard === undefined ? [] : [element('span', {}, `Only the keys of the shard ${shard.name} are shown. `)]
  if (shard !== undefined && /^[^*?[]+$/.test(route.search ?? ''))
    parts.push(element('a', { href: linkTo({ ...route, key: route.search }) }, 'Locate this key'))
  setChildren(byId('keys-shard'), parts)
}

function isNew(part, value) {
  const before = shown[part]
  shown[part] = JSON.stringify(value)
  return shown[part] !== before
}

function reload() {
  reloadKeys()
  reloadDetail()
}

byId('keys').addEventListener('reopen', reloadDetail)
byId('search').onsubmit = (event) => {
  event.preventDefault()
  const before = location.hash
  go({ search: search.value || undefined })
  if (location.hash === before) reload()
}
search.oninput = () => search.value === '' && go({ search: undefined })
filters.space.onchange = () => go({ space: fieldsOf('filters').space, key: undefined })
filters.type.onchange = () => go({ type: fieldsOf('filters').type || undefined })
byId('filters').append(layouts, iconButton('reload', 'Reload the keys', reload))

document.addEventListener('command', () => {
  isStale = true
})

addEventListener('keydown', (event) => {
  if (event.key !== '/' || byId('view-keys').hidden || event.target.closest('input, textarea, select, dialog')) return
  event.preventDefault()
  search.select()
})
