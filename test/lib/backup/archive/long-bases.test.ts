// When a long log gets a base, and bases that give way, are interrupted, or cannot keep up.
import { randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { Chain, logObjectName } from '../../../../lib/backup/archive/log/chain.ts'
import { BaseCost } from '../../../../lib/backup/archive/writer/base-cost.ts'
import { Overload } from '../../../../lib/backup/archive/writer/overload.ts'
import { timers } from '../../../../lib/base/timers.ts'
import { Database } from '../../../../lib/database/database.ts'
import { emptyVersion, type TableFile } from '../../../../lib/engine/tree/version.ts'
import { open, pruneBackups, verifyBackup } from '../../../../lib/index.ts'
import { bucketAt, encryptionKey } from '../../../support/buckets/contract.ts'
import { errorReply, type MockRequest } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'

const hourMs = 3_600_000
const isTableUpload = ({ method, key }: MockRequest) => method === 'PUT' && key.includes('/tables/')

test.each([
  { bytes: 1e6, isFlushed: false, thousands: 10 },
  { bytes: 1e9, isFlushed: false, thousands: 100 },
  { bytes: 5e10, isFlushed: false, thousands: 139 },
  { bytes: 1e12, isFlushed: false, thousands: 250 },
  { bytes: 1e6, isFlushed: true, thousands: 1 },
  { bytes: 1e11, isFlushed: true, thousands: 27 }
])('the cost of a base decides after how many log objects it is made: %j', ({ bytes, isFlushed, thousands }) => {
  const version = { ...emptyVersion, levels: [[{ id: new Uint8Array(16), fileBytes: bytes } as TableFile]] }
  const cost = new BaseCost()
  let objects = 0
  while (!cost.isJustified(++objects, 100 * objects, version, undefined)) if (isFlushed) cost.noteFlush(objects)
  expect(Math.round(objects / 1000)).toBe(thousands)
})

test.each([{}, { encryptionKey }])('only the tables that the archive lacks count for that cost: %j', async (key) => {
  const world = await archiveWorld()
  const db = await world.open(undefined, {}, { ...key, largeValueBytes: 0, compression: 'none' })
  await db.put('a', 'v'.repeat(2e6))
  await db.backupToArchive()
  using asked = vi.spyOn(BaseCost.prototype, 'isJustified')
  const isCheap = async () => {
    asked.mockClear()
    while (asked.mock.lastCall === undefined) await world.write(db, '0', 'b')
    const [, , version, stored] = asked.mock.lastCall
    const cost = new BaseCost()
    for (let flush = 0; flush < 100; flush++) cost.noteFlush(0)
    return cost.isJustified(1000, 0, version, stored)
  }
  expect(await isCheap()).toBe(true)
  await db.compact()
  expect(await isCheap()).toBe(false)
})

test('the pages of a long log are listed side by side, and a late page makes no hole', async () => {
  const { s3, url, bucket } = await archiveWorld()
  const all = Array.from({ length: 5500 }, (_, at) => at + 1)
  const store = (numbers: number[]) => {
    for (const number of numbers) s3.objects.set(`db/${logObjectName(number)}`, { bytes: Buffer.of(1) })
  }
  const chain = new Chain(bucketAt(url, bucket), new AbortController().signal)
  const listed = async (last?: number) => (await Array.fromAsync(chain.list(1, last))).map(({ number }) => number)
  const early = all.filter((number) => number <= 3500 || number > 4000)
  store(early)
  expect(await listed()).toEqual(early)
  const waiting: ((fault: undefined) => void)[] = []
  const meet = (resolve: (fault: undefined) => void) => {
    if (waiting.push(resolve) === 2) for (const one of waiting) one(undefined)
  }
  s3.fault = ({ query }) => {
    if (waiting.length === 2) return void store(all)
    return /[34]000$/.test(query.get('start-after') ?? '') ? new Promise(meet) : undefined
  }
  expect(await listed()).toEqual(all)
  expect(await listed(5200)).toEqual(all.slice(0, 5200))
})

/** Before each of the next versions is uploaded, all tables are rewritten and larger, and the base has to give way. */
function rewriteDuringBases({ s3 }: ArchiveWorld, db: Database, versions: number): void {
  const { tree, fileGc } = Database.componentsOf(db)
  const pin = tree.pins.pinForCopy.bind(tree.pins)
  let [pins, rewrites] = [0, 0]
  tree.pins.pinForCopy = () => {
    pins++
    return pin()
  }
  s3.fault = async ({ query }) => {
    if (query.get('prefix') !== 'db/tables/' || rewrites >= Math.min(pins, versions)) return undefined
    await db.put('a', randomBytes(20 * ++rewrites).toString('hex'))
    await db.put('z', 'z')
    await db.compact()
    tree.pins.giveWay(Number.POSITIVE_INFINITY)
    return void (await fileGc.collect())
  }
}

/** A database that is older than its archive, so that no audit lists tables before its first base. */
async function withData({ time }: ArchiveWorld): Promise<string> {
  await using db = await open(scratch(), { clock: () => time.nowMs })
  await db.put('m', 'm')
  await db.compact()
  return db.path
}

test('a base that gives way ends with a newer version', async () => {
  const world = await archiveWorld()
  const db = await world.open(await withData(world))
  rewriteDuringBases(world, db, 2)
  await world.write(db, 'n')
  await world.write(db, 'o')
  await db.close()
  const [name, ...others] = world.names('backups')
  expect(await world.keysAt({ backup: Number(/\d+/.exec(name as string)) })).toEqual([...'amnz'])
  expect([await world.keysAt(), others, world.errors]).toEqual([[...'amnoz'], [], []])
})

test('a base that cannot keep up is reported, and flushArchive does not repeat it during the pause', async () => {
  const held = holdTime()
  const world = await archiveWorld()
  const db = await world.open(await withData(world))
  rewriteDuringBases(world, db, 7)
  for (let minute = 0; minute < 3; minute++) {
    await expect(db.flushArchive()).rejects.toThrow(/cannot end: it copies .* rewritten at/)
    expect(db.stats().archive).toMatchObject({ state: 'failing', bases: 0 })
    held.advance(60_000)
  }
  expect(world.codes()).toEqual(Array(3).fill('VARVE_DISK_FULL'))
  held.advance(hourMs)
  await db.flushArchive()
  expect(await world.keysAt()).toEqual([...'amz'])
  await expect.poll(() => db.stats().archive?.state).toBe('ok')
})

test('that pause grows under the same load, and ends when the writes have halved', () => {
  const held = holdTime()
  let overload: Overload | undefined
  const pauseMinutes = (bytesPerMinute: number): number => {
    const beganMs = timers.monotonicMs()
    held.advance(20 * 60_000)
    overload = new Overload(new Error('slow'), beganMs, 20 * 100, overload)
    let minutes = 0
    while (overload.isPaused) {
      held.advance(60_000)
      overload.noteLog(20 * 100 + ++minutes * bytesPerMinute)
    }
    return minutes
  }
  expect([100, 40, 60, 100, 100].map(pauseMinutes)).toEqual([80, 10, 240, 360, 360])
})

test.each(['failure', 'close'])('after a %s and a pruning, a base continues with its tables', async (end) => {
  const held = holdTime()
  const world = await archiveWorld({ keepMs: 0 })
  const { s3, url, bucket } = world
  let db = await world.open()
  await db.backupToArchive()
  held.advance(2000)
  await world.write(db, 'a')
  const arrived = new Promise<void>((resolve) => {
    s3.fault = ({ method, key }) => {
      if (method !== 'PUT' || !key.endsWith('.catalogue')) return undefined
      resolve()
      return end === 'failure' ? errorReply(403, 'AccessDenied') : 'hang'
    }
  })
  const failed = expect(db.backupToArchive()).rejects.toThrow()
  await arrived
  if (end === 'close') await db.close({ timeoutMs: 0 })
  await failed
  s3.requests.length = 0
  held.advance(2 * hourMs)
  await pruneBackups(url, { ...bucket, keep: 1 })
  s3.fault = undefined
  if (end === 'close') db = await world.open(db.path)
  else await db.backupToArchive()
  await db.flushArchive()
  await db.close()
  const last = Number(/\d+/.exec(world.names('backups').at(-1) as string))
  expect([await world.keysAt({ backup: last }), s3.requests.filter(isTableUpload)]).toEqual([['a'], []])
  expect((await verifyBackup(url, bucket)).ok).toBe(true)
})
