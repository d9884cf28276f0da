// `destroy` with the option archive.
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { backups, destroy, open } from '../../../../lib/index.ts'
import { errorReply } from '../../../support/buckets/mock-s3.ts'
import { scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'
import { closedDatabase } from '../../support/databases.ts'
import { keyA } from '../../support/encryption.ts'

async function filled(world: ArchiveWorld): Promise<string> {
  const db = await world.open()
  await world.write(db, 'a', 'b')
  await db.backupToArchive()
  await world.write(db, 'c')
  await db.close()
  return db.path
}

test.each([true, false])('a name that is used again begins empty; the directory exists: %s', async (exists) => {
  const world = await archiveWorld({ encryptionKey: keyA })
  world.s3.pageSize = 2
  const path = await filled(world)
  if (!exists) rmSync(path, { recursive: true })
  const others = ['db/notes.txt', 'db/log/notes.txt', 'db/nested/log/000000000001', 'db2/log/000000000001']
  for (const name of others) world.s3.objects.set(name, { bytes: Buffer.of(1) })
  const { encryptionKey: _, ...archive } = world.options().archive
  await destroy(path, { archive })
  expect([existsSync(path), [...world.s3.objects.keys()]]).toEqual([false, others])
  const db = await world.open(path, { restoreIfMissing: true })
  await world.write(db, 'new')
  expect([await db.keys().all(), await world.keysAt()]).toEqual([['new'], ['new']])
})

test('nothing is removed while the database is open, or the bucket refuses', async () => {
  const world = await archiveWorld()
  const path = await filled(world)
  const { archive } = world.options()
  const db = await world.open(path)
  await expect(destroy(path, { archive })).rejects.toMatchObject({ code: 'VARVE_LOCKED' })
  await db.close()
  world.s3.fault = errorReply(403, 'AccessDenied')
  await expect(destroy(path, { archive })).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
  world.s3.fault = undefined
  await using again = await open(path)
  expect([await again.keys().all(), await world.keysAt()]).toEqual([[...'abc'], [...'abc']])
})

test('an interrupted removal restores no older moment, and the next call completes it', async () => {
  const world = await archiveWorld()
  rmSync(await filled(world), { recursive: true })
  const { archive } = world.options()
  const all = new Map(world.s3.objects)
  for (const kept of all.keys()) {
    for (const [name, object] of all) world.s3.objects.set(name, object)
    world.s3.fault = ({ method, key }) => (method === 'DELETE' && key === kept ? errorReply(403, 'Denied') : undefined)
    await expect(destroy(scratch(), { archive })).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
    world.s3.fault = undefined
    expect(await world.keysAt().catch(() => [...'abc'])).toEqual([...'abc'])
    await expect(world.open()).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
    await destroy(scratch(), { archive })
    expect([...world.s3.objects.keys()]).toEqual([])
  }
})

test('the archive of another database is refused, also that of a successor', async () => {
  const world = await archiveWorld()
  const { archive } = world.options()
  const replaced = await filled(world)
  const successor = await world.open(undefined, { restoreIfMissing: true })
  await successor.close()
  for (const path of [await closedDatabase(), replaced]) {
    await expect(destroy(path, { archive })).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
    expect([existsSync(path), await world.keysAt()]).toEqual([true, [...'abc']])
  }
  await destroy(successor.path, { archive })
  expect([...world.s3.objects.keys()]).toEqual([])
})

test('an encrypted database is recognised without its key', async () => {
  const world = await archiveWorld()
  const { archive } = world.options()
  const db = await world.open(undefined, {}, { encryptionKey: keyA })
  await world.write(db, 'a')
  await db.close()
  await expect(destroy(await closedDatabase(), { archive })).rejects.toMatchObject({ code: 'VARVE_ARCHIVE_CONFLICT' })
  await destroy(db.path, { archive })
  expect([...world.s3.objects.keys()]).toEqual([])
})

test('the tables of an unfinished first backup stay', async () => {
  const { s3, url, bucket, names } = await archiveWorld()
  await using db = await open(await closedDatabase())
  await db.backup(url, bucket)
  for (const name of names('backups')) s3.objects.delete(name)
  await destroy(scratch(), { archive: { url, ...bucket } })
  expect(names('tables')).not.toEqual([])
})

test('plain backups are refused', async () => {
  const { url, bucket } = await archiveWorld()
  const db = await open(scratch())
  await db.backup(url, bucket)
  await db.close()
  await expect(destroy(db.path, { archive: { url, ...bucket } })).rejects.toThrow('holds backups without a log')
  expect([existsSync(db.path), (await backups(url, bucket)).length]).toEqual([true, 1])
})

test('an archive in a directory leaves nothing, and one that is not mounted is reported', async () => {
  const parent = scratch()
  const archive = { url: pathToFileURL(join(parent, 'ada')).href }
  const db = await open(scratch(), { archive })
  await db.put('a', 'a')
  await db.close()
  writeFileSync(join(parent, 'ada', '.uploads', 'a'.repeat(24)), 'left by a crash')
  await expect(destroy(db.path, { archive: { url: `${archive.url}/missing/ada` } })).rejects.toThrow('Mount')
  for (let call = 0; call < 2; call++) await destroy(db.path, { archive })
  expect([readdirSync(parent), existsSync(db.path)]).toEqual([[], false])
})
