// The requests of an archive: how many an idle one sends, and where listings begin.
import { expect, test } from 'vitest'
import { Chain, logObjectName } from '../../../../lib/backup/archive/log/chain.ts'
import type { Archiver } from '../../../../lib/backup/archive/writer/archiver.ts'
import { timers } from '../../../../lib/base/timers.ts'
import { Database } from '../../../../lib/database/database.ts'
import { archiveSpans, backups, pruneBackups, verifyBackup } from '../../../../lib/index.ts'
import { becomeMember, type Member, openMember } from '../../../../lib/member/member.ts'
import { foldersIn } from '../../../../server/cluster/shards/copies/folders.ts'
import { bucketAt, namesIn } from '../../../support/buckets/contract.ts'
import { errorReply } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'
import { at, newMember, put } from '../../support/members.ts'

/** Makes a base after each key, and returns the directory. */
async function withBases(world: ArchiveWorld, keys: string): Promise<string> {
  const db = await world.open()
  for (const key of keys) {
    await world.write(db, key)
    await db.backupToArchive()
  }
  await db.close()
  return db.path
}

test('no call lists the delete markers that pruning has left in the log', async () => {
  const world = await archiveWorld()
  const { s3, url, bucket } = world
  const passedMax = () =>
    Math.max(...s3.passedMarkers.map((keys) => keys.filter((key) => key.includes('/log/')).length))
  await withBases(world, 'abc')
  for (const keep of [2, 1]) expect((await pruneBackups(url, { ...bucket, keep })).chunks).toBeGreaterThan(0)
  expect(await archiveSpans(url, bucket)).toHaveLength(1)
  expect((await verifyBackup(url, bucket)).ok).toBe(true)
  expect(await foldersIn(url, bucket)).toContain('backups')
  const db = await world.open(scratch(), { restoreIfMissing: true })
  await world.write(db, 'd')
  await db.backupToArchive()
  await db.close()
  expect(await world.keysAt()).toEqual([...'abcd'])
  // The question for a single object meets its marker.
  expect(passedMax()).toBe(1)
  await namesIn(bucketAt(url, bucket), 'log')
  expect(passedMax()).toBeGreaterThan(3)
})

test('pruning removes the log that an interrupted pruning has left', async () => {
  const world = await archiveWorld()
  const { s3, url, bucket } = world
  await withBases(world, 'abc')
  s3.fault = ({ method, key }) =>
    method === 'DELETE' && key.endsWith(logObjectName(2)) ? errorReply(403, 'AccessDenied') : undefined
  await expect(pruneBackups(url, { ...bucket, keep: 2 })).rejects.toThrow('AccessDenied')
  s3.fault = undefined
  await pruneBackups(url, { ...bucket, keep: 1 })
  const [base] = await backups(url, bucket)
  expect(world.names('log')[0]).toBe(`db/${logObjectName(base?.id ?? 0)}`)
})

test('the oldest log object is found several pages before the oldest base', async () => {
  const { s3, url, bucket } = await archiveWorld()
  const names = ['backups/009000.catalogue', ...[6500, 7400, 8300, 8999, 9000].map(logObjectName)]
  for (const name of names) s3.objects.set(`db/${name}`, { bytes: Buffer.of(1) })
  s3.markers.add(`db/${logObjectName(5000)}`)
  expect(await new Chain(bucketAt(url, bucket), new AbortController().signal).firstNumber()).toBe(6500)
  expect(s3.passedMarkers.flat()).toEqual([])
})

/** Stops the time. `run` moves it by whole pauses of an archiver, and waits for the round after each. */
function steppedRounds(pauseMs: number): { paused(): Promise<void>; run(rounds: number): Promise<void> } {
  const held = holdTime()
  const { after } = timers
  let onPause = (): void => {}
  const paused = () =>
    new Promise<void>((resolve) => {
      onPause = resolve
    })
  const watched: typeof after = (ms, ...others) => {
    if (ms === pauseMs) onPause()
    return after(ms, ...others)
  }
  Object.assign(timers, { after: watched })
  const run = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) await Promise.all([paused(), held.advance(pauseMs)])
  }
  return { paused, run }
}

const [a, b] = [at(1, 1, put('a', '1')), at(2, 1, put('b', '1'))]

/** Has both entries, and has applied the first. */
async function memberOf(world: ArchiveWorld): Promise<Member> {
  const path = scratch()
  await becomeMember(path, newMember)
  const member = await openMember(path, world.options())
  atEnd(() => member.close())
  member.log.append([a, b])
  await member.apply([a])
  return member
}

test('a follower asks the bucket once an hour, and each round while its log is not uploaded', async () => {
  const rounds = steppedRounds(10_000)
  const world = await archiveWorld()
  const started = async (): Promise<Member> => (await Promise.all([rounds.paused(), memberOf(world)]))[1]
  const requestsIn = async (count: number): Promise<number> => {
    world.s3.requests.length = 0
    await rounds.run(count)
    return world.s3.requests.length
  }
  const leader = await started()
  leader.archiver?.lead(true)
  await leader.database.flushArchive()
  await leader.close()
  const follower = await started()
  expect([await requestsIn(359), await requestsIn(1)]).toEqual([0, 3])
  expect(follower.database.stats().archive).toMatchObject({ state: 'standby', series: 1, sequence: 1 })
  await follower.apply([b])
  expect(await requestsIn(2)).toBe(6)
})

test('an idle writer sends less than 50 000 requests a month', async () => {
  const rounds = steppedRounds(15_000)
  const world = await archiveWorld()
  const path = await withBases(world, 'a')
  const db = await world.open(path, { intervalMs: 15_000 })
  await Promise.all([rounds.paused(), Database.componentsOf(db).activation.activate()])
  world.s3.requests.length = 0
  await rounds.run(120)
  expect(world.s3.requests.length * 48 * 30).toBeLessThan(50_000)
  expect(db.stats().archive?.state).toBe('ok')
})

test('a writer prunes each hour, and each day while it is idle', async () => {
  const held = holdTime()
  const world = await archiveWorld()
  const leader = await memberOf(world)
  leader.archiver?.lead(true)
  // Unlike a flush, this also waits for the pruning.
  const finishWork = () => (leader.archiver as Archiver).prepareHandover(() => false)
  await finishWork()
  await leader.database.flushArchive()
  const prunesAfter = async (hours: number): Promise<boolean> => {
    world.s3.requests.length = 0
    held.advance(hours * 3_600_000)
    await leader.database.flushArchive()
    await finishWork()
    // The audit lists the bases once.
    return world.s3.requests.filter(({ query }) => query.get('prefix') === 'db/backups/').length > 1
  }
  const pruned: boolean[] = []
  for (const hours of [1, 1, 1, 22, 1, 1]) pruned.push(await prunesAfter(hours))
  expect(pruned).toEqual([true, true, false, false, true, false])
  await leader.apply([b])
  expect(await prunesAfter(1)).toBe(true)
})
