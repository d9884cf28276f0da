// A database with `encryptionKey`: which key each call accepts, and what damage of the key lines and planted files cause.

import { copyFileSync, cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { beforeAll, describe, expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { Database } from '../../../lib/database/database.ts'
import { CrashGuard } from '../../../lib/disk/crash-guard.ts'
import { parseName } from '../../../lib/disk/files.ts'
import { ScratchFile } from '../../../lib/disk/scratch-file.ts'
import {
  backups,
  changeKey,
  destroy,
  type OpenOptions,
  open,
  repair,
  restore,
  rewrite,
  verify,
  verifyBackup
} from '../../../lib/index.ts'
import { throwawayKey } from '../../../lib/options/options.ts'
import { inspectLevels, inspectManifest, inspectTable, inspectWal } from '../../../lib/repair/inspect.ts'
import { leftoversOf } from '../../../lib/repair/leftovers.ts'
import { scratchInMemory as scratch } from '../../support/directory.ts'
import { findMarks } from '../../support/marks.ts'
import { imageOf, keyA, keyB, keyC, storageKeyError } from '../support/encryption.ts'

type Key = Buffer | undefined

const entries = ['a', 'b', 'c'].map((key): [string, string] => [key, `the value of ${key} `.repeat(150)])
const withA = { encryptionKey: keyA }
const damage = { code: 'VARVE_CORRUPTION' }

/** Two tables and a log. */
async function filled(encryptionKey: Key): Promise<string> {
  const db = await open(scratch(), {
    ...(encryptionKey && { encryptionKey }),
    compression: 'none',
    historyBytes: 1 << 20
  })
  for (const [key, value] of entries) {
    await db.put(key, value)
    if (key !== 'c') await db.flush()
  }
  await db.close()
  return db.path
}

const originals = { plain: '', encrypted: '' }
beforeAll(async () => {
  originals.plain = await filled(undefined)
  originals.encrypted = await filled(keyA)
})

function copyOf(path = originals.encrypted): string {
  const copy = scratch()
  cpSync(path, copy, { recursive: true })
  return copy
}

const filesOf = (path: string, kind: string): string[] =>
  readdirSync(path)
    .filter((name) => parseName(name).kind === kind)
    .map((name) => join(path, name))
const fileOf = (path: string, kind: string): string => filesOf(path, kind).at(-1) as string

function flip(file: string, at = 60): void {
  const bytes = readFileSync(file)
  writeFileSync(file, bytes.fill((bytes[at] as number) ^ 1, at, at + 1))
}

async function entriesIn(path: string, options: OpenOptions<'utf8', 'utf8'>): Promise<unknown> {
  await using db = await open(path, options)
  return await db.iterator().all()
}

describe('a wrong, missing or needless key', () => {
  const calls: Record<string, (path: string, encryptionKey: Key) => Promise<unknown>> = {
    open: (path, encryptionKey) => open(path, { encryptionKey }),
    readOnly: (path, encryptionKey) => open(path, { encryptionKey, readOnly: true }),
    attach: (path, encryptionKey) => open(path, { encryptionKey, attach: true }),
    shared: (path, encryptionKey) => open(path, { encryptionKey, shared: true }),
    verify: (path, encryptionKey) => verify(path, { encryptionKey }),
    repair: (path, encryptionKey) => repair(path, { encryptionKey }),
    inspect: (path, encryptionKey) => inspectWal(path, () => {}, { encryptionKey }),
    rewrite: (path, encryptionKey) => rewrite(path, { encryptionKey, newEncryptionKey: keyC })
  }

  test.each(Object.entries(calls))('is refused by %s, which changes no file', async (_, call) => {
    for (const [path, key, words] of [
      [copyOf(), keyB, 'is encrypted with another key'],
      [copyOf(), undefined, 'is encrypted. Give its key'],
      [copyOf(originals.plain), keyA, 'is not encrypted']
    ] as const) {
      rmSync(join(path, 'LOCK'))
      const before = imageOf(path)
      await expect(call(path, key)).rejects.toMatchObject({
        ...storageKeyError,
        message: expect.stringContaining(words)
      })
      expect(imageOf(path)).toEqual(before)
    }
  })

  test.each(['KEY CURRENT', 'KEY MANIFEST-000000 CURRENT'])(
    'is refused by open if all data is in the log, and files are lost: %s',
    async (lost) => {
      const path = copyOf()
      for (const file of [...filesOf(path, 'table'), ...lost.split(' ').map((name) => join(path, name))]) rmSync(file)
      const before = imageOf(path)
      await expect(open(path)).rejects.toMatchObject(storageKeyError)
      expect(imageOf(path)).toEqual(before)
    }
  )

  test('is refused by an adapter whose database is open already', async () => {
    const path = scratch()
    const [first, second] = [keyA, keyB].map((encryptionKey) => new KeyvVarve({ path, open: { encryptionKey } }))
    await first?.set('a', '1')
    await expect(second?.get('a')).rejects.toMatchObject(storageKeyError)
    await first?.disconnect()
  })
})

test('a key is 32 bytes, or their text, and an error does not repeat it', async () => {
  for (const encoding of ['hex', 'base64'] as const)
    expect(await entriesIn(originals.encrypted, { encryptionKey: keyA.toString(encoding), readOnly: true })).toEqual(
      entries
    )
  for (const encryptionKey of ['a password', '', null, new Uint8Array(16)] as never[])
    await expect(open(scratch(), { encryptionKey })).rejects.toThrow(/^encryptionKey must be 32 random bytes[^"']*$/)
  await expect(rewrite(copyOf(), withA as never)).rejects.toThrow('needs newEncryptionKey')
})

test('no object shows the key', async () => {
  const [path, options] = [scratch(), { encryptionKey: keyA.toString('hex') }]
  await using db = await open(path, options)
  const adapters = [new KeyvVarve({ path, open: options }), varveDriver({ path, open: options })]
  const level = new VarveLevel(scratch(), options)
  const shown = inspect([db, db.space('a'), db.stats(), level, ...adapters], { depth: null })
  await level.close()
  expect(shown).not.toMatch(/(01 ?){32}/)
})

test('threads, readers, shared processes and tools work with the key, which the caller may wipe', async () => {
  const path = copyOf()
  {
    await using db = await open(path, withA)
    expect(db.stats().encryption).toEqual({ isEncrypted: true, isAccelerated: expect.any(Boolean) })
    for (const mode of [{ attach: true }, { readOnly: true }])
      expect(await entriesIn(path, { ...withA, ...mode })).toEqual(entries)
  }
  const lines: string[] = []
  for (const inspect of [inspectWal, inspectManifest, inspectLevels, inspectTable])
    await inspect(path, (line) => lines.push(line), withA)
  expect(lines.join('\n')).toMatch(/\.wal.*"format":5.*level 0: 2 tables.*keyFirst: "a"/s)
  await new VarveLevel(path, withA).close()
  expect(await VarveLevel.repair(path, withA)).toMatchObject({ ok: true })

  const [empty, encryptionKey] = [scratch(), Buffer.from(keyA)]
  const both = await Promise.all([1, 2].map(() => open(empty, { encryptionKey, shared: true })))
  encryptionKey.fill(0)
  await using other = both.find((db) => !db.stats().shared?.isOwner) as (typeof both)[0]
  await other.put('a', '1')
  expect(await verify(empty, withA)).toMatchObject({ ok: true })
  await both.find((db) => db !== other)?.close()
  await other.put('b', '2')
  expect(await other.keys().all()).toEqual(['a', 'b'])
})

describe('the key line', () => {
  test('of the manifest is damaged: a repair uses KEY, and sets the originals aside with it', async () => {
    const path = copyOf()
    flip(fileOf(path, 'manifest'))
    await expect(open(path, withA)).rejects.toMatchObject(damage)
    for (const encryptionKey of [keyB, undefined])
      await expect(repair(path, { encryptionKey })).rejects.toMatchObject(storageKeyError)
    const { keptIn = '' } = await repair(path, withA)
    expect(await entriesIn(path, withA)).toEqual(entries)
    expect(imageOf(keptIn)['KEY']).toBe(imageOf(path)['KEY'])
    expect(await leftoversOf(path)).toEqual([])
    // The old key opens that copy of the line.
    expect(await changeKey(path, { ...withA, newEncryptionKey: keyB })).toEqual({
      leftovers: [{ path: keptIn, isPlain: false }]
    })
  })

  test.each([
    ['open', (path: string) => entriesIn(path, withA)],
    ['repair', (path: string) => repair(path, withA)]
  ])('has damaged or missing copies: verify reports them, and %s writes them again', async (_, mend) => {
    const path = copyOf()
    rmSync(join(path, 'KEY'))
    flip(join(path, 'MANIFEST-000000'))
    await expect(open(path)).rejects.toMatchObject(storageKeyError)
    const { files } = await verify(path, withA)
    expect(files.filter(({ ok }) => !ok).map(({ name }) => name)).toEqual(['KEY', 'MANIFEST-000000'])
    await mend(path)
    expect(await verify(path, withA)).toMatchObject({ ok: true })
  })

  test('is lost everywhere: a repair changes nothing until the right KEY is back', async () => {
    const path = copyOf()
    for (const file of [...filesOf(path, 'key'), ...filesOf(path, 'manifest')]) rmSync(file)
    const refuses = async (encryptionKey: Key, error: object): Promise<void> => {
      const { LOCK: _, ...before } = imageOf(path)
      await expect(repair(path, { encryptionKey })).rejects.toMatchObject(error)
      expect(imageOf(path)).toEqual({ ...before, LOCK: expect.any(String) })
    }
    await refuses(undefined, storageKeyError)
    await refuses(keyA, damage)
    copyFileSync(join(await filled(keyA), 'KEY'), join(path, 'KEY'))
    await refuses(keyA, { ...damage, message: expect.stringContaining('fits no file') })
    copyFileSync(join(originals.encrypted, 'KEY'), join(path, 'KEY'))
    await repair(path, withA)
    expect(await entriesIn(path, withA)).toEqual(entries)
  })

  test('stays in a directory that has become plain, until a decryption or destroy removes it', async () => {
    const path = copyOf(originals.plain)
    const leave = () =>
      filesOf(originals.encrypted, 'key').map((file) => copyFileSync(file, file.replace(originals.encrypted, path)))
    leave()
    flip(fileOf(path, 'manifest'), 12)
    await repair(path)
    expect(await entriesIn(path, {})).toEqual(entries)
    expect(filesOf(path, 'key')).toHaveLength(2)
    await rewrite(path, { ...withA, newEncryptionKey: null })
    expect(filesOf(path, 'key')).toEqual([])
    leave()
    await destroy(path)
    expect(readdirSync(path)).toEqual(['lost'])
  })

  test('never replaces a file of the user with the name KEY', async () => {
    const [empty, plain] = [scratch(), copyOf(originals.plain)]
    for (const path of [empty, plain]) writeFileSync(join(path, 'KEY'), keyA)
    await expect(open(empty, withA)).rejects.toThrow('Move that file')
    await expect(rewrite(plain, { newEncryptionKey: keyA })).rejects.toThrow('Move that file')
    expect(await entriesIn(plain, {})).toEqual(entries)
    await destroy(plain)
    for (const path of [empty, plain]) expect(readFileSync(join(path, 'KEY'))).toEqual(keyA)
  })
})

test.each(['table', 'wal', 'manifest'])('a planted plain %s is never read', async (kind) => {
  const path = copyOf()
  await rewrite(path, { ...withA, newEncryptionKey: keyA })
  // It has the same identities and records.
  const plain = copyOf()
  await rewrite(plain, { ...withA, newEncryptionKey: null })
  for (const file of filesOf(plain, kind)) copyFileSync(file, file.replace(plain, path))
  await expect(entriesIn(path, withA)).rejects.toMatchObject(kind === 'manifest' ? storageKeyError : damage)
})

test('swapped tables are damage', async () => {
  const path = copyOf()
  const [first, second] = filesOf(path, 'table') as [string, string]
  const aside = join(path, 'aside')
  for (const [from, to] of [
    [first, aside],
    [second, first],
    [aside, second]
  ] as const)
    renameSync(from, to)
  await expect(entriesIn(path, withA)).rejects.toMatchObject(damage)
})

describe('rewrite', () => {
  test('replaces the data key also after changeKey, which keeps the tables', async () => {
    const path = copyOf()
    const keys = { ...withA, newEncryptionKey: keyB }
    const tables = () => filesOf(path, 'table').map((file) => readFileSync(file, 'latin1'))
    const before = tables()
    await changeKey(path, keys)
    expect(tables()).toEqual(before)
    const old = copyOf(path)
    expect(await rewrite(path, keys)).toEqual({
      tables: 2,
      bytes: expect.any(Number),
      leftovers: [],
      isKeyUnchanged: true
    })
    expect(await entriesIn(path, { encryptionKey: keyB })).toEqual(entries)
    copyFileSync(fileOf(old, 'table'), fileOf(path, 'table'))
    await expect(entriesIn(path, { encryptionKey: keyB })).rejects.toMatchObject(damage)
  })

  test('changes nothing if the database is open or damaged, or the call is aborted', async () => {
    const path = copyOf()
    const decrypt = (more = {}) => rewrite(path, { ...withA, newEncryptionKey: null, ...more })
    const db = await open(path, withA)
    await expect(decrypt()).rejects.toMatchObject({ code: 'VARVE_LOCKED' })
    await db.close()
    const names = readdirSync(path)
    const stop = new AbortController()
    await expect(decrypt({ signal: stop.signal, onProgress: () => stop.abort() })).rejects.toMatchObject({
      code: 'VARVE_ABORTED'
    })
    flip(fileOf(path, 'table'))
    await expect(decrypt()).rejects.toMatchObject({
      ...damage,
      file: fileOf(path, 'table'),
      message: expect.stringContaining('Repair')
    })
    expect(readdirSync(path)).toEqual(names)
  })

  test('is interrupted, and the manifest is damaged: a repair saves the old state, and the rewrite reports its originals', async () => {
    const [path, done] = [copyOf(originals.plain), copyOf(originals.plain)]
    await rewrite(done, { newEncryptionKey: keyA })
    flip(fileOf(path, 'manifest'), 12)
    for (const file of ['table', 'wal', 'manifest'].flatMap((kind) => filesOf(done, kind)))
      copyFileSync(file, file.replace(done, path))
    const { keptIn } = await repair(path)
    expect((await rewrite(path, { newEncryptionKey: keyA })).leftovers).toEqual([{ path: keptIn, isPlain: true }])
    expect(await entriesIn(path, withA)).toEqual(entries)
  })

  test('reports originals in plain text whose damage hides their form', async () => {
    const path = copyOf(originals.plain)
    flip(fileOf(path, 'manifest'), 12)
    const { keptIn = '' } = await repair(path)
    for (const kind of ['table', 'wal']) for (const file of filesOf(keptIn, kind)) flip(file, 0)
    expect((await rewrite(path, { newEncryptionKey: keyA })).leftovers).toEqual([{ path: keptIn, isPlain: true }])
  })

  test('says that the new key may be in force if it fails after the commit', async () => {
    const path = copyOf()
    mkdirSync(join(path, 'KEY.tmp'))
    await expect(changeKey(path, { ...withA, newEncryptionKey: keyB })).rejects.toThrow('keep both keys')
    expect(await entriesIn(path, { encryptionKey: keyB, readOnly: true })).toEqual(entries)
  })

  test('ends a reader, which continues after changeKey', async () => {
    const path = copyOf()
    await using reader = await open(path, { ...withA, readOnly: true })
    await changeKey(path, { ...withA, newEncryptionKey: keyB })
    await reader.refresh()
    await rewrite(path, { encryptionKey: keyB, newEncryptionKey: keyA })
    await expect(reader.refresh()).rejects.toMatchObject({
      ...storageKeyError,
      message: expect.stringContaining('was rewritten')
    })
  })
})

test('the name of stopped work depends on the data key, so it confirms no guess of an index', async () => {
  const nameIn = async (encryptionKey: Key): Promise<string | undefined> => {
    await using db = await open(scratch(), { ...(encryptionKey && { encryptionKey }) })
    const [{ disk }, directory] = [Database.componentsOf(db).recovered, db.path]
    // A power cut has left zeros. Each round stands for a process that ends at the same place.
    writeFileSync(join(directory, '.attempt'), Buffer.alloc(disk.storedBytes(28)))
    for (let round = 0; ; round++) {
      const crashGuard = new CrashGuard({ disk, directory, emit: () => {}, names: ['.attempt'] })
      await crashGuard.load()
      const work = crashGuard.of('The build of an index')
      const reason = work.stopReason()
      if (reason === undefined) work.visit('a document')
      await crashGuard.close(false)
      if (round === 2) return reason?.match(/\.stopped-\w+/)?.[0] ?? expect.fail('The work is not stopped.')
    }
  }
  expect(new Set([await nameIn(undefined), await nameIn(keyA), await nameIn(keyA)]).size).toBe(3)
})

test('a scratch file has no plain bytes, and needs its key', () => {
  const [directory, key] = [scratch(), throwawayKey()]
  const path = join(directory, 'download')
  const bytes = Buffer.from('a marked value '.repeat(400))
  const file = ScratchFile.create(path, key)
  for (const part of [bytes.subarray(0, 100), bytes.subarray(100)]) file.writeAt(file.size, part)
  file.close()
  expect(findMarks(directory, ['a marked value'])).toEqual([])
  const [again, other] = [ScratchFile.open(path, key), ScratchFile.open(path, throwawayKey())]
  const target = Buffer.alloc(9000)
  expect(target.subarray(0, again.readAt(0, target))).toEqual(bytes)
  expect(() => other.readAt(0, target)).toThrow(expect.objectContaining(damage))
  for (const one of [again, other]) one.close()
})

test('a call on backups that gets the key of the database as encryptionKey names storageKey', async () => {
  await using db = await open(scratch(), withA)
  const dest = scratch()
  await db.backup(dest)
  const advice = /without a key for the bucket.* as storageKey/
  await expect(restore(dest, join(scratch(), 'restored'), withA)).rejects.toThrow(advice)
  await expect(verifyBackup(dest, withA)).rejects.toThrow(advice)
  await expect(backups(dest, withA)).rejects.toThrow(advice)
})
