// Tests the calls of the addon that read the values of given keys.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, nameOf, openIn } from './support/database.ts'
import { done, failure, rejection } from './support/jobs.ts'

const executor = native.threadExecutor(2, 1)
const memory = () => openIn(executor, native.memoryFileSystem(), '/db')

describe('values', () => {
  test('get copies the value to the slab, or returns its length', async () => {
    const database = await memory()
    database.write({ put: 'a', value: 'value' }, { put: 'empty', value: '' })
    const slab = Buffer.alloc(10)
    const get = (key: string, offset: number) => native.get(database.engine, 0, key, -1, 0, 2, slab, offset)
    expect(get('a', 5)).toBe(5)
    expect(slab.toString()).toBe('\0\0\0\0\0value')
    expect([get('a', 6), get('a', 100), get('b', 0), get('empty', 10)]).toEqual([-21, -21, -1, 0])
  })

  test('getText returns all kinds of texts unchanged', async () => {
    const database = await memory()
    const texts = ['', 'ascii', 'é', `${'x'.repeat(31)}ü`, '\u{1f600}', 'y'.repeat(100_000), '\ufffd']
    for (const [i, value] of texts.entries()) database.write({ put: `t${i}`, value })
    expect(texts.map((_, i) => database.text(`t${i}`))).toEqual(texts)
  })

  test('all kinds of keys are found', async () => {
    const database = await memory()
    const keys = ['', 'a', 'é', '\u{1f600}', '\ufffd', 'k'.repeat(127), 'ü'.repeat(300), 'x'.repeat(65_535), 'a\0b']
    for (const key of keys) database.write({ put: key, value: `value of ${key.length}` })
    for (const key of keys) {
      expect(database.text(key)).toBe(`value of ${key.length}`)
      expect(native.has(database.engine, 0, Buffer.from(key), -1, 0, 2)).toBe(1)
    }
  })

  test('keys of every length around that of the key buffer on the stack are found', async () => {
    const database = await memory()
    for (let length = 480; length < 540; length++) {
      const key = 'ö'.repeat(length / 2) + 'z'.repeat(length % 2)
      database.write({ put: key, value: String(length) })
      expect(database.text(key)).toBe(String(length))
    }
  })

  test('keys that are not valid UTF-16 or longer than 65,535 bytes are refused', async () => {
    const database = await memory()
    for (const lone of ['\ud800', 'a\udc00b', '\ud83d', `${'x'.repeat(600)}\ud800`]) {
      expect(failure(() => database.text(lone)).code).toBe('INVALID_ARGUMENT')
    }
    expect(failure(() => database.text('x'.repeat(65_536))).code).toBe('TOO_LARGE')
    expect(failure(() => database.text('ü'.repeat(32_768))).code).toBe('TOO_LARGE')
  })

  test('entries expire at their time', async () => {
    const database = await memory()
    database.write({ put: 'a', value: 'soon gone', expiresAt: 1000 })
    expect(database.text('a')).toBe(-3)
    expect(database.text('a', -1, 999)).toBe('soon gone')
    expect(database.text('a', -1, 1000)).toBe(-1)
    expect(native.has(database.engine, 0, 'a', -1, 0, 2)).toBe(-3)
    expect(await done(native.getJob(database.engine, 0, 'a', -1, 5))).toEqual(Buffer.from('soon gone'))
    expect(await done(native.getJob(database.engine, 0, 'a', -1, 1001))).toBe(undefined)
    expect((await rejection(native.getJob(database.engine, 0, 'a', -1, 0))).code).toBe('INVALID_ARGUMENT')
  })
})

test('freeBuffer accepts a long value that a job has read', async () => {
  const database = await memory()
  database.write({ put: 'long', value: 'l'.repeat(1_000_000) })
  for (let round = 0; round < 20; round++) {
    const value = (await done(native.getJob(database.engine, 0, 'long', -1, 1))) as Buffer
    expect(value.length).toBe(1_000_000)
    native.freeBuffer(value.buffer as ArrayBuffer)
    expect(value.length).toBe(0)
  }
})

describe('getMany', () => {
  const many = (database: Database, keys: readonly string[], slabs: Buffer[], from = 0, valueBytesMax = 1000) => {
    const sizes = new Int32Array(keys.length)
    const bytes = Buffer.from(keys.join(''))
    const keySizes = Uint32Array.from(keys, (key) => Buffer.byteLength(key))
    const { engine } = database
    const next = native.getMany(engine, 0, bytes, keySizes, from, keys.length, -1, 0, 2, slabs, valueBytesMax, sizes)
    return { next, sizes: [...sizes] }
  }

  test('copies values into slabs in order, and continues with the rest in the next call', async () => {
    const database = await memory()
    for (const key of ['a', 'b', 'c', 'd']) database.write({ put: key, value: key.repeat(6) })
    const slabs = [Buffer.alloc(13), Buffer.alloc(6)]
    expect(many(database, ['a', 'x', 'b', 'c', 'd'], slabs)).toEqual({ next: 4, sizes: [6, -1, 6, 6, 0] })
    expect(slabs.map(String)).toEqual(['aaaaaabbbbbb\0', 'cccccc'])
    expect(many(database, ['a', 'x', 'b', 'c', 'd'], slabs, 4)).toEqual({ next: 5, sizes: [0, 0, 0, 0, 6] })
    expect(String(slabs[0])).toBe('ddddddbbbbbb\0')
  })

  test('ends after 1 MiB of long values', async () => {
    const database = await memory()
    database.write({ put: 'a', value: 'a'.repeat(400_000) })
    expect(many(database, [...'aaaaa'], [Buffer.alloc(100)]).next).toBe(3)
  })

  test('reports values that are not ASCII, and omits values that are longer than the limit', async () => {
    const database = await memory()
    database.write({ put: 'a', value: 'a' }, { put: 'b', value: 'é' }, { put: 'c', value: 'c'.repeat(20) })
    expect(many(database, ['a', 'b', 'c'], [Buffer.alloc(100)], 0, 10)).toEqual({ next: -4, sizes: [1, 2, -36] })
  })

  test('without slabs, tells which keys exist', async () => {
    const database = await memory()
    database.write({ put: 'a', value: 'a' }, { put: 'c', value: 'c'.repeat(20) })
    expect(many(database, ['a', 'x', 'c'], [])).toEqual({ next: 3, sizes: [0, -1, 0] })
  })

  test('accepts more keys than one lookup handles, and repeated keys', async () => {
    const database = await memory()
    const keys = Array.from({ length: 1000 }, (_, i) => nameOf(i % 600))
    for (let i = 0; i < 600; i++) database.write({ put: nameOf(i), value: String(i) })
    await database.flush(10)
    const { next, sizes } = many(database, keys, [Buffer.alloc(10_000)])
    expect(next).toBe(1000)
    expect(sizes).toEqual(keys.map((_, i) => String(i % 600).length))
  })
})
