// What a restore meets in production: a writer that goes on, pruning, a new volume, and the feeds of the former writer.
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { Database } from '../../../../lib/database/database.ts'
import {
  type ArchiveOptions,
  open,
  pruneBackups,
  repair,
  restore,
  verify,
  verifyBackup
} from '../../../../lib/index.ts'
import type { Fault } from '../../../support/buckets/mock-s3.ts'
import { withoutHttp } from '../../../support/buckets/without-http.ts'
import { scratchInMemory as scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld, openDeniedAfterFence } from '../../support/archives.ts'
import { openMemory } from '../../support/databases.ts'
import { read } from '../../support/feeds.ts'

const restoreIfMissing = true
const gone = 'VARVE_HISTORY_GONE'

async function quickWorld(options?: Partial<ArchiveOptions>): Promise<ArchiveWorld> {
  const world = await archiveWorld(options, scratch)
  withoutHttp(world.s3)
  return world
}

/** Writes in a session of its own, so that a due base is complete. */
async function written(world: ArchiveWorld, path: string, keys: string): Promise<string> {
  await using db = await world.open(path)
  // Otherwise the first round of the writer could begin a base either before or after the upload of the keys.
  await db.flushArchive()
  await world.write(db, ...keys)
  return path
}

/** Acts before the next such request is executed. */
function beforeRequest({ s3 }: ArchiveWorld, method: string, folder: string, act: () => unknown): void {
  s3.fault = async (request): Promise<Fault> => {
    if (request.method !== method || !request.key.includes(`/${folder}/`)) return
    s3.fault = undefined
    await act()
    return undefined
  }
}

describe('the former writer', () => {
  test('uploads during the download, and the new container gets those writes', async () => {
    const world = await quickWorld({ baseIntervalMs: 1 })
    const old = await world.open(await written(world, scratch(), 'a'), { baseIntervalMs: 1e9 })
    await old.flushArchive()
    beforeRequest(world, 'GET', 'tables', () => world.write(old, 'b'))
    const db = await world.open(scratch(), { restoreIfMissing })
    await world.write(db, 'c')
    await expect(world.write(old, 'x')).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
    expect([await db.keys().all(), await world.keysAt()]).toEqual([[...'abc'], [...'abc']])
  })

  test.each(['download', 'fence'])('goes on if the restore is cancelled after its %s', async (step) => {
    const world = await quickWorld()
    const old = await world.open(await written(world, scratch(), 'a'))
    await old.flushArchive()
    const stop = new AbortController()
    const onProgress = (done: number, total: number) => step === 'download' && done === total && stop.abort()
    if (step === 'fence')
      beforeRequest(world, 'PUT', 'log', () => beforeRequest(world, 'GET', 'log', () => stop.abort()))
    const opening = world.open(scratch(), { restoreIfMissing, signal: stop.signal, onProgress })
    await expect(opening).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
    await world.write(old, 'b')
    expect([await world.keysAt(), world.errors]).toEqual([[...'ab'], []])
  })

  test('passes an expired fence, and a restore that was never opened is repeated', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const [old, path] = [await written(world, scratch(), 'a'), scratch()]
    await expect(world.open(path, {}, { errorIfExists: true })).rejects.toMatchObject({ code: 'VARVE_EXISTS' })
    world.time.nowMs += 10_000
    await written(world, old, 'b')
    await written(world, path, 'c')
    expect([await world.keysAt(), world.errors]).toEqual([[...'abc'], []])
  })

  test('keeps the archive if it has uploaded before the restored database could', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const old = await written(world, scratch(), 'a')
    const restored = await openDeniedAfterFence(world)
    await restored.close()
    world.s3.fault = undefined
    world.time.nowMs += 10_000
    await written(world, old, 'b')
    await expect(written(world, restored.path, 'x')).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
  })
})

