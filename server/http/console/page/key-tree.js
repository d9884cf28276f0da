// The keys as a tree or as a flat list. Each folder is read when it opens, a page at a time.
import { escapedOf, shown, textNodes } from './bytes.js'
import { badge, countdown, sizeText } from './controls.js'
import { go } from './route.js'
import { byId, count, element } from './shared.js'
import { readInSteps } from './steps.js'

const pageItems = 100
const tree = byId('keys')
/** The fields of the call `list`. Levels of an earlier query stop reading. */
let query
let chosenKey
/** How many items each open folder shows, by its prefix. A reload restores them. */
let wanted = new Map()
/** The key and the action of each row. */
const rows = new WeakMap()

function treeRow(depth, className, key, activate, ...cells) {
  const row = element('div', { role: 'treeitem', className, tabIndex: -1, ariaLevel: depth + 1 }, ...cells)
  row.style.setProperty('--depth', Math.min(depth, 8))
  rows.set(row, { key, activate })
  return row
}

const cell = (...content) => element('span', {}, ...content)

const factsOf = (item) => [
  cell(badge(item.type)),
  cell(sizeText(item, false)),
  cell(item.expiresAt === undefined ? '' : countdown(item.expiresAt))
]

/** The items that have a prefix, and a last row that shows the progress and reads more. */
class Level {
  element = element('div', { role: 'group' })
  #query = query
  #prefix
  #depth
  #more
  #next
  #count = 0
  #examined = 0
  #isReading = false
  #isStopped = false

