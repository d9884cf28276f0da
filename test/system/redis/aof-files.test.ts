// Tests `varve import` with append-only files that the tests write. aof.test.ts has those of real servers.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import type { Wire } from '../../../server/tooling/connection/wire.ts'
import { directoryOf, dumpOf, logOf, partsOf, rdbOf, records } from '../../server/cli/support/aof.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { type LocalServer, startServer } from '../../server/cli/support/local-server.ts'
import { scratch } from '../../support/directory.ts'
import { connectTo, contentOf } from './support/content.ts'

let server: LocalServer
let wire: Wire

beforeAll(async () => {
  server = await startServer()
  wire = await connectTo(server)
})
beforeEach(() => wire.call('FLUSHALL'))
afterEach(() => vi.unstubAllEnvs())
afterAll(async () => {
  await wire.close()
  await server[Symbol.asyncDispose]()
})

async function importing(path: string, ...flags: string[]) {
  const temporary = scratch()
  vi.stubEnv('TMPDIR', temporary)
  const ended = await run(['import', path, '--port', String(server.port), ...flags])
  vi.unstubAllEnvs()
  expect(readdirSync(temporary)).toEqual([])
  return ended
}

const fileOf = (content: Buffer | string, name = 'appendonly.aof'): string =>
  join(directoryOf({ [name]: content }), name)

async function values(): Promise<Record<string, unknown>> {
  const { keys } = await contentOf(server)
  return Object.fromEntries(
    Object.entries(keys).map(([key, { value, expiresAt }]) => [key, expiresAt < 0 ? value : [value, expiresAt]])
  )
}

const later = 4_000_000_000_000

test('commands act on the keys of the files, and never on those of the target', async () => {
  await wire.call('MSET', 'own', 'kept', 'n', 100, 'from', 'kept')
  const base = rdbOf(records.string('flushed', 'x'))
  const first = logOf('FLUSHALL', 'SELECT 2', 'INCR n', 'SET from x', 'RENAME from to')
  const second = logOf('#TS:1', 'SET swapped 1', 'DEL own', 'MULTI', 'SWAPDB 0 2', 'INCR n', 'EXEC', 'LPUSH n x')
  const { code, stderr } = await importing(directoryOf(partsOf(base, first, second)))
  expect(await values()).toEqual({ '0 own': 'kept', '0 from': 'kept', '0 n': '2', '0 to': 'x', '2 swapped': '1' })
  expect(stderr).toMatch(
    /Skipped commands that fail in Redis too: 1, the first is "LPUSH" in a.aof.2.incr.aof at offset 142/
  )
  expect(code).toBe(0)
})

test('nothing expires during the replay', async () => {
  const past = (key: string) => Buffer.concat([records.expiry(1), records.string(key, '5')])
  const base = rdbOf(past('base'), past('unused'), records.string('plain', 'x'))
  const tail = logOf(
    ...[
      'INCR base',
      'PERSIST base',
      'SET a 1 PXAT 1',
      'PERSIST a',
      'SET b 1 PXAT 1000',
      'INCR b',
      `PEXPIREAT b ${later}`
    ],
    ...['SET gone 1 PXAT 1000', 'INCR gone', 'SADD s x', 'PEXPIREAT s 0', 'SUNIONSTORE copy s'],
    ...[['RESTORE', 'r', '1000', dumpOf('v'), 'ABSTTL'], 'PERSIST r', 'SETEX relative 1000 x'],
    ...['XADD x 1-1 f v', 'XGROUP CREATE x g 0', 'XCLAIM x g c 0 1-1 TIME 1700000000000 RETRYCOUNT 3 FORCE JUSTID']
  )
  const startMs = Date.now()
  const { stderr } = await importing(fileOf(Buffer.concat([base, tail])))
  const { '0 relative': relative, '0 x': stream, ...others } = await values()
  expect(others).toEqual({
    '0 base': '6',
    '0 plain': 'x',
    '0 a': '1',
    '0 b': ['2', later],
    '0 copy': ['x'],
    '0 r': 'v'
  })
  expect((relative as number[])[1]).toBeGreaterThanOrEqual(startMs + 1_000_000)
  expect(stream).toMatchObject({ groups: [{ pending: [['1-1', 'c', 1_700_000_000_000, 3]] }] })
  expect(stderr).toContain('Skipped entries that had expired: 3')
})

