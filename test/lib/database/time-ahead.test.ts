// Expiry while the time of a database is ahead of the clock, and an `expiresAt` in seconds.
import { cpSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { type Database, type OpenOptions, open, resetTime, restore } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { holdMonotonicClock } from '../support/monotonic.ts'

const [minuteMs, hourMs, yearMs] = [60_000, 3_600_000, 365 * 86_400_000]

/** A machine whose date and monotonic clock move only when the test says so. */
function machine() {
  const now = Object.assign(holdMonotonicClock(), { dateMs: Date.now() })
  now.monotonicMs += hourMs
  const [path, clock] = [scratch(), () => now.dateMs]
  const pass = (ms: number): void => {
    now.dateMs += ms
    now.monotonicMs += ms
  }
  const start = (options: OpenOptions<'utf8', 'utf8'> = {}, at = path) =>
    open(at, { clock, events: { 'time-ahead': () => {} }, ...options })
  const writeAhead = async (aheadMs: number): Promise<void> => {
    await using db = await start({ clock: () => now.dateMs + aheadMs })
    await db.put('started', 'yes')
  }
  return { now, path, clock, pass, start, writeAhead }
}

function timeOf(db: Database): number {
  using snapshot = db.snapshot()
  return snapshot.timeMs
}

test.each([{}, { shared: true }])('with %j a ttl runs out after a wrong date', async (options) => {
  const { pass, start, writeAhead } = machine()
  await writeAhead(yearMs)
  await using db = await start(options)
  await db.put('lock', 'held', { ttl: 900 })
  await db.hash('h').set('lock', 'held', { ttl: 900 })
  pass(999)
  expect([await db.has('lock'), await db.hash('h').has('lock')]).toEqual([true, true])
  pass(1)
  expect([await db.has('lock'), await db.hash('h').has('lock')]).toEqual([false, false])
})

test('the time passes between runs, also for readers, after a kill and in copies', async () => {
  const { pass, path, start, writeAhead } = machine()
  const [killed, checkpoint, backups, restored] = [scratch(), scratch(), scratch(), scratch()]
  await writeAhead(yearMs)
  {
    await using db = await start()
    await db.put('lock', 'held', { ttl: 90_000, sync: true })
    cpSync(path, killed, { recursive: true, filter: (name) => !name.endsWith('LOCK') })
    await db.checkpoint(checkpoint)
    await db.backup(backups)
  }
  await restore(backups, restored)
  for (const isHeld of [true, false]) {
    pass(minuteMs)
    for (const at of [path, killed, checkpoint, restored])
      for (const readOnly of [true, false]) {
        await using db = await start({ readOnly }, at)
        expect(await db.has('lock')).toBe(isHeld)
      }
  }
})

test('an expired entry stays gone after a reboot and a reset, and the uptime counts', async () => {
  const { now, path, clock, pass, start, writeAhead } = machine()
  await writeAhead(yearMs)
  {
    await using db = await start()
    await db.put('short', 'v', { ttl: 1_000 })
    await db.put('long', 'v', { ttl: 100_000 })
    pass(10_000)
  }
  Object.assign(now, { dateMs: now.dateMs + hourMs, monotonicMs: 10_000 })
  {
    await using db = await start()
    expect([await db.has('short'), await db.ttl('long')]).toEqual([false, 82_000])
  }
  pass(100_000)
  await resetTime(path, { clock })
  await using db = await start()
  expect([await db.keys().all(), timeOf(db)]).toEqual([['started'], now.dateMs])
})

test('an attached thread and a reader that start later have the time of an idle owner', async () => {
  const { now, pass, start, writeAhead } = machine()
  await writeAhead(yearMs)
  await using owner = await start()
  pass(hourMs)
  await using attached = await start({ attach: true })
  await using reader = await start({ readOnly: true })
  await attached.put('lock', 'held', { ttl: 900 })
  expect(await owner.ttl('lock')).toBe(900)
  await expectRefusals(attached, now.dateMs + hourMs, /ahead of the clock/)
  pass(1_000)
  expect([await attached.has('lock'), timeOf(attached), timeOf(reader)]).toEqual([false, timeOf(owner), timeOf(owner)])
})

test('the first write of a sharing process has the time of the owner', async () => {
  const { pass, start, writeAhead } = machine()
  await writeAhead(yearMs)
  await using owner = await start({ shared: true })
  for (const options of [{}, { blockCacheBytes: 1 << 20 }]) {
    pass(hourMs)
    await using late = await start({ shared: true, ...options })
    await late.put('lock', 'held', { ttl: 900 })
    expect(await owner.ttl('lock')).toBe(900)
  }
})

test('the date is corrected while the database is open', async () => {
  const { now, pass, start } = machine()
  now.dateMs += yearMs
  await using db = await start()
  await db.put('short', 'v', { ttl: 1_000 })
  await db.put('long', 'v', { ttl: 2_800 })
  now.dateMs -= yearMs
  pass(1_000)
  expect([await db.has('short'), await db.ttl('long')]).toEqual([false, 1_800])
  pass(2_000)
  expect(await db.has('long')).toBe(false)
  const readerMs = async () => {
    await using reader = await start({ readOnly: true })
    return timeOf(reader)
  }
  await expect.poll(readerMs).toBe(timeOf(db))
})

test('a clock that is behind and then corrected expires nothing early, also across restarts', async () => {
  const { now, pass, start } = machine()
  const rightMs = now.dateMs
  let db = await start()
  await db.put('session', 'ada', { ttl: hourMs })
  for (const restarts of [false, true]) {
    for (const dateMs of [1, rightMs - yearMs, rightMs]) {
      if (restarts) await db.close()
      now.dateMs = dateMs
      if (restarts) db = await start()
      expect(timeOf(db)).toBe(rightMs)
    }
  }
  pass(hourMs - 1)
  expect(await db.ttl('session')).toBe(1)
  await db.close()
})

test('data of a machine whose clock was behind keeps its entries on a machine with a long uptime', async () => {
  const { now, start } = machine()
  const rightMs = now.dateMs
  for (const dateMs of [rightMs, 1]) {
    now.dateMs = dateMs
    await using db = await start()
    await db.put('session', 'ada', { ttl: hourMs })
  }
  Object.assign(now, { dateMs: rightMs + minuteMs, monotonicMs: now.monotonicMs + yearMs })
  await using db = await start()
  expect(await db.ttl('session')).toBe(hourMs - minuteMs)
})

test('small steps back refuse nothing and leave no lead', async () => {
  const { now, pass, start } = machine()
  await using db = await start()
  for (let step = 0; step < 5; step++) {
    await db.put('before', 'v')
    now.dateMs -= 2_000
    await db.put('lock', 'held', { expiresAt: now.dateMs + 900 })
    await db.put('later', 'held', { expiresAt: now.dateMs + 2_200 })
    pass(890)
    expect(await db.hasMany(['lock', 'later'])).toEqual([true, true])
    pass(1_300)
    expect(await db.hasMany(['lock', 'later'])).toEqual([false, true])
    pass(20_000)
    expect([await db.has('later'), timeOf(db)]).toEqual([false, now.dateMs])
  }
})

test('a read under a wrong date expires nothing for later runs', async () => {
  const { now, start } = machine()
  {
    await using db = await start()
    await db.put('session', 'v', { ttl: hourMs })
    now.dateMs += yearMs
    await db.get('session')
    now.dateMs -= yearMs
    await db.get('session')
  }
  await using db = await start()
  expect([await db.get('session'), timeOf(db)]).toEqual(['v', now.dateMs])
})

test('the lead does not grow while the clock of a test stands still', async () => {
  const { now, start, writeAhead } = machine()
  await writeAhead(minuteMs)
  await using db = await start()
  now.monotonicMs += hourMs
  expect(timeOf(db)).toBe(now.dateMs + minuteMs)
})

function callsWith(db: Database, expiresAt: number | Date): (() => unknown)[] {
  const options = { expiresAt }
  return [
    () => db.put('kept', 'new', options),
    () => db.putSync('kept', 'new', options),
    () => db.putIf('kept', 'new', { value: 'old' }, options),
    () => db.increment('count', 1, options),
    () => db.update('kept', () => 'new', options),
    () => db.touch('kept', options),
    () =>
      db.batch([
        { type: 'del', key: 'kept' },
        { type: 'put', key: 'new', value: 'new', ...options }
      ]),
    () => db.load([['kept', 'new']], options),
    () => db.load([['kept', 'new', options]]),
    () => db.transaction((tx) => tx.put('kept', 'new', options)),
    () => db.transaction((tx) => tx.touch('kept', options)),
    () => db.transaction((tx) => tx.hash('h').set('kept', 'new', options)),
    () => db.hash('h').set('kept', 'new', options),
    () => db.hash('h').setMany([['kept', 'new']], options),
    () => db.hash('h').touch('kept', options)
  ]
}

async function expectRefusals(db: Database, expiresAt: number | Date, message: RegExp): Promise<void> {
  await Promise.all([db.put('kept', 'old'), db.hash('h').set('kept', 'old')])
  for (const call of callsWith(db, expiresAt)) {
    const refusal = { code: 'VARVE_INVALID_ARGUMENT', message: expect.stringMatching(message) }
    await expect((async () => call())(), String(call)).rejects.toMatchObject(refusal)
  }
  expect([await db.get('kept'), await db.hash('h').get('kept')]).toEqual(['old', 'old'])
}

test.each([{}, { shared: true }])('with %j each call refuses a date that only the lead has passed', async (options) => {
  const { now, start, writeAhead } = machine()
  await writeAhead(yearMs)
  await using db = await start(options)
  await expectRefusals(db, now.dateMs + hourMs, /31536000 s ahead of the clock.*resetTime/)
  await db.put('kept', 'past', { expiresAt: now.dateMs })
  await db.put('far', 'v', { expiresAt: now.dateMs + 2 * yearMs })
  expect(await db.hasMany(['kept', 'far'])).toEqual([false, true])
})

test.each([{}, { shared: true }])('with %j each call refuses seconds', async (options) => {
  await using db = await open(scratch(), options)
  for (const seconds of [1e9, Date.now() / 1000 + 60, new Date(1e11)])
    await expectRefusals(db, seconds, /looks like seconds/)
  for (const expiresAt of [1, 1e9 - 1, 1e11 + 1]) await db.put('gone', 'v', { expiresAt })
  expect(await db.has('gone')).toBe(false)
})

test('under a clock of 1970, such a number is meant as milliseconds', async () => {
  await using db = await open(scratch(), { clock: () => 2e9 })
  await db.put('past', 'v', { expiresAt: 2e9 - 1 })
  await db.hash('h').set('future', 'v', { expiresAt: 2e9 + 1 })
  expect([await db.has('past'), await db.hash('h').ttl('future')]).toEqual([false, 1])
})

test('the times of Keyv 6 count as durations', async () => {
  const { now, pass, start, writeAhead } = machine()
  const date = vi.spyOn(Date, 'now').mockImplementation(() => now.dateMs)
  onTestFinished(() => date.mockRestore())
  await writeAhead(yearMs)
  await using db = await start()
  const store = new KeyvVarve({ db })
  await store.setMany([
    { key: 'lock', value: 'v', expires: now.dateMs + 900 },
    { key: 'past', value: 'v', expires: 2e9 }
  ])
  expect(await store.hasMany(['lock', 'past'])).toEqual([true, false])
  pass(1_000)
  expect(await store.has('lock')).toBe(false)
})
