// `close` as a callback, and what its timeoutMs ends and does not end. short-run.test.ts has the work of short runs.
import { EventEmitter } from 'node:events'
import { pathToFileURL } from 'node:url'
import { afterEach, expect, test, vi } from 'vitest'
import { Bases } from '../../../lib/backup/archive/writer/bases.ts'
import { type Database, open, restore } from '../../../lib/index.ts'
import { scratchInMemory } from '../../support/directory.ts'
import { patient } from '../support/archives.ts'
import { keyAt, keysFrom } from '../support/caches.ts'

afterEach(() => {
  vi.restoreAllMocks()
})

const logger = { info() {}, warn() {}, error() {} }
const fill = (db: Database<string, unknown>) =>
  db.batch(keysFrom(0, 6000).map((key) => ({ type: 'put', key, value: { key } })))
const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'done',
    ({ code }) => code
  )

test.each([
  [['SIGTERM', 15]],
  [[0]],
  [[null]],
  [[new Error('stop')]],
  [[{ timeoutMs: -5 }]],
  [[{ signal: 'SIGTERM' }]]
])('close as a listener closes with the arguments %j', async (args) => {
  const db = await open(scratchInMemory())
  const listener: (signal: string, number: number) => Promise<void> = db.close.bind(db)
  new EventEmitter().on('stop', listener).emit('stop', ...args)
  expect(await outcomeOf(db.get('a'))).toBe('VARVE_CLOSED')
  await db.close()
})

test.each([{ timeout: 5 }, { timeoutMs: '5' }])('close refuses %j, and leaves the database open', async (options) => {
  await using db = await open(scratchInMemory())
  expect([await outcomeOf(db.close(options as never)), await outcomeOf(db.get('a'))]).toEqual([
    'VARVE_INVALID_ARGUMENT',
    'done'
  ])
})

test.each([
  [false, false],
  [true, false],
  [false, true]
])(
  'puts behind a unique build reject at the timeout, unless they may be those of another process; inherited: %s, shared: %s',
  async (isInherited, shared) => {
    const path = scratchInMemory()
    const reopen = () => open<unknown>(path, { valueEncoding: 'json', shared, logger })
    const declare = () => db.index('key', 'key', { unique: true })
    let db = await reopen()
    await fill(db)
    if (isInherited) {
      declare()
      await db.close({ timeoutMs: 0 })
      db = await reopen()
    }
    declare()
    const puts = [db.put('duplicate', { key: keyAt(5999) }), db.putIf('new', { key: 'new' }, { absent: true })]
    const outcomes = [...puts, db.space('other').put('a', 1)].map(outcomeOf)
    await db.close({ timeoutMs: 0 })
    const expected = shared ? ['VARVE_DUPLICATE_KEY', 'done'] : ['VARVE_CLOSED', 'VARVE_CLOSED']
    expect(await Promise.all(outcomes)).toEqual([...expected, 'done'])
    await using again = await reopen()
    db = again
    await declare().ready
    expect([await db.count(), await db.space('other').get('a')]).toEqual([shared ? 6001 : 6000, 1])
  }
)

test('the timeout reaches the owner of a shared database', async () => {
  const path = scratchInMemory()
  const compactions: number[] = []
  for (const timeoutMs of [0, 0, Number.POSITIVE_INFINITY]) {
    const db = await open(path, { shared: true, compression: 'none' })
    if (compactions.length > 0) await db.clear()
    else
      await db
        .batch(keysFrom(0, 3000).map((key) => ({ type: 'put', key, value: 'v'.repeat(2000) })))
        .then(() => db.flush())
    const onCompaction = vi.fn()
    await db.on('compaction', onCompaction).close({ timeoutMs })
    compactions.push(Math.sign(onCompaction.mock.calls.length))
  }
  expect(compactions).toEqual([0, 0, 1])
})

test('the timeout ends the wait for a further base backup, but all writes are uploaded', async () => {
  const url = pathToFileURL(scratchInMemory()).href
  const db = await open(scratchInMemory(), { archive: { url, ...patient } })
  await db.flushArchive()
  vi.spyOn(Bases.prototype, 'isBusy', 'get').mockReturnValue(true)
  await db.put('a', '1')
  await db.close({ timeoutMs: 0 })
  const path = scratchInMemory()
  await restore(url, path)
  await using restored = await open(path)
  expect(await restored.get('a')).toBe('1')
})

test('compact rejects if the timeout has kept it from merging', async () => {
  const db = await open(scratchInMemory())
  await db.put('a', '1')
  await db.flush()
  await db.del('a')
  const compacted = outcomeOf(db.compact())
  await db.close({ timeoutMs: 0 })
  expect(await compacted).toBe('VARVE_CLOSED')
})
