// The LSM tree with its flushes and compactions, and the backups.
import { byId, call, count, element, handler, period, row, setChildren, setText, size, timedItem } from './shared.js'

/** Most backups end sooner, and the button would only flicker. */
const backingUpMs = 1_000
let askedMs = -backingUpMs

/** A directory has neither the memory nor the counters of its program. */
export function showTree({ tree: { levels, memory, background, logBytes, events = [], isCompacting } }, mayAct) {
  const layers = [
    ...(memory === undefined ? [] : [{ name: 'Memory', tables: 1 + memory.frozen, bytes: memory.memtableBytes }]),
    ...levels.map((level, i) => ({ name: `L${i}`, ...level })).filter(({ tables }) => tables > 0)
  ]
  const total = layers.reduce((sum, { bytes }) => sum + bytes, 1)
  const layerRow = ({ name, tables, bytes }) => {
    const bar = element('div', { className: 'bar' })
    bar.style.width = `${Math.ceil((100 * bytes) / total)}%`
    return row(name, bar, count(tables), size(bytes))
  }
  setChildren(byId('levels'), layers.map(layerRow))
  const work = background && `Flushes: ${count(background.flushes)} · Compactions: ${count(background.compactions)} · `
  const totals = `${work ?? (layers.length === 0 ? 'All data is in the log. ' : '')}Log: ${size(logBytes)}`
  setText('tree-note', isCompacting ? `${totals} · A full compaction is running.` : totals)
  const item = ({ atMs, what, level, bytes }) =>
    timedItem(atMs, level === undefined ? what : `${what} wrote ${size(bytes)} to L${level}`)
  setChildren(byId('events'), events.map(item))
  Object.assign(byId('compact'), { hidden: !mayAct, ariaDisabled: isCompacting === true })
}

export function showBackups({ nowMs, archive, backups: { newestMs, running, last, dir, everyMs } = {} }, mayAct) {
  const noun = archive === undefined ? 'backup' : 'local backup'
  const newest =
    newestMs === undefined ? `There is no ${noun}.` : `The newest ${noun} is ${period(nowMs - newestMs)} old.`
  setText('backup-state', last?.error === undefined ? newest : `${newest} The last attempt failed: ${last.error}`)
  byId('backup-state').classList.toggle('bad', last?.error !== undefined)
  Object.assign(byId('backup-progress'), {
    hidden: running === undefined,
    max: running?.total || 1,
    value: running?.done ?? 0
  })
  const schedule = everyMs === undefined ? 'on request' : `every ${period(everyMs)}`
  setText('backup-note', dir === undefined ? '' : `Backups are written to ${dir} ${schedule}.`)
  byId('backup').hidden = !mayAct
  showBackingUp(running !== undefined || performance.now() < askedMs + backingUpMs)
}

function showBackingUp(isRunning) {
  setText('backup', isRunning ? 'Backing up' : 'Back up')
  byId('backup').ariaDisabled = isRunning
}

byId('compact').onclick = handler(async () => {
  if (confirm('Rewrite all tables of this node? Requests may be slower meanwhile.'))
    await call('action', { action: 'compact' })
})

byId('backup').onclick = handler(async () => {
  askedMs = Number.POSITIVE_INFINITY
  showBackingUp(true)
  await call('action', { action: 'backup' }).finally(() => (askedMs = performance.now()))
})
