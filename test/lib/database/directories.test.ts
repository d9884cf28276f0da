// A database keeps using the directory that it opened, even if the directory is renamed. If the directory or one of its
// files is removed, the database reports an error instead of acknowledging writes that would be lost.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { backups, type Database, type OpenOptions, open, repair, restore, verify } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { needsMovableDirectories, skipUnless } from '../../support/skip.ts'
import { failureOf } from '../support/databases.ts'

const small = { memtableBytes: 64 << 10, tableBytes: 64 << 10, blockCacheBytes: 1 << 20 } as const
const value = 'v'.repeat(1000)

/** Tries again if a flush creates a file meanwhile. */
function removeAll(path: string): void {
  while (existsSync(path)) {
    try {
      rmSync(path, { recursive: true, force: true })
    } catch (error) {
      expect(error).toMatchObject({ code: 'ENOTEMPTY' })
    }
  }
}

const home = process.cwd()
afterEach(() => process.chdir(home))

async function fill(db: Database, prefix: string, count = 300): Promise<void> {
  for (let i = 0; i < count; i++) await db.put(`${prefix}${i}`, value)
}

async function countIn(path: string, prefix: string): Promise<number> {
  await using db = await open(path, { ...small, createIfMissing: false })
  return db.count({ prefix })
}

/** Two directories that each contain a database called `data`. */
async function projects(): Promise<{ one: string; two: string; filesOfTwo: () => readonly string[] }> {
  const base = scratch()
  const [one, two] = [join(base, 'one'), join(base, 'two')]
  for (const path of [one, two]) {
    mkdirSync(path)
    await using db = await open(join(path, 'data'), small)
    await fill(db, 'own')
  }
  const files = join(two, 'data')
  const filesOfTwo = (): readonly string[] =>
    readdirSync(files).map(
      (name) => `${name} ${statSync(join(files, name)).ino} ${statSync(join(files, name)).mtimeMs}`
    )
  return { one, two, filesOfTwo }
}

describe('a relative path', () => {
  test('refers to the working directory at the time of the call', async () => {
    const { one, two, filesOfTwo } = await projects()
    const before = filesOfTwo()
    process.chdir(one)
    const opening = open('data', small)
    process.chdir(two)
    const db = await opening
    expect(db.path).toBe(join(one, 'data'))
    await fill(db, 'later')
    await db.flush()
    await db.compact()
    await db.close()
    expect(filesOfTwo()).toEqual(before)
    expect(await countIn(join(one, 'data'), 'later')).toBe(300)
    expect(await countIn(join(two, 'data'), 'own')).toBe(300)
  })

  test('the same holds for checkpoints and backups', async () => {
    const { one, two, filesOfTwo } = await projects()
    const before = filesOfTwo()
    process.chdir(one)
    const db = await open('./data/', small)
    await fill(db, 'later')
    const copies = [db.checkpoint('checkpoint'), db.backup('backups')]
    process.chdir(two)
    await Promise.all(copies)
    await db.close()
    process.chdir(one)
    const restored = restore('backups', 'restored')
    process.chdir(two)
    await restored
    process.chdir(one)
    const calls = [repair('restored'), verify('checkpoint'), backups('backups')] as const
    process.chdir(two)
    expect(await calls[0]).toMatchObject({ ok: true })
    expect(await calls[1]).toMatchObject({ ok: true })
    expect(await calls[2]).toHaveLength(1)
    expect(filesOfTwo()).toEqual(before)
    expect(readdirSync(two)).toEqual(['data'])
    for (const name of ['checkpoint', 'restored']) expect(await countIn(join(one, name), 'later')).toBe(300)
  })
})

