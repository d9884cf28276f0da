// Compares the random gets of one attached worker thread with those of four. The median of five rounds counts.

import { once } from 'node:events'
import { join } from 'node:path'
import { isMainThread, parentPort, threadId, Worker, workerData } from 'node:worker_threads'
import { open } from '../../dist/lib/index.js'
import { each, keyOf, makeRandom } from '../support/data.mjs'
import { floor, hundredths, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const value = 'v'.repeat(100)
const roundMs = sized(600, 1)
const sliceCalls = 1024

export async function run({ entries, directory }) {
  const db = await open(join(directory, 'threads'))
  await each(entries, 64, (i) => db.put(keyOf(i), value))
  await db.compact()
  const workers = Array.from(
    { length: 4 },
    () => new Worker(new URL(import.meta.url), { workerData: { path: db.path, entries } })
  )
  const answersOf = async (some) => (await Promise.all(some.map((worker) => once(worker, 'message')))).flat()
  const rateOf = async (count, call) => {
    const some = workers.slice(0, count)
    const startMs = performance.now()
    for (const worker of some) worker.postMessage(call)
    const calls = (await answersOf(some)).reduce((sum, one) => sum + one)
    return Math.round((calls * 1000) / (performance.now() - startMs))
  }
  await answersOf(workers)
  await rateOf(4, 'get')
  const rounds = []
  for (let i = 0; i < 5; i++) rounds.push([await rateOf(1, 'get'), await rateOf(4, 'get')])
  const [one, four] = [0, 1].map((i) => median(rounds.map((round) => round[i])))
  const results = [
    { name: 'get, 1 worker', perSecond: one },
    { name: 'get, 4 workers', perSecond: four },
    { name: 'put, 4 workers with 64 at a time', perSecond: await rateOf(4, 'put') }
  ]
  await Promise.all(workers.map((worker) => worker.terminate()))
  await db.close()
  printRows(results)
  return { results, limits: [floor('gets of four workers', hundredths(four / one), 1.7, 'times those of one')] }
}

async function work({ path, entries }) {
  const db = await open(path, { attach: true })
  const random = makeRandom(threadId)
  const get = async () => {
    if ((await db.get(keyOf(random(entries)))) !== value) throw new Error('A worker has read a wrong value.')
  }
  const put = () => db.put(keyOf(random(entries)), value)
  parentPort.on('message', async (call) => {
    let calls = 0
    for (const endMs = performance.now() + roundMs; performance.now() < endMs; calls += sliceCalls)
      await (call === 'get' ? each(sliceCalls, 1, get) : each(sliceCalls, 64, put))
    parentPort.postMessage(calls)
  })
  parentPort.postMessage(0)
}

if (!isMainThread) await work(workerData)
