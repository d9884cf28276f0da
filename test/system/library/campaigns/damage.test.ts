// Damages one byte at a time in every file of a closed database, in the long form every byte. The database must then
// either return exactly what was written, or refuse with file and offset. `verify` must report the same damage as
// opening or reading.
import { afterAll, beforeAll, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import { parseName } from '../../../../lib/disk/files.ts'
import { VarveError } from '../../../../lib/index.ts'
import type { OpenOptions } from '../../../../lib/options/options.ts'
import { withTinyCache } from '../../../lib/support/databases.ts'
import {
  directory,
  type Files,
  filesOf,
  Machine,
  machineKey,
  machineWith,
  useMachineTime
} from '../../../lib/support/machine.ts'
import { campaign, progress, report, seedOf } from '../../../support/campaign.ts'
import {
  after,
  emptyState,
  isSameState,
  operationsOf,
  perform,
  stateIn
} from '../../../support/collection-workload.mjs'
import { layoutAt } from '../../../support/layouts.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

/**
 * Damages one in `step` bytes, or one in `zeroStep` within zeros (1: every byte), but at least `least` bytes of each
 * file. One in `writableOneIn` cases is also opened for writing, within zeros one in `zeroWritableOneIn`.
 */
const size = campaign('damage', {
  short: { step: 256, zeroStep: 8192, least: 15, writableOneIn: 4, zeroWritableOneIn: 4 },
  long: { step: 1, zeroStep: 1, least: 0, writableOneIn: 1, zeroWritableOneIn: 8 },
  instrumented: { step: 256, zeroStep: 16_384, least: 10, writableOneIn: 4, zeroWritableOneIn: 4 }
})
const options: OpenOptions = { memtableBytes: 16 << 10, tableBytes: 32 << 10, blockCacheBytes: 0, durability: 'os' }
const counts = { bytes: 0, flips: 0, exact: 0, refused: 0, seenByVerify: 0 }
const random = randomOf(seedOf('damage'))
const { below } = drawsOf(random)

interface Contents {
  readonly entries: readonly [string, string][]
  readonly missing: readonly string[]
}

let files: Files
const wanted = new Map<string, string>()
let collections: object = emptyState
const missing = ['', 'key', 'key0000', 'key000x', 'key0131', 'key999', 'zzz']

beforeAll(async () => {
  useMachineTime()
  const machine = new Machine(seedOf('damage'))
  const db = await machine.run(
    machine.open({ ...options, compression: layoutAt(seedOf('damage')).compression, largeValueBytes: 90 })
  )
  await write(machine, db)
  expect(db.stats().values.files).toBe(1)
  await machine.run(db.close())
  files = await filesOf(machine)
  for (const bytes of files.values()) counts.bytes += bytes.length
})
afterAll(() => {
  console.log(`damage: ${JSON.stringify(counts)}`)
  report('damage', counts)
})

function put(db: Database, i: number, value: string): Promise<void> {
  const key = `key${String(i).padStart(3, '0')}`
  wanted.set(key, value)
  return db.put(key, value)
}

/**
 * Writes tables on two levels (values of all sizes, overwritten and deleted keys, versions kept for a snapshot) and a
 * log. Large collections lie in the lower level, and the log changes one.
 */
async function write(machine: Machine, db: Database): Promise<void> {
  for (let i = 0; i < 90; i++) void put(db, i, `first ${i} ${'v'.repeat(below(100))}`)
  void put(db, 90, 'large '.repeat(900))
  const operations = operationsOf(1)
  const changeCollections = async (): Promise<void> => {
    const operation = { ...operations.next().value, names: ['a', 'b', 'c'.repeat(2_100)] }
    await machine.run(perform(db, '', operation, {}))
    collections = after(collections, operation)
  }
  await changeCollections()
  await changeCollections()
  await machine.run(db.compact())
  db.snapshot()
  for (let i = 0; i < 2; i++) {
    for (let n = 0; n < 12; n++) void put(db, below(110), `table ${i} ${n}`)
    void db.del(`key0${20 + i}`)
    wanted.delete(`key0${20 + i}`)
    await machine.run(db.flush())
  }
  for (let i = 0; i < 8; i++) await machine.run(put(db, below(130), `wal ${i} ${'v'.repeat(below(50))}`))
  await machine.run(db.list('queue').shift())
  collections = after(collections, { kind: 'trim', score: 1 })
  void db.del('key050')
  wanted.delete('key050')
}

const sorted = (): [string, string][] => [...wanted].sort(([a], [b]) => (a < b ? -1 : 1))

async function readAll(db: Database): Promise<Contents> {
  const entries = await db.iterator().all()
  const reversed = await db.iterator({ reverse: true }).all()
  expect(reversed.reverse()).toEqual(entries)
  const keys = [...wanted.keys()]
  const values = await db.getMany(keys)
  expect(values).toEqual(keys.map((key) => wanted.get(key)))
  expect(isSameState(await stateIn(db, ''), collections)).toBe(true)
  const absent: string[] = []
  for (const key of missing) if (await db.has(key)) absent.push(key)
  return { entries, missing: absent }
}

/** Returns the error that reported the damage, or undefined if everything was read as it was written. */
async function refusal(machine: Machine, readOnly: boolean): Promise<VarveError | undefined> {
  let db: Database | undefined
  let refused: unknown
  try {
    // Every second case has a cache that is too small for the indexes.
    const sized = counts.flips % 2 === 0 ? options : withTinyCache(options, 2 << 10)
    db = await machine.run(machine.open({ ...sized, readOnly }))
    const { entries, missing: absent } = await machine.run(readAll(db))
    expect(entries).toEqual(sorted())
    expect(absent).toEqual([])
  } catch (error) {
    refused = error
  }
  if (db !== undefined) await machine.run(db.close())
  if (refused === undefined) return undefined
  if (!(refused instanceof VarveError)) throw refused
  expect(['VARVE_CORRUPTION', 'VARVE_UNSUPPORTED']).toContain(refused.code)
  expect(refused.file).toContain(`${directory}/`)
  expect(refused.offset).toBeTypeOf('number')
  return refused
}

/** Returns the errors that `verify` reports, or undefined if there are none. */
async function verified(machine: Machine): Promise<string | undefined> {
  try {
    const { ok, files: seen } = await machine.run(machine.verify())
    return ok ? undefined : seen.map(({ error }) => error).join('')
  } catch (error) {
    if (!(error instanceof VarveError)) throw error
    return error.message
  }
}

const flipped = (bytes: Buffer, at: number, mask: number): Buffer => {
  const copy = Buffer.from(bytes)
  copy[at] = (copy[at] ?? 0) ^ mask
  return copy
}

async function damage(machine: Machine, name: string, at: number, mask: number): Promise<void> {
  const bytes = files.get(name) ?? Buffer.alloc(0)
  const path = `${directory}/${name}`
  counts.flips++
  native.memoryOverwrite(machine.fs, path, flipped(bytes, at, mask))
  const refused = await refusal(machine, true)
  const seen = await verified(machine)
  counts[refused === undefined ? 'exact' : 'refused']++
  if (seen !== undefined) counts.seenByVerify++
  if (refused !== undefined) expect(seen, 'verify sees what a read sees').toBeDefined()
  if (parseName(name).kind === 'table') expect(seen, 'verify sees every byte of a table').toContain(name)
  native.memoryOverwrite(machine.fs, path, bytes)
  if (below(isInZeros(bytes, at) ? size.zeroWritableOneIn : size.writableOneIn) !== 0) return
  const copy = machineWith(new Map(files).set(name, flipped(bytes, at, mask)))
  const refusedToWrite = await refusal(copy, false)
  expect(refusedToWrite?.code).toBe(refused?.code)
  if (refusedToWrite === undefined) expect(await refusal(copy, false), 'opened again').toBeUndefined()
  copy.release()
}

const isInZeros = (bytes: Buffer, at: number): boolean =>
  bytes.subarray(Math.max(0, at - 8), at + 16).every((byte) => byte === 0)

/** The offsets to damage: a sample of every region, with fewer of the zeros. */
function offsetsOf(bytes: Buffer): number[] {
  const step = Math.max(1, Math.min(size.step, Math.floor(bytes.length / Math.max(1, size.least))))
  const offsets: number[] = []
  for (let at = below(step); at < bytes.length;) {
    offsets.push(at)
    at += 1 + below((isInZeros(bytes, at) ? size.zeroStep : step) * 2 - 1)
  }
  return offsets
}

const allKinds = [
  'current',
  'identity',
  'lock',
  'manifest',
  'table',
  'wal',
  ...(machineKey.encryptionKey ? ['key'] : [])
]

test('the test database has a file of every kind', () => {
  const kinds = [...files.keys()].map((name) => parseName(name).kind)
  expect(new Set(kinds)).toEqual(new Set(allKinds))
  expect(kinds.filter((kind) => kind === 'table').length).toBe(4)
})

test('without damage everything is read as written', async () => {
  const machine = machineWith(files)
  expect(await refusal(machine, true)).toBeUndefined()
  expect(await verified(machine)).toBeUndefined()
  expect(await refusal(machine, false)).toBeUndefined()
})

test.each(allKinds)('%s', async (kind) => {
  const machine = machineWith(files)
  for (const [name, bytes] of files) {
    if (parseName(name).kind !== kind) continue
    for (const at of offsetsOf(bytes)) {
      progress(`damage: ${name}, byte ${at} of ${bytes.length}`)
      for (const mask of [0xff, 1 << below(8)]) {
        try {
          await damage(machine, name, at, mask)
        } catch (error) {
          throw new Error(`${name} at ${at} of ${bytes.length}, ${bytes[at]} ^ ${mask}: ${String(error)}`, {
            cause: error
          })
        }
      }
    }
  }
})