describe.runIf(skipUnless(...needsMovableDirectories))('a directory whose name changes while it is open', () => {
  test('the directory is renamed and replaced by another database', async () => {
    const base = scratch()
    const [path, renamed] = [join(base, 'data'), join(base, 'data2')]
    const db = await open(path, small)
    await fill(db, 'a')
    renameSync(path, renamed)
    const other = await open(path, small)
    await fill(other, 'b')
    await fill(db, 'c')
    await db.put('last', 'synced', { sync: true })
    await Promise.all([db.compact(), other.compact()])
    // Another database has taken the old path. A checkpoint resolves its target by name, and finds it locked.
    expect((await failureOf(() => db.checkpoint(path))).code).toBe('VARVE_LOCKED')
    await db.checkpoint(join(path, 'inside'))
    expect((await failureOf(() => open(renamed))).code).toBe('VARVE_LOCKED')
    expect(db.health).toBe('ok')
    await db.close()
    await other.close()
    expect(await countIn(renamed, 'a')).toBe(300)
    expect(await countIn(renamed, 'c')).toBe(300)
    expect(await countIn(renamed, 'last')).toBe(1)
    expect(await countIn(path, 'b')).toBe(300)
    expect(await countIn(path, 'a')).toBe(0)
    expect(await countIn(join(path, 'inside'), 'c')).toBe(300)
  })

  test('a parent directory is renamed', async () => {
    const base = scratch()
    const db = await open(join(base, 'app', 'data'), small)
    await fill(db, 'a')
    renameSync(join(base, 'app'), join(base, 'app-old'))
    await fill(db, 'b')
    await db.compact()
    await db.close()
    expect(existsSync(join(base, 'app'))).toBe(false)
    expect(await countIn(join(base, 'app-old', 'data'), 'b')).toBe(300)
  })

  test('the path leads through a symbolic link that is changed', async () => {
    const { one, two, filesOfTwo } = await projects()
    const link = join(one, 'current')
    const before = filesOfTwo()
    symlinkSync(join(one, 'data'), link, 'junction')
    const db = await open(link, small)
    unlinkSync(link)
    symlinkSync(join(two, 'data'), link, 'junction')
    await fill(db, 'later')
    await db.compact()
    await db.close()
    expect(filesOfTwo()).toEqual(before)
    expect(await countIn(join(one, 'data'), 'later')).toBe(300)
  })

  test('the target of a running backup is reached through a link that is changed', async () => {
    const base = scratch()
    await using db = await open(join(base, 'data'), small)
    await fill(db, 'a', 1000)
    await db.flush()
    for (const name of ['first', 'second']) mkdirSync(join(base, name))
    symlinkSync(join(base, 'first'), join(base, 'backups'), 'junction')
    let done = 0
    await db.backup(join(base, 'backups'), {
      onProgress: () => {
        if (done++ > 0) return
        unlinkSync(join(base, 'backups'))
        symlinkSync(join(base, 'second'), join(base, 'backups'), 'junction')
      }
    })
    expect(done).toBeGreaterThan(1)
    expect(readdirSync(join(base, 'second'))).toEqual([])
    expect(await backups(join(base, 'first'))).toHaveLength(1)
  })
})

