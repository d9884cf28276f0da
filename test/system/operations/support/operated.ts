// Servers with an HTTP port that end with their test, and the commands of the manual aimed at them.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished } from 'vitest'
import { parse, stringify } from 'yaml'
import { open } from '../../../../lib/index.ts'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { run } from '../../../server/cli/support/in-process.ts'
import { scratch } from '../../../support/directory.ts'
import { noiseBytes } from '../../../support/layouts.ts'
import { blocksOf, pageAt } from '../../../support/pages.ts'
import { type Ended, type RunningServer, startServerProcess } from '../../../support/varve.ts'
import { ClusterProcesses, type Node } from '../../cluster/support/nodes.ts'
import { patiently } from './prometheus.ts'

export const page = pageAt('docs/cluster/alerts.md')
const [, restoring = ''] = pageAt('docs/backup/servers.md').split('\n## Restoring ')
const text = page + pageAt('docs/cluster/operations.md') + restoring
/** The commands for a bucket are left to archive.test.ts. */
export const commands = blocksOf({ path: '', text }, 'sh')
  .flatMap((block) => block.trim().split('\n'))
  .filter((line) => !line.includes('s3://'))

export interface Place {
  readonly port: number
  readonly httpPort: number
  readonly directory: string
  readonly backups: string
}

export type Member = Node & Place

interface OperatedCluster {
  readonly cluster: ClusterProcesses
  readonly members: readonly [Member, Member, Member]
  readonly httpPorts: readonly number[]
}

/** Every member has a table with the key `seed`. */
export async function startCluster(): Promise<OperatedCluster> {
  const path = scratch()
  const db = await open(join(path, 'data1'))
  await db.put('seed', 'x'.repeat(1_000))
  await db.flush()
  await db.close()
  const httpPorts = await steadyPorts(3)
  const placeOf = (id: number) => ({ httpPort: httpPorts[id - 1], backups: join(path, `backups${id}`) })
  const cluster = await ClusterProcesses.start({
    directoryOf: (id) => join(path, `data${id}`),
    yaml: (id) =>
      `http: { port: ${placeOf(id).httpPort} }\nbackup: { dir: ${placeOf(id).backups} }\narchive: { url: "${pathToFileURL(join(path, 'archive'))}" }\n`
  })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const members = cluster.nodes.map((node) => Object.assign(node, placeOf(node.id))) as [Member, Member, Member]
  return { cluster, members, httpPorts }
}

/** Stores 40 MiB, and lets all members send snapshots at 1 MiB/s. */
export async function prepareSlowSnapshots(cluster: ClusterProcesses): Promise<void> {
  for (let i = 0; i < 40; i++) await expect.poll(() => putLarge(cluster, i), patiently).toBeDefined()
  await cluster.applied()
  for (const node of cluster.nodes) {
    await cluster.kill(node)
    cluster.configure(node, (text) => {
      const config = parse(text)
      return stringify({ ...config, replication: { ...config.replication, snapshot_rate: '1MiB' } })
    })
  }
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
}

export async function putLarge(cluster: ClusterProcesses, i: number): Promise<unknown> {
  await using wire = await connect(await cluster.leader())
  return await wire.call('SET', `large${i}`, noiseBytes(i, 2 ** 20))
}

/** Starts a killed member with an empty directory, so that it needs a snapshot. */
export function returnEmpty(cluster: ClusterProcesses, member: Member): void {
  for (const name of readdirSync(member.directory)) rmSync(join(member.directory, name), { recursive: true })
  cluster.restart(member).catch(() => undefined)
}

export async function startAlone(
  env: Readonly<Record<string, string>> = {},
  path = scratch()
): Promise<Place & { readonly server: RunningServer }> {
  const [httpPort = 0] = await steadyPorts(1)
  const [directory, backups] = [join(path, 'data'), join(path, 'backups')]
  const args = ['--port', '0', '--http-port', String(httpPort), '--data-dir', directory]
  const server = await startServerProcess(args, { VARVE_BACKUP_DIR: backups, ...env })
  onTestFinished(() => server[Symbol.asyncDispose]())
  return { server, port: server.port, httpPort, directory, backups }
}

export const connect = ({ port }: { readonly port: number }): Promise<Wire> => Wire.connect({ host: '127.0.0.1', port })

/** Runs a command of the page, with the ports and directories of this place. `fetch` stands in for curl. */
export async function follow(line: string, { port, httpPort, directory, backups }: Place): Promise<Ended> {
  expect(commands).toContain(line)
  if (line.startsWith('curl')) {
    const answer = await fetch(`http://127.0.0.1:${httpPort}${line.slice(line.lastIndexOf('/'))}`)
    return { code: answer.ok || !line.includes('--fail') ? 0 : 22, stdout: await answer.text(), stderr: '' }
  }
  const [, input = '', words = ''] = /^(?:echo '(.*)' \| )?varve (.*)$/.exec(line) ?? []
  const args = words.split(' ').map((word) => ({ './data': directory, './backups': backups })[word] ?? word)
  const address = line.includes('./') ? [] : ['--host', '127.0.0.1', '--port', String(port)]
  return run([...args, ...address], { input: `${input}\n` })
}

/** Repeats the command until it succeeds, because the leader may change on a busy machine. */
export const succeeds = (line: string, place: Place, output = ''): Promise<void> =>
  expect.poll(() => follow(line, place), patiently).toMatchObject({ code: 0, stdout: expect.stringContaining(output) })
