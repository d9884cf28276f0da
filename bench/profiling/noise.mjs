// The delays of the event loops of three members under a heavy load, and their causes. A delay that consists of processor
// time or of waiting for the disk is varve's. One that consists of waiting for a processor comes from the other threads.

import { fillKeys, makeNoise, metricsOf } from '../../scripts/support/noise.mjs'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { makeRandom } from '../support/data.mjs'
import { withNodes } from '../support/nodes.mjs'
import { printFunctions } from '../support/profile.mjs'
import { hundredths, limit, printRows } from '../support/report.mjs'
import { SleepWatch, sleepsIn } from '../support/sleeps.mjs'
import { isTrial, sized } from '../support/trial.mjs'

const delayMsMax = 100
/** The server's metric has this resolution too, so that the percentiles of both can be compared. */
const tickMs = 10
const turnsShown = 5
const causeNames = ['cpuMs', 'gcMs', 'waitingMs', 'blockedMs', 'diskMs', 'stolenMs']

/** @param {number} count */
const thousandthOf = (count) => Math.ceil(count / 1000)

function rowOf({ name, before, after, gaps: { processor, busiest, elapsedMs } }) {
  const percentOf = (ms) => Math.round((100 * ms) / elapsedMs)
  return {
    name,
    delayMs: hundredths(after.delayMs),
    longestDelayMs: hundredths(after.delayMsMax),
    ...(processor && {
      withoutWaitingMs: hundredths(Math.max(0, processor.withoutWaitingP999Ms - tickMs)),
      processorMs: processor.cpuP999Ms,
      mostProcessorMs: busiest.cpuMs,
      'running %': percentOf(processor.cpuMs),
      'waiting %': percentOf(processor.waitingMs)
    }),
    elections: Math.max(after.term - before.term, after.switches - before.switches)
  }
}

/** The means of the turns that decide the 99.9th percentile. */
function causesOf({ name, gaps: { longest, ticks, processor } }) {
  const turns = longest.slice(0, thousandthOf(ticks))
  const meanOf = (part) => hundredths(turns.reduce((sum, turn) => sum + turn[part], 0) / turns.length)
  const causes = (processor ? causeNames : ['gcMs']).map((part) => [part, meanOf(part)])
  return { name, turns: turns.length, meanMs: meanOf('ms'), ...Object.fromEntries(causes) }
}

function printTurns(title, turns) {
  const listed = (parts) => parts.flatMap(([name, ms]) => (ms >= 0.5 ? `${name} ${Math.round(ms)}` : [])).join(', ')
  console.log(title)
  for (const { ms, atMs, sleptIn, functions, ...turn } of turns.slice(0, turnsShown)) {
    const causes = listed(causeNames.map((name) => [name.slice(0, -2), turn[name]]))
    const sleeps = listed(Object.entries(sleptIn))
    console.log(`  ${Math.round(ms)} ms at ${hundredths(atMs / 1000)} s: ${causes}${sleeps && `; asleep in ${sleeps}`}`)
    printFunctions(functions)
  }
}

async function measure(nodes, httpPorts, { entries: keys, seconds, profile }) {
  const leader = await nodes.leader()
  const ids = [leader, ...nodes.ids.filter((id) => id !== leader)]
  const ofAll = (work) => Promise.all(ids.map(work))
  await fillKeys(nodes.port(leader), keys)
  const keep = turnsShown + thousandthOf((seconds * 1000) / tickMs)
  const watches = await ofAll(
    async (id) => new SleepWatch(await nodes.ask(id, 'watch', { isProfiled: profile, keep, tickMs }))
  )
  // Reading the metrics resets their delays, so that they cover only the load.
  const before = await ofAll((id) => metricsOf(httpPorts[id - 1]))
  const ports = { leader: nodes.port(leader), follower: nodes.port(ids[1]) }
  const done = await makeNoise(ports, { keys, seconds, below: makeRandom() })
  const after = await ofAll((id) => metricsOf(httpPorts[id - 1]))
  const gaps = await ofAll((id) => nodes.ask(id, 'gaps'))
  const members = ['leader', 'follower with KEYS', 'other follower'].map((name, i) => {
    const sleeps = watches[i].stop()
    for (const turn of [...gaps[i].longest, ...gaps[i].busy]) Object.assign(turn, sleepsIn(turn, sleeps))
    return { name, before: before[i], after: after[i], gaps: gaps[i] }
  })
  return { done, members }
}

export async function run({ directory, seconds = sized(600, 0.1), UsageError, ...request }) {
  if (!(seconds > 0)) throw new UsageError('--seconds takes a positive number.')
  const httpPorts = await steadyPorts(3)
  const config = (id) => ({ http: { port: httpPorts[id - 1] }, logging: { level: 'error' } })
  const work = (nodes) => measure(nodes, httpPorts, { ...request, seconds })
  const { done, members } = await withNodes(directory, work, { config, isWatched: true, mayElect: !isTrial() })
  for (const { name, gaps } of members) {
    printTurns(`${name}, the longest turns:`, gaps.longest)
    printTurns(`${name}, the turns with the most processor time:`, gaps.busy)
  }
  const [results, causes] = [members.map(rowOf), members.map(causesOf)]
  console.log(`${done.writes} small writes, ${done.longs} of 8 MiB, and ${done.lists.join(' + ')} listings`)
  printRows(results)
  console.log('The longest thousandth of the turns, as means:')
  printRows(causes)
  const limits = results.flatMap(({ name, delayMs, elections }) => [
    limit(`${name}: 99.9th percentile of the delay`, delayMs, delayMsMax, 'ms'),
    limit(`${name}: elections`, elections, 0, '')
  ])
  const gaps = Object.fromEntries(members.map(({ name, gaps }) => [name, gaps]))
  return { results, causes, limits, seconds, ...done, gaps }
}
