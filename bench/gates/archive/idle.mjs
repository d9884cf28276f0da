// Counts the requests that an idle library and an idle cluster of three send to one store at the same time.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from '../../../dist/lib/index.js'
import { waitFor, withNodes } from '../../support/nodes.mjs'
import { limit } from '../../support/report.mjs'
import { sized } from '../../support/trial.mjs'
import { configOf, startProxy } from './servers.mjs'

const monthSeconds = 30 * 86_400
/** The checks that follow the last upload are not those of an idle archive. */
const settlingMs = 35_000

async function startCounter(store, name) {
  const kinds = []
  const proxy = await startProxy(
    store,
    ({ method, url }) => void kinds.push(url.includes('list-type=') ? 'LIST' : method)
  )
  return { ...proxy, url: `${store.url}/idle-${name}`, name, kinds }
}

function rowOf({ name, kinds }, seconds) {
  const [LIST, GET] = ['LIST', 'GET'].map((wanted) => kinds.filter((kind) => kind === wanted).length)
  const monthly = Math.round((kinds.length * monthSeconds) / seconds)
  return { name: `idle ${name}`, seconds, LIST, GET, others: kinds.length - LIST - GET, 'a month': monthly }
}

async function count(db, nodes, counters, seconds) {
  const atLeader = async (work) => nodes.use(await nodes.leader(), work)
  const areUploaded = async () =>
    db.stats().archive.state === 'ok' &&
    /archive_state:ok\s+archive_lag_ms:0\s/.test(await atLeader((redis) => redis.info()))
  await db.put('key', 'value')
  await db.flushArchive()
  await atLeader((redis) => redis.set('key', 'value'))
  await waitFor('the uploads', areUploaded)
  await sleep(sized(settlingMs, 0))
  for (const { kinds } of counters) kinds.length = 0
  await sleep(seconds * 1000)
  const rows = counters.map((counter) => rowOf(counter, seconds))
  // An archive that has stopped would send no requests either.
  await waitFor('the state ok', areUploaded)
  return rows
}

export async function idle({ directory, seconds = sized(600, 0.1), realStore }) {
  const store = await realStore()
  const counters = [await startCounter(store, 'library'), await startCounter(store, 'cluster')]
  const [library, cluster] = counters
  const db = await open(join(directory, 'idle'), { archive: { url: library.url, ...library.options } })
  try {
    const rows = await withNodes(directory, (nodes) => count(db, nodes, counters, seconds), {
      config: configOf(cluster)
    })
    return { rows, limits: rows.map((row) => limit(row.name, row['a month'], 100_000, 'requests a month')) }
  } finally {
    await db.close()
    for (const { stop } of counters) stop()
  }
}
