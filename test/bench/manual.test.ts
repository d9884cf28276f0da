// The figures in the manual are those of the stored result of `npm run bench -- manual`.
import { readFileSync } from 'node:fs'
import { afterEach, expect, test, vi } from 'vitest'
import { machinesOf, pageFiles, resultFile, withFigures } from '../../bench/figures/manual/pages.mjs'
import { sections } from '../../bench/figures/manual/sections.mjs'
import { sharing } from '../../bench/support/engines.mjs'

const textOf = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
const stored = JSON.parse(textOf(resultFile)).sections
const blockOf = (name: string, changed: object): string =>
  withFigures(`<!-- figures: ${name} -->\n<!-- end of figures -->\n`, { ...stored, ...changed })

afterEach(() => {
  vi.unstubAllEnvs()
})

test.each(pageFiles)('%s has the stored figures, as `npm run bench -- manual --only=pages` writes them', (path) => {
  const page = textOf(path)
  expect(page).toBe(withFigures(page, stored))
  expect(page).not.toMatch(/NaN|\| undefined/)
  expect(page.replace(/<!-- figures: .*?<!-- end of figures -->/gs, '').length).toBeLessThan(page.length)
})

test('the page on performance has no table that is written by hand', () => {
  expect(withFigures('<!-- figures: failover -->\n| a |\n<!-- end of figures -->', stored)).not.toContain('| a |')
  const page = textOf('docs/internals/performance.md')
  expect(page.replace(/<!-- figures: .*?<!-- end of figures -->/gs, '')).not.toMatch(/^\|/m)
})

test('every section is stored with its commit, and those of one kind are from one machine', () => {
  expect(Object.keys(stored).sort()).toEqual(Object.keys(sections).sort())
  for (const name of Object.keys(stored)) expect(stored[name].commit).toMatch(/^[0-9a-f]{40}/)
  expect(machinesOf(stored).usual).toHaveLength(1)
  expect(machinesOf(stored).long).toHaveLength(1)
})

test('the page names the machine of the long benchmarks, if it is another one', () => {
  const capacity_1kb = { ...stored.space, memoryMiB: 256, machine: { ...stored.space.machine, cpu: 'Z80' } }
  expect(blockOf('setup', { capacity_1kb })).toMatch(/^- Machine of the long benchmarks: .*Z80/m)
})

test('the README shows the lowest and the highest ratio of each group of workloads', () => {
  const rates = { 'set.p1': 300, 'get.p1': 200, 'hset.p16': 150, 'zadd.p16': 25 }
  const rows = Object.entries(rates).map(([name, varve]) => ({ name, varve, rival: 'Redis', other: 100 }))
  const large_server = { rows: [{ name: 'GET', varve: 90, rival: 'Kvrocks', other: 100 }] }
  expect(
    blockOf('summary', { server: { ...stored.server, rows }, queue: { rows: [] }, large_server }).match(
      /^\| server: .*/gm
    )
  ).toEqual([
    '| server: GET and SET | Redis | 2.00 to 3.00 |',
    '| server: counters, collections, scripts, BullMQ | Redis | **0.25** to 1.50 |',
    '| server: more data than memory | Kvrocks | **0.90** |'
  ])
})

test('with more data than memory, the README covers both disks', () => {
  const costs = { cpuUs: 30, readBytes: 4096, rival: 'lmdb', other: 100, otherCpuUs: 20, otherReadBytes: 8192 }
  const rows = ['local', 'gp3'].flatMap((disk) =>
    Object.entries({ 'gets.c64': 200, getMany: 300, scans: disk === 'gp3' ? 40 : 50 }).map(([name, varve]) => ({
      name,
      disk,
      varve,
      ...costs
    }))
  )
  const changed = { beyond_memory: { entries: 4000, valueBytes: 1000, memoryMiB: 512, rows } }
  expect(blockOf('summary', changed)).toContain('| library: more data than memory | lmdb | **0.40** to 3.00 |')
  expect(blockOf('beyond_memory', changed)).toContain('| 200 | 30 µs, 4.1 KB | lmdb | 100 | 20 µs, 8.19 KB | 2.00 |')
  const failed = { beyond_memory: { ...changed.beyond_memory, failures: [{ store: 'lmdb', message: 'It ended.' }] } }
  expect(blockOf('beyond_memory', failed)).toContain('lmdb is missing from the later rows. It ended.')
})

test('the README has the bytes written beside those of RocksDB', () => {
  const steady_writes = {
    valueBytes: 1000,
    stores: [
      { written: 4.04, afterwards: 1 },
      { written: 7.26, afterwards: 0 }
    ]
  }
  expect(blockOf('summary', { steady_writes })).toContain(
    'writes 4.0 bytes to the disk for each byte put, and RocksDB 7.3.'
  )
})

test('figures of a trial are marked as placeholders', () => {
  expect(blockOf('summary', { space: { ...stored.space, isTrial: true } })).toContain('placeholders')
})

test('a missing rival is named with the way to install it', () => {
  vi.stubEnv('VARVE_BENCH_TRIAL', '1')
  vi.stubEnv('PATH', '')
  expect(sections.reads.needs()).toEqual([{ name: 'lmdb', version: expect.stringMatching(/^\d/) }])
  expect(sections.cluster.needs()).toContainEqual({ name: 'h2load', remedy: expect.stringContaining('nghttp2-client') })
})

test('a synced put of a rival waits for a sync that begins after it, and waiting puts share one', async () => {
  const syncs: (() => void)[] = []
  const synced = sharing(() => new Promise<void>((resolve) => syncs.push(resolve)))
  const first = synced()
  await expect.poll(() => syncs.length).toBe(1)
  const ended = vi.fn()
  const later = [synced().then(ended), synced().then(ended)]
  syncs[0]?.()
  await first
  await expect.poll(() => syncs.length).toBe(2)
  expect(ended).not.toHaveBeenCalled()
  syncs[1]?.()
  await Promise.all(later)
  expect(syncs).toHaveLength(2)
})
