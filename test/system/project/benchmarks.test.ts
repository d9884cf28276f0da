// Every benchmark runs to its end in a tiny form (`--trial`). No figure is judged.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { pageFiles, resultFile, withFigures } from '../../../bench/figures/manual/pages.mjs'
import { sections } from '../../../bench/figures/manual/sections.mjs'
import { programNames } from '../../../bench/gates/regressions/measure.mjs'
import { compileProbe, Probe } from '../../../bench/gates/regressions/probe.mjs'
import type { Comparison } from '../../../bench/gates/regressions/verdict.mjs'
import { engines as rivals } from '../../../bench/support/engines.mjs'
import { suites } from '../../../bench/support/request.mjs'
import { campaign } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { blocksOf } from '../../support/pages.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { root, runNode } from '../../support/varve.ts'
import { pathsUnder, sh, textOf } from './support/shell.ts'

const directory = temporaryDirectory()
const at = (name: string): string => join(directory.path, name)

/** Returns the results of `--out`, and the output. */
async function trial(...args: string[]): Promise<{ readonly bench: string; readonly stdout: string }> {
  const out = at(`${args[0] ?? 'workloads'}.json`)
  const { code, stdout, stderr } = await runNode(['bench/run.mjs', ...args, '--trial', `--out=${out}`])
  expect(code, stderr).toBe(0)
  expect(stdout).toContain('This was a trial')
  return { ...JSON.parse(readFileSync(out, 'utf8')), stdout }
}

const withOwnTest = [
  'workloads',
  'micro',
  'gaps',
  'turns',
  'capacity',
  'beyond_memory',
  'large_server',
  'compare',
  'regressions',
  'manual',
  'picture',
  'server',
  'cluster',
  'queues',
  'counts'
]
const isLinux = process.platform === 'linux'
/** The short form leaves out clusters and servers whose set-up other cases share, and does not link C++. */
const isWhole = campaign('benchmarks, each in all its parts', { short: false, long: true })

for (const [suite, { names }] of Object.entries(suites).filter(([suite]) => !withOwnTest.includes(suite))) {
  const runsHere = isLinux || !['churn', 'cores', 'descriptors', 'long_copy', 'steady_writes'].includes(suite)
  test.runIf(skipUnless('benchmarks of Linux', runsHere, 'they read /proc'))(suite, async () => {
    for (const name of isWhole ? names : names.slice(0, 1)) expect(await trial(name)).toMatchObject({ bench: suite })
  })
}

describe.runIf(skipUnless('benchmarks of Linux', isLinux, 'they read /proc'))('with a limit of memory', () => {
  test('capacity', async () => {
    const refused = await runNode(['bench/run.mjs', 'capacity', '--percent=0'])
    expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('--percent takes') })
    const output = await trial('capacity', '--json', ...(isWhole ? [] : ['--only=5kb']))
    const { stdout, ...saved } = output
    expect(JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '')).toEqual(saved)
    const { results = [] } = output as { results?: Record<string, unknown>[] }
    expect(results).toHaveLength(isWhole ? 3 : 1)
    for (const row of results) {
      for (const figure of ['files', 'peakMiB']) expect(row[figure], figure).toBeGreaterThan(0)
    }
  })

  test('beyond_memory', async () => {
    const output = await trial('beyond_memory', ...(isWhole ? [] : ['--only=varve,lmdb']))
    const { results = [] } = output as { results?: Record<string, unknown>[] }
    expect(results).toHaveLength(output.stdout.includes('runs without limits') ? 10 : 17)
    for (const row of results) expect(row['ratio'], String(row['name'])).toBeTypeOf('number')
  })

  test('beyond_memory goes on after another store has failed', async () => {
    const [file, out] = [at('broken.mjs'), at('broken.json')]
    const usual = pathToFileURL(join(root, 'bench/support/engines.mjs'))
    writeFileSync(
      file,
      `import { engines as usual } from '${usual}'
      const broken = async (...args) => ({ ...(await usual.lmdb(...args)), get: async () => undefined })
      export const engines = { broken, lmdb: usual.lmdb }`
    )
    const flags = [`--engine=${file}:broken,lmdb`, '--only=broken,lmdb,gets.c1', '--trial', `--out=${out}`]
    expect(await runNode(['bench/run.mjs', 'beyond_memory', ...flags])).toMatchObject({ code: 1 })
    const { isPartial, failures, runs } = JSON.parse(readFileSync(out, 'utf8'))
    expect(isPartial).toBeUndefined()
    expect(failures).toMatchObject([{ store: 'broken' }])
    expect(runs.slice(0, 3)).toMatchObject([
      { store: 'broken', name: 'load' },
      { store: 'lmdb', name: 'load' },
      { store: 'lmdb', name: 'gets.c1' }
    ])
  })
})

