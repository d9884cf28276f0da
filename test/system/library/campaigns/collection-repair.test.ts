// `verify` and `repair` of databases whose collections are damaged, and what they print.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { putFlags } from '../../../../lib/base/source.ts'
import { idOf } from '../../../../lib/collections/structures/head.ts'
import { pageKey } from '../../../../lib/collections/structures/pages.ts'
import type { StreamElement } from '../../../../lib/collections/structures/streams/elements.ts'
import { streamIdOf } from '../../../../lib/collections/structures/streams/ids.ts'
import { ownerKey, subkeyKinds, subkeysOfKind } from '../../../../lib/collections/structures/subkeys.ts'
import { type Database, open, repair, verify } from '../../../../lib/index.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { DirectoryTarget } from '../../../../server/migration/import/targets/directory.ts'
import { failureOf, openMemory } from '../../../lib/support/databases.ts'
import { putHead } from '../../../lib/support/heads.ts'
import { run as varve } from '../../../server/cli/support/in-process.ts'
import { connectTo } from '../../../server/support/ask.ts'
import { served } from '../../../server/support/served.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { operationsOf, perform, stateIn } from '../../../support/collection-workload.mjs'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

const names = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(100, '.'))
const fieldsOf = (all: readonly string[]) => all.map((name) => [name, 'value'] as const)

async function headOf(db: Database, key: string, space?: string): Promise<Buffer> {
  const within = space === undefined ? db : db.space(space)
  return (await within.storedEntry(key, undefined, true))?.value as Buffer
}

const idAt = async (db: Database, key: string, space?: string) => idOf(await headOf(db, key, space)) as Buffer
const lose = (db: Database, key: Uint8Array) => db.writeBatch((batch) => batch.del(0, key), false)

/** A closed database with five collections, after `change`. */
async function databaseAfter(change: (db: Database) => Promise<unknown>): Promise<string> {
  const path = scratch()
  await using db = await open(path, { durability: 'os' })
  await db.list('list').pushMany(names)
  await db.set('packed').add('a')
  await db.set('set').addMany(names)
  await db.sortedSet('board').addMany(names.map((name, i) => [name, i]))
  await db.space('users').hash('hash').setMany(fieldsOf(names))
  await change(db)
  return path
}

async function loseOneOfEach(db: Database): Promise<void> {
  await lose(db, pageKey(await idAt(db, 'list'), 0))
  const { gte, lt } = subkeysOfKind(await idAt(db, 'hash', 'users'), subkeyKinds.member)
  const [field] = await db.systemBytes.keys({ gte: Buffer.from(gte), lt: Buffer.from(lt), limit: 1 }).all()
  await lose(db, field as Buffer)
  const all = subkeysOfKind(await idAt(db, 'set'), subkeyKinds.member)
  await db.writeBatch((batch) => batch.deleteRange(0, all.gte, all.lt), false)
}

describe('verify', () => {
  test('counts collections and orphans, which are no damage, and reports its progress', async () => {
    const path = await databaseAfter(async (db) => {
      await lose(db, ownerKey(await idAt(db, 'set')))
      await db.del('set')
      await db.put('list', 'a string')
    })
    const steps: number[] = []
    const result = await verify(path, { onCollectionProgress: (done, total) => steps.push(done / total) })
    expect([result.ok, result.collections]).toEqual([true, { count: 3, damaged: [], orphans: 2 }])
    expect([steps.length > 1, steps.at(-1), steps.toSorted()]).toEqual([true, 1, steps])
    expect(await varve(['verify', path])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(
        '2 deleted collections still take space, which is no damage\nall 3 collections are'
      )
    })
    // The orphan GC finds only the orphan that has an owner.
    expect(await repair(path)).toEqual({ ok: true, files: [], collections: [], isLossy: false })
    expect((await verify(path)).collections?.orphans).toBe(1)
  })

  test('names the damaged collections of all spaces', async () => {
    const path = await databaseAfter(loseOneOfEach)
    const { code, stdout, stderr } = await varve(['verify', path])
    expect([code, stderr]).toEqual([1, expect.stringContaining('varve repair')])
    expect(stdout).toMatch(/files are well\nDAMAGED {2}list "list": .*its page 0 is missing.*\nDAMAGED {2}set "set": /)
    expect(stdout).toMatch(
      /DAMAGED {2}hash "hash" in the space "users": .*it has 99.*\n3 of 5 collections are damaged\n$/
    )
    const { ok, collections } = JSON.parse((await varve(['verify', path, '--json'])).stdout)
    expect([ok, collections.orphans]).toEqual([false, 0])
    expect(collections.damaged[2]).toMatchObject({
      space: 'users',
      key: 'hash',
      base64: 'aGFzaA==',
      type: 'hash',
      size: 100
    })
  })
})

