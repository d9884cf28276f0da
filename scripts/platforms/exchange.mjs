// Writes a data directory, or checks one that another platform wrote: `exchange.mjs write|check <directory>`. The data
// is in tables and in the write-ahead log, and has range tombstones, binary values and entries that expire.
// The folder `encrypted` in it has the same data, with a key.
// scripts/platforms.mjs runs this file inside a project that has varve installed.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { open } from 'varve'

const [, , what, directory] = process.argv
const keys = (first, last) =>
  Array.from({ length: last - first }, (_, i) => `key:${String(first + i).padStart(6, '0')}`)
const textOf = (key) => `${key} `.repeat(20)

async function write(path, options) {
  const db = await open(path, { ...options, memtableBytes: 256 * 1024 })
  const put = (key) => ({ type: 'put', key, value: textOf(key) })
  for (let first = 0; first < 20_000; first += 1000) await db.batch(keys(first, first + 1000).map(put))
  await db.deleteRange({ gte: 'key:005000', lt: 'key:006000' })
  await db.flush()
  await db.compact()
  // These entries are not flushed, so the reader has to replay the log.
  await db.batch(keys(20_000, 20_100).map(put))
  await db.put('short-lived', 'x', { ttl: 1 })
  await db.put('long-lived', 'x', { ttl: 1e9 })
  await db.put('n', '41')
  await db.put('bytes', Buffer.from([0, 1, 255]), { valueEncoding: 'buffer', sync: true })
  await db.close()
}

async function check(path, options) {
  const db = await open(path, options)
  const expected = [...keys(0, 5000), ...keys(6000, 20_100)]
  const values = await db.getMany(expected)
  const wrong = expected.filter((key, i) => values[i] !== textOf(key))
  assert.equal(wrong.length, 0, `${wrong.length} values differ, the first is that of ${wrong[0]}`)
  const found = []
  for await (const key of db.keys({ prefix: 'key:' })) found.push(key)
  assert.ok(found.join() === expected.join(), `found ${found.length} keys, expected ${expected.length}`)
  assert.equal(await db.get('short-lived'), undefined)
  assert.equal(await db.get('long-lived'), 'x')
  assert.deepEqual([...(await db.get('bytes', { valueEncoding: 'buffer' }))], [0, 1, 255])
  await db.put('n', String(Number(await db.get('n')) + 1))
  await db.close()
}

const step = { write, check }[what]
await step(directory, {})
await step(join(directory, 'encrypted'), { encryptionKey: Buffer.alloc(32, 7) })
console.log('ok')