describe('pruning during the download', () => {
  const pruned = { code: 'VARVE_NOT_FOUND', message: expect.stringContaining('was pruned') }

  test('of an archive is no damage', async () => {
    const world = await quickWorld({ baseIntervalMs: 1 })
    const path = await written(world, scratch(), 'a')
    const pruneAfter = (key: string) =>
      beforeRequest(world, 'GET', 'tables', async () => {
        await written(world, path, key)
        await pruneBackups(world.url, { ...world.bucket, keep: 1 })
      })
    pruneAfter('b')
    expect(await world.keysAt()).toEqual([...'ab'])
    pruneAfter('c')
    await expect(world.keysAt({ sequence: 2 })).rejects.toMatchObject(pruned)
    await written(world, path, 'd')
    beforeRequest(world, 'GET', 'tables', () => pruneBackups(world.url, { ...world.bucket, keep: 1 }))
    expect((await verifyBackup(world.url, world.bucket)).ok).toBe(true)
    pruneAfter('e')
    expect(await (await world.open(scratch(), { restoreIfMissing })).keys().all()).toEqual([...'abcde'])
  })

  test('of a backup is no damage', async () => {
    const world = await quickWorld()
    const replace = async (key: string): Promise<void> => {
      await db.put('a', key)
      await db.put(key, '')
      await db.compact()
      await db.backup(world.url, world.bucket)
      await pruneBackups(world.url, { ...world.bucket, keep: 1 })
    }
    await using db = await open(scratch())
    await replace('a')
    beforeRequest(world, 'GET', 'tables', () => replace('b'))
    expect(await world.keysAt()).toEqual([...'ab'])
    beforeRequest(world, 'GET', 'tables', () => replace('c'))
    await expect(world.keysAt({ backup: 2 })).rejects.toMatchObject(pruned)
  })
})

test('a restore takes a linked volume with the remains of a killed restore, but no other files', async () => {
  const world = await quickWorld({ baseIntervalMs: 1 })
  await written(world, scratch(), 'a')
  const [first, volume, link] = [join(scratch(), 'var', 'db'), scratch(), join(scratch(), 'link')]
  await restore(world.url, first, { ...world.bucket, onProgress: () => cpSync(first, volume, { recursive: true }) })
  mkdirSync(join(volume, 'lost+found'))
  writeFileSync(join(volume, '.keep'), '')
  symlinkSync(volume, link, 'junction')
  await expect(open(link)).rejects.toThrow('is not complete')
  await restore(world.url, link, world.bucket)
  expect(readdirSync(volume).sort()).toEqual([...readdirSync(first), 'lost+found', '.keep'].sort())
  writeFileSync(join(volume, 'RESTORE.tmp'), '')
  await expect(restore(world.url, link, world.bucket)).rejects.toThrow('empty or missing')
  await using db = await open(link)
  expect(await db.get('a')).toBe('a')
})

