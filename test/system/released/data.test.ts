// Databases of each released format open completely in this version, which can also write to them. Their archives are
// in test/fixtures, with the scripts that created them. A larger one of the first release may exist beside the project.
import { execFileSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { type Database, open, restore, verify, verifyBackup } from '../../../lib/index.ts'
import { releases } from '../../../scripts/support/releases.mjs'
import { serve } from '../../../server/start/index.ts'
import { scratch } from '../../support/directory.ts'
import { entriesOf } from '../../support/entries.mjs'
import { skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'
import { formatOf } from './support/members.ts'
import { absent, hasReleased, released } from './support/releases.ts'
import { readSamples } from './support/samples.mjs'

const fixture = join(root, 'test', 'fixtures', 'format-1.tar.gz')
const larger = join(released, '817610f-library.tar.gz')

function unpacked(archive: string): string {
  const directory = scratch()
  execFileSync('tar', ['-xzf', archive, '-C', directory, '--no-same-owner'])
  return directory
}

/** All entries as sorted lines. */
const linesOf = async (db: Database): Promise<string[]> =>
  (await entriesOf(db)).map((entry) => JSON.stringify(entry)).sort()
const listed = (path: string): string[] => readFileSync(path, 'utf8').trimEnd().split('\n').sort()

const filesOf = (directory: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(directory, { withFileTypes: true, recursive: true }).map((entry) => {
      const path = join(entry.parentPath, entry.name)
      return [path, entry.isFile() ? readFileSync(path, 'latin1') : 'a folder']
    })
  )

/** Copies an open database within one turn. A thread may meanwhile remove files that the manifest has dropped. */
function copyOpen(path: string, copy: string): void {
  mkdirSync(copy, { recursive: true })
  for (const name of readdirSync(path)) {
    try {
      copyFileSync(join(path, name), join(copy, name))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
}

interface Reading {
  readonly options?: { readonly encryptionKey?: string }
  /** Checks what is not among the plain entries, in a writable database. */
  readonly checkRest?: (db: Database) => Promise<void>
}

async function withDatabase<Result>(
  path: string,
  options: Reading['options'] & { readonly readOnly?: boolean },
  work: (db: Database) => Promise<Result>
): Promise<Result> {
  const db = await open(path, { ...options, createIfMissing: false })
  try {
    return await work(db)
  } finally {
    await db.close()
  }
}

/**
 * Checks the content with a read-only open and its backup, which must not change any file, with a writable one, after a compaction,
 * and after new writes and another open.
 */
async function check(
  directory: string,
  expected: readonly string[],
  { options = {}, checkRest }: Reading = {}
): Promise<void> {
  const before = filesOf(directory)
  expect(await withDatabase(directory, { ...options, readOnly: true }, linesOf)).toEqual(expected)
  const [backups, restored] = [scratch(), scratch()]
  await withDatabase(directory, { ...options, readOnly: true }, (db) => db.backup(backups))
  await restore(backups, restored, { ...(options.encryptionKey && { storageKey: options.encryptionKey }) })
  expect(await withDatabase(restored, options, linesOf)).toEqual(expected)
  expect(filesOf(directory)).toEqual(before)

  // The first visit may have to restart the directory. The second one only reads, and the third continues its files.
  expect(await withDatabase(directory, options, linesOf)).toEqual(expected)
  const visited = filesOf(directory)
  await withDatabase(directory, options, (db) => db.get('absent'))
  expect(filesOf(directory)).toEqual(visited)

  await withDatabase(directory, options, async (db) => {
    expect(await linesOf(db)).toEqual(expected)
    await checkRest?.(db)
    await db.put('written by a later version', 'a', { sync: true })
    await db.space('a later space').put('b', 'c')
    await db.compact()
    for (const name of db.spaces()) await db.space(name).compact()
  })
  expect(await verify(directory, options)).toMatchObject({ ok: true })

  await withDatabase(directory, options, async (db) => {
    expect(await db.get('written by a later version')).toBe('a')
    expect(await db.space('a later space').get('b')).toBe('c')
    await db.del('written by a later version')
    await db.dropSpace('a later space')
    expect(await linesOf(db)).toEqual(expected)
    await checkRest?.(db)
  })
}

async function checkBackup(
  backups: string,
  expected: readonly string[],
  { options = {}, checkRest }: Reading = {}
): Promise<void> {
  expect(await verifyBackup(backups)).toMatchObject({ ok: true })
  const restored = join(scratch(), 'restored')
  await restore(backups, restored, { ...(options.encryptionKey && { storageKey: options.encryptionKey }) })
  expect(await withDatabase(restored, options, linesOf)).toEqual(expected)
  await withDatabase(restored, options, async (db) => {
    await checkRest?.(db)
    await db.backup(backups)
  })
}

describe('a database of the first release', () => {
  const directory = unpacked(fixture)
  const expected = listed(join(directory, 'entries.jsonl'))

  test('closed normally', () => check(join(directory, 'closed'), expected))
  test('after its process was killed', () => check(join(directory, 'killed'), expected))
  test('restored from a backup', () => checkBackup(join(directory, 'backups'), expected))

  test('gets value files after its first write, and keeps its old tables meanwhile', async () => {
    const path = join(unpacked(fixture), 'closed')
    const tables = readdirSync(path).filter((name) => name.endsWith('.sst'))
    const mixed = `${path}-mixed`
    await withDatabase(path, {}, async (db) => {
      expect(db.describe()).toContain('format: 1')
      // The compaction that follows the flush replaces all old tables.
      db.on('flush', () => copyOpen(path, mixed))
      await db.put('large text', (await db.get('large text')) ?? '')
      await db.flush()
      expect(db.describe()).toMatch(/values: 1 files.*format: 5/s)
    })
    expect(tables.filter((name) => existsSync(join(mixed, name)))).not.toEqual([])
    for (const one of [mixed, path]) expect(await withDatabase(one, {}, linesOf)).toEqual(expected)
  })

  test('the archive uses every feature of format 1', async () => {
    await withDatabase(join(directory, 'closed'), { readOnly: true }, async (db) => {
      expect(db.spaces()).toEqual(['users', 'visits'])
      expect(await db.get('counter')).toBe('42')
      expect(await db.get('gone')).toBeUndefined()
      expect((await db.getEntry('far'))?.expiresAt).toBe(Date.UTC(2096, 0, 1))
      expect(await db.space('users', { valueEncoding: 'json' }).get('ada')).toEqual({ born: 1815, tags: ['first'] })
      const visits = db.space('visits', { keyEncoding: 'ordered' })
      expect(await visits.keys({ prefix: ['ada'] }).all()).toEqual([
        ['ada', 1842, 'x', Buffer.of(0)],
        ['ada', 1843, null, true, -1.5]
      ])
    })
  })
})

describe('a database of format 2', () => {
  const directory = unpacked(join(root, 'test', 'fixtures', 'format-2.tar.gz'))
  const expected = listed(join(directory, 'entries.jsonl'))

  test('closed normally', async () => {
    const shape = await withDatabase(join(directory, 'closed'), { readOnly: true }, async (db) => db.describe())
    expect(shape).toMatch(/compressed blocks {2}refers to.*values: .*bytes of garbage/s)
    await check(join(directory, 'closed'), expected)
  })
  test('restored from a backup', () => checkBackup(join(directory, 'backups'), expected))
})

const laterFixtures = readdirSync(join(root, 'test', 'fixtures')).filter((name) =>
  /^format-(?![12]\.)\d.*\.tar\.gz$/.test(name)
)

describe.each(laterFixtures)('%s', (name) => {
  const format = Number(/\d+/.exec(name))
  const release = releases.find((one) => one.format === format) ?? releases.at(-1)
  const directory = unpacked(join(root, 'test', 'fixtures', name))
  const at = (path: string): string => join(directory, path)
  const options = name.includes('encrypted') ? { encryptionKey: readFileSync(at('key'), 'utf8') } : {}
  const replies = JSON.parse(readFileSync(at('replies.json'), 'utf8'))
  const expected = listed(at('entries.jsonl'))

  async function checkRest(db: Database): Promise<void> {
    const people = db.space('people', { valueEncoding: 'json' })
    for (const name of format < 6 ? ['mail'] : ['mail', 'place', 'city'])
      expect(await people.index(name).verify()).toMatchObject({ ok: true, entries: 2 })
    await using server = await serve({ db })
    const client = await server.client()
    for (const prefix of ['in_tables_', 'in_log_'])
      expect(await readSamples((args: string[]) => client.call(args), release, prefix)).toEqual(replies)
  }

  test('has its format', async () => {
    if (options.encryptionKey) await expect(open(at('closed'))).rejects.toMatchObject({ code: 'VARVE_ENCRYPTION_KEY' })
    else expect(formatOf({ directory: at('closed') })).toBe(format)
  })
  test.each(['closed', 'killed'])('%s', (state) => check(at(state), expected, { options, checkRest }))
  test('restored from a backup', () => checkBackup(at('backups'), expected, { options, checkRest }))
  test('restored from its archive', async () => {
    const url = pathToFileURL(at('archive')).href
    expect(await verifyBackup(url)).toMatchObject({ ok: true })
    await restore(url, at('restored'), { ...(options.encryptionKey && { storageKey: options.encryptionKey }) })
    await check(at('restored'), expected, { options, checkRest })
  })
})

describe.runIf(skipUnless('released data', hasReleased, absent))('a larger database of the first release', () => {
  const directory = hasReleased ? unpacked(larger) : ''

  test.each(['library', 'library-killed'])('%s', async (name) => {
    await check(join(directory, name), listed(join(directory, `${name}.jsonl`)))
  })

  test('restored from a backup that was made before the last write', async () => {
    const after = JSON.stringify(Buffer.from('after the backup').toString('base64'))
    await checkBackup(
      join(directory, 'library-backups'),
      listed(join(directory, 'library.jsonl')).filter((line) => !line.includes(after))
    )
  })
})
