// The command line. The server keeps a connection for it (../commands/sessions.ts), and formats the replies.
import { textNodes } from './bytes.js'
import { ask } from './dialog.js'
import { byId, call, element, setText } from './shared.js'

const historyMax = 200
const storedLineMax = 2_000
const transcriptMax = { items: 1_000, characters: 2 ** 20 }
const destructive = /^\W*(FLUSHALL|FLUSHDB|SHUTDOWN)\b/i
const help = 'Type a command, such as INFO or SCAN 0. ↑ and ↓ recall earlier ones, and Tab completes a name.'
const [transcript, input] = [byId('transcript'), byId('line')]

/** The last answer of the server about the connection. */
let connection = { database: 0 }
/** Counts the commands. One that was stopped no longer asks for its output. */
let runs = 0
let isRunning = false
let shownVisitor
let routeSpace
let usages
let history = []
let recalled = 0
let draft = ''
let characters = 0

export function update({ visitor }) {
  if (shownVisitor === JSON.stringify(visitor)) return
  const stored = JSON.parse(sessionStorage.getItem('history'))
  history = stored !== null && stored.user === visitor.user ? stored.lines : []
  if (history.length === 0) sessionStorage.removeItem('history')
  shownVisitor = JSON.stringify(visitor)
  recalled = history.length
  input.value = ''
  disconnect()
  clear()
}

export async function show({ space = '0' }, { visitor }) {
  const obstacle = visitor.writeObstacle && ((visitor.hasUsers && visitor.obstacle) || visitor.writeObstacle)
  setText('command-obstacle', obstacle ?? '')
  byId('terminal').hidden = obstacle !== undefined
  if (obstacle !== undefined) return
  // It follows the database of the view of keys, unless that would end something.
  if (space !== routeSpace && !isRunning && !connection.isInTransaction) {
    disconnect()
    connection.database = Number(space)
    routeSpace = space
  }
  showPrompt()
  input.focus()
  usages ??= (await call('usage').catch(() => ({}))).commands
}

const promptText = () => `db${connection.database}${connection.isInTransaction ? '(TX)' : ''}>`

function showPrompt() {
  const isWaiting = isRunning && connection.isWaiting === true
  setText('prompt', promptText())
  input.rows = Math.min(8, input.value.split('\n').length)
  byId('stop').hidden = !isWaiting
  byId('run').hidden = isWaiting
  const words = input.value.trimStart().toUpperCase().split(/\s+/, 2)
  const usage = [words.join(' '), words[0]].map((name) => usages?.find(([each]) => each === name)).find(Boolean)
  const state = connection.isListening ? 'Listening for messages.' : 'Waiting for the reply.'
  if (isWaiting) setText('usage', `${state} Escape stops it.`)
  else setText('usage', usage === undefined ? help : `${usage[0]} ${usage[1]} · ${usage[2]}`)
}

function print(className, ...content) {
  const isAtEnd = transcript.scrollHeight - transcript.scrollTop - transcript.clientHeight < 40
  for (const nodes of content) {
    const item = element('pre', { className, dir: 'ltr' }, ...nodes)
    characters += item.textContent.length
    transcript.append(item)
  }
  while (transcript.children.length > transcriptMax.items || characters > transcriptMax.characters) {
    characters -= transcript.firstChild.textContent.length
    transcript.firstChild.remove()
  }
  if (isAtEnd || className === 'sent') transcript.scrollTop = transcript.scrollHeight
}

const remark = (text) => print('remark', [text])

function printOutputs(outputs) {
  // The messages of one call are added together, because each print lays out the page.
  const texts = outputs.filter(({ text }) => text !== undefined)
  const className = texts.some(({ isError }) => isError) ? 'bad' : ''
  if (texts.length > 0) print(className, ...texts.map(({ text }) => textNodes(text, true)))
  for (const { note } of outputs) if (note !== undefined) remark(note)
}

function clear() {
  transcript.replaceChildren()
  characters = 0
}

function disconnect() {
  const { session, database } = connection
  if (session !== undefined) call('disconnect', { session }).catch(() => {})
  connection = { database }
  isRunning = false
  runs++
}

function stop() {
  if (!isRunning || connection.isWaiting !== true) return
  const { isListening } = connection
  disconnect()
  remark(`Stopped, and the connection is closed.${isListening ? '' : ' The command may still have had its effect.'}`)
  showPrompt()
  input.focus()
}

function remember(line) {
  history = [...history.filter((each) => each !== line), line].slice(-historyMax)
  recalled = history.length
  const lines = history.filter((each) => each.length <= storedLineMax)
  sessionStorage.setItem('history', JSON.stringify({ user: JSON.parse(shownVisitor).user, lines }))
}

