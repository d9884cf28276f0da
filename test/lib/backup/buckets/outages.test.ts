// Transfers that wait through an outage of the bucket, and restores that continue with their tables.
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { type Database, open, repair, restore, verify, verifyBackup } from '../../../../lib/index.ts'
import { keyOption } from '../../../../lib/options/values.ts'
import { errorReply, type MockRequest } from '../../../support/buckets/mock-s3.ts'
import { type HeldTime, holdTime } from '../../../support/buckets/time.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'

const unreachable = { code: 'VARVE_BUCKET' }
const aborted = { code: 'VARVE_ABORTED' }
const [key, newKey] = [randomBytes(32), randomBytes(32)]
let world: ArchiveWorld
let path: string

beforeEach(async () => {
  world = await archiveWorld()
  path = join(scratch(), 'restored')
})

const isTable = (request: MockRequest) => request.key.includes('/tables/')
const downloads = () => world.s3.requests.filter((request) => request.method === 'GET' && isTable(request)).length
const tableFiles = () => readdirSync(path).flatMap((name) => (name.endsWith('.sst') ? join(path, name) : []))

async function withThreeTables(options = {}): Promise<Database> {
  const db = await open(scratch(), { ...options, clock: () => world.time.nowMs })
  atEnd(() => db.close())
  for (const name of 'abc') await db.put(name, name).then(() => db.flush())
  return db
}

async function archived(options = {}): Promise<Database> {
  const plain = await withThreeTables(options)
  await plain.close()
  // Closing waits for the first base.
  await (await world.open(plain.path, {}, options)).close()
  const db = await world.open(plain.path, {}, options)
  await db.flushArchive()
  return db
}

