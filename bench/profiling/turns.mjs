// The longest turn of the main thread during very large calls and commands. Each group of cases has new processes.

import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { printFunctions } from '../support/profile.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import * as library from './turns/library.mjs'
import * as server from './turns/server.mjs'
import * as shapes from './turns/shapes.mjs'

const groups = { ...library, ...server, ...shapes }
const limitMs = 10
const shapeLimitMs = 100
const shapesShown = 10

/** Returns a sample for each of the watched processes, which are given by the names of their rows. */
async function watch(processes, work, isProfiled) {
  const all = Object.entries(processes)
  for (const [, watched] of all) await watched.ask('watch', { isProfiled })
  const startMs = performance.now()
  await work()
  const totalMs = performance.now() - startMs
  return Promise.all(all.map(async ([name, watched]) => ({ name, totalMs, ...(await watched.ask('gaps')) })))
}

function printProfile({ name, busiest }) {
  console.log(`${name}: ${busiest.ms} ms at ${busiest.atMs}`)
  printFunctions(busiest.functions)
}

function rowOf(name, samples) {
  const medianOf = (figureOf) => hundredths(median(samples.filter((one) => one.name === name).map(figureOf)))
  return {
    name,
    clockMs: medianOf(({ maxMs }) => maxMs),
    processorMs: medianOf(({ busiest }) => busiest.cpuMs ?? busiest.ms),
    garbageMs: medianOf(({ busiest }) => busiest.gcMs),
    blockedMs: medianOf(({ longest: [{ blockedMs = 0, stolenMs = 0 }] }) => Math.max(0, blockedMs - stolenMs)),
    totalMs: Math.round(medianOf(({ totalMs }) => totalMs))
  }
}

export async function run({ directory, only = Object.keys(groups), rounds = sized(3, 1), profile, UsageError }) {
  const unknown = only.find((name) => !Object.hasOwn(groups, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(groups).join(', ')}, not ${unknown}.`)
  const [samples, shapeSamples] = [[], []]
  const measureInto = (all) => async (processes, work) => all.push(...(await watch(processes, work, profile)))
  for (let round = 0; round < rounds; round++) {
    for (const name of only) {
      if (name in shapes && round > 0) continue
      const own = mkdtempSync(join(directory, `${name}-`))
      await groups[name](join(own, 'db'), measureInto(name in shapes ? shapeSamples : samples))
      rmSync(own, { recursive: true })
    }
  }
  const longest = shapeSamples
    .map((sample) => ({ sample, row: rowOf(sample.name, [sample]) }))
    .sort((a, b) => b.row.processorMs - a.row.processorMs)
    .slice(0, shapesShown)
  if (profile) for (const sample of [...samples, ...longest.map((one) => one.sample)]) printProfile(sample)
  const results = [...new Set(samples.map(({ name }) => name))].map((name) => rowOf(name, samples))
  const shapeRows = longest.map(({ row }) => row)
  printRows([...results, ...shapeRows])
  const judged = results.filter(({ name }) => !name.startsWith('without varve'))
  return {
    results: [...results, ...shapeRows],
    limits: [
      ...judged.map((row) => limit(row.name, Math.max(row.processorMs, row.blockedMs), limitMs, 'ms')),
      ...shapeRows.map((row) => limit(row.name, row.processorMs, shapeLimitMs, 'ms'))
    ]
  }
}
