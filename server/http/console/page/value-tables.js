// The page of a value for each type: a table of its elements, and the tools above it. `detail` is that of key-detail.js.
import { bytesOf, patternOf, shown } from './bytes.js'
import { button, countdown, dateText, iconButton, switcher, types } from './controls.js'
import { tell } from './dialog.js'
import { askAdd, askAddGroup, askChange, askRemove, askStreamEdit, isWhole } from './edits.js'
import { count, element } from './shared.js'
import { valueView } from './value-view.js'

const previewFields = 6

/** Only the beginning of the base64 is decoded. */
const preview = ({ bytes, decoded }) =>
  shown(decoded === undefined ? atob(bytes.slice(0, 404)) : bytesOf(decoded.text.slice(0, 404)))

function fieldsPreview({ fields, fieldCount }) {
  const pairs = []
  for (let i = 0; i < Math.min(fields.length, 2 * previewFields); i += 2)
    pairs.push(element('span', { className: 'pair' }, preview(fields[i]), ' ', preview(fields[i + 1])))
  return element('span', {}, ...pairs, fieldCount > previewFields ? '…' : '')
}

const figure = (title, textOf, isOptional) => ({ title, className: isOptional ? 'short optional' : 'short', textOf })
const named = (title, className = '') => ({ title, className, textOf: ({ name }) => preview(name) })
const index = (title) => figure(title, (row) => count(row.index))
const value = { title: 'Value', className: '', textOf: (row) => preview(row.value) }
const id = (title) => ({ title, className: 'id', textOf: (row) => element('code', {}, row.id) })
const time = (title, msOf) => ({ title, className: 'date optional', textOf: (row) => dateText(msOf(row)) })
const pending = figure('Pending', (row) => count(row.pending))
const expiry = figure('Expires', ({ expiresAt }) => (expiresAt === undefined ? '' : countdown(expiresAt)))

const columnsOf = {
  hash: [named('Field', 'third'), value],
  list: [index('Index'), value],
  set: [named('Member')],
  zset: [index('Rank'), named('Member'), { title: 'Score', className: 'score', textOf: (row) => row.score }],
  stream: [
    id('Id'),
    time('Time', (row) => Number.parseInt(row.id, 10)),
    { title: 'Fields', className: '', textOf: fieldsPreview }
  ],
  groups: [
    named('Group'),
    figure('Consumers', (row) => count(row.consumers), true),
    pending,
    figure('Lag', ({ lag }) => (lag === undefined ? 'unknown' : count(BigInt(lag)))),
    { ...id('Last delivered'), className: 'id optional' }
  ],
  consumers: [named('Consumer'), pending, time('Last seen', (row) => row.atMs)],
  pending: [
    id('Id'),
    named('Consumer'),
    time('Last delivery', (row) => row.atMs),
    figure('Deliveries', (row) => count(BigInt(row.deliveries)), true)
  ]
}

/** Shows all of an element in a dialog. */
function showElement({ value: { type } }, row) {
  const part = (title, cell) => element('div', { className: 'part' }, element('h3', {}, title), valueView(cell))
  if (type === 'stream') {
    const parts = row.fields.flatMap((cell, i) => (i % 2 === 0 ? [] : part(preview(row.fields[i - 1]), cell)))
    const rest = row.fieldCount - parts.length
    return tell([`Entry ${row.id}`], ...parts, rest > 0 ? `The entry has ${count(rest)} more fields.` : '')
  }
  if (type === 'list') return tell([`Index ${count(row.index)}`], valueView(row.value))
  if (type !== 'hash')
    return tell([type === 'set' ? 'Member' : `Member with the score ${row.score}`], valueView(row.name))
  if (row.name.length <= 100) return tell(['Field ', preview(row.name)], valueView(row.value))
  tell(['Field'], part('Name', row.name), part('Value', row.value))
}

/** The first is also what a click on the row does, unless it changes something. */
function actionsOf(detail, row) {
  const { part } = detail.options
  const action = (edit, icon, label, ask) => detail.may(edit) && iconButton(icon, label, () => ask(detail, row, edit))
  if (part === 'groups')
    return [
      iconButton('view', 'Show the consumers', () => detail.choose({ part: 'consumers', group: row.name.bytes })),
      isWhole(row.name) && action('removeGroup', 'remove', 'Delete the group', askStreamEdit)
    ]
  if (part === 'consumers')
    return [isWhole(row.name) && action('removeConsumer', 'remove', 'Delete the consumer', askStreamEdit)]
  if (part === 'pending') return [action('acknowledge', 'done', 'Acknowledge the entry', askStreamEdit)]
  const noun = types[detail.value.type].nouns[0]
  // An edit finds its element by the name, or in a list by the value. So it needs all of that.
  const identity = row.name ?? row.value
  return [
    iconButton('view', `Show the ${noun}`, () => showElement(detail, row)),
    isWhole(identity) && isWhole(row.value) && action('change', 'edit', `Edit the ${noun}`, askChange),
    isWhole(identity) && action('remove', 'remove', `Delete the ${noun}`, askRemove)
  ]
}

