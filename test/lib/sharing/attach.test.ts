// The calls of an attached database. Owner and attached database share a thread here, which makes the order certain.
import { cpSync, readdirSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { type Database, type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

async function pair(options: OpenOptions<'utf8', 'utf8'> = {}): Promise<{ owner: Database; db: Database }> {
  const owner = await open(scratch(), options)
  onTestFinished(() => owner.close())
  return { owner, db: await open(`${owner.path}/.`, { ...options, attach: true }) }
}

const codeOf = async (call: () => unknown): Promise<string> => (await failureOf(call)).code
const whole = (value: string): string => value

test('reads see each write of the owner at once', async () => {
  const { owner, db } = await pair()
  await owner.put('a', '1')
  expect(db.getSync('a')).toBe('1')
  await owner.flush()
  await owner.put('b', '2')
  expect([await db.values().all(), await db.getMany(['a', 'b']), await db.count()]).toEqual([['1', '2'], ['1', '2'], 2])
})

test('writes keep their order, and later reads wait for them', async () => {
  const { owner, db } = await pair()
  void db.batch(Array.from({ length: 5000 }, (_, i) => ({ type: 'put' as const, key: `k${i}`, value: 'old' })))
  void db.put('k0', 'new')
  void db.del('k1')
  void db.deleteRange({ gt: 'k10' })
  expect(await db.get('k0')).toBe('new')
  expect(await owner.keys().all()).toEqual(['k0', 'k10'])
})

test.each([
  ['the owner', 'sync', 'os', false],
  ['the attached thread', 'os', 'sync', false],
  ['the call', 'os', 'os', true]
] as const)('a write waits for the disk if %s asks for that', async (_, durability, own, sync) => {
  await using owner = await open(scratch(), { durability })
  await using db = await open(owner.path, { attach: true, durability: own })
  await db.put('a', '1', { sync })
  expect(owner.stats().log).toMatchObject({ lastIndex: 1, syncedIndex: 1 })
})

test('the owner decides conditional writes', async () => {
  const { db } = await pair({ clock: () => 1000 })
  const space = db.space('new')
  expect(
    await Promise.all([
      space.putIf('a', '1', { absent: true }, { ttl: 50 }),
      space.putIf('a', '2', { value: '0' }),
      space.increment('a', 4),
      space.ttl('a')
    ])
  ).toEqual([true, false, 5, 50])
  expect([await space.persist('a'), await space.ttl('a')]).toEqual([true, Number.POSITIVE_INFINITY])
  expect([await space.delIf('a', { value: '5' }), await space.touch('a', { ttl: 1 })]).toEqual([true, false])
})

test.each(['key', 'range'])(
  'a transaction runs again after a write into a new space of which it read a %s',
  async (kind) => {
    const { owner, db } = await pair()
    const seen: unknown[] = []
    await db.transaction(async (tx) => {
      const late = tx.space(db.space('late'))
      seen.push(kind === 'key' ? await late.get('ä') : (await late.values().all())[0])
      if (seen.length === 1) await owner.space('late').put('ä', '1')
      for (let i = 0; i < 3000; i++) tx.put(`k${i}`, String(seen.length))
    })
    expect([seen, await owner.get('k2999')]).toEqual([[undefined, '1'], '2'])
  }
)

test('both sides agree on spaces, whichever creates or drops them', async () => {
  const { owner, db } = await pair()
  const [first, second] = [db.space('first'), db.space('second')]
  await owner.space('second').put('a', '2')
  await first.put('a', '1')
  expect([second.getSync('a'), await owner.space('first').get('a')]).toEqual(['2', '1'])
  const late = codeOf(() => second.put('b', '2'))
  await owner.dropSpace('second')
  await db.dropSpace('first')
  expect([await late, await codeOf(() => first.get('a'))]).toEqual(['VARVE_CLOSED', 'VARVE_CLOSED'])
  expect([db.spaces(), owner.spaces()]).toEqual([[], []])
})

test('the owner maintains its indexes, and a duplicate fails only its own write', async () => {
  const { owner, db } = await pair()
  expect(await codeOf(() => db.index('value', whole, { unique: true }))).toBe('VARVE_OWNER_ONLY')
  await owner.index('value', whole, { unique: true }).ready
  const index = db.index('value', whole, { unique: true })
  const answers = await Promise.all([
    db.put('a', '1'),
    codeOf(() => db.put('b', '1')),
    db.put('c', '2'),
    index.get('2')
  ])
  expect(answers).toEqual([undefined, 'VARVE_DUPLICATE_KEY', undefined, '2'])
  await owner.dropIndex('value')
  expect(await codeOf(() => index.get('1'))).toBe('VARVE_CLOSED')
})

test('compaction keeps what a snapshot sees, until it is closed', async () => {
  let nowMs = 1000
  const { owner, db } = await pair({ clock: () => nowMs })
  await Promise.all([db.put('a', 'deleted'), db.put('b', 'expired', { ttl: 10 })])
  const snapshot = db.snapshot()
  nowMs += 100
  await owner.del('a')
  await owner.compact()
  expect(await db.values({ snapshot }).all()).toEqual(['deleted', 'expired'])
  snapshot.close()
  await owner.compact()
  await expect
    .poll(() => readdirSync(owner.path).filter((name) => name.endsWith('.sst')), { timeout: 30_000 })
    .toEqual([])
})

test('after the owner has closed, calls reject with VARVE_CLOSED and write nothing', async () => {
  const { owner, db } = await pair()
  const iterator = db.iterator()
  const unanswered = codeOf(() => db.put('a', '1'))
  await owner.close()
  await using next = await open(owner.path)
  expect(await unanswered).toBe('VARVE_CLOSED')
  for (const call of [() => db.get('a'), () => db.put('a', '1'), () => db.snapshot(), () => iterator.next()])
    expect(await codeOf(call)).toBe('VARVE_CLOSED')
  expect(await next.count()).toBe(0)
})

test('close finishes its writes and leaves the owner open', async () => {
  const { owner, db } = await pair()
  void db.put('a', '1')
  await db.close()
  expect([await owner.get('a'), await codeOf(() => db.get('a'))]).toEqual(['1', 'VARVE_CLOSED'])
})

test('maintenance and statistics are refused', async () => {
  const { db } = await pair()
  const names = [
    'flush',
    'drain',
    'compact',
    'resume',
    'stats',
    'describe',
    'estimateCount',
    'approximateSize'
  ] as const
  for (const call of [...names.map((name) => () => db[name]()), () => db.health, () => db.backup(scratch())])
    expect(await codeOf(call)).toBe('VARVE_OWNER_ONLY')
})

test('readOnly refuses writes', async () => {
  await using db = await open((await pair()).owner.path, { attach: true, readOnly: true })
  expect(await codeOf(() => db.put('a', '1'))).toBe('VARVE_READ_ONLY')
})

test('a directory without an owner is refused, even a copy of one that has an owner', async () => {
  const copy = scratch()
  cpSync(`${(await pair()).owner.path}/IDENTITY`, `${copy}/IDENTITY`)
  for (const path of [copy, `${copy}/missing`])
    expect(await codeOf(() => open(path, { attach: true }))).toBe('VARVE_NOT_FOUND')
})

test('a read never misses the write before it when the owner answers and closes at once', async () => {
  const { owner, db } = await pair()
  // The function of the index runs inside the write.
  await owner.index('closing', () => void Promise.resolve().then(() => owner.close())).ready
  const [, read] = await Promise.all([db.put('a', 'new'), db.get('a').catch(({ code }) => code)])
  expect(['new', 'VARVE_CLOSED']).toContain(read)
})

test('an entry that has expired only by the clock of the attached thread is no conflict', async () => {
  await using owner = await open(scratch(), { clock: () => 1000 })
  await using db = await open(owner.path, { attach: true, clock: () => 2000 })
  await owner.put('a', '1', { ttl: 500 })
  await db.transaction(async (tx) => tx.put('b', String(await tx.has('a'))), { retries: 0 })
  expect(await owner.getMany(['a', 'b'])).toEqual(['1', 'false'])
})