test('scripts and patterns see keys of the base that they do not name', async () => {
  const base = rdbOf(records.string('n', '1'), records.string('w1', 'one'))
  const script = "return redis.call('INCRBY', 'n', ARGV[1])"
  const sha = String(await wire.call('SCRIPT', 'LOAD', script))
  await importing(
    directoryOf(partsOf(base, logOf(['SCRIPT', 'LOAD', script], `EVALSHA ${sha} 0 2`, ['EVAL', script, '0', '4'])))
  )
  await importing(
    directoryOf(partsOf(base, logOf('RPUSH l 1', 'SORT l GET w* STORE l', 'BLPOP none 0'))),
    '--prefix',
    'p:'
  )
  expect(await values()).toEqual({ '0 n': '7', '0 w1': 'one', '0 p:n': '1', '0 p:w1': 'one', '0 p:l': ['one'] })
})

test('only the last file may be cut off, and damage stops the import before it writes', async () => {
  const [whole, cut] = [logOf('SET a 1'), logOf('SET b 1', 'MULTI', 'SET c 1')]
  const refused = [
    [
      partsOf(whole, cut, whole),
      'a.aof.1.incr.aof ends within the transaction at offset 27, and it is not the last file'
    ],
    [partsOf(whole, Buffer.concat([whole, Buffer.from('x'), whole])), 'a.aof.1.incr.aof is damaged at offset 27'],
    [partsOf(rdbOf(records.string('a', 'b')).subarray(0, 12), whole), 'a.aof.1.base.rdb is truncated'],
    [
      { ...partsOf(whole), 'a.aof.manifest': 'file gone seq 1 type b\n' },
      'gone is missing, although the manifest names it'
    ],
    [{ 'a.aof.1.incr.aof': whole }, 'but not their manifest'],
    [{ 'a.aof': logOf('SET a 1', 'MIGRATE 127.0.0.1 1 a 0 1') }, 'a.aof, offset 27: MIGRATE cannot be replayed']
  ] as const
  for (const [files, message] of refused) {
    const { code, stderr } = await importing(directoryOf(files), '--skip-unsupported')
    expect([code, stderr]).toEqual([1, expect.stringContaining(message)])
  }
  expect(await values()).toEqual({})
  const { stderr } = await importing(directoryOf(partsOf(whole, cut)))
  expect(stderr).toContain(
    'a.aof.1.incr.aof ends within the transaction at offset 27. Its 42 bytes from there on are left out'
  )
  expect(await values()).toEqual({ '0 a': '1', '0 b': '1' })
})

test('a key that varve cannot hold stops the import, or is left out with all that comes from it', async () => {
  const long = 'k'.repeat(70_000)
  const base = rdbOf(records.module('used'), records.module('deleted'), records.string('fine', '1'))
  const log = logOf(
    ...['HSET h a 1', 'HFUTURE h a', 'HSET h b 2', 'RENAME h renamed', 'SET h new'],
    ...['RESTORE z 0 nonsense', 'ZADD z 1 a', 'ZUNIONSTORE union 1 z', 'JSON.NUMPOWBY json $ 1', 'SET json replaced'],
    ...['RPUSH l 1', 'SORT l GET unio* STORE sorted', 'DEL l'],
    ...['RPUSH used x', 'DEL deleted', `MSET ${long} 1 short 2`]
  )
  const directory = directoryOf(partsOf(base, log))
  const { code, stderr } = await importing(directory)
  expect(stderr).toContain(
    '"renamed" (a.aof.1.incr.aof, offset 35): HFUTURE cannot be replayed: varve does not have it'
  )
  expect(stderr).toMatch(/"union" \(a.aof.1.incr.aof, offset \d+\) and 1 more: RESTORE cannot be replayed/)
  expect(stderr).toMatch(/"used" \(a.aof.1.base.rdb, offset 9\): /)
  expect(stderr).toMatch(/"k+…" \(.*\): MSET cannot be replayed: a key has at most 65535 bytes/)
  expect(stderr).toMatch(/Nothing was written. BGREWRITEAOF .* redis:\/\/.* --skip-unsupported/)
  expect([code, await values()]).toEqual([1, {}])
  const { skipped } = JSON.parse((await importing(directory, '--skip-unsupported', '--json')).stdout)
  expect(skipped.map(({ count }: { count: number }) => count).sort()).toEqual([1, 1, 1, 1, 2])
  expect(await values()).toEqual({ '0 fine': '1', '0 h': 'new', '0 json': 'replaced', '0 short': '2' })
})

