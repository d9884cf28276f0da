// A series of short runs finishes the background work that each of them leaves.
import { createHash } from 'node:crypto'
import { afterEach, describe, expect, test, vi } from 'vitest'
import native from '#native'
import { sleep, WakeSignal } from '../../../lib/base/clock.ts'
import { timers } from '../../../lib/base/timers.ts'
import { Database } from '../../../lib/database/database.ts'
import { CompactionRunner } from '../../../lib/engine/compaction/runner.ts'
import { Evictor } from '../../../lib/eviction/evictor.ts'
import { InitialScan } from '../../../lib/eviction/size-estimate.ts'
import { type OpenOptions, open } from '../../../lib/index.ts'
import { StepRunner } from '../../../lib/indexes/local/steps.ts'
import { scratchInMemory } from '../../support/directory.ts'
import { withoutActivationTimer } from '../support/activation.ts'
import { keyAt, keysFrom, subkeyBytes } from '../support/caches.ts'
import { filesOf, Machine, machineTime, useMachineTime } from '../support/machine.ts'

useMachineTime()
afterEach(() => void vi.restoreAllMocks())

const MiB = 1 << 20
const dateMs = 1_700_000_000_000
const noise = createHash('shake128', { outputLength: 6000 }).digest('base64')

/** Puts of about `bytes` in all. The values do not compress. */
const rows = (bytes: number, valueBytes = 2000, more = {}) =>
  keysFrom(0, bytes / valueBytes).map((key) => ({
    type: 'put' as const,
    key,
    value: noise.slice(0, valueBytes),
    ...more
  }))

class Series {
  readonly machine = new Machine(1)
  readonly #options: OpenOptions

  constructor(options: OpenOptions = {}) {
    this.#options = { compression: 'none', ...options }
  }

