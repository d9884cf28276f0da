// Checkpoints, backups and the archive of a database with `encryptionKey`.
import { randomBytes } from 'node:crypto'
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { decodeLogObject, headerBytesMax, type LogObject } from '../../../lib/backup/archive/log/log-object.ts'
import { sealLogObject, unsealLogObject } from '../../../lib/backup/archive/log/sealing.ts'
import { withDisk } from '../../../lib/backup/copies/environment.ts'
import { checkedLine } from '../../../lib/disk/checked-line.ts'
import { type DataKey, unwrap, wrap } from '../../../lib/disk/data-key.ts'
import {
  archiveSpans,
  backups,
  changeKey,
  type Database,
  type OpenOptions,
  open,
  pruneBackups,
  type RestoreOptions,
  restore,
  rewrite,
  verifyBackup
} from '../../../lib/index.ts'
import { scratchInMemory as scratch } from '../../support/directory.ts'
import { patient } from '../support/archives.ts'
import { imageOf, keyA, keyB, keyC, storageKeyError } from '../support/encryption.ts'

type Key = Buffer | undefined

async function using<Result>(
  path: string,
  options: OpenOptions<'utf8', 'utf8'>,
  use: (db: Database) => Promise<Result>
): Promise<Result> {
  await using db = await open(path, options)
  return await use(db)
}

const keysIn = (path: string, encryptionKey: Key) => using(path, { encryptionKey }, (db) => db.keys().all())

async function restored(dest: string, options: RestoreOptions): Promise<string[]> {
  const path = join(scratch(), 'restored')
  await restore(dest, path, options).catch((error) => {
    expect(existsSync(path)).toBe(false)
    throw error
  })
  return keysIn(path, [options.storageKey].flat()[0] as Key)
}

/** Changes the JSON in the first line of a file, and corrects its checksum. */
function forge(file: string, find: RegExp, replacement: string): void {
  const bytes = readFileSync(file)
  const end = bytes.indexOf(10)
  const json = bytes.toString('utf8', 9, end)
  expect(json).toMatch(find)
  writeFileSync(
    file,
    Buffer.concat([checkedLine(Buffer.from(json.replace(find, replacement))), bytes.subarray(end + 1)])
  )
}

test('a checkpoint has the same key', async () => {
  const target = scratch()
  await using(scratch(), { encryptionKey: keyA }, (db) => db.put('a', '1').then(() => db.checkpoint(target)))
  await expect(open(target)).rejects.toMatchObject(storageKeyError)
  expect(await keysIn(target, keyA)).toEqual(['a'])
})

