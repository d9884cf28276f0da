// A process of the benchmark `archive`. With `entries` it puts that many as fast as it can. Otherwise it writes
// `bytesPerStep` every 10 ms until it is killed, and reports each step.

import { setTimeout as sleep } from 'node:timers/promises'
import { open } from '../../../dist/lib/index.js'
import { each, keyOf, makeRandom, makeValues } from '../../support/data.mjs'

const { path, archive, entries, bytesPerStep } = JSON.parse(process.argv[2])
const db = await open(path, { valueEncoding: 'buffer', archive, events: { 'archive-error': () => {} } })
const random = makeRandom()
process.on('disconnect', () => process.exit())
await db.put('time', Buffer.from(String(Date.now())))
if (archive) await db.flushArchive()

if (entries === undefined) {
  const value = makeValues(random, 1000)
  for (;;) {
    const [pause, timeMs] = [sleep(10), Date.now()]
    for (let i = 0; i < bytesPerStep; i += 1000) void db.put(keyOf(random(20_000)), value())
    await db.put('time', Buffer.from(String(timeMs)))
    const { archive, log } = db.stats()
    process.send({
      ...archive,
      timeMs,
      putMs: Date.now() - timeMs,
      logBytes: log.bytes,
      rss: process.memoryUsage.rss()
    })
    await pause
  }
}

const value = makeValues(random)
let lagMs = 0
setInterval(() => {
  lagMs = Math.max(lagMs, db.stats().archive?.lagMs ?? 0)
}, 100)
const startMs = performance.now()
await each(entries, 64, () => db.put(keyOf(random(entries)), value()))
if (archive) await db.flushArchive()
process.send({ ...db.stats().archive, lagMs, rate: (entries * 1000) / (performance.now() - startMs) })
