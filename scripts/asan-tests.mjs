// Runs test suites with an addon that is built with AddressSanitizer and UndefinedBehaviorSanitizer. These are the
// suites with the line `// asan: yes` among their first 10 lines.
//
//   node scripts/asan-tests.mjs [file …]    exits with 77 if there is no such suite
//   … --ci                                  uses the build of `native-tests.mjs --ci`
import { existsSync, readFileSync } from 'node:fs'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, filesUnder, inRoot, output, run, runTool } from './support/project.mjs'

helpIfAsked(import.meta.url)

const takesPart = (path) => /^\/\/ asan: yes$/m.test(readFileSync(inRoot(path), 'utf8').split('\n', 10).join('\n'))
const flags = process.argv.filter((word) => word === '--ci')
const requested = process.argv.slice(2).filter((word) => !flags.includes(word))
const files =
  requested.length > 0 ? requested : filesUnder('test', (name) => name.endsWith('.test.ts')).filter(takesPart)
if (files.length === 0) {
  console.log('asan: no suite says "// asan: yes" in its head')
  process.exit(exitNotThere)
}

const build = ['--sanitize=address,undefined', '--addon', '--no-run', ...flags]
const status = run(process.execPath, [inRoot('scripts', 'native-tests.mjs'), ...build])
if (status !== 0) process.exit(status)

const runtimes = ['libasan.so', 'libubsan.so'].map((name) => output('g++', [`-print-file-name=${name}`])?.trim())
if (!runtimes.every((path) => path && existsSync(path))) {
  console.error(`asan: g++ does not say where its sanitizer runtimes are (${runtimes.join(', ')})`)
  process.exit(1)
}
process.exit(
  runTool('vitest', ['run', ...files], {
    env: {
      LD_PRELOAD: runtimes.join(' '),
      // Node.js does not free its memory when it exits, so leaks cannot be found here. The tests of the native core
      // find them.
      ASAN_OPTIONS: 'detect_leaks=0:abort_on_error=0:allocator_may_return_null=1:handle_sigill=1',
      UBSAN_OPTIONS: 'print_stacktrace=1:halt_on_error=1',
      VARVE_INSTRUMENTED: '1',
      VARVE_NATIVE_BINDING: inRoot('build-dev', 'address-undefined', 'varve.node')
    }
  })
)