describe('backups', () => {
  const backUp = (path: string, encryptionKey: Key, dest: string, key: string, options = {}) =>
    using(path, { ...(encryptionKey && { encryptionKey }) }, (db) =>
      db.put(key, key).then(() => db.backup(dest, options))
    )

  test('stay incremental after changeKey, are full after a rewrite, and are listed, verified and pruned without a key', async () => {
    const [path, dest] = [scratch(), scratch()]
    await backUp(path, keyA, dest, 'a')
    await changeKey(path, { encryptionKey: keyA, newEncryptionKey: keyB })
    expect(await backUp(path, keyB, dest, 'b')).toMatchObject({ tables: 2, tablesCopied: 1 })
    await rewrite(path, { encryptionKey: keyB, newEncryptionKey: keyC })
    const { bytes, ...third } = await backUp(path, keyC, dest, 'c')
    expect(third).toMatchObject({ tables: 3, tablesCopied: 3, bytesCopied: bytes })
    expect(await restored(dest, { backup: 1, storageKey: keyA })).toEqual(['a'])
    for (const storageKey of [keyB, undefined])
      await expect(restored(dest, { backup: 1, storageKey })).rejects.toMatchObject(storageKeyError)
    expect(await verifyBackup(dest)).toMatchObject({ ok: true })
    expect(await pruneBackups(dest, { keep: 1 })).toMatchObject({ removed: [1, 2], tables: 2 })
    expect(await backups(dest)).toMatchObject([{ id: 3, tables: 3, bytes, isEncrypted: true }])
    expect(await restored(dest, { storageKey: keyC })).toEqual(['a', 'b', 'c'])
  })

  test('keep their data key in a restore only if the first key opens it', async () => {
    const dest = scratch()
    await backUp(scratch(), keyA, dest, 'a')
    const [same, other] = [scratch(), scratch()]
    await restore(dest, same, { storageKey: keyA })
    await restore(dest, other, { storageKey: [keyB, keyA] })
    expect(readdirSync(other)).toEqual(readdirSync(same))
    expect(await backUp(same, keyA, dest, 'b')).toMatchObject({ tables: 2, tablesCopied: 1 })
    expect(await backUp(other, keyB, dest, 'c')).toMatchObject({ tables: 2, tablesCopied: 2 })
    const [table = ''] = readdirSync(same).filter((name) => name.endsWith('.sst'))
    copyFileSync(join(same, table), join(other, table))
    await expect(keysIn(other, keyB)).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  })

  test('give a table another name when it is sealed again with the same data key', async () => {
    const [path, dest] = [scratch(), scratch()]
    await backUp(path, keyA, dest, 'a')
    // A member does this when it receives a table that it has had.
    await using(path, { encryptionKey: keyA }, async (db) => {
      const { disk } = Reflect.get(db, 'components').recovered
      const table = join(path, readdirSync(path).find((name) => name.endsWith('.sst')) as string)
      await disk.copyFile(table, disk, `${table}.new`)
      await disk.rename(`${table}.new`, table)
    })
    await backUp(path, keyA, dest, 'b', { incremental: false })
    expect(await verifyBackup(dest)).toMatchObject({ ok: true })
  })

  test('in plain text need allowPlain, and a changed outline is damage', async () => {
    const dest = scratch()
    await backUp(scratch(), undefined, dest, 'a')
    await expect(restored(dest, { storageKey: keyA })).rejects.toMatchObject(storageKeyError)
    expect(await restored(dest, { storageKey: keyA, allowPlain: true })).toEqual(['a'])
    await backUp(scratch(), keyA, dest, 'b')
    expect((await backups(dest)).map(({ isEncrypted }) => isEncrypted)).toEqual([undefined, true])
    forge(join(dest, 'backups', '000002.catalogue'), /"createdMs":\d+/, '"createdMs":1')
    await expect(restored(dest, { storageKey: keyA, backup: 2 })).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  })

  test('in an encrypted bucket need both keys, and an error tells which is wrong', async () => {
    const dest = scratch()
    await backUp(scratch(), keyA, dest, 'a', { encryptionKey: keyB })
    expect(await restored(dest, { storageKey: keyA, encryptionKey: keyB })).toEqual(['a'])
    await expect(restored(dest, { storageKey: keyC, encryptionKey: keyB })).rejects.toMatchObject(storageKeyError)
    await expect(restored(dest, { storageKey: keyA, encryptionKey: keyC })).rejects.toMatchObject({
      ...storageKeyError,
      key: 'bucket'
    })
  })
})

