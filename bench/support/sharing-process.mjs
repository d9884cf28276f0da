// A process of processes.mjs. It answers each message with the result of the named call.

import { setTimeout as sleep } from 'node:timers/promises'
import { each, keyOf, makeRandom } from './data.mjs'

const [store, path, count] = process.argv.slice(2)
const entries = Number(count)
const value = Buffer.alloc(100, 'v')
const random = makeRandom(process.pid)
const db =
  store === 'lmdb'
    ? await (await import('./engines.mjs')).engines.lmdb(path)
    : await (await import('../../dist/lib/index.js')).open(path, { shared: true, valueEncoding: 'buffer' })

const calls = {
  fill: () => each(entries, 1024, (i) => db.put(keyOf(i), value)),
  isOwner: () => db.stats().shared.isOwner,

  async load({ width, putEvery, roundMs }) {
    const endMs = performance.now() + roundMs
    let done = 0
    const loop = async () => {
      for (let i = 1; i % 8 !== 0 || performance.now() < endMs; i++, done++) {
        const key = keyOf(random(entries))
        if (putEvery > 0 && i % putEvery === 0) await db.put(key, value)
        else if ((await db.get(key)).length !== value.length) throw new Error('A process has read a wrong value.')
      }
    }
    await Promise.all(Array.from({ length: width }, loop))
    return done
  },

  async outlive(ownerPid) {
    while (db.stats().shared.ownerPid === ownerPid) await sleep(1)
    await db.put(keyOf(0), value)
  }
}

process.on('message', async ({ call, options }) => process.send((await calls[call](options)) ?? null))
process.on('SIGTERM', () => db.close().then(() => process.exit()))
process.on('disconnect', () => process.exit())
process.send(null)
