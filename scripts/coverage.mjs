// Measures the line coverage of lib/ and server/ (V8, with vitest) and of native/core (gcov, with GoogleTest, and with
// vitest on an addon of the same object files). Fails if it is below 90 % in lib/ or native/core, or if there are more
// than 10 ignore comments.
//
//   node scripts/coverage.mjs          runs the tests, reports, and writes the figures to coverage/summary.json
//   node scripts/coverage.mjs --keep   reports the results of the last run again
//
// To ignore lines of C++, mark one with LCOV_EXCL_LINE, or enclose several in LCOV_EXCL_START and LCOV_EXCL_STOP. In
// TypeScript use a `v8 ignore` comment. The report lists all of them.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, filesUnder, inRoot, output, root, run, runTool } from './support/project.mjs'

helpIfAsked(import.meta.url)
// The short forms are sized for their fixed seeds.
delete process.env.VARVE_SEED

const percentMin = 90
const ignoresMax = 10
const nativeBuild = inRoot('build-dev', 'coverage')
const typescriptReport = inRoot('coverage', 'typescript', 'coverage-final.json')

// The system tests that run the measured code in their own process. The others would take time without adding coverage.
const countedSystemTests = [
  'test/system/adapters/datastore.test.ts',
  'test/system/cli/certs.test.ts',
  'test/system/cluster/campaigns/',
  'test/system/cluster/drains.test.ts',
  'test/system/cluster/functions.test.ts',
  'test/system/cluster/joining.test.ts',
  'test/system/cluster/rejoining.test.ts',
  'test/system/cluster/verification.test.ts',
  'test/system/library/campaigns/',
  'test/system/library/metamorphic.test.ts',
  'test/system/released/cluster.test.ts',
  'test/system/released/data.test.ts',
  'test/system/server/cluster-shapes.test.ts',
  'test/system/server/large-requests.test.ts',
  'test/system/server/like-redis.test.ts',
  'test/system/server/lua-like-redis.test.ts',
  'test/system/server/request-shapes.test.ts'
]
const quickTests = ['test/lib/', 'test/native-binding/', 'test/scenarios.test.ts', 'test/server/']

function runTests() {
  for (const path of filesUnder('build-dev/coverage', (name) => name.endsWith('.gcda'))) rmSync(inRoot(path))
  rmSync(inRoot('coverage'), { recursive: true, force: true })
  const native = run(process.execPath, [inRoot('scripts', 'native-tests.mjs'), '--coverage', '--addon'], {
    env: { VARVE_TEST_SUMMARY: '' }
  })
  if (native !== 0 && native !== exitNotThere) return native
  const binding = `${nativeBuild}/varve.node`
  return runTool('vitest', ['run', '--coverage', ...quickTests, ...countedSystemTests], {
    env: {
      VARVE_TEST_SUMMARY: '',
      VARVE_INSTRUMENTED: '1',
      VARVE_SOURCES: '1',
      ...(existsSync(binding) ? { VARVE_NATIVE_BINDING: binding } : {})
    }
  })
}

