// ShardedCluster: two or three groups of production code. Each process runs a member, a server and `Moves`. They all
// share one live map, which is always somewhat out of date.

import { type Clock, noop } from '../../../lib/internal/base.ts'
import type { Shard, ShardMap } from '../../base/topology/shards/map.ts'
import type { ShardRecord } from '../../base/topology/shards/record.ts'
import { slotCount } from '../../base/topology/slots.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import { Moves } from '../../cluster/shards/moves/moves.ts'
import { ProductionCluster } from '../production/cluster.ts'
import type { NodeContext, ProductionNode } from '../production/node.ts'
import type { ShardParts } from '../production/served.ts'
import type { ProductionSettings } from '../production/settings.ts'
import type { VirtualTime } from '../production/time.ts'
import { Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'
import type { Trace } from '../trace.ts'
import { CallNetwork } from './calls.ts'
import { Disks, peerOf } from './disks.ts'
import { Owners } from './owners.ts'
import { drawGroupSettings, type ShardClass } from './plan.ts'

interface ShardedOptions {
  readonly scheduler: Scheduler
  readonly time: VirtualTime
  readonly trace: Trace
  readonly random: Random
  readonly seedClass: ShardClass
}

const mapDelayMs = 200

/** The nodes of shard 2 are 21, 22 and 23. */
export const shardIdOf = (nodeId: number): string => String(Math.floor(nodeId / 10))

export class ShardedCluster {
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly shardIds: readonly [string, ...string[]]
  readonly groups: readonly ProductionCluster[]
  readonly nodes: readonly ProductionNode[]
  readonly calls: CallNetwork
  readonly disks: Disks | undefined
  readonly newGroup: (shardId: string, startShard: NodeContext['startShard']) => ProductionCluster
  readonly owners = new Owners()
  /** Is called before the next event when a member has applied a new record. */
  onStep: () => void = () => {}
  /** The most entries that a command of the simulation writes. They take one batch or a few. */
  readonly bulkCount: number
  readonly #random: Random
  readonly #moves = new Map<ProductionNode, Moves>()
  readonly #noted = new Map<ProductionNode, ShardRecord>()
  #liveMap: ShardMap | undefined

  constructor({ scheduler, time, trace, random, seedClass }: ShardedOptions) {
    const { skewMsMax = 0 } = seedClass
    this.scheduler = scheduler
    this.trace = trace
    this.#random = random
    this.bulkCount = seedClass.clients.collections === undefined ? 32 : random.chance(10) ? 2_100 : 200
    this.shardIds = random.chance(70) ? ['1', '2'] : ['1', '2', '3']
    this.calls = new CallNetwork({
      scheduler,
      trace,
      random: random.stream('calls'),
      nodesOf: (id) => this.group(id).nodes
    })
    this.disks = seedClass.hasLinks ? new Disks(this, random.stream('links')) : undefined
    const drawn = new Map<string, ProductionSettings>()
    this.newGroup = (id, startShard) => {
      const own = new Random(random.next())
      const settings = drawn.get(id) ?? drawGroupSettings(own.stream('settings'), seedClass)
      drawn.set(id, settings)
      return new ProductionCluster({
        scheduler,
        time,
        trace,
        random: own,
        settings,
        firstId: 10 * Number(id) + 1,
        startShard
      })
    }
    this.groups = this.shardIds.map((id) => {
      const group = this.newGroup(id, this.#startShard.bind(this))
      const skewMs = random.between(-skewMsMax, skewMsMax)
      for (const node of group.nodes) node.clockJumpMs = skewMs
      return group
    })
    this.nodes = this.groups.flatMap(({ nodes }) => nodes)
  }

  /** Includes those that were started from snapshots. */
  get allGroups(): readonly ProductionCluster[] {
    return this.disks === undefined ? this.groups : [...this.groups, ...this.disks.copies]
  }

  group(shardId: string): ProductionCluster {
    return this.groups[Number(shardId) - 1] as ProductionCluster
  }

  /**
   * Starts all nodes, and has each group record its slots. In half of the simulations, the first shard gets all of
   * them.
   */
  async bootstrap(): Promise<void> {
    const ownerIds = this.#random.chance(50) ? this.shardIds : [this.shardIds[0]]
    const startOf = (at: number): number => Math.floor((at * slotCount) / ownerIds.length)
    const map: ShardMap = {
      id: 'lakes',
      shards: this.shardIds.map((id) => this.#describe(id)),
      removedIds: [],
      ranges: ownerIds.map((shardId, at) => ({ first: startOf(at), last: startOf(at + 1) - 1, shardId, epoch: 1 }))
    }
    for (const shardId of this.shardIds) {
      await this.group(shardId).bootstrap()
      const owned = map.ranges.filter((range) => range.shardId === shardId)
      this.#record({ formatVersion: 1, shardId, owned, ended: [], map })
    }
  }

  /** Gives an order to the leader of a shard, if it has one. The order may be refused. */
  order(shardId: string, give: (moves: Moves) => Promise<void>): void {
    const { leader } = this.group(shardId)
    leader?.operate(() => give(this.#moves.get(leader) as Moves).catch(() => this.trace.note('refused', leader.id)))
  }

  /** What holds up the moves, for the report of a simulation in which they do not end. */
  obstacles(): string[] {
    return [...this.#moves.values()].flatMap(({ progress }) => progress?.obstacle ?? [])
  }

  /** Completes the work that must finish before the next event. Throws the first violation that was found. */
  async finishEvent(): Promise<void> {
    for (const node of this.nodes) {
      const record = node.store?.shard.record
      if (record === undefined || record === this.#noted.get(node)) continue
      this.#noted.set(node, record)
      if (!this.owners.note(record, node.applied)) continue
      this.#spread(record)
      this.onStep()
    }
    for (const group of this.allGroups) await group.finishEvent()
  }

  async end(): Promise<void> {
    for (const group of this.allGroups) await group.end()
  }

  #record(first: ShardRecord): void {
    if (this.owners.ranges.length > 0) return
    this.scheduler.after(25, () => this.#record(first))
    this.group(first.shardId).leader?.operate(({ shard }) => {
      if (shard.record === undefined) shard.change((record) => record ?? first).catch(() => undefined)
    })
  }

  #describe(id: string): Shard {
    const members = this.group(id).ids.map((nodeId) => {
      const name = `node-${nodeId}`
      const linked = this.disks && { id: String(nodeId), peer: [peerOf(String(nodeId))] }
      return { id: name, name, host: name, port: 6379, tls: false, peer: [], isOnline: true, ...linked }
    })
    return { id, name: id, members, leaderId: members[0]?.id, stamp: [0, 1, 0] }
  }

  #startShard(node: ProductionNode, store: ClusterMember, clock: Clock): ShardParts {
    const note = (fields: object | string, message?: string): void => {
      if (node.store === store) this.trace.note(`${message} ${JSON.stringify(fields, withMessages)}`, node.id)
    }
    const calls = this.calls.callsOf(shardIdOf(node.id), node, clock)
    const moves = new Moves({
      store,
      calls,
      clock,
      log: { info: note, warn: note },
      batchLimits: {
        entriesMax: Math.ceil(this.bulkCount / this.#random.oneOf([1, 5])),
        bytesMax: this.#random.oneOf([8_192, 65_536])
      }
    })
    this.#moves.set(node, moves)
    const links = this.disks?.startLinks(shardIdOf(node.id), node, store, clock)
    const liveMap = (): ShardMap | undefined => this.#liveMap
    return {
      calls,
      get map() {
        return liveMap()
      },
      start: noop,
      publish: noop,
      isDisplaced: () => false,
      close: () => {
        this.calls.ended(node)
        moves.close()
        void links?.close()
      }
    }
  }

  #spread({ map }: ShardRecord): void {
    const { ranges } = this.owners
    this.#liveMap ??= map
    this.scheduler.after(mapDelayMs, () => {
      this.#liveMap = { ...map, ranges }
    })
  }
}

const withMessages = (_: string, value: unknown): unknown => (value instanceof Error ? value.message : value)
