// Several copies of varve's JavaScript share one addon, as happens with server bundles, reloads during development, and
// jest.resetModules(). They must not affect each other.

import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { VarveError } from '../../../lib/base/errors.ts'
import { scratch } from '../../support/directory.ts'
import { freshCopy } from '../../support/fresh-copy.ts'

type Varve = typeof import('../../../lib/index.ts')

const base = scratch()
afterEach(() => vi.useRealTimers())

const load = (): Varve => freshCopy('lib/index')

let names = 0
const directory = (): string => join(base, String(names++))

test('databases of two copies work at the same time, even while jobs are running', async () => {
  const copies = [load(), load(), load()]
  expect(new Set(copies.map(({ open }) => open)).size).toBe(3)
  const databases = await Promise.all(copies.map(({ open }) => open(directory())))
  for (let round = 0; round < 3; round++) {
    for (const db of databases) {
      for (let i = 0; i < 20; i++) await db.put(`key ${i}`, 'v', { sync: true })
      await db.flush()
      expect(await db.count()).toBe(20)
    }
  }
  await Promise.all(
    databases.map(async (db) => {
      await Promise.all(Array.from({ length: 200 }, (_, i) => db.put(`key ${i}`, 'w', { sync: i % 3 === 0 })))
      await db.transaction(async (transaction) =>
        transaction.put('sum', String((await transaction.get('key 1')) ?? ''))
      )
      await db.compact()
    })
  )
  for (const db of databases) {
    expect(await db.get('sum')).toBe('w')
    await db.close()
  }
})

test('a discarded copy with an open database does not affect the others', async () => {
  const path = directory()
  const before = load()
  const forgotten = await before.open(path)
  await forgotten.put('a', '1', { sync: true })
  const after = load()
  const refused = await after.open(path).catch((error: unknown) => error)
  expect(refused).toBeInstanceOf(after.VarveError)
  expect((refused as VarveError).code).toBe('VARVE_LOCKED')
  const other = await after.open(directory())
  await other.put('a', '1', { sync: true })
  // The old copy can still close its database after the reload.
  await forgotten.close()
  const again = await after.open(path)
  expect(await again.get('a')).toBe('1')
  await again.close()
  await other.close()
})

test('errors of the client are recognised across copies', async () => {
  const [one, other] = [freshCopy('server/client/index'), freshCopy('server/client/index')]
  const error = new one.ClientError('CLOSED', 'closed')
  expect(one.ClientError).not.toBe(other.ClientError)
  expect(error).toBeInstanceOf(other.ClientError)
  expect(error).not.toBeInstanceOf(VarveError)
})

test('a VarveError is recognised across copies, and other classes are not', async () => {
  const other = load()
  const error = await other.open('').catch((caught: unknown) => caught)
  expect(other.VarveError).not.toBe(VarveError)
  expect(error).toBeInstanceOf(other.VarveError)
  expect(error).toBeInstanceOf(VarveError)
  expect(error).toBeInstanceOf(Error)
  class Own extends VarveError {}
  expect(error).not.toBeInstanceOf(Own)
  expect(new Own('VARVE_CLOSED', 'closed')).toBeInstanceOf(Own)
  expect(new Own('VARVE_CLOSED', 'closed')).toBeInstanceOf(other.VarveError)
  for (const none of [
    undefined,
    null,
    'VarveError',
    {},
    new Error('other'),
    { name: 'VarveError', code: 'VARVE_CLOSED' }
  ]) {
    expect(none instanceof VarveError).toBe(false)
  }
})

test('an open waits for the close of another copy', async () => {
  const path = directory()
  const before = await load().open(path)
  const { open } = load()
  void before.put('a', '1')
  void before.close()
  await using db = await open(path)
  expect(await db.get('a')).toBe('1')
})
