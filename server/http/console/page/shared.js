// Shared by the parts of the page: calls of the server, changes of the document, and formats of numbers.
// Texts enter the document only as text nodes, so stored data is never read as HTML.

export const byId = (id) => document.getElementById(id)

export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties)
  made.append(...children)
  return made
}

export const row = (...cells) =>
  element('tr', {}, ...cells.map((cell) => (cell instanceof HTMLTableCellElement ? cell : element('td', {}, cell))))

/** A cell that narrow screens leave out. */
export const optionalCell = (text) => element('td', { className: 'optional' }, text)

export const timeOf = (atMs, timeStyle = 'medium') =>
  new Date(atMs).toLocaleTimeString([], { hourCycle: 'h23', timeStyle })

export const timedItem = (atMs, ...content) => element('li', {}, element('time', {}, timeOf(atMs)), ...content)

/** Leaves an equal text alone, so that it stays selected and screen readers do not repeat it. */
export function setText(id, text) {
  if (byId(id).textContent !== text) byId(id).textContent = text
}

/** Replaces only the children, or cells of rows, that differ. So an update does not take the focus from a button. */
export function setChildren(parent, children) {
  for (const [i, child] of children.entries()) {
    const old = parent.children[i]
    if (old === undefined) parent.append(child)
    else if (child.tagName === 'TR') setChildren(old, [...child.children])
    else if (!old.isEqualNode(child) && old.querySelector('button[aria-busy]') === null) old.replaceWith(child)
  }
  while (parent.children.length > children.length) parent.lastElementChild.remove()
}

/** The server runs the calls with the same `callId` only once. */
export const newCallId = () => crypto.getRandomValues(new Uint32Array(4)).join('-')

const doubts = {
  edit: 'The change may have been saved. Check the key before you repeat it.',
  action: 'The action may have run. Check that before you repeat it.'
}

/** Makes a call of ../api.ts. Rejects with a message for the user, and with a `status` if the console has answered. */
export async function call(name, fields = {}, timeoutMs = 60_000) {
  const callId = name in doubts || 'line' in fields ? newCallId() : undefined
  const lost = (text) => {
    throw new Error(name in doubts ? `${text} ${doubts[name]}` : text)
  }
  const response = await fetch(`console/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'x-varve-token': sessionStorage.getItem('token') ?? '' },
    body: JSON.stringify({ callId, ...fields }),
    // It is also sent while the page closes.
    keepalive: name === 'disconnect',
    signal: AbortSignal.timeout(timeoutMs)
  }).catch(() => lost('The server does not answer.'))
  const answer = await response.json().catch(() => undefined)
  // A proxy may report its own failure in JSON too. The console never answers with 502 or 504.
  const isOwn = response.ok || (answer?.error !== undefined && ![502, 504].includes(response.status))
  if (answer === undefined || !isOwn) lost(`The server answered with status ${response.status}. See its log.`)
  if (answer.error !== undefined) throw Object.assign(new Error(answer.error), { status: response.status })
  return answer
}

/** An event handler that runs `work`, shows the text that it returns or its error, and updates the page. */
export const handler = (work) => async (event) => {
  event?.preventDefault()
  const button = event?.submitter ?? event?.currentTarget ?? {}
  if (button.ariaBusy === 'true' || button.ariaDisabled === 'true' || event?.detail > 1) return
  button.ariaBusy = true
  const [text, isBad] = await work().then(
    (done) => [done ?? '', false],
    (error) => [error.message, true]
  )
  button.ariaBusy = null
  byId('message').classList.toggle('bad', isBad)
  setText('message', text)
  document.dispatchEvent(new Event('changed'))
}

export const fieldsOf = (id) => Object.fromEntries(new FormData(byId(id)))

export const count = (number) => number.toLocaleString('en', { maximumFractionDigits: number < 10 ? 1 : 0 })

function scaled(number, step, [unit, ...larger]) {
  return number < step || larger.length === 0 ? `${count(number)} ${unit}` : scaled(number / step, step, larger)
}

export const size = (bytes) => scaled(bytes, 1024, ['B', 'KiB', 'MiB', 'GiB', 'TiB'])
export const percent = (share) => `${share.toLocaleString('en', { maximumFractionDigits: 1 })} %`
export const latency = (micros) => scaled(micros, 1000, ['µs', 'ms', 's'])
export const period = (ms) =>
  ms < 172_800_000 ? scaled(Math.max(0, ms) / 1000, 60, ['s', 'min', 'h']) : `${count(ms / 86_400_000)} days`