describe('an archive', () => {
  function world() {
    const [path, place] = [scratch(), scratch()]
    const archive = { url: pathToFileURL(place).href, ...patient }
    const errors: Error[] = []
    const events = { 'archive-error': ({ error }: { error: Error }) => void errors.push(error) }
    const write = (encryptionKey: Key, key: string, value = key) =>
      using(path, { ...(encryptionKey && { encryptionKey }), archive, events }, async (db) => {
        await db.put(key, value)
        await db.flushArchive()
        return db.stats().log.lastSequence
      })
    const newest = (folder: string): string => join(place, folder, readdirSync(join(place, folder)).at(-1) as string)
    return { path, place, archive, errors, write, newest }
  }

  test('continues across all changes of the key, and then needs only the newest one', async () => {
    const { path, place, errors, write } = world()
    await write(undefined, 'a')
    await rewrite(path, { newEncryptionKey: keyA })
    await write(keyA, 'b')
    const sequence = await write(keyA, 'c')
    await changeKey(path, { encryptionKey: keyA, newEncryptionKey: keyB })
    await write(keyB, 'd')
    expect(await restored(place, { storageKey: keyB })).toEqual(['a', 'b', 'c', 'd'])
    await rewrite(path, { encryptionKey: keyB, newEncryptionKey: keyC })
    await write(keyC, 'e')
    expect(await restored(place, { storageKey: keyC })).toEqual(['a', 'b', 'c', 'd', 'e'])
    expect(await restored(place, { storageKey: [keyC, keyA], sequence })).toEqual(['a', 'b', 'c'])
    for (const options of [{}, { storageKey: keyC, sequence }])
      await expect(restored(place, options)).rejects.toMatchObject(storageKeyError)
    expect(await archiveSpans(place)).toHaveLength(1)
    expect(await verifyBackup(place)).toMatchObject({ ok: true })
    expect(errors).toEqual([])

    await rewrite(path, { encryptionKey: keyC, newEncryptionKey: null })
    await write(undefined, 'f')
    expect(errors).toEqual([])
    await pruneBackups(place, { keep: 1 })
    expect(await restored(place, {})).toHaveLength(6)
  })

  test('restores a log object whose buffers were freed early', async () => {
    const { place, write } = world()
    await write(keyA, 'a')
    await write(keyA, 'b', randomBytes(600_000).toString('hex'))
    expect(await restored(place, { storageKey: keyA })).toEqual(['a', 'b'])
  })

  test('gets a new base if only a log object has another key', async () => {
    const { path, place, archive, write, newest } = world()
    await write(keyA, 'a')
    await write(keyA, 'b')
    // A member with another key has written the last log object, and has announced no base.
    await withDisk(async ({ executor }, { random }) => {
      const file = newest('log')
      const object = decodeLogObject(file, Number.parseInt(basename(file), 10), readFileSync(file))
      const key = unwrap(keyA, object.link.key as string) as DataKey
      const { link, body } = (await unsealLogObject(executor, key, object)) as LogObject
      const { checksum, key: _, isSealed, ...header } = link
      const packed = Buffer.concat([Buffer.alloc(headerBytesMax), body])
      writeFileSync(file, (await sealLogObject(executor, wrap(keyB, random), header, packed)).bytes)
    })
    await expect(restored(place, { storageKey: keyA })).rejects.toMatchObject(storageKeyError)
    expect(await restored(place, { storageKey: [keyA, keyB] })).toEqual(['a', 'b'])
    await using(path, { encryptionKey: keyA, archive }, (db) => db.put('c', 'c'))
    expect(await restored(place, { storageKey: keyA })).toEqual(['a', 'b', 'c'])
  })

  test('restores a missing database, which continues it, and says how to restore with other keys', async () => {
    const { path, place, archive, write } = world()
    await write(keyA, 'a')
    await write(keyA, 'b')
    rmSync(path, { recursive: true })
    const missing = { archive: { ...archive, restoreIfMissing: true } }
    const before = imageOf(place)
    for (const encryptionKey of [keyB, undefined])
      await expect(open(path, { ...missing, ...(encryptionKey && { encryptionKey }) })).rejects.toMatchObject({
        ...storageKeyError,
        message: expect.stringContaining('varve restore')
      })
    expect(imageOf(place)).toEqual(before)
    await using(path, { ...missing, encryptionKey: keyA }, (db) => db.put('c', 'c'))
    expect(await restored(place, { storageKey: keyA })).toEqual(['a', 'b', 'c'])
  })

  test('refuses a planted plain log object, a changed header and a damaged body', async () => {
    const { path, place, write, newest } = world()
    await write(keyA, 'a')
    await write(keyA, 'b')
    const [last, kept] = [newest('log'), scratch()]
    cpSync(place, kept, { recursive: true })
    await rewrite(path, { encryptionKey: keyA, newEncryptionKey: null })
    await write(undefined, 'planted')
    rmSync(newest('backups'))
    await expect(restored(place, { storageKey: keyA })).rejects.toMatchObject(storageKeyError)
    expect(await restored(place, { storageKey: keyA, allowPlain: true })).toEqual(['a', 'b', 'planted'])

    const file = last.replace(place, kept)
    const bytes = readFileSync(file)
    forge(file, /"logBytes":\d+/, '"logBytes":1')
    await expect(restored(kept, { storageKey: keyA })).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
    writeFileSync(file, bytes.subarray(0, -1))
    expect(await verifyBackup(kept)).toMatchObject({ ok: false })
  })
})
