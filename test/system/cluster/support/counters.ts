// Counters: programs that increment a key and read it back without a pause, through client libraries in their default
// settings. The programs themselves repeat nothing except in `pastLongFences`, and note every call that fails.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'
import { createClient, createCluster as createCluster6 } from 'redis'
import { createCluster as createCluster5 } from 'redis5'
import { Client } from '../../../../server/client/index.ts'
import { fenceWaitMs } from '../../../../server/core/commands/base/slots.ts'
import { clients, type Program } from '../../../server/support/programs.ts'
import { atEnd } from '../../../server/support/served.ts'
import { skipUnless } from '../../../support/skip.ts'
import { tracked } from '../../../support/varve.ts'
import { startBalancer } from './balancer.ts'
import { installRedisPy, pythonEnv } from './redis-py.ts'

/** Returns the result of the increment, and the value that is read afterwards. */
type Step = (key: string) => Promise<readonly [number, number]>
export type Library = readonly [name: string, connect: (ports: readonly number[]) => Promise<Step>]

const stepOf =
  (program: Pick<Program, 'incr' | 'get'>): Step =>
  async (key) => [Number(await program.incr(key)), Number(await program.get(key))]

async function varveClient(ports: readonly number[]): Promise<Step> {
  const client = await Client.connect({ addresses: ports.map((port) => `127.0.0.1:${port}`) })
  atEnd(() => client.close())
  return async (key) => [Number(await client.increment(key)), Number(await client.get(key))]
}

const rootsOf = (ports: readonly number[]) => ({
  rootNodes: ports.map((port) => ({ socket: { host: '127.0.0.1', port } }))
})

interface NodeRedis extends Pick<Program, 'incr' | 'get'> {
  on(event: 'error', listener: () => void): unknown
  connect(): Promise<unknown>
  destroy(): void
}

/** node-redis leaves TRYAGAIN to the program. It counts as a failure unless a handover has outlasted the wait of a call. */
function pastLongFences(client: NodeRedis): Step {
  let hasWaited = false
  const send = async <Result>(call: () => Promise<Result>): Promise<Result> => {
    const startMs = performance.now()
    return call().catch((error: unknown) => {
      if (!String(error).includes('TRYAGAIN Slots')) throw error
      hasWaited ||= performance.now() - startMs >= fenceWaitMs
      if (!hasWaited) throw error
      return send(call)
    })
  }
  return stepOf({ incr: (key) => send(() => client.incr(key)), get: (key) => send(() => client.get(key)) })
}

async function nodeRedis(client: NodeRedis): Promise<Step> {
  client.on('error', () => {})
  await client.connect()
  atEnd(() => client.destroy())
  return pastLongFences(client)
}

/** Starts a program that reads keys, and prints each with the result of its step or an error, as a line of JSON. */
export function programStep(command: string, args: readonly string[], env = process.env): Step {
  const child = spawn(command, args, { env, stdio: ['pipe', 'pipe', 'inherit'] })
  tracked(child)
  atEnd(() => void child.kill())
  // The end of the program is reported by the missing answer.
  child.stdin.on('error', () => {})
  type Result = string | readonly [number, number]
  const waiting = new Map<string, (result: Result) => void>()
  const lines = createInterface(child.stdout).on('line', (line) => {
    const [key, result]: [string, Result] = JSON.parse(line)
    waiting.get(key)?.(result)
  })
  let hasEnded = false
  lines.on('close', () => {
    hasEnded = true
    for (const resolve of waiting.values()) resolve('the program has ended')
  })
  return async (key) => {
    if (hasEnded) throw new Error('the program has ended')
    child.stdin.write(`${key}\n`)
    const result = await new Promise<Result>((resolve) => waiting.set(key, resolve))
    if (typeof result === 'string') throw new Error(result)
    return result
  }
}

async function redisPy(kind: string, ports: readonly number[]): Promise<Step> {
  const script = fileURLToPath(new URL('redis-py.py', import.meta.url))
  return programStep('python3', [script, kind, ...ports.map(String)], pythonEnv)
}

const hasRedisPy = skipUnless('redis-py', installRedisPy(), 'needs python3 with pip, and PyPI')

const ofPython: readonly Library[] = [
  ['redis-py Cluster', (ports) => redisPy('cluster', ports)],
  ['redis-py Sentinel', (ports) => redisPy('sentinel', ports)]
]

