// npm run lint: checks format, types, layout and prose, and runs static analysis. npm run format (--fix) corrects what
// can be corrected automatically.
//
//   node scripts/lint.mjs                      every check but units, which is a part of npm run test:long
//   node scripts/lint.mjs --only=biome,types   only the named checks: biome, types, tidy, reference, actionlint,
//                                              clang-format, cppcheck, units
//   node scripts/lint.mjs --except=cppcheck    leaves out the named checks
//   node scripts/lint.mjs --new                cppcheck reads only what differs from the last release, as in CI
//
// A check whose tool is not installed is skipped with a message. In CI it fails. scripts/debian-packages.txt lists the
// tools, except actionlint, which micromamba installs from conda-forge.
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { changedSinceRelease } from './support/changed-sources.ts'
import { buildWithCMake } from './support/cmake.mjs'
import { CondaEnvironment } from './support/conda.mjs'
import { helpIfAsked } from './support/help.mjs'
import { ensureScratch, filesUnder, hasCommand, inCi, inRoot, run, runTool } from './support/project.mjs'

helpIfAsked(import.meta.url)
const { values: options } = parseArgs({
  options: {
    fix: { type: 'boolean', default: false },
    only: { type: 'string' },
    except: { type: 'string' },
    new: { type: 'boolean' }
  }
})
const nativeFiles = [
  ...filesUnder('native', (name) => /\.(cc|h)$/.test(name)).filter((path) => !path.startsWith('native/vendor/')),
  ...filesUnder('test/native', (name) => /\.(cc|h)$/.test(name))
]

const actionlint = new CondaEnvironment('actionlint', ['actionlint=1.7.12'])

const checks = {
  biome: {
    title: 'TypeScript and JSON: format and rules (biome)',
    run: () => runTool('biome', ['check', '--error-on-warnings', ...(options.fix ? ['--write'] : []), '.'])
  },
  types: {
    title: 'types of lib/ and server/, then of everything (tsc)',
    skipInFix: true,
    run: () =>
      runTool('tsc-native', ['-p', 'tsconfig.json', '--noEmit']) || runTool('tsc-native', ['-p', 'tsconfig.test.json'])
  },
  tidy: {
    title: 'layers, banned calls, documents and packaging (test/tidy.test.ts)',
    skipInFix: true,
    run: () => runTool('vitest', ['run', '--project=tidy', '--reporter=dot'])
  },
  reference: {
    title: 'docs/reference/ agrees with the code (scripts/reference.mjs)',
    skipInFix: true,
    run: () => run(process.execPath, [inRoot('scripts', 'reference.mjs'), '--check'])
  },
  actionlint: {
    title: 'workflows of GitHub (actionlint)',
    tool: 'actionlint from conda-forge, and micromamba to install it',
    isThere: () => actionlint.install(),
    skipInFix: true,
    files: filesUnder('.github/workflows', (name) => /\.ya?ml$/.test(name)),
    run: (files) => run(join(actionlint.directory, 'bin', 'actionlint'), files)
  },
  'clang-format': {
    title: 'C++: format (clang-format)',
    tool: 'clang-format',
    files: nativeFiles,
    run: (files) =>
      run('clang-format', [...(options.fix ? ['-i'] : ['--dry-run', '-Werror']), '--style=file', ...files])
  },
  cppcheck: {
    title: 'C++: static analysis (cppcheck)',
    tool: 'cppcheck',
    skipInFix: true,
    // zstd.cc and aegis.cc include the sources of those libraries.
    files: (options.new ? changedSinceRelease(nativeFiles) : nativeFiles).filter((path) =>
      /^native\/.*(?<!\/(zstd|aegis))\.cc$/.test(path)
    ),
    run: runCppcheck
  },
  units: {
    title: 'C++: each source compiles alone, and all as one unit (cmake)',
    tool: 'cmake',
    isSlow: true,
    run: () =>
      buildWithCMake(inRoot('build-dev', 'units'), { CMAKE_BUILD_TYPE: 'None', VARVE_CHECK: 'ON' }, 'varve_check_units')
  }
}

function runCppcheck(files) {
  ensureScratch()
  return run('cppcheck', [
    '--std=c++20',
    '--language=c++',
    '--enable=warning,performance,portability',
    '--inline-suppr',
    `--suppressions-list=${inRoot('scripts', 'cppcheck-suppressions.txt')}`,
    '--error-exitcode=1',
    '--quiet',
    `-j${availableParallelism()}`,
    '-Inative',
    '-D__linux__',
    '-D__x86_64__',
    ...files
  ])
}

function check([name, { title, tool, isThere = () => hasCommand(tool), files, run: work, skipInFix }]) {
  if (options.fix && skipInFix) return true
  if (files?.length === 0) {
    console.log(`lint: ${name} has no files to look at`)
    return true
  }
  if (tool && !isThere()) {
    console.log(`lint: skipped: ${name} (needs ${tool})`)
    return !inCi
  }
  const start = performance.now()
  const passed = work(files) === 0
  console.log(`lint: ${passed ? 'ok    ' : 'FAILED'} ${title}, ${((performance.now() - start) / 1000).toFixed(1)} s`)
  return passed
}

const only = options.only?.split(',')
const except = options.except?.split(',') ?? []
const unknown = [...(only ?? []), ...except].find((name) => !(name in checks))
if (unknown) {
  console.error(`lint: there is no check "${unknown}"; the checks are ${Object.keys(checks).join(', ')}.`)
  process.exit(2)
}
const results = Object.entries(checks)
  .filter(([name, { isSlow }]) => (only ? only.includes(name) : !isSlow) && !except.includes(name))
  .map(check)
process.exit(results.every(Boolean) ? 0 : 1)
