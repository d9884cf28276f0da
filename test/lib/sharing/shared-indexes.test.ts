// The indexes of a shared database, whichever process declares them.
import { expect, test } from 'vitest'
import type { Database } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { codeOf, isOwner, join, pair } from '../support/sharers.ts'

const lower = (value: string): string => value.toLowerCase()
const length = (value: string): number => value.length
const prefix = (count: number) => (value: string) => value.slice(0, count)
const usersOf = (db: Database) => db.space<string, { email: string }>('users', { valueEncoding: 'json' })

test('the owner builds an index by field for another process, before its next write', async () => {
  const { owner, db } = await pair()
  const users = usersOf(db)
  const progress: number[] = []
  void users.put('ada', { email: 'a' })
  const index = users.index('email', 'email', { unique: true, onProgress: (done) => void progress.push(done) })
  const found = users.query({ where: { email: 'a' } })
  expect(await codeOf(() => users.put('bob', { email: 'a' }))).toBe('VARVE_DUPLICATE_KEY')
  expect([await found, progress, isOwner(db)]).toEqual([[['ada', { email: 'a' }]], [1], false])
  expect(await usersOf(owner).index('email').get('a')).toEqual({ email: 'a' })
  await usersOf(owner).dropIndex('email')
  expect([await codeOf(() => index.get('a')), users.indexes()]).toEqual(['VARVE_CLOSED', []])
})

test('an owner without the function hands over, and its writes are indexed', async () => {
  const { owner: cron, db } = await pair()
  await cron.put('a', 'Ada')
  const index = db.index('lower', lower, { unique: true })
  expect(await codeOf(() => db.put('b', 'ADA'))).toBe('VARVE_DUPLICATE_KEY')
  await cron.put('c', 'Cy')
  expect([await index.get('cy'), isOwner(db), isOwner(cron)]).toEqual(['Cy', true, false])
})

test('functions may be declared in any order, and need no build after a takeover', async () => {
  const { owner, db } = await pair()
  let builds = 0
  const first = db.index('lower', lower, { onProgress: () => void builds++ })
  await owner.index('length', length).ready
  await owner.index('lower', lower).ready
  const second = db.index('length', length)
  await Promise.all([first.ready, second.ready])
  await Promise.all([owner.close(), db.put('a', 'Ada')])
  await db.put('b', 'Bo')
  expect([await first.get('ada'), await second.get(2), builds]).toEqual(['Ada', 'Bo', 1])
})

test('the owner takes its latest function, even if no entry shows the difference', async () => {
  const db = await join(scratch())
  await db.index('prefix', prefix(1)).ready
  const index = db.index('prefix', prefix(2))
  await db.put('a', 'Ada')
  expect(await index.get('Ad')).toBe('Ada')
})

test('of the puts in one message, only the duplicate fails, although their process knows no index', async () => {
  const { owner, db } = await pair()
  const { ready } = owner.index('lower', lower, { unique: true })
  const puts = await Promise.allSettled([db.put('a', 'Ada'), db.put('b', 'ADA'), db.del('a'), db.put('c', 'ada')])
  await ready
  expect(puts.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled', 'fulfilled'])
})

test('a new version of the program replaces an index while it runs', async () => {
  const { owner, db } = await pair()
  await owner.put('a', 'Ada')
  const old = owner.index('name', lower)
  await old.ready
  await db.index('name', length).ready
  expect(await db.index('name').get(3)).toBe('Ada')
  expect(await codeOf(() => old.get('ada'))).toBe('VARVE_CLOSED')
  await owner.put('b', 'Bo')
  expect([await db.index('name').get(2), isOwner(db)]).toEqual(['Bo', true])
})

test('a function that no owner can maintain is refused', async () => {
  const owner = await join(scratch(), { ownerTimeoutMs: 50 })
  const db = await join(owner.path)
  await db.put('a', 'Ada')
  await owner.index('prefix', prefix(1)).ready
  expect(await codeOf(() => db.index('lower', lower).ready)).toBe('VARVE_OWNER_ONLY')
  // A process that declared both functions would become the owner.
  const variant = await join(owner.path)
  expect(await codeOf(() => variant.index('prefix', prefix(2)).ready)).toBe('VARVE_INVALID_ARGUMENT')
  await Promise.all([db.put('c', 'Cy'), variant.put('b', 'Bo')])
  expect(await owner.index('prefix').get('B')).toBe('Bo')
})
