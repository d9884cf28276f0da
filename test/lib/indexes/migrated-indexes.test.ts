// The steps of db.migrate beside indexes by function. The users have three shapes, and each function knows only one.
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Database, Migration } from '../../../lib/index.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { modes, openAs } from '../support/modes.ts'
import { join } from '../support/sharers.ts'

type Db = Database<string, unknown> | Database
interface User {
  readonly mail?: string
  readonly email?: string
  readonly contact?: { readonly email: string }
}

const usersOf = (db: Db) => (db as Database).space<User>('users', { valueEncoding: 'json' })
const byMail = (user: User) => (user.mail as string).toLowerCase()
const byContact = (user: User) => (user.contact as { email: string }).email.toLowerCase()
const count = 300

function step<Value>(name: string, change: (user: User) => User | undefined): Migration<string, Value> {
  const run = async (db: unknown) => {
    const users = usersOf(db as Db)
    for await (const key of users.keys()) await users.update(key, (user) => user && change(user))
  }
  return { name, run }
}

const stepsOf = <Value>() => [
  step<Value>('rename', ({ mail }) => (mail === undefined ? undefined : { email: mail })),
  step<Value>('nest', ({ email }) => (email === undefined ? undefined : { contact: { email } }))
]

/** A closed database with users of the first shape, and their index. */
async function stored(unique: boolean): Promise<string> {
  await using db = await open(scratch())
  await usersOf(db).load(Array.from({ length: count }, (_, i) => [`u${i}`, { mail: `U${i}` }] as const))
  await usersOf(db).index('email', byMail, { unique }).ready
  return db.path
}

async function expectIndexed(db: Db, unique: boolean, index = usersOf(db).index('email')): Promise<void> {
  await index.ready
  expect([await index.get('u7'), await index.count()]).toEqual([{ contact: { email: 'U7' } }, count])
  expect((await index.verify()).ok).toBe(true)
  await expect(usersOf(db).put('old', { mail: 'x' })).rejects.toThrow("The index 'email' cannot take")
  if (!unique) return
  expect((await failureOf(() => usersOf(db).put('twin', { contact: { email: 'u7' } }))).code).toBe(
    'VARVE_DUPLICATE_KEY'
  )
}

describe.each(modes.flatMap((mode) => [false, true].map((unique) => ({ mode, unique }))))(
  'in $mode, unique: $unique',
  ({ mode, unique }) => {
    test('steps write past an undeclared index', async () => {
      const { db, owner } = await openAs(mode, {}, await stored(unique))
      await db.migrate(stepsOf())
      if (unique) expect((await failureOf(() => usersOf(db).put('a', {}))).message).toContain('is not declared')
      await usersOf(owner).index('email', byContact, { unique }).ready
      await expectIndexed(db, unique, usersOf(db).index('email', byContact, { unique }))
    })

    test('an index that fails on the earlier shapes is built again, and its objects stay valid', async () => {
      const { db, owner } = await openAs(mode, {}, await stored(unique))
      const declarers = mode === 'a sharing process' ? [owner, db] : [owner]
      const indexes = declarers.map((one) => usersOf(one).index('email', byContact, { unique }))
      await Promise.all([db.migrate(stepsOf()), mode === 'a sharing process' && owner.migrate(stepsOf())])
      for (const [i, one] of declarers.entries()) await expectIndexed(one, unique, indexes[i])
      await expectIndexed(db, unique, usersOf(db).index('email', byContact, { unique }))
    })

    test('a complete index that fails on a shape in between is built again', async () => {
      const { db, owner } = await openAs(mode, {}, await stored(unique))
      const either = (user: User) => (user.mail === undefined ? byContact(user) : byMail(user))
      await usersOf(owner).index('email', either, { unique }).ready
      const index = usersOf(db).index('email', either, { unique })
      await index.ready
      const reading = { name: 'read', run: () => expect(index.get('u7')).rejects.toThrow(/'email'/) }
      await db.migrate(stepsOf<unknown>().toSpliced(1, 0, reading))
      expect([await index.get('u7'), (await index.verify()).ok]).toEqual([{ contact: { email: 'U7' } }, true])
      await expect(usersOf(db).put('a', {})).rejects.toThrow("The index 'email' cannot take")
    })
  }
)

test.each(modes)('in %s, an index that accepts the writes stays in force, and is not built again', async (mode) => {
  const { db, owner } = await openAs(mode, {}, await stored(true))
  let progress = 0
  await usersOf(owner).index('email', byMail, { unique: true, onProgress: () => progress++ }).ready
  const index = usersOf(db).index('email', byMail, { unique: true })
  const run = async () => {
    await usersOf(db).put('new', { mail: 'New' })
    expect(await index.get('new')).toEqual({ mail: 'New' })
    expect((await failureOf(() => usersOf(db).put('twin', { mail: 'u1' }))).code).toBe('VARVE_DUPLICATE_KEY')
  }
  await db.migrate([{ name: 'add', run }])
  expect([await index.count(), progress]).toEqual([count + 1, 0])
})

