// The backups of several databases in one place: which ones are pruned together, and when a restore asks.
import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { databasesOf, retainedTogether, rivalsOfNewest } from '../../../../lib/backup/copies/databases.ts'
import { backups, open, pruneBackups, repair, restore } from '../../../../lib/index.ts'
import { becomeMember, openMember } from '../../../../lib/member/member.ts'
import { Survivor } from '../../../../lib/member/survivor.ts'
import { scratch } from '../../../support/directory.ts'

let root: string
const at = (name: string): string => join(root, name)

beforeEach(() => {
  root = scratch()
})

afterEach(() => {
  vi.useRealTimers()
})

const key = 'ab'.repeat(32)

describe.each([
  ['a directory', {}, {}],
  ['a bucket', { encryptionKey: key }, {}],
  ['a directory of encrypted databases', {}, { encryptionKey: key }]
])('in %s', (_, bucket: { encryptionKey?: string }, storage: { encryptionKey?: string }) => {
  const dest = () => (bucket.encryptionKey === undefined ? at('backups') : pathToFileURL(at('backups')).href)
  const keys = storage.encryptionKey === undefined ? {} : { storageKey: key }
  const ids = async () => (await backups(dest(), bucket)).map(({ id }) => id)
  const restoreTo = (name: string, backup?: number) =>
    restore(dest(), at(name), { ...bucket, ...keys, ...(backup !== undefined && { backup }) })

  async function backUp(name: string, times = 1, writes = true): Promise<void> {
    await using db = await open(at(name), storage)
    for (let i = 0; i < times; i++) {
      if (writes) await db.put('by', name)
      await db.backup(dest(), bucket)
      await pruneBackups(dest(), { ...bucket, keep: 2 })
    }
  }

  test('a new database at the same path keeps the backups of the lost one, and a restore asks', async () => {
    await backUp('data', 2)
    rmSync(at('data'), { recursive: true })
    await backUp('data', 4)
    expect(await ids()).toEqual([1, 2, 5, 6])
    await expect(restoreTo('restored')).rejects.toMatchObject({
      code: 'VARVE_INVALID_ARGUMENT',
      message: expect.stringMatching(/several databases.*backups 5-6; the newest is 6.*backups 1-2; .*--remove/s)
    })
    expect(await restoreTo('restored', 2)).toMatchObject({ id: 2 })
    await pruneBackups(dest(), { ...bucket, remove: [5, 6] })
    expect(await restoreTo('again')).toMatchObject({ id: 2 })
  })

  test('a database that is restored in place continues the backups, also after a second attempt', async () => {
    await backUp('data', 2)
    for (const backup of [2, 2]) {
      rmSync(at('data'), { recursive: true })
      await restoreTo('data', backup)
      await using db = await open(at('data'), storage)
      await db.put('restored', 'yes')
      await db.backup(dest(), bucket)
    }
    expect(await restoreTo('other')).toMatchObject({ id: 4 })
    await backUp('data')
    expect(await ids()).toEqual([4, 5])
  })

  test('a copy for tests keeps the backups of its original, and a restore does not take it for that', async () => {
    await backUp('data', 2)
    await restoreTo('copy')
    await backUp('copy', 1, false)
    await backUp('copy', 2)
    expect([await ids(), (await restoreTo('moved')).id]).toEqual([[1, 2, 4, 5], 5])
    await backUp('data')
    expect((await restoreTo('original')).id).toBe(6)
    await backUp('copy', 3)
    expect(await ids()).toEqual([2, 6, 8, 9])
    await expect(restoreTo('unknown')).rejects.toThrow('several databases')
  })

  test('a restore at each start on a new host keeps the generations of a week, and the last one', async () => {
    await backUp('0')
    for (const name of ['1', '2', '3', '4']) {
      await restoreTo(name)
      await backUp(name)
    }
    expect(await ids()).toEqual([1, 2, 3, 4, 5])
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 8 * 86_400_000 })
    await backUp('4', 2)
    expect([await ids(), (await restoreTo('5')).id]).toEqual([[4, 6, 7], 7])
  })

  test('a generation that has made no backup does not break the descent', async () => {
    await backUp('data')
    await restoreTo('between')
    await using between = await open(at('between'), storage)
    await between.checkpoint(at('last'))
    await backUp('last')
    expect((await restoreTo('restored')).id).toBe(2)
  })

  test('the checkpoints of one database are pruned together', async () => {
    await using db = await open(at('data'), storage)
    for (const name of ['monday', 'tuesday', 'wednesday']) {
      await db.put('day', name)
      await db.checkpoint(at(name))
      await backUp(name, 1, false)
    }
    expect([await ids(), (await restoreTo('restored')).id]).toEqual([[2, 3], 3])
  })

  test('a restore asks between clones of a disk that have both gone on', async () => {
    await backUp('data')
    cpSync(at('data'), at('clone'), { recursive: true })
    await backUp('data')
    await backUp('clone')
    await expect(restoreTo('restored')).rejects.toThrow(/backups 3; the newest is 3.*backups 2; the newest is 2/s)
    await pruneBackups(dest(), { ...bucket, remove: [3] })
    expect((await restoreTo('restored')).id).toBe(2)
  })

  test('a restore does not ask after a move or a rollback, but if clones at one location take turns', async () => {
    const backUpAtData = async (name: string) => {
      renameSync(at(name), at('data'))
      await open(at('data'), storage).then(async (db) => {
        await db.put('by', name)
        await db.backup(dest(), bucket)
        await db.close()
      })
      renameSync(at('data'), at(name))
    }
    await backUp('disk')
    cpSync(at('disk'), at('snapshot'), { recursive: true })
    await backUpAtData('disk')
    expect((await restoreTo('moved')).id).toBe(2)
    await backUpAtData('snapshot')
    expect((await restoreTo('rolled back')).id).toBe(3)
    await backUpAtData('disk')
    await expect(restoreTo('unknown')).rejects.toThrow(/backups 1-2,4; .*backups 3; /s)
  })

  test('a repaired database stays the same', async () => {
    await backUp('data', 2)
    rmSync(at('data/CURRENT'))
    await repair(at('data'), storage)
    await backUp('data')
    expect([await ids(), (await restoreTo('restored')).id]).toEqual([[2, 3], 3])
  })
})

