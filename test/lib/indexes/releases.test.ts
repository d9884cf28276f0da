// An index that a process has declared holds for it whatever another release does, or its calls reject with the cause.
// test/system/library/release-orders.test.ts has all orders of two releases.
import { describe, expect, onTestFinished, test } from 'vitest'
import { isStoredAsUnique } from '../../../lib/indexes/local/catalog.ts'
import { scratch } from '../../support/directory.ts'
import { modes, openAs } from '../support/modes.ts'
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

describe('a declaration that differs from that of another process', () => {
  const minified = (u: User) => u.email

  async function beside(owner: 'app' | 'job') {
    const first = await start()
    const second = await start(first.path)
    const [app, job] = owner === 'app' ? [first, second] : [second, first]
    const used = app.index('id', minified, unique)
    await app.put('ada', ada)
    return { app, job, used, index: job.index('id', email, unique) }
  }

  test.each(['app', 'job'] as const)('disturbs nobody while its process puts nothing (%s first)', async (owner) => {
    const { app, job, used, index } = await beside(owner)
    await used.ready
    const { id } = used.live.record
    await Promise.all([job.del('a'), job.space('other').put('a', ada), job.hash('h').set('a', {})])
    for (const read of [() => index.get('ada'), () => job.index('id', email, unique).count()])
      await expect(read()).rejects.toThrow(/'id' is suspended.* version\..*await index.ready/)
    expect([await outcomeOf(app.put('eve', ada)), await used.get('ada')]).toEqual(['VARVE_DUPLICATE_KEY', ada])
    expect(used.live.record.id).toBe(id)
    await app.close()
    expect(await whenRestored('id', () => index.get('ada'))).toEqual(ada)
  })

  test.each<[string, (job: Users) => Promise<unknown>]>([
    ['ready', (job) => job.index('id').ready],
    ['put', (job) => job.put('bo', { email: 'bo' })],
    ['putIf', (job) => job.putIf('bo', { email: 'bo' }, { absent: true })],
    ['a batch', (job) => job.space('other').batch([{ type: 'put', space: job, key: 'bo', value: { email: 'bo' } }])],
    ['a transaction', (job) => job.transaction((tx) => tx.put('bo', { email: 'bo' }))]
  ])('takes effect with %s, also after a refused read', async (_, call) => {
    for (const hasRead of [false, true]) {
      const { app, job, index } = await beside('app')
      if (hasRead) await expect(index.get('ada')).rejects.toThrow('version')
      await call(job)
      expect([await index.get('ada'), await outcomeOf(job.put('eve', ada))]).toEqual([ada, 'VARVE_DUPLICATE_KEY'])
      await expect(app.put('cy', { email: 'cy' })).rejects.toThrow(/'id' is suspended.*replaced.* version\./)
    }
  })

  test('checks the put that makes it take effect, and takes effect only once', async () => {
    const { app, job } = await beside('app')
    expect(await outcomeOf(job.put('eve', ada))).toBe('VARVE_DUPLICATE_KEY')
    await app.index('id', minified, unique).ready
    await expect(job.put('bo', { email: 'bo' })).rejects.toThrow('has replaced it')
  })

  test('does not take the database over for a further index', async () => {
    const app = await start()
    const used = app.index('id', minified, unique)
    await app.put('ada', ada)
    const job = await start(app.path)
    const [added] = [job.index('born', born), job.index('id', email, unique)]
    expect(await outcomeOf(added.count())).toBe('VARVE_OWNER_ONLY')
    expect(await used.get('ada')).toEqual(ada)
    await job.put('bo', { email: 'bo', born: 1 })
    expect([await added.count(), await job.index('id').count()]).toEqual([2, 2])
  })

  test.each<[string, (job: Users) => Promise<unknown>]>([
    ['ready', (job) => outcomeOf(job.space<string, User>('reports').index('born', born).ready)],
    ['a put', (job) => job.space('reports').put('a', ada)]
  ])('does not take effect with %s for a further index', async (_, call) => {
    const { app, job, used } = await beside('app')
    const added = job.space<string, User>('reports').index('born', born)
    await call(job)
    await expect(added.count()).rejects.toThrow(/another function for 'id'.* version/)
    expect([await outcomeOf(app.put('eve', ada)), await used.get('ada')]).toEqual(['VARVE_DUPLICATE_KEY', ada])
  })

  test('takes effect together with a further index if the program awaits both', async () => {
    const { job, index } = await beside('app')
    const added = job.index('born', born)
    await Promise.all([added.ready, index.ready])
    expect([await added.get(1815), await index.get('ada')]).toEqual([ada, ada])
  })

  describe.each([
    ['function', (db: Users) => db.index('id', minified, unique), (db: Users) => db.index('id', email, unique)],
    ['field', (db: Users) => db.index('id', 'email', unique), (db: Users) => db.index('id', 'email')]
  ])('by %s, which is in effect only because its process was alone,', (_, ofApp, ofJob) => {
    async function alone(hasMetApp = false): Promise<Users> {
      const app = await start()
      ofApp(app)
      await app.put('ada', ada)
      if (!hasMetApp) await app.close()
      const job = await start(app.path)
      const index = ofJob(job)
      if (hasMetApp) await expect(index.count()).rejects.toThrow('suspended')
      await app.close()
      expect(await whenRestored('id', () => index.count())).toBe(1)
      return job
    }

    test.each([true, false])('gives way for good to a process that starts later (%#)', async (hasMetApp) => {
      const job = await alone(hasMetApp)
      await job.space('other').put('a', ada)
      const used = ofApp(await start(job.path))
      expect(await used.get('ada')).toEqual(ada)
      for (const db of [job, await start(job.path)]) await expect(ofJob(db).count()).rejects.toThrow('suspended')
      expect(await used.get('ada')).toEqual(ada)
    })

    test.each<[string, (job: Users) => Promise<unknown>]>([
      ['a put', (job) => job.put('ada', ada)],
      ['ready', (job) => job.index('id').ready.then(() => job.drain())],
      [
        'many writes to another space',
        async (job) => {
          for (let n = 0; n < 1_000; n++) await job.space('other').put('a', ada)
        }
      ]
    ])('stays in effect after %s', async (_, call) => {
      const job = await alone()
      await call(job)
      await expect(ofApp(await start(job.path)).count()).rejects.toThrow('suspended')
      expect(await job.index('id').count()).toBe(1)
    })
  })

  test('stays in effect under the next owner after a put', async () => {
    const first = await start()
    const app = await start(first.path)
    const used = app.index('id', 'email')
    await app.put('ada', ada)
    await first.close()
    await app.drain()
    await expect((await start(app.path)).index('id', 'born').count()).rejects.toThrow('suspended')
    expect(await used.get('ada')).toEqual(ada)
  })

  test('takes effect at once if it replaces a declaration of its own open', async () => {
    const { app } = await beside('app')
    await (await start(app.path)).index('id', minified, unique).ready
    expect(await app.index('id', born, unique).get(1815)).toEqual(ada)
  })

  test('by field waits in the same way', async () => {
    const old = await start()
    await old.index('id', 'email').ready
    await old.put('ada', ada)
    const next = await start(old.path)
    await expect(next.index('id', 'born').get(1815)).rejects.toThrow('await index.ready')
    expect(await old.index('id').get('ada')).toEqual(ada)
    await next.put('bo', { born: 1 })
    expect(await next.index('id').get(1815)).toEqual(ada)
  })

  test('takes effect by itself if no running process has declared the stored index', async () => {
    const { app, job } = await beside('app')
    await job.close()
    await app.close()
    expect(await (await start(app.path)).index('id', born).get(1815)).toEqual(ada)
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
  async function left(): Promise<string> {
    await using first = await users(0)
    await Promise.all([
      first.index('id', email, unique).ready,
      first.space<string, User>('my people').index('id', email, unique).ready
    ])
    await first.space<string, User>('other').index('born', born).ready
    await first.batch([
      { type: 'put', key: 'ada', value: ada },
      { type: 'put', key: 'bo', value: { email: 'bo' } }
    ])
    return first.path
  }

  test.each(modes)('cannot put past a unique index, but deletes (%s)', async (mode) => {
    const { db, owner } = await openAs(mode, {}, await left())
    const refused = [
      () => db.put('a', ada),
      () => db.putIf('a', ada, { absent: true }),
      () => db.update('ada', () => ({ email: 'bo' })),
      () => db.transaction((tx) => tx.put('a', ada)),
      () => db.load([['a', ada]]),
      () =>
        db.space('other').batch([
          { type: 'put', key: 'a', value: ada },
          { type: 'put', space: db, key: 'a', value: ada }
        ])
    ]
    for (const call of refused)
      await expect(call()).rejects.toThrow(/dropIndex\('id'\).*"varve index drop id --dir <dir>"/)
    await expect(db.space('my people').put('a', ada)).rejects.toThrow("--dir <dir> --space 'my people'")
    expect([await db.keys().all(), await db.space('other').count()]).toEqual([['ada', 'bo'], 0])
    await Promise.all([db.del('bo'), db.hash('h').set('a', 1), db.space('other').put('a', ada)])
    expect(await outcomeOf(db.put('a', ada))).toBe('VARVE_INVALID_ARGUMENT')
    void owner.dropIndex('id')
    await owner.put('a', ada)
    await db.put('b', ada)
  })

  test.each(modes)('may change the expiry of an entry (%s)', async (mode) => {
    const { db } = await openAs(mode, {}, await left())
    expect([await db.touch('ada', { ttl: 3_600_000 }), await db.persist('ada')]).toEqual([true, true])
    expect(await db.transaction((tx) => tx.touch('bo', { ttl: 3_600_000 }))).toBe(true)
    expect(await outcomeOf(db.put('bo', ada))).toBe('VARVE_INVALID_ARGUMENT')
  })

  test('may put as soon as it has declared the index', async () => {
    await using db = await openUsers(await left())
    expect(() => db.putSync('a', ada)).toThrow('dropIndex')
    await db.del('bo')
    db.index('id', email, unique)
    await db.put('cy', { email: 'bo' })
    expect(await outcomeOf(db.put('a', ada))).toBe('VARVE_DUPLICATE_KEY')
  })

  test('may put once another process has the function', async () => {
    const path = await left()
    await using job = await openUsers(path, { shared: true, ownerTimeoutMs: 600_000 })
    const app = await start(path)
    app.index('id', email, unique)
    await expect.poll(() => outcomeOf(job.put('a', ada))).toBe('VARVE_DUPLICATE_KEY')
    await job.put('cy', { email: 'cy' })
    expect(await app.index('id').count()).toBe(3)
  })

  test.each([true, false])('recognises unique: %s in an index of 0.3.0', async (unique) => {
    await using db = await users(3)
    const { ready, live } = db.index('id', email, { unique })
    await ready
    const { unique: _, ...record } = live.record
    expect(isStoredAsUnique(live.store, record)).toBe(unique)
  })
})
