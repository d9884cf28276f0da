// A closed directory is resumed: a visit that only reads changes nothing, and one that writes continues the files.
import { cpSync, linkSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import { visitMsMax } from '../../../lib/components/activation.ts'
import { Database } from '../../../lib/database/database.ts'
import { readableEdits } from '../../../lib/engine/tree/manifest.ts'
import { type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { isWindows, skipUnless } from '../../support/skip.ts'
import { imageOf, keyA } from '../support/encryption.ts'
import { filesOf, Machine, useMachineTime } from '../support/machine.ts'

const { componentsOf } = Database
const isResumed = (db: Database): boolean => componentsOf(db).recovered.isResumed === true
/** The operations of native/testing/memory_disk.h. */
const operations = { write: 4, syncs: 8 | 64, changes: 4 | 8 | 16 | 32 | 64 }
const gone = { code: 'VARVE_HISTORY_GONE' }

describe('on a real disk', () => {
  async function closed(options: OpenOptions<'utf8', 'utf8'> = {}): Promise<string> {
    const path = scratch()
    await using db = await open(path, options)
    await db.put('a', '1')
    return path
  }

  async function tokenAfterPut(db: Database, writer = db): Promise<string> {
    await using feed = db.changes()
    await writer.put('b', '2')
    await feed.next()
    return feed.token
  }

  test('a copy of hard links is not changed by the writes to its original', async () => {
    const [path, copy] = [await closed(), join(scratch(), 'copy')]
    mkdirSync(copy, { recursive: true })
    for (const name of readdirSync(path).filter((one) => one !== 'LOCK')) linkSync(join(path, name), join(copy, name))
    const before = imageOf(copy)
    {
      await using db = await open(path)
      await db.put('b', '2')
    }
    expect(imageOf(copy)).toEqual(before)
  })

  test.runIf(skipUnless('links to files', !isWindows, 'Windows needs a privilege for them'))(
    'the writes to a copy of symbolic links do not change its original',
    async () => {
      const [path, copy] = [await closed(), join(scratch(), 'copy')]
      mkdirSync(copy, { recursive: true })
      for (const name of readdirSync(path).filter((one) => one !== 'LOCK'))
        symlinkSync(join(path, name), join(copy, name))
      const before = imageOf(path)
      {
        await using db = await open(copy)
        await db.put('b', '2')
        expect(await db.getMany(['a', 'b'])).toEqual(['1', '2'])
      }
      expect(imageOf(path)).toEqual(before)
    }
  )

  test.each([{}, { encryptionKey: keyA }])('a copy and its original refuse the tokens of each other', async (key) => {
    const options = { historyBytes: 1 << 20, ...key }
    const [path, copy] = [await closed(options), scratch()]
    cpSync(path, copy, { recursive: true })
    const tokens: string[] = []
    for (const one of [path, copy]) {
      await using db = await open(one, options)
      expect(isResumed(db)).toBe(true)
      tokens.push(await tokenAfterPut(db))
    }
    for (const [at, one] of [path, copy].entries()) {
      await using db = await open(one, options)
      await db.changes({ since: tokens[at] }).close()
      expect(() => db.changes({ since: tokens[1 - at] })).toThrow(expect.objectContaining(gone))
    }
  })

  test('the token of a shared process that has read before the first write stays valid', async () => {
    const path = await closed({ historyBytes: 1 << 20 })
    let since: string
    {
      await using db = await open(path, { shared: true })
      await db.get('a')
      since = await tokenAfterPut(db)
    }
    await using db = await open(path)
    await db.changes({ since }).close()
  })

  test('a reader beside visits sees each write, and its tokens are valid', async () => {
    const path = await closed({ historyBytes: 1 << 20 })
    await using reader = await open(path, { readOnly: true })
    for (let visit = 0; visit < 30; visit++) {
      await using db = await open(path)
      const refreshing = reader.refresh()
      for (let turn = 0; turn < visit; turn++) await new Promise(setImmediate)
      await db.put('visit', `${visit}`)
      await refreshing
      await using feed = reader.changes()
      await db.changes({ since: feed.token }).close()
      await reader.refresh()
      expect(await reader.get('visit')).toBe(`${visit}`)
    }
  })

  test.each([
    ['MANIFEST', true],
    ['.wal', false]
  ])('the entries survive the removal of %s before the first write', async (part, accepts) => {
    const path = await closed()
    const db = await open(path)
    for (const name of readdirSync(path)) if (name.includes(part)) rmSync(join(path, name))
    const [outcome] = await Promise.allSettled([db.put('b', '2', { sync: true })])
    expect(outcome.status).toBe(accepts ? 'fulfilled' : 'rejected')
    await db.close()
    await using again = await open(path)
    expect(await again.keys().all()).toEqual(accepts ? ['a', 'b'] : ['a'])
  })

  test.each([
    ['without', 2],
    ['with', 4]
  ])('%s an archive, the last lineage of the manifest has %i sessions', async (kind, count) => {
    const options = kind === 'with' ? { archive: { url: pathToFileURL(scratch()).href } } : {}
    const path = await closed(options)
    let sessions: readonly unknown[] = []
    for (let visit = 0; visit < 3; visit++) {
      await using db = await open(path, options)
      await db.put('a', '2')
      sessions = componentsOf(db).history.lineage.sessions
    }
    // Version 0.8.0 reads only that.
    const manifest = readdirSync(path).find((name) => name.startsWith('MANIFEST')) as string
    const stated = readableEdits(readFileSync(join(path, manifest))).findLast(({ lineage }) => lineage)?.lineage
    expect([sessions.length, stated?.sessions]).toEqual([4, sessions.slice(-count)])
  })

  test('a changed option is stored without a write', async () => {
    const path = await closed()
    await (await open(path, { historyBytes: 12_345 })).close()
    await using db = await open(path)
    expect([isResumed(db), componentsOf(db).settings.historyBytes]).toEqual([true, 12_345])
  })

  test.each(['flush', 'compact'] as const)('a close during %s leaves a closed directory', async (call) => {
    const path = await closed()
    const db = await open(path)
    await Promise.allSettled([db[call](), db.close()])
    await using again = await open(path)
    expect([isResumed(again), await again.get('a')]).toEqual([true, '1'])
  })
})

describe.each([
  ['plain', {}],
  ['encrypted', { encryptionKey: keyA }],
  ['with a history', { historyBytes: 1 << 20 }]
])('%s', (_, options: OpenOptions) => {
  beforeAll(useMachineTime)

  async function visit(machine: Machine, work: (db: Database) => Promise<unknown>): Promise<void> {
    const db = await machine.run(machine.open(options))
    await machine.run(work(db))
    await machine.run(db.close())
  }

  /** Has tables, entries in the log, a space with an index, and a large collection. */
  async function filled(): Promise<Machine> {
    const machine = new Machine(1)
    await visit(machine, async (db) => {
      const users = db.space('users', { valueEncoding: 'json' })
      await users.index('age', 'age').ready
      await users.put('ada', { age: 36 })
      await db.set('tags').addMany(Array.from({ length: 2000 }, (_, i) => `tag ${i}`))
      await db.flush()
      await db.put('a', '1')
    })
    return machine
  }

  async function count(machine: Machine, counted: number, work: (db: Database) => Promise<unknown>): Promise<number> {
    native.memoryFaults(machine.fs, { atCall: 0, operations: counted })
    await visit(machine, work)
    return native.memoryCalls(machine.fs)
  }

  test.each([0, 20 * visitMsMax])('a visit that reads and stays for %i ms changes nothing', async (ms) => {
    const machine = await filled()
    const before = await filesOf(machine)
    const changes = await count(machine, operations.changes, async (db) => {
      const users = db.space('users', { valueEncoding: 'json' }).withIndexes({ age: 'age' })
      expect(await users.query({ where: { age: 36 } })).toHaveLength(1)
      expect([await db.get('a'), await db.set('tags').has('tag 7')]).toEqual(['1', true])
      await machine.sleep(ms)
    })
    expect([changes, await filesOf(machine)]).toEqual([0, before])
    machine.release()
  })

  test('a visit that writes takes three syncs, and no new file', async () => {
    const machine = await filled()
    const names = [...(await filesOf(machine)).keys()]
    expect(await count(machine, operations.syncs, (db) => db.put('b', '2'))).toBe(3)
    expect([...(await filesOf(machine)).keys()]).toEqual(names)
    machine.release()
  })

  test('many visits keep the manifest short, and replace it rarely', async () => {
    const machine = new Machine(1)
    const manifests = new Set<string>()
    for (let i = 0; i < 300; i++) {
      await visit(machine, (db) => db.put('visit', `${i}`))
      for (const [name, { length }] of await filesOf(machine)) {
        if (!name.startsWith('MANIFEST')) continue
        manifests.add(name)
        expect(length).toBeLessThan(48 << 10)
      }
    }
    expect(manifests.size).toBeLessThan(10)
    machine.release()
  })

  test('what a kill has left is on disk before it is read', async () => {
    const machine = await filled()
    const killed = await machine.run(machine.open({ ...options, durability: 'os' }))
    await machine.run(killed.put('b', '2'))
    native.memoryKill(machine.fs)
    await machine.run(killed.close().catch(() => undefined))
    const db = await machine.run(machine.open(options))
    native.memoryCrash(machine.fs, 0)
    await machine.run(db.close().catch(() => undefined))
    await visit(machine, async (again) => expect(await again.get('b')).toBe('2'))
    machine.release()
  })

  test.each(['put', 'advance'])('writes go on after the first %s has found no space for the session', async (first) => {
    const machine = await filled()
    await visit(machine, async (db) => {
      native.memoryFaults(machine.fs, { atCall: 1, operations: operations.write, errno: constants.errno.ENOSPC })
      if (first === 'advance') expect(componentsOf(db).advanceTime(1_800_000_000_000)).toBe(false)
      await expect(db.put('b', '2')).rejects.toMatchObject({ code: 'VARVE_DISK_FULL' })
      await db.resume()
      await db.put('b', '3', { sync: true })
    })
    await visit(machine, async (db) => expect(await db.get('b')).toBe('3'))
    machine.release()
  })
})
