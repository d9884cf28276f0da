// Format 3: a database gets it with its first collection, and it and all of its copies keep it.
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import native from '#native'
import { type Database, open, repair, restore } from '../../../../lib/index.ts'
import { becomeMember } from '../../../../lib/member/member.ts'
import { Survivor } from '../../../../lib/member/survivor.ts'
import { inspectLevels, inspectWal } from '../../../../lib/repair/inspect.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf, openMemory } from '../../support/databases.ts'
import { putHead, putSubkey } from '../../support/heads.ts'
import { newMember } from '../../support/members.ts'

const manifestsOf = (path: string): string[] => readdirSync(path).filter((name) => name.startsWith('MANIFEST'))
const formatIn = (file: string): number => Number(/"format":(\d+)/.exec(readFileSync(file, 'latin1'))?.[1])
const formatOf = (path: string): number => formatIn(join(path, manifestsOf(path).sort().at(-1) as string))

/** A closed database after this work. */
async function after(work: (db: Database) => Promise<unknown>): Promise<string> {
  await using db = await open(scratch())
  await db.put('a', '1')
  await work(db)
  return db.path
}

async function withFormerHead(db: Database): Promise<void> {
  await putHead(db, 'h')
  await db.del('h')
  await db.compact()
}

test('the manifest states it when prepareFormat resolves, and not before the call', async () => {
  await after(async (db) => {
    expect([formatOf(db.path), db.dataFormat]).toEqual([1, 1])
    await Promise.all([db.prepareFormat(3), db.prepareFormat(3), db.put('b', ''), db.flush()])
    expect([formatOf(db.path), db.dataFormat]).toEqual([3, 3])
  })
})

test('it stays without a collection, through opens and files of format 2', async () => {
  const path = await after(withFormerHead)
  for (let i = 0; i < 2; i++) {
    await using db = await open(path)
    await db.put('long', 'v'.repeat(100_000))
    await db.compact()
    expect([formatOf(path), db.dataFormat]).toEqual([3, 3])
  }
})

test('checkpoints, backups and restored databases have it', async () => {
  const [checkpoint, backups, restored] = [scratch(), scratch(), scratch()]
  await after(async (db) => {
    await db.backup(backups)
    await withFormerHead(db)
    await db.checkpoint(checkpoint)
    await db.backup(backups)
  })
  const catalogues = readdirSync(join(backups, 'backups')).sort()
  expect(catalogues.map((name) => formatIn(join(backups, 'backups', name)))).toEqual([1, 3])
  await restore(backups, restored)
  for (const path of [checkpoint, restored]) {
    expect(formatOf(path)).toBe(3)
    await (await open(path)).close()
    expect(formatOf(path)).toBe(3)
  }
})

test('a member and a recovered cluster keep it', async () => {
  const path = await after(withFormerHead)
  await becomeMember(path, newMember)
  expect(formatOf(path)).toBe(3)
  {
    await using survivor = await Survivor.open(path)
    await survivor.refound('rivers', newMember.membership)
  }
  expect(formatOf(path)).toBe(3)
})

test.each<[string, RegExp, (db: Database) => Promise<unknown>, number]>([
  ['CURRENT', /^CURRENT$/, withFormerHead, 3],
  ['a table', /\.sst$/, withFormerHead, 3],
  ['the manifest, with a head in the log', /^MANIFEST/, (db) => db.set('h').add('a'), 3],
  [
    'the manifest, with a head in a table',
    /^MANIFEST/,
    (db) =>
      db
        .set('h')
        .add('a')
        .then(() => db.flush()),
    3
  ],
  ['the manifest, with parts', /^MANIFEST/, (db) => putSubkey(db, 'p'), 3],
  ['the manifest, without collections', /^MANIFEST/, (db) => db.space('other').put('b', ''), 1]
])('a repair after the loss of %s', async (name, lost, work, format) => {
  const path = await after(work)
  for (const file of readdirSync(path)) if (lost.test(file)) rmSync(join(path, file))
  expect((await repair(path)).ok).toBe(false)
  expect(formatOf(path)).toBe(format)
  await using db = await open(path)
  expect(await db.has('h')).toBe(name.includes('head'))
})

test('a reader follows a writer that changes the format', async () => {
  await using writer = await open(scratch())
  await using db = await open(writer.path, { readOnly: true })
  expect((await failureOf(() => db.prepareFormat(3))).code).toBe('VARVE_READ_ONLY')
  await putHead(writer, 'h')
  await db.refresh()
  expect([db.dataFormat, await db.keys({ collections: true }).all()]).toEqual([3, ['h']])
})

test('a full disk refuses the change, which succeeds later', async () => {
  const fs = native.memoryFileSystem()
  await using db = await openMemory(fs)
  native.memoryCapacity(fs, 1)
  expect((await failureOf(() => db.prepareFormat(3))).code).toBe('VARVE_DISK_FULL')
  expect(db.dataFormat).toBe(1)
  native.memoryCapacity(fs, 2 ** 40)
  await db.prepareFormat(3)
  expect(db.dataFormat).toBe(3)
})

test('inspect shows the format and the heads', async () => {
  const lines: string[] = []
  await after(async (db) => {
    await putHead(db, 'h')
    await inspectWal(db.path, (line) => lines.push(line))
    await db.flush()
    await inspectLevels(db.path, (line) => lines.push(line))
  })
  expect(lines.join('\n')).toMatch(/head "\\x01h" 5 B.* 1 heads of collections {2}format 3\n.*format: 3/s)
})
