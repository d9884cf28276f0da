// A shared database whose owner closes, ends, hangs or is killed.
import { readdirSync, renameSync, rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { needsMovableDirectories, skipUnless } from '../../support/skip.ts'
import { hurry } from '../support/hurry.ts'
import { codeOf, inThread, isOwner, join, type Options, pair } from '../support/sharers.ts'

async function besideThread(options?: Options) {
  const path = scratch()
  return { thread: await inThread(path), db: await join(path, options) }
}

test('when the owner closes, every write is executed once and in order', async () => {
  const { owner, db } = await pair()
  const [changes, sums]: [unknown[], Promise<number>[]] = [[], []]
  db.on('owner-changed', (detail) => changes.push(detail))
  while (changes.length === 0) {
    if (sums.push(db.increment('n')) === 10) void owner.close()
    await new Promise(setImmediate)
  }
  expect(await Promise.all(sums)).toEqual(sums.map((_, i) => i + 1))
  expect(changes).toEqual([{ isOwner: true, ownerPid: process.pid }])
})

test('all may close at once, with writes on their way', async () => {
  const { owner, db } = await pair()
  await Promise.all([owner.close(), db.put('a', '1'), db.list('jobs').push('one'), db.close()])
  const next = await join(db.path)
  expect([next.getSync('a'), await next.list('jobs').size()]).toEqual(['1', 1])
})

test.each(['kill', 'runOutOfWork'] as const)('feeds, waits and transactions continue after %s', async (end) => {
  const { thread, db } = await besideThread()
  const space = db.space('events')
  const feed = space.changes()
  await space.put('before', '')
  expect(await feed.next()).toMatchObject({ key: 'before' })
  const job = db.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY })
  const changed = new Promise((resolve) => db.on('owner-changed', resolve))
  await db.transaction(async (tx) => {
    await tx.get('n')
    await Promise.all([thread[end](), changed])
    tx.put('n', '1')
  })
  await Promise.all([space.put('after', ''), db.list('jobs').push('one')])
  expect([await job, await feed.next()]).toMatchObject(['one', { key: 'after' }])
  await space.put('last', '')
  expect(await space.changes({ since: feed.token }).next()).toMatchObject({ key: 'last' })
  expect([isOwner(db), db.getSync('n')]).toEqual([true, '1'])
})

test('a feed that is behind continues although the owner has flushed its changes', async () => {
  const { owner, db } = await pair()
  const feed = db.changes({ since: 'start' })
  await db.put('a', 'x'.repeat(100_000))
  await db.flush()
  await owner.close()
  expect(await feed.next()).toMatchObject({ key: 'a' })
})

test('after a kill, a sent write and a served wait have an unknown outcome, and a task is repeated', async () => {
  const { thread, db } = await besideThread({ durability: 'sync' })
  await db.list('other').push('one')
  const served = codeOf(() => db.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY }))
  await db.increment('n')
  await thread.pushAndHang()
  const writes = [db.put('a', ''), db.put('b', ''), db.increment('n')].map((write) => codeOf(() => write))
  const calls = [served, ...writes, db.flush()]
  await thread.kill()
  expect(await Promise.all(calls)).toEqual([...Array(4).fill('VARVE_OUTCOME_UNKNOWN'), undefined])
  expect(await db.increment('n')).toBe(2)
})

test('an owner that hangs fails writes but not reads, and stays the only writer', async () => {
  const { thread, db } = await besideThread()
  await db.put('n', '1')
  await thread.hang()
  const calm = hurry()
  expect(await codeOf(() => db.increment('n', 10))).toBe('VARVE_OUTCOME_UNKNOWN')
  expect(await codeOf(() => db.increment('n', 100))).toBe('VARVE_OWNER_TIMEOUT')
  calm()
  expect(await (await join(db.path, { ownerTimeoutMs: 1 })).get('n')).toBe('1')
  expect(await db.get('n')).toBe('1')
  const next = db.increment('n', 1000)
  await thread.resume()
  expect([await next, isOwner(db)]).toEqual([1011, false])
})

test('an owner without the option archive hands over to a process that has it', async () => {
  const cron = await join(scratch())
  const db = await join(cron.path, { archive: { url: pathToFileURL(scratch()).href } })
  await cron.put('a', '1')
  await cron.flushArchive()
  expect([isOwner(cron), isOwner(db)]).toEqual([false, true])
})

test('a poisoned database accepts writes again after an open in any process', async () => {
  const { db } = await pair({ durability: 'sync' })
  await db.put('a', '1')
  for (const name of readdirSync(db.path)) if (name.endsWith('.wal')) rmSync(`${db.path}/${name}`)
  expect([await codeOf(() => db.put('b', '2')), db.health]).toEqual(['VARVE_POISONED', 'poisoned'])
  await join(db.path)
  expect([await db.increment('a'), db.getSync('a'), db.health]).toEqual([2, '2', 'ok'])
})

test('a socket that was removed is created again', async () => {
  const calm = hurry()
  const db = await join(scratch(), { ownerTimeoutMs: 2 ** 30 })
  rmSync(`${db.path}/SOCKET`)
  await new Promise((resolve) => db.on('owner-changed', resolve))
  calm()
  expect(await (await join(db.path)).increment('n')).toBe(1)
})

test('after POSITION was removed, reads follow the next owner before they are connected to it', async () => {
  const owner = await join(scratch())
  const thread = await inThread(owner.path)
  await thread.hang()
  rmSync(`${owner.path}/POSITION`)
  await owner.close()
  await (await join(owner.path)).put('n', '1')
  expect(await thread.resume()).toEqual(['1'])
})

test.runIf(skipUnless(...needsMovableDirectories))(
  'no process takes over another directory at the same path',
  async () => {
    const { owner, db } = await pair()
    const reported = new Promise((resolve) => db.on('background-error', resolve))
    const moved = `${scratch()}/moved`
    renameSync(db.path, moved)
    await owner.close()
    expect(await reported).toMatchObject({ what: 'taking over', error: { code: 'VARVE_NOT_FOUND' } })
    renameSync(moved, db.path)
    expect(await db.increment('n')).toBe(1)
  }
)
