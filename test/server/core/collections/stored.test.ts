// The table of features, third part: collections in the files of a server. keys.test.ts has the first part.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import native from '#native'
import { operationsOf } from '../../../../lib/bytes/batch-reader.ts'
import { idOf } from '../../../../lib/collections/structures/head.ts'
import { isSubkey, isTimerKey, ownerOf } from '../../../../lib/collections/structures/subkeys.ts'
import { Database } from '../../../../lib/database/database.ts'
import { repair, restore, verify } from '../../../../lib/index.ts'
import { Backups } from '../../../../server/core/backup/backups.ts'
import { scratch } from '../../../support/directory.ts'
import { run as varve } from '../../cli/support/in-process.ts'
import { type Call, outcomeOf } from '../../support/decoding-client.ts'
import { atEnd, databaseStore } from '../../support/served.ts'
import { examplesOf, needsNoRoom } from './support/examples.ts'
import {
  add,
  count,
  eachSample,
  expectAll,
  expectAt,
  fillAll,
  membersOf,
  pop,
  sampleKeys,
  samples,
  sizeOf,
  verbs
} from './support/samples.ts'
import { expectNoOrphans, filledWorld, idOfSubkey, idsOfHeads, type World, worldOn } from './support/world.ts'

const atMs = 4_000_000_000_000

/** The samples expire, and database 1 has copies of them, in the space that database 2 had. */
async function spread(call: Call): Promise<void> {
  await eachSample(({ key }) => Promise.all([call('COPY', key, key, 'DB', 2), call('PEXPIREAT', key, atMs)]))
  await call('SWAPDB', 1, 2)
}

async function expectSpread(world: World): Promise<void> {
  const { call } = world
  for (const database of [1, 0]) {
    await call('SELECT', database)
    await expectAll(call)
    const times = await Promise.all(sampleKeys.map((key) => call('PEXPIRETIME', key)))
    expect([new Set(times), await call('DBSIZE')]).toEqual([new Set([database === 0 ? atMs : -1]), samples.length])
  }
  await expectNoOrphans(world)
}

async function stop({ server, store }: World): Promise<string> {
  await server.stop(0)
  await store.close()
  return store.database.path
}

test('a restart, verify and repair; the cursors of scans stay valid', async () => {
  let world = await filledWorld()
  await spread(world.call)
  const [cursor] = (await world.call('SSCAN', 'set:large', 0)) as [string]
  const next = await world.call('SSCAN', 'set:large', cursor)
  const path = await stop(world)
  world = await worldOn(await databaseStore(path))
  await expectSpread(world)
  expect(await world.call('SSCAN', 'set:large', cursor)).toEqual(next)
  await world.store.database.compact()
  await stop(world)
  expect(await verify(path)).toMatchObject({ ok: true })
  expect(await repair(path)).toMatchObject({ ok: true, isLossy: false })
  await expectSpread(await worldOn(await databaseStore(path)))
})

test('a backup has the collections of its moment, and its restore makes other ids than its source', async () => {
  const [store, directory] = [await databaseStore(), scratch()]
  const source = { database: store.database, catchUp: async () => {} }
  const backups = await Backups.open({ source, dir: join(directory, 'backups'), keep: 1 })
  atEnd(() => backups.close())
  const world = await worldOn(store, { backups })
  await fillAll(world.call)
  await spread(world.call)
  expect(await world.call('SAVE')).toBe('OK')
  await eachSample((sample) => world.call(...pop(sample)))
  await restore(join(directory, 'backups'), join(directory, 'restored'))
  const restored = await worldOn(await databaseStore(join(directory, 'restored')))
  await expectSpread(restored)
  for (const { call } of [world, restored]) await eachSample(({ key }) => call('COPY', key, `new ${key}`))
  expect(new Set([...(await idsOfHeads(store)), ...(await idsOfHeads(restored.store))]).size).toBe(10 + 2 * 5)
})

test('export and import', async () => {
  const [from, to] = [await filledWorld(), await worldOn(await databaseStore())]
  await spread(from.call)
  const file = join(scratch(), 'all.jsonl')
  for (const database of ['0', '1']) {
    for (const [verb, { server }] of [
      ['export', from],
      ['import', to]
    ] as const) {
      const { code, stderr } = await varve([
        verb,
        `${file}${database}.jsonl`,
        '--port',
        `${server.address.port}`,
        '--db',
        database
      ])
      expect(code, stderr).toBe(0)
    }
  }
  await expectSpread(to)
})

