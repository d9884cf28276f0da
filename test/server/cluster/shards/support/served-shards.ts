// ServedShards: groups of whole servers in this process, with real ports, which become shards without etcd. They stop at
// the end of the test.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { steadyPorts } from '../../../../../scripts/support/ports.mjs'
import { systemClock } from '../../../../../server/base/net/clock.ts'
import { mergeMaps, type ShardMap, slotsOfShard } from '../../../../../server/base/topology/shards/map.ts'
import { parseMap } from '../../../../../server/base/topology/shards/map-parser.ts'
import { type Slots, without } from '../../../../../server/base/topology/shards/slot-set.ts'
import type { ShardsView } from '../../../../../server/base/topology/shards/view.ts'
import { type ClusterView, leaderOf, leads } from '../../../../../server/base/topology/view.ts'
import { aloneMs } from '../../../../../server/cluster/member/membership/join.ts'
import type { MemberView } from '../../../../../server/cluster/member/view.ts'
import { logToLogger } from '../../../../../server/core/logging/log.ts'
import { keysAsNames } from '../../../../../server/start/listen.ts'
import { type Config, effectiveOf } from '../../../../../server/start/options.ts'
import { runServer, type Serving } from '../../../../../server/start/run.ts'
import { atEnd } from '../../../../support/cleanup.ts'
import { clusterScratch, excludeStallsFromTimers } from '../../../support/stalls.ts'

const untilMsMax = 60_000

export async function until(condition: () => unknown): Promise<void> {
  for (const endMs = Date.now() + untilMsMax; !(await condition()); await sleep(2))
    if (Date.now() > endMs) throw new Error(`This has not become true: ${condition}`)
}

/** A new node without peers first listens for a cluster that misses it. */
async function withoutWaitingAlone(work: () => Promise<unknown>): Promise<void> {
  const { after } = systemClock
  systemClock.after = (ms, call) => after(ms === aloneMs ? 0 : ms, call)
  await work().finally(() => (systemClock.after = after))
}

/**
 * All members share one event loop, so on a busy machine a read barrier can take more than the four seconds after which
 * a member is stale and disconnects its listeners. The tests of stale members use simulated time.
 */
function keepFresh({ server }: Serving): void {
  Object.defineProperty(server.cluster?.freshness ?? {}, 'isStale', { value: false })
}

export class ServedMember {
  readonly group: string
  readonly id: number
  readonly port: number
  readonly peerPort: number
  readonly logged: string[] = []
  /** A change applies from the next start on. */
  config: Config = {}
  /** Rejects if the last run has failed. */
  ended: Promise<void> | undefined
  #serving: Serving | undefined
  #stop = async (): Promise<void> => {}

  constructor(group: string, id: number, [port = 0, peerPort = 0]: readonly number[]) {
    this.group = group
    this.id = id
    this.port = port
    this.peerPort = peerPort
  }

  get isRunning(): boolean {
    return this.#serving !== undefined
  }

  get serving(): Serving {
    if (this.#serving === undefined) throw new Error(`Member ${this.id} of ${this.group} is not running.`)
    return this.#serving
  }

  get store(): Serving['served']['store'] {
    return this.serving.served.store
  }

  get view(): ClusterView {
    return this.store.cluster as ClusterView
  }

  get shards(): ShardsView {
    return this.serving.server.cluster?.shards as ShardsView
  }

  get shardId(): string {
    return this.shards.ownId as string
  }

  get map(): ShardMap {
    return this.shards.map as ShardMap
  }

  /** The map with which it would start again. */
  get savedMap(): ShardMap | undefined {
    const record = this.store.shard?.record
    return record && parseMap(mergeMaps(record.map, { ...record.map, ranges: record.owned }))
  }

  async start(): Promise<void> {
    const stopping = new AbortController()
    const stopped = once(stopping.signal, 'abort')
    const note = (line: string): void => void this.logged.push(line)
    this.#serving = await new Promise<Serving>((onServing, reject) => {
      this.ended = runServer({
        effective: effectiveOf({ port: this.port, config: this.config }),
        log: logToLogger('info', { info: note, warn: note, error: note }),
        names: keysAsNames,
        signal: stopping.signal,
        onListening: () => stopped,
        onServing,
        onRejoin: () => {}
      })
      const ended = this.ended.catch(reject)
      this.#stop = () => {
        stopping.abort()
        return ended
      }
    })
    keepFresh(this.#serving)
  }

  /** Skips what can take seconds: the handover, the drain, and the wait for writes that have lost their majority. */
  async stop(): Promise<void> {
    const serving = this.#serving
    this.#serving = undefined
    if (serving !== undefined) {
      Object.assign(serving.served.store.cluster ?? {}, { transferLeadership: async () => '' })
      const stopped = serving.server.stop(0)
      serving.served.node?.store.halt()
      await stopped
    }
    await this.#stop()
  }
}

type ConfigOf = (member: ServedMember) => Config

export class ServedShards {
  readonly members: ServedMember[] = []
  readonly #root = clusterScratch()
  readonly #configOf: ConfigOf

  private constructor(configOf: ConfigOf) {
    this.#configOf = configOf
    excludeStallsFromTimers()
    atEnd(() => Promise.all(this.members.map((member) => member.stop())))
  }