test('the generations of restoreIfMissing are one database, also if some make no backup', async () => {
  const archive = { url: pathToFileURL(at('archive')).href, restoreIfMissing: true }
  for (let generation = 0; generation < 7; generation++) {
    rmSync(at('data'), { recursive: true, force: true })
    await using db = await open(at('data'), { archive })
    await db.put('generation', String(generation))
    if (generation % 2 === 0) await db.backup(at('backups'))
  }
  expect((await restore(at('backups'), at('restored'))).id).toBe(4)
  expect((await pruneBackups(at('backups'), { keep: 1 })).removed).toEqual([1, 2, 3])
})

test('a database follows more generations than its lineage names', () => {
  const generations = Array.from({ length: 200 }, (_, id) => ({
    id,
    createdMs: 0,
    database: `database ${id}`,
    location: `host ${id}`,
    lines: Array.from({ length: Math.min(id + 1, 66) }, (_, back) => `line ${id - back}`),
    isUnwritten: false
  }))
  expect(rivalsOfNewest(databasesOf(generations))).toHaveLength(0)
  expect(retainedTogether(generations, 8 * 86_400_000).map(({ length }) => length)).toEqual([199, 1])
})

test('a recovered cluster follows the backups of its lost members', async () => {
  const backUp = async (name: string) => {
    await using member = await openMember(at(name))
    await member.database.backup(at('backups'))
    await pruneBackups(at('backups'), { keep: 2 })
  }
  for (const memberId of [1, 2]) {
    await becomeMember(at(String(memberId)), { clusterId: 'before', memberId, membership: {} })
    await backUp(String(memberId))
  }
  {
    await using survivor = await Survivor.open(at('1'))
    await survivor.refound('after', {})
  }
  await backUp('1')
  await backUp('1')
  expect((await restore(at('backups'), at('restored'))).id).toBe(4)
})
