// Measures the figures that the manual states, stores them in bench/results/manual.json, and rewrites the tables of the
// manual from that file. A section that is not chosen, is skipped or fails keeps its stored figures.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { machine as architecture, totalmem, type } from 'node:os'
import { inRoot } from '../../scripts/support/project.mjs'
import { runInChild } from '../support/child.mjs'
import { machine, writeJson } from '../support/report.mjs'
import { isTrial } from '../support/trial.mjs'
import { machinesOf, pageFiles, resultFile, withFigures } from './manual/pages.mjs'
import { sections, usualSections } from './manual/sections.mjs'

const textOf = (file) => readFileSync(inRoot(file), 'utf8')
const secondsSince = (start) => Math.round((performance.now() - start) / 1000)

/** What is stored with each section, because `--only` lets the sections come from different runs. */
function origin() {
  const { commit, ...processor } = machine()
  return {
    commit,
    date: new Date().toISOString().slice(0, 10),
    isTrial: isTrial(),
    machine: { ...processor, memoryGiB: Math.round(totalmem() / 2 ** 30), system: `${type()} ${architecture()}` }
  }
}

function measure(name, needs, { directory, engine }) {
  const bench = (names, options) => {
    const output = runInChild(
      [...names, ...Object.entries(options).map(([flag, value]) => `--${flag}=${value}`)],
      directory
    )
    if (output === undefined) throw new Error(`The benchmark ${names.join(' ')} has failed.`)
    return output
  }
  const start = performance.now()
  const figures = sections[name].measure(bench, { engine })
  const empty = figures.rows?.find(({ varve, other }) => !(varve > 0 && other > 0))
  if (empty) throw new Error(`The workload ${empty.name} has no rate.`)
  const used = [{ name: 'varve', version: JSON.parse(textOf('package.json')).version }, ...needs]
  const versions = Object.fromEntries(used.filter(({ version }) => version).map(({ name, version }) => [name, version]))
  return { versions, seconds: secondsSince(start), ...figures }
}

/** Adds the sections to the stored ones, and rewrites the pages. Returns all sections. */
function store(measured) {
  const all = { ...JSON.parse(textOf(resultFile)).sections, ...measured }
  writeJson(inRoot(resultFile), { sections: all })
  for (const file of pageFiles) writeFileSync(inRoot(file), withFigures(textOf(file), all))
  return all
}

/** Returns the chosen sections with their needs, and a line for each thing that is missing. */
function plan({ only = usualSections, engine, directory, UsageError }) {
  const unknown = only.find((name) => name !== 'pages' && !Object.hasOwn(sections, name))
  if (unknown !== undefined)
    throw new UsageError(`--only takes ${Object.keys(sections).join(', ')} or pages, not ${unknown}.`)
  if (engine !== undefined && !existsSync(engine))
    throw new UsageError(`--engine takes a file, and there is no ${engine}.`)
  const [ready, skips] = [[], []]
  for (const name of only.filter((name) => name !== 'pages')) {
    const needs = sections[name].needs({ directory })
    const missing = needs.filter(({ remedy }) => remedy)
    if (missing.length === 0) ready.push({ name, needs })
    skips.push(
      ...missing.map((need) => `The section ${name} is skipped, because it needs ${need.name}: ${need.remedy}.`)
    )
  }
  return { ready, skips }
}

export function run(options) {
  const { ready, skips } = plan(options)
  // Rewriting the pages changes the working tree, so the commit is read first.
  const [common, start, measured, failures] = [origin(), performance.now(), {}, []]
  const isStored = !isTrial() && !options.flags.busy
  for (const line of skips) console.log(line)
  for (const [i, { name, needs }] of ready.entries()) {
    console.log(`\n== Section ${i + 1} of ${ready.length}, after ${secondsSince(start)} s: ${name}`)
    try {
      measured[name] = { ...common, ...measure(name, needs, options) }
    } catch (error) {
      failures.push(`The section ${name} has failed. ${error.message}`)
      console.log(failures.at(-1))
      process.exitCode = 1
    }
    // An interrupted run keeps the sections that it has finished.
    if (isStored) store(measured)
  }
  console.log(`\n== Measured in ${secondsSince(start)} s: ${Object.keys(measured).join(', ') || 'nothing'}`)
  for (const line of [...skips, ...failures]) console.log(line)
  if (isStored) {
    const machines = machinesOf(store(measured))
    console.log(`Wrote ${[resultFile, ...pageFiles].join(', ')}.`)
    if (Object.values(machines).some(({ length }) => length > 1))
      console.log('The stored sections are from different machines. Measure all of them on one.')
  }
  return { sections: measured }
}
