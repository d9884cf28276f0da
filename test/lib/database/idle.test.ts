// An idle database sleeps, wakes for writes and due dates, and leaves no timer at `close`. Timers are counted in
// virtual time. A slow disk can only lower the counts.
import fs, { readdirSync, rmSync, utimesSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Bases } from '../../../lib/backup/archive/writer/bases.ts'
import { Uploader } from '../../../lib/backup/archive/writer/uploader.ts'
import { timers } from '../../../lib/base/timers.ts'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { EngineTime } from '../../../server/simulation/production/engine-time.ts'
import { scratch } from '../../support/directory.ts'
import { isLinux, needsUnixSockets, skipUnless } from '../../support/skip.ts'
import { Machine } from '../support/machine.ts'
import { codeOf, inThread, type Options } from '../support/sharers.ts'

const [minuteMs, dayMs] = [60_000, 86_400_000]
const logging = { logExpiries: true, historyBytes: 1 << 20 }
const ignore = (): void => {}

function virtualTime() {
  let fired = 0
  const time = new EngineTime({ startMs: Math.ceil(timers.monotonicMs()), onTimer: () => fired++ })
  /** The delays of all timers that were set. */
  const pauses: number[] = []
  timers.after = (ms, call) => {
    pauses.push(ms)
    return time.after(ms, call)
  }
  const startMs = Date.now()
  const date = vi.spyOn(Date, 'now').mockImplementation(() => startMs + time.nowMs)
  const databases: Database[] = []
  const close = async (): Promise<void> => {
    for (const db of databases.splice(0)) await db.close()
  }
  onTestFinished(async () => {
    await close()
    date.mockRestore()
    time.end()
  })
  /** Resolves to the number of timers that have fired. */
  const pass = async (ms: number, settle: () => Promise<unknown> = turn): Promise<number> => {
    const [before, endMs] = [fired, time.nowMs + ms]
    do await settle()
    while (time.passToNextTimer(endMs))
    time.pass(endMs - time.nowMs)
    return fired - before
  }
  const opened = async (path: string, options: Options = {}): Promise<Database> => {
    databases.unshift(await open(path, options))
    return databases[0] as Database
  }
  // A ping and its answer take two turns.
  return {
    time,
    pauses,
    close,
    opened,
    pass,
    passWithSockets: (ms: number) => pass(ms, () => turn().then(turn).then(turn))
  }
}

const settlerOf = (machine: Machine) => async (): Promise<void> => {
  while ((await machine.advance()) || (await machine.advance()));
}

type Opened = ReturnType<typeof virtualTime>['opened']

async function waitOn(db: Database): Promise<void> {
  await db.put('a', '1')
  db.changes().next().catch(ignore)
  db.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY }).catch(ignore)
  db.stream('events').follow().next().catch(ignore)
  await db.put('b', '2')
}

/** For each feature, the most timers in ten minutes, and its use. */
const features: Record<string, [number, (opened: Opened, path: string) => Promise<unknown>]> = {
  'feeds and waits': [10, async (opened, path) => waitOn(await opened(path))],
  'a cache and an index': [
    10,
    async (opened, path) => {
      const db = await opened(path)
      await Promise.all([db.space('cache', { maxBytes: 1 << 24 }).put('a', '1'), db.index('number', Number).ready])
    }
  ],
  'logExpiries without an expiry': [10, async (opened, path) => (await opened(path, logging)).put('a', '1')],
  logExpiries: [80, async (opened, path) => (await opened(path, logging)).put('a', '1', { ttl: dayMs })],
  'a field that expires': [130, async (opened, path) => (await opened(path)).hash('h').set('a', '1', { ttl: dayMs })],
  'an attached thread': [
    60,
    async (opened, path) => {
      await opened(path)
      await waitOn(await opened(path, { attach: true }))
    }
  ],
  shared: [
    30,
    async (opened, path) => {
      await opened(path, { shared: true })
      await waitOn(await opened(path, { shared: true }))
    }
  ],
  'an archive': [
    130,
    async (opened, path) => {
      const options = { archive: { url: pathToFileURL(scratch()).href } }
      // Closing waits for the first base, whose lease would not survive the virtual time.
      const first = await open(path, options)
      await first.put('a', '1')
      await first.close()
      await (await opened(path, options)).flushArchive()
    }
  ]
}

test.each(Object.entries(features))('with %s', async (_, [timersMax, use]) => {
  const { time, close, opened, passWithSockets } = virtualTime()
  await use(opened, scratch())
  await passWithSockets(minuteMs)
  expect(await passWithSockets(10 * minuteMs)).toBeLessThanOrEqual(timersMax)
  await close()
  expect(time.timerCount).toBe(0)
})

