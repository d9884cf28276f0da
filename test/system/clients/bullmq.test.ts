// BullMQ 5 and 6 and bull-board, unmodified: in one process, on a server, and on a cluster.

import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createBullBoard } from '@bull-board/api'
import { BullMQAdapter } from '@bull-board/api/bullMQAdapter'
import { ExpressAdapter } from '@bull-board/express'
import type {
  ConnectionOptions,
  FlowProducer,
  JobsOptions,
  Processor,
  Queue,
  QueueEvents,
  Worker,
  WorkerOptions
} from 'bullmq'
import * as bullmq6 from 'bullmq'
import * as bullmq5 from 'bullmq5'
import express from 'express'
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { serve } from '../../../server/start/index.ts'
import { eventually } from '../../server/core/scripts/support.ts'
import { atEnd } from '../../server/support/served.ts'
import { campaign } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { runNode, startServerProcess } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'

/** By the names of their packages. The tests use only calls that both versions have. */
const versions = { bullmq5: bullmq5 as unknown as typeof bullmq6, bullmq: bullmq6 }
type Version = keyof typeof versions
const allVersions = Object.keys(versions) as Version[]

const hourMs = 3_600_000
const addressOf = ({ port }: { port: number }) => ({ host: '127.0.0.1', port, connectTimeout: hourMs })
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

/** Creates the objects of BullMQ for one queue, and closes them after the test. */
class Jobs {
  readonly queue: Queue
  readonly errors: Error[] = []
  readonly #connection: ConnectionOptions
  readonly #library: typeof bullmq6

  constructor(version: Version, connection: ConnectionOptions, name = 'jobs') {
    this.#library = versions[version]
    this.#connection = connection
    this.queue = this.#own(new this.#library.Queue(name, { connection }))
  }

