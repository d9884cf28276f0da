// The collections of the library, or the same structures in another store: a queue, a leaderboard with ranks, and hashes
// of ten fields. Each workload finds the store as the ones before have left it.

import { ok } from 'node:assert'
import { join } from 'node:path'
import { keyOf, makeRandom, scattered } from '../support/data.mjs'
import { printRows } from '../support/report.mjs'
import { openStore } from '../support/stores.mjs'
import { counted, timed } from '../support/timed.mjs'
import { sized } from '../support/trial.mjs'
import { engines } from './structures/stores.mjs'

const fieldsOfHash = 10
const expect = (holds) => ok(holds, 'The store has returned a wrong result.')

/** Calls `write` with each number below `entries`: the first half one at a time, and the others 64 at a time. */
function writes(name, entries, write) {
  const half = entries >>> 1
  return {
    [`${name}.c1`]: { calls: half, work: write },
    [`${name}.c64`]: { calls: entries - half, inFlight: 64, work: (i) => write(half + i) }
  }
}

function queueWorkloads(store, entries) {
  const jobOf = (number) => keyOf(number).padEnd(100, 'job')
  return {
    ...writes('queue.push', entries, (i) => store.push(jobOf(i))),
    ...writes('queue.shift', entries, async (i) => expect((await store.shift()) === jobOf(i)))
  }
}

function boardWorkloads(store, entries, random) {
  const playerOf = (number) => `player:${number}`
  // Each player gets points twice, and then has its number as its score.
  const addHalf = (number) => store.addPoints(playerOf(number), number / 2)
  const rank = async (number) => expect((await store.rank(playerOf(number))) === entries - 1 - number)
  return {
    'board.add': { calls: entries, inFlight: 64, work: (i) => addHalf(scattered(i, entries)) },
    ...writes('board.update', entries, (i) => addHalf(scattered(i, entries))),
    'board.rank': { work: () => rank(random(entries)) },
    'board.top': { work: async () => expect((await store.top(10))[9][1] === entries - 10) }
  }
}

function hashWorkloads(store, entries, random) {
  const hashes = Math.floor(entries / fieldsOfHash)
  const count = hashes * fieldsOfHash
  const userOf = (number) => `user:${number % hashes}`
  const fieldOf = (number) => `field-${Math.floor(number / hashes)}`
  const set = (number) => store.setField(userOf(number), fieldOf(number), keyOf(number))
  const get = async (number) => expect((await store.getField(userOf(number), fieldOf(number))) === keyOf(number))
  return {
    ...writes('hash.set', count, (i) => set(scattered(i, count))),
    'hash.get': { work: () => get(random(count)) },
    'hash.all': { work: async () => expect((await store.fields(userOf(random(count)))).length === fieldsOfHash) }
  }
}

export async function run(options) {
  const { entries, directory, only, seconds = sized(1, 0.01) } = options
  const path = join(directory, 'db')
  const store = await (options.engine === undefined ? engines.varve(path) : openStore(options, path))
  const isWanted = (name) => only?.includes(name) ?? true
  const results = []
  try {
    for (const workloadsOf of [queueWorkloads, boardWorkloads, hashWorkloads]) {
      const workloads = Object.entries(workloadsOf(store, entries, makeRandom()))
      for (const [name, workload] of workloads.slice(0, workloads.findLastIndex(([name]) => isWanted(name)) + 1)) {
        const result = await (workload.calls === undefined ? timed(seconds, workload) : counted(workload))
        if (isWanted(name)) results.push({ name, ...result })
      }
    }
  } finally {
    await store.close()
  }
  printRows(results)
  return { group: 'collections', results }
}
