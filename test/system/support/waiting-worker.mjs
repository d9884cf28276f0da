// A program whose only work is to wait: a worker thread that is terminated, one that gets an element, and the main thread.
import { once } from 'node:events'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { open } from '../../../dist/lib/index.js'

const db = await open(isMainThread ? process.argv[2] : workerData, { attach: !isMainThread })
const jobs = db.list('jobs')

async function waitingWorker() {
  const worker = new Worker(new URL(import.meta.url), { workerData: db.path })
  await once(worker, 'message')
  return worker
}

if (isMainThread) {
  const [ended, served] = [await waitingWorker(), await waitingWorker()]
  await ended.terminate()
  const taken = once(served, 'message')
  const timedOut = await jobs.shift({ waitMs: 50 })
  await jobs.push('job')
  console.log(JSON.stringify([timedOut, (await taken)[0], await jobs.shift({ waitMs: 200 })]))
  await db.close()
} else {
  const taken = jobs.shift({ waitMs: Number.POSITIVE_INFINITY })
  // The read follows the first run of the pop.
  await jobs.size()
  parentPort.postMessage('waiting')
  parentPort.postMessage(await taken)
}