describe('repair', () => {
  test('keeps the readable members, removes a collection without any, and says so', async () => {
    const path = await databaseAfter(loseOneOfEach)
    expect((await varve(['repair', path, '--dry-run'])).stdout).toContain('damaged  list "list": it would be rebuilt')
    expect((await verify(path)).collections?.damaged).toHaveLength(3)
    const { code, stdout } = await varve(['repair', path])
    expect(code).toBe(4)
    expect(stdout).toMatch(/^rebuilt {2}list "list": it has \d\d members, and its head counted 100; /)
    expect(stdout).toContain('removed  set "set": none of its 100 members can be read\n')
    expect(stdout).toContain('rebuilt  hash "hash" in the space "users": it has 99 members')
    expect(await verify(path)).toMatchObject({ ok: true, collections: { count: 4, orphans: 0 } })
    await using db = await open(path)
    const kept = await db.list('list').toArray()
    expect([kept, await db.has('set')]).toEqual([names.slice(-kept.length), false])
  })

  test('keeps all members if a RENAME is lost in part, and removes a head that cannot be read', async () => {
    const path = await databaseAfter(async (db) => {
      const [list, set] = [await headOf(db, 'list'), await headOf(db, 'set')]
      await db.writeBatch((batch, idOf) => {
        batch.put(idOf(''), 'second name', list, 0, putFlags.typed)
        batch.put(idOf(''), 'new name', set, 0, putFlags.typed)
        batch.del(idOf(''), 'set')
      }, false)
      await lose(db, ownerKey(await idAt(db, 'board')))
      await putHead(db, 'unknown', { value: '\x09' })
    })
    const { collections = [] } = await repair(path)
    expect(collections.map(({ key, action, sizeKept }) => `${key} ${action} ${sizeKept}`)).toEqual([
      'board rebuilt 100',
      'new name rebuilt 100',
      'second name rebuilt 100',
      'unknown removed 0'
    ])
    expect(await verify(path)).toMatchObject({ ok: true, collections: { count: 6, orphans: 0 } })
  })

  test('keeps a stream without readable entries with its groups, and removes one whose head is too short', async () => {
    const path = await databaseAfter(async (db) => {
      const elements: StreamElement[] = [
        ...names.map((name, i) => ({
          kind: 'entry' as const,
          id: streamIdOf(i + 1, 0),
          fields: [name, name].map((text) => Buffer.from(text))
        })),
        { kind: 'group', group: Buffer.from('g'), lastId: streamIdOf(7, 0), entriesRead: 7n }
      ]
      const target = new DirectoryTarget(db as never, {})
      const part = { type: 'stream', elements, offset: 0, size: elements.length } as const
      target.send({ line: 1, key: 'stream', value: '', part })
      await target.drain()
      const all = subkeysOfKind(await idAt(db, 'stream'), subkeyKinds.page)
      await db.writeBatch((batch) => batch.deleteRange(0, all.gte, all.lt), false)
      await putHead(db, 'short', { value: '\x05\0\0\0\0\0' })
    })
    expect((await varve(['verify', path])).stdout).toMatch(
      /stream "short": .*too short.*\nDAMAGED {2}stream "stream": /
    )
    expect((await varve(['repair', path])).stdout).toMatch(
      /removed {2}stream "short".*\nrebuilt {2}stream "stream": it has 0 entries, and its head counted 100; entries, groups/
    )
    expect(await verify(path)).toMatchObject({ ok: true, collections: { count: 6, orphans: 0 } })
    expect((await varve(['export', '-', '--dir', path, '--db', '0', '--prefix', 'stream'])).stdout).toContain(
      '"lastId":"100-0","maxDeletedId":"0-0","entriesAdded":100},{"kind":"group","group":"g","lastId":"7-0"'
    )
  })

  test('rebuilds in several batches, and completes a repair that was aborted', async () => {
    const path = await databaseAfter(async (db) => {
      await db.hash('large').setMany(fieldsOf(Array.from({ length: 2_500 }, (_, i) => `${i}`)))
      await lose(db, ownerKey(await idAt(db, 'large')))
    })
    const stop = new AbortController()
    const onCollectionProgress = (done: number, total: number) => done === total && stop.abort()
    const { code } = await failureOf(() => repair(path, { signal: stop.signal, onCollectionProgress }))
    expect(code).toBe('VARVE_ABORTED')
    expect((await repair(path)).collections).toMatchObject([{ action: 'rebuilt', sizeKept: 2_500 }])
    expect((await verify(path)).ok).toBe(true)
  })

  test('after damage of tables, all collections work, and every one that has changed is reported', async () => {
    const seed = seedOf('repair of collections')
    const { below, oneOf } = drawsOf(randomOf(seed))
    const actions = new Set<string>()
    const runs = campaign('repair of collections', { short: 4, long: 300 })
    for (let run = 0; run < runs; run++) {
      const path = scratch()
      const db = await open(path, { durability: 'os', compression: 'none', largeValueBytes: 0 })
      for (const operation of operationsOf(seed + run)) {
        await perform(db, '', operation, {})
        if (operation.number % 5 === 0) await db.flush()
        if (operation.number === 15) break
      }
      const before = await contentsOf(db)
      await db.close()
      const table = join(path, oneOf(readdirSync(path).filter((name) => name.endsWith('.sst'))))
      const bytes = readFileSync(table)
      const at = below(bytes.length / 2)
      writeFileSync(table, bytes.fill(bytes.readUInt8(at) ^ 1, at, at + 1))
      expect((await verify(path)).ok).toBe(false)
      if (run === 0)
        expect((await varve(['repair', path, '--dry-run'])).stdout).not.toMatch(/from base64 A.* to base64 A/)
      const { collections = [], files } = await repair(path)
      for (const { action } of collections) actions.add(action)
      expect((await verify(path)).ok).toBe(true)
      await using again = await open(path, { durability: 'os' })
      const losesHeads = files.some(({ lost }) => lost.some((one) => one.kind === 'keys' && one.last?.space !== 0))
      for (const [key, content] of Object.entries(await contentsOf(again)))
        if (!losesHeads && content !== before[key]) expect(collections.map((one) => String(one.key))).toContain(key)
      for (const operation of operationsOf(run)) {
        if (operation.number > 6) break
        await perform(again, '', operation, {})
      }
    }
    expect(actions).toContain('rebuilt')
  })
})

