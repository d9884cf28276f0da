// A database that has lost its archive acknowledges no write, until it takes the archive over again.
import { cpSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { timers } from '../../../../lib/base/timers.ts'
import { archiveSpans, type Database, type OpenOptions, open } from '../../../../lib/index.ts'
import { errorReply } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld, openDeniedAfterFence } from '../../support/archives.ts'

const conflict = { code: 'VARVE_ARCHIVE_CONFLICT' }
const restoreIfMissing = true

/** A writer that looks at the bucket only when it is asked to. The end of its first base backup would start a round. */
async function quietWriter(world: ArchiveWorld, options: OpenOptions<'utf8', 'utf8'> = {}): Promise<Database> {
  const first = await world.open()
  await first.close()
  return world.open(first.path, {}, options)
}

/** `old` has written a, and `next` has replaced it and written b. `old` does not know that yet. */
async function replaced(options: OpenOptions<'utf8', 'utf8'> = {}) {
  const world = await archiveWorld()
  const old = await quietWriter(world, options)
  await world.write(old, 'a')
  const next = await world.open(scratch(), { restoreIfMissing })
  await world.write(next, 'b')
  return { world, old, next }
}

const lastLogObject = ({ s3, names }: ArchiveWorld): string => String(s3.objects.get(names('log').at(-1) ?? '')?.bytes)

const learn = (db: Database) => expect(db.flushArchive()).rejects.toMatchObject(conflict)

describe.each([{}, { shared: true }])('in a conflict, with the options %j', (options) => {
  const writes: Record<string, (db: Database) => unknown> = {
    put: (db) => db.put('x', 'x'),
    del: (db) => db.del('a'),
    batch: (db) => db.batch([{ type: 'del', key: 'a' }]),
    clear: (db) => db.clear(),
    increment: (db) => db.increment('x'),
    transaction: (db) => db.transaction((tx) => tx.put('x', 'x')),
    collection: (db) => db.list('x').push('x'),
    space: (db) => db.space('other').put('x', 'x'),
    load: (db) => db.load([['x', 'x']]),
    ...('shared' in options ? {} : { putSync: (db: Database) => db.putSync('x', 'x') })
  }

  test('each kind of write is refused and changes nothing, and reads and copies go on', async () => {
    const { old } = await replaced(options)
    await learn(old)
    for (const [name, write] of Object.entries(writes))
      await expect((async () => write(old))(), name).rejects.toMatchObject(conflict)
    await expect(old.put('x', 'x')).rejects.toThrow(/restore it.*takeOverArchive\(\).*--take-over-archive.*another URL/)
    expect([await old.keys().all(), old.spaces()]).toEqual([['a'], []])
    expect(await old.transaction((tx) => tx.get('a'))).toBe('a')
    expect(old.stats()).toMatchObject({ health: 'stopped', archive: { state: 'conflict' } })
    await expect(old.resume()).rejects.toMatchObject(conflict)
    expect(await old.backup(scratch())).toMatchObject({ sequence: 1 })
  })

  test('takeOverArchive begins a timeline, the earlier ones stay, and the other writer gets the conflict', async () => {
    const { world, old, next } = await replaced(options)
    const { lastSequence } = next.stats().log
    await learn(old)
    await old.takeOverArchive()
    expect(old.stats()).toMatchObject({ health: 'ok', archive: { state: 'ok', series: 3 } })
    await world.write(old, 'c')
    await learn(next)
    await expect(next.put('x', 'x')).rejects.toMatchObject(conflict)
    expect([await world.keysAt(), await world.keysAt({ sequence: lastSequence })]).toEqual([[...'ac'], [...'ab']])
  })
})

test('an attached database is refused, too', async () => {
  const { old } = await replaced()
  await using attached = await open(old.path, { attach: true })
  await learn(old)
  await expect(attached.put('x', 'x')).rejects.toMatchObject(conflict)
  await expect(attached.list('x').push('x')).rejects.toMatchObject(conflict)
  expect(await attached.keys().all()).toEqual(['a'])
})

test('a write in the queue is refused, and one that waits for its answer is rejected', async () => {
  const { old } = await replaced()
  const { writer, archiver } = Reflect.get(old, 'components')
  let resolve = (): void => {}
  const known = new Promise<void>((end) => (resolve = end))
  writer.backpressure.keepUpWithOrphans = () => known
  const applied = expect(old.put('x', 'x')).rejects.toThrow('The write was applied here')
  await expect.poll(() => old.getSync('x')).toBe('x')
  let isKnown = false
  writer.defer(() => (isKnown ? undefined : known))
  const queued = expect(old.put('y', 'y')).rejects.toMatchObject(conflict)
  await expect(archiver.flush()).rejects.toMatchObject(conflict)
  isKnown = true
  resolve()
  await Promise.all([applied, queued])
  expect(await old.has('y')).toBe(false)
})

describe('the first write after a restart', () => {
  test('is not acknowledged if the archive was lost meanwhile', async () => {
    const { world, old } = await replaced()
    await old.close()
    // The wait for the bucket must not end on a slow machine.
    const { after } = timers
    using _ = vi
      .spyOn(timers, 'after')
      .mockImplementation((ms, call, keepsAlive) => after(ms === 500 ? 1e6 : ms, call, keepsAlive))
    const again = await world.open(old.path)
    await expect(again.put('x', 'x')).rejects.toMatchObject(conflict)
  })

  test.each(sampleInCi(['hang', errorReply(403, 'AccessDenied')] as const, 2))(
    'is acknowledged if the bucket fails: %j',
    async (fault) => {
      const world = await archiveWorld()
      world.s3.fault = () => fault
      const db = await world.open(scratch(), { closeTimeoutMs: 0 })
      await db.put('a', 'a')
      expect(db.health).toBe('ok')
    }
  )
})

