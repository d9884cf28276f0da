// A run with a date in the future: the warning at the next open, and `resetTime`.

import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Database, type OpenOptions, open, resetTime, restore, verify } from '../../../lib/index.ts'
import { becomeMember } from '../../../lib/member/member.ts'
import { keyOption } from '../../../lib/options/values.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { holdMonotonicClock } from '../support/monotonic.ts'

const [hourMs, yearMs] = [3_600_000, 365 * 86_400_000]
type Options = OpenOptions<'utf8', 'utf8'>

/** A database that has had one run a year ahead, and a clock that shows the right date again. */
async function afterWrongDate(options: Options = {}, fill: (db: Database) => Promise<unknown> = async () => {}) {
  const [path, date] = [scratch(), { ms: Date.now() }]
  const clock = (): number => date.ms
  const reopen = (more: Options = {}) => open(path, { clock, events: { 'time-ahead': () => {} }, ...options, ...more })
  {
    await using db = await reopen()
    await db.put('session', 'ada', { ttl: hourMs })
    await fill(db)
  }
  await using wrong = await reopen({ clock: () => date.ms + yearMs })
  await wrong.put('started', 'yes')
  return { path, date, clock, reopen }
}

async function expectExpiry(db: Database, date: { ms: number }): Promise<void> {
  await db.put('lock', 'held', { ttl: 200 })
  await db.put('new', 'ada', { expiresAt: date.ms + hourMs })
  date.ms += 200
  expect(await db.hasMany(['lock', 'new', 'session', 'started'])).toEqual([false, true, false, true])
}

test.each([{}, { readOnly: true }, { shared: true }])('open with %j warns once', async (mode) => {
  holdMonotonicClock()
  const { path, clock } = await afterWrongDate()
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const [logger, listener] = [{ info: vi.fn(), warn: vi.fn(), error: vi.fn() }, vi.fn()]
  for (const options of [{}, { logger }, { events: { 'time-ahead': listener } }, { clock: () => clock() + yearMs - 5 }])
    await (await open(path, { clock, ...mode, ...options })).close()
  const message = expect.stringMatching(/31536000 s ahead of the clock.*resetTime/)
  expect([warn.mock.calls, logger.warn.mock.calls]).toEqual([[[message]], [[message]]])
  expect(listener.mock.calls).toEqual([[{ aheadMs: yearMs, message }]])
})

test.each<Options>([{}, { encryptionKey: 'ab'.repeat(32) }, { historyBytes: 1 << 20, logExpiries: true }])(
  'with %j a reset lets entries expire again, and revives none',
  async (options) => {
    const fields = Array.from({ length: 2000 }, (_, i) => [`field${i}`, 'v'] as const)
    const { path, date, clock, reopen } = await afterWrongDate(options, async (db) => {
      const users = db.space('users', { valueEncoding: 'json' })
      users.index('name', 'name', { unique: true, hashes: true })
      await Promise.all([users.put('ada', { name: 'a' }, { ttl: hourMs }), db.put('replaced', 'old'), db.flush()])
      await db.put('replaced', 'x'.repeat(10_000), { ttl: hourMs })
      await db.put('lasting', 'v', { ttl: 2 * yearMs })
      for (const key of ['large', 'whole']) await db.hash(key).setMany(fields)
      await db.touch('whole', { ttl: hourMs })
      for (const hash of [db.hash('large'), users.hash('small')]) {
        await hash.set('kept', 'v')
        await hash.set('name', 'b', { ttl: hourMs })
      }
    })
    const key = keyOption(options.encryptionKey)
    expect(await resetTime(path, { ...key, clock })).toEqual({ aheadMs: yearMs })
    expect(await verify(path, key)).toMatchObject({ ok: true })
    const listener = vi.fn()
    await using db = await reopen({ events: { 'time-ahead': listener } })
    const users = db.space('users', { valueEncoding: 'json' })
    expect(await db.keys({ collections: true }).all()).toEqual(['large', 'lasting', 'started'])
    expect([await db.hash('large').get('name'), await users.hash('small').get('name')]).toEqual([undefined, undefined])
    expect([await users.index('name').count(), await users.hash('small').get('kept')]).toEqual([0, 'v'])
    expect([await db.ttl('lasting'), listener.mock.calls]).toEqual([2 * yearMs, []])
    await expectExpiry(db, date)
  }
)

test('a reset changes nothing in a database that is open or has the right time', async () => {
  const { path, clock, reopen } = await afterWrongDate()
  const db = await reopen()
  expect((await failureOf(() => resetTime(path, { clock }))).code).toBe('VARVE_LOCKED')
  await db.close()
  const names = readdirSync(path)
  expect((await failureOf(() => resetTime(path, { signal: AbortSignal.abort() }))).code).toBe('VARVE_ABORTED')
  expect(await resetTime(path, { clock: () => clock() + yearMs })).toEqual({ aheadMs: 0 })
  expect(readdirSync(path)).toEqual(names)
  expect((await failureOf(() => resetTime(scratch()))).code).toBe('VARVE_NOT_FOUND')
})

test.each([-5, Number.NEGATIVE_INFINITY, Number.NaN])('a reset refuses a clock that returns %d', async (timeMs) => {
  const { path, reopen } = await afterWrongDate()
  expect((await failureOf(() => resetTime(path, { clock: () => timeMs }))).code).toBe('VARVE_INVALID_ARGUMENT')
  await using db = await reopen()
  expect(await db.get('started')).toBe('yes')
})

test('the directory of a member neither warns nor is reset', async () => {
  const { path, clock, reopen } = await afterWrongDate()
  await becomeMember(path, { clusterId: 'lakes', memberId: 1, membership: {} })
  const listener = vi.fn()
  await (await reopen({ readOnly: true, events: { 'time-ahead': listener } })).close()
  expect([(await failureOf(() => resetTime(path, { clock }))).code, listener.mock.calls]).toEqual(['VARVE_MEMBER', []])
})

test.each([true, false])('the log that an interrupted reset leaves is ignored, with readOnly: %s', async (readOnly) => {
  const { path, clock, reopen } = await afterWrongDate({ historyBytes: 1 << 20 })
  const before = scratch()
  cpSync(path, before, { recursive: true })
  await resetTime(path, { clock })
  const logs = readdirSync(before).filter((name) => /wal|\.log$/i.test(name))
  expect(logs).not.toEqual([])
  for (const name of logs) cpSync(join(before, name), join(path, name))
  await using db = await reopen({ readOnly })
  using snapshot = db.snapshot()
  expect([snapshot.timeMs, await db.keys().all()]).toEqual([clock(), ['started']])
})

test('feeds begin again, and backups and the archive restore the new time', async () => {
  const [backups, archived] = [scratch(), scratch()]
  const options = { historyBytes: 1 << 20, archive: { url: pathToFileURL(archived).href } }
  const { path, date, clock, reopen } = await afterWrongDate(options, (db) => db.flushArchive())
  const ahead = await reopen()
  const { sequence } = await ahead.backup(backups)
  await ahead.flushArchive()
  await ahead.close()
  await resetTime(path, { clock })
  {
    await using db = await reopen()
    expect((await failureOf(() => db.changes({ since: sequence }).next())).code).toBe('VARVE_HISTORY_GONE')
    await db.put('later', 'v', { ttl: hourMs })
    await Promise.all([db.flushArchive(), db.backup(backups)])
  }
  for (const source of [backups, archived]) {
    const copy = scratch()
    await restore(source, copy)
    await using db = await open(copy, { clock })
    expect(await db.get('later')).toBe('v')
    await expectExpiry(db, date)
  }
})