describe('a feed of the former writer', () => {
  const tokenOf = (db: Database): string => db.changes({ follow: false }).token
  const resumed = async (db: Database, since: number | string): Promise<string> => {
    try {
      return (await read(db.changes({ since, follow: false }))).join('').replaceAll('put ', '')
    } catch (error) {
      return (error as { code: string }).code
    }
  }

  test.each([0, 1 << 20])('resumes in each later container with historyBytes %s', async (historyBytes) => {
    const world = await quickWorld({ restoreIfMissing, ...(historyBytes > 0 && { baseIntervalMs: 1 }) })
    const [tokens, lost]: [string[], (number | string)[]] = [[], []]
    for (const keys of ['ab', '', 'cd']) {
      await using db = await world.open(scratch(), {}, { historyBytes })
      for (const key of keys) tokens.push(await world.write(db, key).then(() => tokenOf(db)))
      await db.close()
      await using offline = await open(db.path)
      await offline.put('lost', '')
      lost.push(tokenOf(offline), offline.stats().log.lastSequence)
    }
    const db = await world.open()
    await world.write(db, 'e')
    const otherSession = tokens[0]?.replace(/-\w+-/, '-1-') as string
    const check = async (one: Database): Promise<void> => {
      const results = await Promise.all([...tokens, otherSession, ...lost].map((since) => resumed(one, since)))
      expect(results).toEqual(['bcde', 'cde', 'de', 'e', ...Array(7).fill(gone)])
    }
    await check(db)
    using feed = db.changes({ since: tokens[0] as string })
    await feed.next()
    expect(feed.token).toBe(tokens[1])
    await db.close()
    expect([(await verify(db.path)).ok, await world.keysAt(), world.errors]).toEqual([true, [...'abcde'], []])
    if (historyBytes > 0) await check(await world.open(db.path))
  })

  test('is refused at a skipped sequence, also after a repair that keeps the log', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const options = { historyBytes: 1 << 20 }
    const old = await world.open(scratch(), {}, options)
    await world.write(old, 'a', 'b')
    await old.close()
    const db = await world.open(scratch(), {}, options)
    const first = db.stats().log.lastSequence
    await world.write(db, 'c')
    await db.close()
    rmSync(join(db.path, 'CURRENT'))
    await repair(db.path)
    await using repaired = await open(db.path, options)
    const results = await Promise.all([1, 2, 3, first - 1, first].map((since) => resumed(repaired, since)))
    expect(results).toEqual(['bc', 'c', gone, gone, 'c'])
  })

  test('resumes after a container whose first write has met a full disk', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const old = await world.open()
    await world.write(old, 'a')
    const tokens = [tokenOf(old)]
    await world.write(old, 'b')
    await old.close()
    const fs = native.memoryFileSystem()
    await using db = await openDeniedAfterFence(world, fs)
    tokens.push(tokenOf(db))
    const { log } = Database.componentsOf(db)
    const writes = 4
    native.memoryFaults(fs, { atCall: 1, forever: true, operations: writes, errno: constants.errno.ENOSPC })
    await expect(db.put('refused', '')).rejects.toMatchObject({ code: 'VARVE_DISK_FULL' })
    native.memoryFaults(fs, null)
    // The creation of the next segment may have met the fault too.
    await log.prepare().catch(() => undefined)
    await db.resume()
    await db.put('c', 'c')
    // A new session chooses the start of the timeline again.
    await db.close()
    world.s3.fault = undefined
    await using again = await openMemory(fs, world.options())
    await world.write(again, 'd')
    await again.close()
    const next = await world.open()
    expect(await next.keys().all()).toEqual([...'abcd'])
    expect(await Promise.all(tokens.map((since) => resumed(next, since)))).toEqual(['bcd', 'cd'])
  })

  test('gets the expiries of entries from before the restore', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const options = { historyBytes: 1 << 20, logExpiries: true }
    const old = await world.open(scratch(), {}, options)
    const since = tokenOf(old)
    await old.put('a', '', { ttl: 1000 })
    await old.put('b', '', { ttl: 2000 })
    await old.close()
    world.time.nowMs += 5000
    const db = await world.open(scratch(), {}, options)
    const found: string[] = []
    for await (const change of db.changes({ since }))
      if (found.push(`${change.type} ${'key' in change && change.key}`) === 4) break
    expect(found).toEqual(['put a', 'put b', 'expire a', 'expire b'])
  })

  test('resumes only after a write that is larger than the history', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const old = await world.open()
    for (const key of 'abc') await old.put(key, key.repeat(key === 'b' ? 4 << 20 : 1))
    await old.close()
    const db = await world.open()
    expect([await resumed(db, 1), await resumed(db, 2), await db.keys().all()]).toEqual([gone, 'c', [...'abc']])
  })

  test('gets the same values, as far back as the size of the history allows', async () => {
    const world = await quickWorld({ restoreIfMissing })
    const old = await world.open()
    const values = Array.from({ length: 200 }, (_, at) => `${'x'.repeat(at)}${7 ** at}`.repeat(at % 9 ? 40 : 2500))
    for (const value of values) await old.put('key', value)
    await old.close()
    const db = await world.open()
    const found: unknown[] = []
    for await (const change of db.changes({ since: 'start', follow: false }))
      found.push('value' in change && change.value)
    expect([found.length > 50, await resumed(db, 1)]).toEqual([true, gone])
    expect(found.join() === values.slice(-found.length).join()).toBe(true)
  })
})