  constructor(prefix, depth) {
    this.#prefix = prefix
    this.#depth = depth
    this.#more = treeRow(depth, 'more', undefined, () => (this.#isReading ? this.stop() : this.read(pageItems)))
    this.element.append(this.#more)
  }

  stop() {
    this.#isStopped = true
  }

  async read(more = wanted.get(this.#prefix) ?? pageItems) {
    const goal = this.#count + Math.max(more, 1)
    const opening = []
    this.#isReading = true
    this.#isStopped = false
    this.#showMore(element('span', { className: 'note' }, 'Loading …'))
    try {
      await readInSteps('list', { ...this.#query, prefix: btoa(this.#prefix), from: this.#next }, (answer) => {
        if (this.#query !== query) return false
        opening.push(...this.#add(answer))
        this.#showMore(element('progress', { ariaLabel: 'Searching' }), this.#searched, element('b', {}, 'Stop'))
        return this.#count < goal && !this.#isStopped
      })
      this.#showEnd(this.#count < goal)
    } catch (error) {
      this.#showMore(element('span', { className: 'bad' }, error.message), element('b', {}, 'Try again'))
    }
    this.#isReading = false
    await Promise.all(opening)
  }

  get #searched() {
    return element('span', { className: 'note' }, `Searched ${count(this.#examined)} keys`)
  }

  #showMore(...content) {
    this.#more.replaceChildren(cell(...content))
  }

  #showEnd(isShort) {
    if (this.#query !== query) return
    if (this.#next !== undefined) {
      if (isShort) this.#showMore(this.#searched, element('b', {}, 'Search further'))
      else this.#showMore(element('b', {}, 'Show more'))
    } else if (this.#count === 0) {
      const isSearch = this.#query.pattern !== '' || this.#query.type !== ''
      this.#showMore(element('span', { className: 'note' }, isSearch ? 'No key matches.' : 'There are no keys.'))
    } else {
      if (this.#more === document.activeElement) focus(visibleRows()[visibleRows().indexOf(this.#more) - 1])
      this.#more.remove()
    }
    ensureTabStop()
  }

  /** Returns the reads of the folders that open by themselves. */
  #add({ items, next, examined }) {
    const isOnly = this.#count === 0 && items.length === 1 && next === undefined
    const opening = []
    const added = items.flatMap((item) => {
      if (item.folder === undefined) return this.#keyRow(item)
      const prefix = atob(item.folder)
      const { row, group, toggle } = this.#folder(prefix, item)
      if (isOnly || wanted.has(prefix) || chosenKey?.startsWith(prefix)) opening.push(toggle())
      return [row, group]
    })
    this.#more.before(...added)
    if (this.#more === document.activeElement && added.length > 0 && !this.#isStopped) focus(added[0])
    this.#next = next
    this.#count += items.length
    this.#examined += examined
    wanted.set(this.#prefix, Math.max(pageItems, this.#count))
    return opening
  }

  #keyRow(item) {
    const key = atob(item.key)
    const name =
      item.decoded === undefined
        ? shown(key.slice(this.#prefix.length))
        : element('bdi', { className: 'stored' }, ...textNodes(item.decoded.text))
    const activate = () => (key === chosenKey ? tree.dispatchEvent(new Event('reopen')) : go({ key: escapedOf(key) }))
    const row = treeRow(this.#depth, 'key', key, activate, cell(name), ...factsOf(item))
    return Object.assign(row, { ariaSelected: key === chosenKey, title: escapedOf(key.slice(0, 500)) })
  }

  #folder(prefix, { count: keys, isLowerBound }) {
    const group = element('div', { role: 'none' })
    let level
    const toggle = () => {
      level?.stop()
      level = level === undefined ? new Level(prefix, this.#depth + 1) : undefined
      row.ariaExpanded = level !== undefined
      group.replaceChildren(level?.element ?? '')
      if (level === undefined) wanted.delete(prefix)
      return level?.read()
    }
    const amount = cell(`${count(keys)}${isLowerBound ? '+' : ''} ${keys === 1 && !isLowerBound ? 'key' : 'keys'}`)
    if (isLowerBound) amount.title = 'At least this many. The console does not count all keys of a large folder.'
    const row = treeRow(
      this.#depth,
      'folder',
      undefined,
      toggle,
      cell(shown(prefix.slice(this.#prefix.length))),
      amount
    )
    row.ariaExpanded = false
    return { row, group, toggle }
  }
}

const visibleRows = () => [...tree.querySelectorAll('[role=treeitem]')]
const rowOf = (key) => visibleRows().find((row) => rows.get(row).key === key)

/** The tree is one stop of the Tab key. */
function setTabStop(row) {
  for (const each of tree.querySelectorAll('[tabindex="0"]')) each.tabIndex = -1
  if (row !== undefined) row.tabIndex = 0
}

function ensureTabStop() {
  if (tree.querySelector('[tabindex="0"]') === null)
    setTabStop(tree.querySelector('[aria-selected=true]') ?? visibleRows()[0])
}

function focus(row) {
  if (row === undefined) return
  setTabStop(row)
  row.focus()
}

export const focusTree = () => focus(tree.querySelector('[tabindex="0"]') ?? visibleRows()[0])

/** Without fields, it only empties the tree. */
export async function showKeys(fields) {
  query = fields
  wanted = new Map()
  const root = fields && new Level('', 0)
  tree.classList.toggle('flat', fields?.tree !== 'true')
  tree.replaceChildren(root?.element ?? '')
  tree.ariaBusy = true
  ensureTabStop()
  await root?.read()
  if (query !== fields) return
  tree.ariaBusy = false
  tree.querySelector('[aria-selected=true]')?.scrollIntoView({ block: 'nearest' })
}

/** Reads the same folders again. The old rows stay for a moment, so that the tree keeps its position. */
export async function reloadKeys() {
  if (query === undefined) return
  const own = { ...query }
  query = own
  const root = new Level('', 0)
  await Promise.race([root.read(), new Promise((resolve) => setTimeout(resolve, 1_000))])
  if (query !== own) return
  const { scrollTop } = tree
  const focused = visibleRows().indexOf(document.activeElement)
  tree.replaceChildren(root.element)
  Object.assign(tree, { scrollTop, ariaBusy: false })
  ensureTabStop()
  if (focused >= 0) focus(visibleRows()[focused] ?? visibleRows().at(-1))
}

export function chooseKey(key) {
  chosenKey = key
  for (const row of tree.querySelectorAll('.key')) row.ariaSelected = rows.get(row).key === key
}

/** Shows what the viewer has learnt about a key. Without a summary, the key does not exist. */
export function updateKey(key, summary) {
  const row = rowOf(key)
  const facts = summary === undefined ? [element('span', { className: 'note' }, 'gone')] : factsOf(summary)
  row?.replaceChildren(row.firstChild, ...facts)
}

tree.onclick = ({ target }) => {
  const row = target.closest('[role=treeitem]')
  if (row === null) return
  focus(row)
  rows.get(row).activate()
}

tree.onkeydown = (event) => {
  const row = event.target
  if (!rows.has(row) || event.altKey || event.ctrlKey || event.metaKey) return
  const all = visibleRows()
  const at = all.indexOf(row)
  const { activate } = rows.get(row)
  const parent = () => all.slice(0, at).findLast((each) => Number(each.ariaLevel) < Number(row.ariaLevel))
  const actions = {
    ArrowDown: () => focus(all[at + 1]),
    ArrowUp: () => focus(all[at - 1]),
    ArrowRight: () => (row.ariaExpanded === 'false' ? activate() : row.ariaExpanded && focus(all[at + 1])),
    ArrowLeft: () => (row.ariaExpanded === 'true' ? activate() : focus(parent())),
    Home: () => focus(all[0]),
    End: () => focus(all.at(-1)),
    Enter: activate,
    ' ': activate
  }
  if (actions[event.key] === undefined) return
  event.preventDefault()
  actions[event.key]()
}
