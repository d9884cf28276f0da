// A database with so many files that `open` reads none of its tables.
import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { encodeState, readManifest } from '../../../../lib/engine/tree/manifest.ts'
import { isValueFile, type TableFile } from '../../../../lib/engine/tree/version.ts'
import { type Database, type OpenOptions, open, repair, restore, verify } from '../../../../lib/index.ts'
import { becomeMember, openMember } from '../../../../lib/member/member.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf, openMemory } from '../../support/databases.ts'
import { newMember } from '../../support/members.ts'
import { join as share } from '../../support/sharers.ts'

const small = { tableBytes: 32 << 10, compression: 'none' } as const
const keyOf = (i: number): string => `key ${1000 + i}`
/** Every fiftieth value is large. */
const entries = Array.from({ length: 1500 }, (_, i): [string, string] => [
  keyOf(i),
  `${i} `.padEnd(i % 50 === 0 ? 5000 : 2000, 'v')
])
const keys = entries.map(([key]) => key)
const values = entries.map(([, value]) => value)
const corruption = (file: string) => ({ code: 'VARVE_CORRUPTION', file })

async function fill(opening: Promise<Database>): Promise<void> {
  await using db = await opening
  for (let round = 0; round < 2; round++) {
    await db.batch(entries.map(([key, value]) => ({ type: 'put', key, value })))
    await db.flush()
  }
  await db.compact()
}

const plain: OpenOptions = {}
const filesByOptions = new Map<OpenOptions, [string, Buffer][]>()

/** A new directory with the entries. */
async function filled(options = plain): Promise<string> {
  const path = scratch()
  const files = filesByOptions.get(options)
  if (files === undefined) {
    await fill(open<string, string>(path, { ...small, ...options } as typeof small))
    filesByOptions.set(
      options,
      readdirSync(path).map((name) => [name, readFileSync(join(path, name))])
    )
  } else for (const [name, bytes] of files) writeFileSync(join(path, name), bytes)
  expect(tablesIn(path).length).toBeGreaterThan(64)
  return path
}

const tablesIn = (path: string): string[] =>
  readdirSync(path)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => join(path, name))

function manifestIn(path: string) {
  const file = join(path, readdirSync(path).find((name) => name.startsWith('MANIFEST')) as string)
  return { file, ...readManifest(file, readFileSync(file)) }
}

function changeManifest(path: string, change: (table: TableFile) => TableFile): void {
  const { file, version, nextNumber } = manifestIn(path)
  writeFileSync(file, encodeState({ ...version, levels: version.levels.map((level) => level.map(change)) }, nextNumber))
}

/** A table in the middle, with one of its keys. */
function victimIn(path: string): { table: TableFile; file: string; key: string } {
  const tables = manifestIn(path).version.levels.flat()
  const table = tables.filter((one) => !isValueFile(one))[30] as TableFile
  const file = join(path, `${table.number}.sst`.padStart(10, '0'))
  return { table, file, key: table.keyFirst.toString('latin1', 1) }
}

function invert(file: string, at: number): void {
  const bytes = readFileSync(file)
  const offset = (at + bytes.length) % bytes.length
  bytes[offset] = (bytes[offset] as number) ^ 0xff
  writeFileSync(file, bytes)
}

const reads: [string, (db: Database) => unknown, unknown][] = [
  ['get', (db) => Promise.all(keys.map((key) => db.get(key))), values],
  ['getSync', (db) => keys.map((key) => db.getSync(key)), values],
  ['getMany', (db) => db.getMany(keys), values],
  ['a scan', (db) => db.iterator().all(), entries],
  ['a reverse scan', (db) => db.iterator({ reverse: true }).all(), entries.toReversed()],
  ['a transaction', (db) => db.transaction((one) => Promise.all(keys.map((key) => one.get(key)))), values],
  ['a compaction', (db) => db.compact().then(() => db.values().all()), values]
]

describe.each<[string, OpenOptions]>([
  ['plain', plain],
  ['encrypted', { encryptionKey: new Uint8Array(32).fill(7) }]
])('%s', (_, options) => {
  test('open opens no table, and each kind of read loads those that it needs', async () => {
    const fs = native.memoryFileSystem()
    await fill(openMemory(fs, { ...small, ...options }))
    for (const [name, read, expected] of reads) {
      native.memoryFaults(fs, { atCall: 0, operations: 1 })
      await using db = await openMemory(fs, { ...small, ...options })
      const { pinnedBytes } = db.stats().memory
      expect(native.memoryCalls(fs), name).toBeLessThan(20)
      expect(await read(db), name).toEqual(expected)
      expect(native.memoryCalls(fs), name).toBeGreaterThan(64)
      expect(pinnedBytes).toBeGreaterThan(64 * 500)
    }
  })

  test('open reports a table that is truncated or missing', async () => {
    const path = await filled(options)
    const file = tablesIn(path)[30] as string
    truncateSync(file, statSync(file).size - 1)
    expect(await failureOf(() => open(path, options))).toMatchObject(corruption(file))
    expect(await failureOf(() => open(path, { ...options, readOnly: true, lock: false }))).toMatchObject(
      corruption(file)
    )
    rmSync(file)
    expect(await failureOf(() => open(path, options))).toMatchObject(corruption(file))
  })
})

