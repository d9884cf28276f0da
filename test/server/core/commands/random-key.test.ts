// RANDOMKEY gives each key the same chance, whatever the names and the earlier deletes are.
import { expect, test } from 'vitest'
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
