// Runs one step of the release check as a process, and judges how it has ended.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { releaseCheck } from '../../../test/tiers.mjs'
import { exitNotThere, root } from '../../support/project.mjs'
import { readSkips } from '../../support/skips.mjs'

/** @typedef {import('./plan.mjs').Step} Step */
/** @typedef {{ passed: number, failed: number, skipped?: number }} Counts */

/**
 * @typedef {object} Result
 * @property {string} name
 * @property {number} startedMs
 * @property {number} seconds
 * @property {Counts} [counts] Missing for a program that does not count its checks.
 * @property {string[]} skips
 * @property {string[]} faults Why the step has failed.
 * @property {string[]} omissions What it could not check on this machine. A step without faults and omissions has passed.
 * @property {string[]} remarks The times that a benchmark reports.
 * @property {import('../../support/times.ts').Times} times
 * @property {string} log The file with its output.
 */

/** A step that takes this long hangs. */
const hangMinutes = 30
/** A whole command line can be too long for the name of a file. */
const nameLengthMax = 100

/** These variables of the caller would change what a step runs or may skip. */
const overridden = [
  'CI',
  'VARVE_BENCH_TRIAL',
  'VARVE_LONG',
  'VARVE_SEED',
  'VARVE_SEEDS',
  'VARVE_SHAPES',
  'VARVE_SOURCES',
  'VARVE_INSTRUMENTED',
  'REWRITE'
]

/**
 * The process groups of the steps that are running.
 *
 * @type {Set<number>}
 */
const groups = new Set()

/** @type {(group: number, signal: NodeJS.Signals) => void} */
function signalGroup(group, signal) {
  try {
    process.kill(-group, signal)
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}

/** A signal from the terminal does not reach the steps, because each has a process group of its own. */
export function interruptSteps() {
  for (const group of groups) signalGroup(group, 'SIGINT')
}

/**
 * Returns the exit code, or says how the process has ended without one. It ends the processes that are left behind, which
 * would disturb later steps.
 *
 * @type {(args: string[], env: NodeJS.ProcessEnv, log: string) => Promise<number | string>}
 */
async function runProcess(args, env, log) {
  const output = openSync(log, 'w')
  const child = spawn(process.execPath, args, { cwd: root, env, stdio: ['ignore', output, output], detached: true })
  closeSync(output)
  groups.add(child.pid)
  try {
    const [code, signal] = await once(child, 'exit', { signal: AbortSignal.timeout(hangMinutes * 60_000) })
    return code ?? `It ended with ${signal}.`
  } catch (error) {
    if (error.name !== 'AbortError') throw error
    return `It did not end within ${hangMinutes} minutes.`
  } finally {
    groups.delete(child.pid)
    signalGroup(child.pid, 'SIGKILL')
  }
}

/** @type {(end: number | string) => string[]} */
function faultsOf(end) {
  if (typeof end === 'string') return [end]
  return end === 0 || end === exitNotThere ? [] : [`It ended with the exit code ${end}.`]
}

/** @type {(counts: Counts | undefined, skips: Map<string, string>) => string[]} */
function omissionsOf(counts, skips) {
  if (skips.size > 0)
    return [...skips]
      .filter(([name]) => !Object.hasOwn(releaseCheck.skips, name))
      .map(([name, reason]) => `It skipped "${name}" (${reason}), which test/tiers.mjs does not allow in a release.`)
  if (counts === undefined || counts.failed > 0) return []
  if (counts.skipped > 0) return ['It skipped tests without skipUnless() of test/support/skip.ts.']
  return counts.passed === 0 ? ['It ran no test.'] : []
}

/**
 * @param {Step} step
 * @param {string} directory receives the output
 * @returns {Promise<Result>}
 */
export async function runStep({ name, args, tagged }, directory) {
  const startedMs = Date.now()
  const base = join(directory, `${name.slice(0, nameLengthMax)} ${startedMs}`.replace(/\W+/g, '-'))
  const [log, summary, skipReport] = ['log', 'summary', 'skips'].map((ending) => `${base}.${ending}`)
  const env = {
    ...process.env,
    ...Object.fromEntries(overridden.map((variable) => [variable, undefined])),
    NO_COLOR: '1',
    VARVE_TAGGED: tagged,
    VARVE_TEST_SUMMARY: summary,
    VARVE_SKIP_REPORT: skipReport
  }
  const end = await runProcess(args, env, log)
  const { remarks = [], times = {}, ...rest } = existsSync(summary) ? JSON.parse(readFileSync(summary, 'utf8')) : {}
  const counts = rest.passed === undefined ? undefined : rest
  const skips = readSkips(skipReport)
  for (const path of [summary, skipReport]) rmSync(path, { force: true })
  return {
    name,
    startedMs,
    seconds: (Date.now() - startedMs) / 1000,
    counts,
    skips: [...skips.keys()],
    faults: faultsOf(end),
    omissions: end === exitNotThere ? ['This machine lacks something that it needs.'] : omissionsOf(counts, skips),
    remarks,
    times,
    log
  }
}
