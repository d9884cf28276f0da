// The figures that the console shows of a server. They are counters that exist anyway; the page derives the rates.

import { endpointOf } from '../../base/topology/view.ts'
import { type Access, readsAllKeys } from '../../core/auth/access.ts'
import { canRun, hasRole, standIn } from '../../core/auth/command-rules.ts'
import type { ServedCluster, ServerView } from '../../core/commands/base/caller.ts'
import { isConnected, lagOfMember } from '../../core/commands/cluster/replicas.ts'
import { openImportNote } from '../../core/store/open-import.ts'
import { excerpt } from './keys.ts'

const slowRequestsMax = 10
const shownRequestBytes = 200

const backupStatus = { ...standIn('VARVE.BACKUP STATUS', 'admin'), group: 'varve' } as const
const slowLogGet = standIn('SLOWLOG GET', 'admin')

/** Without any access, the result has only what /metrics shows, too. */
export function overviewOf(server: ServerView, access: Access): object {
  const { nodeId, version, startedMs, activeConnections, statistics, cluster, backups } = server
  const commands = [...statistics.tallies].map(([name, { calls, failed, rejected, durations }]) => ({
    name,
    calls,
    errors: failed + rejected,
    durations: [...durations]
  }))
  void backups?.recheck()
  const { phase } = server.activity.importGuard
  return {
    nodeId,
    version,
    startedMs,
    nowMs: server.nowMs(),
    connections: activeConnections,
    commands,
    cluster: cluster && { term: cluster.view.term, members: membersOf(cluster, access), health: cluster.assess() },
    backups: canRun(access, backupStatus) ? backups?.status : { newestMs: backups?.status.newestMs },
    archive: archiveOf(server, access),
    // The server stays ready, because its clients have to delete keys.
    isOverQuota: server.activity.quota.isExceeded,
    openImport: phase && openImportNote(phase),
    // Requests contain the keys and values of all users.
    slow: canRun(access, slowLogGet) && readsAllKeys(access) ? slowRequestsOf(server) : undefined
  }
}

function archiveOf(server: ServerView, access: Access): object | undefined {
  const archive = server.engineStats()?.archive
  if (archive === undefined || canRun(access, backupStatus)) return archive
  const { state, lagMs, lacksKey, failures, gaps, bytes, lastBaseMs } = archive
  return { state, lagMs, lacksKey, failures, gaps, bytes, lastBaseMs }
}

const membersOf = (cluster: ServedCluster, access: Access): object[] =>
  cluster.view.members.map((member) => ({
    name: member.name,
    role: member.role,
    isOwn: member.id === cluster.view.ownId,
    isOnline: isConnected(cluster, member),
    isDrained: member.id === cluster.view.drains?.member?.id,
    lag: lagOfMember(cluster, member),
    snapshot: cluster.view.catchUpOf?.(member.id)?.snapshot,
    address: hasRole(access, 'read') ? endpointOf(member) : undefined
  }))

const slowRequestsOf = ({ slowLog }: ServerView): object[] =>
  slowLog.newest(slowRequestsMax).map(({ atMs, micros, words }) => ({
    atMs,
    micros,
    text: excerpt(Buffer.from(words.join(' '), 'latin1'), shownRequestBytes)
  }))