/** Returns whether the line was sent and answered, and the connection is still open. */
async function run(line) {
  const own = ++runs
  let isAnswered = false
  const sent = () => [element('span', { className: 'note' }, `${promptText()} `), ...textNodes(line)]
  isRunning = true
  document.dispatchEvent(new Event('command'))
  print('sent', sent())
  const echo = transcript.lastChild
  try {
    for (let fields = { line }; fields !== undefined; fields = connection.isWaiting ? {} : undefined) {
      const answer = await call('command', { ...fields, session: connection.session, space: `${connection.database}` })
      if (own !== runs) return
      if (fields.line !== undefined && !answer.isSecret) remember(line)
      if (fields.line !== undefined && answer.isSecret) hideArguments(echo, line)
      if (answer.isLost) return lose(fields.line)
      isAnswered = !answer.isRefused
      if (isAnswered) connection = answer
      printOutputs(answer.outputs)
      showPrompt()
    }
  } catch (error) {
    if (own !== runs) return
    isAnswered = false
    print('bad', [error.message])
    // Only a refusal tells that the command has not run, and that the connection is as before.
    if (!(error.status < 500) || connection.isWaiting) {
      disconnect()
      remark('The connection is closed. The command may or may not have run.')
    }
  }
  isRunning = false
  showPrompt()
  return isAnswered && connection.session !== undefined
}

function hideArguments(echo, line) {
  characters -= echo.textContent.length
  echo.replaceChildren(echo.firstChild, ...textNodes(line.trim().split(/\s/)[0]), ' (arguments hidden)')
  characters += echo.textContent.length
}

/** The server has closed the connection. The line is not sent again, because it may rely on MULTI or WATCH. */
function lose(line) {
  const transaction = connection.isInTransaction ? ' Its transaction is discarded.' : ''
  disconnect()
  remark(
    `The connection was closed.${transaction}${line === undefined ? '' : ' Nothing was sent; Enter sends the command on a new one.'}`
  )
  if (line !== undefined && input.value === '') input.value = line
  showPrompt()
}

const linesOf = (text) => text.split('\n').filter((line) => line.trim() !== '')

/** Lines that were not sent return to the input, around what it has already. */
function putBack(before, after) {
  input.value = [...before, ...linesOf(input.value), ...after].join('\n')
  showPrompt()
}

/** Runs the lines of the input in turn. A later one may rely on an earlier one, so it ends at the first that was not answered. */
async function runInput(confirmed) {
  const lines = linesOf(input.value)
  const visitor = shownVisitor
  input.value = draft = ''
  recalled = history.length
  for (const [i, line] of lines.entries()) {
    if (destructive.test(line) && (i > 0 || line !== confirmed)) {
      putBack(lines.slice(i), [])
      return askToRun(line)
    }
    if (/^\s*clear\s*$/i.test(line)) clear()
    else if (!(await run(line))) {
      if (i === lines.length - 1 || visitor !== shownVisitor) return
      remark('The further lines were not sent. Enter sends them.')
      return putBack([], lines.slice(i + 1))
    }
  }
  showPrompt()
}

function askToRun(line) {
  const name = destructive.exec(line)[1].toUpperCase()
  const effect = {
    FLUSHALL: 'deletes the keys of all databases',
    FLUSHDB: `deletes all keys of database ${connection.database}`
  }
  const content = [`It ${effect[name] ?? 'stops the server'}.`]
  ask({ title: [`Run ${name}?`], content, verb: 'Run', isDangerous: true, work: () => () => runInput(line) })
}

byId('command').onsubmit = (event) => {
  event.preventDefault()
  if (!isRunning) runInput()
}

function recall(step) {
  if (recalled === history.length) draft = input.value
  recalled = Math.max(0, Math.min(history.length, recalled + step))
  input.value = history[recalled] ?? draft
}

/** Returns whether it has added something. Otherwise Tab moves the focus. */
function complete() {
  const typed = input.value.toUpperCase()
  const names = (usages ?? []).map(([name]) => `${name} `).filter((name) => typed !== '' && name.startsWith(typed))
  let [common = ''] = names
  while (!names.every((name) => name.startsWith(common))) common = common.slice(0, -1)
  if (common.length > typed.length) input.value = common
  return common.length > typed.length
}

input.oninput = showPrompt
input.onkeydown = (event) => {
  const { key, ctrlKey, shiftKey } = event
  if (key === 'Enter' && !shiftKey && !event.isComposing) byId('command').requestSubmit()
  else if (/^Arrow(Up|Down)$/.test(key) && !input.value.includes('\n')) recall(key === 'ArrowUp' ? -1 : 1)
  else if (key === 'l' && ctrlKey) clear()
  else if (key !== 'Tab' || shiftKey || !complete()) return
  event.preventDefault()
  showPrompt()
}
byId('terminal').addEventListener('keydown', ({ key }) => key === 'Escape' && stop())
byId('stop').onclick = stop
byId('clear').onclick = clear
// The keyboard can scroll it.
transcript.tabIndex = 0
addEventListener('pagehide', disconnect)
