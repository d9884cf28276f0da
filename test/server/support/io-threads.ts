// Servers with I/O threads that a test can pause or end.
import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import { expect, vi } from 'vitest'
import { Server, type ServerOptions } from '../../../server/start/server.ts'
import { atEnd, databaseStore } from './served.ts'

export interface Threaded {
  readonly server: Server
  /** In the order of their start. A connection goes to the first of those with the fewest. */
  readonly workers: readonly Worker[]
  /** A fault that is left at the end fails the test. */
  readonly faults: unknown[]
}

const forcing = Symbol.for('varve.io-threads')

/** With `forced` above 0, so many threads start at once and get every socket. Otherwise one starts when it is needed. */
export async function threaded(options: Partial<ServerOptions> = {}, forced = 3): Promise<Threaded> {
  const store = options.store ?? (await databaseStore())
  const [workers, faults]: [Worker[], unknown[]] = [[], []]
  const note = (worker: Worker): void => void workers.push(worker)
  process.on('worker', note)
  vi.stubEnv('NODE_OPTIONS', `--require ${JSON.stringify(join(import.meta.dirname, 'pausable-thread.cjs'))}`)
  const before = Reflect.get(globalThis, forcing)
  Reflect.set(globalThis, forcing, forced)
  atEnd(() => {
    Reflect.set(globalThis, forcing, before)
    vi.unstubAllEnvs()
    process.off('worker', note)
  })
  const server = await Server.listen({
    port: 0,
    ioThreads: 2,
    ...options,
    store,
    onFault: (error) => faults.push(error)
  })
  atEnd(async () => {
    await server.stop()
    expect(faults).toEqual([])
  })
  await expect.poll(() => workers.length).toBe(forced)
  return { server, workers, faults }
}

/** Resolves when the thread stands still, with a function that lets it go on. */
export async function paused(worker: Worker | undefined): Promise<() => void> {
  const state = new Int32Array(new SharedArrayBuffer(4))
  const resume = (): void => {
    Atomics.store(state, 0, 2)
    Atomics.notify(state, 0)
  }
  worker?.postMessage(state)
  await expect.poll(() => Atomics.load(state, 0), { interval: 1 }).toBe(1)
  atEnd(resume)
  return resume
}
