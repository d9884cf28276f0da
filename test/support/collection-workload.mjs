// Operations on collections that span several keys and pages, and a model of them. Tests cut a run short, and then look
// for the number of operations after which the model has the state of the database.
import { drawsOf, randomOf } from './random.mjs'

/** About ten of these fill a page. Every twentieth has an entry of its own. */
const nameOf = (n) => `${n}`.padEnd(n % 20 === 0 ? 300 : 100, '.')
const byName = ([a], [b]) => (a < b ? -1 : 1)

/** These limit the collections that grow fastest. Each check reads them whole, and a campaign has a thousand checks. */
const [queueSize, pendingIds] = [1_000, 1_000]

/** The operations in the order in which they first come. */
const kinds = ['push', 'rank', 'take', 'move', 'cut', 'rank', 'take', 'trim', 'move', 'forget', 'push', 'drop']

/** An endless sequence of { number from 1, kind, names, score }. */
export function* operationsOf(seed) {
  const { below, oneOf } = drawsOf(randomOf(seed))
  for (let number = 1; ; number++) {
    const names = Array.from({ length: 30 + below(30) }, () => nameOf(below(500)))
    yield { number, kind: kinds[number - 1] ?? oneOf(kinds), names, score: below(50) }
  }
}

export const emptyState = {
  queue: [],
  done: [],
  board: [],
  tasks: [],
  taken: [],
  log: [],
  added: 0,
  delivered: 0,
  pending: []
}

const handlesOf = (db, prefix) => ({
  queue: db.list(`${prefix}queue`),
  done: db.list(`${prefix}done`),
  board: db.sortedSet(`${prefix}board`),
  tasks: db.hash(`${prefix}tasks`),
  taken: db.set(`${prefix}taken`),
  log: db.stream(`${prefix}log`)
})

const scored = ({ names, score }) => names.map((name, i) => [name, (score + i * 7) % 100])

/** Executes one operation, which is atomic. */
export function perform(db, prefix, operation, options) {
  const { kind, names, score, number } = operation
  const { queue, done, board, tasks } = handlesOf(db, prefix)
  if (kind === 'push') return queue.pushMany(names, options)
  if (kind === 'move') return queue.moveTo(done, options)
  if (kind === 'trim') return queue.trim(score, queueSize, options)
  if (kind === 'rank') return board.addMany(scored(operation), options)
  if (kind === 'cut') return board.deleteRange({ score: { gte: score, lt: score + 40 }, ...options })
  if (kind === 'forget') return tasks.deleteMany(names, options)
  // It leaves the subkeys to the orphan GC.
  if (kind === 'drop') return db.del(`${prefix}taken`, options)
  return db.transaction(async (transaction) => {
    const within = handlesOf(transaction, prefix)
    const values = await within.queue.shiftMany(25)
    await within.tasks.setMany(values.map((value) => [value, `${number}`]))
    await within.taken.addMany(values)
    await record(within.log, values)
  }, options)
}

/** A move that finds no element is a read, which waits for no sync (docs/internals/waits.md). */
export const countsAsWrite = ({ kind }, result) => kind !== 'move' || result !== undefined

const [logSize, readCount] = [40, 20]
const isAcknowledged = (id) => id % 4 === 0

/** The entries get the ids 1-0, 2-0 and so on. A consumer falls behind, and leaves most of its entries pending. */
async function record(log, values) {
  const group = log.group('g')
  await group.create()
  const added = Number.parseInt((await log.info()).lastId, 10)
  await Promise.all(values.map((value, i) => log.add({ value }, { id: `${added + i + 1}-0` })))
  const ids = (await group.consumer('c').read({ limit: readCount })).map(({ id }) => id)
  const old = values.flatMap((_, i) => (added + i < pendingIds ? [] : `${added + i + 1 - pendingIds}-0`))
  await group.acknowledgeMany([...old, ...ids.filter((id) => isAcknowledged(Number.parseInt(id, 10)))])
  await log.trim({ maxSize: logSize })
}

function afterRecord({ log, added, delivered, pending }, values) {
  const all = [...log, ...values.map((value, i) => [added + i + 1, value])]
  const ids = all.flatMap(([id]) => (id > delivered ? id : [])).slice(0, readCount)
  return {
    log: all.slice(-logSize),
    added: added + values.length,
    delivered: ids.at(-1) ?? delivered,
    pending: [
      ...pending.filter((id) => id > added + values.length - pendingIds),
      ...ids.filter((id) => !isAcknowledged(id))
    ]
  }
}

async function stateOfLog(log) {
  const numberOf = (id = '0') => Number.parseInt(id, 10)
  const [group] = await log.groups()
  return {
    log: (await log.toArray()).map(({ id, fields }) => [numberOf(id), fields.value]),
    added: numberOf((await log.info())?.lastId),
    delivered: numberOf(group?.lastDeliveredId),
    pending: (group === undefined ? [] : await log.group('g').pending()).map(({ id }) => numberOf(id))
  }
}

const merged = (pairs, more) => [...new Map([...pairs, ...more])].sort(byName)

/** The state after an operation. */
export function after(state, operation) {
  const { kind, names, score, number } = operation
  const { queue, done, board, tasks, taken } = state
  if (kind === 'push') return { ...state, queue: [...queue, ...names] }
  if (kind === 'move') return { ...state, queue: queue.slice(1), done: [...done, ...queue.slice(0, 1)] }
  if (kind === 'trim') return { ...state, queue: queue.slice(score, queueSize) }
  if (kind === 'rank') return { ...state, board: merged(board, scored(operation)).sort((a, b) => a[1] - b[1]) }
  if (kind === 'cut') return { ...state, board: board.filter(([, its]) => its < score || its >= score + 40) }
  if (kind === 'forget') return { ...state, tasks: tasks.filter(([name]) => !names.includes(name)) }
  if (kind === 'drop') return { ...state, taken: [] }
  const values = queue.slice(0, 25)
  const added = values.map((value) => [value, `${number}`])
  return {
    ...state,
    queue: queue.slice(25),
    tasks: merged(tasks, added),
    taken: [...new Set([...taken, ...values])].sort(),
    ...afterRecord(state, values)
  }
}

export async function stateIn(db, prefix) {
  const { queue, done, board, tasks, taken, log } = handlesOf(db, prefix)
  return {
    queue: await queue.toArray(),
    done: await done.toArray(),
    board: await board.toArray(),
    tasks: (await tasks.toArray()).sort(byName),
    taken: (await taken.toArray()).sort(),
    ...(await stateOfLog(log))
  }
}

export const isSameState = (a, b) => a.added === b.added && JSON.stringify(a) === JSON.stringify(b)

/** The highest number of operations, up to `most`, that lead from one state to the other; -1 if there is none. */
export function operationsBetween(before, found, seed, most) {
  let [state, last] = [before, isSameState(before, found) ? 0 : -1]
  for (const operation of operationsOf(seed)) {
    if (operation.number > most) break
    state = after(state, operation)
    if (isSameState(state, found)) last = operation.number
  }
  return last
}
