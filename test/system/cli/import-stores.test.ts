// `varve import --from level|lmdb`.

import { cpSync, existsSync, mkdirSync, readdirSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { open as openLmdb } from 'lmdb'
import { describe, expect, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { open } from '../../../lib/index.ts'
import { closedDatabase } from '../../lib/support/databases.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { levelIn, lmdbAt, rocksIn, stateOf } from '../../support/other-stores.ts'
import { startServerProcess, varve } from '../../support/varve.ts'

const bytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
const binary = { keyEncoding: 'binary', encoding: 'binary' } as const
const pairs: [Buffer, Buffer][] = [
  [Buffer.of(0), Buffer.of(0xff, 0)],
  [Buffer.of(1, 0xc3), Buffer.alloc(0)],
  [Buffer.from('large'), Buffer.alloc(100_000, 'lake')],
  [Buffer.of(0xff, 0xff), Buffer.of(0xfe)]
]

// Comparing long buffers with toEqual is slow.
const texts = (entries: Buffer[][]): string[][] => entries.map((entry) => entry.map((part) => part.toString('latin1')))

async function imported(from: string, source: string, ...flags: string[]) {
  const dir = scratch()
  const { code, stdout, stderr } = await run(['import', '--from', from, source, '--dir', dir, '--json', ...flags])
  expect(code, stderr).toBe(0)
  return { dir, stderr, summary: JSON.parse(stdout) }
}

describe('from level', () => {
  test('copies tables, log and sublevels, and leaves the source and no copy of it', async () => {
    const source = new ClassicLevel<Buffer, Buffer>(scratch(), bytes)
    const many = Array.from({ length: 2500 }, (_, i): [Buffer, Buffer] => [Buffer.from(`k${i}`), Buffer.of(i)])
    await source.batch(many.map(([key, value]) => ({ type: 'put', key, value })))
    await source.compactRange(Buffer.of(0), Buffer.of(0xff))
    await source.del(Buffer.from('k7'))
    for (const [key, value] of [...pairs, [Buffer.alloc(0), Buffer.of(1)] as const]) await source.put(key, value)
    await source.sublevel('lakes').sublevel('deep').put('Baikal', '1642')
    const expected = await source.iterator().all()
    await source.close()
    // A crash leaves tables that the manifest does not name, and LevelDB uses their numbers again.
    for (const number of ['06', '07', '08']) writeFileSync(join(source.location, `0000${number}.ldb`), 'left over')
    const before = stateOf(source.location)
    const [dir, temporary] = [scratch(), scratch()]
    const env = { TMPDIR: temporary, TEMP: temporary }
    const { stdout, stderr } = await varve(['import', '--from', 'level', source.location, '--dir', dir], { env })
    expect([stdout, stderr]).toEqual([expect.stringMatching(/^2505 entries in/), expect.stringContaining('100 %')])
    expect([stateOf(source.location), readdirSync(temporary)]).toEqual([before, []])
    await using db = new VarveLevel<Buffer, Buffer>(dir, bytes)
    expect(texts(await db.iterator().all())).toEqual(texts(expected))
    expect(await db.sublevel('lakes').sublevel('deep').get('Baikal')).toBe('1642')
  })

  test('a dry run writes nothing', async () => {
    const dir = join(scratch(), 'new')
    const flags = ['--dir', dir, '--prefix', 'p', '--dry-run']
    const { stdout, stderr } = await run(['import', '--from', 'level', await levelIn(scratch()), ...flags])
    expect(stdout).toBe('{"key":"pa","value":"1"}\n{"key":"pb","value":"2"}\n')
    expect([stderr, existsSync(dir)]).toEqual(['2 entries would be written.\n', false])
  })

  test('refuses a database that is open, and reports a damaged one', async () => {
    const path = await levelIn(scratch())
    const command = ['import', '--from', 'level', path, '--dry-run']
    const source = new ClassicLevel(path)
    await source.open()
    expect(await varve(command)).toMatchObject({ code: 3, stderr: expect.stringContaining('open in another program') })
    await source.close()
    for (const name of readdirSync(path)) if (name.endsWith('.ldb')) truncateSync(join(path, name), 60)
    expect(await varve(command)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`cannot be read: IO error: ${path}`)
    })
  })
})

