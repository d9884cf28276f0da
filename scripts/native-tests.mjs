// Builds and runs the tests of the native core (CMake and GoogleTest) in build-dev/<variant>/.
//
//   npm run test:native                                           with optimization, without sanitizers
//   node scripts/native-tests.mjs --sanitize=address,undefined    or --sanitize=thread
//   node scripts/native-tests.mjs --debug                         without optimization, with all debug symbols
//   node scripts/native-tests.mjs --valgrind                      under valgrind, which finds memory errors and leaks
//   node scripts/native-tests.mjs --coverage                      counts executed lines for scripts/coverage.mjs
//   … --addon          also builds build-dev/<variant>/varve.node (load it with VARVE_NATIVE_BINDING)
//   … --short          as in the release check: the slowest random tests try a quarter of their seeds, and a few are left out
//   … --ci             as in CI: --short without the tests that take seconds, in a faster build. There, undefined behaviour
//                      shows as SIGILL with a stack trace; --short names it
//   … --no-run         only builds
//   … --filter=Wal*    runs only matching tests, as --gtest_filter does
//
// Exits with 77 if there are no tests, or if CMake, GoogleTest or valgrind is missing.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildWithCMake } from './support/cmake.mjs'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, hasCommand, inRoot, output } from './support/project.mjs'
import { reportSkip } from './support/skips.mjs'

helpIfAsked(import.meta.url)
const { values: options } = parseArgs({
  options: {
    sanitize: { type: 'string', default: '' },
    coverage: { type: 'boolean', default: false },
    debug: { type: 'boolean', default: false },
    valgrind: { type: 'boolean', default: false },
    addon: { type: 'boolean', default: false },
    short: { type: 'boolean', default: false },
    ci: { type: 'boolean', default: false },
    run: { type: 'boolean', default: true },
    filter: { type: 'string', default: '*' }
  },
  allowNegative: true
})
if (!['', 'address,undefined', 'thread'].includes(options.sanitize)) {
  console.error(`--sanitize is "address,undefined" or "thread", not "${options.sanitize}"`)
  process.exit(2)
}

const variant =
  options.sanitize.replace(',', '-') || (options.coverage ? 'coverage' : options.debug ? 'debug' : 'plain')
const directory = inRoot('build-dev', variant)
const testFolder = inRoot('test', 'native')
const gtestHeader = [
  '/usr/include/gtest/gtest.h',
  '/usr/local/include/gtest/gtest.h',
  '/opt/homebrew/include/gtest/gtest.h'
]

/** The reason why the tests cannot be built, such as "needs cmake", or undefined. */
function obstacle() {
  if (process.platform === 'win32') return 'they use the interfaces of POSIX'
  if (!hasCommand('cmake')) return 'needs cmake'
  if (!gtestHeader.some(existsSync)) return 'needs GoogleTest (Debian: libgtest-dev)'
  if (options.valgrind && !hasCommand('valgrind')) return 'needs valgrind'
  return undefined
}

function build() {
  const flags = {
    CMAKE_BUILD_TYPE: options.coverage || options.sanitize || options.debug ? 'Debug' : 'RelWithDebInfo',
    // Only line numbers: full debug information would double the compile time.
    CMAKE_CXX_FLAGS_RELWITHDEBINFO: '-O1 -g1 -DNDEBUG',
    VARVE_SANITIZE: options.sanitize,
    VARVE_COVERAGE: options.coverage ? 'ON' : 'OFF',
    VARVE_ADDON: options.addon ? 'ON' : 'OFF',
    VARVE_FOR_CI: options.ci ? 'ON' : 'OFF',
    VARVE_UNITS: 'ON'
  }
  return buildWithCMake(directory, flags)
}

// The ThreadSanitizer of older compilers fails on kernels with strong address space randomization, so setarch turns it
// off.
function withoutRandomAddresses() {
  const prefix = ['setarch', process.arch === 'x64' ? 'x86_64' : 'aarch64', '-R']
  return output(prefix[0], [...prefix.slice(1), 'true']) === undefined ? [] : prefix
}

// Only definite leaks are errors: memory that is still reachable at the end belongs to threads and to the C++ runtime.
const valgrind = [
  'valgrind',
  '--quiet',
  '--error-exitcode=1',
  '--leak-check=full',
  '--errors-for-leak-kinds=definite',
  // A test replaces `operator new`, so that allocations fail.
  '--soname-synonyms=somalloc=nouserintercepts',
  '--fair-sched=try'
]

/** GoogleTest runs one test at a time, so a run of all tests is divided among processes. */
const shards = options.filter === '*' ? availableParallelism() : 1

