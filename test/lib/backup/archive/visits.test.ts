// A visit that only reads sends nothing to an archive that lacks nothing.
import { cpSync, rmSync } from 'node:fs'
import { beforeEach, expect, test } from 'vitest'
import { visitMsMax } from '../../../../lib/components/activation.ts'
import { Database } from '../../../../lib/database/database.ts'
import { type ArchiveOptions, backups, changeKey, type OpenOptions, open } from '../../../../lib/index.ts'
import { errorReply, startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { withoutActivationTimer } from '../../support/activation.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'
import { keyA, keyB } from '../../support/encryption.ts'

type Others = OpenOptions<'utf8', 'utf8'>

let noTimer: Disposable
beforeEach(() => {
  noTimer = withoutActivationTimer()
  return () => noTimer[Symbol.dispose]()
})

const denied = errorReply(403, 'AccessDenied')

/** A closed database whose archive has the key 'a'. */
async function archived(others: Others = {}): Promise<{ world: ArchiveWorld; path: string }> {
  const world = await archiveWorld()
  const db = await world.open(undefined, {}, others)
  await db.put('a', 'a')
  await db.close()
  return { world, path: db.path }
}

/** Resolves to the number of requests. */
async function visit(world: ArchiveWorld, path: string, archive: Partial<ArchiveOptions> = {}, others: Others = {}) {
  const before = world.s3.requests.length
  const db = await world.open(path, archive, others)
  expect(await db.get('a')).toBe('a')
  await db.close()
  return world.s3.requests.length - before
}

test.each<Others>([{}, { encryptionKey: keyA }, { shared: true }])('visits send no request: %j', async (others) => {
  const { world, path } = await archived(others)
  world.time.nowMs += 2 * 86_400_000
  world.s3.fault = 'hang'
  for (let run = 0; run < 2; run++) expect(await visit(world, path, {}, others)).toBe(0)
  expect(world.errors).toEqual([])
})

test('a visit that writes uploads, and the next one sends nothing again', async () => {
  const { world, path } = await archived()
  const db = await world.open(path)
  expect(db.stats().archive).toMatchObject({ state: 'starting', lagMs: 0, sequence: 1 })
  db.putSync('b', 'b')
  await db.close()
  expect(await world.keysAt()).toEqual(['a', 'b'])
  expect(await visit(world, path)).toBe(0)
})

test('flushArchive looks at once', async () => {
  const { world, path } = await archived()
  const db = await world.open(path)
  await db.flushArchive()
  expect(db.stats().archive?.state).toBe('ok')
  await db.close()
  expect(await visit(world, path)).toBe(0)
})

test(`a database that stays open for ${visitMsMax} ms replaces an archive that was removed`, async () => {
  const { world, path } = await archived()
  world.s3.objects.clear()
  noTimer[Symbol.dispose]()
  const db = await world.open(path)
  await expect.poll(() => db.stats().archive?.state).toBe('ok')
  await db.close()
  expect(await world.keysAt()).toEqual(['a'])
})

test('the first write replaces an archive that was removed', async () => {
  const { world, path } = await archived()
  world.s3.objects.clear()
  const db = await world.open(path)
  await db.put('b', 'b')
  await db.close()
  expect(await world.keysAt()).toEqual(['a', 'b'])
})

test('close does not wait for a silent bucket if nothing was written', async () => {
  const { world, path } = await archived()
  world.s3.fault = 'hang'
  const before = world.s3.requests.length
  const db = await world.open(path)
  Database.componentsOf(db).activation.activate()
  await expect.poll(() => world.s3.requests.length).toBeGreaterThan(before)
  await db.close()
  expect([world.errors, await visit(world, path)]).toEqual([[], 0])
})

test.each<[string, (world: ArchiveWorld, path: string) => Promise<string>]>([
  [
    'an outage at close',
    async (world, path) => {
      world.s3.fault = denied
      const db = await world.open(path)
      await db.put('b', 'b')
      await db.close()
      world.s3.fault = undefined
      return path
    }
  ],
  [
    'a run without the option',
    async (world, path) => {
      await using db = await open(path, { clock: () => world.time.nowMs })
      await db.put('b', 'b')
      return path
    }
  ],
  [
    'a crash',
    async (world, path) => {
      const image = scratch()
      world.s3.fault = denied
      const db = await world.open(path)
      await db.put('b', 'b', { sync: true })
      cpSync(path, image, { recursive: true })
      await db.close()
      world.s3.fault = undefined
      return image
    }
  ]
])('a visit uploads the log that is left after %s', async (_, leave) => {
  const { world, path } = await archived()
  const left = await leave(world, path)
  expect(await visit(world, left)).toBeGreaterThan(0)
  expect(await world.keysAt()).toEqual(['a', 'b'])
  expect(await visit(world, left)).toBe(0)
})

test('a visit makes the base that an earlier close could not', async () => {
  const world = await archiveWorld()
  world.s3.fault = ({ method, key }) => (method === 'PUT' && key.includes('/backups/') ? denied : undefined)
  const db = await world.open()
  await db.put('a', 'a')
  await db.close()
  world.s3.fault = undefined
  expect(world.names('backups')).toEqual([])
  await visit(world, db.path)
  expect(world.names('backups')).toHaveLength(1)
  expect(await visit(world, db.path)).toBe(0)
})

test('a visit heals the damage that an earlier run has found without writing', async () => {
  const { world, path } = await archived()
  for (const name of world.names('tables')) world.s3.objects.delete(name)
  world.s3.fault = ({ method }) => (method === 'PUT' ? denied : undefined)
  const db = await world.open(path)
  await expect(db.flushArchive()).rejects.toThrow()
  await db.close()
  world.s3.fault = undefined
  await visit(world, path)
  expect(await world.keysAt()).toEqual(['a'])
})

test('a visit begins the archive at another URL, or in another store', async () => {
  const { world, path } = await archived()
  const url = `${world.url}2`
  await visit(world, path, { url })
  expect(await backups(url, world.bucket)).toHaveLength(1)
  const other = await startMockS3()
  atEnd(other.close)
  await visit(world, path, { url, ...other.options })
  expect(await backups(url, other.options)).toHaveLength(1)
})

test('a visit makes a base for a new key', async () => {
  const { world, path } = await archived({ encryptionKey: keyA })
  await changeKey(path, { encryptionKey: keyA, newEncryptionKey: keyB })
  await visit(world, path, {}, { encryptionKey: keyB })
  await world.restored({ storageKey: keyB })
})

test('restoreIfMissing takes over in a visit, and the former writer learns of it at its next look', async () => {
  const { world, path } = await archived()
  const successor = scratch()
  await visit(world, successor, { restoreIfMissing: true })
  expect(await visit(world, successor, { restoreIfMissing: true })).toBe(0)
  expect(await visit(world, path)).toBe(0)
  const db = await world.open(path)
  await expect(db.flushArchive()).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
  await expect(db.put('b', 'b')).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
  await db.close()
  expect(await visit(world, path)).toBeGreaterThan(0)
})

test('an old copy of the directory reads in silence, and adds nothing with a write', async () => {
  const { world, path } = await archived()
  const copy = scratch()
  cpSync(path, copy, { recursive: true })
  const db = await world.open(path)
  await db.put('b', 'b')
  await db.close()
  rmSync(path, { recursive: true })
  expect(await visit(world, copy)).toBe(0)
  const old = await world.open(copy)
  await old.put('c', 'c').catch(() => undefined)
  await expect.poll(() => old.stats().archive?.state).toBe('conflict')
  expect(await world.keysAt()).toEqual(['a', 'b'])
})
