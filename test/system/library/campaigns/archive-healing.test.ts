// A bucket that loses objects or makes them cold, and base backups on request.
import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { describe, expect, test, vi } from 'vitest'
import { timers } from '../../../../lib/base/timers.ts'
import { archiveSpans, open, pruneBackups, restore, verifyBackup } from '../../../../lib/index.ts'
import { type ArchiveWorld, archiveWorld } from '../../../lib/support/archives.ts'
import { join } from '../../../lib/support/sharers.ts'
import { errorReply, type MockObject } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { withoutHttp } from '../../../support/buckets/without-http.ts'
import { campaign, isLong } from '../../../support/campaign.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'

/** Its newest base has a table and a value file, and two log objects follow. */
async function filled(world: ArchiveWorld) {
  if (!isLong) withoutHttp(world.s3)
  const first = await world.open()
  await first.put('a', 'v'.repeat(200_000))
  await first.close()
  const db = await world.open(first.path)
  await world.write(db, 'b', 'c')
  return db
}

const objectOf = ({ s3 }: ArchiveWorld, name: string) => s3.objects.get(name) as MockObject
const faults = {
  lost: (world: ArchiveWorld, name: string) => world.s3.objects.delete(name),
  truncated: (world: ArchiveWorld, name: string) =>
    Object.assign(objectOf(world, name), { bytes: objectOf(world, name).bytes.subarray(0, -1) }),
  cold: (world: ArchiveWorld, name: string) => Object.assign(objectOf(world, name), { storageClass: 'GLACIER' })
}
const parts = {
  'one table': ({ names }: ArchiveWorld) => names('tables').slice(0, 1),
  'all tables': ({ names }: ArchiveWorld) => names('tables'),
  'the catalogue': ({ names }: ArchiveWorld) => names('backups'),
  'a log object': ({ names }: ArchiveWorld) => names('log').slice(-2, -1),
  'the last log object': ({ names }: ArchiveWorld) => names('log').slice(-1),
  'the log': ({ names }: ArchiveWorld) => names('log'),
  everything: ({ s3 }: ArchiveWorld) => [...s3.objects.keys()]
}
type Case = readonly [keyof typeof parts, keyof typeof faults, 'running' | 'restarted']
const cases: Case[] = [
  ['one table', 'lost', 'restarted'],
  ['the catalogue', 'lost', 'running'],
  ['a log object', 'truncated', 'restarted'],
  ['the log', 'lost', 'restarted'],
  ['the log', 'cold', 'restarted'],
  ['everything', 'lost', 'running'],
  ['everything', 'cold', 'running'],
  ['all tables', 'truncated', 'running'],
  ['all tables', 'cold', 'restarted'],
  ['the catalogue', 'truncated', 'restarted'],
  ['a log object', 'lost', 'running'],
  ['the last log object', 'truncated', 'restarted'],
  ['the log', 'truncated', 'restarted'],
  ['the log', 'lost', 'running'],
  ['everything', 'truncated', 'running']
]
const key = 'ab'.repeat(32)

describe.each(campaign('healed archives', { short: [key], long: [key, undefined] }))('key %s', (encryptionKey) => {
  test.each(cases)('%s %s: a %s writer reports it once, and heals it', async (part, fault, writer) => {
    const world = await archiveWorld({ ...(encryptionKey && { encryptionKey }) })
    let db = await filled(world)
    if (writer === 'restarted') await db.close()
    for (const name of parts[part](world)) faults[fault](world, name)
    if (writer === 'restarted') db = await world.open(db.path)
    await db.flushArchive()
    expect(await world.keysAt()).toEqual([...'abc'])
    expect(db.stats().archive).toMatchObject({ state: 'ok', losses: 1, bases: 1, lagMs: 0 })
    await db.close()
    expect((await archiveSpans(world.url, world.bucket)).at(-1)?.last.sequence).toBe(3)
    expect(world.codes()).toEqual(['VARVE_CORRUPTION'])
  })
})

