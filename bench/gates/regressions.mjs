// Runs ordinary programs on this checkout and on the last release, and reports the costs that have clearly grown.

import { readFileSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../scripts/support/project.mjs'
import { lastRelease } from '../../scripts/support/releases.mjs'
import { builtDirectoryOf } from '../support/builds.mjs'
import { UsageError } from '../support/request.mjs'
import { isTrial, sized } from '../support/trial.mjs'
import { costs } from './regressions/costs.mjs'
import { measure, programNames } from './regressions/measure.mjs'
import { compileProbe } from './regressions/probe.mjs'
import { compareSlowLoads, slowLimitOf } from './regressions/slow.mjs'
import { slowLoads } from './regressions/slow-loads.mjs'
import { compare, limitsOf, tolerances } from './regressions/verdict.mjs'

const tmpfsType = 0x01021994
const loadNames = Object.keys(slowLoads)
/** `slow` stands for all slow loads. */
const names = [...programNames, 'slow', ...loadNames]

/** @param {string} name */
async function sideOf(name) {
  const path = await builtDirectoryOf(name)
  return { name, path, version: JSON.parse(readFileSync(join(path, 'package.json'), 'utf8')).version }
}

/** @param {readonly import('./regressions/verdict.mjs').Comparison[]} comparisons */
function printTable(comparisons) {
  const marks = { ok: ' ', accepted: '*', worse: '!' }
  const rows = [['', '', ...Object.keys(tolerances).map((figure) => `${figure} `)]]
  for (const { program, verdicts } of comparisons.filter(({ failure }) => !failure)) {
    rows.push([program, 'baseline', ...verdicts.map(({ baseline }) => `${baseline} `)])
    rows.push(['', 'checkout', ...verdicts.map(({ checkout, verdict }) => checkout + marks[verdict])])
  }
  const widths = rows[0].map((_, column) => Math.max(...rows.map((row) => row[column].length)))
  const padded = (cell, column) => (column === 0 ? cell.padEnd(widths[0]) : cell.padStart(widths[column]))
  console.log(`\n${rows.map((row) => row.map(padded).join(' ')).join('\n')}\n! clearly worse   * accepted\n`)
}

/**
 * @param {object} request
 * @param {{ baseline?: string, checkout?: string }} request.flags
 * @param {string[]} [request.only]
 * @param {number} [request.rounds]
 * @param {string} request.directory
 * @param {(outcome: object) => unknown} request.save
 */
export async function run({ flags, only = names, rounds = sized(undefined, 1), directory, save }) {
  const unknown = only.find((name) => !names.includes(name))
  if (unknown !== undefined) throw new UsageError(`There is no program ${unknown}. --only takes ${names.join(', ')}.`)
  const programs = only.filter((name) => programNames.includes(name))
  const loads = loadNames.filter((name) => only.includes('slow') || only.includes(name))
  if (process.platform !== 'linux') throw new UsageError('The benchmark regressions reads /proc. Run it on Linux.')
  if (statfsSync(directory).type === tmpfsType && !isTrial())
    throw new UsageError(`${directory} is on tmpfs, where Linux counts no writes. Choose a disk with --directory.`)

  const checkout = await sideOf(flags.checkout ?? root)
  const sides = { baseline: await sideOf(flags.baseline ?? sized(lastRelease.version, root)), checkout }
  for (const [side, { version, path }] of Object.entries(sides)) console.log(`${side}: varve ${version} in ${path}`)
  const library = compileProbe(directory)
  const results = []
  for (const program of programs) {
    const measureSide = async (side, round) => {
      const startMs = performance.now()
      const figures = await measure(program, { checkout: sides[side].path, parent: directory, library })
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
      console.log(`${results.length + 1}/${programs.length} ${program}, round ${round} on the ${side}: ${seconds} s`)
      return figures
    }
    const result = await compare(program, measureSide, { version: sides.baseline.version, costs, rounds })
    if (result.failure) console.error(`${program} has failed on the ${result.failure.side}. ${result.failure.message}`)
    results.push(result)
    save({ ...sides, results })
  }
  if (results.length > 0) printTable(results)
  const slow = await compareSlowLoads(loads, sides, directory)
  return { ...sides, results, slow, limits: [...slow.map(slowLimitOf), ...limitsOf(results)] }
}
