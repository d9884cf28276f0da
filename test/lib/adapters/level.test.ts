// varve/level: y-leveldb, and what the adapter adds to the interface.
import { existsSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { restore } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

async function filled(keys: Iterable<string>): Promise<VarveLevel> {
  const db = new VarveLevel(scratch())
  await db.batch([...keys].map((key) => ({ type: 'put', key, value: key.toUpperCase() })))
  return db
}
const manyKeys = Array.from({ length: 5000 }, (_, i) => `key${i}`)

test('y-leveldb stores a document, and reads it after reopening', async () => {
  const require = createRequire(import.meta.url)
  const { LeveldbPersistence } = require('y-leveldb')
  const { Doc, encodeStateAsUpdate }: typeof import('yjs') = require('yjs')
  const path = scratch()
  const written = new LeveldbPersistence(path, { Level: VarveLevel })
  const document = new Doc()
  for (const word of ['lake', 'deep ', 'a ']) {
    document.getText().insert(0, word)
    await written.storeUpdate('notes', encodeStateAsUpdate(document))
  }
  await written.flushDocument('notes')
  await written.destroy()
  const read = new LeveldbPersistence(path, { Level: VarveLevel })
  expect(await read.getAllDocNames()).toEqual(['notes'])
  expect((await read.getYDoc('notes')).getText().toString()).toBe('a deep lake')
  await read.destroy()
})

test('reads that wait for a large batch do not see later writes', async () => {
  await using db = await filled('')
  for (let round = 0; round < 5; round++) {
    void db.batch(manyKeys.map((key) => ({ type: 'put', key, value: 'old' })))
    const reads = Promise.all([db.get('key4999'), db.has('key4999'), db.getMany(manyKeys), db.hasMany(manyKeys)])
    await db.del('key4999')
    const [value, exists, values, existing] = await reads
    expect([value, exists, values.at(-1), existing.at(-1)]).toEqual(['old', true, 'old', true])
  }
})

test('clear with a snapshot removes only its keys, also those that are not utf8', async () => {
  await using db = await filled('ab')
  await db.put(Buffer.of(0xff), 'bytes', { keyEncoding: 'buffer' })
  await using snapshot = db.snapshot()
  await db.put('c', 'later')
  await db.clear({ gt: 'a', snapshot })
  expect(await db.values().all()).toEqual(['A', 'later'])
  expect([db.getSync('b', { snapshot }), await db.has('c', { snapshot })]).toEqual(['B', false])
})

test('a seek outside of the range ends an iterator until the next seek', async () => {
  await using db = await filled('abcd')
  await using keys = db.keys({ gt: 'a', lte: 'c' })
  keys.seek('a')
  expect(await keys.next()).toBeUndefined()
  keys.seek(Buffer.from('c'), { keyEncoding: 'buffer' })
  expect(await keys.all()).toEqual(['c'])
})

test('options of the program are not taken for options of varve', async () => {
  await using db = await filled('a')
  const own: object = { space: 'outer', prefix: 'x' }
  await db.batch([{ type: 'put', key: 'b', value: 'B', ...own }])
  expect(await db.keys(own).all()).toEqual(['a', 'b'])
})

test('put takes a ttl', async () => {
  let nowMs = 1000
  await using db = new VarveLevel(scratch(), { clock: () => nowMs })
  await db.put('a', 'A', { ttl: 10, sync: true })
  expect(await db.get('a')).toBe('A')
  nowMs += 10
  expect(await db.get('a')).toBeUndefined()
})

test('errors have the codes of Level', async () => {
  const db = await filled('a')
  await expect(new VarveLevel(db.location).open()).rejects.toMatchObject({
    code: 'LEVEL_DATABASE_NOT_OPEN',
    cause: { code: 'LEVEL_LOCKED', cause: { code: 'VARVE_LOCKED' } }
  })
  await db.close()
  await expect(db.compactRange('a', 'b')).rejects.toMatchObject({ code: 'LEVEL_DATABASE_NOT_OPEN' })
  await using reader = new VarveLevel(db.location, { readOnly: true })
  await expect(reader.put('a', 'b')).rejects.toMatchObject({ code: 'LEVEL_READONLY' })
})

test('compactRange writes tables, whose size approximateSize tells', async () => {
  await using db = await filled(manyKeys)
  await db.compactRange('a', 'z')
  expect(await db.approximateSize('a', 'z')).toBeGreaterThan(40_000)
  expect(await db.approximateSize('61', '62', { keyEncoding: 'hex' })).toBe(0)
})

test('getProperty knows the properties of LevelDB', async () => {
  const db = await filled('ab')
  await db.database.flush()
  expect(db.getProperty('leveldb.num-files-at-level0')).toBe('1')
  expect(db.getProperty('leveldb.stats')).toMatch(/Level +Files +Size\(MB\)\n-+\n +0 +1 +0\n/)
  expect(db.getProperty('leveldb.sstables')).toContain('.sst')
  expect(Number(db.getProperty('leveldb.approximate-memory-usage'))).toBeGreaterThan(0)
  expect(['other', 'leveldb.num-files-at-level99'].map((name) => db.getProperty(name))).toEqual(['', ''])
  expect(() => db.getProperty(1 as never)).toThrow(TypeError)
  await db.close()
  expect(() => db.getProperty('leveldb.stats')).toThrow('not open')
})

test('repair and destroy work on a closed database', async () => {
  const db = await filled('ab')
  await db.database.flush()
  await expect(VarveLevel.destroy(db.location)).rejects.toMatchObject({ code: 'LEVEL_LOCKED' })
  await expect(VarveLevel.repair(db.location)).rejects.toMatchObject({ code: 'LEVEL_LOCKED' })
  await db.close()
  rmSync(join(db.location, 'CURRENT'))
  expect(await VarveLevel.repair(db.location)).toMatchObject({ ok: false, isLossy: false })
  await db.open()
  expect(await db.keys().all()).toEqual(['a', 'b'])
  await db.close()
  await VarveLevel.destroy(db.location)
  expect(existsSync(join(db.location, 'CURRENT'))).toBe(false)
  await expect(VarveLevel.destroy('')).rejects.toThrow(TypeError)
})

test('deleteRange removes a range, and refuses one without bounds', async () => {
  await using db = await filled('abcd')
  await db.deleteRange({ gt: 'a', lt: 'd' })
  await expect(db.deleteRange({})).rejects.toThrow('at least one')
  expect(await db.keys().all()).toEqual(['a', 'd'])
})

test('checkpoint and backup wait until the database is open, and copy it', async () => {
  const path = scratch()
  await using db = new VarveLevel(join(path, 'data'))
  await Promise.all([db.put('a', 'A'), db.checkpoint(join(path, 'checkpoint')), db.backup(join(path, 'backups'))])
  await restore(join(path, 'backups'), join(path, 'restored'))
  for (const name of ['checkpoint', 'restored']) {
    await using copy = new VarveLevel(join(path, name))
    expect(await copy.get('a')).toBe('A')
  }
})

test.each([1000, 1001])('getMany of %i keys does not see the write after it, also in a long turn', async (length) => {
  await using db = new VarveLevel(scratch())
  await db.put('a', '0')
  const keys = Array.from({ length }, () => 'a')
  const rounds = Array.from({ length: 30 }, (_, i) => Promise.all([db.getMany(keys), db.put('a', `${i + 1}`)]))
  expect((await Promise.all(rounds)).map(([values]) => Number(values.at(-1)))).toEqual([...rounds.keys()])
})
