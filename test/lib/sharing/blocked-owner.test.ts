// Opens of a shared database while the process with the lock does not answer.
import { rmSync, utimesSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'
import { openIn } from '../../../lib/database/open.ts'
import { type Database, open, repair } from '../../../lib/index.ts'
import { realEnvironment } from '../../../lib/options/options.ts'
import { Outbox } from '../../../lib/sharing/processes/outbox.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { hurry } from '../support/hurry.ts'
import { codeOf, inThread, isOwner, join, type Options } from '../support/sharers.ts'

const patient = { ownerTimeoutMs: 600_000 }

const usersOf = (db: Database) =>
  db
    .space<string, { email: string }>('users', { valueEncoding: 'json' })
    .withIndexes({ email: { on: 'email', unique: true }, size: (user) => user.email.length })

async function filled(options?: Options): Promise<string> {
  const db = await join(scratch(), options)
  await usersOf(db).index('size').ready
  await usersOf(db).put('ada', { email: 'ada' })
  await db.list('jobs').push('one')
  await db.close()
  return db.path
}

const readAll = async (db: Database) => [
  db.getSync('n'),
  await db.space('users').keys().all(),
  await usersOf(db).count({ where: { email: 'ada' } }),
  await usersOf(db).count({ where: { size: 3 } }),
  await db.list('jobs').size(),
  await db.transaction((tx) => tx.get('n'))
]

/** Has the lock as a shared owner has while it opens or closes the database: without a socket. */
async function changingOwner(path: string, options?: Options): Promise<Database> {
  const holder = await openIn<string, string>(path, { ...options, shared: true }, realEnvironment)
  onTestFinished(() => holder.close())
  return holder
}

test('a run opens, reads all that was acknowledged, and closes', async () => {
  const path = await filled()
  const thread = await inThread(path)
  await (await join(path)).put('n', '1')
  await thread.hang()
  const db = await join(path, patient)
  db.space('pages', { maxBytes: 1 << 20, compression: 'none' }).getSync('none')
  expect(await readAll(db)).toEqual(['1', ['ada'], 1, 1, 1, '1'])
  expect([db.stats().shared, db.health]).toEqual([{ isOwner: false, ownerPid: process.pid }, 'ok'])
  await db.close()
  expect(await codeOf(() => join(path, { errorIfExists: true }))).toBe('VARVE_EXISTS')
  await thread.resume()
})

test('a process that is connected reads an index that it declares in the pause', async () => {
  const path = await filled()
  const [thread, db] = [await inThread(path), await join(path, patient)]
  await db.put('n', '1')
  await thread.hang()
  expect(await readAll(db)).toEqual(['1', ['ada'], 1, 1, 1, '1'])
  await thread.resume()
})

test.each(['resume', 'kill'] as const)('its writes and feeds wait, and go on after %s', async (end) => {
  const path = await filled()
  const thread = await inThread(path)
  await thread.hang()
  const db = await join(path, patient)
  const users = usersOf(db)
  await users.index('size').ready
  const calls = [users.put('bob', { email: 'bob' }), users.changes().next()]
  await thread[end]()
  expect(await Promise.all(calls)).toMatchObject([undefined, { key: 'bob' }])
  expect(await codeOf(() => users.put('twin', { email: 'ada' }))).toBe('VARVE_DUPLICATE_KEY')
  expect(await users.count({ where: { size: 3 } })).toBe(2)
})

test('a write that times out is not executed, and the process takes over without a call', async () => {
  const path = scratch()
  const thread = await inThread(path)
  await thread.hang()
  const db = await join(path)
  const calm = hurry()
  expect(await codeOf(() => db.put('n', '1'))).toBe('VARVE_OWNER_TIMEOUT')
  calm()
  await thread.kill()
  await expect.poll(() => isOwner(db)).toBe(true)
  expect(await db.get('n')).toBeUndefined()
})

test('an index whose function returns other keys is not read without the owner', async () => {
  const path = scratch()
  const indexOf = (db: Database, suffix: string) => db.index('tag', (value) => value + suffix)
  const first = await join(path)
  await Promise.all([indexOf(first, 'a').ready, first.put('key', 'value')])
  await first.close()
  const thread = await inThread(path)
  await thread.hang()
  const db = await join(path, patient)
  const found = indexOf(db, 'b').count({ eq: 'valueb' })
  await thread.kill()
  expect(await found).toBe(1)
})

test.each<Options>([{}, { encryptionKey: Buffer.alloc(32, 1) }])(
  'beside an owner that has no socket, reads do not rely on POSITION: %#',
  async (options) => {
    const path = await filled(options)
    {
      await using plain = await open(path, options)
      await plain.put('n', '1')
    }
    const holder = await changingOwner(path, options)
    const db = await join(path, { ...options, ...patient })
    expect(await readAll(db)).toEqual(['1', ['ada'], 1, 1, 1, '1'])
    await holder.close()
    await (await join(path, options)).increment('n')
    expect([db.getSync('n'), await db.increment('n')]).toEqual(['2', 3])
  }
)

test('nothing is read beside an owner that cannot announce its writes', async () => {
  const path = scratch()
  await (await inThread(path)).hang()
  rmSync(`${path}/POSITION`)
  expect(await codeOf(() => join(path, { ownerTimeoutMs: 1 }))).toBe('VARVE_OWNER_TIMEOUT')
})

test.each([
  ['the lock changes hands', (holder: Database, i: number) => utimesSync(`${holder.path}/LOCK`, i, i)],
  ['its holder writes files', (holder: Database, i: number) => holder.put('pad', `${i}`).then(() => holder.flush())]
])('a write does not time out while %s, but does afterwards', async (_, progress) => {
  const { after, monotonicMs } = timers
  const ticks: (() => void)[] = []
  let skippedMs = 0
  using _after = vi.spyOn(timers, 'after').mockImplementation((ms, call, keepsAlive) => {
    if (ms !== 487) return after(ms, call, keepsAlive)
    ticks.push(call)
    return () => {}
  })
  using _now = vi.spyOn(timers, 'monotonicMs').mockImplementation(() => monotonicMs() + skippedMs)
  using noted = vi.spyOn(Outbox.prototype, 'noteProgress')
  const tick = (): void => {
    skippedMs += 487
    for (const call of ticks.splice(0)) call()
  }
  const holder = await changingOwner(await filled())
  const db = await join(holder.path, { ownerTimeoutMs: 8 * 487 })
  let code: string | undefined
  const failed = codeOf(() => db.put('n', '1')).then((found) => (code = found))
  for (let i = 1; i <= 12; i++) {
    await new Promise(setImmediate)
    tick()
    noted.mockClear()
    await progress(holder, i)
    await expect.poll(() => noted.mock.calls.length, { interval: 5 }).toBeGreaterThan(0)
  }
  expect(code).toBeUndefined()
  for (let i = 0; i < 9; i++) tick()
  expect([await failed, await db.get('n')]).toEqual(['VARVE_OWNER_TIMEOUT', undefined])
})

test('no error advises the option shared to a program that uses it', async () => {
  await using plain = await open(scratch())
  const [changing, db] = [await changingOwner(scratch()), await join(scratch())]
  const calls = [
    ...[plain, changing].map(
      ({ path }) =>
        () =>
          join(path, { ownerTimeoutMs: 1 })
    ),
    () => repair(db.path)
  ]
  const failures = await Promise.all(calls.map((call) => failureOf(call)))
  expect(failures.map(({ code }) => code)).toEqual(['VARVE_LOCKED', 'VARVE_OWNER_TIMEOUT', 'VARVE_LOCKED'])
  for (const { message } of failures) expect(message).toMatch(new RegExp(`process ${process.pid} (?!.*option)`))
  expect((await failureOf(() => open(db.path))).message).toContain('the option shared')
})
