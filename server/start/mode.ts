// Decides whether a configuration is that of a single server or of a member of a cluster.

import { invalid } from '../../lib/internal/base.ts'
import type { KeyName } from '../base/config/keys.ts'
import type { Effective } from '../base/config/load.ts'
import type { Log } from '../core/logging/log.ts'

/** A single server accepts these keys, so that it can share a file with the members of a cluster. */
const clusterKeys: readonly KeyName[] = [
  'server.cluster_port',
  'replication.snapshot_rate',
  'cluster.name',
  'cluster.election_timeout_ms',
  'cluster.reads',
  'cluster.max_staleness_ms',
  'cluster.writes'
]

const advice = 'Name the members in peers; a list with only this node founds a cluster of one.'

/** Throws if the configuration asks for a cluster and lacks the peers for it. */
export function modeOf(effective: Effective, log: Pick<Log, 'warn'>): 'single' | 'member' {
  const fault = peersFault(effective)
  if (fault !== undefined) throw invalid(fault)
  if (listsPeers(effective)) return 'member'
  const unused = clusterKeys.filter((name) => effective.settings.get(name)?.origin !== 'default')
  if (unused.length > 0) log.warn(`This server runs alone, without a cluster, despite ${unused.join(', ')}. ${advice}`)
  return 'single'
}

/** Names the setting that needs peers, if there are none. */
export function peersFault(effective: Effective): string | undefined {
  const { peers, cluster, node, replication } = effective.config
  if (cluster.joinToken !== undefined && peers.length === 0)
    return 'cluster.join_token needs peers: name at least one member of the cluster.'
  if (listsPeers(effective)) return undefined
  if (node.role === 'follower')
    return 'node.role "follower" needs peers, and this server runs alone: use "leader", or name the peers.'
  if (replication.advertise !== undefined)
    return `replication.advertise needs peers. ${advice} For a single server, leave the key out.`
  return undefined
}

/** `config.peers` does not tell this, because it leaves out this node. */
function listsPeers({ settings }: Effective): boolean {
  const listed = settings.get('peers')?.value
  return Array.isArray(listed) && listed.length > 0
}
