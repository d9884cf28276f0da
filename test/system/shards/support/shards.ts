// ShardProcesses: etcd, and groups of `varve serve` processes that `varve shards` turns into a sharded cluster.
import { hasEtcd, startEtcd } from '../../../../scripts/support/servers.mjs'
import type { ShardMap } from '../../../../server/base/topology/shards/map.ts'
import type { ShardsStatus } from '../../../../server/base/topology/shards/status.ts'
import { run as varve } from '../../../server/cli/support/in-process.ts'
import { askOnce } from '../../../server/support/ask.ts'
import { clusterScratch } from '../../../server/support/stalls.ts'
import { type ClusterOptions, ClusterProcesses, type Node } from '../../cluster/support/nodes.ts'

/** The arguments of `skipUnless`. */
export const needsEtcd = ['etcd', hasEtcd(), 'needs the Debian package etcd-server'] as const

export interface ShardsOptions {
  /** The number of members of each group, by its name. */
  readonly groups: Readonly<Record<string, number>>
  readonly optionsOf?: (name: string) => ClusterOptions
}

export class ShardProcesses {
  readonly etcd: Awaited<ReturnType<typeof startEtcd>>
  readonly groups = new Map<string, ClusterProcesses>()

  private constructor(etcd: ShardProcesses['etcd']) {
    this.etcd = etcd
  }

  /** Resolves when all groups are serving, each as a cluster of its own. */
  static async start({ groups, optionsOf }: ShardsOptions): Promise<ShardProcesses> {
    const shards = new ShardProcesses(await startEtcd(clusterScratch()))
    const starts = Object.entries(groups).map(async ([name, size]) => {
      const options = optionsOf?.(name)
      const { yaml: more = '' } = options ?? {}
      const etcd = `shards: { etcd_endpoints: ${JSON.stringify(shards.etcd.endpoints)} }`
      const yaml = (id: number) => `${etcd}\n${typeof more === 'string' ? more : more(id)}`
      return [name, await ClusterProcesses.start({ ...options, size, yaml })] as const
    })
    const outcomes = await Promise.allSettled(starts)
    for (const outcome of outcomes) if (outcome.status === 'fulfilled') shards.groups.set(...outcome.value)
    const failure = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failure === undefined) return shards
    await shards[Symbol.asyncDispose]()
    throw failure.reason
  }

  get nodes(): readonly Node[] {
    return [...this.groups.values()].flatMap(({ nodes }) => nodes)
  }

  group(name: string): ClusterProcesses {
    const group = this.groups.get(name)
    if (group === undefined) throw new Error(`There is no group "${name}".`)
    return group
  }

  /** The first member of a group, by default of the first group. */
  node(name?: string): Node {
    return (name === undefined ? this : this.group(name)).nodes[0] as Node
  }

  /** Runs `varve shards`, and returns its output. Rejects if it fails. */
  async run(args: readonly string[], { port }: Node = this.node()): Promise<string> {
    // By default, a change gives up after 20 s without etcd or a leader.
    const wait = args[0] === 'status' || args.includes('--wait') ? [] : ['--wait', '600']
    const { code, stdout, stderr } = await varve(['shards', ...args, ...wait, '--port', String(port)])
    if (code !== 0) throw new Error(`varve shards ${args.join(' ')} ended with ${code}:\n${stdout}${stderr}`)
    return stdout
  }

  add(name: string): Promise<string> {
    return this.run(['add', `127.0.0.1:${this.node(name).port}`, '--name', name])
  }

  /** Makes all groups shards. The first one has all slots until `rebalance` runs. */
  async join(): Promise<void> {
    const [first = '', ...others] = this.groups.keys()
    await this.run(['init', '--name', first])
    for (const name of others) await this.add(name)
  }

  async map(node: Node = this.node()): Promise<ShardMap> {
    const reply = (await askOnce(node, 'VARVE.SHARDS', 'MAP')) ?? ''
    return JSON.parse(reply.slice(reply.indexOf('\n'))).map
  }

  /** Undefined if the node does not answer. */
  async status(node: Node = this.node()): Promise<ShardsStatus | undefined> {
    const reply = await askOnce(node, 'VARVE.SHARDS', 'STATUS')
    return reply?.startsWith('$') ? JSON.parse(reply.slice(reply.indexOf('\n'))) : undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.etcd.stop(), ...[...this.groups.values()].map((group) => group[Symbol.asyncDispose]())])
  }
}
