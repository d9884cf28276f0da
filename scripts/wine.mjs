// Tests the prebuilt addon for Windows in Node.js for Windows, which runs under Wine. Runs test files and an
// application, writes one data directory alternately on Linux and Windows, and connects clients on both to a server on
// Windows.
//
//   node scripts/wine.mjs                 everything
//   node scripts/wine.mjs <test file>…    only these test files
//
// Exits with 77 if Wine or the compiler (Debian: wine64, g++-mingw-w64-x86-64-posix) is missing, or if micromamba
// cannot install Node.js.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildPrebuild } from './support/cross-compile.mjs'
import { helpIfAsked } from './support/help.mjs'
import { hasMingw } from './support/mingw.mjs'
import { isReleaseBuild, prebuilds } from './support/prebuild.mjs'
import { exitNotThere, inRoot, run } from './support/project.mjs'
import { Unreachable } from './support/tools.mjs'
import { stageUser } from './support/user.mjs'
import { hasWine, nodeOfWindows, startWindows, windowsPath } from './support/wine.mjs'

helpIfAsked(import.meta.url)

const prebuild = 'win32-x64'
const addon = prebuilds[prebuild].path
const work = mkdtempSync(join(tmpdir(), 'varve-wine-'))
const user = join(work, 'user')
const counts = { passed: 0, failed: 0 }

function report(isOk, what, output = '') {
  counts[isOk ? 'passed' : 'failed']++
  console.log(isOk ? `wine: ok ${what}` : `wine: FAILED ${what}\n${output}`)
}

/** Runs a Windows program and returns its exit code and output. */
async function runWindows(args, options) {
  const log = join(work, 'log')
  const code = await startWindows(args, log, options).exited
  return { code, text: readFileSync(log, 'utf8') }
}

async function runTests(node, files) {
  const results = join(work, 'results')
  writeFileSync(results, '')
  const { text } = await runWindows([
    node,
    'test/windows/run.mjs',
    windowsPath(results),
    windowsPath(inRoot(addon)),
    ...files
  ])
  const lines = readFileSync(results, 'utf8').split(/\r?\n/).filter(Boolean)
  const passed = lines.filter((line) => line.startsWith('passed ')).length
  counts.passed += passed
  counts.failed += lines.filter((line) => line.startsWith('failed ')).length
  console.log(lines.filter((line) => !/^(passed|end)/.test(line)).join('\n'))
  report(lines.at(-1) === 'end', `all test files were run, ${passed} tests passed`, text)
}

async function useLibrary(node) {
  const { code, text } = await runWindows([node, 'library.mjs'], { cwd: user })
  report(code === 0, 'an application that uses the library', text)
}

/**
 * Opens one data directory alternately on Linux and Windows. Each round checks the entries of all earlier rounds and
 * adds its own. Every second round exits without closing the database.
 */
async function exchange(node) {
  const directory = join(work, 'exchange')
  for (let round = 0; round < 6; round++) {
    const isLocal = round % 3 === 0
    const args = ['test/windows/exchange.mjs', isLocal ? directory : windowsPath(directory), String(round)]
    const { code, text } = isLocal ? { code: run(process.execPath, args) } : await runWindows([node, ...args])
    report(code === 0, `a shared data directory, round ${round}: ${isLocal ? 'Linux' : 'Windows'}`, text)
  }
}

async function portOf(log, exited) {
  let hasEnded = false
  void exited.then(() => {
    hasEnded = true
  })
  for (;;) {
    const text = readFileSync(log, 'utf8')
    const port = /listening on \S+:(\d+)/.exec(text)?.[1]
    if (port !== undefined) return Number(port)
    if (hasEnded) throw new Error(`varve serve ended:\n${text}`)
    await sleep(50)
  }
}

/** Writes entries to a server on Windows, kills it, starts it again, and reads the entries. */
async function serve(node) {
  const { Client } = await import('../dist/server/client/index.js')
  const log = join(work, 'serve.log')
  const keys = Array.from({ length: 1_000 }, (_, i) => `key ${i}`)
  const cli = join('node_modules', 'varve', 'dist', 'server', 'cli.js')
  for (let round = 0; round < 2; round++) {
    const args = [node, cli, 'serve', '--port', '0', '--data-dir', 'served']
    const { child, exited } = startWindows(args, log, { cwd: user })
    try {
      const port = await portOf(log, exited)
      const client = await Client.connect({ host: '127.0.0.1', port })
      if (round === 0) await Promise.all(keys.map((key) => client.put(key, key.repeat(20))))
      const values = await client.getMany(keys)
      await client.close()
      const isComplete = values.every((value, i) => value === keys[i].repeat(20))
      report(
        isComplete,
        `a server on Windows, ${round === 0 ? 'with a client on Linux' : 'started again after a kill'}`
      )
      const { code, text } = await runWindows([node, 'client.mjs', String(port)], { cwd: user })
      report(code === 0, 'its client on Windows', text)
    } finally {
      child.kill('SIGKILL')
      await exited
    }
  }
}

async function main(files) {
  const missing = [
    ...(hasWine ? [] : ['wine64 (version 9 or later, as in Debian 13)']),
    ...(hasMingw ? [] : ['g++-mingw-w64-x86-64-posix'])
  ]
  if (missing.length > 0) {
    console.log(`wine: the Debian packages ${missing.join(' and ')} are missing`)
    return exitNotThere
  }
  if (!isReleaseBuild(addon)) await buildPrebuild(prebuild)
  const node = await nodeOfWindows()
  await runTests(node, files)
  if (files.length === 0) {
    stageUser(user, inRoot(addon), addon)
    await useLibrary(node)
    await exchange(node)
    await serve(node)
  }
  console.log(`wine: ${counts.passed} passed, ${counts.failed} failed`)
  if (process.env.VARVE_TEST_SUMMARY) writeFileSync(process.env.VARVE_TEST_SUMMARY, JSON.stringify(counts))
  return counts.failed === 0 ? 0 : 1
}

try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  console.error(`wine: ${error.message}`)
  process.exitCode = error instanceof Unreachable ? exitNotThere : 1
} finally {
  rmSync(work, { recursive: true, force: true })
}
