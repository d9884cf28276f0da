// Backups and checkpoints of a database that is open with readOnly.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { backup } from '../../../../lib/backup/copies/backup.ts'
import { Database } from '../../../../lib/database/database.ts'
import { runReaderCopy } from '../../../../lib/database/reader-copies.ts'
import { open, restore, verify, verifyBackup } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { archiveWorld } from '../../support/archives.ts'
import { imageOf, keyA } from '../../support/encryption.ts'

let temporary: string
beforeEach(() => {
  temporary = scratch()
  for (const name of ['TMPDIR', 'TEMP']) vi.stubEnv(name, temporary)
})
afterEach(() => void vi.unstubAllEnvs())

const large = 'secret'.repeat(20_000)

/** Has entries in a table and in the log. */
async function filled(key: { encryptionKey?: Buffer } = {}): Promise<Database> {
  const db = await open(scratch(), { ...key, historyBytes: 1 << 20 })
  await db.batch([...'abc'].map((name) => ({ type: 'put', key: name, value: 'old' })))
  await db.flush()
  await db.deleteRange({ lt: 'b' })
  await db.put('c', large)
  await db.space('other').hash('h').set('field', '1')
  return db
}

const contentOf = async (db: Database) => [await db.iterator().all(), await db.space('other').hash('h').get('field')]
const content = [
  [
    ['b', 'old'],
    ['c', large]
  ],
  '1'
]

test.each([
  ['plain', {}, false],
  ['plain, with lock', {}, true],
  ['encrypted', { encryptionKey: keyA }, false]
])('the copies have the log, and change no file: %s', async (_, key: { encryptionKey?: Buffer }, lock) => {
  const { url, bucket } = await archiveWorld()
  const db = await filled(key)
  const sequence = db.stats().log.lastSequence
  await db.close()
  const before = imageOf(db.path)
  const [backups, ...copies] = [scratch(), scratch(), scratch(), scratch()]
  await using reader = await open(db.path, { ...key, readOnly: true, lock })
  expect(await reader.backup(backups)).toMatchObject({ tables: 2, tablesCopied: 2, sequence })
  expect(await reader.backup(backups)).toMatchObject({ tables: 2, tablesCopied: 1 })
  await reader.backup(url, bucket)
  await reader.checkpoint(copies[0])
  expect([imageOf(db.path), readdirSync(temporary)]).toEqual([before, []])
  expect((await verifyBackup(backups)).ok).toBe(true)
  expect(Object.values(imageOf(backups)).join().includes('secret')).toBe(key.encryptionKey === undefined)
  const storageKey = key.encryptionKey && { storageKey: key.encryptionKey }
  await restore(backups, copies[1], { ...storageKey })
  await restore(url, copies[2], { ...bucket, ...storageKey })
  for (const path of copies) {
    expect((await verify(path, key)).ok).toBe(true)
    await using copy = await open(path, key)
    expect(await contentOf(copy)).toEqual(content)
  }
})

test('beside a writer that replaces the tables, the backup continues with a newer state', async () => {
  await using db = await filled()
  await using reader = await open(db.path, { readOnly: true })
  const [backups, restored] = [scratch(), scratch()]
  let pins = 0
  await runReaderCopy(Database.componentsOf(reader), (source) => {
    const pin = async () => {
      const pinned = await source.pin()
      if (pins++ > 0) return pinned
      await db.compact()
      await db.drain()
      await db.put('d', 'new')
      return pinned
    }
    return backup({ ...source, pin }, backups)
  })
  await restore(backups, restored)
  await using copy = await open(restored)
  expect([pins, await copy.keys().all()]).toEqual([2, [...'bcd']])
  expect(await contentOf(reader)).toEqual(content)
})

test('the temporary table of an encrypted database is encrypted', async () => {
  await using db = await filled({ encryptionKey: keyA })
  await using reader = await open(db.path, { readOnly: true, encryptionKey: keyA })
  const image = await runReaderCopy(Database.componentsOf(reader), async (source) => {
    await source.pin()
    return imageOf(temporary)
  })
  expect(Object.keys(image).filter((name) => name.endsWith('.sst'))).toHaveLength(1)
  expect(Object.values(image).join()).not.toContain('secret')
})

test('a table that is lost fails the backup', async () => {
  const db = await filled()
  await db.close()
  await using reader = await open(db.path, { readOnly: true })
  const table = readdirSync(db.path).find((name) => name.endsWith('.sst')) as string
  rmSync(join(db.path, table))
  await expect(reader.backup(scratch())).rejects.toThrow(table)
  expect(readdirSync(temporary)).toEqual([])
})

test('close cancels the backup, and leaves no temporary file', async () => {
  await using db = await filled()
  const reader = await open(db.path, { readOnly: true })
  const outcome = reader.backup(scratch(), { onProgress: () => void reader.close() })
  await expect(outcome).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
  await reader.close()
  expect(readdirSync(temporary)).toEqual([])
  await expect(reader.backup(scratch())).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
})