describe('takeOverArchive', () => {
  const causes: Record<string, (world: ArchiveWorld, path: string) => Promise<[string, Database]>> = {
    'an old image': async (world, path) => {
      const image = scratch()
      cpSync(path, image, { recursive: true })
      const other = await world.open(path)
      await world.write(other, 'b')
      return [image, other]
    },
    'an unrelated database': async (world, path) => {
      const unrelated = await world.open(scratch(), {}, { archive: undefined })
      await unrelated.put('a', 'a')
      await unrelated.close()
      return [unrelated.path, await world.open(path)]
    },
    'a replaced writer': async (world, path) => [path, await world.open(scratch(), { restoreIfMissing })]
  }

  test.each(sampleInCi(Object.entries(causes), 3))(
    'of %s lasts through restarts of both, and can be reversed',
    async (_, cause) => {
      const world = await archiveWorld()
      const first = await world.open()
      await world.write(first, 'a')
      await first.close()
      const [path, other] = await cause(world, first.path)
      await other.flushArchive()
      const db = await world.open(path)
      await learn(db)
      await db.takeOverArchive()
      await learn(other)
      await Promise.all([db.close(), other.close()])
      const otherAgain = await world.open(other.path)
      await learn(otherAgain)
      const again = await world.open(path)
      await world.write(again, 'c')
      expect(await world.keysAt()).toEqual([...'ac'])
      await otherAgain.takeOverArchive()
      await world.write(otherAgain, 'd')
      await learn(again)
      expect(await world.keysAt()).toEqual(await otherAgain.keys().all())
    }
  )

  test('works after the log has dropped the writes that the archive lacks', async () => {
    const { world, old } = await replaced()
    await old.close()
    const unarchived = await world.open(old.path, {}, { archive: undefined })
    await unarchived.put('c', 'c')
    await unarchived.compact()
    await unarchived.close()
    const again = await world.open(old.path)
    await learn(again)
    expect(Reflect.get(again, 'components').log.state().firstIndex).toBeGreaterThan(2)
    await again.takeOverArchive()
    await world.write(again, 'd')
    expect(await world.keysAt()).toEqual([...'acd'])
  })

  test('begins no timeline without a conflict, and leaves a conflict while the bucket fails', async () => {
    const { world, old, next } = await replaced()
    await next.takeOverArchive()
    expect((await archiveSpans(world.url, world.bucket)).map(({ series }) => series)).toEqual([1, 2])
    await learn(old)
    world.s3.fault = () => errorReply(403, 'AccessDenied')
    await expect(old.takeOverArchive()).rejects.toThrow('AccessDenied')
    await expect(old.put('x', 'x')).rejects.toMatchObject(conflict)
    world.s3.fault = undefined
  })
})

test('a new container gets the writes that the old one has acknowledged before it saw the fence', async () => {
  const world = await archiveWorld({ intervalMs: 1000 })
  const time = holdTime()
  const old = await quietWriter(world)
  await world.write(old, 'a')
  await old.put('b', 'b')
  const opening = world.open(scratch(), { restoreIfMissing })
  await expect.poll(() => lastLogObject(world)).toContain('"kind":"seal"')
  await old.put('c', 'c')
  void old.flushArchive().catch(() => undefined)
  const next = await opening
  await expect(old.put('x', 'x')).rejects.toMatchObject(conflict)
  await world.write(next, 'd')
  const messageAfterPause = () => {
    time.advance(250)
    return old.stats().archive?.error
  }
  await expect.poll(messageAfterPause).toContain('has taken over')
  expect([await next.keys().all(), await world.keysAt()]).toEqual([[...'abcd'], [...'abcd']])
})

test('writes resume after a fence without a successor, although the bucket is silent', async () => {
  const world = await archiveWorld()
  const old = await quietWriter(world, world.options({ closeTimeoutMs: 0 }))
  await world.write(old, 'a')
  await (await openDeniedAfterFence(world)).close()
  world.s3.fault = undefined
  const time = holdTime()
  void old.flushArchive().catch(() => undefined)
  await expect.poll(() => old.health).toBe('stopped')
  world.s3.fault = () => 'hang'
  const states = new Set<string>()
  for (let second = 1; second <= 13; second++) {
    time.advance(1000)
    await nextTurn()
    if (second < 10) states.add(old.health)
  }
  expect([...states, old.health]).toEqual(['stopped', 'ok'])
  await old.put('b', 'b')
})

test('an archive keeps its recorded retention unless keepMs is given', async () => {
  const world = await archiveWorld()
  const recorded = () => Number(/"keepMs":(\d+)/.exec(lastLogObject(world))?.[1])
  const path = scratch()
  const seen: number[] = []
  for (const [directory, options] of [
    [path, {}],
    [path, { keepMs: 1e10 }],
    [path, {}],
    [scratch(), { restoreIfMissing }]
  ] as const) {
    await using db = await world.open(directory, options)
    await world.write(db, 'a')
    seen.push(recorded())
  }
  expect(seen).toEqual([7 * 86_400_000, 1e10, 1e10, 1e10])
})
