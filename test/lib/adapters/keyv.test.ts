// varve/keyv: the test suite of Keyv and further promises, under Keyv 5 and 6.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { Keyv as Keyv6 } from 'keyv'
import { Keyv, type KeyvStoreAdapter } from 'keyv5'
import * as vitest from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { open } from '../../../lib/index.ts'
import { stopClockInKeyvSuite } from '../../support/clock.ts'
import { scratch } from '../../support/directory.ts'
import { iteratorRunner, keyv5OfSuite, keyv6Runner, onlyKeyv5 } from '../../support/keyv-suite.ts'

const { afterAll, describe, expect, test } = vitest

stopClockInKeyvSuite()

describe('the suite of Keyv', async () => {
  const db = await open(scratch())
  afterAll(() => db.close())
  const adapter = (): KeyvStoreAdapter => new KeyvVarve({ db })
  keyvTestSuite(vitest, keyv5OfSuite, adapter)
  keyvIteratorTests(iteratorRunner, keyv5OfSuite, adapter)

  test('has passed with 42 tests', ({ task }) => {
    expect(task.suite?.tasks.filter(({ result }) => result?.state === 'pass')).toHaveLength(42)
  })
})

describe('the suite of Keyv under Keyv 6', async () => {
  const db = await open(scratch())
  afterAll(() => db.close())
  const adapter = (): KeyvStoreAdapter => new KeyvVarve({ db })
  keyvTestSuite(keyv6Runner, Keyv6, adapter)
  keyvIteratorTests(iteratorRunner, Keyv6, adapter)

  test('has passed with 41 tests', ({ task }) => {
    const passed = task.suite?.tasks.filter(({ name, result }) => name !== onlyKeyv5 && result?.state === 'pass')
    expect(passed).toHaveLength(41)
  })

  test('the other test gets the same result as with the store that Keyv 6 has built in', async () => {
    for (const keyv of [new Keyv6(), new Keyv6(new KeyvVarve({ db }))]) {
      expect(await keyv.delete(['foo', 'foo1', 'foo2'])).toEqual([false, false, false])
    }
  })
})

describe.each([
  [5, (store: KeyvVarve, namespace: string) => new Keyv(store, { namespace })],
  [6, (store: KeyvVarve, namespace: string) => new Keyv6(store, { namespace }) as unknown as Keyv]
])('Keyv %i', (version, keyvOf) => {
  test('entries expire in the database', async () => {
    let nowMs = Date.now()
    await using db = await open(scratch(), { clock: () => nowMs })
    const keyv = keyvOf(new KeyvVarve({ db }), 'cache')
    await keyv.set('a', 1, 3_600_000)
    expect(
      await keyv.setMany([
        { key: 'b', value: 2, ttl: 3_600_000 },
        { key: 'c', value: 3 }
      ])
    ).toEqual([true, true])
    expect(await keyv.getMany(['a', 'b', 'c'])).toEqual([1, 2, 3])
    nowMs = Date.now() + 3_600_001
    expect(await keyv.hasMany(['a', 'b', 'c'])).toEqual([false, false, true])
    expect(await db.space('keyv').count()).toBe(1)
  })

  test('clear and iterator stay within the namespace', async () => {
    await using db = await open(scratch())
    const [outer, inner] = [keyvOf(new KeyvVarve({ db }), 'a'), keyvOf(new KeyvVarve({ db }), 'a:b')]
    await outer.set('b:c', 'outer')
    await inner.set('c', 'inner')
    const entries: unknown[] = []
    for await (const entry of outer.iterator?.(undefined) ?? []) entries.push(entry)
    expect(entries).toEqual([['b:c', 'outer']])
    await outer.clear()
    expect([await outer.get('b:c'), await inner.get('c')]).toEqual([undefined, 'inner'])
  })

  test('deleteMany has the result that this version declares', async () => {
    await using db = await open(scratch())
    const keyv = keyvOf(new KeyvVarve({ db }), 'cache')
    await keyv.set('a', 1)
    expect(await keyv.deleteMany(['a', 'b'])).toEqual(version === 5 ? false : [true, false])
    expect(await keyv.has('a')).toBe(false)
  })
})

test('adapters with one path share the database, and the last one closes it', async () => {
  const path = scratch()
  const [first, second] = [new KeyvVarve(path), new KeyvVarve(path)]
  await Promise.all([first.set('a', '1'), second.set('b', '2'), first.disconnect()])
  await Promise.all([second.set('c', '3'), second.disconnect()])
  await using db = await open(path)
  expect(await db.space('keyv').count()).toBe(3)
})

test('an adapter tries again after the database could not be opened', async () => {
  const db = await open(scratch())
  const store = new KeyvVarve(db.path)
  await expect(store.get('a')).rejects.toMatchObject({ code: 'VARVE_LOCKED' })
  await db.close()
  expect(await store.set('a', '1')).toBe(true)
  await store.disconnect()
})

test('wrong options are refused', () => {
  expect(() => new KeyvVarve({})).toThrow('either { path }')
  expect(() => new KeyvVarve({ path: 'data', durability: 'sync' } as never)).toThrow("no option 'durability'")
})
