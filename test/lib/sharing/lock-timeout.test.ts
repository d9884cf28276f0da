// The option lockTimeoutMs, and the adapters with it and with `shared`.
import { utimesSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Keyv } from 'keyv'
import { createStorage } from 'unstorage'
import { expect, test, vi } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { timers } from '../../../lib/base/timers.ts'
import { Disk } from '../../../lib/disk/fs.ts'
import { type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

type Options = Pick<OpenOptions, 'shared' | 'lockTimeoutMs'>

async function throughLevel(path: string, options: Options & { multithreading?: boolean }): Promise<unknown> {
  await using db = new VarveLevel(path, options)
  await db.put('key', 'value')
  return (await db.values().all())[0]
}

/** Each writes a value, reads it and closes. */
const users = Object.entries<(path: string, options: Options) => Promise<unknown>>({
  open: async (path, options) => {
    await using db = await open(path, options)
    await db.put('key', 'value')
    return await db.get('key')
  },
  Level: throughLevel,
  'Level with multithreading': (path, options) => throughLevel(path, { ...options, multithreading: true }),
  Keyv: async (path, options) => {
    const keyv = new Keyv(new KeyvVarve({ path, ...options }))
    await keyv.set('key', 'value')
    return keyv.get('key').finally(() => keyv.disconnect())
  },
  unstorage: async (path, options) => {
    const storage = createStorage({ driver: varveDriver({ path, ...options }) })
    await storage.setItem('key', 'value')
    return storage.getItem('key').finally(() => storage.dispose())
  }
})

test.each(users)('%s waits for the holder of the lock', async (_, use) => {
  const path = scratch()
  await (await open(path)).close()
  const holder = await open(path, { readOnly: true, lock: true })
  const used = use(path, { lockTimeoutMs: 600_000 })
  expect(await Promise.race([used, sleep(30, 'waits')])).toBe('waits')
  await holder.close()
  expect(await used).toBe('value')
})

test.each(users)('%s works beside a shared owner', async (_, use) => {
  await using owner = await open(scratch(), { shared: true })
  expect(await use(owner.path, { shared: true })).toBe('value')
})

test.each([{}, { readOnly: true, lock: true }, { shared: true }])(
  'with %j, the wait ends in VARVE_LOCKED',
  async (options) => {
    await using holder = await open(scratch())
    const startMs = performance.now()
    const { code, message } = await failureOf(() => open(holder.path, { ...options, lockTimeoutMs: 30 }))
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(30)
    expect([code, message]).toEqual(['VARVE_LOCKED', expect.stringMatching(`process ${process.pid} .*shared`)])
  }
)

test.each([{}, { shared: true }])('with %j, the time starts again with each holder', async (options) => {
  await using holder = await open(scratch())
  const [{ lock }, { monotonicMs }, hourMs] = [Disk.prototype, timers, 3_600_000]
  let holders = 0
  using _now = vi.spyOn(timers, 'monotonicMs').mockImplementation(() => monotonicMs() + holders * hourMs)
  using _lock = vi.spyOn(Disk.prototype, 'lock').mockImplementation(async function (this: Disk, ...all) {
    if (++holders === 10) await holder.close()
    utimesSync(`${holder.path}/LOCK`, holders, holders)
    return lock.apply(this, all)
  })
  await using db = await open(holder.path, { ...options, lockTimeoutMs: 2 * hourMs })
  expect([holders, await db.increment('n')]).toEqual([10, 1])
})

test('invalid uses are refused', async () => {
  await using db = await open(scratch())
  expect((await failureOf(() => open(db.path, { lockTimeoutMs: -1 }))).message).toMatch(/lockTimeoutMs must be/)
  expect((await failureOf(() => new KeyvVarve({ db, shared: true }))).message).toMatch(/to open\(\)/)
})
