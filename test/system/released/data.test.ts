// Databases written by the first release (commit 817610f) open completely in this version, which can also write to
// them. One archive is in test/fixtures, with the script that created it. A larger one may exist beside the project.
// A further archive has the files of format 2.
import { execFileSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type Database, open, restore, verify, verifyBackup } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { entriesOf } from '../../support/entries.mjs'
import { skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'
import { released } from './support/releases.ts'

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
  Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'latin1')]))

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

async function withDatabase<Result>(
  path: string,
  options: { readonly readOnly?: boolean },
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
 * Checks the content with a read-only open, which must not change any file, with a writable one, after a compaction,
 * and after new writes and another open.
 */
async function check(directory: string, expected: readonly string[]): Promise<void> {
  const before = filesOf(directory)
  expect(await withDatabase(directory, { readOnly: true }, linesOf)).toEqual(expected)
  expect(filesOf(directory)).toEqual(before)

  await withDatabase(directory, {}, async (db) => {
    expect(await linesOf(db)).toEqual(expected)
    await db.put('written by a later version', 'a', { sync: true })
    await db.space('a later space').put('b', 'c')
    await db.compact()
    for (const name of db.spaces()) await db.space(name).compact()
  })
  expect(await verify(directory)).toMatchObject({ ok: true })

  await withDatabase(directory, {}, async (db) => {
    expect(await db.get('written by a later version')).toBe('a')
    expect(await db.space('a later space').get('b')).toBe('c')
    await db.del('written by a later version')
    await db.dropSpace('a later space')
    expect(await linesOf(db)).toEqual(expected)
  })
}

async function checkBackup(backups: string, expected: readonly string[]): Promise<void> {
  expect(await verifyBackup(backups)).toMatchObject({ ok: true })
  const restored = join(scratch(), 'restored')
  await restore(backups, restored)
  expect(await withDatabase(restored, {}, linesOf)).toEqual(expected)
  await withDatabase(restored, {}, (db) => db.backup(backups))
}

describe('a database of the first release', () => {
  const directory = unpacked(fixture)
  const expected = listed(join(directory, 'entries.jsonl'))

  test('closed normally', () => check(join(directory, 'closed'), expected))
  test('after its process was killed', () => check(join(directory, 'killed'), expected))
  test('restored from a backup', () => checkBackup(join(directory, 'backups'), expected))

  test('grows into format 2 file by file', async () => {
    const path = join(unpacked(fixture), 'closed')
    const tables = readdirSync(path).filter((name) => name.endsWith('.sst'))
    const mixed = `${path}-mixed`
    await withDatabase(path, {}, async (db) => {
      expect(db.describe()).not.toContain('format 2')
      // The compaction that follows the flush replaces all old tables.
      db.on('flush', () => copyOpen(path, mixed))
      await db.put('large text', (await db.get('large text')) ?? '')
      await db.flush()
      expect(db.describe()).toMatch(/values: 1 files.*\n.*format 2/)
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

const hasLarger = existsSync(larger)
describe.runIf(skipUnless('released data', hasLarger, `there is no ${larger}`))(
  'a larger database of the first release',
  () => {
    const directory = hasLarger ? unpacked(larger) : ''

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
  }
)
