// A database without a key beside backups and archives that are encrypted.

import { copyFileSync, cpSync, existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { encryptionOfCopies } from '../../../lib/backup/backups.ts'
import { backups, destroy, open, pruneBackups, restore, rewrite } from '../../../lib/index.ts'
import { keyOption } from '../../../lib/options/values.ts'
import { scratchInMemory as scratch } from '../../support/directory.ts'
import { patient } from '../support/archives.ts'
import { imageOf, keyA, keyB, storageKeyError } from '../support/encryption.ts'

type Key = Buffer | undefined

const refusal = { ...storageKeyError, message: expect.stringMatching(/has no key.*varve encrypt.*varve decrypt/) }

describe('backups', () => {
  async function backUp(path: string, encryptionKey: Key, dest: string, options = {}) {
    await using db = await open(path, keyOption(encryptionKey))
    await db.put('a', '1')
    return await db.backup(dest, options)
  }

  test.each([
    ['a directory', {}],
    ['a bucket with a key of its own', { encryptionKey: keyB }]
  ])('in %s take no plain one until the database is decrypted', async (_, options) => {
    const [path, dest] = [scratch(), scratch()]
    await backUp(scratch(), keyA, dest, options)
    const before = imageOf(dest)
    await expect(backUp(path, undefined, dest, options)).rejects.toMatchObject(refusal)
    expect(imageOf(dest)).toEqual(before)
    await rewrite(path, { newEncryptionKey: null })
    await backUp(path, undefined, dest, options)
    await backUp(scratch(), undefined, dest, options)
    expect((await backups(dest, options)).map(({ isEncrypted }) => isEncrypted)).toEqual([true, undefined, undefined])
  })

  test('with the key of a bucket take none without it', async () => {
    const dest = scratch()
    await backUp(scratch(), undefined, dest, { encryptionKey: keyB })
    const before = imageOf(dest)
    await expect(backUp(scratch(), undefined, dest)).rejects.toMatchObject({ ...storageKeyError, key: 'bucket' })
    expect(imageOf(dest)).toEqual({ ...before, LOCK: '' })
  })

  test('a decryption counts only for its database, and ends with an encryption', async () => {
    const [path, other, dest] = [scratch(), scratch(), scratch()]
    await backUp(path, keyA, dest)
    await rewrite(path, { encryptionKey: keyA, newEncryptionKey: null })
    await (await open(other)).close()
    copyFileSync(join(path, 'DECRYPTED'), join(other, 'DECRYPTED'))
    await expect(backUp(other, undefined, dest)).rejects.toMatchObject(refusal)
    await destroy(other)
    expect(existsSync(other)).toBe(false)
    await rewrite(path, { newEncryptionKey: keyA })
    expect(readdirSync(path)).not.toContain('DECRYPTED')
  })
})

describe('an archive', () => {
  /** It was plain, and is encrypted. `before` is a copy of its database from before the encryption. */
  async function world() {
    const [path, before, place] = [scratch(), scratch(), scratch()]
    const archive = { url: pathToFileURL(place).href, ...patient }
    const errors: Error[] = []
    const events = { 'archive-error': ({ error }: { error: Error }) => void errors.push(error) }
    const opened = (at: string, encryptionKey?: Key) => open(at, { ...keyOption(encryptionKey), archive, events })
    const write = async (at: string, encryptionKey: Key, ...keys: string[]): Promise<void> => {
      await using db = await opened(at, encryptionKey)
      for (const key of keys) await db.put(key, key)
      await db.backupToArchive()
    }
    const checkRefused = async (at: string): Promise<void> => {
      const image = imageOf(place)
      const db = await opened(at)
      await db.put('refused', '1')
      await expect(db.flushArchive()).rejects.toMatchObject(refusal)
      await expect(db.backupToArchive()).rejects.toMatchObject(refusal)
      expect(db.stats().archive).toMatchObject({ state: 'failing', lacksKey: true, error: refusal.message })
      await db.close()
      expect(errors[0]).toMatchObject(refusal)
      expect(imageOf(place)).toEqual(image)
    }
    const keysRestored = async (storageKey: Key): Promise<string[]> => {
      const target = scratch()
      await restore(place, target, { storageKey })
      await using db = await open(target, { encryptionKey: storageKey })
      return await db.keys().all()
    }
    await write(path, undefined, 'a')
    cpSync(path, before, { recursive: true })
    await rewrite(path, { newEncryptionKey: keyA })
    await write(path, keyA)
    return { path, before, place, write, checkRefused, keysRestored }
  }

  test.each([
    ['an encryption', keyA],
    ['a decryption', undefined]
  ])('is not taken over by a plain restore until %s', async (_, key) => {
    const { place, write, checkRefused, keysRestored } = await world()
    const restored = scratch()
    await restore(place, restored, { backup: (await backups(place))[0]?.id as number, takeOverArchive: true })
    await checkRefused(restored)
    await rewrite(restored, { newEncryptionKey: key ?? null })
    await write(restored, key, 'b')
    expect(await keysRestored(key)).toEqual(['a', 'b', 'refused'])
  })

  test('is not continued by a plain image of its directory', async () => {
    const { before, checkRefused } = await world()
    await checkRefused(before)
  })

  test('is not continued in plain text after the loss of its log', async () => {
    const { path, place, checkRefused } = await world()
    await rewrite(path, { encryptionKey: keyA, newEncryptionKey: null })
    rmSync(join(path, 'DECRYPTED'))
    rmSync(join(place, 'log'), { recursive: true })
    await checkRefused(path)
  })

  test('has plain copies until they are pruned', async () => {
    const { place } = await world()
    expect(await encryptionOfCopies(place, {})).toMatchObject({ isEncrypted: true, hasPlain: true })
    await pruneBackups(place, { keep: 1 })
    expect(await encryptionOfCopies(place, {})).toMatchObject({ isEncrypted: true, hasPlain: false })
    expect(await encryptionOfCopies(join(place, 'missing'), {})).toBeUndefined()
  })
})