test.runIf(skipUnless('inotify', isLinux, 'only Linux has it'))(
  'a reader polls rarely, until a file changes',
  async () => {
    const path = scratch()
    await (await open(path, { historyBytes: 1 << 20 })).close()
    const { time, pauses, close, opened } = virtualTime()
    const feed = (await opened(path, { readOnly: true })).changes({ follow: true })
    feed.next().catch(ignore)
    const isResting = (): boolean => {
      if (pauses.includes(5_000)) return true
      time.passToNextTimer()
      return false
    }
    await expect.poll(isResting, { interval: 1 }).toBe(true)
    const file = readdirSync(path).find((name) => name.endsWith('.wal')) as string
    pauses.length = 0
    utimesSync(join(path, file), 1, 1)
    // No virtual time passes, so only the report of the change can lead to the next poll.
    await expect.poll(() => pauses).toContain(50)
    await close()
    expect(time.timerCount).toBe(0)
  }
)

test.runIf(skipUnless('inotify', isLinux, 'only Linux has it'))('a reader on NFS goes on polling', async () => {
  const path = scratch()
  await (await open(path, { historyBytes: 1 << 20 })).close()
  const { time, pauses, opened } = virtualTime()
  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue({ type: 0x6969 } as never)
  const watch = vi.spyOn(fs, 'watch')
  syncBuiltinESMExports()
  onTestFinished(() => {
    statfs.mockRestore()
    watch.mockRestore()
    syncBuiltinESMExports()
  })
  const reader = await opened(path, { readOnly: true })
  reader.changes({ follow: true }).next().catch(ignore)
  const hasDecided = (): boolean => {
    if (statfs.mock.calls.length + watch.mock.calls.length > 0) return true
    time.passToNextTimer()
    return false
  }
  await expect.poll(hasDecided, { interval: 1 }).toBe(true)
  expect(watch).not.toHaveBeenCalled()
  pauses.length = 0
  await expect.poll(() => pauses.includes(50) || (time.passToNextTimer() && false), { interval: 1 }).toBe(true)
})

test('an archiver does not rest while a caller waits for an audit that has to be repeated', async () => {
  const [path, options] = [scratch(), { archive: { url: pathToFileURL(scratch()).href } }]
  const first = await open(path, options)
  await first.put('a', '1')
  await first.close()
  // A base or a pruning would prevent the rest, too.
  const tend = vi.spyOn(Bases.prototype, 'tend').mockResolvedValue()
  await using db = await open(path, options)
  await db.flushArchive()
  const { monotonicMs } = timers
  const clock = vi.spyOn(timers, 'monotonicMs').mockImplementation(() => monotonicMs.call(timers) + minuteMs)
  const audit = vi.spyOn(Uploader.prototype, 'audit').mockResolvedValueOnce(false)
  // A rest listens for the next write.
  const listen = vi.spyOn(Database.componentsOf(db as Database<unknown, unknown>).log.changes, 'listen')
  onTestFinished(() => {
    for (const spy of [tend, clock, audit]) spy.mockRestore()
  })
  await db.flushArchive()
  expect([audit.mock.calls.length > 1, listen.mock.calls.length]).toEqual([true, 0])
})

test('no timer is left by a close that follows the calls at once', async () => {
  const { time, close, opened } = virtualTime()
  for (const [name, [, use]] of Object.entries(features).filter(([name]) => /^(feeds|shared)/.test(name))) {
    await use(opened, scratch())
    await close()
    expect([name, time.timerCount]).toEqual([name, 0])
  }
})

test.each([
  ['passes', 0],
  ['jumps', dayMs]
])('after a rest, entries and fields expire when the clock %s', async (_, jumpMs) => {
  const { time, pass } = virtualTime()
  const machine = new Machine(1)
  const settle = settlerOf(machine)
  let offMs = 0
  const db = await machine.run(machine.open({ ...logging, clock: () => Date.now() + offMs }))
  await pass(minuteMs, settle)
  const ttl = minuteMs + jumpMs
  const hash = db.hash('h')
  await machine.run(Promise.all([db.put('a', '1', { ttl }), hash.set('kept', '1'), hash.set('gone', '1', { ttl })]))
  const types: string[] = []
  const feed = db.changes({ collections: true })
  const reading = (async () => {
    for await (const { type } of feed) types.push(type)
  })().catch((error) => error.code)
  // A clock of the user is read once a second by each of the two.
  expect(await pass(minuteMs - 1, settle)).toBeLessThan(200)
  expect(types).toEqual([])
  offMs = jumpMs
  await pass(jumpMs === 0 ? 5 : 1_005, settle)
  expect(types.sort()).toEqual(['collection', 'expire'])
  await machine.run(db.close())
  expect([await reading, time.timerCount]).toEqual(['VARVE_CLOSED', 0])
})

