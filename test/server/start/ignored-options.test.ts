// Tests the warning for an option of a write that has no effect. Each is given once in a process, which other test files
// share, so the names here occur nowhere else.
import { expect, onTestFinished, test, vi } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import type { Database } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { opened, served } from './support.ts'

async function warningsOf(work: () => unknown): Promise<string[]> {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  try {
    await work()
    return spy.mock.calls.map(([text]) => String(text))
  } finally {
    spy.mockRestore()
  }
}

type Write = (db: Database, options: object) => unknown

const ofTransactions: Write[] = [
  (db, options) => db.put('k', '1', options),
  (db, options) => db.del('k', options),
  (db, options) => db.deleteRange({ prefix: 'k' }, options),
  (db, options) => db.deleteRange({ prefix: 'k', ...options }),
  (db, options) => db.increment('k', 1, { ttl: 1e6, ...options }),
  (db, options) => db.touch('k', { ttl: 1e6, ...options }),
  (db, options) => db.persist('k', options)
]
const ofClients: Write[] = [
  ...ofTransactions,
  (db, options) => db.put('k', '1', { sync: true, ttl: 1e6, ...options }),
  (db, options) => db.putIf('k', '1', { absent: true }, { sync: true, ...options }),
  (db, options) => db.delIf('k', { value: '1' }, options),
  (db, options) => db.clear({ limit: 1, reverse: true, ...options }),
  (db, options) => db.batch([{ type: 'del', key: 'k' }], options),
  (db, options) => db.batch([{ type: 'put', key: 'k', value: '1', ttl: 1e6, ...options }]),
  (db, options) => db.batch([{ type: 'deleteRange', range: { prefix: 'k', ...options } }]),
  (db, options) => db.decide(['k'], () => ({ result: 1 }), options),
  (db, options) => db.decide(['k'], () => ({ operations: [{ type: 'del', key: 'k', ...options }], result: 1 }))
]
const ofDatabases: Write[] = [
  ...ofClients,
  (db, options) => db.transaction(() => 1, { retries: 1, ...options }),
  (db, options) => db.dropSpace('gone', options)
]

test('each write warns once', async () => {
  let count = 0
  const check = async (host: unknown, writes: readonly Write[]): Promise<void> => {
    for (const write of writes) {
      const name = `unheard${count++}`
      const run = (value: unknown) => warningsOf(() => write(host as Database, { [name]: value }))
      expect([await run(undefined), await run(1), await run(1)], String(write)).toEqual([
        [],
        [expect.stringContaining(`ignores the option '${name}'`)],
        []
      ])
    }
  }
  const db = await opened()
  await check(db, ofDatabases)
  await db.transaction((tx) => check(tx, ofTransactions))
  await check(await (await served({ db })).client(), ofClients)
})

test('the warning says what the write takes, and the write succeeds', async () => {
  const db = await opened()
  expect(await warningsOf(() => db.put('k', 'v', { expireAt: 5 } as object))).toEqual([
    "varve: put ignores the option 'expireAt'; did you mean 'expiresAt'. Options: sync, ttl, expiresAt, keyEncoding, valueEncoding."
  ])
  expect(await db.get('k')).toBe('v')
  expect(await warningsOf(() => db.increment('n', 1, 60_000 as never))).toEqual([
    expect.stringContaining('a number in place of its options')
  ])
  await expect(db.hash('h').increment('n', 1, { ttl: 5 } as object)).rejects.toThrow("not 'ttl'")
})

test('the adapter for Level passes on no foreign option', async () => {
  const level = new VarveLevel(scratch())
  onTestFinished(() => level.close())
  const options: object = { ofPlugin: 1, fillCache: false }
  const write = async (): Promise<void> => {
    await level.put('k', 'v', options)
    await level.del('k', options)
    await level.batch([{ type: 'put', key: 'k', value: 'v', ...options }], options)
    await level.clear(options)
  }
  expect(await warningsOf(write)).toEqual([])
})
