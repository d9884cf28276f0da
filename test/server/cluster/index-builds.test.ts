// The leader's builds of indexes, on members in memory.
import { expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { ServedMembers } from './support/served-members.ts'

const size = 2_000

async function start() {
  const cluster = await ServedMembers.start(1, { version: newestClusterVersion })
  const ask = async (id: number, line: string): Promise<string> => {
    await using wire = await Wire.connect({ host: '127.0.0.1', port: cluster.port(id) })
    return await wire.call(...line.split(' ')).then(String, String)
  }
  const indexOn = (id: number) => cluster.members.store(id).indexes.applied().named(0, 'n')
  const until = async (holds: () => unknown): Promise<void> => {
    while (!holds()) await cluster.pass(0.1)
  }
  await ask(1, `MSET ${Array.from({ length: size }, (_, i) => `k${size + i} {"n":${i}}`).join(' ')}`)
  return { cluster, ask, indexOn, until }
}

test('the next leader continues a build at its position, beside writes on both sides of it', async () => {
  const { cluster, ask, indexOn, until } = await start()
  const first = cluster.members.store(1)
  const decide = first.decide.bind(first)
  const doneOn = (id: number): number => indexOn(id)?.progress?.done ?? 0
  vi.spyOn(first, 'decide').mockImplementation((decision) =>
    doneOn(1) < size / 2 ? decide(decision) : Promise.reject(new Error('The test holds the build.'))
  )
  await ask(1, 'VARVE.INDEX CREATE n')
  await until(() => doneOn(2) >= size / 2 && doneOn(3) >= size / 2)
  expect(await ask(2, 'VARVE.INDEX LIST')).toContain(`state,building,done,${doneOn(1)},`)
  const seen = [doneOn(1)]
  for (const id of [2, 3]) {
    const store = cluster.members.store(id)
    const own = store.decide.bind(store)
    vi.spyOn(store, 'decide').mockImplementation((decision) => {
      seen.push(indexOn(id)?.progress?.done ?? size)
      return own(decision)
    })
  }
  await cluster.kill(1)
  await cluster.members.elected()
  expect(await ask(2, `MSET k${size} {"n":-1} k${2 * size - 1} {"n":-2}`)).toBe('OK')
  await until(() => indexOn(2)?.isComplete)
  expect(seen).toEqual(seen.toSorted((a, b) => a - b))
  expect(await ask(3, 'VARVE.INDEX VERIFY n')).toContain(`ok,1,entries,${size},missing,0,extra,0`)
  expect(await ask(3, 'VARVE.COUNT WHERE n < 0')).toBe('2')
})

test('a build has no total until its keys are counted', async () => {
  const { ask } = await start()
  const script = "redis.call('VARVE.INDEX','CREATE','n');return(redis.call('VARVE.INDEX','LIST'))"
  expect(await ask(1, `EVAL ${script} 0`)).toMatch(/state,building,done,0,total,0,/)
  await ask(1, 'VARVE.INDEX DROP n')
  // After a write, the declaration cannot count the keys, and so takes the first step.
  expect(await ask(1, `EVAL redis.call('SET','a','b');${script} 0`)).toMatch(/state,building,done,[1-9]\d*,total,0,/)
})

test('an index that is marked as unmaintained is built again', async () => {
  const { cluster, ask, indexOn, until } = await start()
  await ask(1, 'VARVE.INDEX CREATE n')
  await until(() => indexOn(1)?.isComplete)
  const store = cluster.members.store(1)
  const bypass = vi.spyOn(store.indexes, 'mayExist', 'get').mockReturnValue(false)
  await ask(1, `SET k${size} {"n":-1}`)
  bypass.mockRestore()
  expect(await ask(2, 'VARVE.COUNT WHERE n = -1')).toBe('0')
  await store.decide({ keys: [], decide: ({ workspace }) => store.indexes.markUnmaintained(workspace, false) })
  expect([await ask(2, 'VARVE.COUNT WHERE n = -1'), await ask(2, 'VARVE.COUNT WHERE n = 0')]).toEqual(['1', '0'])
  await until(() => indexOn(1)?.isComplete)
  expect(await ask(3, 'VARVE.INDEX VERIFY n')).toContain(`ok,1,entries,${size},missing,0,extra,0`)
})

test('neighbours in a unique index and their format reach all members', async () => {
  const { cluster, ask, indexOn, until } = await start()
  const id = 1234567890123456789n
  const formats = () => [1, 2, 3].map((member) => cluster.members.store(member).databases.dataFormat)
  await ask(1, 'FLUSHDB')
  await ask(1, 'VARVE.INDEX CREATE n UNIQUE')
  await until(() => indexOn(1)?.isComplete)
  expect(await ask(1, `SET a {"n":${id}}`)).toBe('OK')
  expect(await ask(2, `SET b {"n":${id + 1n}}`)).toBe('OK')
  await until(() => [2, 3].every((member) => indexOn(member)?.record.neighbours))
  expect(formats()).toEqual([5, 5, 5])
  await cluster.kill(1)
  await cluster.members.elected()
  expect(await ask(3, `SET c {"n":${id + 1n}}`)).toContain(`cannot both have the key ${id + 1n}n`)
  expect(await ask(3, `VARVE.QUERY WHERE n = ${id + 1n} KEYS`)).toMatch(/,b$/)
})
