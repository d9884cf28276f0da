// Runs programs side by side against one cluster in network namespaces, takes its leader away, and waits until each works
// again. The programs are in pulses/.
import { execFile } from 'node:child_process'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { PartedCluster } from '../../../../scripts/support/network/parted.mjs'
import { ServerProcess } from '../../../../scripts/support/servers.mjs'
import { clusterScratch } from '../../../server/support/stalls.ts'
import { scratch } from '../../../support/directory.ts'
import { root, tracked } from '../../../support/varve.ts'
import { calmElectionMs } from '../../cluster/support/nodes.ts'

export interface Program {
  readonly name: string
  /** The first one prints the calls that succeed. Further ones are workers. */
  readonly commands: readonly (readonly string[])[]
  /** Files beside those of pulses/ and workers/, by name. */
  readonly files?: Readonly<Record<string, string>>
}

export interface Loss {
  readonly fault: 'black hole' | 'kill'
  readonly isSharded?: boolean
  /** Parameters of Linux for the clients' namespace, each as `name=value`. */
  readonly sysctl?: readonly string[]
}

/** Without a timeout, a client waits until Linux gives its connection up, which takes over 15 minutes. */
const neverMs = 240_000
const etcd = 'http://10.77.0.254:2379'
const nowMs = (): number => Number(process.hrtime.bigint() / 1_000_000n)

class Running {
  readonly name: string
  readonly #processes: readonly ServerProcess[]

  constructor({ network }: PartedCluster, { name, commands, files = {} }: Program) {
    const cwd = scratch()
    for (const folder of ['pulses', 'workers']) cpSync(join(import.meta.dirname, folder), cwd, { recursive: true })
    for (const [file, text] of Object.entries(files)) writeFileSync(join(cwd, file), text)
    const options = { cwd, env: { ...process.env, LC_ALL: 'C.UTF-8' }, detached: true }
    this.name = name
    // Programs that start together would take the processor from the members, and cause an election.
    this.#processes = commands.map((command) => new ServerProcess(network.inside(0, ['nice', ...command]), options))
  }

  get said(): string {
    return this.#processes.map(({ output }) => output.replace(/^began \d+\n/gm, '').slice(-600)).join('\n')
  }

  /** The seconds until a call from after this moment has succeeded; undefined if none does. */
  async works(sinceMs: number): Promise<number | undefined> {
    const hasWorked = (): boolean =>
      [...(this.#processes[0]?.output ?? '').matchAll(/^began (\d+)\n/gm)].some(([, ms]) => Number(ms) > sinceMs)
    for (; !hasWorked(); await sleep(100))
      if (nowMs() > sinceMs + neverMs || this.#processes.some(({ isRunning }) => !isRunning)) return undefined
    return Math.round((nowMs() - sinceMs) / 100) / 10
  }

  async end(): Promise<void> {
    await Promise.all(this.#processes.map((one) => one.end()))
  }
}

async function runAtBridge({ network }: PartedCluster, command: readonly string[]): Promise<void> {
  const [program = '', ...args] = network.inside(0, command)
  await promisify(execFile)(program, args)
}

async function shard(cluster: PartedCluster, directory: string): Promise<void> {
  const { network } = cluster
  const urls = ['--listen-client-urls', etcd, '--advertise-client-urls', etcd]
  const server = new ServerProcess(network.inside(0, ['etcd', '--data-dir', join(directory, 'etcd'), ...urls]))
  tracked(server.child)
  const init = ['shards', 'init', '--name', 'a', '--wait', '600', '--host', network.addressOf(1)]
  await runAtBridge(cluster, [process.execPath, join(root, 'dist/server/cli.js'), ...init])
}

/** The first address is the hardest to lose: clients ask there first, and listen there for the next leader. */
async function leadByFirst(cluster: PartedCluster): Promise<void> {
  for (;;) {
    const { leader } = await cluster.oneLeader(neverMs)
    if (leader === 1) return
    await cluster.network.ask(leader, '*3\r\n$13\r\nVARVE.CLUSTER\r\n$8\r\nTRANSFER\r\n$1\r\n1\r', 5_000)
  }
}

async function secondsOf(all: readonly Running[]) {
  const sinceMs = nowMs()
  const seconds = await Promise.all(all.map((one) => one.works(sinceMs)))
  const stuck = all.filter((_, i) => seconds[i] === undefined).map(({ name, said }) => `${name}: ${said}`)
  return { stuck, seconds: Object.fromEntries(all.map(({ name }, i) => [name, seconds[i] ?? 'never'])) }
}

/** Returns false after an election, because a client that has connected to another member would not notice the fault. */
async function startAtFirst(cluster: PartedCluster, programs: readonly Program[], all: Running[]): Promise<boolean> {
  await leadByFirst(cluster)
  const term = await cluster.termMax()
  for (const program of programs) {
    all.push(new Running(cluster, program))
    await all.at(-3)?.works(0)
  }
  const { stuck } = await secondsOf(all)
  if ((await cluster.termMax()) !== term) return false
  expect(stuck).toEqual([])
  return true
}

/** Returns the seconds until each program worked again, the output of those that did not, and the time without a leader. */
export async function loseLeader(programs: readonly Program[], loss: Loss) {
  const { fault, isSharded, sysctl = [] } = loss
  const directory = clusterScratch()
  const sections = {
    server: { cluster_port: 19_000 },
    cluster: { election_timeout_ms: calmElectionMs },
    ...(isSharded && { shards: { etcd_endpoints: [etcd] } })
  }
  const cluster = new PartedCluster(directory, tracked, sections)
  const all: Running[] = []
  try {
    await cluster.oneLeader(neverMs)
    for (const setting of sysctl) await runAtBridge(cluster, ['sysctl', '-w', setting])
    if (isSharded) await shard(cluster, directory)
    while (!(await startAtFirst(cluster, programs, all))) await Promise.all(all.splice(0).map((one) => one.end()))
    if (fault === 'black hole') cluster.network.silence(1)
    await cluster.kill(1)
    const [result, { ms }] = await Promise.all([secondsOf(all), cluster.oneLeader(neverMs)])
    return { ...result, leaderMs: ms }
  } finally {
    await Promise.all(all.map((one) => one.end()))
    await cluster.close()
  }
}
