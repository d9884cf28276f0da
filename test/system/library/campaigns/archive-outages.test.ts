// A database whose bucket fails, in virtual time.
import { expect, test, vi } from 'vitest'
import native from '#native'
import { archiveSpans, type Database, open } from '../../../../lib/index.ts'
import { archiveWorld } from '../../../lib/support/archives.ts'
import { failureOf, openMemory } from '../../../lib/support/databases.ts'
import { errorReply } from '../../../support/buckets/mock-s3.ts'
import { type HeldTime, holdTime } from '../../../support/buckets/time.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'

const denied = errorReply(403, 'AccessDenied')
const small = { memtableBytes: 128 << 10, durability: 'os' } as const
const value = 'v'.repeat(30_000)
const statsOf = (db: Database) => db.stats().archive as NonNullable<ReturnType<Database['stats']>['archive']>

async function until(isDone: () => boolean, step: () => unknown): Promise<void> {
  while (!isDone()) {
    await step()
    await new Promise((resolve) => setTimeout(resolve, 1))
  }
}

/** Virtual time must not outrun a request to a bucket that works. */
const untilCaughtUp = (db: Database, held: HeldTime): Promise<void> =>
  until(
    () => statsOf(db).lagMs === 0 && statsOf(db).state === 'ok',
    () => held.advance(200)
  )

test.each(['down', 'hang', 503, 'lost-reply'] as const)(
  'writes go on during five minutes of %s, and the upload catches up',
  async (fault) => {
    const held = holdTime()
    const world = await archiveWorld({ intervalMs: 1000 })
    const path = scratch()
    await (await world.open(path)).close()
    const db = await world.open(path, {}, small)
    await world.write(db, 'before')
    const recovered = vi.fn()
    db.on('archive-recovered', recovered)
    world.s3.fault = fault
    for (let i = 0; i < 20; i++) {
      await db.put(`k${i}`, value)
      world.time.nowMs += 15_000
      held.advance(15_000)
    }
    expect(statsOf(db).lagMs).toBe(300_000)
    await until(
      () => world.errors.length > 0,
      () => held.advance(15_000)
    )
    expect(statsOf(db)).toMatchObject({ state: 'failing', sequence: 1 })
    world.s3.fault = undefined
    held.advance(30_000)
    await untilCaughtUp(db, held)
    expect([new Set(world.codes()), recovered.mock.calls.length > 0]).toEqual([new Set(['VARVE_BUCKET']), true])
    expect(await world.keysAt()).toHaveLength(21)
  }
)

test('the log that is not uploaded survives flushes and restarts, and is removed after its upload', async () => {
  const world = await archiveWorld()
  const path = scratch()
  await (await world.open(path)).close()
  world.s3.fault = denied
  for (const session of 'ab') {
    await using db = await world.open(path, {}, small)
    for (let i = 0; i < 20; i++) await db.put(`${session}${i}`, value, { sync: true })
    await db.flush()
  }
  expect(world.errors.at(-1)?.message).toContain('closed before its archive had all writes')
  world.s3.fault = undefined
  const db = await world.open(path, {}, small)
  await db.flushArchive()
  expect(statsOf(db)).toMatchObject({ gaps: 0, bases: 0, series: 1, sequence: 40 })
  expect(await world.keysAt({ sequence: 3 })).toEqual(['a0', 'a1', 'a2'])
  await expect.poll(() => db.stats().log.bytes, { interval: 2 }).toBeLessThan(20 * value.length)
})

test('the log takes a bounded part of the disk, and a gap leads to a new base', async () => {
  const held = holdTime()
  const world = await archiveWorld()
  const fs = native.memoryFileSystem()
  atEnd(() => native.release(fs))
  native.memoryCapacity(fs, 8 << 20)
  await using db = await openMemory(fs, { ...world.options(), ...small })
  await world.write(db, 'before')
  await expect.poll(() => statsOf(db).bases, { interval: 2 }).toBe(1)
  world.s3.fault = denied
  for (let i = 0; i < 100; i++) {
    world.time.nowMs += 3000
    held.advance(1)
    await db.put('during', value)
    if (i % 4 === 0) await db.flush()
    expect(db.stats().log.bytes).toBeLessThan(1.5 * 2 ** 20)
  }
  await expect(db.flushArchive()).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
  world.s3.fault = ({ key }) => (key.includes('/tables/') ? denied : undefined)
  await expect(db.flushArchive()).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
  expect(statsOf(db)).toMatchObject({ state: 'failing', gaps: 1, sequence: 1 })
  expect(statsOf(db).lagMs).toBe(100)
  world.s3.fault = undefined
  await world.write(db, 'later')
  expect(world.codes()).toContain('VARVE_HISTORY_GONE')
  expect((await archiveSpans(world.url, world.bucket)).map(({ last }) => last.sequence)).toEqual([1, 102])
  expect((await failureOf(() => world.keysAt({ time: world.time.nowMs - 100_000 }))).code).toBe('VARVE_NOT_FOUND')
  expect(await world.keysAt()).toEqual(['before', 'during', 'later'])
})

test('close gives up on a silent bucket, and warns if nothing listens', async () => {
  const world = await archiveWorld({ closeTimeoutMs: 1 })
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  atEnd(() => warn.mockRestore())
  world.s3.fault = 'hang'
  const db = await open(scratch(), { archive: world.options().archive })
  await db.put('a', '1')
  await db.close()
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('took more than 1 ms'))
})

test('an idle writer notices that the archive was emptied, and that it was taken over', async () => {
  const world = await archiveWorld()
  const path = scratch()
  await (await world.open(path)).close()
  const db = await world.open(path)
  await world.write(db, 'a')
  world.s3.objects.clear()
  await db.flushArchive()
  expect(world.codes()).toEqual(['VARVE_CORRUPTION'])
  const next = await world.open(scratch(), { restoreIfMissing: true })
  await next.flushArchive()
  expect(await next.get('a')).toBe('a')
  await expect(db.flushArchive()).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
})