test('a writer starts after a cold log object, whose moment is back after its retrieval', async () => {
  const world = await archiveWorld()
  const first = await filled(world)
  await first.close()
  const last = faults.cold(world, world.names('log').at(-1) as string)
  const db = await world.open(first.path)
  await world.write(db, 'd')
  await db.close()
  expect([await world.keysAt(), await world.keysAt({ sequence: 2 })]).toEqual([[...'abcd'], [...'ab']])
  Object.assign(last, { isRetrieved: true })
  expect(await world.keysAt({ time: world.time.nowMs - 1000 })).toEqual([...'abc'])
  expect((await verifyBackup(world.url, world.bucket)).ok).toBe(true)
})

test('neither a replaced nor an unrelated database starts after a cold log object', async () => {
  const world = await archiveWorld()
  const former = await filled(world)
  await former.close()
  await (await world.open(scratch(), { restoreIfMissing: true })).close()
  const names = world.names('log')
  const unrelated = scratch()
  await (await open(unrelated)).close()
  for (const [path, cold] of [
    [former.path, names.slice(-1)],
    [unrelated, names]
  ] as const) {
    for (const name of cold) faults.cold(world, name)
    const db = await world.open(path)
    await expect(db.flushArchive()).rejects.toThrow('GLACIER')
    await db.close()
  }
  expect(world.names('log')).toEqual(names)
})

test('close heals a directory that was emptied, and flushArchive one with a truncated table', async () => {
  const path = scratch()
  const db = await filled(await archiveWorld({ url: pathToFileURL(path).href }))
  for (const name of readdirSync(`${path}/tables`)) truncateSync(`${path}/tables/${name}`, 10)
  await db.flushArchive()
  expect(await restore(path, scratch())).toMatchObject({ sequence: 3 })
  rmSync(path, { recursive: true })
  await db.put('d', '')
  await db.close()
  expect(await restore(path, scratch())).toMatchObject({ sequence: 4 })
})

test('an idle writer finds a loss within ten minutes, and is failing until it is healed', async () => {
  const held = holdTime()
  const world = await archiveWorld({ intervalMs: 1000 })
  const db = await filled(world)
  const [name = ''] = world.names('tables')
  faults.lost(world, name)
  const reported = new Promise((resolve) => db.on('archive-error', () => resolve(db.stats().archive)))
  const recovered = new Promise((resolve) => db.on('archive-recovered', resolve))
  held.advance(600_000)
  // This ends the pause, which may have begun after the time had passed.
  await db.flush()
  expect(await reported).toMatchObject({ state: 'failing', sequence: 0, error: expect.stringContaining(name) })
  await recovered
  expect(await world.keysAt()).toEqual([...'abc'])
})

test('flushArchive rejects if the bucket refuses the new base, or loses it too', async () => {
  holdTime()
  const world = await archiveWorld()
  const db = await filled(world)
  for (const name of world.names('tables')) faults.lost(world, name)
  world.s3.fault = ({ key }) => (key.includes('/tables/') ? errorReply(403, 'AccessDenied') : undefined)
  await expect(db.flushArchive()).rejects.toThrow('AccessDenied')
  world.s3.fault = ({ method, key }) => {
    if (method === 'PUT' && key.includes('/backups/'))
      for (const name of world.names('tables')) faults.lost(world, name)
    return undefined
  }
  await expect(db.flushArchive()).rejects.toThrow('A table of the base backup is missing')
  expect(db.stats().archive).toMatchObject({ state: 'failing', bases: 2 })
  world.s3.fault = undefined
  await db.backupToArchive()
  expect(await world.keysAt()).toEqual([...'abc'])
})

test('pruning keeps a base whose log is cold, and later removes it', async () => {
  const world = await archiveWorld()
  const db = await filled(world)
  const { id } = await db.backupToArchive()
  for (const name of world.names('log')) faults.cold(world, name)
  await db.flushArchive()
  await db.close()
  expect((await pruneBackups(world.url, { ...world.bucket, keep: 2 })).removed).toHaveLength(1)
  expect((await verifyBackup(world.url, world.bucket)).ok).toBe(false)
  expect((await pruneBackups(world.url, { ...world.bucket, keep: 1 })).removed).toEqual([id])
  expect((await verifyBackup(world.url, world.bucket)).ok).toBe(true)
})