test('an entry that has expired before the logger reads its put is logged', async () => {
  const { pass } = virtualTime()
  const machine = new Machine(1)
  const settle = settlerOf(machine)
  const db = await machine.run(machine.open({ ...logging, clock: () => Date.now() }))
  await settle()
  // The logger is in its first pause.
  await machine.run(db.put('a', '1', { ttl: 1 }))
  await pass(1_000, settle)
  const feed = db.changes({ since: 'start', follow: false })
  const changes = [await machine.run(feed.next()), await machine.run(feed.next())]
  feed.close()
  await machine.run(db.close())
  expect(changes).toMatchObject([{ type: 'put' }, { type: 'expire' }])
})

test.each(['its end', 'close'])('compact waits without a timer in a pause of the orphan GC, until %s', async (end) => {
  const { pass } = virtualTime()
  const machine = new Machine(1)
  const settle = settlerOf(machine)
  const db = await machine.run(machine.open({}))
  // Only a large collection can leave orphans.
  await machine.run(db.hash('h').set('a', '1'.repeat(100_000)))
  const resume = db.pauseOrphanGc()
  let isOver = false
  const compacting = db.compact().catch(ignore)
  void compacting.then(() => {
    isOver = true
  })
  expect(await pass(1_000, settle)).toBeLessThan(10)
  expect(isOver).toBe(false)
  if (end === 'its end') resume()
  await machine.run(Promise.all([compacting, end === 'close' && db.close()]))
  await machine.run(db.close())
})

test('each kind of background work reads a clock that stands just before an expiry only once a second', async () => {
  const { pass, pauses } = virtualTime()
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ clock: () => 1_000 }))
  await machine.run(db.hash('h').set('a', '1', { ttl: 1 }))
  await pass(minuteMs, settlerOf(machine))
  expect(pauses.splice(0).filter((ms) => ms < 1_000).length).toBeLessThan(20)
  await pass(10_000, settlerOf(machine))
  // The removal of expired fields, the orphan GC and idle maintenance wait for it.
  expect(pauses).toEqual(new Array(3 * 10).fill(1_000))
  await machine.run(db.close())
})

test('entries that expire soon are reclaimed soon after a standing clock has moved', async () => {
  const { pass } = virtualTime()
  const machine = new Machine(1)
  const settle = settlerOf(machine)
  let nowMs = 1_700_000_000_000
  const db = await machine.run(machine.open({ clock: () => nowMs, memtableBytes: 1 << 16, compression: 'none' }))
  for (let i = 0; i < 40; i++) await machine.run(db.put(`k${i}`, 'v'.repeat(1_000), { ttl: 2_000 }))
  await machine.run(db.flush())
  await pass(20_000, settle)
  nowMs += 3_000
  await pass(5_000, settle)
  expect(db.stats().upkeep.emptyRecords).toBe(1)
  await machine.run(db.close())
})

test('a process that rests follows the next write without a read, and its feed gets it', async () => {
  const { opened, passWithSockets } = virtualTime()
  const owner = await opened(scratch(), { shared: true })
  const db = await opened(owner.path, { shared: true })
  const next = db.changes().next()
  await passWithSockets(minuteMs)
  await owner.put('a', '1')
  expect(await next).toMatchObject({ key: 'a' })
  expect(await passWithSockets(1_000)).toBeGreaterThan(20)
  expect(db.stats().writes.operations).toBe(owner.stats().writes.operations)
  await passWithSockets(minuteMs)
  await db.put('b', '2')
  expect(owner.getSync('b')).toBe('2')
})

test('a write after a rest is not sent to an owner that has stopped meanwhile', async () => {
  const path = scratch()
  const thread = await inThread(path)
  const { time, opened, pass } = virtualTime()
  const db = await opened(path, { shared: true, ownerTimeoutMs: 60_000 })
  // The answers of the thread take real time.
  await expect.poll(() => pass(500).then(() => time.timerCount), { interval: 1 }).toBe(0)
  await thread.hang()
  const code = codeOf(() => db.put('n', '1'))
  await pass(2 * minuteMs)
  expect(await code).toBe('VARVE_OWNER_TIMEOUT')
  await thread.resume()
  await db.put('other', '1')
  expect(db.getSync('n')).toBeUndefined()
})

test.runIf(skipUnless(...needsUnixSockets))('an owner that rests creates a removed file again', async () => {
  const { pauses, opened, pass } = virtualTime()
  const db = await opened(scratch(), { shared: true })
  await expect.poll(() => pass(1_000).then(() => pauses.includes(minuteMs)), { interval: 1 }).toBe(true)
  pauses.length = 0
  rmSync(join(db.path, 'POSITION'))
  await expect.poll(() => pauses).toContain(1_000)
  const isBack = (): boolean => readdirSync(db.path).includes('POSITION')
  await expect.poll(() => pass(100).then(isBack), { interval: 1 }).toBe(true)
  await db.put('a', '1')
})
