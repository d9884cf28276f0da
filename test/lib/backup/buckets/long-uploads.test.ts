// Uploads that are interrupted, that are verified in stretches, and that share the disk.
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { inParallel, transfersAtOnce } from '../../../../lib/backup/copies/parallel.ts'
import { ReadRate } from '../../../../lib/backup/copies/table-reads.ts'
import { type Database, open, pruneBackups, verifyBackup } from '../../../../lib/index.ts'
import { encryptionKey } from '../../../support/buckets/contract.ts'
import { errorReply, type Fault, type MockObject, type MockS3, startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { type HeldTime, holdTime } from '../../../support/buckets/time.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'

const url = 's3://bucket/app'
let s3: MockS3
let time: HeldTime

beforeEach(async () => {
  time = holdTime()
  s3 = await startMockS3()
  atEnd(s3.close)
})

/** A database with a table of each of these sizes, in kilobytes. */
async function databaseWith(sizes: number[], options = {}) {
  const db = await open(scratch(), { compression: 'none', memtableBytes: 32 << 20, ...options })
  atEnd(() => db.close())
  for (const length of sizes) {
    const value = randomBytes(500).toString('hex')
    await db.batch(Array.from({ length }, (_, i) => ({ type: 'put', key: `${length} ${i}`, value })))
    await db.flush()
  }
  return db
}

const storedTables = () => [...s3.objects].filter(([key]) => key.includes('tables/')).map(([, object]) => object)

async function interruptBackup(db: Database, options = {}) {
  s3.fault = ({ key }) => (key.endsWith('.catalogue') && !s3.objects.has(key) ? errorReply(403, 'Denied') : undefined)
  await expect(db.backup(url, { ...s3.options, ...options })).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
  s3.fault = undefined
  s3.requests.length = 0
}

test.each(sampleInCi([{}, { encryptionKey }], 2))(
  'a backup continues without a transfer of the stored tables: %j',
  async (key) => {
    const db = await databaseWith([1, 9000])
    await interruptBackup(db, key)
    expect(await db.backup(url, { ...s3.options, ...key })).toMatchObject({ tables: 2, tablesCopied: 0 })
    const requests = s3.requests.filter((request) => request.key.includes('tables/'))
    expect(requests.map(({ headers }) => headers.range)).toEqual(['bytes=0-59', 'bytes=0-59'])
    expect((await verifyBackup(url, { ...s3.options, ...key })).ok).toBe(true)
  }
)

test('a stored table with another tag is compared, and replaced if it differs', async () => {
  const db = await databaseWith([1, 2, 3])
  await interruptBackup(db)
  for (const object of storedTables()) object.etag = '"opaque"'
  const [damaged] = storedTables() as [MockObject]
  damaged.bytes.fill(7, 100, 120)
  expect(await db.backup(url, s3.options)).toMatchObject({ tables: 3, tablesCopied: 1 })
  expect((await verifyBackup(url, s3.options)).ok).toBe(true)
})

test('tables that were stored with another key of the bucket are replaced', async () => {
  const db = await databaseWith([1])
  await interruptBackup(db, { encryptionKey: randomBytes(32) })
  expect(await db.backup(url, { ...s3.options, encryptionKey })).toMatchObject({ tablesCopied: 1 })
})

test.each(['first', 'later'])('pruning spares an interrupted %s backup until it is abandoned', async (which) => {
  const db = await databaseWith([1])
  if (which === 'later') {
    await db.backup(url, s3.options)
    time.advance(2000)
    await db.put('later', 'value')
  }
  await interruptBackup(db)
  const removed = []
  for (const days of [1, 1.1]) {
    time.advance(days * 86_400_000)
    removed.push((await pruneBackups(url, { ...s3.options, keep: 1 })).tables)
  }
  expect(removed).toEqual([0, 1])
})

test('pruning frees the tables of a removed backup although they were copied after the catalogues', async () => {
  const db = await databaseWith([1, 2])
  await db.backup(url, s3.options)
  await (await databaseWith([3])).backup(url, s3.options)
  time.advance(2000)
  for (const object of storedTables()) object.modifiedMs = Date.now()
  expect(await pruneBackups(url, { ...s3.options, remove: [1] })).toMatchObject({ removed: [1], tables: 2 })
})

/** The first three uploads time out together. Returns the number of uploads so far. */
function timeOutTogether(later: (upload: number) => Fault | Promise<Fault>): () => number {
  let uploads = 0
  s3.fault = ({ key }) => {
    if (!key.includes('tables/')) return undefined
    if (++uploads > 3) return later(uploads)
    if (uploads === 3) time.advance(30_000)
    return 'hang'
  }
  return () => uploads
}

test('uploads that have timed out on a slow line continue one at a time', async () => {
  const db = await databaseWith([1, 2, 3])
  const uploads = timeOutTogether(() => void time.advance(20_000))
  expect(await db.backup(url, s3.options)).toMatchObject({ tablesCopied: 3 })
  expect(uploads()).toBe(6)
})

test('uploads run side by side again after a fast one', async () => {
  const db = await databaseWith([1, 2, 3])
  const waiting: ((fault: undefined) => void)[] = []
  const meet = (resolve: (fault: undefined) => void) => {
    if (waiting.push(resolve) === 2) for (const one of waiting) one(undefined)
  }
  timeOutTogether((upload) => (upload === 4 ? undefined : new Promise(meet)))
  expect(await db.backup(url, s3.options)).toMatchObject({ tablesCopied: 3 })
})

test('uploads that wait for each other do not prolong the wait for a silent bucket', async () => {
  const db = await databaseWith([1, 2, 3])
  const startMs = Date.now()
  timeOutTogether(() => {
    time.advance(30_000)
    return 'hang'
  })
  await expect(db.backup(url, s3.options)).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
  expect(Date.now() - startMs).toBe(300_000)
})

test('close ends the uploads that wait for each other', async () => {
  const db = await databaseWith([1, 2, 3])
  timeOutTogether(() => db.close().then(() => 'hang' as const))
  await expect(db.backup(url, s3.options)).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
})

test('a backup whose lease has run out takes another one', async () => {
  const db = await databaseWith([1])
  expect(await db.backup(url, { ...s3.options, onProgress: () => time.advance(240_000) })).toMatchObject({ id: 1 })
  expect([...s3.objects.keys()].filter((key) => key.includes('locks'))).toEqual([])
})

test('tables are uploaded side by side', async () => {
  const db = await databaseWith([1, 2, 3])
  const waiting: ((fault: undefined) => void)[] = []
  const meet = (resolve: (fault: undefined) => void) => {
    if (waiting.push(resolve) === 3) for (const one of waiting) one(undefined)
  }
  s3.fault = ({ key }) => (key.includes('tables/') ? new Promise(meet) : undefined)
  expect(await db.backup(url, s3.options)).toMatchObject({ tablesCopied: 3 })
})

test.each(sampleInCi([{}, { encryptionKey }], 2))(
  'a flipped bit in any stretch of a table is not uploaded: %j',
  async (key) => {
    const db = await databaseWith([9000], key)
    const file = join(db.path, readdirSync(db.path).find((name) => name.endsWith('.sst')) as string)
    const bytes = readFileSync(file)
    const fromEnd = [1, 200, 3000, 10_000, 30_000, 60_000, 200_000].map((back) => bytes.length - back)
    for (const at of [10, 1000, (4 << 20) - 1, 4 << 20, (4 << 20) + 5000, 6 << 20, 8 << 20, ...fromEnd]) {
      writeFileSync(file, bytes.with(at, bytes.readUInt8(at) ^ 1), { flag: 'r+' })
      await expect(db.backup(url, s3.options), `at ${at}`).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
    }
    expect(storedTables()).toEqual([])
  }
)

test.each([
  { hasRequests: false, least: 0.99, most: 1.01 },
  { hasRequests: true, least: 0.5, most: 0.8 }
])('reads take their share of a disk with a limit of throughput: %j', ({ hasRequests, least, most }) => {
  const rate = new ReadRate(() => hasRequests)
  const reads = 10_000
  let nowMs = 0
  let freeMs = 0
  for (let read = 0; read < reads; read++) {
    // The disk allows a read every 8 ms, and bursts of 100 ms.
    freeMs = Math.max(freeMs, nowMs - 100) + 8
    const endMs = Math.max(nowMs + 1, freeMs)
    nowMs = endMs + rate.noteRead(1 << 20, nowMs, endMs)
  }
  expect((8 * reads) / nowMs).toBeGreaterThan(least)
  expect((8 * reads) / nowMs).toBeLessThan(most)
})

test.each([
  [1024, 300, { quiet: 8, busy: 8 }],
  [256, 100, { quiet: 8, busy: 3 }],
  [1024, 1020, { quiet: 1, busy: 1 }]
])('with %i MiB of which %i are used, the transfers are %j', (limit, used, counts) => {
  expect(transfersAtOnce(limit << 20, used << 20)).toEqual(counts)
})

test('fewer transfers run once their count has fallen', async () => {
  const seen: number[] = []
  let running = 0
  const work = async () => {
    seen.push(++running)
    await new Promise(setImmediate)
    running--
  }
  await inParallel(Array(9).keys(), () => (seen.length < 4 ? 4 : 1), work)
  expect([seen.length, Math.max(...seen), seen.at(-1)]).toEqual([9, 4, 1])
})
