// RANDOMKEY gives each key the same chance, whatever the names and the earlier deletes are.
import { expect, test, vi } from 'vitest'
import { KeyCounts } from '../../../../lib/changes/key-counts.ts'
import { askLines, connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

const named = (count: number, nameOf: (i: number) => string) => Array.from({ length: count }, (_, i) => nameOf(i))
const skewed = [
  'a',
  ...named(3_000, (i) => `job:${'long:'.repeat(40)}${i}`),
  ...named(300, (i) => `s${'s'.repeat(i)}`),
  ...named(2_000, (i) => `user:${i ** 3}`),
  'zzz'
]

async function start() {
  let share = 0
  const ask = await connectTo((await served({ store: await databaseStore(), random: () => share })).address)
  await ask('MSET', ...skewed.flatMap((key) => [key, '1']))
  /** Expects that evenly spaced random numbers give evenly spaced keys. `lines` precede the draw in a transaction. */
  async function expectEven(keys: string[], ...lines: string[]) {
    const sorted = keys.toSorted()
    for (let i = 0; i <= 12; i++) {
      const rank = Math.round((i * (sorted.length - 1)) / 12)
      share = (rank + 0.5) / sorted.length
      const requests = lines.length === 0 ? ['RANDOMKEY'] : ['MULTI', ...lines, 'RANDOMKEY', 'EXEC']
      expect((await askLines(ask.peer, ...requests)).at(-1)?.split(' ').at(-1)).toBe(sorted[rank])
    }
  }
  return { ask, expectEven }
}

test('with skewed names, and after a stretch of keys is deleted', async () => {
  const { ask, expectEven } = await start()
  await expectEven(skewed)
  await ask('DEL', ...skewed.slice(100, 2_900))
  await ask('SADD set member')
  await expectEven([...skewed.toSpliced(100, 2_800), 'set'])
  await ask('FLUSHDB')
  expect(await ask('RANDOMKEY')).toBe('$-1')
})

test('among the writes of its transaction', async () => {
  const { expectEven } = await start()
  const added = named(200, (i) => `b${i}`)
  const reset = ['DELRANGE b c', `MSET ${added.join(' 1 ')} 1`]
  await expectEven([...skewed.slice(0, -1), ...added], reset[1] as string, 'DEL zzz')
  await expectEven([...skewed.slice(0, -1), ...added], ...reset)
})

test('among the keys that the user may read', async () => {
  const { ask, expectEven } = await start()
  expect(await ask('ACL SETUSER ada on >secret-of-ada +@all ~job:* ~user:*')).toBe('+OK')
  expect(await ask('AUTH ada secret-of-ada')).toBe('+OK')
  await expectEven(skewed.filter((key) => /^(job|user):/.test(key)))
})

test('a large database is not counted, and its keys have about the same chance', { tags: 'long' }, async () => {
  const store = await databaseStore()
  const groups = ['a:', `job:${'long:'.repeat(4)}`, 'job:m', 'old:', 'user:', 'zz']
  const [size, value] = [90_000, Buffer.from('1')]
  for (const group of groups)
    await store.write(named(size, (i) => group + i).map((key) => ({ type: 'put', key: Buffer.from(key), value })))
  await store.database.compact()
  const count = vi.spyOn(KeyCounts.prototype, 'count')
  let seed = 1
  const random = () => {
    seed = (seed * 48_271) % 2_147_483_647
    return seed / 2_147_483_647
  }
  const ask = await connectTo((await served({ store, random })).address)
  const draws = async (length: number) => askLines(ask.peer, ...named(length, () => 'RANDOMKEY'))
  await ask('DELRANGE old: old;')
  const drawn = await draws(500)
  for (const group of groups) {
    const hits = drawn.filter((reply) => reply.includes(group)).length
    if (group === 'old:') expect(hits).toBe(0)
    else expect(Math.abs(hits - 100), group).toBeLessThan(50)
  }
  expect(new Set(drawn).size).toBeGreaterThan(490)
  expect(count).not.toHaveBeenCalled()
  await ask('FLUSHDB')
  expect(await ask('RANDOMKEY')).toBe('$-1')
  await ask('MSET b 1 y 1')
  expect(new Set(await draws(30)).size).toBe(2)
})