describe.runIf(skipUnless('benchmarks of Linux', isLinux, 'they read /proc'))('regressions', () => {
  const regressions = (...args: string[]) => runNode(['bench/run.mjs', 'regressions', '--trial', ...args])

  test('every program has its figures', async () => {
    const { results = [] } = (await trial('regressions')) as { results?: Comparison[] }
    expect(results.map(({ program, failure }) => failure ?? program)).toEqual(programNames)
    for (const { program, runs } of results) {
      expect(runs.checkout[0]?.failed, program).toBe(0)
      for (const figure of ['readMB', 'syncs', 'peakMiB', 'cpuMs', 'totalMs', 'closeMs'] as const)
        expect(runs.checkout[0]?.[figure], `${figure} of ${program}`).toBeGreaterThan(0)
    }
  })

  test('a slow load counts the work of its reads on both sides', async () => {
    const { code, stdout, stderr } = await regressions('--only=purge')
    expect(code, stderr).toBe(0)
    expect(stdout).toMatch(/purge, baseline .* [1-9]\d{3} .*\n.*purge, checkout .* [1-9]\d{3} /)
    expect(stdout).toMatch(/^met +purge: tables written/m)
  })

  test('the probe counts each synced write once, also on a slow disk', () => {
    const probe = new Probe(compileProbe(directory.path), directory.path)
    const syncsOf = (puts: number, syncMs: number): number => {
      const program = `const { open } = await import('${pathToFileURL(join(root, 'dist/lib/index.js'))}')
        const db = await open(process.argv[1], { durability: 'sync' })
        for (let i = 0; i < ${puts}; i++) await db.put('key', 'value')
        await db.close()`
      probe.reset()
      probe.slowDown({ syncMs })
      const [command = '', ...args] = [...probe.prefix, process.execPath, '--input-type=module', '-e', program]
      execFileSync(command, [...args, at(`synced-${syncMs}`)])
      return probe.usage().syncs
    }
    // Opening and closing add some syncs.
    for (const syncMs of [0, 1]) expect(Math.floor(syncsOf(200, syncMs) / 100)).toBe(2)
  })

  test('the probe finds the longest turn and the syncs of the event loop, only while it watches', () => {
    const probe = new Probe(compileProbe(directory.path), directory.path)
    const program = `const usedMs = () => (process.threadCpuUsage().user + process.threadCpuUsage().system) / 1000
      const file = fs.openSync(process.argv[1], 'w')
      setTimeout(() => setImmediate(() => {
        for (const endMs = usedMs() + 100; usedMs() < endMs; );
        fs.fsyncSync(file)
        fs.fsync(file, () => {})
      }), 1)`
    const usageOf = (isWatched: boolean) => {
      probe.reset()
      probe.watchTurns(isWatched)
      const [command = '', ...args] = [...probe.prefix, process.execPath, '-e', program]
      execFileSync(command, [...args, at('synced')])
      return probe.usage()
    }
    expect(usageOf(false)).toMatchObject({ syncs: 2, loopSyncs: 0, turnMs: 0 })
    expect(usageOf(true)).toMatchObject({ syncs: 2, loopSyncs: 1, turnMs: expect.toSatisfy((ms) => ms > 80) })
  })

  test('it reports the programs that fail on the chosen build, and goes on', async () => {
    mkdirSync(at('broken/dist/lib'), { recursive: true })
    writeFileSync(at('broken/dist/lib/index.js'), 'throw new Error("This build is broken.")')
    writeFileSync(at('broken/package.json'), '{ "version": "1.0.0" }')
    const { stdout, stderr } = await regressions(`--checkout=${at('broken')}`, '--only=cache,sessions')
    expect(stderr).toMatch(/^cache has failed on the checkout.*This build is broken.*^sessions has failed/ms)
    expect(stdout).toMatch(/^MISSED programs that failed +2,/m)
  })

  test('it refuses an unknown program or build', async () => {
    expect(await regressions('--only=shop')).toMatchObject({ code: 2, stderr: expect.stringContaining('takes web, ') })
    expect(await regressions('--baseline=0.0')).toMatchObject({ code: 2, stderr: expect.stringMatching(/^0.0 is no /) })
  })
})