test('DUMP and RESTORE', async () => {
  const world = await filledWorld()
  await eachSample(async (sample) => {
    const payload = Buffer.from((await world.call('DUMP', sample.key)) as string, 'latin1')
    expect(await world.call('RESTORE', 'restored', 0, payload, 'REPLACE')).toBe('OK')
    await expectAt(world.call, sample, 'restored')
  })
  await expectNoOrphans(world)
})

test('the change feed names the key of each change, and shows no head and no part', async () => {
  const { call } = await filledWorld()
  await eachSample(async (sample) => {
    const [since] = (await call('CHANGES', 'SINCE', 'NOW')) as [number]
    const { key } = sample
    for (const words of [add(sample), pop(sample), ['PEXPIREAT', key, atMs], ['DEL', key]]) await call(...words)
    const changes = async (...options: string[]): Promise<string[]> => {
      const [, all] = (await call('CHANGES', 'SINCE', since, ...options)) as [number, unknown[][]]
      return all.map(([type, , , ...rest]) => [type, ...rest].join(' '))
    }
    const written = [-1, -1, atMs].map((expiry) => `collection ${key} ${expiry}`)
    expect(await changes('WITHCOLLECTIONS')).toEqual([...written, `del ${key}`])
    expect(await changes()).toEqual([...written, `del ${key}`])
  })
})

test('on a full disk, nothing is added, and pops and deletes go on', async () => {
  const before = await filledWorld()
  const store = await databaseStore(await stop(before), { diskReserveBytes: 2 ** 52 })
  await expect.poll(() => store.database.health, { interval: 5 }).toBe('stopped')
  const world = await worldOn(store)
  const { call } = world
  await eachSample(async (sample) => {
    const { key, type } = sample
    const refused = [await call(...add(sample)), await call('COPY', key, 'copy')]
    expect(refused.map(outcomeOf)).toEqual(['-MISCONF', '-MISCONF'])
    await expectAt(call, sample)
    // The refusal of one request does not reach its neighbours in a pipeline.
    const replies = await Promise.all([add(sample), pop(sample), add(sample)].map((words) => call(...words)))
    expect(replies.map(outcomeOf)).toEqual(['-MISCONF', 'done', '-MISCONF'])
    expect(await call(...count(sample))).toBe(sizeOf(sample) - 1)
    const removals = examplesOf(verbs[type].group, key).filter(needsNoRoom)
    for (const words of [...removals, ['DEL', key]]) expect(outcomeOf(await call(...words)), `${words}`).toBe('done')
  })
  expect(await call('DBSIZE')).toBe(0)
  await expectNoOrphans(world)
})

test('every record that writes subkeys also names the key of their head', async () => {
  const { store, call } = await filledWorld()
  await eachSample(async ({ key, type }) => {
    await call('COPY', key, 'copy')
    for (const words of examplesOf(verbs[type].group, key)) await call(...words)
    await Promise.all([call('RENAME', 'copy', key), call('MOVE', key, 1)])
  })
  // These results are stored in several records.
  await call('SADD', 'many', ...membersOf(4_100))
  await call('ZUNIONSTORE', 'scores', 1, 'many')
  await call('COPY', 'many', 'scores', 'REPLACE')
  await call('DEL', 'scores')

  const { engine, history } = Database.componentsOf(store.database)
  const keyOfId = new Map<string, string>()
  const seen = { records: 0, withoutHead: 0 }
  for (let index = 1; index <= native.walState(engine).index; index++) {
    const [ids, keys] = [new Set<string>(), new Set<string>()]
    let hasHead = false
    for (const operation of operationsOf(history.read(index, 0)[0]?.payload as Uint8Array, true)) {
      const key = Buffer.from(operation.type === 'deleteRange' ? operation.range.gte : operation.key)
      const value = operation.type === 'put' ? Buffer.from(operation.value as Uint8Array) : undefined
      const name = (id: Buffer | undefined, text: string) => id && keyOfId.set(id.toString('hex'), text)
      if (operation.space !== 0) {
        keys.add(`${key}`)
        hasHead = true
        if (value !== undefined) name(idOf(value), `${key}`)
      } else if (isSubkey(key) && !isTimerKey(key)) {
        ids.add(idOfSubkey(key))
        const owner = key[0] === 2 && value !== undefined ? ownerOf(key, value) : undefined
        if (owner !== undefined) keys.add(`${owner.key}`) && name(owner.id, `${owner.key}`)
      }
    }
    for (const id of ids) expect([...keys], `record ${index}`).toContain(keyOfId.get(id))
    if (ids.size > 0) seen[hasHead ? 'records' : 'withoutHead']++
  }
  expect(seen.records).toBeGreaterThan(20)
  expect(seen.withoutHead).toBeGreaterThan(1)
})
