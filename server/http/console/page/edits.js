// The dialogs that change data. Each sends the call `edit` with what the page showed, so that the server can refuse it
// if that has changed meanwhile. `detail` is that of key-detail.js.
import { shown } from './bytes.js'
import { sizeText, types } from './controls.js'
import { ask } from './dialog.js'
import { bytesInput, choiceInput, pairsInput, textInput, ttlInput } from './inputs.js'
import { reloadKeys } from './key-tree.js'
import { call, count, element, newCallId } from './shared.js'

/** Whether a cell has all bytes of its value, or is missing. */
export const isWhole = (cell) =>
  cell === undefined || cell.bytes.replace(/=+$/, '').length === Math.ceil((4 * cell.length) / 3)

const readAll = (inputs) => Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, input.read()]))
const elementsOf = (inputs) => Object.values(inputs).map((input) => input.element)
const paragraph = (...content) => element('p', {}, ...content)

/**
 * Returns the function with which a dialog sends its edit. After a lost answer, the same edit keeps its id, so the server
 * does not run it twice. `reload` lets the page behind the dialog show what has changed.
 */
function editSender(reload) {
  let unanswered
  return async (fields) => {
    const text = JSON.stringify(fields)
    const callId = unanswered?.text === text ? unanswered.callId : newCallId()
    try {
      await call('edit', { ...fields, callId })
    } catch (error) {
      if (error.status === undefined) unanswered = { text, callId }
      else if (error.status >= 500 || error.status === 409) unanswered = undefined
      error.isInDoubt = /may have been saved/.test(error.message)
      if (error.status === 409 || error.isInDoubt) reload()
      if (/has changed/.test(error.message)) error.message += ' Close this dialog to see the present value.'
      throw error
    }
  }
}

function askEdit(detail, { edit, fields = {}, inputs = {}, text, after, isNeeded = () => true, ...dialog }) {
  const { space, key, value } = detail
  const send = editSender(() => detail.load(true))
  const work = async () => {
    const typed = readAll(inputs)
    if (isNeeded()) await send({ space, key: btoa(key), type: value.type, edit, ...fields, ...typed })
    return () => (after === undefined ? detail.load(true) : after(typed))
  }
  ask({ ...dialog, content: [...(text === undefined ? [] : [paragraph(...text)]), ...elementsOf(inputs)], work })
}

function elementInputs(type, { name, value, score } = {}) {
  const [nameBytes, valueBytes] = [name, value].map((cell) => atob(cell?.bytes ?? ''))
  if (type === 'hash') return { name: bytesInput('Field', nameBytes), value: bytesInput('Value', valueBytes, true) }
  if (type === 'set') return { name: bytesInput('Member', nameBytes, true) }
  if (type === 'zset')
    return { name: bytesInput('Member', nameBytes, true), score: textInput('Score', score ?? '0', { required: true }) }
  if (type === 'stream') return { pairs: pairsInput(), id: textInput('Id', '', { placeholder: 'automatic' }) }
  return { value: bytesInput('Value', valueBytes, true) }
}

const asShown = ({ name, value, score, index, id }) => ({
  oldName: name?.bytes,
  oldValue: isWhole(value) ? value?.bytes : undefined,
  oldScore: score,
  index: index?.toString(),
  id
})

export function askNewKey(space, offered, onMade) {
  const own = element('div', { className: 'parts' })
  let inputs
  const showInputs = () => {
    inputs = elementInputs(common.type.read())
    own.replaceChildren(...elementsOf(inputs))
  }
  const names = Object.fromEntries(offered.map((type) => [type, types[type].name]))
  const common = { key: bytesInput('Key'), type: choiceInput('Type', names, showInputs), ttlMs: ttlInput() }
  common.key.element.querySelector('input').required = true
  showInputs()
  const send = editSender(reloadKeys)
  const work = async () => {
    const typed = readAll({ ...common, ...inputs })
    await send({ space, edit: 'create', ...typed })
    return () => onMade(atob(typed.key))
  }
  const content = [common.key.element, common.type.element, own, common.ttlMs.element]
  ask({ title: ['New key'], content, verb: 'Create', work })
}

