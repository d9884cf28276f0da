// The sections Stats, Commandstats, Errorstats and Latencystats of INFO.

import { displayNameOf } from '../../../base/protocol/description.ts'
import type { Tally } from '../../services/statistics/statistics.ts'
import type { ServerView } from '../base/caller.ts'
import type { Fields } from './info-text.ts'

export function statistics({ statistics: { counts, samples, expiring }, broker, trackingTable }: ServerView): Fields {
  expiring.countDue()
  const tracked = trackingTable.sizes
  return [
    ['total_connections_received', counts.connectionsReceived],
    ['total_commands_processed', counts.commands],
    ['instantaneous_ops_per_sec', Math.round(samples.perSecond('commands'))],
    ['total_net_input_bytes', counts.bytesReceived],
    ['total_net_output_bytes', counts.bytesSent],
    ['instantaneous_input_kbps', (samples.perSecond('bytesReceived') / 1_024).toFixed(2)],
    ['instantaneous_output_kbps', (samples.perSecond('bytesSent') / 1_024).toFixed(2)],
    ['rejected_connections', counts.connectionsRejected],
    ['client_output_buffer_limit_disconnections', counts.subscribersCut],
    ['expired_subkeys', counts.fieldsExpired],
    ['expired_subkeys_active', counts.fieldsExpiredInBackground],
    ['expired_keys', counts.keysExpired],
    ['evicted_keys', counts.keysEvicted],
    ['evicted_clients', counts.connectionsEvicted],
    ['total_eviction_exceeded_time', samples.exceededMs],
    ['current_eviction_exceeded_time', samples.exceededNowMs],
    ['keyspace_hits', counts.hits],
    ['keyspace_misses', counts.misses],
    ['pubsub_channels', broker.channelCount],
    ['pubsub_patterns', broker.patternCount],
    ['pubsubshard_channels', broker.shardChannelCount],
    ['messages_published', counts.messagesPublished],
    ['migrate_cached_sockets', 0],
    ['tracking_total_keys', tracked.keys],
    ['tracking_total_items', tracked.items],
    ['tracking_total_prefixes', tracked.prefixes],
    ['total_error_replies', counts.errors],
    ['total_reads_processed', counts.socketReads],
    ['total_writes_processed', counts.socketWrites]
  ]
}

export function commandStatistics({ statistics: { tallies, scriptCalls } }: ServerView): Fields {
  return [...new Set([...tallies.keys(), ...scriptCalls.keys()])].map((name) => {
    const { calls: sent = 0, micros = 0, rejected = 0, failed = 0 } = tallies.get(name) ?? {}
    const calls = sent + (scriptCalls.get(name) ?? 0)
    const usec = Math.round(micros)
    const mean = sent === 0 ? 0 : micros / sent
    return [
      `cmdstat_${displayNameOf({ name })}`,
      `calls=${calls},usec=${usec},usec_per_call=${mean.toFixed(2)},rejected_calls=${rejected},failed_calls=${failed}`
    ]
  })
}

export const errorStatistics = ({ statistics: { errors } }: ServerView): Fields =>
  [...errors].map(([code, count]) => [`errorstat_${code}`, `count=${count}`])

export function latencyStatistics({ statistics: { tallies, latency } }: ServerView): Fields {
  if (!latency.isShown) return []
  return [...tallies]
    .filter(([, { calls }]) => calls > 0)
    .map(([name, tally]) => [
      `latency_percentiles_usec_${displayNameOf({ name })}`,
      latency.percentiles.map((percent) => `p${percent}=${percentileOf(tally, percent).toFixed(3)}`).join(',')
    ])
}

/** The upper bound of the bucket, in microseconds. */
function percentileOf({ durations }: Readonly<Tally>, percent: number): number {
  let left = Math.max(1, Math.ceil((durations.reduce((sum, count) => sum + count, 0) * percent) / 100))
  for (const [bucket, count] of durations.entries()) {
    left -= count
    if (left <= 0) return 2 ** bucket
  }
  return 2 ** (durations.length - 1)
}
