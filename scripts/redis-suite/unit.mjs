// Runs one unit of Redis' tests, with a server and a directory of its own.
import { spawn } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { steadyPorts } from '../support/ports.mjs'
import { inRoot } from '../support/project.mjs'
import { TestedServer } from './server.mjs'

/**
 * @typedef {object} Result
 * @property {string} name
 * @property {'passed' | 'renamed' | 'failed' | 'skipped'} outcome `renamed`: only the name of an encoding differs.
 * @property {string} [detail] The error, or the reason for the skip.
 */

/**
 * @param {string} unit
 * @param {{ checkout: string, kind: 'varve' | 'redis', timeoutMs: number }} options
 * @returns {Promise<Result[]>}
 */
export async function runUnit(unit, { checkout, kind, timeoutMs }) {
  const directory = mkdtempSync(join(tmpdir(), 'varve-redis-suite-'))
  /** The last one is that of the innermost block. */
  const servers = []
  const control = {
    async start() {
      const own = mkdtempSync(join(directory, 'server-'))
      servers.push(new TestedServer(kind, (await steadyPorts(1))[0], own))
      await servers.at(-1).start()
    },
    restart: () => servers.at(-1).start(),
    wipe: () => servers.at(-1).wipe(),
    stop: () => servers.pop().stop()
  }
  let driver
  const cleanUp = () => {
    killGroup(driver)
    for (const server of servers) server.kill()
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
  }
  process.once('exit', cleanUp)
  try {
    // Tests write below their own folder.
    cpSync(join(checkout, 'tests'), join(directory, 'tests'), { recursive: true })
    await control.start()
    const args = [inRoot('scripts', 'redis-suite', 'driver.tcl'), String(servers[0].port), unit, kind]
    driver = spawn('tclsh', args, { cwd: directory, detached: true })
    return await follow(driver, servers, control, timeoutMs)
  } finally {
    process.off('exit', cleanUp)
    for (const server of servers) await server.stop()
    cleanUp()
  }
}

/** Tests start processes of their own, which belong to the driver's group. */
function killGroup(driver) {
  try {
    if (driver !== undefined) process.kill(-driver.pid, 'SIGKILL')
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}

/** Collects the driver's events. A test that hangs is ended by killing the server, which the driver then has restarted. */
async function follow(driver, servers, control, timeoutMs) {
  const results = []
  let [errors, running, isLate] = ['', '', false]
  driver.stderr.on('data', (bytes) => {
    errors += bytes
  })
  const watchdog = setInterval(() => {
    if (isLate) killGroup(driver)
    isLate = true
    servers.at(-1).kill()
  }, timeoutMs)
  try {
    for await (const line of createInterface({ input: driver.stdout })) {
      if (!line.startsWith('@')) continue
      const [event, ...fields] = line.slice(1).split(' ')
      const [name, detail] = fields.map((field) => Buffer.from(field, 'hex').toString())
      if (event === 'end') return results
      if (event === 'begin') running = name
      else if (event in control) await control[event]().then(() => driver.stdin.write(`${servers.at(-1).port}\n`))
      else if (isLate) results.push({ name, outcome: 'failed', detail: `no result after ${timeoutMs / 1000} s` })
      else results.push({ name, outcome: event, detail })
      isLate = false
      watchdog.refresh()
    }
  } finally {
    clearInterval(watchdog)
  }
  return [...results, { name: '(the rest of the unit)', outcome: 'failed', detail: `after "${running}": ${errors}` }]
}
