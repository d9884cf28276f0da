// A rolling deployment: a new container restores the archive while the old one takes writes, or is idle and gets them
// afterwards. The time until the old one refuses counts from the fence, or from the first write after the pause.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Redis } from 'ioredis'
import { Chain } from '../../../dist/lib/backup/archive/log/chain.js'
import { openBucket } from '../../../dist/lib/backup/buckets/bucket.js'
import { open } from '../../../dist/lib/index.js'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { serving, spawnVarve } from '../../../scripts/support/servers.mjs'
import { makeRandom } from '../../support/data.mjs'
import { limit, median } from '../../support/report.mjs'
import { isTrial, sized } from '../../support/trial.mjs'
import { configOf } from './servers.mjs'

const writers = 8
/** Longer than a restore waits for the writer. */
const idleMs = 4000

const containers = {
  async library(path, { url, options }) {
    const db = await open(path, {
      archive: { url, ...options, restoreIfMissing: true },
      events: { 'archive-error': () => {} }
    })
    return { put: (key) => db.put(key, 'x'), hasMany: (keys) => db.hasMany(keys), stop: () => db.close() }
  },
  async server(path, store) {
    const [port] = await steadyPorts(1)
    const archive = store.options === undefined ? { url: store.url } : configOf(store).archive
    const config = { server: { port }, storage: { data_dir: path }, archive: { ...archive, restore_if_missing: true } }
    writeFileSync(`${path}.yaml`, JSON.stringify(config))
    const server = await serving(spawnVarve(['-f', `${path}.yaml`]))
    const redis = new Redis(port, '127.0.0.1')
    const stop = () => {
      redis.disconnect()
      return server.end('SIGTERM')
    }
    const hasMany = async (keys) => (await redis.mget(keys)).map((value) => value !== null)
    return { put: (key) => redis.set(key, 'x'), hasMany, stop }
  }
}

/** Resolves to the time of the first refusal. */
async function writeUntilRefused(container, acknowledged) {
  const write = async (_, writer) => {
    for (let i = 0; ; i++) {
      const key = `${writer}:${i}`
      const error = await container.put(key).then(
        () => undefined,
        (error) => error
      )
      if (error !== undefined && !/over the archive/.test(error.message)) throw error
      if (error !== undefined) return Date.now()
      acknowledged.push(key)
      await sleep(1)
    }
  }
  return Math.min(...(await Promise.all(Array.from({ length: writers }, write))))
}

async function fenceMsOf({ url, options }) {
  const bucket = openBucket(url, options)
  try {
    const chain = new Chain(bucket, new AbortController().signal)
    for await (const { number } of chain.list(1)) {
      const { link } = await chain.read(number)
      if (link.kind === 'seal') return link.createdMs
    }
  } finally {
    bucket.close()
  }
}

async function deploy(start, path, store, isIdle, random) {
  mkdirSync(path)
  const acknowledged = ['first']
  const old = await start(join(path, 'old'), store)
  let next
  try {
    await old.put('first')
    let refused = isIdle ? undefined : writeUntilRefused(old, acknowledged)
    await sleep((isIdle ? idleMs : 1500) + random(1000))
    const beganMs = Date.now()
    next = await start(join(path, 'new'), store)
    const startMs = Date.now() - beganMs
    if (isIdle) await sleep(random(1000))
    const wokenMs = Date.now()
    refused ??= writeUntilRefused(old, acknowledged)
    const knowsMs = (await refused) - (isIdle ? wokenMs : await fenceMsOf(store))
    const lost = (await next.hasMany(acknowledged)).filter((has) => !has).length
    return { knowsMs, startMs, lost, acknowledged: acknowledged.length }
  } finally {
    await Promise.all([old.stop(), next?.stop()])
    rmSync(path, { recursive: true })
  }
}

export async function rolling({ directory, count = sized(5, 1), realStore }) {
  const random = makeRandom()
  const rows = []
  const file = { url: pathToFileURL(directory).href }
  for (const [storeName, store] of Object.entries(isTrial() ? { file } : { file, SeaweedFS: await realStore() }))
    for (const [kind, start] of Object.entries(containers))
      for (const load of isTrial() ? ['busy'] : ['busy', 'idle']) {
        const runs = []
        for (let run = 0; run < count; run++) {
          const own = { ...store, url: `${store.url}/rolling-${kind}-${load}-${run}` }
          runs.push(await deploy(start, join(directory, 'rolling'), own, load === 'idle', random))
        }
        const all = (field) => runs.map((run) => run[field])
        rows.push({
          name: `${kind}, ${storeName}, ${load}`,
          'knows after ms': median(all('knowsMs')),
          'worst ms': Math.max(...all('knowsMs')),
          'start of the new one ms': median(all('startMs')),
          acknowledged: median(all('acknowledged')),
          'most lost': Math.max(...all('lost'))
        })
      }
  const busy = rows.filter(({ name }) => name.endsWith('busy'))
  return { rows, limits: busy.map((row) => limit(row.name, row['most lost'], 0, 'lost writes')) }
}
