// Concurrent calls of `update` and `decide` share their trips to the owner, and keep the results that they have one by one.
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { pair } from '../support/sharers.ts'

async function attached(): Promise<{ owner: Database; db: Database }> {
  const owner = await open(scratch())
  onTestFinished(() => owner.close())
  const db = await open(owner.path, { attach: true })
  onTestFinished(() => db.close())
  return { owner, db }
}

const append =
  (text: string) =>
  (value = ''): string =>
    value + text

const outcomesOf = async (calls: Promise<unknown>[]): Promise<unknown[]> =>
  (await Promise.allSettled(calls)).map((one) =>
    one.status === 'fulfilled' ? one.value : (one.reason.code ?? one.reason.message)
  )

const put = (key: string, value: string) => ({ operations: [{ type: 'put' as const, key, value }], result: value })

describe.each([
  ['attach', attached],
  ['shared', pair]
])('with %s', (_, opened) => {
  test('the functions run once, before the first commit', async () => {
    const { owner, db } = await opened()
    const stored: unknown[] = []
    const change = (value = ''): string => {
      stored.push(owner.getSync('a'))
      return `${value}x`
    }
    const results = await Promise.all([...'abacab'].map((key) => db.update(key, change)))
    expect([results, stored]).toEqual([['x', 'x', 'xx', 'x', 'xxx', 'xx'], Array(6).fill(undefined)])
    expect(await owner.getMany(['a', 'b', 'c'])).toEqual(['xxx', 'xx', 'x'])
  })

  test('no update is lost, however many and however long', async () => {
    const { owner, db } = await opened()
    const add = (value = '0'): string => String(Number(value) + 1)
    const counts = await Promise.all(Array.from({ length: 1000 }, (_, i) => (i % 3 ? db : owner).update('n', add)))
    expect(new Set(counts).size).toBe(1000)
    const sizes = [1, 20_000, 1, 300_000, 1]
    const calls = sizes.flatMap((size) => [db.update('n', add), db.update('long', append('x'.repeat(size)))])
    await Promise.all(calls)
    expect([await owner.get('n'), (await owner.get('long'))?.length]).toEqual(['1005', 320_003])
  })

  test('reads and writes between the updates keep their places', async () => {
    const { db } = await opened()
    const calls = [db.update('a', append('1')), db.get('a'), db.update('a', append('2')), db.getMany(['a', 'b'])]
    calls.push(db.update('b', append('3')), db.put('a', '4') as never, db.update('a', append('5')))
    expect(await Promise.all(calls)).toEqual(['1', '1', '12', ['12', undefined], '3', undefined, '45'])
  })

  test('decide sees the true sequences, and all that earlier calls have written or deleted', async () => {
    const { db } = await opened()
    await db.put('old', '1')
    const entryOf = (key: string) => db.decide([key], ([entry]) => ({ result: entry }))
    const [, first, , second, , third] = await Promise.all([
      db.update('a', append('1')),
      entryOf('a'),
      db.decide([], () => put('b', '2')),
      entryOf('b'),
      db.decide([], () => ({ operations: [{ type: 'deleteRange', range: { gte: 'o' } }], result: 0 })),
      db.update('old', append('new'))
    ])
    expect([first, second, third]).toEqual([await db.getEntry('a'), await db.getEntry('b'), 'new'])
  })

  test('a refusal or an exception fails only its own call, and no later one builds on it', async () => {
    const { owner, db } = await opened()
    const json = { valueEncoding: 'json' } as const
    await owner.space('users', json).index('name', 'name', { unique: true }).ready
    const users = db.space<string, { name: string }>('users', json)
    await users.put('other', { name: 'ab' })
    const rename = (text: string) => users.update('user', (user) => ({ name: (user?.name ?? '') + text }))
    const failing = (user?: { name: string }): never => {
      throw new Error(user?.name)
    }
    const calls = [rename('a'), rename('b'), users.update('user', failing), rename('c')]
    expect(await outcomesOf(calls)).toEqual([{ name: 'a' }, 'VARVE_DUPLICATE_KEY', 'a', { name: 'ac' }])
    expect(await users.get('user')).toEqual({ name: 'ac' })
  })

  test('an update keeps the expiry of the one before, and does not see an expired value', async () => {
    const { db } = await opened()
    const expiresAt = Date.now() + 3_600_000
    const calls = [db.update('a', append('1'), { expiresAt }), db.update('a', append('2'))]
    calls.push(db.update('b', append('1'), { expiresAt: Date.now() - 3_600_000 }), db.update('b', append('2')))
    expect(await Promise.all(calls)).toEqual(['1', '12', '1', '2'])
    expect(await db.getEntry('a')).toMatchObject({ value: '12', expiresAt })
  })

  test('each function has the AsyncLocalStorage of its caller, and close waits for the calls', async () => {
    const { owner, db } = await opened()
    const storage = new AsyncLocalStorage<string>()
    const calls = [...'xyz'].map((name) => storage.run(name, () => db.update('a', (a = '') => a + storage.getStore())))
    await Promise.all([...calls, db.close()])
    storage.disable()
    expect(await owner.get('a')).toBe('xyz')
  })
})

test('after a conflict the calls keep their order, and only those with changed entries run again', async () => {
  const { owner, db } = await attached()
  const add = vi.fn((value = '0'): string => String(Number(value) + 1))
  // The other write stores just the value that the second update expects.
  add.mockImplementationOnce(() => {
    owner.putSync('n', '1')
    return '1'
  })
  const unrelated = vi.fn(() => put('last', 'second'))
  const results = await Promise.all([
    db.update('n', add),
    db.decide(['b'], () => put('last', 'first')),
    db.update('n', add),
    db.update('n', (value) => (value === '2' ? undefined : `${value}!`)),
    db.decide(['c'], unrelated)
  ])
  expect(results).toEqual(['2', 'first', '3', '3!', 'second'])
  expect([await owner.getMany(['n', 'last']), unrelated.mock.calls.length]).toEqual([['3!', 'second'], 1])
})

test('rounds stay short beside a writer that spoils each long one', async () => {
  const { owner, db } = await attached()
  let runs = 0
  const change = (): string => {
    if (++runs % 5 === 0) owner.putSync('k', `other ${runs}`)
    return `own ${runs}`
  }
  await Promise.all(Array.from({ length: 200 }, () => db.update('k', change)))
  expect(runs).toBeLessThan(6 * 200)
})

test('the checks of a round are limited, also if its calls write nothing', async () => {
  const { owner, db } = await attached()
  const keys = Array.from({ length: 600 }, (_, i) => `key ${i}`)
  const look = (): string | undefined => owner.getSync('a')
  const decide = () => db.decide(keys, () => ({ result: look() }))
  const [, ...found] = await Promise.all([db.update('a', append('1')), decide(), decide(), decide()])
  expect(found).toEqual([undefined, undefined, '1'])
  const seen = new Set<unknown>()
  const reads = () => Array.from({ length: 100 }, () => db.update('a', () => void seen.add(look())))
  await Promise.all([db.update('a', append('x'.repeat(16_000))), ...reads()])
  expect(seen.size).toBe(2)
})
