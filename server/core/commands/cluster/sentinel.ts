// SENTINEL: every member answers like a Redis Sentinel that monitors this cluster under its configured name. The master
// is the leader, or the last known one until another member leads. After a change of leader, every member publishes the
// events of a Sentinel to its own subscribers.
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { globMatches } from '../../../base/protocol/glob.ts'
import {
  arrayReply,
  errorReply,
  missingArray,
  pairsReply,
  type Reply,
  simpleReply,
  textValue
} from '../../../base/protocol/reply.ts'
import type { LeaderSwitch } from '../../../base/topology/leader-watch.ts'
import { nodeIdOf } from '../../../base/topology/node-id.ts'
import { type ClusterMember, lastLeaderOf, othersOf, ownOf } from '../../../base/topology/view.ts'
import type { Broker, Subscriber } from '../../services/pubsub/broker.ts'
import type { Caller, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { isConnected, isOnline, offsetOf, replicasOf } from './replicas.ts'

const notClustered = errorReply('This instance has sentinel support disabled: it is no member of a cluster')
/** Tools such as RedisInsight take every server that answers SENTINEL for a Sentinel. */
const wrongPort = errorReply("unknown command 'SENTINEL' on the cluster port: Sentinel clients connect to server.port")
const sharded = errorReply("unknown command 'SENTINEL' in a sharded cluster: use the cluster mode of your client")
const unknownMaster = errorReply('No such master with that name')

type Answer = (cluster: ServedCluster, args: Arguments) => Reply

const asSentinel =
  (answer: Answer, isProbe = false) =>
  (caller: Caller, args: Arguments): Reply => {
    const { cluster } = caller.server
    if (cluster === undefined) return notClustered
    if (cluster.shards?.map !== undefined) return sharded
    if (caller.link.isOnClusterPort) return wrongPort
    if (isProbe && caller.hasGreeted && !caller.isClusterClient) caller.isProbing = true
    else caller.isSentinelClient = true
    return answer(cluster, args)
  }

type Subcommand = Pick<Command, 'arity' | 'usage' | 'summary' | 'serve'>

const subcommand = (word: string, rest: Subcommand): Command => ({
  ...rest,
  name: `SENTINEL ${word}`,
  flags: [],
  group: 'cluster'
})

/** Answers for the master that the first argument names, or with `unknown` if there is no such master. */
const ofMaster = (answer: (cluster: ServedCluster, master: ClusterMember) => Reply, unknown: Reply = unknownMaster) =>
  asSentinel((cluster, args) => {
    const isNamed = argument(args, 0).toString() === cluster.masterName
    const master = lastLeaderOf(cluster.view)
    return isNamed && master !== undefined ? answer(cluster, master) : unknown
  })

type Fields = readonly (readonly [name: string, value: string | number])[]

/** A map of texts; Sentinels send numbers as text too. */
const mapOf = (fields: Fields): Reply => pairsReply(fields.map(([name, value]) => [name, textValue(String(value))]))

/**
 * The fields that all instances have. Redis reports how long ago its last pings were; members know their state without
 * pings, so the times are 0.
 */
function instanceFields(name: string, member: ClusterMember, flags: string): Fields {
  return [
    ['name', name],
    ['ip', member.host],
    ['port', member.port],
    ['runid', nodeIdOf(member.id)],
    ['flags', flags],
    ['link-pending-commands', 0],
    ['link-refcount', 1],
    ['last-ping-sent', 0],
    ['last-ok-ping-reply', 0],
    ['last-ping-reply', 0],
    ['down-after-milliseconds', 2_000]
  ]
}

const flagsOf = (cluster: ServedCluster, member: ClusterMember, kind: string): string =>
  isOnline(cluster, member) ? kind : `s_down,${kind},disconnected`

/**
 * The flags of the master. While no leader is known, the reported master may be a dead process: node-redis would wait
 * for it forever unless a failover is in progress.
 */
function masterFlags({ isDown, isLeaderless }: ServedCluster['watch']): string {
  if (isDown) return 's_down,o_down,master'
  return isLeaderless ? 'master,failover_in_progress' : 'master'
}

/** The number of members that have to agree in an election. */
const quorumOf = ({ view }: ServedCluster): number =>
  Math.floor(view.members.filter(({ role }) => role !== 'learner').length / 2) + 1

function masterFields(cluster: ServedCluster, master: ClusterMember): Fields {
  const { view, watch, masterName } = cluster
  return [
    ...instanceFields(masterName, master, masterFlags(watch)),
    ['info-refresh', 0],
    ['role-reported', 'master'],
    ['role-reported-time', 0],
    ['config-epoch', view.epoch],
    ['num-slaves', replicasOf(cluster).length],
    ['num-other-sentinels', othersOf(view).length],
    ['quorum', quorumOf(cluster)],
    ['failover-timeout', 2_000],
    ['parallel-syncs', 1]
  ]
}

function replicaFields(cluster: ServedCluster, master: ClusterMember, replica: ClusterMember): Fields {
  return [
    ...instanceFields(`${replica.host}:${replica.port}`, replica, flagsOf(cluster, replica, 'slave')),
    ['info-refresh', 0],
    ['role-reported', 'slave'],
    ['role-reported-time', 0],
    ['master-link-down-time', 0],
    ['master-link-status', isOnline(cluster, replica) ? 'ok' : 'err'],
    ['master-host', master.host],
    ['master-port', master.port],
    ['slave-priority', 100],
    ['slave-repl-offset', offsetOf(cluster, replica)],
    ['replica-announced', 1]
  ]
}

function sentinelFields(cluster: ServedCluster, member: ClusterMember): Fields {
  return [
    ...instanceFields(nodeIdOf(member.id), member, flagsOf(cluster, member, 'sentinel')),
    ['last-hello-message', 0],
    ['voted-leader', '?'],
    ['voted-leader-epoch', 0]
  ]
}

/** A client may close its connections to the former leader when it gets the reply. */
const delayed =
  (
    until: keyof ServedCluster['notices'],
    answer: (caller: Caller, args: Arguments) => Reply
  ): NonNullable<Command['serve']> =>
  (caller, args, isInTransaction) => {
    const reply = answer(caller, args)
    const held = isInTransaction || reply.kind === 'error' ? undefined : caller.server.cluster?.notices[until]()
    return held === undefined ? reply : held.then(() => answer(caller, args))
  }

const getMaster = subcommand('GET-MASTER-ADDR-BY-NAME', {
  arity: 3,
  usage: '<master-name>',
  summary: 'The address of the master.',
  // Clients ask this for a new connection, while they go on writing on the others.
  serve: delayed(
    'whenHeld',
    ofMaster((_, { host, port }) => arrayReply([textValue(host), textValue(String(port))]), missingArray)
  )
})

const describeMaster = ofMaster((cluster, master) => mapOf(masterFields(cluster, master)))

const oneMaster = subcommand('MASTER', {
  arity: 3,
  usage: '<master-name>',
  summary: 'The state of the master.',
  // Clients ask this after an event, and pause their calls for it.
  serve: delayed('whenAnswered', describeMaster)
})

/**
 * StackExchange.Redis sends this, INFO and CLUSTER NODES on each connection for data, and takes the server for the last
 * role that has answered. As a client of Redis Cluster it would refuse commands with keys of several slots, so the member
 * is a standalone server for such a connection. Its connections to Sentinels send this too, but no CLIENT before it.
 */
const masters = subcommand('MASTERS', {
  arity: 2,
  summary: 'The state of all masters, of which there is one.',
  serve: asSentinel((cluster) => {
    const master = lastLeaderOf(cluster.view)
    return arrayReply(master === undefined ? [] : [mapOf(masterFields(cluster, master))])
  }, true)
})

const listOfReplicas = (word: string): Command =>
  subcommand(word, {
    arity: 3,
    usage: '<master-name>',
    summary: 'The state of the followers.',
    serve: ofMaster((cluster, master) =>
      arrayReply(replicasOf(cluster).map((replica) => mapOf(replicaFields(cluster, master, replica))))
    )
  })

const sentinels = subcommand('SENTINELS', {
  arity: 3,
  usage: '<master-name>',
  summary: 'The other members: each is a Sentinel, too.',
  serve: ofMaster((cluster) =>
    arrayReply(othersOf(cluster.view).map((member) => mapOf(sentinelFields(cluster, member))))
  )
})

const ckquorum = subcommand('CKQUORUM', {
  arity: 3,
  usage: '<master-name>',
  summary: 'Whether enough members are there to elect a leader.',
  serve: ofMaster((cluster) => {
    const { view } = cluster
    const others = othersOf(view).filter((member) => member.role !== 'learner' && isConnected(cluster, member))
    const usable = others.length + (ownOf(view).role === 'learner' ? 0 : 1)
    return usable >= quorumOf(cluster)
      ? simpleReply(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`)
      : errorReply(`${usable} usable Sentinels. Not enough to elect a leader`, 'NOQUORUM')
  })
})

const myid = subcommand('MYID', {
  arity: 2,
  summary: 'The id of this Sentinel.',
  serve: asSentinel(({ view }) => textValue(nodeIdOf(view.ownId)))
})

export const sentinel = container(
  { name: 'SENTINEL', group: 'cluster', summary: 'Describes the cluster to clients of Sentinel.' },
  [getMaster, oneMaster, masters, listOfReplicas('REPLICAS'), listOfReplicas('SLAVES'), sentinels, ckquorum, myid]
)

const switchMaster = Buffer.from('+switch-master')
const plusSlave = Buffer.from('+slave')

/** The channels of Sentinels, and the names that some clients subscribe to instead. */
const channels = ['+switch-master', 'switch-master', '+slave', '+sdown', '-sdown', '+odown', '-odown', '+sentinel'].map(
  (name) => Buffer.from(name)
)

/** Publishes the new master first and then its replicas, the order of Redis. */
export function publishSwitch(broker: Broker, cluster: ServedCluster, { from, to }: LeaderSwitch): void {
  const words = [cluster.masterName, from.host, from.port, to.host, to.port]
  broker.publish(switchMaster, Buffer.from(words.join(' ')))
  for (const replica of replicasOf(cluster)) broker.publish(plusSlave, Buffer.from(slaveWords(cluster, replica, to)))
}

const slaveWords = ({ masterName }: ServedCluster, { host, port }: ClusterMember, master: ClusterMember): string =>
  `slave ${host}:${port} ${host} ${port} @ ${masterName} ${master.host} ${master.port}`

/**
 * Whether a connection subscribes to Sentinel events. Such a connection must stay open during a change of leader, or it
 * would miss the event.
 */
export function listensToSentinels({ channels: names, patterns }: Pick<Subscriber, 'channels' | 'patterns'>): boolean {
  return channels.some(
    (channel) =>
      names.has(channel.toString()) || [...patterns.values()].some((pattern) => globMatches(pattern, channel))
  )
}
