// Which catalogues a restore, a base and a pruning read, and what they notice of changed ones.
import { expect, test } from 'vitest'
import { emptyBase } from '../../../../lib/backup/archive/restore/base-reader.ts'
import { CatalogueCache } from '../../../../lib/backup/copies/repository/catalogue-cache.ts'
import type { TableFile } from '../../../../lib/engine/tree/version.ts'
import { type Database, open, pruneBackups, verifyBackup } from '../../../../lib/index.ts'
import { encryptionKey } from '../../../support/buckets/contract.ts'
import type { MockObject } from '../../../support/buckets/mock-s3.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'

/** Makes a base after each key. No two bases share a table. */
async function addBases(world: ArchiveWorld, db: Database, keys: string): Promise<void> {
  for (const key of keys) {
    await db.del('~')
    await db.del('!')
    await world.write(db, key)
    await db.compact()
    await db.backupToArchive()
  }
}

async function readsOf({ s3 }: ArchiveWorld, work: () => Promise<unknown>): Promise<string[]> {
  s3.requests.length = 0
  await work()
  return s3.requests.flatMap(({ method, key }) => (method === 'GET' && key.endsWith('.catalogue') ? key : [])).sort()
}

const catalogueAt = ({ s3, names }: ArchiveWorld, at: number) =>
  s3.objects.get(names('backups').at(at) as string) as MockObject

test('a restore reads a few catalogues, and passes over damaged ones', { tags: 'long' }, async () => {
  const world = await archiveWorld()
  const [keys, startMs] = ['abcdefghijklmnop', world.time.nowMs]
  const db = await world.open()
  await addBases(world, db, keys)
  const { id } = await db.backupToArchive()
  await db.close()
  const countFor = async (moment: object, length: number) =>
    (await readsOf(world, async () => expect(await world.keysAt(moment)).toEqual([...keys.slice(0, length)]))).length
  expect([await countFor({}, 16), await countFor({ backup: id }, 16)]).toEqual([1, 1])
  for (const length of [1, 7, 15]) {
    expect(await countFor({ time: startMs + 1000 * length }, length)).toBeLessThanOrEqual(7)
    expect(await countFor({ sequence: 3 * length }, length)).toBeLessThanOrEqual(7)
  }
  await pruneBackups(world.url, { ...world.bucket, keep: 16 })
  for (const at of [0, 5, 6, 7, 8, 14, 15]) catalogueAt(world, at).bytes.fill(0, 20, 30)
  for (const length of [3, 6, 8, 10, 11, 16]) await countFor({ sequence: 3 * length }, length)
  await expect(world.keysAt({ sequence: 6 })).rejects.toMatchObject({ code: 'VARVE_NOT_FOUND' })
})

test('a restore finds the base that has replaced all listed ones', async () => {
  const world = await archiveWorld()
  const db = await world.open()
  await addBases(world, db, 'ab')
  await db.close()
  const prune = () => pruneBackups(world.url, { ...world.bucket, keep: 1 })
  await prune()
  world.s3.fault = async ({ key }) => {
    if (!key.endsWith('.catalogue')) return undefined
    world.s3.fault = undefined
    const again = await world.open(db.path)
    await addBases(world, again, 'c')
    await again.close()
    return void (await prune())
  }
  expect(await world.keysAt()).toEqual([...'abc'])
})

test('a plain backup and a pruning read each catalogue once, and a restore by number only its own', async () => {
  const world = await archiveWorld()
  const { url, bucket } = world
  await using db = await open(scratch())
  for (const key of 'abc') await db.put(key, key).then(() => db.backup(url, bucket))
  expect(await readsOf(world, () => db.backup(url, bucket))).toHaveLength(3)
  expect(await readsOf(world, () => world.restored({ backup: 2 }))).toHaveLength(1)
  expect(await readsOf(world, () => world.restored({}))).toHaveLength(5)
  expect(await readsOf(world, () => pruneBackups(url, { ...bucket, keep: 2 }))).toHaveLength(4)
})

test.each(sampleInCi([{}, { encryptionKey }], 2))('a writer reads each catalogue once: %j', async (key) => {
  const world = await archiveWorld(key)
  const path = scratch()
  for (const keys of ['abc', 'def']) {
    const reads = await readsOf(world, async () => {
      await using db = await world.open(path, {}, key)
      await addBases(world, db, keys)
    })
    expect(reads).toEqual(world.names('backups'))
  }
})

test('a writer notices catalogues that were damaged, replaced or removed', async () => {
  const world = await archiveWorld()
  const db = await world.open()
  await addBases(world, db, 'abcd')
  const tables = world.names('tables').length
  const tablesAfterBase = () => db.backupToArchive().then(() => world.names('tables').length)
  const [a, b] = [catalogueAt(world, -4), catalogueAt(world, -3)]
  // Only the tag shows this damage.
  Object.assign(b, { bytes: Buffer.alloc(b.bytes.length), etag: '"damaged"' })
  world.s3.objects.delete(world.names('backups').at(-4) as string)
  expect(await tablesAfterBase()).toBe(tables)
  Object.assign(b, a)
  expect(await tablesAfterBase()).toBe(tables - 1)
  await db.close()
  expect((await verifyBackup(world.url, world.bucket)).ok).toBe(true)
})

test('pruning keeps the base before one whose damage no listing shows', async () => {
  const world = await archiveWorld({ keepMs: 60_000 })
  const db = await world.open()
  await addBases(world, db, 'abc')
  await db.backupToArchive()
  for (const at of [-1, -2]) catalogueAt(world, at).bytes.fill(0, 20, 30)
  world.time.nowMs += 120_000
  world.s3.skewMs = 120_000
  await addBases(world, db, 'd')
  await db.close()
  expect(world.names('backups')).toHaveLength(4)
  expect(await world.keysAt({ sequence: 9 })).toEqual([...'abc'])
})

test('the cache knows exactly the tables of each subset of its catalogues', async () => {
  const bits = [3, 0, 4, 1, 2]
  const fileOf = (bit: number) => ({ name: String(bit), bytes: 1 })
  // The bits of a table's id tell which catalogues name it.
  const idsIn = (mask: number) => Array.from({ length: 32 }, (_, id) => id).filter((id) => (id & mask) !== 0)
  const tableOf = (id: number) => ({
    level: 0,
    checksum: id,
    table: { id: Uint8Array.of(id), fileBytes: 1 } as TableFile
  })
  const cache = new CatalogueCache()
  for (let mask = 0; mask < 31; mask++) {
    for (const bit of bits)
      await cache.summaryOf(fileOf(bit), async () => ({ ...emptyBase, tables: idsIn(1 << bit).map(tableOf) }))
    const files = bits.filter((bit) => (mask >> bit) & 1).map(fileOf)
    const known = () => new Set([...(cache.tablesOf(files)?.values() ?? [])].map(({ checksum }) => checksum))
    expect(known()).toEqual(new Set(idsIn(mask)))
    cache.keepOnly(files)
    expect([known(), cache.tablesOf(bits.map(fileOf))]).toEqual([new Set(idsIn(mask)), undefined])
  }
})
