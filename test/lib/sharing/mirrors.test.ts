// Several opens of a shared directory in one thread, as hot reloads leave them.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { createMemoryBudget, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { codeOf } from '../support/sharers.ts'

const engineOf = (db: object) => Database.componentsOf(db as Database<unknown, unknown>).engine

test('they share one engine unless their options for it differ', async () => {
  const path = scratch()
  await using first = await open(path, { shared: true })
  await using second = await open(path, { shared: true, durability: 'os', events: { stall: () => {} } })
  await using small = await open(path, { shared: true, blockCacheBytes: 1 << 20 })
  await using elsewhere = await open(scratch(), { shared: true })
  expect([second, small, elsewhere].map((db) => engineOf(db) === engineOf(first))).toEqual([true, false, false])
})

test('an open uses its own memory budget, even if another one has the same size', async () => {
  const [path, one, other] = [scratch(), createMemoryBudget(), createMemoryBudget()]
  await using first = await open(path, { shared: true, memoryBudget: one })
  await using second = await open(path, { shared: true, memoryBudget: one })
  await using third = await open(path, { shared: true, memoryBudget: other })
  expect([second, third].map((db) => engineOf(db) === engineOf(first))).toEqual([true, false])
})

test('each has its own clock', async () => {
  const path = scratch()
  await using early = await open(path, { shared: true, clock: () => 1_000 })
  await early.put('session', 'ada', { ttl: 500 })
  await using late = await open(path, { shared: true, clock: () => 2_000 })
  expect(engineOf(late)).toBe(engineOf(early))
  expect([await late.get('session'), await early.get('session')]).toEqual([undefined, 'ada'])
})

test('each has its own encodings, snapshots and close', async () => {
  const path = scratch()
  await using first = await open(path, { shared: true })
  await first.space('users').put('ada', '1')
  await using second = await open(path, { shared: true, valueEncoding: 'json' })
  const [users, snapshot] = [second.space('users'), second.snapshot()]
  await first.space('users').put('ada', '2')
  await first.compact()
  await Promise.all([first.close(), first.close()])
  expect(await codeOf(() => first.get('a'))).toBe('VARVE_CLOSED')
  await users.increment('ada')
  await second.flush()
  expect([await users.get('ada', { snapshot }), await users.get('ada')]).toEqual([1, 3])
  await second.close()
  await using later = await open(path, { shared: true })
  expect([await later.space('users').get('ada'), engineOf(later) === engineOf(second)]).toEqual(['3', false])
})

test('a module that is evaluated again shares them too', async () => {
  const require = createRequire(import.meta.url)
  const cached = { ...require.cache }
  const reloaded = (): typeof open => {
    for (const name of Object.keys(require.cache))
      if (/dist.(lib|bundles)|native.index|varve\.node/.test(name)) delete require.cache[name]
    return require('../../../dist/lib/index.cjs').open
  }
  const [path, opens] = [scratch(), [reloaded(), reloaded()] as const]
  Object.assign(require.cache, cached)
  expect(opens[0]).not.toBe(opens[1])
  await using first = await opens[0](path, { shared: true })
  const listeners = process.listenerCount('beforeExit')
  await using second = await opens[1](path, { shared: true })
  expect([engineOf(second) === engineOf(first), process.listenerCount('beforeExit')]).toEqual([true, listeners])
  await first.list('jobs').push('a')
  await first.close()
  expect(await second.list('jobs').shift()).toBe('a')
})

test('each reports a damaged table once, and its end', async () => {
  const path = scratch()
  const options = { shared: true, blockCacheBytes: 0, compression: 'none', largeValueBytes: 0 } as const
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  await using owner = await open(path, { ...options, logger })
  await using other = await open(path, options)
  const heard = [owner, other].map((db) => {
    const events: string[] = []
    db.on('damage', ({ error }) => events.push(error?.code ?? 'ended'))
    return events
  })
  await owner.put('key', 'v'.repeat(3000))
  await owner.compact()
  await other.flush()
  const file = join(path, readdirSync(path).find((name) => name.endsWith('.sst')) as string)
  const bytes = readFileSync(file)
  const check = async (): Promise<void> => {
    for (const db of [owner, other]) await Database.componentsOf(db).damage.checkAgain()
    for (const db of [owner, other]) await db.resume()
  }
  writeFileSync(file, Buffer.from(bytes).fill(0, 1000, 1010), { flag: 'r+' })
  await expect(owner.get('key')).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  await check()
  writeFileSync(file, bytes, { flag: 'r+' })
  await check()
  for (const events of heard) expect(events).toEqual(['VARVE_CORRUPTION', 'ended'])
  expect(logger.error).toHaveBeenCalledTimes(1)
})
