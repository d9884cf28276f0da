// Tests `varve doctor` and `varve compact`, which work on a machine and a data directory without a server.
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { nodeVersionMin } from '../../../scripts/support/node-version.mjs'
import type { Finding } from '../../../server/cli/doctor/finding.ts'
import { fileSystemType, nodeFinding } from '../../../server/cli/doctor/machine.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { needsProc, skipUnless } from '../../support/skip.ts'
import { run as varve } from './support/in-process.ts'

const directory = temporaryDirectory()
const data = join(directory.path, 'data')

beforeAll(async () => {
  const db = await open(data)
  for (let table = 0; table < 3; table++) {
    for (let i = 0; i < 200; i++) void db.put(`key ${i}`, `${table} `.repeat(50))
    await db.flush()
  }
  await db.close()
})

const doctor = async (dir: string) => {
  const { code, stdout } = await varve(['doctor', dir, '--json'])
  const { ok, findings } = JSON.parse(stdout) as { ok: boolean; findings: Finding[] }
  return { code, ok, findings, of: (name: string) => findings.find((finding) => finding.name === name) }
}

describe('doctor', () => {
  test.each(['26.0.0', '26.9.0', '26.15.0'])('reports the fault in JSON.parse of Node.js %s', (node) => {
    const text = expect.stringMatching(`JSON.parse .*CVE-2026-143945.* ${nodeVersionMin} or later`)
    expect(nodeFinding({ node })).toEqual({ name: 'node', state: 'bad', text })
  })

  test.each([
    { node: nodeVersionMin },
    { node: '26.100.0' },
    { node: '27.0.0' },
    { node: '26.3.0', bun: '1' },
    { node: '26.3.0', deno: '2' }
  ])('accepts %o', (versions) => expect(nodeFinding(versions).state).toBe('ok'))

  test('reports no problem for a healthy machine and database', async () => {
    const { code, ok, findings, of } = await doctor(data)
    expect([code, ok]).toEqual([0, true])
    const names = ['node', 'addon', 'descriptors', 'clock', 'space', 'file system', 'sync', 'database']
    expect(findings.map(({ name }) => name)).toEqual([...names, 'manifest', 'tables', 'log'])
    expect(of('addon')?.text).toMatch(/, contract \d+, crc32c by /)
    if (skipUnless(...needsProc)) expect(of('addon')?.text).toContain('.node, contract')
    expect(of('sync')?.text).toMatch(/in [\d.]+ ms \(median of 20\)/)
    expect(of('database')?.text).toMatch(/^no process has it open; .* of tables, sequence 600$/)
    expect(of('tables')?.text).toMatch(/^[1-9] tables?, well/)
    expect(readdirSync(data).filter((name) => name.includes('doctor'))).toEqual([])
  })

  test('plain output has one line per check', async () => {
    const { stdout } = await varve(['doctor', data])
    expect(stdout).toMatch(/^ok {4}node {10}v\d+/)
    expect(stdout.split('\n')).toHaveLength(12)
  })

  test('checks the disk of a directory that does not exist yet', async () => {
    const { code, of } = await doctor(join(directory.path, 'not', 'yet'))
    expect([code, of('space')?.state === undefined, of('database')]).toEqual([0, false, undefined])
  })

  test('reports a database that is in use', async () => {
    const db = await open(data)
    const { ok, of } = await doctor(data)
    await db.close()
    expect([ok, of('database')?.text]).toEqual([true, expect.stringMatching(/^in use: /)])
  })

  test('reports a damaged table', async () => {
    const copy = join(directory.path, 'damaged')
    await varve(['checkpoint', data, copy])
    const table = readdirSync(copy).find((name) => name.endsWith('.sst')) ?? ''
    const bytes = readFileSync(join(copy, table))
    bytes.fill(0, bytes.length - 64)
    rmSync(join(copy, table))
    writeFileSync(join(copy, table), bytes)
    const { code, of } = await doctor(copy)
    expect([code, of('tables')?.state, of('what to do')?.state]).toEqual([1, 'bad', 'warning'])
  })

  test('finds the file system of a path', () => {
    const mounts = 'a / ext4 rw 0 0\nb /mnt nfs4 rw 0 0\nc /mnt/disk xfs rw 0 0\nd /mnt/disk btrfs rw 0 0\n'
    const types = ['/', '/home', '/mnt', '/mnt/x', '/mntx', '/mnt/disk/y'].map((path) => fileSystemType(path, mounts))
    expect(types).toEqual(['ext4', 'ext4', 'nfs4', 'nfs4', 'ext4', 'btrfs'])
    expect(fileSystemType('/x', '')).toBeUndefined()
  })
})

describe('compact', () => {
  test('merges everything into one table', async () => {
    const { code, stdout } = await varve(['compact', data, '--json'])
    const { tablesBefore, tables, bytesBefore, bytes } = JSON.parse(stdout)
    expect(code).toBe(0)
    expect(tables).toBe(1)
    expect(tablesBefore).toBeGreaterThanOrEqual(1)
    expect(bytes).toBeLessThanOrEqual(bytesBefore)
    const table = readdirSync(data).filter((name) => name.endsWith('.sst'))
    expect(table.map((name) => statSync(join(data, name)).size)).toEqual([bytes])
    expect((await varve(['compact', data])).stdout).toMatch(/^1 table, \d+ bytes → 1 table, \d+ bytes\n$/)
  })

  test('takes the compression from the flag, the environment or the configuration file, in this order', async () => {
    const file = join(directory.path, 'varve.yaml')
    writeFileSync(file, 'storage: { compression: none }')
    const bytesWith = async (flags: string[], env = {}): Promise<number> =>
      JSON.parse((await varve(['compact', data, '--json', ...flags], { env })).stdout).bytes
    const zstd = { VARVE_STORAGE_COMPRESSION: 'zstd' }
    const lz4 = await bytesWith([])
    expect(await bytesWith(['-f', file])).toBeGreaterThan(2 * lz4)
    expect(await bytesWith(['-f', file], zstd)).toBeLessThan(lz4)
    expect(await bytesWith(['-f', file, '--compression', 'lz4'], zstd)).toBe(lz4)
  })

  test('is not stopped by other variables of a server', async () => {
    expect((await varve(['compact', data], { env: { VARVE_STORAGE_LOG_EXPIRIES: 'true' } })).code).toBe(0)
  })

  test.each([
    [['--compression', 'zip'], {}],
    [[], { VARVE_STORAGE_COMPRESSION: 'zip' }]
  ])('refuses an unknown compression (%j, %j)', async (flags, env) => {
    const { code, stderr } = await varve(['compact', data, ...flags], { env })
    expect([code, stderr]).toEqual([2, expect.stringContaining('zstd')])
  })

  test('refuses a directory without a database', async () => {
    const { code, stderr } = await varve(['compact', join(directory.path, 'nothing')])
    expect([code, stderr]).toEqual([1, expect.stringContaining('There is no database')])
  })
})
