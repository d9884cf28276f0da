// The calls of a database with the option shared, while its owner stays.
import { readdirSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { createMemoryBudget, type Database, open, restore, type Snapshot } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { randomOf } from '../../support/random.mjs'
import { failureOf } from '../support/databases.ts'
import { codeOf, inThread, isOwner, join, pair } from '../support/sharers.ts'

test.each(['os', 'sync'] as const)(
  'with durability %s, getSync sees each resolved write of all',
  async (durability) => {
    const { owner, db } = await pair({ durability })
    for (let i = 1; i <= 20; i++) {
      await (i % 2 === 0 ? owner : db).space('counts').increment('n')
      expect([owner, db].map((one) => one.space('counts').getSync('n'))).toEqual([`${i}`, `${i}`])
    }
  }
)

test('of several that open a new directory at once, one becomes the owner', async () => {
  const [path, memoryBudget] = [`${scratch()}/new`, createMemoryBudget()]
  const all = await Promise.all([1, 2, 3].map(() => join(path, { memoryBudget })))
  expect(all.filter(isOwner)).toHaveLength(1)
  const add = (db: Database) =>
    db.transaction(async (tx) => {
      tx.put('n', `${Number((await tx.get('n')) ?? 0) + 1}`)
      await tx.list('log').push('x')
    })
  await Promise.all([...all, ...all].map(add))
  for (const db of all) expect([await db.get('n'), await db.list('log').size()]).toEqual(['6', 6])
})

test('an owner that commits all the time does not starve the transactions and decisions of another process', async () => {
  const { owner, db } = await pair()
  const add = (one: Database) => one.transaction(async (tx) => tx.put('n', `${Number((await tx.get('n')) ?? 0) + 1}`))
  let [isDone, count] = [false, 2]
  const others = add(db)
    .then(() =>
      db.decide(['n'], ([n]) => ({
        result: 0,
        operations: [{ type: 'put', key: 'n', value: `${Number(n?.value) + 1}` }]
      }))
    )
    .finally(() => (isDone = true))
  for (; !isDone; count++) await add(owner)
  await others
  expect(await db.get('n')).toBe(`${count}`)
})

test('a full disk refuses the puts of all processes, but not their deletes', async () => {
  const { db } = await pair({ limits: { diskReserveBytes: 2 ** 50 } })
  expect(await codeOf(() => db.resume())).toBe('VARVE_DISK_FULL')
  expect(await Promise.all([db.del('a'), codeOf(() => db.put('a', '1'))])).toEqual([undefined, 'VARVE_DISK_FULL'])
  expect(db.health).toBe('stopped')
})

test('snapshots and iterators keep their state through compactions and a takeover', async () => {
  const { owner, db } = await pair()
  await owner.put('a', 'old')
  void db.del('missing')
  const unopened = db.values()
  using snapshot = db.snapshot()
  await owner.put('a', 'new')
  await db.compact()
  void db.del('missing')
  const ofSnapshot = db.values({ snapshot })
  await owner.close()
  await db.compact()
  expect([await unopened.all(), await ofSnapshot.all()]).toEqual([['old'], ['old']])
  expect([db.getSync('a', { snapshot }), db.getSync('a')]).toEqual(['old', 'new'])
})

test('maintenance, statistics and events work in a process that is not the owner', async () => {
  const { owner, db } = await pair()
  const flushes: number[] = []
  for (const one of [owner, db]) one.on('flush', ({ tables }) => flushes.push(tables))
  const space = db.space('plain', { compression: 'none' })
  void space.put('a', 'x'.repeat(50_000))
  await db.flush()
  await db.drain()
  await db.resume()
  expect(flushes).toEqual([1, 1])
  expect(db.stats()).toMatchObject({ background: { flushes: 1 }, shared: { isOwner: false, ownerPid: process.pid } })
  expect(db.stats().values.bytes).toBeGreaterThan(50_000)
  expect([db.health, space.estimateCount(), db.describe()]).toEqual(['ok', 1, owner.describe()])
  await owner.dropSpace('plain')
  expect([await codeOf(() => space.get('a')), await codeOf(() => space.put('a', ''))]).toEqual([
    'VARVE_CLOSED',
    'VARVE_CLOSED'
  ])
})

test('checkpoints and backups have all earlier writes, and release their tables', async () => {
  const { owner, db } = await pair()
  const [copy, repository, restored] = [scratch(), scratch(), scratch()]
  await owner.list('jobs').push('one')
  void db.put('a', '1')
  await Promise.all([db.checkpoint(copy), db.backup(repository)])
  await restore(repository, restored)
  for (const path of [copy, restored]) {
    await using found = await open(path)
    expect([await found.get('a'), await found.list('jobs').size()]).toEqual(['1', 1])
  }
  await db.put('a', '2')
  await db.compact()
  await db.drain()
  expect(readdirSync(db.path).filter((name) => name.endsWith('.sst'))).toHaveLength(1)
})

test('a process that hangs holds up no write, and keeps no log', async () => {
  const db = await join(scratch(), { memtableBytes: 256 << 10 })
  await (await inThread(db.path)).hang()
  for (let i = 0; i < 40; i++) await db.put('a', 'x'.repeat(100_000))
  await db.compact()
  expect(db.stats().log.bytes).toBeLessThan(2 << 20)
})

test('other ways to open the directory are refused with their cause, but a reader is not', async () => {
  const { db } = await pair()
  await db.put('a', '1')
  expect(await codeOf(() => open(db.path))).toBe('VARVE_LOCKED')
  expect(await codeOf(() => join(db.path, { errorIfExists: true }))).toBe('VARVE_EXISTS')
  expect(await codeOf(() => join(db.path, { readOnly: true }))).toBe('VARVE_INVALID_ARGUMENT')
  expect(await codeOf(() => join(scratch(), { createIfMissing: false }))).toBe('VARVE_NOT_FOUND')
  expect((await failureOf(() => open(db.path, { attach: true }))).message).toMatch(/pass shared here/)
  await using reader = await open(db.path, { readOnly: true })
  expect(await reader.get('a')).toBe('1')
  await using plain = await open(scratch())
  expect(await codeOf(() => join(plain.path, { lockTimeoutMs: 1 }))).toBe('VARVE_LOCKED')
})

test('a damaged POSITION fails reads until the next write', async () => {
  const db = await join(scratch())
  writeFileSync(`${db.path}/POSITION`, 'junk')
  expect(() => db.getSync('a')).toThrow(/POSITION/)
  await db.put('a', '1')
  expect(db.getSync('a')).toBe('1')
})

test('all processes agree with a model through flushes, compactions and takeovers', async () => {
  const random = randomOf(seedOf('shared model'))
  const below = (count: number): number => Math.floor(random() * count)
  const [path, options] = [scratch(), { memtableBytes: 32 << 10 }]
  const all = [await join(path, options), await join(path, options), await join(path, options)]
  const model = new Map<string, string>()
  const sorted = () => [...model].sort(([a], [b]) => (a < b ? -1 : 1))
  const kept = new Map<Database, { snapshot: Snapshot; entries: unknown }>()
  for (let step = campaign('shared model', { short: 500, long: 30_000 }); step > 0; step--) {
    const [at, key, choice] = [below(3), `${below(10)}${below(10)}`, below(100)]
    const db = all[at] as Database
    if (choice < 70) {
      model.set(key, `${step}`.padEnd(below(5000), '.'))
      await db.put(key, model.get(key) as string)
    } else if (choice < 75) {
      for (const one of model.keys()) if (one[0] === key[0]) model.delete(one)
      await db.deleteRange({ prefix: key.slice(0, 1) })
    } else if (choice < 92) expect(db.getSync(key)).toBe(model.get(key))
    else if (choice < 98) {
      const { snapshot, entries } = kept.get(db) ?? {}
      if (snapshot !== undefined) expect(await db.iterator({ snapshot }).all()).toEqual(entries)
      snapshot?.close()
      kept.set(db, { snapshot: db.snapshot(), entries: sorted() })
      expect(await db.iterator({ reverse: true }).all()).toEqual(sorted().reverse())
    } else {
      await db.close()
      all[at] = await join(path, options)
    }
  }
})