async function contentsOf(db: Database): Promise<Record<string, string>> {
  const { log, added, delivered, pending, ...others } = await stateIn(db, '')
  const contents = { ...others, log: [log, added, delivered, pending] }
  return Object.fromEntries(Object.entries(contents).map(([key, all]) => [key, String(all)]))
}

test.each([false, true])('a collection in a damaged table can be deleted (cold: %s)', async (isCold) => {
  const fs = native.memoryFileSystem()
  const options = { compression: 'none', largeValueBytes: 0, blockCacheBytes: 0 } as const
  await using db = await openMemory(fs, options)
  const hash = db.hash('hash')
  await hash.setMany(names.slice(0, 20).map((name) => [name, name.repeat(10)]))
  await db.hash('other').setMany(await hash.toArray())
  await db.flush()
  const table = `/data/${/\d+\.sst/.exec(db.describe())}`
  const bytes = Buffer.from(native.memoryDump(fs, table))
  for (let at = 0; at < 36_000; at += 1_000) bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
  native.memoryOverwrite(fs, table, bytes)
  native.memoryCold(fs, isCold)
  expect((await failureOf(() => hash.toArray())).code).toBe('VARVE_CORRUPTION')
  await hash.clear()
  const store = DatabaseStore.sharing(db)
  const ask = await connectTo((await served({ store })).address)
  expect([await ask('DEL other'), await ask('EXISTS hash other')]).toEqual([':1', ':0'])
})
