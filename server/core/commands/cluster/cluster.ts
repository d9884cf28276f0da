// CLUSTER, READONLY, READWRITE, ASKING: present the cluster to clients of Redis Cluster. In each shard the leader, or the
// last known one, is the master, and all other members are replicas.
//
// READONLY allows reads of its connection to be as old as `cluster.max_staleness_ms`. Without that setting it only
// lets a follower answer reads on its cluster port.

import { type Arguments, argument, shownText } from '../../../base/protocol/description.ts'
import { refusalText } from '../../../base/protocol/refusals.ts'
import {
  arrayReply,
  emptyArray,
  errorReply,
  integerReply,
  ok,
  pairsReply,
  type Reply,
  textValue
} from '../../../base/protocol/reply.ts'
import { nodeIdOf } from '../../../base/topology/node-id.ts'
import { type Shard, slotsOfShard } from '../../../base/topology/shards/map.ts'
import {
  allSlots,
  intersectionOf,
  type Slots,
  sizeOf,
  slotsText,
  unionOf,
  without
} from '../../../base/topology/shards/slot-set.ts'
import { slotCount, slotOf } from '../../../base/topology/slots.ts'
import { lastLeaderOf } from '../../../base/topology/view.ts'
import type { Caller, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { wholeNumberOf } from '../base/number.ts'
import { isOnline, offsetOf, replicasOf } from './replicas.ts'
import { slotMigrations } from './slot-migrations.ts'

interface ShownNode {
  readonly id: string
  readonly host: string
  /** The cluster port, if the member has one. */
  readonly port: number
  readonly tls: boolean
  readonly isOwn: boolean
  readonly isOnline: boolean
  /** False for the master, and for the members of this group that are joining or leaving. */
  readonly isReplica: boolean
  /** 0 for the members of other shards. */
  readonly offset: number
}

interface ShownShard {
  readonly nodes: readonly ShownNode[]
  /** The leader, or the last known one. */
  readonly master: ShownNode | undefined
  readonly slots: Slots
  readonly epoch: number
}

/**
 * Returns the shards in the terms of Redis Cluster. An unsharded cluster is one shard with all slots. A member
 * describes its own group from its own view, and the other shards from the map. Its own shard comes first. Displaced
 * members are left out.
 */
function layoutOf(cluster: ServedCluster): readonly [ShownShard, ...ShownShard[]] {
  const { shards } = cluster
  if (shards?.map === undefined || shards.ownId === undefined) return [ownShard(cluster, allSlots)]
  const { map, ownId } = shards
  const others = map.shards
    .filter(({ id }) => id !== ownId)
    .map((shard) => ({ ...shard, members: shard.members.filter(({ id }) => !shards.isDisplaced(id)) }))
  return [
    ownShard(cluster, slotsOfShard(map, ownId)),
    ...others.map((shard) => otherShard(shard, slotsOfShard(map, shard.id), shards.isReachable(shard.id)))
  ]
}

function ownShard(cluster: ServedCluster, slots: Slots): ShownShard {
  const { view, ports } = cluster
  const master = lastLeaderOf(view)
  const replicas = replicasOf(cluster)
  const members = view.members.filter(({ id }) => !cluster.shards?.isDisplaced(id))
  const nodes = members.map((member) => ({
    id: nodeIdOf(member.id),
    host: member.host,
    port: ports.of(member),
    tls: member.tls,
    isOwn: member.id === view.ownId,
    isOnline: isOnline(cluster, member),
    isReplica: replicas.some(({ id }) => id === member.id),
    offset: offsetOf(cluster, member)
  }))
  return { nodes, master: nodes[members.findIndex(({ id }) => id === master?.id)], slots, epoch: view.epoch }
}

function otherShard({ members, leaderId, stamp: [, term] }: Shard, slots: Slots, isReachable: boolean): ShownShard {
  const nodes = members.map((member) => ({
    id: nodeIdOf(member.id),
    host: member.host,
    port: member.clusterPort ?? member.port,
    tls: member.tls,
    isOwn: false,
    isOnline: isReachable && (member.isOnline || member.id === leaderId),
    isReplica: member.id !== leaderId,
    offset: 0
  }))
  return { nodes, master: nodes.find(({ isReplica }) => !isReplica), slots, epoch: term }
}

const noCluster = errorReply('This instance has cluster support disabled')

/** A client that sends one of these commands understands redirects, so it gets MOVED in place of READONLY. */
function inCluster(caller: Caller, answer: (cluster: ServedCluster) => Reply): Reply {
  const { cluster } = caller.server
  if (cluster === undefined || (caller.isProbing && cluster.shards?.map === undefined)) return noCluster
  caller.isClusterClient = true
  return answer(cluster)
}

interface Subcommand {
  readonly arity?: number
  readonly flags?: Command['flags']
  readonly usage?: string
  readonly summary: string
  readonly answer: (cluster: ServedCluster, args: Arguments) => Reply
}

const subcommand = (word: string, { arity = 2, flags = [], usage, summary, answer }: Subcommand): Command => ({
  name: `CLUSTER ${word}`,
  arity,
  flags,
  group: 'cluster',
  ...(usage === undefined ? {} : { usage }),
  summary,
  serve: (caller, args) => inCluster(caller, (cluster) => answer(cluster, args))
})

/** The master followed by its replicas, the order that clients expect. Empty if no leader has ever been known. */
const servingNodes = ({ master, nodes }: ShownShard): readonly ShownNode[] =>
  master === undefined ? [] : [master, ...nodes.filter(({ isReplica }) => isReplica)]

const slots = subcommand('SLOTS', {
  summary: 'The ranges of slots, each with its master and its replicas.',
  answer: (cluster) => {
    const ranges = layoutOf(cluster).flatMap((shard) => {
      const nodes = servingNodes(shard)
        .filter((node) => node.isOnline || node === shard.master)
        .map(({ host, port, id }) => arrayReply([textValue(host), integerReply(port), textValue(id), emptyArray]))
      return nodes.length === 0 ? [] : shard.slots.map(([first, last]) => ({ first, last, nodes }))
    })
    ranges.sort((a, b) => a.first - b.first)
    return arrayReply(
      ranges.map(({ first, last, nodes }) => arrayReply([integerReply(first), integerReply(last), ...nodes]))
    )
  }
})

const shards = subcommand('SHARDS', {
  summary: 'The shards, with details of each member.',
  answer: (cluster) =>
    arrayReply(
      layoutOf(cluster)
        .filter(({ master }) => master !== undefined)
        .map(shardReply)
    )
})

const shardReply = (shard: ShownShard): Reply =>
  pairsReply([
    ['slots', arrayReply(shard.slots.flat().map((slot) => integerReply(slot)))],
    ['nodes', arrayReply(servingNodes(shard).map(nodeReply))]
  ])

const nodeReply = (node: ShownNode): Reply =>
  pairsReply([
    ['id', textValue(node.id)],
    [node.tls ? 'tls-port' : 'port', integerReply(node.port)],
    ['ip', textValue(node.host)],
    ['endpoint', textValue(node.host)],
    ['role', textValue(node.isReplica ? 'replica' : 'master')],
    ['replication-offset', integerReply(node.offset)],
    ['health', textValue(node.isOnline ? 'online' : 'failed')]
  ])

const nodes = subcommand('NODES', {
  summary: 'The members as lines, as Redis writes them.',
  answer: (cluster) => {
    const lines = layoutOf(cluster).flatMap((shard) => shard.nodes.map((node) => `${nodeLine(shard, node)}\n`))
    return { kind: 'text', text: lines.join('') }
  }
})

function nodeLine({ master, slots: owned, epoch }: ShownShard, node: ShownNode): string {
  const { id, host, port, isOwn, isOnline } = node
  const isMaster = node === master
  const flags = [...(isOwn ? ['myself'] : []), isMaster ? 'master' : 'slave', ...(isOnline ? [] : ['fail?'])]
  // Members have no Redis cluster bus, so the client port stands in place of the bus port. The ping times are 0, as for
  // nodes without pending pings.
  const place = `${host}:${port}@${port}`
  const masterId = isMaster || master === undefined ? '-' : master.id
  const words = [id, place, flags.join(','), masterId, 0, 0, epoch, isOnline ? 'connected' : 'disconnected']
  return [...words, ...(isMaster && owned.length > 0 ? [slotsText(owned)] : [])].join(' ')
}

const replicaLines = (word: string): Command =>
  subcommand(word, {
    arity: 3,
    flags: ['admin', 'dangerous'],
    usage: '<node-id>',
    summary: 'The lines of CLUSTER NODES for the replicas of the master.',
    answer: (cluster, args) => {
      const asked = shownText(argument(args, 0), 128)
      const shard = layoutOf(cluster).find((each) => each.nodes.some(({ id }) => id === asked))
      if (shard === undefined) return errorReply(`Unknown node ${asked}`)
      if (asked !== shard.master?.id) return errorReply('The specified node is not a master')
      return arrayReply(shard.nodes.filter(({ id }) => id !== asked).map((node) => textValue(nodeLine(shard, node))))
    }
  })

const slotsOf = (some: readonly ShownShard[]): Slots => unionOf(...some.map((shard) => shard.slots))

const info = subcommand('INFO', {
  summary: 'The state of the cluster.',
  answer: (cluster) => {
    const layout = layoutOf(cluster)
    const [own] = layout
    const map = cluster.shards?.map
    const health = cluster.shards?.health()
    const assigned = slotsOf(layout.filter(({ master }) => master !== undefined))
    const failed = intersectionOf(assigned, unionOf(health?.unowned ?? [], health?.contested ?? []))
    const unreachable = (map && health?.unreachable.flatMap((id) => slotsOfShard(map, id))) ?? []
    const served = without(slotsOf(layout.filter(({ master }) => master?.isOnline)), unionOf(failed, unreachable))
    const fields: readonly (readonly [string, string | number])[] = [
      // Clients do not connect in the state `fail`, so the failure of another shard must not cause it.
      ['cluster_state', own.master?.isOnline && health?.ownProblem === undefined ? 'ok' : 'fail'],
      ['cluster_slots_assigned', sizeOf(assigned)],
      ['cluster_slots_ok', sizeOf(served)],
      ['cluster_slots_pfail', sizeOf(assigned) - sizeOf(served) - sizeOf(failed)],
      ['cluster_slots_fail', sizeOf(failed)],
      ['cluster_known_nodes', layout.flatMap((shard) => shard.nodes).length],
      ['cluster_size', layout.filter((shard) => shard.slots.length > 0).length],
      ['cluster_current_epoch', Math.max(...layout.map(({ epoch }) => epoch))],
      ['cluster_my_epoch', own.epoch]
    ]
    return { kind: 'text', text: fields.map(([name, value]) => `${name}:${value}\r\n`).join('') }
  }
})

const myid = subcommand('MYID', {
  summary: 'The id of this member.',
  answer: ({ view }) => textValue(nodeIdOf(view.ownId))
})

const myshardid = subcommand('MYSHARDID', {
  summary: 'The id of the shard of this member.',
  answer: (cluster) => textValue(nodeIdOf(cluster.shards?.ownId ?? cluster.view.clusterId))
})

const keyslot: Command = {
  ...subcommand('KEYSLOT', {
    arity: 3,
    usage: '<key>',
    summary: "A key's slot, as clients compute it.",
    answer: (_, args) => slotReply(args)
  }),
  inScript: ({ caller }, args) => (caller.server.cluster === undefined ? noCluster : slotReply(args))
}

const slotReply = (args: Arguments): Reply => integerReply(slotOf(argument(args, 0)))

const invalidSlot = errorReply('Invalid slot')
const uncounted = errorReply(refusalText('CLUSTER COUNTKEYSINSLOT'))

const countkeysinslot = subcommand('COUNTKEYSINSLOT', {
  arity: 3,
  usage: '<slot>',
  summary: 'Refused.',
  answer: (_, args) => {
    const slot = wholeNumberOf(argument(args, 0))
    return slot === undefined || slot < 0n || slot >= BigInt(slotCount) ? invalidSlot : uncounted
  }
})

export const cluster = container(
  { name: 'CLUSTER', group: 'cluster', summary: 'Describes the cluster to clients of Redis Cluster.' },
  [
    slots,
    shards,
    nodes,
    replicaLines('REPLICAS'),
    replicaLines('SLAVES'),
    info,
    myid,
    myshardid,
    keyslot,
    countkeysinslot,
    ...slotMigrations
  ]
)

const connectionCommand = (name: string, summary: string, change: (caller: Caller) => void = () => {}): Command => ({
  name,
  arity: 1,
  flags: ['fast'],
  group: 'cluster',
  category: 'connection',
  summary,
  serve: (caller) =>
    inCluster(caller, () => {
      change(caller)
      return ok
    })
})

export const readonly = connectionCommand(
  'READONLY',
  'Reads of this connection may be as old as the configuration allows, which by default is not at all.',
  (caller) => {
    caller.readsLocally = true
  }
)
export const readwrite = connectionCommand('READWRITE', 'Ends the effect of READONLY.', (caller) => {
  caller.readsLocally = false
})
export const asking = connectionCommand(
  'ASKING',
  'Declares that this client understands MOVED. varve never answers ASK.'
)
