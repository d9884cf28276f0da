// Concurrent calls of a process that is not the owner have the results that they have in a single process.
import { expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { pair } from '../support/sharers.ts'

test('a read of keys sees the earlier writes and no later one', async () => {
  const { owner, db } = await pair()
  const reads = [() => db.get('a'), () => db.has('a'), () => db.getMany(['b', 'a']), () => db.ttl('a')]
  for (const write of [() => db.del('a'), () => db.clear(), () => db.put('a', 'x'.repeat(50_000), { expiresAt: 1 })]) {
    const found = await Promise.all(reads.map((read) => Promise.all([db.put('a', '1'), read(), write()])))
    expect(found.map(([, one]) => one)).toEqual(['1', true, [undefined, '1'], Number.POSITIVE_INFINITY])
  }
  await Promise.allSettled([db.put('a', '1'), db.get('a'), db.put('a', '2'), db.close()])
  expect(await owner.get('a')).toBe('2')
})

test('Level reads the state at the call', async () => {
  await using db = new VarveLevel((await pair()).db.path, { shared: true })
  await db.open()
  const calls = [db.put('a', '1'), db.get('a'), db.hasMany(['a']), db.del('a')]
  expect(await Promise.all(calls)).toEqual([undefined, '1', [true], undefined])
})

test.each(['shared', 'attach'])("with %s, Keyv's delete is true once for each key", async (mode) => {
  await using owner = await open(scratch(), { shared: mode === 'shared' })
  await using db = await open(owner.path, { [mode]: true })
  const [first, store] = [new KeyvVarve({ db: owner }), new KeyvVarve({ db })]
  const calls = [store.delete('a'), store.set('a', '1'), store.delete('a'), store.delete('a'), store.set('a', '2')]
  expect([...(await Promise.all(calls)), await store.get('a')]).toEqual([false, true, true, false, true, '2'])
  expect((await Promise.all([store.delete('a'), first.delete('a')])).sort()).toEqual([false, true])
  const keys = Array.from({ length: 2000 }, (_, i) => `token:${i}`)
  await store.setMany(keys.map((key) => ({ key, value: '' })))
  await owner.flush()
  expect(await Promise.all([store.deleteMany(keys), store.deleteMany(keys)])).toEqual([true, false])
})
