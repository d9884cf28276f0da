// Uses a database that has more files than the process may open, and prints what it finds, as JSON. The limit of
// descriptors must be 64.
//
//   node few-descriptors.mjs <directory>
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { closeSync, openSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { open, repair, restore, verify } from 'varve'

const options = { memtableBytes: 64 << 10, tableBytes: 32 << 10, blockCacheBytes: 0, compression: 'none' }
const count = 100
const entriesOf = (round) => Array.from({ length: count }, (_, i) => [`key${1000 + i}`, `${round}${i} `.repeat(8000)])
const has = async (iterator, round) => (await iterator.all()).join() === entriesOf(round).join()
const causeOf = ({ code, message }) => `${code} ${/ulimit -n/.test(message)}`

if (isMainThread) console.log(JSON.stringify(await run(process.argv[2])))
else {
  const db = await open(workerData, { attach: true })
  const iterator = db.iterator()
  parentPort.postMessage('begun')
  await once(parentPort, 'message')
  parentPort.postMessage(await has(iterator, 'a'))
  await db.close()
}

async function run(directory) {
  const [path, backups, checkpoint, restored] = ['db', 'backups', 'checkpoint', 'restored'].map((name) =>
    join(directory, name)
  )
  const found = {}
  const free = 64 - (readdirSync('/proc/self/fd').length - 1)
  let db = await open(path, options)
  await db.load(entriesOf('a'))
  found.hasMoreFiles = namesIn(path, '.sst').length > 64
  found.takesHalf = Math.abs(openTables() - free / 2) <= 2
  const refusal = await open(path, { readOnly: true }).catch((error) => error)
  found.besideWriter = causeOf(refusal)
  found.neededFiles = Number(/keeps all (\d+) /.exec(refusal.message)?.[1]) > 64
  await db.close()

  db = await open(path, { ...options, historyBytes: 64 << 20, durability: 'os', limits: { openFilesMax: 8 } })
  found.takesOption = openTables() <= 8
  const worker = new Worker(new URL(import.meta.url), { workerData: path })
  await once(worker, 'message')
  const iterator = db.iterator()
  await db.checkpoint(checkpoint)
  const backup = db.backup(backups)
  for (const [key, value] of entriesOf('b')) await db.put(key, value, { sync: true })
  await Promise.all([backup, db.compact()])
  found.hasMoreLogFiles = namesIn(path, '.wal').length > 30
  found.iterator = await has(iterator, 'a')
  worker.postMessage('read')
  found.thread = (await once(worker, 'message'))[0]
  await once(worker, 'exit')
  Object.assign(found, await inShortage(db))
  await db.close()

  await restore(backups, restored)
  rmSync(join(checkpoint, namesIn(checkpoint, 'MANIFEST')[0]))
  await repair(checkpoint)
  found.verified = (await verify(path)).ok && (await verify(restored)).ok
  db = await open(checkpoint, { readOnly: true, lock: true })
  found.repaired = await has(db.iterator(), 'a')
  await db.close()
  return found
}

// The program takes every descriptor that becomes free, until the pool is empty.
async function inShortage(db) {
  const taken = []
  const takeAll = () => {
    try {
      for (;;) taken.push(openSync('/dev/null', 'r'))
    } catch {}
  }
  const found = {}
  // The removal of replaced tables can empty the pool. So it has to end first, and a read then fills the pool.
  await db.drain()
  await db.values().all()
  takeAll()
  found.firstUse = await db.transaction(() => {}).catch(causeOf)
  found.withPool = await has(db.iterator(), 'b')
  // Background work can close a file after a put was refused. The flush may then succeed, and the loop goes on.
  for (let i = 0; i < 1000 && found.flush === undefined; i++) {
    takeAll()
    const refusal = await db.put('filler', 'v'.repeat(60_000)).catch(causeOf)
    if (refusal === undefined) continue
    found.withoutPool ??= refusal
    assert.equal(refusal, found.withoutPool)
    // Nothing else keeps the process alive until the scheduler retries the flush.
    found.flush = await db.flush().catch(causeOf)
    if (found.flush === undefined) assert.equal(db.stats().memory.frozen, 0)
  }
  for (const descriptor of taken) closeSync(descriptor)
  await db.resume()
  await db.del('filler')
  found.afterShortage = await has(db.iterator(), 'b')
  return found
}

function namesIn(directory, part) {
  return readdirSync(directory).filter((name) => name.includes(part))
}

function openTables() {
  return readdirSync('/proc/self/fd').filter((name) => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`).endsWith('.sst')
    } catch {
      return false
    }
  }).length
}