test('--source-db chooses a database, also one that varve lacks', async () => {
  const base = rdbOf(records.database(15), records.string('n', '15'), records.database(20), records.string('n', '20'))
  const directory = directoryOf(
    partsOf(base, logOf('SET m 0', 'MOVE m 20', 'SELECT 15', 'INCR n', 'SELECT 20', 'INCR n'))
  )
  expect((await importing(directory)).stderr).toMatch(/varve has no database 20.* --source-db 20 --db <number>/)
  await importing(directory, '--source-db', '20', '--db', '3')
  expect(await values()).toEqual({ '3 m': '0', '3 n': '21' })
  const two = await importing(fileOf(logOf('SET a 1', 'SELECT 1', 'SET a 2')), '--db', '3')
  expect(two.stderr).toContain('has keys in the databases 0, 1')
})

test('a data directory is read as Redis would, and the report says which file', async () => {
  const dump = { 'dump.rdb': rdbOf(records.string('from', 'rdb')) }
  const single = { ...dump, 'appendonly.aof': logOf('SET from aof'), 'temp-rewriteaof-1.aof': 'x' }
  const parts = Object.entries(partsOf(rdbOf(records.string('from', 'parts')), logOf()))
  const all = { ...single, ...Object.fromEntries(parts.map(([name, content]) => [`appendonlydir/${name}`, content])) }
  for (const [files, value, message] of [
    [dump, 'rdb', /dump.rdb is imported, because/],
    [single, 'aof', /appendonly.aof is imported, as Redis would .*\nThese are not read: dump.rdb\./],
    [all, 'parts', /appendonlydir.a.aof.manifest is imported.*\nThese are not read: appendonly.aof, dump.rdb\./]
  ] as const) {
    expect((await importing(directoryOf(files))).stderr).toMatch(message)
    expect(await values()).toEqual({ '0 from': value })
  }
  const part = await importing(join(directoryOf(all), 'appendonlydir', 'a.aof.1.base.rdb'))
  expect(part.stderr).toContain('is only a part of the data')
  expect((await importing(directoryOf({ 'a.aof': '', 'b.aof': '' }))).stderr).toContain('a.aof and b.aof: name the one')
  expect((await importing(directoryOf({ x: '' }))).stderr).toContain('is a directory without files of Redis')
})

test('a place for the scratch database is asked for', async () => {
  const file = fileOf(logOf('SET a 1'))
  vi.stubEnv('TMPDIR', join(scratch(), 'missing'))
  const { code, stderr } = await run(['import', file, '--dry-run'])
  expect([code, stderr]).toEqual([1, expect.stringMatching(/cannot be replayed in .*missing: .* TMPDIR names/)])
})

test('plain lines, a file .aof that Redis has not named, and --format redis are sent as commands', async () => {
  await importing(fileOf('INCR n\n'))
  await importing(fileOf(logOf('INCR n')), '--format', 'redis')
  await importing(fileOf(logOf('INCR n'), 'changes.aof'))
  expect(await values()).toEqual({ '0 n': '3' })
})
