// Backups in a bucket.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeEach, expect, test, vi } from 'vitest'
import { Lease } from '../../../../lib/backup/copies/repository/lease.ts'
import {
  backups,
  type Database,
  open,
  pruneBackups,
  type RestoreOptions,
  restore,
  verifyBackup
} from '../../../../lib/index.ts'
import { bucketAt, encryptionKey } from '../../../support/buckets/contract.ts'
import { errorReply, type MockObject, type MockS3, startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { type HeldTime, holdTime } from '../../../support/buckets/time.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf } from '../../support/databases.ts'

const url = 's3://bucket/app'
const denied = errorReply(403, 'AccessDenied')
let s3: MockS3
let time: HeldTime
let db: Database
let directory: string

beforeEach(async () => {
  time = holdTime()
  s3 = await startMockS3()
  atEnd(s3.close)
  directory = scratch()
  db = await open(directory)
  atEnd(() => db.close())
  await db.put('key', 'first')
})

const keysIn = (folder: string): string[] => [...s3.objects.keys()].filter((key) => key.startsWith(`app/${folder}/`))
const firstIn = (folder: string): MockObject => s3.objects.get(keysIn(folder)[0] ?? '') as MockObject

async function restoredValue(dest: string, options: RestoreOptions): Promise<unknown> {
  const path = scratch()
  await restore(dest, path, options)
  await using restored = await open(path, { readOnly: true })
  return await restored.get('key')
}

/** Runs `work` once, before the server executes the next request that begins like "PUT app/tables". */
function before(start: string, work: () => unknown): void {
  s3.fault = async ({ method, key }) => {
    if (!`${method} ${key}`.startsWith(start)) return undefined
    s3.fault = undefined
    await work()
    return undefined
  }
}

test.each([
  ['s3', {}],
  ['s3', { encryptionKey }],
  ['file', {}],
  ['file', { encryptionKey }]
])('backups to %s with %j are incremental, and are listed, verified, restored and pruned', async (scheme, key) => {
  const dest = scheme === 's3' ? url : `${pathToFileURL(scratch())}/new/`
  const options = { ...s3.options, ...key }
  await expect(verifyBackup(dest, options)).rejects.toMatchObject({ code: 'VARVE_NOT_FOUND' })
  await db.backup(dest, options)
  await db.put('key', 'second')
  expect(await db.backup(dest, options)).toMatchObject({ id: 2, tables: 2, tablesCopied: 1 })
  expect(await restoredValue(dest, options)).toBe('second')
  expect(await pruneBackups(dest, { ...options, remove: [2] })).toMatchObject({ removed: [2], tables: 1 })
  expect(await backups(dest, options)).toMatchObject([{ id: 1, tables: 1 }])
  expect(await verifyBackup(dest, options)).toMatchObject({ ok: true, files: { length: 2 } })
  const shares: number[] = []
  expect(await restoredValue(dest, { ...options, onProgress: (done, all) => shares.push(done / all) })).toBe('first')
  expect([shares.at(-1), keysIn('locks')]).toEqual([1, []])
})

test.each([{}, { encryptionKey }])('downloaded objects are a directory of backups: %j', async (key) => {
  await db.backup(url, { ...s3.options, ...key })
  const path = scratch()
  for (const [name, { bytes }] of s3.objects) {
    mkdirSync(dirname(join(path, name)), { recursive: true })
    writeFileSync(join(path, name), bytes)
  }
  expect(await verifyBackup(join(path, 'app'), key)).toMatchObject({ ok: true, files: { length: 2 } })
})

test('a directory that another program has uploaded is restored without the right to write', async () => {
  const path = scratch()
  await db.backup(path)
  for (const folder of ['tables', 'backups']) {
    for (const name of readdirSync(join(path, folder))) {
      s3.objects.set(`node1/0a1b2c3d/${folder}/${name}`, { bytes: readFileSync(join(path, folder, name)) })
    }
  }
  s3.fault = ({ method }) => (method === 'GET' ? undefined : denied)
  expect(await restoredValue('s3://bucket/node1/0a1b2c3d', { ...s3.options, backup: 1 })).toBe('first')
})

test.each([{}, { encryptionKey }])('damage is reported, restores nothing, and can be replaced: %j', async (key) => {
  const options = { ...s3.options, ...key }
  await db.backup(url, options)
  const target = join(scratch(), 'restored')
  for (const damage of [
    () => firstIn('tables').bytes.fill(7, 70, 90),
    () => s3.objects.delete(keysIn('tables')[0] ?? '')
  ]) {
    damage()
    expect((await verifyBackup(url, options)).ok).toBe(false)
    expect([(await failureOf(() => restore(url, target, options))).code, existsSync(target)]).toEqual([
      'VARVE_CORRUPTION',
      false
    ])
    await db.backup(url, { ...options, incremental: false })
  }
  firstIn('backups').bytes.fill(0)
  expect((await verifyBackup(url, options)).files.map(({ ok }) => ok)).toEqual([false, true, true, true])
  s3.fault = (request) => (request.key.includes('tables') ? 503 : undefined)
  await expect(verifyBackup(url, options)).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
})

test('a damaged table of the database is not uploaded', async () => {
  await db.flush()
  const file = join(directory, readdirSync(directory).find((name) => name.endsWith('.sst')) ?? '')
  writeFileSync(file, 'damage', { flag: 'r+' })
  await expect(db.backup(url, s3.options)).rejects.toMatchObject({ code: 'VARVE_CORRUPTION', file })
  expect(keysIn('tables')).toEqual([])
})

test('calls with a wrong or missing key change nothing', async () => {
  await db.backup(url, { ...s3.options, encryptionKey })
  const keys = [...s3.objects.keys()]
  for (const options of [s3.options, { ...s3.options, encryptionKey: new Uint8Array(32) }]) {
    const calls = [
      () => db.backup(url, options),
      () => pruneBackups(url, { ...options, remove: [1] }),
      () => verifyBackup(url, options)
    ]
    for (const call of calls) expect((await failureOf(call)).code).toBe('VARVE_ENCRYPTION_KEY')
  }
  expect([...s3.objects.keys()]).toEqual(keys)
})

test('a backup that is cut off at any request does not hinder the next one', async () => {
  for (let count = 0, isComplete = false; !isComplete; count++) {
    s3.objects.clear()
    s3.requests.length = 0
    s3.fault = () => (s3.requests.length > count ? denied : undefined)
    isComplete = await db.backup(url, s3.options).then(
      () => true,
      () => false
    )
    s3.fault = undefined
    expect(await db.backup(url, s3.options)).toMatchObject({ id: isComplete ? 2 : 1 })
  }
  // The lease of the last one is left, and protects the tables until it is abandoned.
  s3.objects.set('app/tables/customers.csv', { bytes: Buffer.from('of another program') })
  expect(await pruneBackups(url, { ...s3.options, remove: [1, 2] })).toMatchObject({ tables: 0 })
  time.advance(302_000)
  await db.backup(url, s3.options)
  await pruneBackups(url, { ...s3.options, keep: 0 })
  expect([...keysIn('locks'), ...keysIn('tables')]).toEqual(['app/tables/customers.csv'])
})

test('a running backup keeps its tables while others are added and pruned', async () => {
  await db.backup(url, s3.options)
  await db.put('key', 'second')
  await using other = await open(scratch())
  before('PUT app/backups', async () => {
    await other.backup(url, s3.options)
    await pruneBackups(url, { ...s3.options, keep: 1 })
  })
  expect(await db.backup(url, s3.options)).toMatchObject({ id: 3, tablesCopied: 1 })
  await pruneBackups(url, { ...s3.options, remove: [2] })
  expect(await restoredValue(url, s3.options)).toBe('second')
})

test('cold backups from before the first one of a database stay', async () => {
  await using lost = await open(scratch())
  for (const one of [lost, db, db]) await one.backup(url, s3.options)
  for (const key of keysIn('backups').slice(0, 2)) Object.assign(s3.objects.get(key) ?? {}, { storageClass: 'GLACIER' })
  expect((await pruneBackups(url, { ...s3.options, keep: 1 })).removed).toEqual([2])
})

test('no backup begins while tables are being removed', async () => {
  await db.backup(url, s3.options)
  let code: unknown
  before('DELETE app/tables', async () => {
    code = await db.backup(url, s3.options).catch((error) => error.code)
  })
  await pruneBackups(url, { ...s3.options, keep: 0 })
  expect([code, keysIn('locks')]).toEqual(['VARVE_LOCKED', []])
})

test('a backup writes no catalogue if its table has vanished, or may be vanishing since its lease has run out', async () => {
  const onProgress = () => {
    time.advance(180_000)
    s3.objects.set(`app/locks/remove-${'0'.repeat(24)}`, { bytes: Buffer.alloc(0), modifiedMs: Date.now() })
  }
  await expect(db.backup(url, { ...s3.options, onProgress })).rejects.toMatchObject({ code: 'VARVE_LOCKED' })
  s3.objects.clear()
  await expect(db.backup(url, { ...s3.options, onProgress: () => s3.objects.clear() })).rejects.toThrow('was removed')
  expect(keysIn('backups')).toEqual([])
})

test('a lease is renewed for as long as it is held', async () => {
  const bucket = bucketAt(url, s3.options)
  const puts = vi.spyOn(Object.getPrototypeOf(bucket), 'put')
  atEnd(() => puts.mockRestore())
  const lease = await Lease.take(bucket, 'add')
  for (let round = 0; round < 4; round++) {
    time.advance(100_000)
    await puts.mock.results.at(-1)?.value
    await new Promise(setImmediate)
  }
  expect(await (await Lease.take(bucket, 'remove')).isHeld('add')).toBe(true)
  expect(await lease.isHeld('remove')).toBe(true)
})

test('closing the database ends a backup whose upload hangs', async () => {
  before('PUT app/tables', () => new Promise(() => void db.close()))
  await expect(db.backup(url, s3.options)).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
  expect([...s3.objects.keys()]).toEqual(['app/.varve-probe'])
})

test('the prefix of an archive, a store without conditions and a misspelt option are refused', async () => {
  s3.objects.set('app/log/000000000001', { bytes: Buffer.alloc(1) })
  await expect(db.backup(url, s3.options)).rejects.toThrow('holds an archive')
  s3.ignoresConditions = true
  await expect(db.backup(url, s3.options)).rejects.toMatchObject({ code: 'VARVE_UNSUPPORTED' })
  await expect(pruneBackups(url, { ...s3.options, keep: 1, endPoint: '' } as never)).rejects.toThrow('endPoint')
})
