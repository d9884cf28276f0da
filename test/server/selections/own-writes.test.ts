// The function of `update` or `decide` writes to a key that it has been given. No such write is lost.
import { describe, expect, test } from 'vitest'
import { codeOf, hostNames, type Loose, outcomeOf, siteOf } from './harness.ts'

const invoke = (host: Loose, name: string, ...args: unknown[]) => (host[name] as Loose[string])(...args)

/** The arguments of calls that write to the key 'k'. */
const writes: readonly (readonly [string, ...unknown[]])[] = [
  ['put', 'k', 'inner'],
  ['put', Buffer.from('k'), 'inner', { keyEncoding: 'buffer' }],
  ['putSync', 'k', 'inner'],
  ['del', 'k'],
  ['delSync', 'k'],
  ['putIf', 'k', 'inner', { absent: true }],
  ['delIf', 'k', { value: 1 }],
  ['increment', 'k'],
  ['touch', 'k', { ttl: 1000 }],
  ['persist', 'k'],
  ['update', 'k', () => 'inner'],
  ['decide', ['k'], () => ({ result: 1 })],
  ['batch', [{ type: 'put', key: 'k', value: 'inner' }]],
  ['batch', [{ type: 'del', key: 'k' }]],
  ['batchSync', [{ type: 'deleteRange', range: { gte: 'k', lte: 'k' } }]],
  ['deleteRange', { prefix: 'k' }],
  ['clear'],
  ['load', [['k', 'inner']]]
]

describe.each(hostNames)('%s', (hostName) => {
  /** Returns the outcome of a call in the function of `update`, and what the key has afterwards. */
  async function inUpdate(inner: (host: Loose) => unknown) {
    const site = await siteOf(hostName)
    await site.space.put('k', 1)
    return site.use(async (host) => {
      let attempted: Promise<unknown> | undefined
      const updated = await outcomeOf(async () => {
        await invoke(host, 'update', 'k', () => {
          attempted = (async () => inner(host))().then(
            () => 'done',
            ({ code }) => code
          )
          return 'outer'
        })
      })
      return { inner: await attempted, update: updated.code, value: await invoke(host, 'get', 'k') }
    })
  }

  test('a write to the key is refused', async () => {
    const site = await siteOf(hostName)
    const names = (await site.use((host) => writes.filter(([name]) => name in host))) as typeof writes
    const calls = names.map(([name, ...args]) => [name, (host: Loose) => invoke(host, name, ...args)] as const)
    const push = (host: Loose) => invoke(invoke(host, 'list', 'k'), 'push', 1)
    for (const [name, call] of [...calls, ['push', push] as const])
      expect(await inUpdate(call), name).toEqual({ inner: codeOf(hostName), value: 'outer' })
  })

  test('a write to another key is done', async () => {
    for (const [name, ...args] of [
      ['put', 'k2', 1],
      ['del', 'job:1'],
      ['deleteRange', { lt: 'k' }]
    ] as const)
      expect(await inUpdate((host) => invoke(host, name, ...args))).toEqual({ inner: 'done', value: 'outer' })
  })

  test('the key can be written after a function has thrown', async () => {
    const site = await siteOf(hostName)
    await site.use(async (host) => {
      const fail = (): never => {
        throw new Error('failed')
      }
      await expect(invoke(host, 'update', 'k', fail)).rejects.toThrow('failed')
      await invoke(host, 'put', 'k', 2)
      expect(await invoke(host, 'get', 'k')).toBe(2)
    })
  })
})

test.each(['database', 'client'] as const)('%s: decide replaces no write of its function', async (hostName) => {
  const { db, use } = await siteOf(hostName)
  let inner: unknown
  const decided = (key: string) =>
    outcomeOf(() =>
      use((host) =>
        invoke(host, 'decide', ['a', 'k'], ([, entry]: unknown[]) => {
          if (entry === undefined) inner = invoke(host, 'put', 'k', 'inner')
          return { operations: [{ type: 'put', key, value: 'outer' }], result: 1 }
        })
      )
    )
  expect((await decided('k')).refusal).toContain('would replace what its function has written')
  await inner
  expect(await db.get('k')).toBe('inner')
  await db.del('k')
  expect([await decided('a'), await db.getMany(['a', 'k'])]).toEqual([{ result: 1 }, ['outer', 'inner']])
})

test('the same key of another space can be written, and that of another object for the same space cannot', async () => {
  const { db } = await siteOf('database')
  let puts: Promise<{ status: string }[]> | undefined
  await db.space('a').update('k', () => {
    puts = Promise.allSettled([db.space('b').put('k', 1), db.space('a').put('k', 1)])
    return 2
  })
  expect((await puts)?.map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
})
