// Backups of a running server whose tables are replaced meanwhile, and backups that are interrupted.
import { existsSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { BackupRepository } from '../../../../lib/backup/copies/repository/repository.ts'
import { Database } from '../../../../lib/database/database.ts'
import { withServedCopies } from '../../../../lib/database/served-copies.ts'
import { backups, open, restore } from '../../../../lib/index.ts'
import { type BackupSource, Backups } from '../../../../server/core/backup/backups.ts'
import { answerRequests, withRequests } from '../../../../server/core/backup/copy-requests.ts'
import { replaceTables, tableNamesOf, writeTables } from '../../../lib/support/long-copies.ts'
import { errorReply, startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'

let db: Database
let source: BackupSource
let dest: string
let folder: string | undefined
let stop: () => Promise<void>

async function start(path: string, options = {}): Promise<void> {
  const database = await open(path, options)
  db = database
  source = { database, catchUp: async () => {}, shardFolder: async () => folder }
  const stopAnswers = await answerRequests(source, (error) => expect.fail(String(error)))
  stop = () => stopAnswers().then(() => database.close())
  atEnd(stop)
}

beforeEach(async () => {
  dest = scratch()
  folder = undefined
  await start(scratch())
  await writeTables(db)
})

/** Runs one of the steps before each table is copied. */
function beforeTables(...steps: (() => Promise<unknown>)[]): void {
  const { addTable } = BackupRepository.prototype
  const spy = vi.spyOn(BackupRepository.prototype, 'addTable')
  atEnd(() => spy.mockRestore())
  spy.mockImplementation(async function (this: BackupRepository, ...args) {
    await steps.shift()?.()
    return addTable.apply(this, args)
  })
}

function openFiles(): string[] {
  return (existsSync('/proc/self/fd') ? readdirSync('/proc/self/fd') : []).flatMap((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`)
    } catch {
      return []
    }
  })
}

/** Counts the links in subfolders too, and removed files that are still open. */
const keptTables = (): number =>
  readdirSync(db.path, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.sst')).length +
  openFiles().filter((path) => path.startsWith(db.path) && path.endsWith('.sst (deleted)')).length

async function giveWay(): Promise<void> {
  await replaceTables(db)
  const { health } = Database.componentsOf(db)
  expect(health.takeFromCopies(1)).toBe(true)
  await db.resume()
  expect(tableNamesOf(db)).toHaveLength(1)
  await expect.poll(keptTables).toBe(1)
}

async function restoredValues(key?: string): Promise<string> {
  const path = scratch()
  await restore(dest, path, key === undefined ? {} : { storageKey: key })
  await using restored = await open(path, key === undefined ? {} : { encryptionKey: key })
  return String(await restored.values().all())
}

/** These two resolve to the error, if there is one. */
async function byCommand(env = {}): Promise<string | undefined> {
  const { code, stderr } = await run(['backup', db.path, dest], { env })
  return code === 0 ? undefined : stderr
}

async function byServer(): Promise<string | undefined> {
  const made = await Backups.open({ source, dir: dest, keep: 1, placeIn: async (dir) => join(dir, folder ?? '') })
  return (await made.start().ended).error
}

describe.each([
  ['varve backup', byCommand],
  ['a backup by the server', byServer]
])('%s', (_, backUp) => {
  test('releases each table that it has copied', async () => {
    beforeTables(
      () => replaceTables(db),
      ...[3, 2].map((count) => async () => await expect.poll(keptTables).toBe(count))
    )
    expect([await backUp(), await restoredValues()]).toEqual([undefined, 'old,old,old'])
    await expect.poll(keptTables).toBe(1)
  })

  test('gives way while it stalls, and ends with a newer version', async () => {
    beforeTables(giveWay)
    expect([await backUp(), await restoredValues()]).toEqual([undefined, 'new,new,new'])
  })

  test('does not continue with a version that belongs in another folder', async () => {
    beforeTables(() => giveWay().then(() => (folder = 'shard')))
    expect([await backUp(), await backups(dest)]).toEqual([expect.stringContaining('another folder'), []])
  })
})

describe('varve backup', () => {
  test('learns which tables are replaced, and that it has given way', async () => {
    await withRequests(db.path, new AbortController().signal, async ({ nextPin }) => {
      const pin = await nextPin()
      const replaced = tableNamesOf(db).map((name) => Number.parseInt(name, 10))
      await replaceTables(db)
      await expect.poll(async () => new Set((await pin.state()).replaced)).toEqual(new Set(replaced))
      await giveWay()
      await expect.poll(() => pin.state()).toMatchObject({ hasGivenWay: true })
    })
  })

  test('gives way to an encrypted server, which writes no plain outline', async () => {
    const encryptionKey = '0123456789abcdef'.repeat(4)
    await start(scratch(), { encryptionKey })
    await writeTables(db)
    beforeTables(async () => {
      const names = readdirSync(db.path, { recursive: true, encoding: 'utf8' })
      const outline = names.find((name) => /^requests.*MANIFEST/.test(name)) as string
      expect(readFileSync(join(db.path, outline), 'latin1')).not.toContain('"add"')
    }, giveWay)
    expect(await byCommand({ VARVE_STORAGE_ENCRYPTION_KEY: encryptionKey })).toBeUndefined()
    expect(await restoredValues(encryptionKey)).toBe('new,new,new')
  })

  test('gives way during an upload', async () => {
    const s3 = await startMockS3()
    atEnd(s3.close)
    let givingWay: Promise<void> | undefined
    beforeTables(...Array(3).fill(() => (givingWay ??= giveWay())))
    const made = await withRequests(db.path, new AbortController().signal, ({ nextPin }) => {
      return withServedCopies(db.path, nextPin, (copies) => copies.backup('s3://bucket/app', s3.options), {})
    })
    expect(made).toMatchObject({ tables: 1, tablesCopied: 1 })
  })

  test('ends although the server stops', async () => {
    beforeTables(stop)
    expect([await byCommand(), await restoredValues()]).toEqual([undefined, 'old,old,old'])
  })

  test('says that the server has stopped if it lacks a table then', async () => {
    beforeTables(() => replaceTables(db).then(stop))
    expect(await byCommand()).toContain('has stopped')
  })

  test('continues with a restarted server', async () => {
    beforeTables(() => stop().then(() => start(db.path).then(() => replaceTables(db))))
    expect([await byCommand(), await restoredValues()]).toEqual([undefined, 'new,new,new'])
  })

  test('reports a table that the server has lost', async () => {
    const file = join(db.path, tableNamesOf(db)[0] as string)
    rmSync(file)
    expect(await byCommand()).toContain(`A table is missing (${file}`)
  })
})

test.each(['fails', 'is stopped'])(
  'after a backup of a shard %s, the restarted server uploads no table again',
  async (how) => {
    const s3 = await startMockS3()
    atEnd(s3.close)
    const placeIn = async (dir: string) => `${dir}/shard`
    const options = { dir: 's3://bucket/app', bucket: s3.options, keep: 1, placeIn }
    const first = await Backups.open({ ...options, source })
    s3.fault = ({ key }) => {
      if (!key.endsWith('.catalogue')) return undefined
      if (how === 'fails') return errorReply(403, 'Denied')
      void first.close()
      return 'hang'
    }
    expect((await first.start().ended).error).toBeDefined()
    s3.fault = undefined
    // Another group makes and prunes its backups in the shared place.
    await using database = await open(scratch())
    const other = await Backups.open({ ...options, placeIn: undefined, source: { ...source, database } })
    expect((await other.start().ended).error).toBeUndefined()
    await stop().then(() => start(db.path))
    const second = await Backups.open({ ...options, source })
    expect(await second.start().ended).toMatchObject({ backup: { tables: 3, tablesCopied: 0 } })
  }
)
