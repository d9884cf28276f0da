// How the server's rate grows with its I/O threads, beside Valkey and Kvrocks. Many connections send one request at a time.
//
// It is a model of a machine with many cores: each thread of the server may use only an eighth of one, so the client
// stays faster than all of them. It says nothing about latency. `busiestUs`, the processor time of the busiest thread for
// one request, comes from a run without that limit, and bounds the rate on any number of cores.

import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeCertificates } from '../../scripts/support/certificates.mjs'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { serving, spawnVarve, startRedisProcess } from '../../scripts/support/servers.mjs'
import { kvrocksProgram, startKvrocks } from '../support/kvrocks.mjs'
import { withNodes } from '../support/nodes.mjs'
import { floor, hundredths, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { encode } from '../support/watched-server.mjs'
import { withCrowd } from './cores/crowd.mjs'
import { cpuUsOfThreads, throttleThreads, whyNoThrottle } from './cores/threads.mjs'

const [fewThreads, manyThreads] = [1, 8]
const share = 8
const clients = sized(900, 20)
const keys = sized(100_000, 100)
const value = 'v'.repeat(100)
const valkeyProgram = () => process.env.VALKEY_PROGRAM || 'valkey-server'

const resp = {
  SET: (i) => encode(['SET', `k:${i}`, value]),
  GET: (i) => encode(['GET', `k:${i}`]),
  INCR: (i) => encode(['INCR', `n:${i}`]),
  HSET: (i) => encode(['HSET', `h:${i}`, 'name', value])
}
const gainsMin = { SET: 2.5, GET: 3, INCR: 2.5, HSET: 2 }

async function using(server, work) {
  try {
    return await work({ port: server.port, pid: server.child.pid })
  } finally {
    await server.end('SIGKILL')
  }
}

const withVarve = async (directory, threads, work, env = {}) =>
  using(
    await serving(spawnVarve(['--port', '0', '--data-dir', directory, '--io-threads', `${threads}`], { env })),
    work
  )

function withTls(directory, threads, work) {
  const fileOf = (name) => join(directory, 'certs', `${name}.pem`)
  makeCertificates(join(directory, 'certs'), ['127.0.0.1'])
  // With the default limit of connections, a machine with few descriptors would have no I/O threads.
  const env = {
    VARVE_TLS_CERT: fileOf('cert'),
    VARVE_TLS_KEY: fileOf('key'),
    VARVE_LIMITS_CONNECTIONS: `${2 * clients}`
  }
  const ca = readFileSync(fileOf('ca'))
  return withVarve(join(directory, 'data'), threads, (server) => work({ ...server, ca }), env)
}

/** `within` starts the server, and passes its port and process to `work`. */
const servers = {
  varve: { requests: resp, within: withVarve },
  tls: { requests: { SET: resp.SET, GET: resp.GET }, within: withTls },
  line: { requests: { PUT: (i) => `PUT k:${i} ${value}\n`, GET: (i) => `GET k:${i}\n` }, within: withVarve },
  leader: {
    requests: { SET: resp.SET, GET: resp.GET },
    within: (directory, threads, work) =>
      withNodes(
        directory,
        async (nodes) => {
          const id = await nodes.leader()
          return work({ port: nodes.port(id), pid: nodes.pid(id) })
        },
        // A throttled leader needs longer for each turn.
        { config: { server: { io_threads: threads } }, electionTimeoutMs: 5000 }
      )
  },
  valkey: {
    program: valkeyProgram,
    requests: resp,
    async within(directory, threads, work) {
      const [port] = await steadyPorts(1)
      const settings = { port, bind: '127.0.0.1', dir: directory, save: '', appendonly: 'yes', 'io-threads': threads }
      // A rewrite of its file would run in a child, which shares the main thread's limit.
      const flags = Object.entries({ ...settings, 'auto-aof-rewrite-percentage': 0 }).flatMap(([name, given]) => [
        `--${name}`,
        String(given)
      ])
      return using(Object.assign(await startRedisProcess(flags, { program: valkeyProgram() }), { port }), work)
    }
  },
  kvrocks: {
    program: kvrocksProgram,
    requests: resp,
    within: async (directory, threads, work) =>
      using(await startKvrocks(directory, { settings: { workers: threads } }), work)
  }
}

/** It begins to measure after at least `warmUps` replies. */
async function measureLoad({ pid, ...address }, requests, seconds, warmUps = 0) {
  return await withCrowd(address, clients, requests, async (answered) => {
    await sleep(500 * seconds)
    while (answered() < warmUps) await sleep(20)
    const before = { count: answered(), ms: performance.now(), cpuUs: cpuUsOfThreads(pid) }
    await sleep(1000 * seconds)
    const count = Math.max(1, answered() - before.count)
    const cpuUs = [...cpuUsOfThreads(pid)].map(([id, us]) => us - (before.cpuUs.get(id) ?? 0))
    return { rate: (1000 * count) / (performance.now() - before.ms), busiestUs: Math.max(...cpuUs) / count }
  })
}

/** The runs without a limit come first, so V8 has compiled the code before its threads are throttled. */
async function measureServer(server, { requests }, { seconds, isThrottled }) {
  const figures = {}
  const loads = Object.entries(requests).map(([name, requestOf]) => [
    name,
    Array.from({ length: keys }, (_, i) => Buffer.from(requestOf(i)))
  ])
  for (const [name, load] of loads) figures[name] = await measureLoad(server, load, seconds, keys + clients)
  if (!isThrottled) return figures
  const endThrottle = throttleThreads(server.pid, share)
  try {
    for (const [name, load] of loads) figures[name].rate = (await measureLoad(server, load, seconds)).rate
  } finally {
    endThrottle()
  }
  return figures
}

function rowsOf(runs, name) {
  return Object.keys(servers[name].requests).map((command) => {
    const of = (threads, figure) =>
      median(
        runs.filter((run) => run.name === name && run.threads === threads).map((run) => run.figures[command][figure])
      )
    return {
      name: `${command}, ${name}`,
      server: name,
      command,
      few: Math.round(of(fewThreads, 'rate')),
      many: Math.round(of(manyThreads, 'rate')),
      gain: hundredths(of(manyThreads, 'rate') / of(fewThreads, 'rate')),
      fewBusiestUs: hundredths(of(fewThreads, 'busiestUs')),
      manyBusiestUs: hundredths(of(manyThreads, 'busiestUs'))
    }
  })
}

export async function run({ directory, flags, rounds = sized(3, 1), seconds = sized(2, 0.1), UsageError }) {
  if (process.platform !== 'linux') throw new UsageError('Only Linux has I/O threads.')
  const wanted = flags.only?.split(',') ?? Object.keys(servers)
  const unknown = wanted.find((name) => servers[name] === undefined)
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(servers).join(', ')}, not ${unknown}.`)
  const isThere = ({ program }) => program === undefined || spawnSync(program(), ['--version']).status === 0
  const names = wanted.filter((name) => isThere(servers[name]))
  for (const name of wanted) if (!names.includes(name)) console.log(`${name} is left out, because it is not installed.`)
  const obstacle = whyNoThrottle()
  const isThrottled = obstacle === undefined
  const runs = []
  for (let round = 0; round < rounds; round++)
    for (const name of names)
      for (const threads of [fewThreads, manyThreads]) {
        console.log(`round ${round + 1} of ${rounds}: ${name} with ${threads} threads`)
        const place = join(directory, `${name}-${threads}-${round}`)
        mkdirSync(place)
        const measure = (server) => measureServer(server, servers[name], { seconds, isThrottled })
        runs.push({ name, threads, figures: await servers[name].within(place, threads, measure) })
      }
  const results = names.flatMap((name) => rowsOf(runs, name))
  printRows(results.map(({ server, command, ...row }) => row))
  console.log(`"few" and "many" are requests a second with ${fewThreads} and ${manyThreads} threads.`)
  console.log(
    isThrottled
      ? `They are a model of a larger machine, in which each thread has 1/${share} of a core.`
      : `They are those of this machine, whose cores the client shares. The model cannot run: ${obstacle}.`
  )
  const limited = isThrottled ? results.filter(({ server }) => server === 'varve') : []
  const limits = limited.map(({ name, command, gain }) => floor(`gain of ${name}`, gain, gainsMin[command]))
  return { isThrottled, share, clients, threads: [fewThreads, manyThreads], results, limits }
}
