// Chooses the port on which a member serves clients of Redis Cluster.

import type { ServerConfig } from '../base/config/config.ts'
import { isLoopback } from '../base/net/loopback.ts'
import type { ClusterMember } from '../base/topology/view.ts'

const offset = 10_000

/**
 * The ports to try, in order; 0 is any free port. Clients are sent to this port, so there is a default only where no
 * firewall or port mapping can be in the way. The default avoids the ports of members that may be down at the moment.
 */
export function clusterPortsOf(
  { server, cluster, peers }: ServerConfig,
  members: readonly Pick<ClusterMember, 'port'>[]
): readonly number[] {
  if (server.clusterPort !== undefined) return [server.clusterPort]
  const { host, port } = server.advertise ?? server
  if (cluster.writes === 'reject' || !isLoopback(server.host) || !isLoopback(host) || port !== server.port) return []
  const usual = port + offset < 2 ** 16 ? port + offset : port - offset
  return port === 0 || [...members, ...peers].some((other) => other.port === usual) ? [0] : [usual, 0]
}