export function bodyOf(detail) {
  const { value: page, options } = detail
  if (page.rows === undefined) {
    const mayEdit = detail.may('change') && isWhole(page)
    const edit = () => askChange(detail, { value: page })
    return valueView(page, detail, mayEdit ? button('Edit', edit, { className: 'primary' }) : '')
  }
  if (page.rows.length === 0) {
    const things = { pending: 'pending entries' }[options.part] ?? options.part ?? types[page.type].nouns[1]
    const none = page.next === undefined ? 'Nothing matches.' : 'Nothing matches so far.'
    return element('p', { className: 'empty' }, options.find ? none : `There are no ${things} here.`)
  }
  const hasExpiry = page.rows.some((row) => row.expiresAt !== undefined)
  const columns = [...columnsOf[options.part ?? page.type], ...(hasExpiry ? [expiry] : [])]
  const rowOf = (row) => {
    const actions = element('td', { className: 'row-actions' }, ...actionsOf(detail, row).filter(Boolean))
    const onclick = ({ target }) =>
      target.closest('button') === null && getSelection().isCollapsed && actions.querySelector('.view')?.click()
    const cells = columns.map(({ className, textOf }) => element('td', { className }, textOf(row)))
    return element('tr', { onclick }, ...cells, actions)
  }
  const heads = columns.map(({ title, className }) => element('th', { className, scope: 'col' }, title))
  const actionsHead = element('th', {
    className: page.edits?.length > 0 ? 'row-actions many' : 'row-actions',
    ariaLabel: 'Actions'
  })
  return element(
    'table',
    { className: 'elements' },
    element('thead', {}, element('tr', {}, ...heads, actionsHead)),
    element('tbody', {}, ...page.rows.map(rowOf))
  )
}

/** A form of one field. Emptying the field submits it too. */
function finder(label, properties, onSubmit) {
  const plain = { autocapitalize: 'none', autocomplete: 'off', spellcheck: false }
  const input = element('input', { ariaLabel: label, placeholder: label, ...plain, ...properties })
  input.oninput = () => input.value === '' && onSubmit('')
  const onsubmit = (event) => {
    event.preventDefault()
    onSubmit(input.value)
  }
  return element('form', { className: properties.type, onsubmit }, input)
}

const orders = {
  list: ['Head first', 'Tail first'],
  zset: ['Lowest first', 'Highest first'],
  stream: ['Oldest first', 'Newest first']
}

function streamParts(detail) {
  const { part = 'entries', group } = detail.options
  const choose = (chosen) =>
    detail.choose({ part: chosen === 'entries' ? undefined : chosen, group: undefined, find: undefined })
  const parts = switcher(
    'Part',
    { entries: 'Entries', groups: 'Groups' },
    group === undefined ? part : 'groups',
    choose
  )
  if (group === undefined) return [parts]
  const own = { consumers: 'Consumers', pending: 'Pending' }
  const name = element('span', { className: 'group' }, preview({ bytes: group }))
  return [parts, name, switcher('Part of the group', own, part, (chosen) => detail.choose({ part: chosen }))]
}

export function toolsOf(detail) {
  const { type } = detail.value
  const { part, reverse = 'false' } = detail.options
  if (type === 'string') return []
  const add = (edit, text, ask) => (detail.may(edit) ? [button(text, () => ask(detail), { className: 'primary' })] : [])
  const tools = type === 'stream' ? streamParts(detail) : []
  if (part !== undefined) return [...tools, ...(part === 'groups' ? add('addGroup', 'Add group', askAddGroup) : [])]
  const [noun] = types[type].nouns
  const find = (text) => detail.choose({ find: btoa(type === 'stream' ? bytesOf(text) : patternOf(text)) })
  tools.push(finder(type === 'stream' ? 'From id' : `Find a ${noun} or pattern`, { type: 'search' }, find))
  if (type === 'list' || type === 'zset')
    tools.push(finder('Skip', { type: 'number', min: 0, max: 2 ** 32 }, (text) => detail.choose({}, Number(text))))
  if (type in orders) {
    const options = orders[type].map((text, i) => element('option', { value: String(i === 1) }, text))
    const order = element('select', { ariaLabel: 'Order' }, ...options)
    tools.push(Object.assign(order, { value: reverse, onchange: () => detail.choose({ reverse: order.value }) }))
  }
  return [...tools, ...add('add', `Add ${noun}`, askAdd)]
}