describe('from lmdb', () => {
  test.each([false, true])('copies the main and the named databases (single file: %s)', async (noSubdir) => {
    const parent = scratch()
    const path = join(parent, 'store')
    const source = openLmdb({ path, noSubdir, maxDbs: 30, ...binary })
    const names = Array.from({ length: 20 }, (_, i) => `näme ${i}`)
    const stores = [source, ...names.map((name) => source.openDB({ name, ...binary }))]
    // This entry looks like the description of an empty database.
    const lookalike: [Buffer, Buffer] = [Buffer.from('m\0'), Buffer.alloc(48).fill(0xff, 40)]
    const all = [...pairs, lookalike].sort(([a], [b]) => a.compare(b))
    source.transactionSync(() => {
      for (const store of stores) for (const [key, value] of all) store.putSync(key, value)
    })
    await source.close()
    const file = noSubdir ? 'store' : join('store', 'data.mdb')
    const before = stateOf(parent)[file]
    const { dir, summary } = await imported('lmdb', path)
    expect([summary.entries, stateOf(parent)[file]]).toEqual([105, before])
    await using db = await open(dir, bytes)
    for (const space of [db, ...names.map((name) => db.space(name))]) {
      expect(texts(await space.iterator().all())).toEqual(texts(all))
    }
  })

  test('objects stay readable, without versions and with all values of a key', async () => {
    const path = scratch()
    const source = openLmdb({ path, useVersions: true })
    await source.put('lake', { depth: 12 }, 7)
    await source.openDB({ name: 'versioned', useVersions: true }).put('river', [{ km: 1 }, { km: 2 }], 8)
    await source.openDB({ name: 'numbers', keyEncoding: 'uint32' }).put(0, 'zero')
    const tags = source.openDB({ name: 'tags', dupSort: true })
    await Promise.all([tags.put('a', 'x'), tags.put('a', 'y'), tags.put('b', 'z')])
    await source.close()
    const { dir, summary } = await imported('lmdb', path)
    expect(summary.assumed).toContain('The main database has versions, which are not imported.')
    await using db = await open(dir, { valueEncoding: 'msgpack' })
    expect(await db.iterator().all()).toEqual([['lake', { depth: 12 }]])
    expect(await db.space('versioned').get('river')).toEqual([{ km: 1 }, { km: 2 }])
    expect(await db.space('numbers').get('\0\0\0\0')).toBe('zero')
    expect(await db.space('tags').values({ prefix: 'a\0' }).all()).toEqual(['x', 'y'])
  })

  test('compression and shared structures are reported, and --compressed undoes the first', async () => {
    const path = scratch()
    const source = openLmdb({ path, compression: true, sharedStructuresKey: Symbol.for('structures') })
    await source.put('long', 'lake '.repeat(1000))
    await source.openDB({ name: 'named' }).put('long', 'river '.repeat(1000))
    await source.put('object', { depth: 12 })
    await source.close()
    expect((await imported('lmdb', path)).summary.assumed.join()).toMatch(/shared structures.*--compressed/)
    await using db = await open((await imported('lmdb', path, '--compressed')).dir, { valueEncoding: 'msgpack' })
    expect([await db.get('long'), await db.space('named').get('long')]).toEqual([
      'lake '.repeat(1000),
      'river '.repeat(1000)
    ])
  })

  test('a server gets the names of the databases as prefixes, while lmdb is open', async () => {
    const path = scratch()
    const source = openLmdb({ path, encoding: 'string' })
    await source.put('a', '1')
    await source.openDB({ name: 'lakes' }).put('Baikal', 'deep')
    await using server = await startServerProcess(['--port', '0', '--data-dir', scratch()])
    const flags = ['--port', `${server.port}`, '--db', '2']
    const { stderr } = await varve(['import', '--from', 'lmdb', path, ...flags])
    await source.close()
    expect(stderr).toContain("begin with 'lakes:'")
    const { stdout } = await run(['export', '-', ...flags])
    expect(stdout).toBe('{"key":"a","value":"1"}\n{"key":"lakes:Baikal","value":"deep"}\n')
  })

  test('a file that is cut off is reported', async () => {
    const path = await lmdbAt(join(scratch(), 'store'), true)
    truncateSync(path, 8192)
    const { code, stderr } = await varve(['import', '--from', 'lmdb', path, '--dry-run'])
    expect([code, stderr]).toEqual([1, expect.stringContaining('the end of its file is missing')])
  })

  test('is read although varve has a database in its directory', async () => {
    const path = await lmdbAt(scratch())
    cpSync(await closedDatabase(), path, { recursive: true })
    expect((await imported('lmdb', path)).summary.entries).toBe(1)
  })
})

test('the package comes from the project of the user', async () => {
  const cwd = scratch()
  mkdirSync(join(cwd, 'node_modules', 'lmdb'), { recursive: true })
  writeFileSync(join(cwd, 'node_modules', 'lmdb', 'index.js'), 'throw new Error("the one of the project")')
  const { code, stderr } = await varve(['import', '--from', 'lmdb', await lmdbAt(scratch()), '--dry-run'], { cwd })
  expect([code, stderr]).toEqual([1, expect.stringContaining('the one of the project')])
})

test('a missing package, a wrong store and a wrong target are named, and nothing is created', async () => {
  const [level, dir] = [await levelIn(scratch()), join(scratch(), 'new')]
  const cases: [string[], number, string][] = [
    [['level', await rocksIn(scratch()), '--dir', dir], 2, 'npm install rocksdb'],
    [['lmdb', level, '--dir', dir], 2, 'import it with --from level'],
    [['level', join(dir, 'missing'), '--dir', dir], 1, 'There is no database of LevelDB'],
    [['level', level, '--dir', level], 2, 'Use another directory']
  ]
  for (const [args, code, text] of cases) {
    expect(await run(['import', '--from', ...args])).toMatchObject({ code, stderr: expect.stringContaining(text) })
  }
  expect(existsSync(dir)).toBe(false)
})
