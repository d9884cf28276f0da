// Publishes the events of a Redis Sentinel after a change of leader. Every member publishes them to its own
// subscribers.

import { globMatches } from '../../../base/protocol/glob.ts'
import type { LeaderSwitch } from '../../../base/topology/leader-watch.ts'
import type { ClusterMember } from '../../../base/topology/view.ts'
import type { Broker, Subscriber } from '../../services/pubsub/broker.ts'
import type { ServedCluster } from '../base/caller.ts'
import { replicasOf } from './replicas.ts'

const switchMaster = Buffer.from('+switch-master')
const plusSlave = Buffer.from('+slave')

/** The channels of Sentinels, and the names that some clients subscribe to instead. */
const channels = ['+switch-master', 'switch-master', '+slave', '+sdown', '-sdown', '+odown', '-odown', '+sentinel'].map(
  (name) => Buffer.from(name)
)

/** Publishes the new master first and then its replicas, the order of Redis. */
export function publishSwitch(
  broker: Broker,
  cluster: ServedCluster,
  { from, to }: LeaderSwitch,
  admits: (subscriber: Subscriber) => boolean
): void {
  const words = [cluster.masterName, from.host, from.port, to.host, to.port]
  broker.publish(switchMaster, Buffer.from(words.join(' ')), 'channels', admits)
  for (const replica of replicasOf(cluster))
    broker.publish(plusSlave, Buffer.from(slaveWords(cluster, replica, to)), 'channels', admits)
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