  /** Starts groups with these numbers of members, each as a cluster of its own. Member 1 leads. */
  static async unsharded(sizes: Record<string, number>, configOf: ConfigOf = () => ({})): Promise<ServedShards> {
    const site = new ServedShards(configOf)
    for (const [name, size] of Object.entries(sizes))
      for (let id = 1; id <= size; id++) site.members.push(new ServedMember(name, id, await steadyPorts(2)))
    await withoutWaitingAlone(() => Promise.all(site.members.map((member) => site.#start(member))))
    await until(() => Object.keys(sizes).every((name) => site.group(name).some(({ view }) => leads(view))))
    await until(() => site.members.every(({ view }) => view.peers.every(({ isConnected }) => isConnected)))
    return site
  }

  /** The first group has all slots. */
  static async start(sizes: Record<string, number>, configOf?: ConfigOf): Promise<ServedShards> {
    const site = await ServedShards.unsharded(sizes, configOf)
    const [first = '', ...others] = Object.keys(sizes)
    await site.leader(first).shards.found(first)
    for (const name of others) await site.add(name, first)
    await site.agreed()
    return site
  }

  get running(): readonly ServedMember[] {
    return this.members.filter(({ isRunning }) => isRunning)
  }

  group(name: string): readonly ServedMember[] {
    return this.running.filter(({ group }) => group === name)
  }

  member(name: string, id = 1): ServedMember {
    return this.members.find((member) => member.group === name && member.id === id) as ServedMember
  }

  leader(name: string): ServedMember {
    const leader = this.group(name).find(({ view }) => leads(view))
    if (leader === undefined) throw new Error(`Group ${name} has no leader.`)
    return leader
  }

  /** Adds a group to the cluster of another one. */
  async add(name: string, to: string): Promise<void> {
    await this.leader(name).shards.join(name, this.leader(to).map)
    this.leader(to).shards.learn(this.leader(name).map)
  }

  /** Resolves once the new member votes. */
  async addMember(name: string): Promise<ServedMember> {
    const member = new ServedMember(name, this.group(name).length + 1, await steadyPorts(2))
    const [{ view }, token] = [this.leader(name), randomUUID()]
    await view.membership?.invite({ name: String(member.id), as: 'voter', token, validMs: 600_000 })
    this.members.push(member)
    await this.#start(member, token)
    await until(() => view.members.every(({ role }) => role !== 'learner'))
    await this.caughtUp(name)
    return member
  }

  /** Resolves after the cleanup, when all members know the new owner. */
  async move(from: string, to: string, slots: Slots): Promise<void> {
    const [source, targetId] = [this.leader(from), this.leader(to).shardId]
    const order = { id: randomUUID(), sourceId: source.shardId, targetId, slots, bytesPerSecond: 2 ** 30 }
    await source.shards.moves.begin(order)
    await until(() => without(slots, slotsOfShard(source.map, targetId)).length === 0)
    await until(() => [...this.group(from), ...this.group(to)].every(({ store }) => !store.shard?.record?.move))
    await this.agreed()
  }

  /** Resolves when the running members of all shards have the same map, and have saved it. */
  agreed(): Promise<void> {
    const isShard = (name: string): boolean =>
      this.group(name).some(({ shards, shardId }) => shards.map?.removedIds.includes(shardId) === false)
    const maps = () => this.running.filter(({ group }) => isShard(group)).flatMap((one) => [one.map, one.savedMap])
    return until(() => new Set(maps().map((map) => JSON.stringify(map))).size === 1)
  }

  /** Resolves when the members of a group have applied all that is committed. */
  caughtUp(name: string): Promise<void> {
    const { commitIndex } = this.leader(name).view
    return until(() => this.group(name).every(({ view }) => view.appliedIndex >= commitIndex))
  }

  /** Resolves when another member leads. A leader gives up a transfer if the disk of its successor pauses for 1.5 s. */
  async handOver(name: string): Promise<void> {
    const { view } = this.leader(name)
    // This call spans all attempts, because a leader that steps down between two of them disconnects its clients.
    void (view as MemberView).transferLeadership(undefined, untilMsMax).catch(() => undefined)
    await until(async () => {
      if (leads(view)) await view.transferLeadership().catch(() => undefined)
      return (leaderOf(view)?.id ?? view.ownId) !== view.ownId
    })
  }

  #start(member: ServedMember, token?: string): Promise<void> {
    const given = this.#configOf(member)
    const group = this.members.filter((other) => other.group === member.group)
    member.config = {
      ...given,
      node: { id: member.id, role: member.id === 1 ? 'leader' : 'follower' },
      storage: { data_dir: join(this.#root, `${member.group}-${member.id}`), ...given.storage },
      replication: { port: member.peerPort, ...given.replication },
      // A busy machine must not cause elections.
      cluster: {
        election_timeout_ms: group.length > 1 ? 5_000 : 500,
        ...(token && { join_token: token }),
        ...given.cluster
      },
      peers: group.map(({ peerPort }) => ({ host: '127.0.0.1', port: peerPort }))
    }
    return member.start()
  }
}
