// The chosen key: its name, its facts and its actions, and below them a page of its value.
import { bytesOf, escapedOf, shown } from './bytes.js'
import { badge, button, countdown, exactTimeText, iconButton, redraw, sizeText } from './controls.js'
import { askDeleteKey, askExpiry, askRename } from './edits.js'
import { chooseKey, reloadKeys, updateKey } from './key-tree.js'
import { go, linkTo } from './route.js'
import { byId, count, element, size } from './shared.js'
import { readInSteps } from './steps.js'
import { bodyOf, toolsOf } from './value-tables.js'

const pageRows = 100
let current

/** `target` has the space and the key. Without it, the pane only says what to do. */
export function showDetail(target, visitor) {
  current = target && new Detail(target)
  if (current !== undefined) return current.load()
  const obstacle =
    visitor?.writeObstacle === undefined ? '' : element('p', { className: 'note' }, visitor.writeObstacle)
  byId('detail').replaceChildren(element('div', { className: 'empty' }, 'Choose a key to see its value.', obstacle))
}

/** Reads the value again. Its page, its options and what the user has typed into its tools stay. */
export const reloadDetail = () => current?.load(true)

class Detail {
  /** The last answer of the call `value`, with the rows of all its steps. */
  value
  /** Further fields of that call: `find`, `reverse`, `part` and `group`. */
  options = {}
  /** The format in which the user wants to see a string. */
  format
  /** The cursor of each page up to the present one, and the number of rows or bytes before it. */
  #pages = [{ from: undefined, before: 0 }]
  #loads = 0
  #toolsFor
  #head = element('div', { className: 'head' })
  #tools = element('div', { className: 'tools' })
  #pager = element('div', { className: 'pager' })
  #body = element('div', { className: 'body', tabIndex: 0, role: 'group', ariaLabel: 'Value' })

