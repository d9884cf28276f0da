// Which database may write to an archive: restarts, second writers, restoreIfMissing, and the members of a cluster.
import { cpSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { archiveSpans, open, pruneBackups, repair } from '../../../../lib/index.ts'
import { becomeMember, type LogEntry, type Member, openMember } from '../../../../lib/member/member.ts'
import { Survivor } from '../../../../lib/member/survivor.ts'
import { type ArchiveWorld, archiveWorld, openDeniedAfterFence } from '../../../lib/support/archives.ts'
import { closedDatabase, failureOf, openMemory } from '../../../lib/support/databases.ts'
import { at, newMember, noop, put } from '../../../lib/support/members.ts'
import { errorReply } from '../../../support/buckets/mock-s3.ts'
import { campaign } from '../../../support/campaign.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'

const conflict = { code: 'VARVE_ARCHIVE_CONFLICT' }
const restoreIfMissing = true
const denied = errorReply(403, 'AccessDenied')

async function filled(world: ArchiveWorld, ...keys: string[]): Promise<string> {
  await using db = await world.open()
  await world.write(db, ...keys)
  return db.path
}

test('invalid options are refused before anything is created', async () => {
  const url = pathToFileURL(scratch()).href
  const path = scratch()
  for (const archive of [url, null, {}, { url: './here' }, { url, keep: 7 }, { url, intervalMs: 0 }]) {
    expect((await failureOf(() => open(path, { archive: archive as never }))).code).toBe('VARVE_INVALID_ARGUMENT')
  }
  expect(readdirSync(path)).toEqual([])
})

test('a database with older data begins with a base, which close completes', async () => {
  const world = await archiveWorld()
  const path = await closedDatabase()
  const copy = scratch()
  await using original = await open(path)
  await original.checkpoint(copy)
  await (await world.open(copy)).close()
  expect(await world.keysAt()).toEqual(await original.keys().all())
})

test('another database, a copied directory and an old disk image upload nothing, and refuse writes', async () => {
  const world = await archiveWorld()
  const [path, twin, image] = [await filled(world, 'a'), scratch(), scratch()]
  for (const copy of [twin, image]) cpSync(path, copy, { recursive: true })
  const second = await world.open(twin)
  await second.flushArchive()
  await world.write(await world.open(path), 'b')
  for (const db of [second, await world.open(image), await world.open(await closedDatabase())]) {
    await expect(world.write(db, 'x')).rejects.toMatchObject(conflict)
    await expect(db.put('y', 'y')).rejects.toMatchObject(conflict)
    expect(db.stats().archive).toMatchObject({ state: 'conflict', chunks: 0 })
  }
  expect([world.codes(), await world.keysAt()]).toEqual([Array(3).fill(conflict.code), ['a', 'b']])
})

test('a restore of an earlier moment and a repaired database begin new timelines, and the old one stays', async () => {
  const world = await archiveWorld()
  await filled(world, 'a', 'b')
  const beforeMs = world.time.nowMs++
  const db = await world.open(await world.restored({ sequence: 1, takeOverArchive: true }))
  await world.write(db, 'c')
  await db.close()
  for (const name of readdirSync(db.path)) if (name.startsWith('MANIFEST')) rmSync(join(db.path, name))
  await repair(db.path)
  await world.write(await world.open(db.path), 'd')
  expect((await archiveSpans(world.url, world.bucket)).map(({ series }) => series)).toEqual([1, 2, 3])
  expect([await world.keysAt(), await world.keysAt({ time: beforeMs })]).toEqual([[...'acd'], [...'ab']])
})

test('a store without conditional writes gets no log object', async () => {
  const world = await archiveWorld()
  world.s3.ignoresConditions = true
  await expect(world.write(await world.open(), 'a')).rejects.toMatchObject({ code: 'VARVE_UNSUPPORTED' })
  expect(world.names('log')).toEqual([])
})

describe('restoreIfMissing', () => {
  test('replaces the old writer, and continues without a new base', async () => {
    const world = await archiveWorld()
    const old = await world.open(await filled(world, 'a'))
    await old.flushArchive()
    const bases = world.names('backups')
    // The old writer takes the name of the first fence.
    world.s3.fault = async ({ method, key }) => {
      if (method !== 'PUT' || !key.includes('/log/')) return undefined
      world.s3.fault = undefined
      await world.write(old, 'b')
      return undefined
    }
    const path = scratch()
    mkdirSync(join(path, 'lost+found'))
    await world.write(await world.open(path, { restoreIfMissing }), 'c')
    await expect(world.write(old, 'lost')).rejects.toMatchObject(conflict)
    await old.close()
    await expect(world.write(await world.open(old.path, { restoreIfMissing }), 'x')).rejects.toMatchObject(conflict)
    expect([await world.keysAt(), world.names('backups')]).toEqual([[...'abc'], bases])
  })

  test('does not let the slower of two new containers discard the writes of the other', async () => {
    const world = await archiveWorld({ restoreIfMissing })
    await filled(world, 'a')
    const slow = await openDeniedAfterFence(world)
    await slow.close()
    world.s3.fault = undefined
    await filled(world, 'b')
    await expect(world.write(await world.open(slow.path), 'x')).rejects.toMatchObject(conflict)
    expect(await world.keysAt()).toEqual(['a', 'b'])
  })

  test('takes no older timeline for the newest state, and lets the writer complete its base', async () => {
    const world = await archiveWorld({ restoreIfMissing })
    await filled(world, 'a', 'mistake')
    const path = await world.restored({ sequence: 1, takeOverArchive: true })
    world.s3.fault = ({ method, key }) => (method === 'PUT' && key.includes('/backups/') ? denied : undefined)
    const db = await world.open(path)
    await expect(db.flushArchive()).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
    await expect(world.open()).rejects.toMatchObject({ code: 'VARVE_HISTORY_GONE' })
    await expect(world.keysAt()).rejects.toThrow('sequence 0 to sequence 2')
    world.s3.fault = undefined
    await world.write(db, 'b')
  })

  test('keeps its fence through pruning until the old writer has noticed it', async () => {
    const world = await archiveWorld({ restoreIfMissing })
    world.time.nowMs = Date.now()
    const old = await world.open(await filled(world, 'a'))
    await old.flushArchive()
    const db = await world.open(scratch(), { baseIntervalMs: 1, keepMs: 0 })
    await world.write(db, 'b')
    await db.close()
    await pruneBackups(world.url, { ...world.bucket, keep: 1 })
    await expect(world.write(old, 'lost')).rejects.toMatchObject(conflict)
  })

  test('never starts empty unless the archive is', async () => {
    const world = await archiveWorld({ restoreIfMissing })
    const path = scratch()
    const codeWith = async (archive = {}, others = {}) =>
      (await failureOf(() => world.open(path, archive, others))).code
    expect([await codeWith({}, { createIfMissing: false }), world.s3.objects.size]).toEqual(['VARVE_NOT_FOUND', 0])
    const existing = await filled(world, 'a')
    expect(await codeWith({ url: 's3://missing/db' })).toBe('VARVE_BUCKET')
    expect(await codeWith({ url: pathToFileURL(join(scratch(), 'unmounted', 'db')).href })).toBe('VARVE_BUCKET')
    expect(await codeWith({ encryptionKey: 'ab'.repeat(32) })).toBe('VARVE_ENCRYPTION_KEY')
    world.s3.fault = denied
    expect([await codeWith(), readdirSync(path)]).toEqual(['VARVE_BUCKET', ['LOCK']])
    await (await world.open(existing)).close()
    world.s3.fault = undefined
    rmSync(join(existing, 'CURRENT'))
    await expect(world.open(existing)).rejects.toThrow('no CURRENT')
  })

  test('survives a failing disk and a power cut at any call', async () => {
    const stride = campaign('power cuts of restoreIfMissing', { short: 17, long: 1 })
    const world = await archiveWorld({ restoreIfMissing })
    await world.write(await world.open(await filled(world, 'a')), 'b')
    const objects = new Map(world.s3.objects)
    for (let call = 1, isOpened = false; !isOpened; call += stride) {
      const fs = native.memoryFileSystem()
      native.memoryFaults(fs, { atCall: call, forever: true })
      const first = await openMemory(fs, world.options()).catch(() => undefined)
      isOpened = first !== undefined
      await first?.close().catch(() => undefined)
      native.memoryFaults(fs, null)
      native.memoryCrash(fs, call)
      const db = await openMemory(fs, world.options())
      expect(await db.keys().all()).toEqual(['a', 'b'])
      await world.write(db, 'c')
      await db.close()
      native.release(fs)
      for (const name of world.s3.objects.keys()) if (!objects.has(name)) world.s3.objects.delete(name)
    }
  })

  test('keeps the times of writes from before a restart, if the bucket failed after the restore', async () => {
    const world = await archiveWorld({ restoreIfMissing })
    await filled(world, 'a')
    const db = await openDeniedAfterFence(world)
    world.time.nowMs += 1000
    await db.put('b', '')
    await db.close()
    const time = world.time.nowMs
    world.time.nowMs += 1000
    world.s3.fault = undefined
    await world.write(await world.open(db.path), 'c')
    expect([await world.keysAt({ time: time - 1 }), await world.keysAt({ time })]).toEqual([['a'], ['a', 'b']])
  })

  test('runs once for a shared database, whose next owner continues the timeline', async () => {
    const world = await archiveWorld({ restoreIfMissing })
    await filled(world, 'a')
    const path = join(scratch(), 'missing')
    const all = await Promise.all([1, 2, 3].map(() => world.open(path, {}, { shared: true, ownerTimeoutMs: 600_000 })))
    const owner = all.find((db) => db.stats().shared?.isOwner)
    const other = all.find((db) => db !== owner) as (typeof all)[number]
    await world.write(other, 'b')
    await owner?.close()
    await world.write(other, 'c')
    expect(other.stats().archive).toMatchObject({ state: 'ok', series: 2, lagMs: 0 })
    expect(await world.keysAt()).toEqual([...'abc'])
  })
})

describe('in a cluster', () => {
  async function memberOf(world: ArchiveWorld, path = scratch(), clusterId = 'lakes'): Promise<Member> {
    await becomeMember(path, { ...newMember, clusterId })
    return reopened(world, path)
  }

  async function reopened(world: ArchiveWorld, path: string): Promise<Member> {
    const member = await openMember(path, world.options())
    atEnd(() => member.close())
    return member
  }

  async function lead(member: Member, entries: readonly LogEntry[], applied = entries.length): Promise<void> {
    member.log.append(entries)
    await member.apply(entries.slice(0, applied))
    member.archiver?.lead(true)
    await member.database.flushArchive()
  }

  test('leaders upload committed entries in turn, and compare those of the other', async () => {
    const world = await archiveWorld()
    const [first, second, clone] = [await memberOf(world), await memberOf(world), await memberOf(world)]
    const [a, b, empty, c] = [at(1, 1, put('a', '1')), at(2, 1, put('b', '1')), at(3, 2, noop), at(4, 2, put('c', '1'))]
    await lead(first, [a, b, at(3, 1, put('uncommitted', '1'))], 1)
    expect([await world.keysAt(), second.database.stats().archive?.state]).toEqual([['a'], 'standby'])
    await expect.poll(() => first.database.stats().archive?.bases).toBe(1)
    await lead(second, [a])
    await first.apply([b])
    await first.database.flushArchive()
    first.archiver?.lead(false)
    await lead(second, [b, empty, c])
    expect([await world.keysAt(), world.errors]).toEqual([[...'abc'], []])
    await expect(lead(clone, [a, b, empty, at(4, 2, put('c', '2'))])).rejects.toMatchObject(conflict)
  })

  test('a leader takes the archive back from a copy of its cluster that has elected a later leader', async () => {
    const world = await archiveWorld()
    const [original, next, clone] = [await memberOf(world), await memberOf(world), await memberOf(world)]
    for (const one of [original, next, clone])
      one.archiver?.useCluster({ addresses: () => [one === clone ? 'test' : 'production'], catchUp: async () => {} })
    const [a, empty] = [at(1, 1, put('a', '1')), at(2, 2, noop)]
    original.archiver?.lead(true)
    await lead(original, [a])
    clone.log.append([a])
    await clone.apply([a])
    clone.archiver?.lead(true)
    await lead(clone, [empty, at(3, 2, put('test', '1'))])
    await original.database.flushArchive()
    await expect(clone.database.flushArchive()).rejects.toMatchObject(conflict)
    original.archiver?.lead(false)
    await lead(next, [a, empty, at(3, 2, put('b', '1'))])
    expect(await world.keysAt()).toEqual(['a', 'b'])
  })

  test.each(['copied', 'recovered'])('a %s cluster takes over only the archive of its origin', async (how) => {
    const [own, foreign] = [await archiveWorld(), await archiveWorld()]
    await filled(foreign, 'x')
    const [leader, follower, a] = [await memberOf(own), await memberOf(own), at(1, 1, put('a', '1'))]
    await lead(leader, [a])
    await leader.close()
    follower.log.append([a])
    await follower.apply([a])
    const path = how === 'copied' ? scratch() : follower.database.path
    if (how === 'copied') await follower.database.checkpoint(path, { takeOverArchive: true })
    await follower.close()
    if (how === 'copied') await becomeMember(path, { ...newMember, clusterId: 'seas' })
    else {
      await using survivor = await Survivor.open(path)
      await survivor.refound('seas', newMember.membership)
    }
    const founder = await reopened(foreign, path)
    await expect(lead(founder, [at(founder.applied.index + 1, 2, noop)])).rejects.toMatchObject(conflict)
    expect(await foreign.keysAt()).toEqual(['x'])

    // A member that has only received a snapshot knows the origin, too.
    const { version, unpin } = founder.pin()
    const joined = await memberOf(own, scratch(), 'seas')
    const tables = version.levels
      .flat()
      .map((table) => ({ level: 0, table, path: join(joined.database.path, 'table') }))
    for (const { table, path } of tables) cpSync(founder.pathOf(table), path)
    unpin()
    await joined.install({ flushed: version.flushed, lineage: version.lineage, tables })
    await lead(joined, [at(joined.applied.index + 1, 2, put('b', '1'))])
    expect(await own.keysAt()).toEqual(['a', 'b'])
  })

  test('only the former writer begins the timeline of its cluster, also if it does not lead', async () => {
    const world = await archiveWorld()
    const path = await filled(world, 'a')
    const stranger = await memberOf(world)
    await expect(lead(stranger, [at(1, 1, put('x', '1')), at(2, 1, put('y', '1'))])).rejects.toMatchObject(conflict)
    const founder = await memberOf(world, path)
    await expect.poll(() => founder.database.stats().archive?.series).toBe(2)
    await lead(founder, [at(founder.applied.index + 1, 2, put('b', '1'))])
    expect(await world.keysAt()).toEqual(['a', 'b'])
  })
})

test('a restored copy keeps the times of the writes that it has made before its first upload', async () => {
  const world = await archiveWorld()
  await filled(world, 'a')
  const path = await world.restored({ takeOverArchive: true })
  world.s3.fault = () => denied
  const db = await world.open(path)
  world.time.nowMs += 1000
  await db.put('b', '')
  await db.close()
  const time = world.time.nowMs
  world.time.nowMs += 1000
  world.s3.fault = undefined
  await world.write(await world.open(path), 'c')
  expect([await world.keysAt({ time: time - 1 }), await world.keysAt({ time })]).toEqual([['a'], ['a', 'b']])
})
