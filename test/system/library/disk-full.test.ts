// Fills real disks. Writes must be refused while reads work, and after deletes or the removal of another file writes
// must resume without reopening the database. No acknowledged write may be lost, and no unused file may remain.
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  fdatasyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmSync,
  statfsSync,
  writeFileSync,
  writeSync
} from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Database, open, VarveError } from '../../../lib/index.ts'
import { verify } from '../../../lib/repair/verify.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { fileCountOf, layoutAt, noiseBytes } from '../../support/layouts.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { skipUnless } from '../../support/skip.ts'
import { diskKinds, fileSystemsNeed, hasFileSystems, Mounts } from '../support/file-systems.ts'

const kinds = campaign('file systems that fill up', { short: diskKinds.slice(0, 1), long: [...diskKinds] })
const cycles = campaign('disk full', { short: 5, long: 100, instrumented: 2 })
const seed = seedOf('disk full')
const { below, oneOf } = drawsOf(randomOf(seed))
const options = {
  memtableBytes: 2 << 20,
  tableBytes: 2 << 20,
  blockCacheBytes: 1 << 20,
  valueEncoding: 'buffer'
} as const
const inFlight = 16
const ballastBytes = 16 << 20
/** Free space for the database on larger disks. */
const freeBytes = 60 << 20
const newCounts = () => ({ cycles: 0, puts: 0, refused: 0, deletes: 0, reads: 0, stops: 0 })
let counts = newCounts()

type Model = Map<string, Buffer>
type Db = Database<string, Buffer>

const isSame = (a: Buffer | undefined, b: Buffer | undefined): boolean =>
  a === undefined || b === undefined ? a === b : a.equals(b)

/** Writes with many concurrent puts until one is refused. Each writer has its own keys and reads them back. */
async function fill(db: Db, model: Model, isSynced: boolean): Promise<void> {
  let isFull = false
  const write = async (writer: number): Promise<void> => {
    while (!isFull) {
      const key = `key${writer}.${below(400)}`
      const value = noiseBytes(counts.puts++, 500 + below(20_000))
      const before = model.get(key)
      model.set(key, value)
      try {
        await db.put(key, value, { sync: isSynced })
      } catch (error) {
        expect(error).toMatchObject({ code: 'VARVE_DISK_FULL' })
        expect(db.health).toBe('stopped')
        counts.refused++
        isFull = true
        if (before === undefined) model.delete(key)
        else model.set(key, before)
      }
      if (!isSame(await db.get(key), model.get(key))) expect.fail(`${key} has a wrong value`)
      counts.reads++
    }
  }
  // The other writers stop too, although a flush may have freed space by then.
  await Promise.all(Array.from({ length: inFlight }, (_, writer) => write(writer)))
}

async function checkAll(db: Db, model: Model): Promise<void> {
  let entries = 0
  for await (const [key, value] of db.iterator()) {
    if (!isSame(value, model.get(key))) expect.fail(`${key} has a wrong value`)
    entries++
  }
  expect(entries).toBe(model.size)
  counts.reads += entries
}

async function remove(db: Db, model: Model, share: number): Promise<void> {
  for (const key of [...model.keys()].filter(() => below(100) < share * 100)) {
    try {
      await db.del(key)
      model.delete(key)
      counts.deletes++
    } catch (error) {
      // Even a delete can fail if the reserve is used up.
      if (!(error instanceof VarveError) || error.code !== 'VARVE_DISK_FULL') throw error
    }
  }
}

async function untilResumed(db: Db): Promise<void> {
  while (db.health === 'stopped') {
    await new Promise<void>((resolve) => {
      // btrfs frees the space of removed files when it commits, which it does by itself only every 30 seconds.
      const commits = setInterval(() => spawnSync('sync', ['--file-system', db.path]), 500)
      const recovered = (): void => {
        clearInterval(commits)
        db.off('recovered', recovered)
        resolve()
      }
      db.on('recovered', recovered)
      if (db.health !== 'stopped') recovered()
    })
  }
}

function filesOf(directory: string): { tables: number; manifests: number; segments: number; others: string[] } {
  const names = readdirSync(directory)
  const known = /\.sst$|^MANIFEST-|\.wal$|^(CURRENT|LOCK|IDENTITY)$/
  return {
    tables: names.filter((name) => name.endsWith('.sst')).length,
    manifests: names.filter((name) => name.startsWith('MANIFEST')).length,
    segments: names.filter((name) => name.endsWith('.wal')).length,
    others: names.filter((name) => !known.test(name))
  }
}

/** Creates a disk of this kind with a directory for a database. A file takes the space beyond `freeBytes`. */
function smallDisk(kind: (typeof diskKinds)[number], mounts: Mounts): string {
  const path = mounts.disk(kind)
  const { bavail, bsize } = statfsSync(path)
  const rest = bavail * bsize - freeBytes
  if (rest > 0) writeFileSync(join(path, 'rest'), Buffer.alloc(rest, 'r'))
  const directory = join(path, 'data')
  mkdirSync(directory)
  return directory
}

