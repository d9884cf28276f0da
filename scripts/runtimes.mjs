// Tests varve on Bun and Deno, in fixed versions. Each runtime runs the scenarios of test/scenarios, a program of
// test/runtimes that uses the library, and the server with two clients.
//
//   node scripts/runtimes.mjs            both
//   node scripts/runtimes.mjs deno       one of them
//
// The first run installs the runtimes into .setup/runtimes, because they are too large for `npm ci`. Exits with 77 if
// npm has no runtime for this machine, or cannot be reached.
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { prebuildPath } from './support/prebuild.mjs'
import { exitNotThere, inRoot, output, scratch } from './support/project.mjs'
import { stageUser } from './support/user.mjs'

helpIfAsked(import.meta.url)

const { platform, arch } = process
const home = join(scratch, 'runtimes')
const minutesMax = 3

const runtimes = {
  bun: {
    package: `@oven/bun-${platform}-${arch === 'arm64' ? 'aarch64' : arch}`,
    version: '1.5.0',
    program: 'bin/bun',
    args: []
  },
  deno: {
    package: `@deno/${platform}-${arch}${platform === 'linux' ? '-glibc' : ''}`,
    version: '2.9.10',
    program: 'deno',
    args: ['run', '--allow-all']
  }
}

const installed = (runtime) => join(home, 'node_modules', runtime.package, runtime.program)

function isInstalled(runtime) {
  const manifest = join(home, 'node_modules', runtime.package, 'package.json')
  return existsSync(manifest) && JSON.parse(readFileSync(manifest, 'utf8')).version === runtime.version
}

/** Installs the named runtimes if necessary. Returns false if that fails. */
function install(names) {
  if (names.every((name) => isInstalled(runtimes[name]))) return true
  mkdirSync(home, { recursive: true })
  const dependencies = Object.fromEntries(names.map((name) => [runtimes[name].package, runtimes[name].version]))
  writeFileSync(join(home, 'package.json'), `${JSON.stringify({ private: true, dependencies }, null, 2)}\n`)
  console.log(`runtimes: installing ${names.join(' and ')} …`)
  const options = ['--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  return (
    output('npm', ['install', ...options], { cwd: home }) !== undefined &&
    names.every((name) => isInstalled(runtimes[name]))
  )
}

/** Runs a program, and resolves to its exit code and output. `onOutput` is called for each output, and may stop it. */
function play(command, args, { cwd, onOutput = () => {} }) {
  return new Promise((resolve) => {
    const child = spawn(command, args, { cwd, env: { ...process.env, VARVE_NATIVE_BINDING: '', NO_COLOR: '1' } })
    let text = ''
    const timer = setTimeout(() => child.kill('SIGKILL'), minutesMax * 60_000)
    const add = (chunk) => {
      text += chunk
      onOutput(text, child)
    }
    child.stdout.on('data', add)
    child.stderr.on('data', add)
    child.on('close', (code, signal) => {
      clearTimeout(timer)
      resolve({ code: code ?? signal, text })
    })
  })
}

const counts = { passed: 0, failed: 0, skipped: 0 }

function note(what, { code, text }, isRight = code === 0) {
  const failures = text.match(/^FAILED /gm)?.length ?? 0
  const passes = text.match(/^ok /gm)?.length ?? 0
  counts.passed += isRight ? Math.max(1, passes) : passes
  counts.failed += isRight ? 0 : Math.max(1, failures)
  console.log(
    isRight ? `runtimes: ok ${what} (${Math.max(1, passes)})` : `runtimes: FAILED ${what}, exit ${code}\n${text}`
  )
}

/** Starts the server, connects a client on the same runtime and one on Node.js, and stops the server by a signal. */
async function serve(name, command, args, work) {
  const clients = []
  const onOutput = (text, child) => {
    const port = /^varve \S+ listening on \S+:(\d+)$/m.exec(text)?.[1]
    if (port === undefined || clients.length > 0) return
    clients.push(play(command, [...args, 'client.mjs', port], { cwd: work }))
    clients.push(play(process.execPath, ['client.mjs', port], { cwd: work }))
    void Promise.all(clients).then(() => child.kill('SIGINT'))
  }
  const cli = join('node_modules', 'varve', 'dist', 'server', 'cli.js')
  const data = join(work, `served by ${name}`)
  const server = await play(command, [...args, cli, 'serve', '--port', '0', '--data-dir', data], {
    cwd: work,
    onOutput
  })
  note(`${name}: varve serve`, server, server.code === 0 && clients.length === 2)
  for (const [i, client] of (await Promise.all(clients)).entries())
    note(`${name}: a client on ${i === 0 ? name : 'node'}`, client)
}

async function check(name, work) {
  const runtime = runtimes[name]
  const command = installed(runtime)
  note(`${name}: scenarios`, await play(command, [...runtime.args, 'test/runtimes/scenarios.ts'], { cwd: inRoot() }))
  note(`${name}: the library`, await play(command, [...runtime.args, 'library.mjs'], { cwd: work }))
  await serve(name, command, runtime.args, work)
}

const asked = process.argv.slice(2)
const unknown = asked.find((name) => !(name in runtimes))
if (unknown !== undefined) {
  console.error(`runtimes: there is no "${unknown}"; there are ${Object.keys(runtimes).join(' and ')}.`)
  process.exit(2)
}
const names = asked.length > 0 ? asked : Object.keys(runtimes)
if (!install(names)) {
  console.log(`runtimes: ${names.join(' and ')} cannot be had for ${platform}-${arch}, or not from here`)
  process.exit(exitNotThere)
}
const work = mkdtempSync(join(tmpdir(), 'varve-runtimes-'))
try {
  stageUser(work, inRoot('build', 'Release', 'varve.node'), prebuildPath())
  for (const name of names) await check(name, work)
} finally {
  rmSync(work, { recursive: true, force: true })
}
if (process.env.VARVE_TEST_SUMMARY) writeFileSync(process.env.VARVE_TEST_SUMMARY, `${JSON.stringify(counts)}\n`)
console.log(`runtimes: ${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed > 0 ? 1 : 0
