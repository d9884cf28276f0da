import { availableParallelism } from 'node:os'
import { dirname, relative, resolve } from 'node:path'
import { defineConfig, type Plugin, type UserWorkspaceConfig } from 'vitest/config'
import { isLong, runsTagged, runsUntagged } from './test/support/campaign.ts'
import { SlowFilesFirst } from './test/support/sequencer.ts'
import { filesOutside } from './test/tiers.mjs'

type TestProjectOptions = NonNullable<UserWorkspaceConfig['test']>

const root = import.meta.dirname
/** A test that takes this long hangs. No machine is slow enough to reach it. */
const hangMs = isLong ? 3 * 3_600_000 : 900_000
const usesSources = Boolean(process.env['VARVE_SOURCES'])

/**
 * Tests import the sources, for their types, and receive the modules of dist/. So they test what ships, and Node.js
 * runs it without vitest's transformation. With VARVE_SOURCES=1, as for coverage, they receive the sources.
 */
const builtModules: Plugin = {
  name: 'built modules',
  enforce: 'pre',
  resolveId(specifier, importer) {
    if (usesSources || importer === undefined || !specifier.startsWith('.')) return undefined
    const path = relative(root, resolve(dirname(importer), specifier))
    if (!/^(lib|server)[\\/].*\.ts$/.test(path)) return undefined
    return resolve(root, 'dist', path.replace(/\.ts$/, '.js')).replaceAll('\\', '/')
  }
}

const isolated = [
  // Iterators that earlier files have left open would count.
  'test/lib/engine/read/many-iterators.test.ts',
  // These tests allocate gigabytes, collect garbage, and end their process if they find a fault.
  'test/native-binding/**/*.test.ts',
  // Their fake timers would also catch those that earlier files of the process still set.
  'test/server/http/rest/{crowds,shards,timers}.test.ts'
]
const system = 'test/system/**/*.test.ts'
const long = 'test/long/**/*.test.ts'
const tidy = 'test/tidy.test.ts'
const timing = 'test/support/processor-time.ts'
const setup = 'test/support/setup.ts'
/**
 * Most tests are too short to repay V8's work on other threads. The tests allocate many buffers, for which V8 would mark
 * the whole heap every few seconds. The system tests run with its defaults.
 */
const shortRunFlags = [
  '--no-flush-bytecode',
  '--single-threaded-gc',
  '--min-semi-space-size=16',
  '--initial-old-space-size=512',
  '--no-incremental-marking',
  '--external-memory-accounted-in-global-limit'
]
// Only the long forms gain from the second optimizing compiler.
if (!isLong) shortRunFlags.push('--no-turbofan')
const tier = process.env['VARVE_TIER']
const outsideTier = filesOutside(tier)
const project = (name: string, include: string[], { exclude = [], ...options }: TestProjectOptions = {}) => ({
  test: { name, include, exclude: [...exclude, ...outsideTier], setupFiles: [timing, setup], ...options }
})

export default defineConfig({
  plugins: [builtModules],
  test: {
    projects: [
      project('isolated', isolated),
      project('shared', ['test/**/*.test.ts'], {
        exclude: [...isolated, system, long, tidy],
        isolate: false,
        execArgv: shortRunFlags,
        setupFiles: [timing, 'test/support/shared-setup.ts', setup]
      }),
      project('system', [system]),
      project('long', [long]),
      project('tidy', [tidy])
    ],
    tags: [{ name: 'long', description: 'Only the release check and `npm run test:long` run it.' }],
    // A tag with `skip` would not do, because `test.runIf(true)` overrides that.
    ...(!runsTagged && { tagsFilter: ['!long'] }),
    ...(!runsUntagged && { tagsFilter: ['long'] }),
    // The cache keeps the resolved imports of a test, which depend on VARVE_SOURCES. Its key lacks that variable.
    fsModuleCache: !usesSources,
    pool: 'forks',
    sequence: { setupFiles: 'list', sequencer: SlowFilesFirst },
    // The system tests often wait for an election or a disk.
    maxWorkers: availableParallelism() + (tier === 'system' ? 1 : 0),
    testTimeout: hangMs,
    hookTimeout: hangMs,
    expect: { poll: { timeout: 120_000 } },
    teardownTimeout: 10_000,
    watch: false,
    silent: isLong ? false : 'passed-only',
    slowTestThreshold: 5_000,
    reporters: ['default', './test/support/reporter.ts'],
    server: {
      deps: { external: [/\/native\/index\.cjs$/, /\/dist\/(lib|server)\//], inline: ['interface-datastore-tests'] }
    },
    alias: { 'aegir/chai': '/test/system/adapters/support/aegir-chai.mjs' },
    coverage: {
      provider: 'v8',
      include: ['lib/**/*.ts', 'server/**/*.ts'],
      reporter: ['text-summary', 'json'],
      reportsDirectory: 'coverage/typescript'
    }
  }
})
