// Restores, spans, verification and pruning of archives.

import { readdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { archiveSpans, backups, open, pruneBackups, restore, verifyBackup } from '../../../../lib/index.ts'
import { keyOption } from '../../../../lib/options/values.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { checkMoments } from '../../support/archive-moments.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'
import { failureOf } from '../../support/databases.ts'

const encryptionKey = 'ab'.repeat(32)

/** Opens and closes a database for each key, so that each due base is complete. */
async function writeInSessions(world: ArchiveWorld, path: string, keys: string): Promise<void> {
  for (const key of keys) {
    await using db = await world.open(path)
    await world.write(db, key)
  }
}

test('random moments in a directory match the recorded states', async () => {
  const { steps, restores } = campaign('moments of an archive', {
    short: { steps: 60, restores: 6 },
    long: { steps: 2000, restores: 300 }
  })
  await checkMoments(pathToFileURL(scratch()).href, {}, seedOf('moments of an archive'), steps, restores)
})

test('a restore takes each form of a time, reports progress, and names the spans if it has no such moment', async () => {
  const world = await archiveWorld()
  const startMs = world.time.nowMs
  await world.write(await world.open(), 'a', 'b')
  expect(await archiveSpans(world.url, world.bucket)).toEqual([
    { series: 1, first: { timeMs: startMs, sequence: 0 }, last: { timeMs: startMs + 2000, sequence: 2 } }
  ])
  expect(await world.keysAt({ time: new Date(startMs) })).toEqual([])
  expect(await world.keysAt({ time: '2023-11-14 23:13:21+01:00\n' })).toEqual(['a'])
  const shares: number[] = []
  const onProgress = (done: number, total: number) => shares.push(done / total)
  expect(await world.keysAt({ time: startMs + 9000, onProgress })).toEqual(['a', 'b'])
  expect([shares.length > 1, shares.at(-1), shares]).toEqual([true, 1, shares.toSorted((a, b) => a - b)])
  await expect(world.keysAt({ time: startMs - 1 })).rejects.toThrow('It has 2023-11-14T22:13:20.000Z to')
  await expect(world.keysAt({ sequence: 3 })).rejects.toThrow('It has sequence 0 to sequence 2.')
  const times = ['2023-11-14T22:13:21', '2023-02-30T00:00Z', 'yesterday', Number.NaN, -1]
  for (const moment of [...times.map((time) => ({ time })), { sequence: 0.5 }, { time: 1, sequence: 1 }]) {
    expect((await failureOf(() => world.keysAt(moment))).code).toBe('VARVE_INVALID_ARGUMENT')
  }
})

test('a feed continues in a restored database from the token of its last change', async () => {
  const world = await archiveWorld()
  const db = await world.open()
  const feed = db.changes()
  await world.write(db, 'a', 'b')
  await feed.next()
  await using copy = await open(await world.restored({ sequence: 1 }))
  await copy.put('c', 'c')
  expect(await copy.changes({ since: feed.token }).next()).toMatchObject({ key: 'c' })
})

test('plain backups and an archive do not share a place, and a path names an archive too', async () => {
  const [plain, archived] = [scratch(), scratch()]
  const world = await archiveWorld()
  const db = await world.open(scratch(), { url: pathToFileURL(archived).href })
  await world.write(db, 'a', 'b')
  await db.backup(plain)
  await expect(db.backup(archived)).rejects.toThrow('holds an archive')
  expect(await restore(archived, scratch())).toMatchObject({ sequence: 2, series: 1 })
  expect(await archiveSpans(plain)).toEqual([])
  await expect(restore(plain, scratch(), { sequence: 1 })).rejects.toThrow('without a log')
  const existing = scratch()
  await (await open(existing)).close()
  const other = await world.open(existing, { url: pathToFileURL(plain).href })
  await expect(other.flushArchive()).rejects.toThrow('a URL of its own')
})

describe.each([undefined, encryptionKey])('with the key %s', (encryptionKey) => {
  test('a changed byte, a missing log object and an exchanged log object are reported, and earlier moments stay', async () => {
    const world = await archiveWorld(keyOption(encryptionKey))
    const path = scratch()
    await writeInSessions(world, path, 'a')
    await world.write(await world.open(path), 'b', 'secret', 'd')
    const { objects } = world.s3
    expect([...objects.values()].some(({ bytes }) => bytes.includes('secret'))).toBe(encryptionKey === undefined)
    const [before, name, last] = world.names('log').slice(-3) as [string, string, string]
    const flipped = (key: string, at: number) => {
      const bytes = Buffer.from(objects.get(key)?.bytes as Buffer)
      bytes[(bytes.length + at) % bytes.length] = (bytes.at(at) as number) ^ 1
      return { bytes }
    }
    const faults = [
      [name, flipped(name, -1)],
      [last, flipped(last, 100)],
      [name, objects.get(before)],
      [name, undefined]
    ] as const
    for (const [key, changed] of faults) {
      const original = objects.get(key) as { bytes: Buffer }
      if (changed === undefined) objects.delete(key)
      else objects.set(key, changed)
      const target = scratch()
      const error = await failureOf(() => restore(world.url, target, world.bucket))
      expect([error.code, error.file, readdirSync(target)]).toEqual(['VARVE_CORRUPTION', `${world.s3.url}/${key}`, []])
      const { ok, files } = await verifyBackup(world.url, world.bucket)
      expect([ok, files.filter((file) => !file.ok).map((file) => `db/${file.name}`)]).toEqual([false, [key]])
      if (key === last) expect(await world.keysAt({ sequence: 2 })).toEqual(['a', 'b'])
      objects.set(key, original)
    }
  })
})

test('a log object of another archive does not fit into the chain', async () => {
  const [world, other] = [await archiveWorld(), await archiveWorld()]
  for (const one of [world, other]) {
    const path = scratch()
    await (await one.open(path)).close()
    await writeInSessions(one, path, 'a')
  }
  const name = world.names('log').at(-1) as string
  world.s3.objects.set(name, other.s3.objects.get(name) as { bytes: Buffer })
  await expect(world.keysAt()).rejects.toThrow('does not continue the log object before it')
})

test('a writer that finds a log object missing reports it, and makes a new base', async () => {
  const world = await archiveWorld()
  const path = scratch()
  await writeInSessions(world, path, 'abc')
  world.s3.objects.delete(world.names('log').at(-2) as string)
  await writeInSessions(world, path, 'd')
  expect([world.codes(), await world.keysAt()]).toEqual([['VARVE_CORRUPTION'], [...'abcd']])
})

test('pruning keeps each moment of keepMs, and always the newest one', async () => {
  const world = await archiveWorld({ baseIntervalMs: 1, keepMs: 2500 })
  const { url, bucket, time } = world
  world.s3.pageSize = 3
  const path = scratch()
  for (const key of 'abcde') {
    world.s3.skewMs += 5000
    await writeInSessions(world, path, key)
  }
  expect(await world.keysAt({ time: time.nowMs - 2500 })).toEqual(['a', 'b'])
  expect((await failureOf(() => world.keysAt({ sequence: 1 }))).code).toBe('VARVE_NOT_FOUND')
  const bases = await backups(url, bucket)
  expect(bases.map(({ sequence }) => sequence)).toEqual([2, 3, 4, 5])
  expect(await world.keysAt({ backup: bases[1]?.id as number })).toEqual([...'abc'])
  await expect(pruneBackups(url, { ...bucket, keep: 0 })).rejects.toThrow('needs its newest base')
  const removed = bases.slice(0, -1).map(({ id }) => id)
  expect(await pruneBackups(url, { ...bucket, keep: 1 })).toMatchObject({ removed, chunks: 6 })
  expect([world.names('log').length, world.names('tables').length]).toEqual([1, bases.at(-1)?.tables])
  expect([(await verifyBackup(url, bucket)).ok, await world.keysAt()]).toEqual([true, [...'abcde']])
})

test('a clock that jumps ahead prunes no moment', async () => {
  const world = await archiveWorld({ baseIntervalMs: 1 })
  const path = scratch()
  world.time.nowMs = Date.now()
  await writeInSessions(world, path, 'ab')
  world.time.nowMs += 365 * 86_400_000
  await writeInSessions(world, path, 'c')
  expect(await world.keysAt({ sequence: 1 })).toEqual(['a'])
})

test('a writer names a damaged last log object, and continues after it', async () => {
  const world = await archiveWorld()
  const path = scratch()
  await writeInSessions(world, path, 'ab')
  const name = world.names('log').at(-1) as string
  world.s3.objects.set(name, { bytes: Buffer.from('damaged') })
  const db = await world.open(path)
  await world.write(db, 'c')
  expect(world.errors).toMatchObject([{ code: 'VARVE_CORRUPTION', message: expect.stringContaining(name) }])
  expect(world.errors[0]?.message).not.toContain('Delete it')
  expect(await world.keysAt()).toEqual([...'abc'])
})
