// Runs the slow commands of scripts/build.sh, test.sh and run.sh as the documentation shows them. test/system/project/shell-scripts.test.ts
// runs the fast ones.
//
//   node scripts/check-scripts.mjs    exits with 77 if CMake, GoogleTest or valgrind is missing
import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, hasCommand, inRoot } from './support/project.mjs'
import { reportSkip } from './support/skips.mjs'

helpIfAsked(import.meta.url)

const directory = mkdtempSync(join(tmpdir(), 'varve-scripts-'))
/** Six ports for the cluster, outside the range from which the system assigns ports to outgoing connections. */
const ports = [21_900, 21_901, 21_902, 21_910, 21_911, 21_912]

/**
 * Each command, and a pattern for its output. The commands that a debug build writes use the debug addon, so it comes
 * late, and a release build follows it.
 */
const commands = [
  ['./scripts/build.sh all Release', /build\/engine\/engine_tests/],
  ["./build/engine/engine_tests '--gtest_filter=MemTableTest.*'", /\[ {2}PASSED {2}\] [1-9]\d* tests/],
  ['./scripts/test.sh test/server/base/protocol/text.test.ts', /[1-9]\d* passed, 0 failed/],
  ['./scripts/run.sh benchmark --benchmark write_throughput --entries=1000', /fillrandom/],
  ['./scripts/run.sh benchmark --benchmark read_latency --entries=1000', /readrandom/],
  ['./scripts/run.sh benchmark --benchmark compaction --entries=1000', /compact/],
  [`${inRoot('scripts', 'run.sh')} tests --valgrind '--filter=MemTableTest.*:Arena.*:Block.*:Filter.*'`, /PASSED/],
  ['npx cmake-js build -O build-dev', /Built target varve$|Linking CXX shared library/m],
  ['./scripts/build.sh all Debug', /build\/server\/kv_server/],
  ['./build/cli/kvstore-cli doctor --json', /^\{/],
  ['./scripts/build.sh all Release', /build\/cli\/kvstore-cli/]
]

function check([command, expected]) {
  const began = performance.now()
  const env = { ...process.env, VARVE_TEST_SUMMARY: '' }
  const { status, stdout, stderr } = spawnSync('bash', ['--norc', '-c', command], {
    cwd: inRoot(),
    encoding: 'utf8',
    env
  })
  const passed = expected.test(stdout)
  console.log(
    `scripts: ${passed ? 'ok    ' : 'FAILED'} ${command}, ${((performance.now() - began) / 1000).toFixed(1)} s`
  )
  if (!passed) console.error(`exit code ${status}\n${stdout.slice(-3000)}\n${stderr.slice(-3000)}`)
  return passed
}

/** Starts a cluster, runs commands against its nodes, and stops it. */
async function checkCluster() {
  const args = ['cluster', `--dir=${directory}`, `--ports=${ports.join(',')}`]
  const cluster = spawn(inRoot('scripts', 'run.sh'), args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = new Promise((resolve) => cluster.once('exit', resolve))
  const ready = new Promise((resolve) => {
    let said = ''
    cluster.stdout.on('data', (text) => {
      said += text
      if (said.includes('Three nodes serve')) resolve(true)
    })
  })
  try {
    if ((await Promise.race([ready, ended])) !== true) throw new Error('the cluster did not start')
    return [
      [`./build/cli/kvstore-cli --port ${ports[0]} set test1 value1`, /^OK$/m],
      [`./build/cli/kvstore-cli --port ${ports[1]} get test1`, /^value1$/m],
      [`./build/cli/kvstore-cli --port ${ports[1]} set test2 value2 2>&1`, /leader/i]
    ].every(check)
  } finally {
    cluster.kill('SIGTERM')
    await ended
  }
}

const missing = ['cmake', 'valgrind'].find((tool) => !hasCommand(tool))
if (missing !== undefined) {
  reportSkip('shell scripts', `needs ${missing}`)
  process.exit(exitNotThere)
}
try {
  const passed = [...commands.map(check), await checkCluster()].every(Boolean)
  process.exitCode = passed ? 0 : 1
} finally {
  rmSync(directory, { recursive: true, force: true })
}