describe('an outage', () => {
  let time: HeldTime
  let waits: boolean[]
  const access = () => ({ ...world.bucket, onWait: (error?: Error) => void waits.push(error !== undefined) })

  /** It begins with the first request that fits, whose reply is lost. It ends this long after the wait has begun. */
  function outageFrom(fits: (request: MockRequest) => boolean, ms: number): void {
    let phase = 'before'
    waits = []
    world.s3.fault = (request) => {
      if (phase === 'before' && fits(request)) {
        phase = 'during'
        return 'lost-reply'
      }
      if (phase !== 'during') return undefined
      if (waits.length === 0) return 503
      phase = 'after'
      time.advance(ms)
      return undefined
    }
  }

  test.each(['PUT db/locks', 'GET db/locks', 'GET db/tables', 'PUT db/tables', 'PUT db/backups'])(
    'of four minutes from %s outlasts the lease, but not the backup',
    async (start) => {
      time = holdTime()
      const db = await withThreeTables()
      outageFrom(({ method, key, query }) => `${method} ${query.get('prefix') ?? key}`.startsWith(start), 240_000)
      expect(await db.backup(world.url, access())).toMatchObject({ id: 1, tables: 3 })
      expect([waits[0], waits.at(-1), world.names('locks')]).toEqual([true, false, []])
    }
  )

  test.each(['backup', 'archive'])('after the first answer does not end the reading of the %s', async (kind) => {
    const db = await (kind === 'backup' ? withThreeTables() : archived())
    await (kind === 'backup' ? db.backup(world.url, world.bucket) : world.write(db, 'd'))
    await db.close()
    time = holdTime()
    for (const call of [() => restore(world.url, scratch(), access()), () => verifyBackup(world.url, access())]) {
      const counts = new Map<string, number>()
      waits = []
      world.s3.requests.length = 0
      // Each request but the first succeeds at its sixth attempt.
      world.s3.fault = ({ key, query }) => {
        if (world.s3.requests.length === 1) return undefined
        const count = 1 + (counts.get(key + query) ?? 0)
        counts.set(key + query, count)
        return count % 6 === 0 ? undefined : 503
      }
      expect(await call()).not.toMatchObject({ ok: false })
      expect([waits[0], waits.at(-1)]).toEqual([true, false])
    }
  })

  test('ends a transfer after five minutes, or after five attempts if the bucket has never answered', async () => {
    time = holdTime()
    waits = []
    world.s3.fault = 503
    await expect(restore(world.url, path, access())).rejects.toMatchObject(unreachable)
    expect([time.pauses.splice(0).length, waits]).toEqual([4, []])
    world.s3.fault = () => (world.s3.requests.length === 6 ? undefined : 503)
    await expect(restore(world.url, path, access())).rejects.toMatchObject(unreachable)
    expect([Math.floor(time.pauses.reduce((sum, ms) => sum + ms) / 10_000), waits]).toEqual([30, [true]])
  })

  test('is not assumed if the bucket is full', async () => {
    time = holdTime()
    waits = []
    const db = await withThreeTables()
    world.s3.fault = (request) => (isTable(request) ? errorReply(507, 'XMinioStorageFull') : undefined)
    await expect(db.backup(world.url, access())).rejects.toMatchObject(unreachable)
    expect([world.s3.requests.filter(isTable).length, waits]).toEqual([3 * 5, []])
  })

  test('is not awaited after a signal or close', async () => {
    time = holdTime()
    const db = await withThreeTables()
    await db.backup(world.url, world.bucket)
    world.s3.fault = (request) => (isTable(request) && downloads() !== 1 ? 503 : undefined)
    const stop = new AbortController()
    const stopped = { ...world.bucket, signal: stop.signal, onWait: () => stop.abort() }
    await expect(restore(world.url, path, stopped)).rejects.toMatchObject(aborted)
    expect(existsSync(path)).toBe(false)
    const closed = { ...world.bucket, incremental: false, onWait: () => void db.close() }
    await expect(db.backup(world.url, closed)).rejects.toMatchObject(aborted)
  })

  test('that outlasts the fence leads to another one', async () => {
    await (await archived()).close()
    time = holdTime()
    outageFrom(({ method, key }) => method === 'PUT' && key.includes('/log/'), 60_000)
    await using _ = await world.open(path, { ...access(), restoreIfMissing: true })
    const log = world.names('log').map((name) => world.s3.objects.get(name)?.bytes)
    expect(log.filter((bytes) => bytes?.includes('"kind":"seal"'))).toHaveLength(2)
  })

  test('delays a base backup and its caller, but neither flushArchive nor close', async () => {
    const db = await archived()
    time = holdTime()
    const isWaiting = () => db.stats().archive?.isBaseWaiting
    let isDown = false
    world.s3.fault = (request) => {
      isDown ||= isTable(request)
      return isDown ? 503 : undefined
    }
    const base = db.backupToArchive({ incremental: false })
    await expect.poll(isWaiting).toBe(true)
    await expect(db.flushArchive()).rejects.toMatchObject(unreachable)
    expect([db.stats().archive?.state, world.codes()]).toEqual(['failing', ['VARVE_BUCKET']])
    world.s3.fault = undefined
    const later = () => {
      time.advance(5000)
      return isWaiting()
    }
    await expect.poll(later).toBe(undefined)
    expect(await base).toMatchObject({ tablesCopied: 3 })
    world.s3.fault = (request) => (isTable(request) ? 503 : undefined)
    const ended = db.backupToArchive({ incremental: false }).catch((error) => error)
    await expect.poll(isWaiting).toBe(true)
    await db.close()
    expect(await ended).toMatchObject({ code: 'VARVE_CLOSED' })
  })
})

