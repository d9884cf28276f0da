// The adapters accept every value that their interfaces allow.

import { Keyv as Keyv6 } from 'keyv'
import { Keyv } from 'keyv5'
import { createStorage } from 'unstorage'
import { describe, expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

const { MAX_SAFE_INTEGER, MAX_VALUE, POSITIVE_INFINITY } = Number
const lasting = [0, Number.NaN, 3_600_000.5, 2 ** 31, 2 ** 48, 2 ** 52, MAX_SAFE_INTEGER, MAX_VALUE, POSITIVE_INFINITY]
const expired = [-1, -0.5, -POSITIVE_INFINITY]

describe.each([
  [5, (store: KeyvVarve) => new Keyv(store, { throwOnErrors: true })],
  [6, (store: KeyvVarve) => new Keyv6(store) as unknown as Keyv]
])('Keyv %i', (version, keyvOf) => {
  test('every ttl', async () => {
    await using db = await open(scratch())
    const keyv = keyvOf(new KeyvVarve({ db }))
    for (const ttl of [...lasting, ...expired]) {
      const key = String(ttl)
      const results = [await keyv.set(key, 1, ttl), await keyv.setMany([{ key: `${key}s`, value: 1, ttl }])]
      expect(results, key).toEqual([true, [true]])
      // Keyv 6 itself deletes the key for a ttl of 0.
      const value = ttl < 0 || (version === 6 && ttl === 0) ? undefined : 1
      expect(await keyv.getMany([key, `${key}s`]), key).toEqual([value, value])
    }
  })

  test('keys of any length, and with lone surrogates', async () => {
    await using db = await open(scratch())
    const keyv = keyvOf(new KeyvVarve({ db }))
    const nearLimit = Array.from({ length: 16 }, (_, i) => `\0ä${'k'.repeat(65_512 + i)}`)
    const keys = ['a\ud800', 'a\ud801', 'k'.repeat(100_000), `${'k'.repeat(100_000)}2`, ...nearLimit]
    for (const [i, key] of keys.entries()) expect(await keyv.set(key, i)).toBe(true)
    expect(await keyv.getMany(keys)).toEqual([...keys.keys()])
    const found: string[] = []
    for await (const [key, i] of keyv.iterator?.(undefined) ?? []) found[i] = key
    expect(found).toEqual(keys)
    for (const [i, key] of keys.entries()) {
      expect([await keyv.get(key), await keyv.delete(key), await keyv.get(key)]).toEqual([i, true, undefined])
    }
  })
})

test('the adapter of Keyv keeps empty keys, and values that no serializer has made a string', async () => {
  await using db = await open(scratch())
  const store = new KeyvVarve({ db })
  for (const value of ['', '\ud800', Buffer.of(0xff, 0), { value: new Map([[1, 2n]]) }, 0, null]) {
    await store.set('', value)
    expect(await store.get('')).toEqual(value)
  }
  expect([await store.getMany([]), await store.setMany([]), await store.hasMany([])]).toEqual([[], [], []])
})

describe('unstorage', () => {
  test('every ttl', async () => {
    await using db = await open(scratch(), { clock: () => 1e12 })
    const storage = createStorage({ driver: varveDriver({ db }) })
    for (const ttl of [...lasting, 1e-9, '60', null, ...expired]) {
      await storage.setItem('one', 1, { ttl })
      await storage.setItemRaw('raw', 'bytes', { ttl })
      await storage.setItems([{ key: 'many', value: 1 }], { ttl })
      expect(await storage.getKeys(), String(ttl)).toEqual(Number(ttl) < 0 ? [] : ['many', 'one', 'raw'])
    }
  })

  test('empty keys and values, and lone surrogates', async () => {
    await using db = await open(scratch())
    const storage = createStorage({ driver: varveDriver({ db }) })
    await storage.getMount().driver.setItem?.('', '', {})
    await storage.setItemRaw('raw', new SharedArrayBuffer(0))
    await storage.setItem('a\ud800', 'b\ud800')
    const items = [
      await storage.getMount().driver.getItem(''),
      await storage.getItemRaw('raw'),
      await storage.getItem('a\ud800')
    ]
    expect(items).toEqual(['', Buffer.alloc(0), 'b\ufffd'])
    await storage.removeItem('a\ud800')
    expect(await storage.hasItem('a\ud800')).toBe(false)
  })
})

describe('Level', () => {
  test('every limit and size of a read', async () => {
    await using db = new VarveLevel(scratch())
    for (const limit of [-1, POSITIVE_INFINITY, 2 ** 32, MAX_VALUE]) {
      await db.batch(['', 'a'].map((key) => ({ type: 'put', key, value: '' })))
      expect(await db.iterator({ limit }).nextv(MAX_VALUE)).toEqual([
        ['', ''],
        ['a', '']
      ])
      expect(await db.keys({ limit }).nextv(MAX_VALUE)).toEqual(['', 'a'])
      expect(await db.values({ limit: 0 }).all()).toEqual([])
      await db.clear({ limit })
      expect(await db.keys().all()).toEqual([])
    }
  })

  test('every ttl', async () => {
    await using db = new VarveLevel(scratch())
    for (const ttl of [...lasting, ...expired]) {
      await db.put('a', '1', { ttl })
      await db.batch([{ type: 'put', key: 'b', value: '1', ttl } as never])
      expect(await db.hasMany(['a', 'b']), String(ttl)).toEqual([!(ttl < 0), !(ttl < 0)])
    }
  })

  test.each([0, 1.5, 2 ** 32 - 1, POSITIVE_INFINITY])('the size %d for the options of classic-level', async (size) => {
    await using db = new VarveLevel(scratch(), { cacheSize: size, writeBufferSize: size, maxFileSize: size })
    await db.put('a', '1')
    expect(await db.get('a')).toBe('1')
  })

  test('a lone surrogate is U+FFFD, as in classic-level', async () => {
    await using db = new VarveLevel(scratch())
    const key = 'a\ud800'
    await db.put(key, '\udc00')
    await db.batch([{ type: 'put', key: `b${key}`, value: key }])
    const reads = [
      db.getSync(key),
      await db.get(key),
      await db.getMany([key]),
      await db.has(key),
      await db.hasMany([key])
    ]
    expect(reads).toEqual(['\ufffd', '\ufffd', ['\ufffd'], true, [true]])
    await db.del(key)
    expect(await db.iterator({ gte: key, lt: `c${key}` }).all()).toEqual([['ba\ufffd', 'a\ufffd']])
  })
})
