// Databases with the option shared. Several of them in one thread use the same socket and files as several processes.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { onTestFinished } from 'vitest'
import { openShared } from '../../../lib/database/open.ts'
import type { Database, OpenOptions } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from './databases.ts'

export type Options = OpenOptions<'utf8', 'utf8'>

export const codeOf = async (call: () => unknown): Promise<string> => (await failureOf(call)).code
export const isOwner = (db: Database): boolean | undefined => db.stats().shared?.isOwner

let joined = 0

/** Like a process, each has only its own index functions. It also has its own mirror, because the sizes of their caches differ. */
export async function join(path: string, options: Options = {}): Promise<Database> {
  const cache = options.memoryBudget === undefined && { blockCacheBytes: 2 ** 26 + joined++ }
  const db = await openShared<string, string>(path, { ...cache, ...options }, false, new Map())
  onTestFinished(() => db.close())
  return db
}

export async function pair(options: Options = {}): Promise<{ owner: Database; db: Database }> {
  const owner = await join(scratch(), options)
  return { owner, db: await join(owner.path, options) }
}

const program = `
  const { parentPort, workerData: { entry, path, gate } } = require('node:worker_threads')
  import(entry).then(async ({ open }) => {
    const db = await open(path, { shared: true })
    parentPort.on('message', (order) => {
      if (order === 'end') return parentPort.unref()
      if (order === 'push') db.list('jobs').push('job')
      const hang = () => {
        parentPort.postMessage('')
        Atomics.wait(gate, 0, 0)
        parentPort.postMessage(db.getSync('n'))
      }
      if (order === 'hang') return hang()
      // Hangs when the push is in the log, before a sync can end.
      const { records } = db.stats().writes
      const check = () => (db.stats().writes.records > records ? hang() : queueMicrotask(check))
      check()
    })
    parentPort.postMessage('')
  })`

/** Opens the database in a thread, which can hang, and end without closing it. */
export async function inThread(path: string) {
  const gate = new Int32Array(new SharedArrayBuffer(4))
  const entry = new URL('../../../dist/lib/index.js', import.meta.url).href
  const worker = new Worker(program, { eval: true, workerData: { entry, path, gate } })
  const kill = async (): Promise<void> => void (await worker.terminate())
  const order = (name: string, event: string): Promise<unknown> => {
    worker.postMessage(name)
    return once(worker, event)
  }
  onTestFinished(kill)
  await once(worker, 'message')
  return {
    kill,
    hang: () => order('hang', 'message'),
    pushAndHang: () => order('push', 'message'),
    runOutOfWork: () => order('end', 'exit'),
    /** Resolves to the value of 'n' that the thread reads before its event loop continues. */
    resume: () => {
      Atomics.store(gate, 0, 1)
      Atomics.notify(gate, 0)
      return once(worker, 'message')
    }
  }
}