describe('a restore', () => {
  /** Lets two of the three tables arrive. */
  async function interrupt(call: () => Promise<unknown>): Promise<void> {
    world.s3.requests.length = 0
    world.s3.fault = (request) => (isTable(request) && downloads() === 3 ? errorReply(403, 'Denied') : undefined)
    await expect(call()).rejects.toMatchObject(unreachable)
    world.s3.fault = undefined
    world.s3.requests.length = 0
    await expect(open(path)).rejects.toThrow('is not complete')
    await expect(repair(path)).rejects.toThrow('is not complete')
  }

  const restoreIt = (options = {}) => restore(world.url, path, { ...world.bucket, ...options })

  describe.each(['backup', 'archive'])('of the %s', (kind) => {
    test('leaves nothing if no table has arrived', async () => {
      if (kind === 'archive') await archived()
      else await (await withThreeTables()).backup(world.url, world.bucket)
      world.s3.fault = (request) => (isTable(request) ? errorReply(403, 'Denied') : undefined)
      await expect(restoreIt()).rejects.toMatchObject(unreachable)
      expect(existsSync(path)).toBe(false)
    })

    test.each([
      ['in plain text', undefined, undefined],
      ['with its data key', key, [key]],
      ['with a new data key', key, [newKey, key]],
      ['and encrypts plain tables', undefined, [newKey]]
    ])('continues %s', async (_, ofSource, storageKey) => {
      if (kind === 'archive') await archived(keyOption(ofSource))
      else await (await withThreeTables(keyOption(ofSource))).backup(world.url, world.bucket)
      const call = () => restoreIt(storageKey && { storageKey, allowPlain: true })
      await interrupt(call)
      await call()
      expect([downloads(), (await verify(path, keyOption(storageKey?.[0]))).ok]).toEqual([1, true])
    })
  })

  test('at open continues after a wrong key and a stop, with a newer base', async () => {
    const db = await archived({ encryptionKey: key })
    const start = (more = {}, encryptionKey = key) =>
      world.open(path, { restoreIfMissing: true, ...more }, { encryptionKey })
    await interrupt(start)
    await expect(start({}, newKey)).rejects.toMatchObject({ code: 'VARVE_ENCRYPTION_KEY' })
    await expect(start({ signal: AbortSignal.abort(), keepOnAbort: true })).rejects.toMatchObject(aborted)
    await db.backupToArchive()
    await world.write(db, 'd')
    await db.close()
    expect([await (await start()).keys().all(), downloads()]).toEqual([[...'abcd'], 1])
  })

  test.each([
    ['damaged', (file: string) => writeFileSync(file, 'x', { flag: 'r+' })],
    ['short', (file: string) => truncateSync(file, 0)]
  ])('replaces %s tables', async (_, spoil) => {
    await archived()
    await interrupt(restoreIt)
    for (const file of tableFiles()) spoil(file)
    await restoreIt()
    expect([downloads(), (await verify(path)).ok]).toEqual([3, true])
  })

  test('uses neither the tables of another database, nor a directory without its mark', async () => {
    for (const backup of [1, 2]) {
      await (await withThreeTables()).backup(world.url, world.bucket)
      await interrupt(() => restoreIt({ backup }))
    }
    rmSync(join(path, 'RESTORE.tmp'))
    await expect(restoreIt({ backup: 2 })).rejects.toThrow('empty or missing')
  })

  test('downloads tables side by side', async () => {
    await archived()
    const waiting: ((fault: undefined) => void)[] = []
    const meet = (resolve: (fault: undefined) => void) => {
      if (waiting.push(resolve) === 3) for (const one of waiting) one(undefined)
    }
    world.s3.fault = (request) => (isTable(request) ? new Promise(meet) : undefined)
    expect(await restoreIt()).toMatchObject({ tables: 3 })
  })

  test('encrypts a table of several ranges from an encrypted bucket', async () => {
    await using db = await open(scratch(), { compression: 'none', memtableBytes: 32 << 20 })
    await db.batch(Array.from({ length: 10_000 }, (_, i) => ({ type: 'put', key: `${i}`, value: 'v'.repeat(1000) })))
    await db.backup(world.url, { ...world.bucket, encryptionKey: key })
    await restoreIt({ encryptionKey: key, storageKey: newKey, allowPlain: true })
    expect((await verify(path, { encryptionKey: newKey })).ok).toBe(true)
  })
})
