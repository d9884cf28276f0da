// Four processes share one database of varve, and four others one of lmdb. The stores take turns, and the median of five
// rounds counts. Both have their default durability. Then the owner of varve is ended again and again, after a round of
// puts, which leaves a log to replay.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const rounds = sized(5, 1)
const roundMs = sized(400, 1)
const workloads = {
  'put, 1 at a time': { width: 1, putEvery: 1 },
  'put, 64 at a time': { width: 64, putEvery: 1 },
  'put, 4096 at a time': { width: 4096, putEvery: 1 },
  get: { width: 1, putEvery: 0 },
  '19 gets to 1 put': { width: 1, putEvery: 20 }
}

class Group {
  children = []
  #args

  constructor(store, directory, entries) {
    this.#args = [store, join(directory, store), entries]
  }

  async fillUp() {
    while (this.children.length < 4) {
      this.children.push(fork(new URL('../support/sharing-process.mjs', import.meta.url), this.#args))
      await answerOf(this.children.at(-1))
    }
  }

  ask(call, options) {
    return Promise.all(this.children.map((child) => ask(child, call, options)))
  }

  async rateOf(workload) {
    const startMs = performance.now()
    const calls = (await this.ask('load', { ...workload, roundMs })).reduce((sum, one) => sum + one)
    return Math.round((calls * 1000) / (performance.now() - startMs))
  }

  /** The time from the signal until each other process has completed a put through the next owner. */
  async takeoverMs(signal) {
    await this.fillUp()
    await this.rateOf(workloads['put, 64 at a time'])
    const [owner] = this.children.splice((await this.ask('isOwner')).indexOf(true), 1)
    const startMs = performance.now()
    const ended = end(owner, signal)
    await this.ask('outlive', owner.pid)
    const ms = Math.round(performance.now() - startMs)
    await ended
    return ms
  }
}

const answerOf = (child) =>
  new Promise((resolve, reject) => {
    const fail = () => reject(new Error('A process of the benchmark has ended.'))
    child.once('exit', fail).once('message', (answer) => {
      child.off('exit', fail)
      resolve(answer)
    })
  })

function ask(child, call, options) {
  child.send({ call, options })
  return answerOf(child)
}

const end = (child, signal) => child.kill(signal) && once(child, 'exit')

async function repeated(measure) {
  const figures = []
  for (let i = 0; i < rounds; i++) figures.push(await measure())
  return figures
}

export async function run({ entries, directory }) {
  const groups = ['varve', 'lmdb'].map((store) => new Group(store, directory, entries))
  try {
    for (const group of groups) await group.fillUp().then(() => ask(group.children[0], 'fill'))
    const results = []
    for (const [name, workload] of Object.entries(workloads)) {
      const rates = await repeated(async () => [await groups[0].rateOf(workload), await groups[1].rateOf(workload)])
      const [varve, lmdb] = [0, 1].map((i) => median(rates.map((round) => round[i])))
      results.push({ name, varve, lmdb, ratio: hundredths(varve / lmdb) })
    }
    printRows(results)
    const takeovers = []
    for (const [name, signal] of Object.entries({ 'after close': 'SIGTERM', 'after SIGKILL': 'SIGKILL' })) {
      const times = await repeated(() => groups[0].takeoverMs(signal))
      takeovers.push({ name: `takeover ${name}`, medianMs: median(times), longestMs: Math.max(...times) })
    }
    printRows(takeovers)
    const limits = [
      ...results.slice(0, 3).map(({ name, ratio }) => floor(name, ratio, 1, 'times lmdb')),
      ...takeovers.map(({ name, longestMs }) => limit(name, longestMs, 1000, 'ms'))
    ]
    return { results: [...results, ...takeovers], limits }
  } finally {
    await Promise.all(groups.flatMap(({ children }) => children.map((child) => end(child, 'SIGKILL'))))
  }
}