test('cluster measures, or says which programs it lacks', async () => {
  const canMeasure = ['etcd', 'h2load', 'redis-benchmark'].every(hasCommand)
  expect((await trial('cluster')).stdout).toContain(canMeasure ? 'writes, ratio to etcd' : 'is not installed')
})

test('workloads: those of the default, and every name', async () => {
  const { stdout } = await trial()
  const [, ...named] = (await trial(...suites.workloads.names)).stdout.match(/^│ \S+/gm) ?? []
  expect(new Set(stdout.match(/^│ \S+/gm)?.slice(1))).toEqual(new Set(named))
  expect(named.length).toBeGreaterThanOrEqual(12)
})

test('micro: every file of bench/profiling/micro', async () => {
  const { stdout } = await trial(...suites.micro.names)
  for (const path of pathsUnder('bench/profiling/micro', /\.mjs$/))
    expect(stdout).toContain(`${/(\w+)\.mjs/.exec(path)?.[1]}: `)
})

test('gaps, and a picture of its results', async () => {
  await trial('gaps')
  const args = ['bench/run.mjs', 'picture', at('gaps.json'), `--out=${at('peers.svg')}`]
  expect(await runNode(args)).toMatchObject({ code: 0, stderr: '' })
  expect(readFileSync(at('peers.svg'), 'utf8')).toContain('<svg')
})

test('compare, with varve as the other store', async () => {
  const stores = JSON.stringify(pathToFileURL(join(root, 'bench/support/stores.mjs')).href)
  const engines = `import { openStore } from ${stores}\nexport const engines = { twin: (path) => openStore({}, path) }`
  writeFileSync(at('engines.mjs'), engines)
  const results = await trial('compare', 'sizes', `--engine=${at('engines.mjs')}:twin`, '--rounds=1', '--only=get.c1')
  expect(results).toMatchObject({ failed: [], results: [{ name: 'get.c1', best: 'twin' }] })
})

test('compare, beside a busy process', async () => {
  const results = await trial('compare', 'sizes', '--busy', '--rounds=1', '--only=get.c1')
  expect(results).toMatchObject({ busyProcesses: 1, failed: [], results: [{ name: 'get.c1' }] })
})

// These runs are no trials, so the long form installs the rivals that are no development packages.
test.each(isWhole ? Object.keys(rivals) : ['classic-level', 'lmdb'])('sizes on %s', async (name) => {
  const args = ['bench/run.mjs', 'sizes', `--engine=bench/support/engines.mjs:${name}`, '--entries=1000']
  for (const bytes of [100, 16_000]) {
    const { code, stdout, stderr } = await runNode([...args, '--seconds=0.01', `--value-bytes=${bytes}`])
    expect(code, stderr).toBe(0)
    expect(stdout).not.toContain('has failed')
    expect(stdout).toMatch(/^ycsbA\.c16 +[1-9]/m)
  }
})