test.runIf(skipUnless('disk full on a disk of its own', hasFileSystems, fileSystemsNeed)).each(kinds)(
  'on %s writes are refused when the disk is full, and resume when there is space, without reopening',
  async (kind) => {
    counts = newCounts()
    using mounts = new Mounts()
    const directory = smallDisk(kind, mounts)
    const ballast = join(directory, '..', 'ballast')
    writeFileSync(ballast, Buffer.alloc(ballastBytes, 'b'))
    const { compression } = layoutAt(diskKinds.indexOf(kind))
    await using db = await open(directory, { ...options, compression })
    const model: Model = new Map()
    // A few cycles may pass without a collection, for instance if each deletes all values. Then more are run.
    const goesOn = (cycle: number) => cycle <= cycles + (db.stats().background.collections === 0 ? 20 : 0)
    for (let cycle = 1; goesOn(cycle); cycle++) {
      await fill(db, model, cycle % 2 === 0)
      await checkAll(db, model)
      // btrfs is copy-on-write, so a compaction may lack the space that it would free. Another file must then be
      // removed.
      const share = kind === 'btrfs' ? 0 : oneOf([0, 0.3, 0.6, 1])
      if (share === 0) rmSync(ballast)
      else await remove(db, model, share)
      await untilResumed(db)
      await db.put(`cycle${cycle}`, Buffer.from(`${cycle}`))
      model.set(`cycle${cycle}`, Buffer.from(`${cycle}`))
      await checkAll(db, model)
      if (share === 0) {
        await remove(db, model, 0.8)
        await db.compact().catch(() => undefined)
        await untilResumed(db)
        writeFileSync(ballast, Buffer.alloc(ballastBytes, 'b'))
      }
      counts.cycles++
    }
    expect(db.stats().background.collections).toBeGreaterThan(0)
    counts.stops = db.stats().disk.stops
    await db.compact()
    const tables = fileCountOf(db.stats())
    expect(filesOf(directory)).toMatchObject({ tables, manifests: 1, others: [] })
    expect(filesOf(directory).segments).toBeLessThan(5)
    await db.close()
    expect(await verify(directory)).toMatchObject({ ok: true })
    await using again = await open(directory, options)
    await checkAll(again, model)
    await again.close()
    console.log(`disk full, ${kind}: ${JSON.stringify(counts)}`)
    report(`disk full, ${kind}`, counts)
    expect(counts.stops).toBeGreaterThanOrEqual(cycles)
  }
)

/** Writes a file until the disk is full. */
function fillWith(path: string): void {
  const file = openSync(path, 'w')
  for (let bytes = 1 << 20; bytes >= 4096;) {
    try {
      writeSync(file, Buffer.alloc(bytes, 'f'))
      fdatasyncSync(file)
    } catch {
      bytes >>= 1
    }
  }
  closeSync(file)
}

test.runIf(skipUnless('disk full on a disk of its own', hasFileSystems, fileSystemsNeed)).each(kinds)(
  'on %s a file of another program fills the disk: synced writes are refused, and resume after its removal',
  async (kind) => {
    using mounts = new Mounts()
    const directory = smallDisk(kind, mounts)
    // Without a reserve the database uses the disk up to the last block.
    await using db = await open(directory, { ...options, compression: 'none', limits: { diskReserveBytes: 0 } })
    const expected = new Map<string, string>()
    for (let round = 0; round < 3; round++) {
      const other = join(directory, '..', 'other')
      const put = async (key: string, bytes: number): Promise<void> => {
        const value = `${round}`.repeat(bytes)
        await db.put(key, Buffer.from(value), { sync: true })
        expected.set(key, value)
      }
      // Enough writes to be queued in memory for their syncs.
      for (let i = 0; i < 30; i++) await put(`before ${round} ${i}`, 100)
      fillWith(other)
      const refused = async (): Promise<unknown> => {
        for (let i = 0; ; i++) await put(`full ${round} ${i}`, 5_000)
      }
      await expect(refused()).rejects.toMatchObject({ code: 'VARVE_DISK_FULL' })
      expect(db.health).toBe('stopped')
      for (const [key, value] of expected) expect((await db.get(key))?.toString()).toBe(value)
      // In the last round the database is closed while the disk is full.
      if (round === 2) await db.close()
      rmSync(other)
      if (round === 2) break
      await untilResumed(db)
      await put(`after ${round}`, 100)
    }
    await using again = await open(directory, options)
    for (const [key, value] of expected) expect((await again.get(key))?.toString()).toBe(value)
    await again.close()
    expect(await verify(directory)).toMatchObject({ ok: true })
  }
)