describe.runIf(skipUnless(...needsMovableDirectories))('a directory that is removed while it is open', () => {
  test('does not touch the directory that takes its place', async () => {
    const path = join(scratch(), 'data')
    const forgotten = await open(path)
    await forgotten.put('old', 'o', { sync: true })
    rmSync(path, { recursive: true })
    const fresh = await open(path)
    await fresh.put('first', value, { sync: true })
    const before = readdirSync(path)
    await forgotten.close()
    expect(readdirSync(path)).toEqual(before)
    await fill(fresh, 'k')
    await fresh.close()
    expect(await countIn(path, '')).toBe(301)
  })

  const kinds: readonly OpenOptions[] = [{ durability: 'sync' }, { durability: 'interval' }, { durability: 'os' }]
  for (const options of kinds) {
    for (const place of ['nothing', 'a file'] as const) {
      test(`is told to callers, with durability ${options.durability} and ${place} in its place`, async () => {
        const path = join(scratch(), 'data')
        const told: unknown[] = []
        const db = await open(path, { ...small, ...options, events: { poisoned: (event) => told.push(event) } })
        await fill(db, 'k', 200)
        removeAll(path)
        if (place === 'a file') writeFileSync(path, 'not a database')
        let taken = 0
        const error = await failureOf(async () => {
          for (; taken < 100_000; taken++) await db.put('more', value)
        })
        expect(error).toMatchObject({ code: 'VARVE_POISONED' })
        expect(error.message).toMatch(/removed.*restore a backup, then open the database again/)
        if (options.durability === 'sync') expect(taken).toBe(0)
        expect(db.health).toBe('poisoned')
        expect(told).toHaveLength(1)
        expect(await db.get('k1')).toBe(value)
        for (const call of [() => db.flush(), () => db.compact(), () => db.put('a', 'b', { sync: true })]) {
          expect((await failureOf(call)).code).toBe('VARVE_POISONED')
        }
        await db.drain().catch(() => undefined)
        await db.close()
        expect(existsSync(path)).toBe(place === 'a file')
      })
    }
  }

  test('a read-only database continues', async () => {
    const path = join(scratch(), 'data')
    await using writing = await open(path, small)
    await fill(writing, 'k')
    await writing.close()
    const db = await open(path, { readOnly: true })
    rmSync(path, { recursive: true })
    expect(await db.count({})).toBe(300)
    await db.close()
  })
})

describe('a file that is removed while the database is open', () => {
  const filesOf = (path: string, pattern: RegExp): string[] =>
    readdirSync(path)
      .filter((name) => pattern.test(name))
      .map((name) => join(path, name))

  test('the log: synced writes are refused, and earlier entries are kept', async () => {
    const path = scratch()
    const db = await open(path)
    await fill(db, 'k')
    await db.put('last', 'synced', { sync: true })
    for (const file of filesOf(path, /\.wal$/)) unlinkSync(file)
    expect(await failureOf(() => db.put('a', 'b', { sync: true }))).toMatchObject({ code: 'VARVE_POISONED' })
    await db.close()
    expect(await countIn(path, 'k')).toBe(300)
    expect(await countIn(path, 'last')).toBe(1)
  })

  test('CURRENT and the manifest: they are written again', async () => {
    for (const pattern of [/^CURRENT$/, /^MANIFEST/, /^(CURRENT|MANIFEST-.*)$/]) {
      const path = scratch()
      const db = await open(path, small)
      await fill(db, 'k')
      await db.flush()
      for (const file of filesOf(path, pattern)) unlinkSync(file)
      await fill(db, 'l')
      await db.close()
      expect(await countIn(path, 'k')).toBe(300)
      expect(await countIn(path, 'l')).toBe(300)
    }
  })

  test.runIf(skipUnless(...needsMovableDirectories))('LOCK: the directory is locked again', async () => {
    const path = scratch()
    await using db = await open(path, small)
    unlinkSync(join(path, 'LOCK'))
    await fill(db, 'k')
    await db.flush()
    expect((await failureOf(() => open(path))).code).toBe('VARVE_LOCKED')
    await db.put('a', 'b', { sync: true })
  })
})

test('after another process has taken the lock, writes are refused and no file is changed', async () => {
  const path = scratch()
  const db = await open(path, small)
  await fill(db, 'k', 100)
  await db.flush()
  await db.drain()
  // Simulates a network file system that has lost the lock: the file is the same, but names another process.
  // It is not truncated first, because a check in the background could find it empty.
  writeFileSync(join(path, 'LOCK'), 'process 7 on another', { flag: 'r+' })
  const before = readdirSync(path)
  const error = await failureOf(async () => {
    for (let i = 0; i < 100_000; i++) await db.put(`more${i}`, value)
  })
  expect(error).toMatchObject({ code: 'VARVE_POISONED', cause: { code: 'VARVE_LOCKED' } })
  expect(error.message).toContain('process 7 on another')
  await db.close()
  expect(readdirSync(path)).toEqual(before)
})