test.each<[string, (path: string, victim: ReturnType<typeof victimIn>) => void]>([
  ['a damaged header', (_, { file }) => invert(file, 20)],
  ['a damaged footer', (_, { file }) => invert(file, -30)],
  ['damaged properties', (_, { file }) => invert(file, -300)],
  [
    'another identity',
    (path, { table }) =>
      changeManifest(path, (one) => (one.number === table.number ? { ...one, id: new Uint8Array(16).fill(1) } : one))
  ]
])('a table with %s fails each read that needs it, and no other', async (_, damage) => {
  const path = await filled()
  const victim = victimIn(path)
  const { file, key } = victim
  damage(path, victim)
  {
    await using db = await open(path, small)
    for (const [name, read] of reads) expect(await failureOf(() => read(db)), name).toMatchObject(corruption(file))
    expect(await failureOf(() => db.get(key))).toMatchObject(corruption(file))
    expect(await db.getMany([keyOf(0), keyOf(1499)])).toEqual([values[0], values[1499]])
  }
  expect(await verify(path)).toMatchObject({
    ok: false,
    files: expect.arrayContaining([expect.objectContaining({ name: basename(file), error: expect.anything() })])
  })
})

test('a table that contradicts the manifest is not read', async () => {
  const path = await filled()
  const { table, file, key } = victimIn(path)
  changeManifest(path, (one) => (one.number === table.number ? { ...one, blocks: 1 } : one))
  await using db = await open(path, small)
  expect(await failureOf(() => db.get(key))).toMatchObject(corruption(file))
})

test('the range tombstones of a table count from the first read on', async () => {
  const path = await filled()
  await using writer = await open(path, small)
  await using _keepsEntries = writer.snapshot()
  await writer.clear({ gte: keyOf(10), lt: keyOf(1490) })
  await writer.flush()
  expect(manifestIn(path).version.levels.some((level) => level.some((one) => one.rangeTombstones > 0))).toBe(true)
  await using db = await open(path, { readOnly: true, lock: false })
  expect(await db.get(keyOf(700))).toBeUndefined()
  expect(await db.keys().all()).toEqual([...keys.slice(0, 10), ...keys.slice(1490)])
})

test('the tables of a manifest without the optional fields are read once', async () => {
  const path = await filled()
  const before = manifestIn(path).version.levels
  changeManifest(path, ({ blocks: _b, dataBytes: _d, filterBytes: _f, ...rest }) => rest)
  const damaged = scratch()
  cpSync(path, damaged, { recursive: true })
  invert(victimIn(damaged).file, -30)
  expect(await failureOf(() => open(damaged))).toMatchObject(corruption(victimIn(damaged).file))
  await (await open(path, small)).close()
  expect(manifestIn(path).version.levels).toEqual(before)
})

test.each([
  ['a reader', (path: string) => open<string, string>(path, { readOnly: true, lock: false })],
  ['a sharing process', (path: string) => share(path, small)]
])('%s reads tables that it has not loaded before their files were removed', async (_, follow) => {
  const path = await filled()
  await using _owner = await share(path, small)
  const { file } = victimIn(path)
  const intact = readFileSync(file)
  invert(file, -30)
  await using db = await follow(path)
  expect(await db.get(keyOf(1))).toBe(values[1])
  writeFileSync(file, intact)
  for (const one of tablesIn(path)) rmSync(one)
  expect(await db.iterator().all()).toEqual(entries)
})

test.each<[string, (file: string) => void]>([
  ['damaged', (file) => invert(file, -30)],
  ['truncated', (file) => truncateSync(file, 100)],
  ['removed', (file) => rmSync(file)],
  ['replaced', (file) => cpSync(tablesIn(dirname(file)).find((one) => one !== file) as string, file)]
])('a member learns of a table that was %s between the open and its first read', async (_, damage) => {
  const path = await filled()
  const { file, key } = victimIn(path)
  await becomeMember(path, newMember, small)
  const member = await openMember(path, small)
  try {
    damage(file)
    expect(member.damage).toBeUndefined()
    expect(await failureOf(() => member.database.get(Buffer.from(key)))).toMatchObject(corruption(file))
    await member.damageChecked()
    expect(member.damage).toMatchObject(corruption(file))
  } finally {
    await member.close()
  }
})

test.each<[string, (path: string) => Promise<void>]>([
  [
    'a restore',
    async (path) => {
      const backups = scratch()
      await using db = await open(await filled(), small)
      await db.backup(backups)
      await restore(backups, path)
    }
  ],
  [
    'a repair that has rewritten a table',
    async (path) => {
      cpSync(await filled(), path, { recursive: true })
      invert(victimIn(path).file, -30)
      await repair(path)
    }
  ]
])('after %s the manifest describes each table', async (_, make) => {
  const path = scratch()
  await make(path)
  const tables = manifestIn(path).version.levels.flat()
  expect(tables.length).toBeGreaterThan(64)
  expect(tables.filter(({ blocks }) => blocks === undefined)).toEqual([])
  await using db = await open(path, { readOnly: true })
  expect(await db.iterator().all()).toEqual(entries)
})
