// Paths that are not for varve: the databases of other stores, and URLs.
import { copyFileSync, cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { isUrl } from '../../../lib/base/urls.ts'
import * as varve from '../../../lib/index.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { levelIn, lmdbAt, rocksIn, stateOf } from '../../support/other-stores.ts'
import { closedDatabase, failureOf } from '../support/databases.ts'

const { open, repair, restore, verify } = varve
let db: varve.Database
let repository: string

beforeAll(async () => {
  db = await open(scratch())
  atEndOfFile(() => db.close())
  await db.put('a', '1')
  repository = scratch()
  await db.backup(repository)
})

const calls: Record<string, (path: string) => unknown> = {
  open: (path) => open(path),
  'open without creating': (path) => open(path, { createIfMissing: false }),
  'open a new one': (path) => open(path, { errorIfExists: true }),
  'open to read': (path) => open(path, { readOnly: true }),
  'open to read, with the lock': (path) => open(path, { readOnly: true, lock: true }),
  attach: (path) => open(path, { attach: true }),
  repair: (path) => repair(path),
  'dry repair': (path) => repair(path, { dryRun: true }),
  verify: (path) => verify(path),
  destroy: (path) => varve.destroy(path),
  'restore to': (path) => restore(repository, path),
  'restore from': (path) => restore(path, join(repository, 'restored')),
  checkpoint: (path) => db.checkpoint(path),
  backup: (path) => db.backup(path),
  backups: (path) => varve.backups(path),
  verifyBackup: (path) => varve.verifyBackup(path),
  pruneBackups: (path) => varve.pruneBackups(path, { keep: 0 }),
  Level: (path) => new VarveLevel(path).open().catch((error) => Promise.reject(error.cause)),
  Keyv: (path) => new KeyvVarve(path).get('a'),
  unstorage: (path) => varveDriver({ path }).getItem('a')
}

const without =
  (make: (path: string) => Promise<string>, name: string) =>
  async (path: string): Promise<string> => {
    await make(path)
    rmSync(join(path, name))
    return path
  }

describe('the database of another store', () => {
  test.each([
    ['LevelDB', 'as it is written', levelIn],
    ['LevelDB', 'without LOCK', without(levelIn, 'LOCK')],
    ['LevelDB', 'without CURRENT', without(levelIn, 'CURRENT')],
    ['RocksDB', 'as it is written', rocksIn],
    ['RocksDB', 'without CURRENT', without(rocksIn, 'CURRENT')],
    ['lmdb', 'as it is written', (path: string) => lmdbAt(path)],
    ['lmdb', 'without its lock', without(lmdbAt, 'lock.mdb')],
    ['lmdb', 'as a single file', (path: string) => lmdbAt(path, true)],
    [
      'lmdb',
      'as a single file in the directory',
      (path: string) => lmdbAt(join(path, 'cache.db'), true).then(() => path)
    ]
  ])('%s, %s, is named by every call and stays unchanged', async (store, _, make) => {
    const parent = scratch()
    const path = await make(join(parent, 'store'))
    const before = stateOf(parent)
    for (const [name, call] of Object.entries(calls)) {
      const { code, message } = await failureOf(() => call(path))
      expect(code, name).toBe('VARVE_OTHER_STORE')
      expect(message, name).toContain(`a database of ${store}`)
      expect(message, name).toContain(`varve import --from ${store === 'lmdb' ? 'lmdb' : 'level'} `)
      expect(stateOf(parent), name).toEqual(before)
    }
  })

  test('LevelDB is recognised beside files that a repair of an earlier varve has left', async () => {
    const path = await levelIn(scratch())
    copyFileSync(join(db.path, 'IDENTITY'), join(path, 'IDENTITY'))
    writeFileSync(join(path, '000020.wal'), '')
    expect(await failureOf(() => open(path))).toMatchObject({ code: 'VARVE_OTHER_STORE' })
  })

  test('a database of varve beside its files opens, and is repaired', async () => {
    const path = await closedDatabase()
    await lmdbAt(path)
    writeFileSync(join(path, '000900.ldb'), '')
    await (await open(path)).close()
    rmSync(join(path, 'CURRENT'))
    expect(await failureOf(() => open(path))).toMatchObject({ code: 'VARVE_CORRUPTION' })
    await repair(path)
    await using repaired = await open(path)
    expect(await repaired.get('last')).toBe('v')
  })

  test('backups beside its files stay usable', async () => {
    const path = await lmdbAt(scratch())
    cpSync(repository, path, { recursive: true })
    await db.backup(path)
    expect(await varve.backups(path)).toHaveLength(2)
  })

  test('files that only have similar names are not taken for one', async () => {
    const path = scratch()
    for (const name of ['LOG', '20240131.log', 'data.mdb', 'job', 'job-lock']) writeFileSync(join(path, name), 'text')
    mkdirSync(join(path, 'folder.lmdb'))
    await using created = await open(path)
    expect(await created.count()).toBe(0)
  })
})

describe('a URL', () => {
  test.each(['example://user:secret@bucket/x', 'example:/bucket', 'file:///example'])('%s is refused', async (url) => {
    for (const [name, call] of Object.entries(calls)) {
      const takesUrls = /backup|restore from/i.test(name)
      if (takesUrls && url.startsWith('file:')) continue
      const { code, message } = await failureOf(() => call(url))
      expect(code, name).toBe('VARVE_INVALID_ARGUMENT')
      expect(message, name).toContain(takesUrls ? 'must be s3://' : 'not a URL')
      expect(message, name).not.toContain('secret')
    }
    expect(readdirSync('.').filter((name) => name.endsWith(':'))).toEqual([])
  })

  test('is told from a path', () => {
    const urls = ['s3://b', 'S3://b', 'git+ssh://h/x', 'jdbc:mysql://h', 'file:data', 'gs:\\b']
    const paths = [
      'C:\\data',
      'C:/data',
      'c://data',
      'C:data',
      '\\\\?\\C:\\d',
      './s3://b',
      '/s3://b',
      'at-12:30',
      'db:1'
    ]
    expect([...urls, ...paths].filter(isUrl)).toEqual(urls)
  })
})

describe('destroy', () => {
  test('removes a database with its directory, and accepts a missing one', async () => {
    const path = await closedDatabase()
    await varve.destroy(path)
    expect(existsSync(path)).toBe(false)
    await varve.destroy(path)
  })

  test('leaves other files', async () => {
    const path = await closedDatabase()
    writeFileSync(join(path, 'notes.txt'), 'mine')
    await varve.destroy(path)
    expect(readdirSync(path)).toEqual(['notes.txt'])
  })

  test('refuses an open database and a member of a cluster', async () => {
    expect(await failureOf(() => varve.destroy(db.path))).toMatchObject({ code: 'VARVE_LOCKED' })
    const path = await closedDatabase()
    writeFileSync(join(path, 'cluster.json'), '{}')
    expect(await failureOf(() => varve.destroy(path))).toMatchObject({ code: 'VARVE_MEMBER' })
    expect((await verify(path)).ok).toBe(true)
  })
})