export function askAdd(detail) {
  const { type } = detail.value
  const end = type === 'list' && { end: choiceInput('At the', { tail: 'Tail', head: 'Head' }) }
  const inputs = { ...elementInputs(type), ...end }
  askEdit(detail, { edit: 'add', title: [`New ${types[type].nouns[0]}`], inputs, verb: 'Add' })
}

export function askChange(detail, row) {
  const { type } = detail.value
  const title = [`Edit the ${types[type].nouns?.[0] ?? 'value'}`]
  const inputs = { ...elementInputs(type, row), ...(type === 'hash' && fieldExpiryInputs(row)) }
  askEdit(detail, { edit: 'change', title, fields: asShown(row), inputs })
}

/** The input shows a rounded time, so the field keeps its exact one unless the user changes it. */
function fieldExpiryInputs({ expiresAt }) {
  const { element, read, isKept } = ttlInput(expiresAt)
  const old = String(expiresAt ?? 'never')
  return {
    ttlMs: { element, read: () => (isKept() ? undefined : read()) },
    expiresAt: { element: '', read: () => (isKept() ? old : undefined) },
    oldExpiresAt: { element: '', read: () => old }
  }
}

const deletion = { verb: 'Delete', isDangerous: true }

export function askRemove(detail, row) {
  const { type, size } = detail.value
  const isLast = size === 1 && type !== 'stream'
  const name = row.id ?? shown(atob((row.name ?? row.value).bytes))
  askEdit(detail, {
    ...deletion,
    edit: 'remove',
    title: [`Delete this ${types[type].nouns[0]}?`],
    text: [name, isLast ? ' is the last one, so the key is deleted too.' : ''],
    fields: { ...asShown(row), end: row.index > size / 2 ? 'tail' : 'head' },
    after: () => Promise.all([detail.load(true), isLast && reloadKeys()])
  })
}

export function askDeleteKey(detail, moveTo) {
  const text = [
    shown(detail.key),
    ` will be deleted with its ${sizeText(detail.value).replace('–', 'value')}. This cannot be undone.`
  ]
  askEdit(detail, { ...deletion, edit: 'delete', title: ['Delete this key?'], text, after: () => moveTo(undefined) })
}

export function askRename(detail, moveTo) {
  const inputs = { name: bytesInput('New name', detail.key) }
  const after = ({ name }) => moveTo(atob(name))
  askEdit(detail, { edit: 'rename', title: ['Rename the key'], inputs, verb: 'Rename', after })
}

export function askExpiry(detail) {
  const { expiresAt } = detail.value
  const inputs = { ttlMs: ttlInput(expiresAt) }
  const fields = { oldExpiresAt: String(expiresAt ?? 'never') }
  const text = ['The time counts from now. With an empty field, the key does not expire.']
  const isNeeded = () => !inputs.ttlMs.isKept()
  askEdit(detail, { edit: 'expire', title: ['Set the expiry'], text, fields, inputs, isNeeded })
}

export function askAddGroup(detail) {
  const id = choiceInput('It reads', { $: 'New entries only', '0-0': 'All entries' })
  askEdit(detail, { edit: 'addGroup', title: ['New group'], inputs: { group: bytesInput('Name'), id }, verb: 'Add' })
}

/** Deletes a group or a consumer, or acknowledges a pending entry. */
export function askStreamEdit(detail, row, edit) {
  const fields = { ...asShown(row), group: detail.options.group ?? row.name.bytes }
  if (edit === 'acknowledge') {
    const text = [`The group will not deliver ${row.id} again.`]
    return askEdit(detail, { ...deletion, edit, fields, title: ['Acknowledge this entry?'], text, verb: 'Acknowledge' })
  }
  const title = [edit === 'removeGroup' ? 'Delete this group?' : 'Delete this consumer?']
  const text = [shown(atob(row.name.bytes)), ` will be deleted with its pending entries (${count(row.pending)}).`]
  askEdit(detail, { ...deletion, edit, fields, title, text })
}
