// What the main thread of a warm server does for one command: calls, allocated bytes and machine instructions. Unlike
// times, these counts hardly depend on the load of the machine. Each command has a new server, so that its counts do not
// depend on `--only`.

import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../../scripts/support/project.mjs'
import { serving, spawnVarve } from '../../scripts/support/servers.mjs'
import { hundredths, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { commandLoad, commands, connections, inFlight, jobLoad, turnOffSlowLog } from './counts/loads.mjs'
import { calledFunctions } from './counts/sources.mjs'

const names = [...Object.keys(commands), 'bullmq']
const modes = ['alone', 'pipelined']
const probe = new URL('./counts/probe.mjs', import.meta.url).href

/** The commands or jobs of a round. Pipelined rounds consist of whole steps. */
const roundOf = (name) =>
  name === 'bullmq'
    ? { alone: sized(50, 2), pipelined: sized(4, 1) * connections }
    : { alone: sized(500, 10), pipelined: sized(5, 1) * connections * inFlight }

const programOf = (checkout) => join(checkout, 'dist', 'server', 'cli.js')
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0)
const mostFrequent = (functions) => functions.toSorted((a, b) => b.calls - a.calls).slice(0, 30)

/** Runs the work with a new server and its load, after `warmRounds` rounds of each mode. */
async function withWarmServer(name, { checkout, directory, entries }, { node, ipc, warmRounds }, work) {
  const path = mkdtempSync(join(directory, 'data-'))
  // The code cache would shift the positions of functions in their bundles.
  const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
  const server = spawnVarve(['--port', '0', '--data-dir', path], { program: programOf(checkout), node, env, ipc })
  let load
  try {
    await turnOffSlowLog(await serving(server))
    load = await (name === 'bullmq' ? jobLoad(server, sized(500, 0)) : commandLoad(server, name, entries))
    for (let round = 0; round < warmRounds; round++) for (const mode of modes) await load[mode](roundOf(name)[mode])
    return await work(server, load)
  } finally {
    await load?.close()
    await server.end()
    rmSync(path, { recursive: true })
  }
}

async function ask(server, question) {
  server.child.send(question)
  const [answer] = await Promise.race([once(server.child, 'message'), server.exited])
  if (!server.isRunning) throw new Error(`The server has ended:\n${server.output}`)
  return answer
}

async function bytesOf(server, send, count, rounds) {
  const all = []
  while (all.length < rounds) {
    await ask(server, 'beginBytes')
    await send(count)
    all.push(await ask(server, 'endBytes'))
  }
  return {
    heapBytes: Math.round(median(all.map(({ heap }) => heap)) / count),
    // Small buffers are parts of a few large ones, so a single round is too coarse.
    bufferBytes: Math.round(sum(all.map(({ buffers }) => buffers)) / (rounds * count))
  }
}

/** A file counts if it has a call for every second pipeline. That leaves out timers, flushes and rare branches. */
async function callsOf(server, send, count, pipelines, checkout) {
  await ask(server, 'beginCalls')
  await send(count)
  const { scripts, addonCalls } = await ask(server, 'endCalls')
  const called = calledFunctions(scripts, checkout)
  const ofNode = called.filter(({ file }) => file.startsWith('node:'))
  const ofVarve = called.filter(({ file }) => !file.startsWith('node:'))
  const ofAddon = Object.entries(addonCalls).map(([name, calls]) => ({ name, file: 'addon', calls }))
  const callsIn = (functions) => sum(functions.map(({ calls }) => calls))
  const forEach = (functions) => hundredths(callsIn(functions) / count)
  const isRegular = (file) => callsIn(ofVarve.filter((one) => one.file === file)) >= pipelines / 2
  return {
    calls: Math.round(forEach(ofVarve)),
    files: [...new Set(ofVarve.map(({ file }) => file))].filter(isRegular).length,
    nodeCalls: Math.round(forEach(ofNode)),
    addonCalls: forEach(ofAddon),
    functions: [...mostFrequent(called), ...mostFrequent(ofAddon)].map((one) => ({ ...one, calls: forEach([one]) }))
  }
}

