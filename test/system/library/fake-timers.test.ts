// Reads and writes are answered while a test fakes timers or the date, and entries expire by the faked date.

import { join } from 'node:path'
import { mock } from 'node:test'
import { pathToFileURL } from 'node:url'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { Database } from '../../../lib/database/database.ts'
import { callOf } from '../../server/support/decoding-client.ts'
import { scratch } from '../../support/directory.ts'
import { freshCopy } from '../../support/fresh-copy.ts'
import { root, runNode } from '../../support/varve.ts'

type Varve = typeof import('../../../lib/index.ts')

const library = join(root, 'dist', 'lib', 'index.js')
const base = scratch()
afterEach(() => {
  vi.useRealTimers()
  mock.reset()
  vi.unstubAllGlobals()
})

let names = 0
const directory = (): string => join(base, String(names++))

const load = (): Varve => freshCopy('lib/index')

const everything = [
  'setTimeout',
  'clearTimeout',
  'setInterval',
  'clearInterval',
  'setImmediate',
  'clearImmediate',
  'Date',
  'performance',
  'hrtime',
  'queueMicrotask'
] as const

const fakes: Readonly<Record<string, () => void>> = {
  'vi.useFakeTimers': () => void vi.useFakeTimers(),
  'vi.useFakeTimers of everything': () => void vi.useFakeTimers({ toFake: [...everything] }),
  'mock.timers.enable of node:test': () => mock.timers.enable(),
  'mock.timers.enable of setTimeout alone': () => mock.timers.enable({ apis: ['setTimeout'] }),
  // This is what Jest's legacy fake timers do.
  'functions that do nothing': () => {
    for (const name of everything.slice(0, 6)) vi.stubGlobal(name, vi.fn())
  }
}

/** Makes so many calls of each kind that some of them have to wait for the event loop. */
async function use(db: Database): Promise<void> {
  for (let i = 0; i < 2_000; i++) await db.put(`key ${i % 500}`, 'v')
  for (let i = 0; i < 20; i++) await db.put(`key ${i}`, 'w', { sync: true })
  await Promise.all(Array.from({ length: 100 }, (_, i) => db.put(`key ${i}`, 'x', { sync: true })))
  for (let i = 0; i < 5_000; i++) await db.get(`key ${i % 500}`)
  await db.flush()
  let entries = 0
  for await (const _ of db.iterator()) entries++
  expect(entries).toBe(500)
  await db.transaction(async (transaction) => transaction.put('last', (await transaction.get('key 1')) ?? ''))
  await db.compact()
  expect(await db.get('last')).toBe('x')
}

describe.each(Object.entries(fakes))('%s', (_, fake) => {
  test.each(['before varve is imported', 'before open', 'after open'])('%s', async (when) => {
    if (when === 'before varve is imported') fake()
    const { open } = load()
    if (when === 'before open') fake()
    const db = await open(directory(), { memtableBytes: 16 << 10 })
    if (when === 'after open') fake()
    await use(db)
    await db.close()
  })
})

// Runs in a process of its own, because vitest needs the real nextTick for its report.
test.each(['import', 'open', 'use'])(
  'fakes that include process.nextTick and queueMicrotask, set before %s',
  async (moment) => {
    const program = `
    import { writeSync } from 'node:fs'
    const fake = (now) => {
      if (now !== '${moment}') return
      const names = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask', 'clearTimeout']
      for (const name of names) globalThis[name] = () => ({ unref() {}, ref() {} })
      process.nextTick = () => {}
      performance.now = () => 0
    }
    fake('import')
    const { open } = await import(${JSON.stringify(pathToFileURL(library))})
    fake('open')
    const db = await open(${JSON.stringify(directory())})
    fake('use')
    for (let i = 0; i < 2_000; i++) await db.put('key ' + i, 'v', { sync: i % 50 === 0 })
    await Promise.all(Array.from({ length: 100 }, (_, i) => db.put('key ' + i, 'w', { sync: true })))
    for (let i = 0; i < 20_000; i++) await db.get('key ' + (i % 2_000))
    await db.flush()
    const count = (await db.iterator().all()).length
    await db.close()
    writeSync(1, 'all ' + count)
    process.exit()`
    expect(await runNode(['--input-type=module', '-e', program])).toMatchObject({ code: 0, stdout: 'all 2000' })
  }
)

const day = 24 * 3_600_000

test('entries expire by the current fake date, and writes continue when it is set back', async () => {
  const { open } = load()
  const path = directory()
  const db = await open(path)
  await db.put('session', 'v', { ttl: day / 2 })
  await db.put('stays', 'v')
  expect(await db.get('session')).toBe('v')
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + day })
  expect(await db.get('session')).toBeUndefined()
  expect(await db.keys().all()).toEqual(['stays'])
  await db.put('ahead', 'v', { ttl: 1_000 })
  expect(await db.get('ahead')).toBe('v')
  vi.useRealTimers()
  expect(await db.get('session'), 'what expired stays gone').toBeUndefined()
  await db.put('after', 'v', { ttl: 60_000, sync: true })
  expect(await db.get('after')).toBe('v')
  expect(await db.ttl('after')).toBeLessThanOrEqual(60_000)
  await db.flush()
  await db.close()
  const again = await open(path)
  expect(await again.keys().all()).toContain('after')
  await again.close()
})

test('the clock option takes precedence over the date', async () => {
  const { open } = load()
  let nowMs = 1_700_000_000_000
  const db = await open(directory(), { clock: () => nowMs })
  await db.put('a', 'v', { ttl: 1_000 })
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + day })
  expect(await db.get('a')).toBe('v')
  nowMs += 1_000
  expect(await db.get('a')).toBeUndefined()
  await db.close()
})

test.each([
  ['vitest', () => vi.useFakeTimers({ toFake: ['Date'], now: day })],
  ['mock.timers', () => mock.timers.enable({ apis: ['Date'], now: day })],
  ['mock.method', () => mock.method(Date, 'now', () => day)]
])('a server that is loaded under the fake date of %s returns to the real one', async (_, fakeDate) => {
  fakeDate()
  await using server = await freshCopy('server/start/index').serve({ temporary: true, port: 0 })
  const call = await callOf(Number(new URL(server.url).port))
  expect(await call('TIME')).toEqual(['86400', '0'])
  vi.useRealTimers()
  mock.reset()
  const before = Math.floor(Date.now() / 1_000)
  const [seconds] = (await call('TIME')) as string[]
  expect(Number(seconds)).toBeGreaterThanOrEqual(before)
})