export const libraries: readonly Library[] = [
  ['varve/client', varveClient],
  ...clients.map(
    ([name, connect]): Library => [name, async (ports) => stepOf(await connect(ports, { login: {}, tls: undefined }))]
  ),
  ['node-redis 6 Cluster', (ports) => nodeRedis(createCluster6(rootsOf(ports)))],
  ['node-redis 5 Cluster', (ports) => nodeRedis(createCluster5(rootsOf(ports)))],
  ...(hasRedisPy ? ofPython : [])
]

/** node-redis with each of the settings that docs/cluster/clients.md gives for the loss of the leader. */
export const configuredLibraries: readonly Library[] = [
  [
    'node-redis 6 Cluster, early refresh',
    (ports) => nodeRedis(createCluster6({ ...rootsOf(ports), topologyRefreshOnReconnectionAttemptStrategy: 100 }))
  ],
  [
    'node-redis 5 Cluster, nodeAddressMap',
    async (ports) => {
      const balancer = await startBalancer(ports)
      return nodeRedis(createCluster5({ ...rootsOf(ports), nodeAddressMap: () => balancer }))
    }
  ],
  [
    'node-redis 5 Cluster, rediscover',
    (ports) => {
      const cluster = createCluster5(rootsOf(ports))
      cluster.on('node-reconnecting', () => {
        const lost = cluster.masters[0]?.client
        if (lost !== undefined) cluster._slots.rediscover(lost).catch(() => {})
      })
      return nodeRedis(cluster)
    }
  ]
]

/** A client that stays with one member and repeats no call. */
const plainLibrary = (port: number): Library => [
  `node-redis 6 at port ${port}`,
  () => nodeRedis(createClient({ socket: { host: '127.0.0.1', port } }))
]

/** These clients know only the first member. */
export const plainLibraries: readonly Library[] = [
  [
    'ioredis 6 plain',
    async ([port]) => {
      const client = new Redis({ host: '127.0.0.1', port: port as number }).on('error', () => {})
      atEnd(() => client.disconnect())
      return stepOf(client)
    }
  ],
  ['node-redis 6 plain', (ports) => plainLibrary(ports[0] as number)[1](ports)],
  ...(hasRedisPy ? [['redis-py plain', (ports) => redisPy('plain', ports)] satisfies Library] : [])
]

export class Counter {
  readonly library: string
  readonly failures: string[] = []
  /** Results that lack an acknowledged increment. */
  readonly losses: string[] = []
  steps = 0
  /** Increments without an acknowledgement, because a call failed or the library sent it twice. */
  surplus = 0
  /** The longest time between two acknowledged increments. */
  gapMs = 0
  readonly #running: Promise<void>
  #isEnding = false

  constructor(library: string, key: string, step: Step) {
    this.library = library
    this.#running = this.#run(key, step)
  }

  end(): Promise<void> {
    this.#isEnding = true
    return this.#running
  }

  async #run(key: string, step: Step): Promise<void> {
    let last = 0
    let lastMs = performance.now()
    while (!this.#isEnding) {
      try {
        const [count, read] = await step(key)
        if (count <= last || read < count) this.losses.push(`${key}: ${last}, then ${count}, read as ${read}`)
        this.surplus += count - last - 1
        this.gapMs = Math.max(this.gapMs, performance.now() - lastMs)
        this.steps++
        last = count
        lastMs = performance.now()
      } catch (error) {
        this.failures.push(`${this.library}: ${String(error)}`)
        await sleep(50)
      }
    }
  }
}

/** Starts three counters that share one client, for each library. */
export async function startCounters(ports: readonly number[], some = libraries, pauseMs = 0): Promise<Counter[]> {
  const connected = await Promise.all(
    some.map(async ([name, connect]) => {
      const step = await connect(ports)
      await step(name)
      return { name, step: pauseMs === 0 ? step : (key: string) => sleep(pauseMs, key).then(step) }
    })
  )
  const counters = connected.flatMap(({ name, step }) => [1, 2, 3].map((i) => new Counter(name, `${name} ${i}`, step)))
  atEnd(() => void Promise.all(counters.map((counter) => counter.end())))
  await progressOf(counters)
  return counters
}

/** Resolves when each counter has made some more steps. */
export async function progressOf(counters: readonly Counter[], more = 4): Promise<void> {
  const goals = counters.map(({ steps }) => steps + more)
  for (const endMs = performance.now() + 60_000; ; await sleep(10)) {
    const behind = counters.filter(({ steps }, i) => steps < (goals[i] ?? 0))
    if (behind.length === 0) return
    if (performance.now() > endMs)
      throw new Error(`no progress: ${behind.map(({ library, failures }) => failures.at(-1) ?? library).join(', ')}`)
  }
}