/** These slow tests start no thread. CMakeLists.txt leaves whole files of that kind out for ThreadSanitizer. */
const singleThreaded = [
  '*/EmptySpansModel.*',
  '*/PartsTest.ALargeIndexIsReadOnceAndInSmallPieces/*',
  '*/PartsTest.DamageOfAPartIsReportedByReadsAndNotByOpen/*',
  '*/PartsTest.ReadsAreRightAndWithinACacheOfAnySize/*',
  '*/TableTest.GetFindsEveryVersion/*',
  '*/TableTest.RandomBinaryKeys/*',
  'EmptySpans.ReadingAQueueOrAStackStaysEquallyFast',
  'EntryTree.AgreesWithASortedMap',
  'Jobs.NoReadChangesWhateverIsDropped',
  'Jobs.FlushToTheLowestLevelKeepsExactlyWhatTheRulesRequire',
  'JobsFault.EveryCallOfACompaction',
  'LevelCursor.AgreesWithAMap',
  'Scan.AgreesWithAModel',
  'Scan.SeeksWithinItsBounds',
  'TableWriterTest.WritesWholePiecesOf64KiB',
  'View.GetAgreesWithAModel',
  'WalFile.ReadsReturnHeldAndWrittenData'
]
/** These measure the quality of the hash function, or repeat a test with another seed or compression. */
const slow = [
  'Hash.Avalanche',
  'Hash.ShortKeysDoNotCollide',
  'Hash.SpreadsDecimalKeysEvenly',
  '*/EmptySpansModel.*/1',
  '*/EmptySpansModel.*/2',
  '*/TableDamageTest.EveryByteMatters/2'
]
/** Each of these takes seconds under a sanitizer. They try every byte or call, or compare a large tree with a model. */
const slowForCi = [
  ...singleThreaded,
  '*/ColdScan.*',
  '*/TableDamageTest.EveryByteMatters/*',
  'Block.AgreesWithAModel',
  'Block.DamageNeverCausesReadsOutsideOfTheBlock',
  'ColdJob.*',
  'EmptySpans.NoPutIsMissedDuringScans',
  'Filter.HasNoFalseNegativesAndFewFalsePositives',
  'Filter.MoreBitsMeanFewerFalsePositives',
  'History.ReadsAgreeWithAModel*',
  'JobsFault.ADiskThatFillsUp',
  'WalCrash.AcknowledgedEntriesSurviveCrashesWithRaft',
  'WalDamageTest.CutAtEveryByte*',
  'WalDamageTest.EveryByteFlipped*'
]
const isShort = options.short || options.ci
const leftOut = [
  ...(options.sanitize === 'thread' ? singleThreaded : []),
  ...(isShort ? slow : []),
  ...(options.ci ? slowForCi : [])
]
const filter = options.filter === '*' ? `*-${leftOut.join(':')}` : options.filter

async function runShard(shard) {
  const result = join(directory, `result-${shard}.json`)
  rmSync(result, { force: true })
  const prefix = options.valgrind ? valgrind : options.sanitize === 'thread' ? withoutRandomAddresses() : []
  const command = [...prefix, join(directory, 'varve_tests'), '--gtest_brief=1', `--gtest_filter=${filter}`]
  const child = spawn(command[0], [...command.slice(1), `--gtest_output=json:${result}`], {
    cwd: inRoot(),
    stdio: 'inherit',
    env: {
      ...process.env,
      ...(isShort && { VARVE_SHORT: '1' }),
      GTEST_TOTAL_SHARDS: String(shards),
      GTEST_SHARD_INDEX: String(shard),
      ASAN_OPTIONS: 'detect_stack_use_after_return=1:strict_string_checks=1:handle_sigill=1',
      UBSAN_OPTIONS: 'print_stacktrace=1',
      TSAN_OPTIONS: 'halt_on_error=1:second_deadlock_stack=1'
    }
  })
  const [status] = await once(child, 'exit')
  const totals = existsSync(result) ? JSON.parse(readFileSync(result, 'utf8')) : { tests: 1, failures: 1 }
  const failed = totals.failures || (status === 0 ? 0 : 1)
  const failures = (totals.testsuites ?? []).flatMap(({ name, testsuite }) =>
    testsuite.filter((test) => test.failures).map((test) => `${name}.${test.name}`)
  )
  if (failures.length < failed) failures.push(`varve_tests ended with ${status}`)
  return { passed: Math.max(0, totals.tests - failed), failed, failures }
}

async function runTests() {
  const outcomes = await Promise.all(Array.from({ length: shards }, (_, shard) => runShard(shard)))
  const sum = (name) => outcomes.reduce((total, outcome) => total + outcome[name], 0)
  const counts = {
    passed: sum('passed'),
    failed: sum('failed'),
    failures: outcomes.flatMap(({ failures }) => failures)
  }
  if (process.env.VARVE_TEST_SUMMARY) writeFileSync(process.env.VARVE_TEST_SUMMARY, `${JSON.stringify(counts)}\n`)
  return counts.failed === 0 ? 0 : 1
}

const hasTests = existsSync(testFolder) && readdirSync(testFolder).some((name) => name.endsWith('_test.cc'))
const missing = obstacle()
if (missing) reportSkip('native tests', missing)
else if (!hasTests && !options.addon) console.log('native tests: none are there (test/native/*_test.cc)')
if (missing || (!hasTests && !options.addon)) process.exit(exitNotThere)

const built = build()
if (built !== 0 || !options.run || !hasTests) process.exit(built)
process.exit(await runTests())
