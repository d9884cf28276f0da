// The library as a program uses it, on the runtime that runs this; the process has to end by itself. What waits for a disk, a
// thread or the event loop is what differs between runtimes.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { backups, open, restore, VarveError, verify } from 'varve'

const base = mkdtempSync(join(tmpdir(), 'varve-runtime-'))
process.on('exit', () => rmSync(base, { recursive: true, force: true }))
const main = join(base, 'main')
const keyOf = (i) => `key ${String(i).padStart(5, '0')}`
const later = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

let db = await open(main, { memtableBytes: 64 << 10, tableBytes: 64 << 10 })

const parts = {
  async 'synced writes, one at a time'() {
    for (let i = 0; i < 200; i++) await db.put(keyOf(i), `value ${i}`, { sync: true })
    assert.equal(await db.count(), 200)
  },
  async 'synced writes, many at once'() {
    for (let round = 0; round < 20; round++) {
      await Promise.all(
        Array.from({ length: 100 }, (_, i) => db.put(keyOf(round * 100 + i), 'w'.repeat(100), { sync: true }))
      )
    }
    assert.equal(await db.count(), 2_000)
  },
  async 'synced and other writes, mixed with reads'() {
    await Promise.all(
      Array.from({ length: 2_000 }, async (_, i) => {
        await db.put(keyOf(i), `value ${i}`, { sync: i % 7 === 0 })
        assert.equal(await db.get(keyOf(i)), `value ${i}`)
      })
    )
  },
  async 'a long run of reads lets timers ring'() {
    let rings = 0
    const timer = setInterval(() => rings++, 1)
    for (let i = 0; i < 100_000; i++) await db.get(keyOf(i % 2_000))
    clearInterval(timer)
    assert.ok(rings > 2, `${rings} times`)
  },
  async 'values as bytes'() {
    for (const length of [0, 10, 5_000, 100_000]) {
      await db.put('bytes', Buffer.alloc(length, 7), { valueEncoding: 'buffer' })
      assert.deepEqual(await db.get('bytes', { valueEncoding: 'buffer' }), Buffer.alloc(length, 7))
      assert.deepEqual(await db.get('bytes', { valueEncoding: 'view' }), new Uint8Array(length).fill(7))
    }
    await db.del('bytes')
  },
  async transactions() {
    const add = () =>
      db.transaction(async (transaction) => {
        const sum = Number((await transaction.get('sum')) ?? 0)
        await transaction.put('sum', String(sum + 1))
      })
    await Promise.all(Array.from({ length: 20 }, add))
    assert.equal(await db.get('sum'), '20')
    assert.equal(await db.putIf('sum', '0', { absent: true }), false)
    await db.del('sum')
  },
  async 'iterators and snapshots'() {
    const snapshot = db.snapshot()
    await db.put('zero', '0')
    await db.deleteRange({ gte: keyOf(1_000), lt: keyOf(2_000) })
    const keys = []
    for await (const [key] of db.iterator({ snapshot, gte: keyOf(500) })) keys.push(key)
    assert.equal(keys.length, 1_500)
    assert.equal((await db.keys({ reverse: true, limit: 1 }).all())[0], 'zero')
    snapshot.close()
    assert.equal(await db.count(), 1_001)
  },
  async spaces() {
    const users = db.space('users', { valueEncoding: 'json' })
    await users.put('ada', { born: 1815 }, { sync: true })
    assert.deepEqual(await users.get('ada'), { born: 1815 })
    assert.equal(await db.get('ada'), undefined)
    await db.dropSpace('users')
  },
  async expiry() {
    // The clock stands still until the entry has been read, so that a pause of the machine does not let it expire.
    const { now } = Date
    const stoppedMs = now()
    Date.now = () => stoppedMs
    try {
      await db.put('brief', 'v', { ttl: 30 })
      assert.equal(await db.get('brief'), 'v')
    } finally {
      Date.now = now
    }
    await later(60)
    assert.equal(await db.get('brief'), undefined)
  },
  async 'flush, compact and what is read from disk'() {
    await db.flush()
    await db.compact()
    assert.equal(await db.get(keyOf(77)), 'value 77')
    assert.deepEqual(await db.getMany([keyOf(1), 'none']), ['value 1', undefined])
  },
  async 'backup, checkpoint, restore and verify'() {
    await db.checkpoint(join(base, 'checkpoint'))
    await db.backup(join(base, 'backups'))
    assert.equal((await backups(join(base, 'backups'))).length, 1)
    await restore(join(base, 'backups'), join(base, 'restored'))
    for (const name of ['checkpoint', 'restored']) {
      assert.equal((await verify(join(base, name))).ok, true)
      const copy = await open(join(base, name))
      assert.equal(await copy.count(), 1_001)
      await copy.close()
    }
  },
  async 'errors have their class and code'() {
    const refused = await open(main).catch((error) => error)
    assert.ok(refused instanceof VarveError)
    assert.equal(refused.code, 'VARVE_LOCKED')
  },
  async 'closed and opened again'() {
    await db.put('last', 'v')
    await db.close()
    db = await open(main)
    assert.equal(await db.get('last'), 'v')
    assert.equal(await db.count(), 1_002)
  },
  async 'a worker thread, which ends with a database open'() {
    const program = `
      const { parentPort, workerData } = require('node:worker_threads')
      import('varve').then(async ({ open }) => {
        const db = await open(workerData)
        for (let i = 0; i < 50; i++) await db.put('key ' + i, 'v', { sync: true })
        parentPort.postMessage(await db.count())
      })`
    for (let round = 0; round < 3; round++) {
      const worker = new Worker(program, { eval: true, workerData: join(base, `worker ${round}`) })
      const [count] = await Promise.all([
        new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject)),
        db.put(`beside ${round}`, 'v', { sync: true })
      ])
      assert.equal(count, 50)
      await worker.terminate()
    }
  }
}

let failed = 0
for (const [name, part] of Object.entries(parts)) {
  try {
    await part()
    console.log(`ok ${name}`)
  } catch (error) {
    failed++
    console.log(`FAILED ${name}: ${error?.stack ?? error}`)
  }
}
await db.put('open', 'while the process ends', { sync: true })
process.exitCode = failed > 0 ? 1 : 0
console.log('the end')