/** Returns a row for each mode. The bytes come first, because the count of calls ends all optimization. */
function countsOf(name, setup) {
  // Without their own threads, the compiler and the garbage collector do the same in every run.
  const node = [process.execPath, '--single-threaded-gc', '--no-concurrent-recompilation', '--import', probe]
  return withWarmServer(name, setup, { node, ipc: true, warmRounds: sized(8, 1) }, async (server, load) => {
    const round = roundOf(name)
    const [bytes, rows] = [{}, []]
    for (const mode of modes) bytes[mode] = await bytesOf(server, load[mode], round[mode], setup.rounds ?? sized(3, 1))
    for (const mode of modes) {
      const pipelines = round[mode] / (mode === 'alone' ? 1 : name === 'bullmq' ? connections : inFlight)
      const calls = await callsOf(server, load[mode], round[mode], pipelines, setup.checkout)
      rows.push({ name: `${name} ${mode}`, ...calls, ...bytes[mode] })
    }
    return rows
  })
}

/** Returns the instructions in each round, for each mode. Callgrind counts nothing until the server is warm. */
function instructionsOf(name, setup) {
  const out = join(setup.directory, `${name}.callgrind`)
  const pipes = `--vgdb-prefix=${join(setup.directory, 'vgdb')}`
  const callgrind = ['--tool=callgrind', '--instr-atstart=no', '--separate-threads=yes', `--callgrind-out-file=${out}`]
  const node = ['valgrind', ...callgrind, '--fair-sched=yes', pipes, process.execPath, '--single-threaded-gc']
  return withWarmServer(name, setup, { node, warmRounds: sized(32, 0) }, async (server, load) => {
    const control = (option) => promisify(execFile)('callgrind_control', [pipes, option, String(server.child.pid)])
    const all = modes.map(() => [])
    let dumps = 0
    await control('--instr=on')
    for (let round = 0; round < (setup.rounds ?? sized(5, 1)); round++) {
      for (const [i, mode] of modes.entries()) {
        // A short round could fall between two garbage collections.
        const count = sized(4, 1) * roundOf(name)[mode]
        await control('--zero')
        await load[mode](count)
        await control('--dump')
        const ofMainThread = readFileSync(`${out}.${++dumps}-01`, 'latin1')
        all[i].push(Math.round(/^totals: (\d+)/m.exec(ofMainThread)[1] / count))
      }
    }
    return all
  })
}

export async function run({ entries, directory, flags, rounds, profile, only = names, UsageError }) {
  const unknown = only.find((name) => !names.includes(name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${names.join(', ')} for this bench, not ${unknown}.`)
  if (process.platform === 'win32') throw new UsageError('This bench needs SIGSTOP, which Windows does not have.')
  const checkout = resolve(flags.checkout ?? root)
  if (!existsSync(programOf(checkout))) throw new UsageError(`--checkout takes a built checkout, not ${checkout}.`)
  const hasValgrind = flags.instructions && spawnSync('valgrind', ['--version']).status === 0
  if (flags.instructions && !hasValgrind)
    console.log('The instructions are skipped, because valgrind is not installed.')

  const setup = { checkout, directory, entries, rounds }
  const results = []
  for (const name of only) {
    const rows = await countsOf(name, setup)
    const instructions = hasValgrind ? await instructionsOf(name, setup) : undefined
    for (const [i, { functions, ...row }] of rows.entries()) {
      results.push(instructions ? { ...row, instructions: Math.min(...instructions[i]) } : row)
      if (instructions) console.log(`${row.name}, instructions in each round: ${instructions[i].join(', ')}`)
      if (!profile) continue
      console.log(`${row.name}, the most frequent functions:`)
      for (const { name, file, calls } of functions) console.log(`${calls.toFixed(2).padStart(9)}  ${name}  ${file}`)
    }
  }
  printRows(results)
  return { checkout, results }
}