  /** Resolves to the events of background work, after the run has been closed or killed. */
  async run(work: (db: Database) => unknown, { isKilled = false, laterMs = 0 } = {}): Promise<string[]> {
    const { machine } = this
    const said: string[] = []
    const db = await machine.run(machine.open({ ...this.#options, clock: () => dateMs + laterMs }))
    for (const event of ['compaction', 'background-error'] as const) db.on(event, () => said.push(event))
    await machine.run(Promise.resolve(work(db)))
    if (isKilled) native.memoryCrash(machine.fs, 0)
    await machine.run(isKilled ? db.close().catch(() => undefined) : db.close())
    if (!isKilled) expect(said).not.toContain('background-error')
    return said
  }

  async bytes(): Promise<number> {
    return [...(await filesOf(this.machine)).values()].reduce((sum, { length }) => sum + length, 0)
  }
}

const writeOnce = (db: Database): Promise<void> => db.put('visit', '1')

/** Resolves to the virtual time that `close` takes. */
async function timeOfClose(db: Database, timeoutMs?: number): Promise<number> {
  const startMs = timers.monotonicMs()
  await db.close({ timeoutMs })
  return timers.monotonicMs() - startMs
}

describe('runs that replace the same data keep the files in proportion to it', () => {
  const dataBytes = 5 * MiB
  test.each([
    ['close', 2000, false, (db: Database, all: never) => db.batchSync(all)],
    ['close, with large values', 8000, false, (db: Database, all: never) => db.batch(all)],
    ['a kill after batchSync', 2000, true, (db: Database, all: never) => db.batchSync(all, { sync: true })],
    ['a kill after batch', 8000, true, (db: Database, all: never) => db.batch(all, { sync: true })]
  ])('%s', async (_, valueBytes, isKilled, write) => {
    const series = new Series({ memtableBytes: 4 * MiB })
    const all = rows(dataBytes, valueBytes)
    for (let run = 0; run < (isKilled ? 16 : 6); run++) {
      await series.run((db) => write(db, all as never), { isKilled })
      expect(await series.bytes()).toBeLessThan((isKilled ? 12 : 3) * dataBytes)
    }
    await series.run((db) => expect([...db.keys()]).toHaveLength(all.length))
  })
})

test.each([
  ['a deleted range', {}, (db: Database) => db.clear()],
  ['expired entries', { ttl: 1000 }, writeOnce]
])('a small run frees the space of %s', async (_, more, work) => {
  const series = new Series()
  await series.run((db) => db.batch(rows(6 * MiB, 2000, more)))
  await series.run(work, { laterMs: 5000 })
  expect(await series.bytes()).toBeLessThan(MiB)
})

test('the only process of a shared database frees the space of a deleted range', async () => {
  const path = scratchInMemory()
  for (const work of [(db: Database) => db.batch(rows(6 * MiB)), (db: Database) => db.clear()]) {
    await using db = await open(path, { shared: true, compression: 'none' })
    await work(db)
  }
  await using db = await open(path, { readOnly: true })
  expect(db.stats().levels.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(MiB)
})

describe('close waits for no compaction', () => {
  async function withGarbage(): Promise<Series> {
    const series = new Series()
    const events = await series.run(async (db) => {
      for (let i = 0; i < 2; i++) await db.batch(rows(6 * MiB)).then(() => db.flush())
    })
    expect(events).toEqual([])
    return series
  }

  test('in a first run, or in one that only reads', async () => {
    const series = await withGarbage()
    expect(await series.run((db) => db.transaction((tx) => tx.get(keyAt(0))))).toEqual([])
    expect(await series.run(writeOnce)).toContain('compaction')
  })

  test('in a long run', async () => {
    const series = await withGarbage()
    const said = await series.run((db) => {
      const { monotonicMs } = timers
      vi.spyOn(timers, 'monotonicMs').mockImplementation(() => monotonicMs() + 61_000)
      return writeOnce(db)
    })
    expect(said).toEqual([])
  })

  test.each([
    [undefined, undefined, 5000],
    [0, undefined, 0],
    [20_000, undefined, 20_000],
    [undefined, 500, 1500],
    [Number.POSITIVE_INFINITY, 0, 1000],
    [2000, 60_000, 2000]
  ])('beyond a timeoutMs of %s, and of %s in a call a second later', async (firstMs, secondMs, expectedMs) => {
    const series = await withGarbage()
    const cancelled = new WakeSignal()
    vi.spyOn(CompactionRunner.prototype, 'close').mockImplementation(() => cancelled.wake())
    vi.spyOn(CompactionRunner.prototype, 'run').mockImplementation(function* () {
      yield sleep(timers, 3_600_000, cancelled)
      throw new Error('The job was cancelled.')
    })
    await series.run(async (db) => {
      await writeOnce(db)
      if (secondMs !== undefined) timers.after(1000, () => void db.close({ timeoutMs: secondMs }))
      expect(await timeOfClose(db, firstMs)).toBeCloseTo(expectedMs, -2)
    })
  })

  test('that fails', async () => {
    const series = await withGarbage()
    await series.machine.run(
      series.machine.open({}).then(async (db) => {
        await writeOnce(db)
        native.memoryCapacity(series.machine.fs, 1)
        await db.close()
      })
    )
    native.memoryCapacity(series.machine.fs, 1 << 30)
    await series.run((db) => expect(db.getSync('visit')).toBe('1'))
  })
})

describe('indexes', () => {
  const count = 6000
  const fill = (db: Database) =>
    db.space('users').batch(keysFrom(0, count).map((key) => ({ type: 'put', key, value: JSON.stringify({ key }) })))
  const declarations = {
    field: (db: Database) => db.space('users', { valueEncoding: 'json' }).index('key', 'key'),
    function: (db: Database) => db.space('users').index('key', (text) => text)
  }

  /** Runs `work` in a run that only reads, and returns the number of records that background work writes there. */
  async function recordsAfter(series: Series, work: (db: Database) => Promise<unknown>): Promise<number> {
    let records = 0
    await series.run(async (db) => {
      await work(db)
      await new Promise((resolve) => machineTime().after(2000, () => resolve(undefined)))
      records = db.stats().writes.records
    })
    return records
  }

  const kinds = ['field', 'function'] as const

  async function expectBuilt(series: Series, declare: (typeof declarations)['field' | 'function']): Promise<void> {
    const reader = await series.machine.run(series.machine.open({ readOnly: true, lock: true }))
    expect(await series.machine.run(declare(reader).count())).toBe(count)
    await series.machine.run(reader.close())
  }

  /** A series whose last run has begun a build, and has not ended it. */
  async function interrupted(declare: (db: Database) => unknown): Promise<Series> {
    const series = new Series({ logger: { info() {}, warn() {}, error() {} } })
    await series.run(fill)
    await series.run((db) => {
      declare(db)
      return db.close({ timeoutMs: 0 })
    })
    return series
  }

  describe.each(kinds)('by %s', (kind) => {
    const declare = declarations[kind]

    test.each([
      ['a first run', (db: Database) => [declare(db), fill(db)]],
      ['a run that only declares it', declare],
      ['a long run', (db: Database) => sleep(machineTime(), 90_000).then(() => declare(db))]
    ])('is complete after the close of %s', async (name, work) => {
      const series = new Series()
      if (name !== 'a first run') await series.run(fill)
      await series.run(work)
      await expectBuilt(series, declare)
    })

    test('runs that only read leave an interrupted build as it is', async () => {
      const series = await interrupted(declare)
      await series.run(async (db) => {
        const index = declare(db)
        await db.get('visit')
        await sleep(machineTime(), 500)
        await db.close()
        expect(Database.componentsOf(db).writer.counts.records).toBe(0)
        await expect(index.ready).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
      })
    })

    test.each<[string, (db: Database) => unknown]>([
      ['a write', (db) => void db.space('users').putSync(keyAt(0), '{"key":"other"}')],
      ['a use of ready', (db) => void declare(db).ready.catch(() => undefined)],
      ['a query', async (db) => expect(await declare(db).count()).toBe(count)],
      ['a verification', async (db) => expect(await declare(db).verify()).toMatchObject({ ok: true })],
      ['the time', () => sleep(machineTime(), 30_000)]
    ])('an interrupted build is started by %s', async (_, work) => {
      const series = await interrupted(declare)
      await series.run((db) => {
        declare(db)
        return work(db)
      })
      await expectBuilt(series, declare)
      await series.run(async (db) => expect(await declare(db).verify()).toMatchObject({ ok: true, entries: count }))
    })

    test('an interrupted build is not started after its index is dropped', async () => {
      const series = await interrupted(declare)
      await series.run((db) => {
        declare(db)
        return db.space('users').dropIndex('key')
      })
      await series.run((db) => expect(db.space('users').indexes()).toEqual([]))
    })

    test('with shared, close finishes the build, and a run that only reads leaves it', async () => {
      const path = scratchInMemory()
      const run = async (work: (db: Database) => unknown, timeoutMs?: number): Promise<void> => {
        const db = await open(path, { shared: true, logger: { info() {}, warn() {}, error() {} } })
        await work(db)
        await db.close({ timeoutMs })
      }
      const look = async (): Promise<[number, unknown]> => {
        await using reader = await open(path, { readOnly: true })
        const found = await (async () => declare(reader).count())().catch(({ code }) => code)
        return [reader.stats().log.lastSequence, found]
      }
      using _ = withoutActivationTimer()
      await run((db) => fill(db).then(() => declare(db)), Number.POSITIVE_INFINITY)
      expect((await look())[1]).toBe(count)
      await run((db) => db.space('users').dropIndex('key'))
      const writer = await open(path, { logger: { info() {}, warn() {}, error() {} } })
      declare(writer)
      await writer.close({ timeoutMs: 0 })
      const before = await look()
      expect(before[1]).toBe('VARVE_READ_ONLY')
      await run(async (db) => {
        declare(db)
        for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate)
      })
      expect(await look()).toEqual(before)
      await run(async (db) => expect(await declare(db).count()).toBe(count))
    })
  })

  test('with shared, the close of a process that is not the owner waits for its build', async () => {
    await using owner = await open(scratchInMemory(), { shared: true })
    await fill(owner)
    const other = await open(owner.path, { shared: true })
    declarations.field(other)
    await other.close({ timeoutMs: Number.POSITIVE_INFINITY })
    await using reader = await open(owner.path, { readOnly: true })
    expect(await declarations.field(reader).count()).toBe(count)
  })

  test('the first put starts the interrupted build of a unique index, and waits for it', async () => {
    const declare = (db: Database) => db.space('users').index('key', (text) => text, { unique: true })
    const series = await interrupted(declare)
    await series.run(async (db) => {
      declare(db)
      const put = db.space('users').put('twin', JSON.stringify({ key: keyAt(count - 1) }))
      await expect(put).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
    })
  })

  /** Lets each step of a build take this long while the database closes. By default one close has time for eight. */
  function slowDownSteps(stepMs = 500): void {
    const [{ monotonicMs }, { write }] = [timers, StepRunner.prototype]
    let addedMs = 0
    vi.spyOn(timers, 'monotonicMs').mockImplementation(() => monotonicMs() + addedMs)
    vi.spyOn(StepRunner.prototype, 'write').mockImplementation(async function (this: StepRunner, ...all) {
      const result = await write.apply(this, all)
      if (this.store.context.isClosed) addedMs += stepMs
      return result
    })
  }

  async function isBuiltByRun(series: Series, declare: (typeof declarations)['field' | 'function']): Promise<boolean> {
    let isBuilt = false
    await series.run((db) => {
      declare(db).ready.then(
        () => (isBuilt = true),
        () => undefined
      )
      db.putSync('visit', '1')
    })
    return isBuilt
  }

  test('a long build by field is spread over several closes', async () => {
    const series = new Series()
    await series.run(fill)
    slowDownSteps()
    let runs = 1
    while (!(await isBuiltByRun(series, declarations.field))) expect(++runs).toBeLessThan(40)
    expect(runs).toBeGreaterThan(2)
    expect(await recordsAfter(series, async (db) => expect(await declarations.field(db).count()).toBe(count))).toBe(0)
  })

  test('close gives up a long build by function, and warns', async () => {
    const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    const series = new Series({ logger })
    await series.run(fill)
    slowDownSteps()
    expect(await isBuiltByRun(series, declarations.function)).toBe(false)
    expect(logger.warn.mock.calls).toEqual([[expect.stringContaining("index 'key' takes longer than close waits")]])
  })

  test.each([
    [undefined, 2500, 'VARVE_CLOSED'],
    [120_000, 120_000, 'built']
  ])(
    'with a timeoutMs of %s, close waits for a build by function only if it can end',
    async (timeoutMs, msMax, end) => {
      const series = await interrupted(declarations.function)
      slowDownSteps(100)
      await series.run(async (db) => {
        const built = declarations.function(db).ready.then(
          () => 'built',
          ({ code }) => code
        )
        db.putSync('visit', '1')
        expect(await timeOfClose(db, timeoutMs)).toBeLessThan(msMax)
        expect(await built).toBe(end)
      })
    }
  )

  test('close ends the slow sweep of a range, and soon gives up the pass that follows from it', async () => {
    const series = new Series()
    await series.run((db) => fill(db).then(() => declarations.field(db).ready))
    slowDownSteps(100)
    await series.run(async (db) => {
      await db.space('users').deleteRange({ gte: keyAt(10) })
      expect(await timeOfClose(db, 500)).toBeLessThan(1000)
    })
    await series.run(async (db) => {
      db.putSync('visit', '1')
      expect(await timeOfClose(db)).toBeLessThan(2500)
    })
    await series.run(async (db) => expect(await declarations.field(db).count()).toBe(10))
  })

  test('without a timeout, close stores a put that waits for a long unique build', async () => {
    const series = new Series()
    await series.run(fill)
    slowDownSteps()
    await series.run(async (db) => {
      db.space('users').index('key', (text) => text, { unique: true })
      const [, ms] = await Promise.all([db.space('users').put('new', 'new'), timeOfClose(db)])
      expect(ms).toBeGreaterThan(10_000)
    })
  })

  test('a run ends the sweep that a kill has left', async () => {
    const series = new Series()
    await series.run((db) => fill(db).then(() => declarations.field(db).ready))
    const range = { gte: keyAt(10) }
    await series.run((db) => db.space('users').batchSync([{ type: 'deleteRange', range }], { sync: true }), {
      isKilled: true
    })
    await series.run(writeOnce)
    expect(await recordsAfter(series, async (db) => expect(await declarations.field(db).count()).toBe(10))).toBe(0)
  })
})

test('a run removes the elements of replaced collections, and expired fields', async () => {
  const series = new Series()
  const fields = keysFrom(0, 1500).map((key): [string, string] => [key, 'v'.repeat(20)])
  await series.run(async (db) => {
    await db.hash('replaced').setMany(fields)
    await db.hash('expiring').setMany(fields, { ttl: 1000 })
    await db.hash('expiring').set('lasting', '1')
    await db.put('replaced', 'text')
    expect(await subkeyBytes(db)).toBeGreaterThan(100_000)
  })
  await series.run(writeOnce, { laterMs: 5000 })
  await series.run(async (db) => expect(await subkeyBytes(db)).toBeLessThan(1000), { laterMs: 5000 })
})

test('runs log the expiries that are due', async () => {
  const series = new Series({ logExpiries: true, historyBytes: MiB })
  await series.run((db) => db.batchSync(rows(600, 2, { ttl: 1000 })))
  await series.run((db) => db.putSync('visit', '1'), { laterMs: 5000 })
  const db = await series.machine.run(series.machine.open({ readOnly: true, lock: true }))
  const types: string[] = []
  const follow = async () => {
    for await (const { type } of db.changes({ since: 0, follow: false })) types.push(type)
  }
  await series.machine.run(follow().finally(() => db.close()))
  expect(types.filter((type) => type === 'expire')).toHaveLength(300)
})

test('runs keep a cache near its bound although its keys take more than a second to read', async () => {
  const { step } = InitialScan.prototype
  vi.spyOn(InitialScan.prototype, 'step').mockImplementation(async function (this: InitialScan) {
    await new Promise((resolve) => machineTime().after(1500, () => resolve(undefined)))
    return step.call(this)
  })
  const series = new Series()
  const maxBytes = 256 << 10
  for (let run = 0; run < 16; run++) {
    const fresh = rows(maxBytes / 2).map((row) => ({ ...row, key: `${run} ${row.key}` }))
    await series.run((db) => db.space('cache', { maxBytes }).batchSync(fresh))
  }
  await series.run((db) => expect([...db.space('cache').keys()].length * 2000).toBeLessThan(3 * maxBytes))
})

test('close does not wait for a cache whose keys take an hour to read', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const series = new Series({ logger })
  const write = (db: Database) => db.space('cache', { maxBytes: 256 << 10 }).batchSync(rows(4 * MiB))
  await series.run(write)
  const { step } = InitialScan.prototype
  let steps = 0
  vi.spyOn(InitialScan.prototype, 'step').mockImplementation(async function (this: InitialScan) {
    await new Promise((resolve) => machineTime().after(1000, () => resolve(undefined)))
    return ++steps < 3600 ? undefined : step.call(this)
  })
  vi.spyOn(Evictor.prototype, 'hasOutgrownBound', 'get').mockReturnValue(true)
  await series.run(write)
  expect(steps).toBeGreaterThan(2)
  expect(steps).toBeLessThan(7)
  expect(logger.warn.mock.calls).toEqual([[expect.stringContaining("'cache' exceeds its maxBytes")]])
})

test('close cancels a requested compaction for which idle maintenance waits', async () => {
  const series = new Series()
  await series.run((db) => db.batch(rows(6 * MiB)))
  const { close } = CompactionRunner.prototype
  const cancelled = new WakeSignal()
  const run = vi.spyOn(CompactionRunner.prototype, 'run')
  vi.spyOn(CompactionRunner.prototype, 'close').mockImplementation(function (this: CompactionRunner) {
    cancelled.wake()
    close.call(this)
  })
  let end: unknown
  await series.run(async (db) => {
    await writeOnce(db)
    run.mockImplementation(function* () {
      end = yield sleep(timers, 3_600_000, cancelled)
      return []
    })
    db.compact().catch(() => undefined)
    await new Promise((resolve) => machineTime().after(20_000, () => resolve(undefined)))
  })
  expect(end).toBe('interrupted')
})

test('a close without any time syncs all accepted writes', async () => {
  const series = new Series({ durability: 'os', memtableBytes: MiB })
  await series.run(writeOnce)
  const all = rows(4 * MiB)
  await series.run((db) => Promise.all([db.batch(all), db.increment('visit'), db.close({ timeoutMs: 0 })]))
  native.memoryCrash(series.machine.fs, 0)
  await series.run(async (db) => expect([await db.count(), await db.get('visit')]).toEqual([all.length + 1, '2']))
})
