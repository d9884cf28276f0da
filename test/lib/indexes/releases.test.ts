// An index that a process has declared holds for it whatever another release does, or its calls reject with the cause.
// test/system/library/release-orders.test.ts has all orders of two releases.
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { isStoredAsUnique } from '../../../lib/indexes/local/catalog.ts'
import { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { scratch } from '../../support/directory.ts'
import { openRelease, whenRestored } from '../support/releases.ts'
import { keyOf, keysOf, openUsers, outcomeOf, type User, type Users, users } from '../support/users.ts'

const unique = { unique: true }
const email = (user: User) => user.email
const born = (user: User) => user.born
const ada = { email: 'ada', born: 1815 }
const duplicateIn = (db: Users) => outcomeOf(whenRestored('id', () => db.put('eve', { email: 'ada' })))

async function start(path = scratch()): Promise<Users> {
  const db = await openRelease<User>(path)
  onTestFinished(() => db.close())
  return db
}

describe('in a shared database', () => {
  test('a suspended unique index refuses each kind of put, and later reports the duplicates of the others', async () => {
    const old = await start()
    const index = old.index('id', 'email', unique)
    await old.put('ada', ada)
    const next = await start(old.path)
    await next.index('id', 'born').ready
    const refused = [
      () => old.put('a', ada),
      () => old.space('other').batch([{ type: 'put', space: old, key: 'a', value: ada }]),
      () => old.putIf('a', ada, { absent: true }),
      () => old.increment('n'),
      () => old.transaction((tx) => tx.put('a', ada)),
      () => old.query({ where: { id: 'ada' } }),
      () => index.get('ada'),
      () => index.ready
    ]
    for (const call of refused) await expect(call()).rejects.toThrow(/'id' is suspended.*replaced.*"born"/)
    await Promise.all([old.del('a'), old.space('other').put('a', ada), next.put('twin', ada)])
    await next.close()
    expect([await duplicateIn(old), await index.count()]).toEqual(['VARVE_DUPLICATE_KEY', 2])
    await expect(index.ready).rejects.toThrow("'ada' and 'twin'")
  })

  test('an index returns only after the last process of the other release', async () => {
    const old = await start()
    old.index('id', email, unique)
    await old.put('ada', ada)
    const [first, second] = [await start(old.path), await start(old.path)]
    await first.index('id', born).ready
    await second.index('id', 'born').ready
    await first.index('id', 'born').ready
    await first.drain()
    await second.close()
    expect(await outcomeOf(old.put('a', {}))).toBe('VARVE_CLOSED')
    await first.close()
    expect(await duplicateIn(old)).toBe('VARVE_DUPLICATE_KEY')
  })

  test('an owner that lacks the function hands over when the other release has gone', async () => {
    const old = await start()
    old.index('id', email, unique)
    await old.put('ada', ada)
    const [next, tool] = [await start(old.path), await start(old.path)]
    await next.index('id', born).ready
    await next.dropIndex('id')
    await tool.index('id', 'born').ready
    expect(next.indexes()).toEqual(['id'])
    await tool.close()
    expect([await duplicateIn(old), await duplicateIn(next)]).toEqual(['VARVE_DUPLICATE_KEY', 'VARVE_DUPLICATE_KEY'])
  })

  test('a put that waits for the build is checked before another process drops the index', async () => {
    const filled = await users(2000)
    await filled.close()
    const [old, next] = [await start(filled.path), await start(filled.path)]
    old.index('id', 'email', unique)
    const [outcome] = await Promise.all([outcomeOf(old.put('a', { email: 'u1999' })), next.dropIndex('id')])
    expect(outcome).toBe('VARVE_DUPLICATE_KEY')
  })

  test('the declaration of a stored index does not undo a later drop', async () => {
    const owner = await start()
    const db = await start(owner.path)
    await owner.index('id', 'email', unique).ready
    await db.index('id', 'email', unique).ready
    await owner.dropIndex('id')
    await expect(db.put('a', ada)).rejects.toThrow('has dropped it')
  })

  test('a closure with other keys refuses puts until its process is the owner', async () => {
    const by = (name: keyof User) => (user: User) => user[name] as string
    const old = await start()
    old.index('id', by('born'), unique)
    await old.put('ada', ada)
    const next = await start(old.path)
    const index = next.index('id', by('email'), unique)
    await expect(index.ready).rejects.toThrow('other keys')
    await expect(next.put('eve', { email: 'ada' })).rejects.toThrow('other keys')
    await old.close()
    expect([await duplicateIn(next), await index.get('ada')]).toEqual(['VARVE_DUPLICATE_KEY', ada])
  })

  test('a declaration ends with its own drop or its space, and the use of a name is none', async () => {
    const owner = await start()
    const db = await start(owner.path)
    await db.space('people').index('id', 'email', unique).ready
    await owner.index('id', 'email', unique).ready
    await db.index('id').ready
    await Promise.all([owner.dropSpace('people'), owner.dropIndex('id'), owner.put('a', ada)])
    await owner.close()
    await Promise.all([db.put('b', ada), db.space('people').put('a', ada)])
    expect([db.indexes(), db.space('people').indexes()]).toEqual([[], []])
  })
})

test.each([{ readOnly: true }, { attach: true }])(
  'a reader with %j reads only what it has declared',
  async (options) => {
    await using writer = await users(50)
    await writer.index('id', 'email').ready
    await using reader = await openUsers(writer.path, options)
    const index = reader.index('id', 'email')
    await using begun = index.iterator()
    await begun.next()
    const after = async (change: Promise<void>): Promise<unknown> => {
      await change
      if (options.readOnly) await reader.refresh()
      return outcomeOf(reader.query({ where: { id: 'u1' } }).then(keysOf))
    }
    expect(await after(writer.dropIndex('id'))).toBe('VARVE_CLOSED')
    expect(await after(writer.index('id', 'born').ready)).toBe('VARVE_CLOSED')
    expect(await after(writer.index('id', 'email').ready)).toEqual([keyOf(1)])
    expect(await index.count()).toBe(50)
    await expect(begun.all()).rejects.toThrow('built again during this read')
  }
)

describe('a writer without the function', () => {
  test.each([false, true])('warns once of a unique index, with shared: %s', async (shared) => {
    const first = await users(0)
    await Promise.all([first.index('id', email, unique).ready, first.index('born', born).ready])
    await first.close()
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    await using cron = await openUsers(first.path, { shared })
    await cron.del('a')
    expect(warn.mock.calls).toEqual([])
    for (const key of 'ab') await cron.put(key, ada)
    expect(warn.mock.calls).toEqual([[expect.stringContaining("The unique index 'id' of the default space")]])
    await expect(cron.index('id', email, unique).ready).rejects.toThrow("'a' and 'b'")
  })

  test('is warned once if another process is the owner', async () => {
    const first = await users(0)
    await first.index('id', email, unique).ready
    await first.close()
    const logger = () => ({ info: vi.fn(), warn: vi.fn(), error: vi.fn() })
    await using owner = await openRelease(first.path, { logger: logger() })
    const writes: ((db: Users) => Promise<unknown>)[] = [
      (db) => db.put('a', ada),
      (db) => db.putIf('b', ada, { absent: true }),
      (db) => db.transaction((tx) => tx.put('a', ada)),
      (db) => db.batch([{ type: 'put', key: 'a', value: { email: 'a'.repeat(20_000) } }])
    ]
    for (const write of writes) {
      const log = logger()
      await using cron = await openRelease<User>(owner.path, { logger: log })
      await Promise.all([cron.del('a'), cron.space('other').put('a', ada)])
      expect(log.warn.mock.calls).toEqual([])
      await write(cron)
      await write(cron)
      expect(log.warn.mock.calls).toEqual([[expect.stringContaining("The unique index 'id'")]])
    }
  })

  test('tells the log of a server', async () => {
    const first = await users(0)
    await first.index('id', email, unique).ready
    await first.close()
    const store = await DatabaseStore.open(first.path)
    onTestFinished(() => store.close())
    const reported = new Promise((resolve) => store.database.on('background-error', resolve))
    await store.write([{ type: 'put', key: Buffer.from('a'), value: Buffer.from('{}') }])
    expect(await reported).toMatchObject({ what: "maintaining the index 'id'" })
  })

  test.each([true, false])('recognises unique: %s in an index of 0.3.0', async (unique) => {
    await using db = await users(3)
    const { ready, live } = db.index('id', email, { unique })
    await ready
    const { unique: _, ...record } = live.record
    expect(isStoredAsUnique(live.store, record)).toBe(unique)
  })
})
