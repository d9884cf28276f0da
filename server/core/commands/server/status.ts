// STATUS: five fields that are always there, then those of a cluster. The line protocol has the same fields, and RESP
// returns them as a map, for programs.

import { integerReply, textValue } from '../../../base/protocol/reply.ts'
import { endpointOf, lastLeaderOf, leaderOf, memberOf } from '../../../base/topology/view.ts'
import type { ServerView } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { lagOfMember } from '../cluster/replicas.ts'

type StatusField = readonly [title: string, value: string | number]

export function statusFields(server: ServerView): readonly StatusField[] {
  const { role, term, commitIndex } = server.status()
  return [
    ['Node ID', server.nodeId],
    ['Role', role],
    ['Term', term],
    ['Commit Index', commitIndex],
    ['Active Connections', server.activeConnections],
    ...clusterStatus(server)
  ]
}

function clusterStatus({ cluster }: ServerView): readonly StatusField[] {
  if (cluster === undefined) return []
  const { view } = cluster
  const last = lastLeaderOf(view)
  const leader = last === undefined ? 'none' : `${last.name} ${endpointOf(last)}`
  return [
    [leaderOf(view) === undefined ? 'Last Leader' : 'Leader', leader],
    ['Applied Index', view.appliedIndex],
    ...view.peers.map(({ id, isConnected }): StatusField => {
      const member = memberOf(view, id)
      const lag = member && lagOfMember(cluster, member)
      const state = isConnected ? 'connected' : 'disconnected'
      return [`Peer ${member?.name ?? id}`, lag === undefined ? state : `${state}, lag ${lag}`]
    })
  ]
}

export const status: Command = {
  name: 'STATUS',
  arity: 1,
  flags: ['fast'],
  group: 'varve',
  summary: 'The id, role and log position of the server.',
  serve: ({ server }) => ({
    kind: 'map',
    pairs: statusFields(server).map(([title, value]) => [
      textValue(title.toLowerCase().replaceAll(' ', '_')),
      typeof value === 'number' ? integerReply(value) : textValue(value)
    ])
  })
}