/** The execution counts of native/core and native/testing: file → line → count. Combines all of gcov's counter files. */
function nativeLines() {
  const lines = new Map()
  for (const counters of filesUnder('build-dev/coverage', (name) => name.endsWith('.gcda'))) {
    const report = output('gcov', ['--json-format', '--stdout', inRoot(counters)], {
      stdio: ['ignore', 'pipe', 'ignore']
    })
    for (const text of (report ?? '').split('\n').filter(Boolean)) {
      const { files, current_working_directory: directory } = JSON.parse(text)
      for (const { file, lines: counted } of files) {
        const path = relative(root, resolve(directory, file)).replaceAll('\\', '/')
        if (!/^native\/(core|testing)\//.test(path)) continue
        const known = lines.get(path) ?? lines.set(path, new Map()).get(path)
        for (const { line_number: line, count } of counted) known.set(line, (known.get(line) ?? 0) + count)
      }
    }
  }
  for (const [path, counts] of lines) for (const line of excludedLines(path)) counts.delete(line)
  return lines
}

function excludedLines(path) {
  const excluded = []
  let inside = false
  for (const [index, line] of readFileSync(inRoot(path), 'utf8').split('\n').entries()) {
    if (line.includes('LCOV_EXCL_START')) inside = true
    if (inside || line.includes('LCOV_EXCL_LINE')) excluded.push(index + 1)
    if (line.includes('LCOV_EXCL_STOP')) inside = false
  }
  return excluded
}

/** file → line → count, from the statements of vitest's report. */
function typescriptLines() {
  if (!existsSync(typescriptReport)) return new Map()
  const report = JSON.parse(readFileSync(typescriptReport, 'utf8'))
  return new Map(
    Object.values(report).map(({ path, statementMap, s }) => {
      const counts = new Map()
      for (const [id, { start }] of Object.entries(statementMap)) {
        counts.set(start.line, Math.max(counts.get(start.line) ?? 0, s[id]))
      }
      return [relative(root, path).replaceAll('\\', '/'), counts]
    })
  )
}

function tally(lines, folder) {
  const files = [...lines]
    .filter(([path]) => path.startsWith(folder))
    .map(([path, counts]) => {
      const covered = [...counts.values()].filter((count) => count > 0).length
      return { path, covered, lines: counts.size }
    })
  const sum = (key) => files.reduce((total, file) => total + file[key], 0)
  const [covered, total] = [sum('covered'), sum('lines')]
  const percent = total === 0 ? undefined : Math.floor((covered / total) * 10_000) / 100
  return { folder, covered, lines: total, percent, files }
}

function ignoreComments() {
  const files = ['lib', 'server', 'native'].flatMap((folder) => filesUnder(folder, (name) => /\.(ts|cc|h)$/.test(name)))
  return files.flatMap((path) =>
    readFileSync(inRoot(path), 'utf8')
      .split('\n')
      .flatMap((line, index) =>
        /LCOV_EXCL_(LINE|START)|(v8|c8|istanbul) ignore/.test(line) ? [`${path}:${index + 1} ${line.trim()}`] : []
      )
  )
}

function print({ folder, covered, lines, percent, files }) {
  console.log(
    `coverage: ${folder} ${percent === undefined ? 'has no counted lines' : `${percent} % of ${lines} lines`}`
  )
  const rest = files
    .filter((file) => file.covered < file.lines)
    .sort((a, b) => b.lines - b.covered - (a.lines - a.covered))
  for (const file of rest.slice(0, 12))
    console.log(`  ${file.path}: ${file.lines - file.covered} of ${file.lines} lines not run`)
  return { folder, covered, lines, percent }
}

const status = process.argv.includes('--keep') ? 0 : runTests()
if (status !== 0) {
  console.error('coverage: the tests failed, so there is nothing to report')
  process.exit(status)
}
const native = nativeLines()
const typescript = typescriptLines()
const summary = [tally(typescript, 'lib/'), tally(native, 'native/'), tally(typescript, 'server/')].map(print)
const ignores = ignoreComments()
console.log(`coverage: ${ignores.length} ignore comments (at most ${ignoresMax})`)
for (const comment of ignores) console.log(`  ${comment}`)
mkdirSync(inRoot('coverage'), { recursive: true })
writeFileSync(inRoot('coverage', 'summary.json'), `${JSON.stringify({ summary, ignores }, null, 2)}\n`)

const [library, core] = summary
if (ignores.length > ignoresMax) process.exit(1)
if ([library, core].some(({ percent }) => percent !== undefined && percent < percentMin)) {
  console.error(`coverage: below ${percentMin} %`)
  process.exit(1)
}
const unmeasured = [library, core].filter(({ percent }) => percent === undefined)
if (unmeasured.length > 0) {
  console.log(`coverage: nothing to measure in ${unmeasured.map(({ folder }) => folder).join(' and ')}`)
  process.exit(exitNotThere)
}