test('a writer leaves an emptied bucket to another database that has begun there', async () => {
  const world = await archiveWorld()
  const db = await filled(world)
  world.s3.objects.clear()
  await world.write(await world.open(), 'x')
  await expect(db.flushArchive()).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
  expect(await world.keysAt()).toEqual(['x'])
})

test('a process that is not the owner requests bases, and a full one replaces changed tables', async () => {
  const world = await archiveWorld()
  await using owner = await join(scratch(), world.options())
  await using db = await join(owner.path)
  await db.put('a', '1')
  const { id } = await db.backupToArchive()
  for (const name of world.names('tables')) objectOf(world, name).bytes.fill(7, 0, 8)
  await expect(world.keysAt()).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  expect(await db.backupToArchive({ incremental: false })).toMatchObject({ id: id + 1, sequence: 1, tablesCopied: 1 })
  expect(await world.keysAt()).toEqual(['a'])
  world.s3.fault = ({ method, key }) =>
    method === 'PUT' && key.includes('/backups/') ? errorReply(403, 'AccessDenied') : undefined
  await expect(db.backupToArchive()).rejects.toThrow('AccessDenied')
  await expect(db.backupToArchive({ full: true } as never)).rejects.toThrow("no option 'full'")
})

test.each(['at once', 'later'])(
  'processes that close %s upload what a handover has left, without a warning',
  async (when) => {
    const world = await archiveWorld()
    const path = scratch()
    await (await world.open(path)).close()
    const [owner, db] = [await join(path, world.options()), await join(path, world.options())]
    const third = await join(path, world.options())
    await world.write(db, 'a')
    await db.put('b', '')
    const { after } = timers
    let endHandover = (): void => undefined
    const spy = vi.spyOn(timers, 'after').mockImplementation((ms, call, keepsAlive) => {
      if (ms !== 300) return after(ms, call, keepsAlive)
      endHandover = call
      return () => undefined
    })
    atEnd(() => spy.mockRestore())
    let uploads = 0
    world.s3.fault = async ({ method }) => {
      if (method !== 'PUT' || ++uploads > 2) return undefined
      if (uploads === 1) return void (await db.put('c', ''))
      endHandover()
      if (when === 'at once') void Promise.all([db.close(), third.close()])
      return 'hang'
    }
    await owner.close()
    await Promise.all([db.close(), third.close()])
    expect([await world.keysAt(), world.errors]).toEqual([[...'abc'], []])
  }
)

test.each<[Partial<MockObject>, string | undefined, number]>([
  [{ storageClass: 'DEEP_ARCHIVE' }, 'DEEP_ARCHIVE', 1],
  [{ storageClass: 'GLACIER', isRetrieved: true }, undefined, 1],
  [{ storageClass: 'INTELLIGENT_TIERING', accessTier: 'ARCHIVE_ACCESS' }, 'INTELLIGENT_TIERING with ARCHIVE_ACCESS', 1],
  [{ storageClass: 'INTELLIGENT_TIERING' }, undefined, 0],
  [{ storageClass: 'GLACIER_IR' }, undefined, 0]
])('plain backups after a transition to %j', async (transition, named, tablesCopied) => {
  const world = await archiveWorld()
  const { url, bucket } = world
  await using db = await open(scratch())
  await db.put('a', '1')
  await db.backup(url, bucket)
  for (const name of world.names('tables')) Object.assign(objectOf(world, name), transition)
  expect((await verifyBackup(url, bucket)).ok).toBe(named === undefined)
  if (named !== undefined) await expect(world.keysAt()).rejects.toThrow(`its storage class is ${named}. Retrieve`)
  expect(await db.backup(url, bucket)).toMatchObject({ tablesCopied })
  await db.backup(url, bucket)
  for (const name of world.names('backups').slice(0, 2)) Object.assign(objectOf(world, name), transition)
  expect((await pruneBackups(url, { ...bucket, keep: 1 })).removed).toEqual([1, 2])
  expect(await world.keysAt()).toEqual(['a'])
})
