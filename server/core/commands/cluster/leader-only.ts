// The refusals of administrative commands that only the leader of a cluster executes.

import { noLeaderTexts } from '../../../base/protocol/not-executed.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { type ClusterView, leaderOf, leads } from '../../../base/topology/view.ts'

export const notClustered = errorReply('this server runs alone: it is no member of a cluster')

/** Returns undefined on the leader. */
export function unlessLeader(view: ClusterView): Reply | undefined {
  const leader = leaderOf(view)
  if (leader === undefined) return errorReply(noLeaderTexts.noneKnown, 'NO_LEADER')
  return leads(view)
    ? undefined
    : errorReply(`${leader.name} is the leader; send the command to ${leader.host}:${leader.port}`)
}