  /** No lock expires on a busy machine, and only a wake-up ends the wait of an idle worker. */
  worker(work: Processor | null, options: Partial<WorkerOptions> = {}): Worker {
    const patient = { connection: this.#connection, lockDuration: hourMs, drainDelay: 3_600 }
    return this.#own(new this.#library.Worker(this.queue.name, work, { ...patient, ...options }))
  }

  events(): QueueEvents {
    const options = { connection: this.#connection, lastEventId: '0', blockingTimeout: hourMs }
    return this.#own(new this.#library.QueueEvents(this.queue.name, options))
  }

  flows(): FlowProducer {
    return this.#own(new this.#library.FlowProducer({ connection: this.#connection }))
  }

  async add(count: number, opts: JobsOptions = {}): Promise<void> {
    await this.queue.addBulk(upTo(count).map((data) => ({ name: 'job', data, opts })))
  }

  async completed(count: number): Promise<void> {
    await expect.poll(() => this.queue.getCompletedCount(), eventually).toBe(count)
  }

  #own<T extends { close(): Promise<void>; on(name: 'error', hear: (error: Error) => void): unknown }>(made: T): T {
    made.on('error', (error) => this.errors.push(error))
    atEnd(() => made.close())
    return made
  }
}

const features: Record<string, (jobs: Jobs) => Promise<void>> = {
  async 'a flow runs its children first, and gives their results to the parent'(jobs) {
    const queueName = jobs.queue.name
    jobs.worker(async (job) => Object.values<number>(await job.getChildrenValues()).reduce((a, b) => a + b, job.data))
    const node = (data: number, ...children: object[]) => ({ name: 'sum', queueName, data, children }) as never
    const { job } = await jobs.flows().add(node(1, node(10), node(100, node(1_000), node(10_000))))
    expect(await job.waitUntilFinished(jobs.events())).toBe(11_111)
  },

  async 'a delayed job waits for its time, or until it is promoted'(jobs) {
    const started = new Map<string, number>()
    jobs.worker(async ({ name }) => void started.set(name, Date.now()))
    const late = await jobs.queue.add('late', {}, { delay: hourMs })
    const soon = await jobs.queue.add('soon', {}, { delay: 100 })
    await jobs.completed(1)
    expect([...started.keys(), await late.getState()]).toEqual(['soon', 'delayed'])
    expect(started.get('soon')).toBeGreaterThanOrEqual(soon.timestamp + 100)
    await late.promote()
    await jobs.completed(2)
  },

  async 'jobs run by priority, and in their order within a priority'(jobs) {
    for (const [name, priority] of Object.entries({ e: 2_000_000, c: 7, b: 1, d: 7, a: 0 })) {
      await jobs.queue.add(name, {}, { priority })
    }
    let order = ''
    jobs.worker(async ({ name }) => (order += name))
    await jobs.completed(5)
    expect(order).toBe('abcde')
  },

  async 'workers share a rate limit'(jobs) {
    await jobs.add(7)
    const startMs = Date.now()
    for (const _ of upTo(2)) jobs.worker(async () => {}, { limiter: { max: 2, duration: 100 } })
    await jobs.completed(7)
    expect(Date.now() - startMs).toBeGreaterThanOrEqual(290)
  },

  async 'another worker takes over a stalled job'(jobs) {
    await jobs.add(1)
    const dying = jobs.worker(null, { lockDuration: 50, skipStalledCheck: true })
    const taken = await dying.getNextJob('token')
    expect(await taken?.getState()).toBe('active')
    const stalled = once(jobs.events(), 'stalled')
    jobs.worker(async () => 'second', { stalledInterval: 50 })
    expect((await stalled)[0]).toEqual({ jobId: taken?.id })
    await jobs.completed(1)
    expect(await jobs.queue.getCompleted()).toMatchObject([{ returnvalue: 'second', stalledCounter: 1 }])
  },

  async 'a repeatable job runs as often as its scheduler says'(jobs) {
    await jobs.queue.upsertJobScheduler('often', { every: 50, limit: 3 })
    jobs.worker(async () => {})
    await jobs.completed(3)
    expect(await jobs.queue.getJobCountByTypes('waiting', 'active', 'delayed')).toBe(0)
    expect(await jobs.queue.getJobScheduler('often')).toMatchObject({ iterationCount: 3 })
  },

  async 'QueueEvents reports each step of a job that is retried'(jobs) {
    const heard: string[] = []
    const events = jobs.events()
    for (const name of ['added', 'waiting', 'active', 'progress', 'completed', 'failed'] as const) {
      events.on(name, () => heard.push(name))
    }
    const completed = once(events, 'completed')
    jobs.worker(async (job) => {
      if (job.attemptsMade === 0) throw new Error('first attempt')
      await job.updateProgress(50)
      return { text: 'Grüße 🌊' }
    })
    await jobs.queue.add('job', {}, { attempts: 2 })
    expect((await completed)[0]).toMatchObject({ returnvalue: { text: 'Grüße 🌊' } })
    expect(heard).toEqual(['added', 'waiting', 'active', 'waiting', 'active', 'progress', 'completed'])
  },

  async 'each job goes to one of several workers'(jobs) {
    const done: number[] = []
    for (const _ of upTo(3)) jobs.worker(async ({ data }) => done.push(data), { concurrency: 4 })
    await expect.poll(() => jobs.queue.getWorkersCount(), eventually).toBe(3)
    await jobs.add(100)
    await jobs.completed(100)
    expect(done.sort((a, b) => a - b)).toEqual(upTo(100))
  }
}

async function inProcess(): Promise<ConnectionOptions> {
  const server = await serve({ temporary: true })
  atEnd(() => server.close())
  return server.connection
}

async function overTcp(): Promise<ConnectionOptions> {
  const server = await serve({ temporary: true, port: 0 })
  atEnd(() => server.close())
  return addressOf({ port: server.port as number })
}

const tested = campaign<Version[]>('versions of BullMQ', { short: ['bullmq'], long: allVersions })

describe.each([
  ...tested.map((version) => [version, 'in one process', inProcess] as const),
  ...tested.map((version) => [version, 'on a server', overTcp] as const)
])('%s %s', (version, _, connect) => {
  test.each(Object.entries(features))('%s', async (_, run) => {
    const jobs = new Jobs(version, await connect())
    await run(jobs)
    expect(jobs.errors).toEqual([])
  })
})

test.each(tested)(
  '%s: in one process, everything can be closed in any order while a job is active',
  { tags: 'long' },
  async (version) => {
    const program = `
    import { once } from 'node:events'
    import { FlowProducer, Queue, QueueEvents, Worker } from '${version}'
    import { serve } from 'varve/server'
    for (const order of ['server first', 'server last', 'together']) {
      const server = await serve({ temporary: true })
      const options = { connection: server.connection, runRetryDelay: 3_600_000 }
      const worker = new Worker('jobs', () => closing, options)
      const closing = new Promise((resolve) => worker.on('closing', resolve))
      const all = [worker, new Queue('jobs', options), new QueueEvents('jobs', options), new FlowProducer(options)]
      await Promise.all([once(worker, 'active'), all[1].add('job', {}), ...all.map((one) => one.waitUntilReady())])
      if (order !== 'server last') for (const one of all) one.on('error', () => {})
      if (order === 'server first') await server.close()
      await Promise.all([order === 'together' && server.close(), ...all.map((one) => one.close())])
      await server.close()
      console.log(order)
    }`
    const stdout = 'server first\nserver last\ntogether\n'
    expect(await runNode(['--input-type=module', '-e', program])).toEqual({ code: 0, stdout, stderr: '' })
  }
)

async function cluster(): Promise<ClusterProcesses> {
  const started = await ClusterProcesses.start(withoutElections)
  atEnd(() => started[Symbol.asyncDispose]())
  return started
}

/** Adds 100 jobs, of which half wait or are active while `fail` runs, and then 10 more. */
async function expectNoLoss(jobs: Jobs, fail: () => Promise<void>): Promise<void> {
  const done = new Set<number>()
  let failed: Promise<void> | undefined
  // A job stalls if the reply that hands it to the worker is lost. On a busy machine others stall too, and run again.
  const stalls = { lockDuration: 1_000, stalledInterval: 200, maxStalledCount: 1_000 }
  const options = { ...stalls, concurrency: 5, drainDelay: 1, runRetryDelay: 100 }
  // A result that cannot be stored during a long election uses up an attempt.
  await jobs.add(100, { attempts: 1_000 })
  jobs.worker(async ({ data }) => {
    if (data >= 50) failed ??= fail()
    await failed
    done.add(data)
  }, options)
  await expect.poll(() => failed !== undefined, eventually).toBe(true)
  await failed
  for (const i of upTo(10)) await jobs.queue.add('job', 100 + i, { jobId: `later-${i}` })
  await jobs.completed(110)
  expect(done).toEqual(new Set(upTo(110)))
}

test.each(tested)('%s: jobs survive a kill of the server', { tags: 'long' }, async (version) => {
  const [port = 0] = await steadyPorts(1)
  const args = ['--port', String(port), '--data-dir', scratch()]
  let server = await startServerProcess(args)
  atEnd(() => server[Symbol.asyncDispose]())
  await expectNoLoss(new Jobs(version, addressOf({ port })), async () => {
    await server.end('SIGKILL')
    server = await startServerProcess(args)
  })
})

test.each(tested)(
  '%s: a follower serves every feature, and its clients outlast a kill of the leader',
  { tags: 'long' },
  async (version) => {
    const members = await cluster()
    const leader = await members.leader()
    const connection = addressOf(members.nodes.find((node) => node !== leader) as typeof leader)
    await Promise.all(
      Object.values(features).map(async (run, i) => {
        const jobs = new Jobs(version, connection, `feature-${i}`)
        await run(jobs)
        expect(jobs.errors).toEqual([])
      })
    )
    await expectNoLoss(new Jobs(version, connection), async () => {
      await members.kill(leader)
      await members.leader()
    })
  }
)

test.each(tested)('%s: clients of Sentinel follow the leader after a kill', { tags: 'long' }, async (version) => {
  const members = await cluster()
  await expectNoLoss(new Jobs(version, { sentinels: members.nodes.map(addressOf), name: 'varve' }), async () => {
    await members.kill(await members.leader())
    await members.leader()
  })
})

test('bull-board shows the jobs and the server, and retries a job', async () => {
  const jobs = new Jobs('bullmq', await inProcess())
  jobs.worker(async (job) => {
    await job.log(`attempt ${job.attemptsStarted}`)
    if (job.data === 1 && job.attemptsStarted === 1) throw new Error('no luck')
  })
  await jobs.add(3)
  await jobs.completed(2)
  const serverAdapter = new ExpressAdapter()
  createBullBoard({ queues: [new BullMQAdapter(jobs.queue)], serverAdapter })
  const http = express().use(serverAdapter.getRouter()).listen(0, '127.0.0.1')
  atEnd(() => http.close().closeAllConnections())
  await once(http, 'listening')
  const api = `http://127.0.0.1:${(http.address() as AddressInfo).port}/api`
  const get = async (path: string) => (await fetch(`${api}/${path}`)).json()
  expect(await get('queues?activeQueue=jobs&status=failed')).toMatchObject({
    queues: [{ name: 'jobs', counts: { completed: 2, failed: 1 }, jobs: [{ id: '2', failedReason: 'no luck' }] }]
  })
  const number = expect.toSatisfy((value: unknown) => typeof value === 'number')
  expect(await get('redis/stats')).toMatchObject({
    version: '8.2.0',
    mode: 'standalone',
    uptime: number,
    memory: { total: number, used: number, peak: number, fragmentationRatio: number },
    clients: { connected: number, blocked: number }
  })
  expect((await fetch(`${api}/queues/jobs/2/retry`, { method: 'PUT' })).ok).toBe(true)
  await jobs.completed(3)
  expect(await get('queues/jobs/2/logs')).toEqual(['attempt 1', 'attempt 2'])
})
