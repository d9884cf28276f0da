// Several users of one adapter or one directory.
import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { createCache } from 'cache-manager'
import { Keyv as Keyv6 } from 'keyv'
import { Keyv } from 'keyv5'
import { describe, expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

test('imported and required adapters share a database', async () => {
  const require = createRequire(import.meta.url)
  const path = scratch()
  const [imported, required] = [new KeyvVarve(path), new (require('varve/keyv').KeyvVarve)(path)]
  const driver = require('varve/unstorage').varveDriver({ path })
  await imported.set('a', '1')
  await driver.setItem('b', '2')
  await imported.disconnect()
  expect([await required.get('a'), await driver.getItem('b')]).toEqual(['1', '2'])
  await Promise.all([required.disconnect(), driver.dispose()])
  await using db = await open(path)
  expect(await db.spaces()).toEqual(['keyv', 'unstorage'])
})

describe.each([
  [5, (store: KeyvVarve, namespace?: string) => new Keyv(store, namespace ? { namespace } : {})],
  [6, (store: KeyvVarve, namespace?: string) => new Keyv6(store, namespace ? { namespace } : {}) as unknown as Keyv]
])('Keyv %i', (_, keyvOf) => {
  test.each([
    ['a', 'b'],
    [undefined, 'b'],
    ['a', undefined]
  ])('one with the namespace %s keeps it, and a second one with %s is refused', async (first, second) => {
    const store = new KeyvVarve(scratch())
    const keyv = keyvOf(store, first)
    await keyv.set('key', 'first')
    expect(() => keyvOf(store, second)).toThrow('its own new KeyvVarve')
    expect([await keyv.get('key'), store.listenerCount('error')]).toEqual(['first', 1])
    await keyv.disconnect()
    expect(keyvOf(store, 'b').namespace).toBe('b')
  })

  test('a single one may change its namespace, and a second one may share it, but not change it', () => {
    const store = new KeyvVarve('unused').on('error', () => {})
    const first = keyvOf(store, 'a')
    store.on('error', () => {})
    first.namespace = undefined
    first.namespace = 'b'
    const second = keyvOf(store, 'b')
    expect(() => Object.assign(second, { namespace: 'c' })).toThrow('another namespace')
    expect(store.namespace).toBe('b')
  })

  test.each(['a', undefined])('a program that passes errors on can read the namespace %s', (namespace) => {
    const store = new KeyvVarve('unused')
    const keyv = keyvOf(store, namespace)
    const events = new EventEmitter()
    store.on('error', (error) => events.emit('error', error))
    expect([store.namespace, store.listenerCount('error')]).toEqual([keyv.namespace, 2])
  })

  test('clear removes the namespace that it was called for', async () => {
    const store = new KeyvVarve(scratch())
    const keyv = keyvOf(store, 'b')
    await keyv.set('key', 'kept')
    keyv.namespace = 'a'
    const cleared = store.clear()
    keyv.namespace = 'b'
    await cleared
    expect(await keyv.get('key')).toBe('kept')
    await keyv.disconnect()
  })
})

test('several of Keyv 6 take the namespace that the program has given to the adapter', () => {
  const store = Object.assign(new KeyvVarve('unused'), { namespace: 'a' })
  expect([new Keyv6(store).namespace, new Keyv6(store).namespace]).toEqual(['a', 'a'])
})

test('caches of cache-manager with an adapter each share a path, and clear only their own entries', async () => {
  const path = scratch()
  const cacheOf = (namespace: string) => createCache({ stores: [new Keyv6({ store: new KeyvVarve(path), namespace })] })
  const [users, pages] = [cacheOf('users'), cacheOf('pages')]
  await Promise.all([users.set('key', 'user'), pages.set('key', 'page')])
  await pages.clear()
  expect([await users.get('key'), await pages.get('key')]).toEqual(['user', undefined])
  await Promise.all([users.disconnect(), pages.disconnect()])
})

describe('Level with multithreading', () => {
  const shared = (path: string): VarveLevel => new VarveLevel(path, { multithreading: true })

  test('instances that open at once share the database, and keep out one without the option', async () => {
    const path = scratch()
    const all = [shared(path), shared(path), shared(path)]
    await Promise.all(all.map((db, i) => db.put(`${i}`, 'v')))
    for (const db of all) expect(await db.keys().all()).toEqual(['0', '1', '2'])
    await expect(new VarveLevel(path).open()).rejects.toMatchObject({ cause: { code: 'LEVEL_LOCKED' } })
    await Promise.all(all.map((db) => db.close()))
    await using db = await open(path)
    expect(await db.count()).toBe(3)
  })

  test('the others go on when the first one closes, and their writes keep their order', async () => {
    const path = scratch()
    const first = shared(path)
    await first.open()
    await using second = shared(path)
    await using third = shared(path)
    await Promise.all([second.put('a', '1'), third.open()])
    const unread = third.keys()
    unread.seek('a')
    const writes = [first.close()]
    for (let i = 0; i < 50; i++) {
      writes.push(second.put('last', `${i}`), third.batch([{ type: 'put', key: `k${i}`, value: '' }]))
      await new Promise(setImmediate)
    }
    await Promise.all(writes)
    expect([await third.get('last'), await third.hasMany(['k0', 'k49'])]).toEqual(['49', [true, true]])
    expect(await second.keys().all()).toHaveLength(52)
    expect(await unread.next()).toBe('a')
  })

  test('a snapshot and a begun iterator end with the database that they read', async () => {
    const first = shared(scratch())
    await first.batch(['a', 'b'].map((key) => ({ type: 'put', key, value: '' })))
    await using second = shared(first.location)
    await second.open()
    const [snapshot, begun] = [second.snapshot(), second.keys()]
    await begun.next()
    await first.close()
    await second.put('c', '')
    await expect(begun.next()).rejects.toMatchObject({ code: 'LEVEL_DATABASE_NOT_OPEN' })
    await expect(second.get('a', { snapshot })).rejects.toThrow()
    expect(second.getSync('c')).toBe('')
  })
})
