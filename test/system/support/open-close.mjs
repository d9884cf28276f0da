// Opens and closes a database repeatedly, and regularly prints the resources of the process as a line of JSON.
//
//   node --expose-gc open-close.mjs <directory> <cycles> <cycles between lines>
import { readdirSync, readFileSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from 'varve'

const [directory, cycles, between] = [process.argv[2], Number(process.argv[3]), Number(process.argv[4])]
const turn = () => new Promise(setImmediate)

function held(cycle) {
  const { rss, external, arrayBuffers, heapUsed } = process.memoryUsage()
  const resources = process.getActiveResourcesInfo().sort()
  const [descriptors, threads] = ['fd', 'task'].map((name) => readdirSync(`/proc/self/${name}`).length)
  return { cycle, descriptors, threads, resources, rss, external, arrayBuffers, heapUsed }
}

function isOfAddon(thread) {
  try {
    return readFileSync(`/proc/self/task/${thread}/comm`, 'utf8').startsWith('varve')
  } catch {
    return false // It has just ended.
  }
}

for (let cycle = 1; cycle <= cycles; cycle++) {
  const db = await open(directory, { valueEncoding: 'buffer', memtableBytes: 256 << 10, blockCacheBytes: 1 << 20 })
  const snapshot = db.snapshot()
  const iterator = db.iterator()
  const writes = []
  for (let i = 0; i < 100; i++) writes.push(db.put(`k${i}`, Buffer.alloc(5000, cycle), { sync: i === 99 }))
  await Promise.all(writes)
  await db.get('k1', { snapshot })
  await iterator.nextv(10)
  if (cycle % 5 === 0) await db.flush()
  // In every other cycle the iterator and the snapshot are left for `close()`.
  if (cycle % 2 === 0) {
    await iterator.close()
    snapshot.close()
  }
  await db.close()
  if (cycle % between > 0) continue
  // The threads wait two seconds for the next database.
  while (readdirSync('/proc/self/task').some(isOfAddon)) await sleep(50)
  for (let i = 0; i < 4; i++) {
    await turn()
    globalThis.gc()
  }
  // console.log would create a stream, which counts as a resource.
  writeSync(1, `${JSON.stringify(held(cycle))}\n`)
}