test('manual measures or skips each section, and a trial leaves the stored figures alone', async () => {
  const stored = textOf(resultFile)
  const chosen = isWhole ? Object.keys(sections) : ['writes', 'reads']
  const output = await trial('manual', `--only=${chosen}`)
  const { sections: measured = {} } = output as { sections?: object }
  for (const name of isWhole ? ['writes', 'reads', 'start'] : ['reads']) expect(measured).toHaveProperty(name)
  for (const name of chosen) expect(name in measured, name).toBe(!output.stdout.includes(`section ${name} is skipped`))
  for (const page of pageFiles) {
    expect(withFigures(textOf(page), { ...JSON.parse(stored).sections, ...measured })).not.toMatch(/NaN|undefined/)
  }
  expect(textOf(resultFile)).toBe(stored)
})

test('turns', async () => {
  expect((await trial('turns', ...(isWhole ? [] : ['--only=shared,waiters']))).stdout).toContain('processorMs')
})

const hasRedis = hasCommand('redis-server') && hasCommand('redis-benchmark')
test.runIf(skipUnless('redis-server', hasRedis, 'needs redis-server and redis-tools'))('server', async () => {
  expect(await trial('server', ...(isWhole ? [] : ['--only=million']))).toMatchObject({ bench: 'server' })
})

test.runIf(skipUnless('redis-server', hasRedis && isLinux, 'needs Linux and redis-tools'))('large_server', async () => {
  const { results = [] } = (await trial('large_server')) as { results?: { varve: number }[] }
  expect(results).toHaveLength(9)
  for (const { varve } of results) expect(varve).toBeGreaterThan(0)
})

test.runIf(skipUnless('redis-server', hasRedis, 'needs redis-server and redis-tools'))('queues', async () => {
  expect(await trial('queues', ...(isWhole ? [] : ['--only=connection']))).toMatchObject({ bench: 'queues' })
})

test.runIf(skipUnless('benchmarks of Linux', isLinux, 'they read /proc'))('counts', async () => {
  const output = await trial('counts', '--profile', ...(isWhole ? [] : ['--only=hset,bullmq']))
  const { results = [] } = output as { results?: Record<string, unknown>[] }
  expect(results).toHaveLength(isWhole ? 22 : 4)
  for (const row of results) {
    for (const column of ['calls', 'files', 'heapBytes']) expect(row[column], column).toBeGreaterThan(0)
  }
  expect(output.stdout).toMatch(/ lib\/\S+\.ts$/m)
})

test('every file in bench/ belongs to a suite', () => {
  const files = Object.values(suites).map(({ file }) => file.replace('.', 'bench'))
  expect(pathsUnder('bench', /^bench\/((figures|gates|profiling)\/)?[^/]+\.mjs$/)).toEqual(
    [...files, 'bench/run.mjs'].sort()
  )
})

describe('bench/native', () => {
  test.each(pathsUnder('bench/native', /\.mjs$/))('%s', async (path) => {
    expect(await runNode([path, '0'])).toEqual({ code: 0, stdout: expect.stringMatching(/\d ns\n$/), stderr: '' })
  })

  const blocks = blocksOf({ path: 'bench/README.md', text: textOf('bench/README.md') }, 'sh')
  const documented = blocks.find((block) => block.startsWith('g++ '))?.replace('\\\n', '') ?? ''

  describe.runIf(skipUnless('g++', hasCommand('g++'), 'needs g++'))('with the command of bench/README.md', () => {
    test.each(pathsUnder('bench/native', /\.cc$/))('%s', async (path) => {
      const [compiler = '', rest = ''] = documented.split('bench/native/filter_bench.cc')
      const more = isWhole
        ? `${rest.replaceAll('build/filter_bench', at('bench')).trim()} ${directory.path}`
        : '-fsyntax-only'
      const { code, stderr } = await sh(`${compiler}${path} ${more}`)
      expect(code, stderr).toBe(0)
      expect(existsSync(at('bench'))).toBe(isWhole)
    })
  })
})