test.each(modes)('in %s, a unique index refuses unchecked puts again after a step has thrown', async (mode) => {
  const { db } = await openAs(mode, {}, await stored(true))
  const run = async () => {
    await usersOf(db).put('twin', { mail: 'u1' })
    throw new Error('no good')
  }
  await expect(db.migrate([{ name: 'a', run }])).rejects.toThrow('no good')
  let round = 0
  const put = () => usersOf(db).put('a', { mail: `${round++}` })
  await expect.poll(() => put().catch(({ message }) => message)).toContain('is not declared')
})

test('ready reports the duplicates that steps have written past an index', async () => {
  await using db = await open(await stored(true))
  await db.migrate([{ name: 'a', run: () => usersOf(db).put('twin', { mail: 'u1' }) }])
  const { code, message } = await failureOf(() => usersOf(db).index('email', byMail, { unique: true }).ready)
  expect([code, message]).toEqual(['VARVE_DUPLICATE_KEY', expect.stringContaining('twin')])
})

test('a new owner lets the steps pass too', async () => {
  const owner = await join(await stored(true))
  const db = await join(owner.path)
  await db.migrate([{ name: 'leave', run: () => owner.close() }, ...stepsOf<string>()])
  await expectIndexed(db, true, usersOf(db).index('email', byContact, { unique: true }))
})

test.each([false, true])('beside an owner of the earlier release, with an early declaration: %s', async (isEarly) => {
  const old = await join(await stored(true))
  await usersOf(old).index('email', byMail, { unique: true }).ready
  const db = await join(old.path)
  const declare = () => usersOf(db).index('email', byContact, { unique: true })
  const early = isEarly ? declare() : undefined
  await db.migrate(stepsOf())
  await expectIndexed(db, true, early ?? declare())
})

test('a call with nothing to do mends an index that has failed before the migration of another process', async () => {
  const db = await join(await stored(false))
  const index = usersOf(db).index('email', byContact)
  await expect(index.ready).rejects.toThrow('email')
  await (await join(db.path)).migrate(stepsOf())
  expect(await db.migrate(stepsOf())).toEqual([])
  await expectIndexed(db, false, index)
})

describe.each(['shared', 'attach'])('the writes of another open with %s', (option) => {
  async function opens(unique: boolean): Promise<{ db: Database; other: Database }> {
    const path = await stored(unique)
    const db = await open(path, { shared: option === 'shared' })
    const other = await (option === 'shared' ? join(path) : open(path, { attach: true }))
    onTestFinished(() => other.close().then(() => db.close()))
    return { db, other }
  }

  async function expectRefused(db: Database, user: User, text: string): Promise<void> {
    const users = usersOf(db)
    const puts = [
      () => users.put('twin', user),
      () => users.batch([{ type: 'put', key: 'twin', value: user }]),
      () => users.update('twin', () => user),
      () => db.transaction((tx) => tx.space(users).put('twin', user))
    ]
    for (const put of puts) await expect(put(), String(put)).rejects.toThrow(text)
  }

  test('do not pass a unique index that is undeclared', async () => {
    const { db, other } = await opens(true)
    const run = async () => {
      await expectRefused(other, { mail: 'u1' }, 'is not declared')
      await Promise.all([other.put('elsewhere', 'value'), usersOf(other).del('u2')])
      await usersOf(other).hash('fields').set('name', {})
    }
    await db.migrate([{ name: 'a', run }])
  })

  test.each([false, true])('do not pass an index that fails on them, unique: %s', async (unique) => {
    const { db, other } = await opens(unique)
    const index = usersOf(db).index('email', byMail, { unique })
    await index.ready
    const run = async () => {
      await expectRefused(other, {}, "The index 'email' cannot take")
      await usersOf(other).put('new', { mail: 'New' })
      expect(await index.get('new')).toEqual({ mail: 'New' })
    }
    await db.migrate([{ name: 'a', run }])
  })

  test('do not pass a unique index that a step has passed', async () => {
    const { db, other } = await opens(true)
    const index = usersOf(db).index('email', byMail, { unique: true })
    await index.ready
    const run = async () => {
      await usersOf(db).put('u0', {})
      await expect(index.get('u7')).rejects.toThrow('cannot be read until the migration has ended')
      await expectRefused(other, { mail: 'u1' }, 'cannot check this write')
      await usersOf(db).put('u0', { mail: 'U0' })
    }
    await db.migrate([{ name: 'a', run }])
    await index.ready
    await usersOf(other).put('new', { mail: 'New' })
    expect(await index.count()).toBe(count + 1)
  })
})

test.each([false, true])('close finishes a build that follows the steps, shared: %s', async (shared) => {
  for (const isEarly of [false, true]) {
    const db = await open(await stored(false), { shared })
    if (isEarly) usersOf(db).index('email', byContact)
    await db.migrate(stepsOf())
    if (!isEarly) usersOf(db).index('email', byContact)
    await db.close()
    await using reader = await open(db.path, { readOnly: true })
    expect(await usersOf(reader).index('email', byContact).count()).toBe(count)
  }
})
