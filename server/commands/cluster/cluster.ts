// CLUSTER, READONLY, READWRITE, ASKING: present the cluster to clients of Redis Cluster as a single shard that owns all
// slots. The leader, or the last known one, is the master, and all other members are replicas. Each member answers from
// its own view, and names the cluster ports of the members that have one.
//
// READONLY allows reads of its connection to be as old as `cluster.max_staleness_ms`. Without that setting it only
// lets a follower answer reads on its cluster port.

import { type Arguments, argument, shownText } from '../../protocol/description.ts'
import { refusalText } from '../../protocol/refusals.ts'
import { arrayReply, emptyArray, errorReply, integerReply, ok, type Reply, textValue } from '../../protocol/reply.ts'
import { nodeIdOf } from '../../topology/node-id.ts'
import { slotCount, slotOf } from '../../topology/slots.ts'
import { type ClusterMember, lastLeaderOf, ownOf } from '../../topology/view.ts'
import type { Caller, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { wholeNumberOf } from '../base/number.ts'
import { isOnline, offsetOf, replicasOf } from './replicas.ts'
import { slotMigrations } from './slot-migrations.ts'

const noCluster = errorReply('This instance has cluster support disabled')

/** A client that sends one of these commands understands redirects, so it gets MOVED in place of READONLY. */
function inCluster(caller: Caller, answer: (cluster: ServedCluster) => Reply): Reply {
  const { cluster } = caller.server
  if (cluster === undefined) return noCluster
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

const id = ({ id: memberId }: ClusterMember): Reply => textValue(nodeIdOf(memberId))

/**
 * The master followed by the online replicas, the order that clients expect. Empty if no leader has ever been known.
 */
function shardOf(cluster: ServedCluster): readonly ClusterMember[] {
  const master = lastLeaderOf(cluster.view)
  return master === undefined ? [] : [master, ...replicasOf(cluster).filter((replica) => isOnline(cluster, replica))]
}

const slots = subcommand('SLOTS', {
  summary: 'The master of all slots, and its replicas.',
  answer: (cluster) => {
    const nodes = shardOf(cluster).map((member) =>
      arrayReply([textValue(member.host), integerReply(cluster.ports.of(member)), id(member), emptyArray])
    )
    return nodes.length === 0
      ? emptyArray
      : arrayReply([arrayReply([integerReply(0), integerReply(slotCount - 1), ...nodes])])
  }
})

const shards = subcommand('SHARDS', {
  summary: 'The shard, with details of each member.',
  answer: (cluster) => {
    const master = lastLeaderOf(cluster.view)
    if (master === undefined) return emptyArray
    const nodes = [master, ...replicasOf(cluster)].map((member) => shardNode(cluster, member, member.id === master.id))
    return arrayReply([
      mapOf([
        ['slots', arrayReply([integerReply(0), integerReply(slotCount - 1)])],
        ['nodes', arrayReply(nodes)]
      ])
    ])
  }
})

const mapOf = (pairs: readonly (readonly [string, Reply])[]): Reply => ({
  kind: 'map',
  pairs: pairs.map(([name, value]) => [textValue(name), value])
})

function shardNode(cluster: ServedCluster, member: ClusterMember, isMaster: boolean): Reply {
  return mapOf([
    ['id', id(member)],
    [member.tls ? 'tls-port' : 'port', integerReply(cluster.ports.of(member))],
    ['ip', textValue(member.host)],
    ['endpoint', textValue(member.host)],
    ['role', textValue(isMaster ? 'master' : 'replica')],
    ['replication-offset', integerReply(offsetOf(cluster, member))],
    ['health', textValue(isOnline(cluster, member) ? 'online' : 'failed')]
  ])
}

const nodes = subcommand('NODES', {
  summary: 'The members as lines, as Redis writes them.',
  answer: (cluster) => {
    const { view } = cluster
    const master = lastLeaderOf(view)
    return { kind: 'text', text: view.members.map((member) => `${nodeLine(cluster, member, master)}\n`).join('') }
  }
})

function nodeLine(cluster: ServedCluster, member: ClusterMember, master: ClusterMember | undefined): string {
  const { view } = cluster
  const isMaster = member.id === master?.id
  const flags = [
    ...(member.id === view.ownId ? ['myself'] : []),
    isMaster ? 'master' : 'slave',
    ...(isOnline(cluster, member) ? [] : ['fail?'])
  ]
  // Members have no Redis cluster bus, so the client port stands in place of the bus port. The ping times are 0, as for
  // nodes without pending pings.
  const port = cluster.ports.of(member)
  const place = `${member.host}:${port}@${port}`
  const link = isOnline(cluster, member) ? 'connected' : 'disconnected'
  const masterId = isMaster || master === undefined ? '-' : nodeIdOf(master.id)
  const words = [nodeIdOf(member.id), place, flags.join(','), masterId, 0, 0, view.epoch, link]
  return [...words, ...(isMaster ? [`0-${slotCount - 1}`] : [])].join(' ')
}

const replicaLines = (word: string): Command =>
  subcommand(word, {
    arity: 3,
    flags: ['admin', 'dangerous'],
    usage: '<node-id>',
    summary: 'The lines of CLUSTER NODES for the replicas of the master.',
    answer: (cluster, args) => {
      const master = lastLeaderOf(cluster.view)
      const asked = shownText(argument(args, 0), 128)
      const named = cluster.view.members.find((member) => nodeIdOf(member.id) === asked)
      if (named === undefined) return errorReply(`Unknown node ${asked}`)
      if (named.id !== master?.id) return errorReply('The specified node is not a master')
      const others = cluster.view.members.filter((member) => member.id !== named.id)
      return arrayReply(others.map((member) => textValue(nodeLine(cluster, member, master))))
    }
  })

const info = subcommand('INFO', {
  summary: 'The state of the cluster.',
  answer: ({ view, watch }) => {
    const assigned = lastLeaderOf(view) === undefined ? 0 : slotCount
    const isWell = assigned > 0 && !watch.isDown
    const fields: readonly (readonly [string, string | number])[] = [
      ['cluster_state', isWell ? 'ok' : 'fail'],
      ['cluster_slots_assigned', assigned],
      ['cluster_slots_ok', isWell ? assigned : 0],
      ['cluster_slots_pfail', isWell ? 0 : assigned],
      ['cluster_slots_fail', 0],
      ['cluster_known_nodes', view.members.length],
      ['cluster_size', 1],
      ['cluster_current_epoch', view.epoch],
      ['cluster_my_epoch', view.epoch]
    ]
    return { kind: 'text', text: fields.map(([name, value]) => `${name}:${value}\r\n`).join('') }
  }
})

const myid = subcommand('MYID', {
  summary: 'The id of this member.',
  answer: ({ view }) => id(ownOf(view))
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
export const asking = connectionCommand('ASKING', 'Declares that this client understands MOVED. Slots never move.')
