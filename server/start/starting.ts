// Says what a starting server waits for, in the log and at /readyz.

import type { Peer } from '../base/config/config.ts'
import { endpointText } from '../base/net/addresses.ts'
import { type ClusterView, leaderOf, memberOf } from '../base/topology/view.ts'
import type { Log } from '../core/logging/log.ts'

/** `view` is undefined until the data directory is open and belongs to a cluster. */
export function waitingReason(peers: readonly Peer[], view: ClusterView | undefined, restoredShare = 1): string {
  if (restoredShare < 1) return `The server is restoring its archive: ${Math.floor(100 * restoredShare)} %.`
  const addresses = peers.map(endpointText).join(', ')
  if (view === undefined) {
    return `The server is opening its data directory${peers.length === 0 ? '' : ` and waiting for its peers at ${addresses}`}.`
  }
  const leader = leaderOf(view)
  if (leader !== undefined) return `This member is catching up with the leader, member ${leader.name}.`
  const absent = view.peers
    .filter(({ isConnected }) => !isConnected)
    .map(({ id }) => `member ${memberOf(view, id)?.name ?? id}`)
  return [
    'This member is waiting for a majority of the members to elect a leader.',
    ...(absent.length === 0 ? [] : [`It has no connection to ${absent.join(' and ')}.`]),
    ...(peers.length === 0 ? [] : [`Its peers are configured at ${addresses}.`])
  ].join(' ')
}

/** Logs the reason after a second and whenever it has changed, until the returned function is called. */
export function logWaiting(reasonOf: () => string, log: Log): () => void {
  let logged = ''
  const timer = setInterval(() => {
    const reason = reasonOf()
    if (reason !== logged) log.info(reason)
    logged = reason
  }, 1_000).unref()
  return () => clearInterval(timer)
}