  constructor({ space, key }) {
    this.space = space
    this.key = key
    this.#drawHead()
    byId('detail').replaceChildren(this.#head, this.#tools, this.#pager, this.#body)
  }

  may(edit) {
    return this.value.edits?.includes(edit) === true
  }

  /** Shows the first page with other options, or the page at the cursor `from`. */
  choose(options, from) {
    this.options = { ...this.options, ...options }
    this.#pages = [{ from: undefined, before: 0 }, ...(from > 0 ? [{ from: String(from), before: from }] : [])]
    return this.load()
  }

  async load(keepsPosition = false) {
    const own = ++this.#loads
    const isWanted = () => current === this && own === this.#loads
    const fields = { space: this.space, key: btoa(this.key), ...this.options, from: this.#pages.at(-1).from }
    const { scrollTop } = this.#body
    let [rows, examined, isStopped] = [[], 0, false]
    const stop = button('Stop', () => (isStopped = true))
    byId('detail').ariaBusy = true
    try {
      await readInSteps('value', fields, (answer) => {
        if (!isWanted()) return false
        // The cursor and the options belong to the type that the key had.
        if (this.value !== undefined && this.value.type !== answer.type) {
          this.#forget()
          this.load()
          return false
        }
        const isNews = examined === 0 || answer.rows?.length > 0
        rows = [...rows, ...(answer.rows ?? [])]
        examined += answer.examined ?? 0
        this.value = { ...answer, rows: answer.rows && rows, examined }
        if (isNews) this.#draw()
        redraw(this.#pager, element('progress', { ariaLabel: 'Searching' }), this.#searched(), stop)
        return Boolean(fields.find) && answer.type !== 'stream' && rows.length < pageRows && !isStopped && answer.rows
      })
      if (!isWanted()) return
      if (rows.length === 0 && this.value.rows !== undefined) this.#draw(true)
      this.#drawPager()
      this.#body.scrollTop = keepsPosition ? scrollTop : 0
    } catch (error) {
      if (!isWanted()) return
      this.#fail(error)
    }
    byId('detail').ariaBusy = false
  }

  #forget() {
    this.value = this.#toolsFor = undefined
    this.options = {}
    this.#pages = [{ from: undefined, before: 0 }]
  }

  #fail(error) {
    if (error.status === 404 && /^The key /.test(error.message)) {
      this.#forget()
      updateKey(this.key, undefined)
      this.#drawHead()
      redraw(this.#tools)
    }
    redraw(this.#pager)
    redraw(this.#body, element('p', { className: 'empty', role: 'alert' }, error.message))
  }

  #draw(isComplete = false) {
    const { value, options } = this
    updateKey(this.key, value)
    this.#drawHead()
    // The tools stay while only the page changes, because the user may be typing in them.
    const toolsFor = JSON.stringify([value.type, value.edits, options.part, options.group])
    if (toolsFor !== this.#toolsFor) redraw(this.#tools, ...toolsOf(this))
    this.#toolsFor = toolsFor
    redraw(this.#body, value.rows?.length === 0 && !isComplete ? '' : bodyOf(this))
  }

  #drawHead() {
    const { key, value } = this
    const back = element('a', { className: 'back', href: linkTo({ key: undefined }) }, 'All keys')
    back.onclick = (event) => {
      event.preventDefault()
      go({ key: undefined })
    }
    const title = element(
      'h2',
      {},
      shown(value?.decodedKey === undefined ? key : bytesOf(value.decodedKey.text), 2_000)
    )
    const reload = iconButton('reload', 'Reload the value', () => this.load(true))
    if (value === undefined) return redraw(this.#head, back, title, element('div', { className: 'actions' }, reload))
    const { type, expiresAt } = value
    const expiry =
      expiresAt === undefined
        ? ['Does not expire']
        : ['Expires ', countdown(expiresAt), `, at ${exactTimeText(expiresAt)}`]
    const facts = [badge(type), element('span', {}, sizeText(value)), element('span', {}, ...expiry)]
    const moveTo = (next) => {
      go({ key: next === undefined ? undefined : escapedOf(next) })
      chooseKey(next)
      reloadKeys()
    }
    const actions = [
      this.may('expire') && button('Expiry', () => askExpiry(this)),
      this.may('rename') && button('Rename', () => askRename(this, moveTo)),
      this.may('delete') && button('Delete', () => askDeleteKey(this, moveTo), { className: 'danger' }),
      reload
    ].filter(Boolean)
    redraw(
      this.#head,
      back,
      title,
      element('div', { className: 'facts' }, ...facts),
      element('div', { className: 'actions' }, ...actions)
    )
  }

  #searched() {
    const { examined, size: total } = this.value
    const amount = total === undefined ? count(examined) : `${count(examined)} of ${count(total)}`
    return element('span', { className: 'note' }, `Searched ${amount}`)
  }

  #drawPager() {
    const { type, rows, next, bytes, offset, length, size: total } = this.value
    const { find, part } = this.options
    const { before } = this.#pages.at(-1)
    const isFirst = this.#pages.length === 1
    if (isFirst && next === undefined) return redraw(this.#pager)
    const turn = (change) => () => {
      change(this.#pages)
      this.load()
    }
    let place
    if (rows === undefined)
      place = `Bytes ${count(offset + 1)}–${count(offset + atob(bytes).length)} of ${size(length)}`
    else if (rows.length === 0) place = this.#searched()
    else
      place = `${count(before + 1)}–${count(before + rows.length)}${find || part || !total ? '' : ` of ${count(total)}`}`
    const isShort = find && type !== 'stream' && rows?.length < pageRows
    const onward = turn((pages) => pages.push({ from: next, before: before + (rows?.length ?? 0) }))
    redraw(
      this.#pager,
      element('span', { className: 'note', role: 'status' }, place),
      button(
        'Previous',
        turn((pages) => pages.pop()),
        { disabled: isFirst }
      ),
      button(isShort && next !== undefined ? 'Search further' : 'Next', onward, { disabled: next === undefined })
    )
  }
}
