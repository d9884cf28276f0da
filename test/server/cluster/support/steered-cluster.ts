// Served members (served-members.ts) whose time stands still until the test moves it. So no request times out and no
// leader changes unless the test causes it.
import { expect } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import type { NodeId } from '../../../../server/cluster/raft/types.ts'
import { seedOf } from '../../../support/campaign.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { clientOf, FakeClock } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { type OptionsOf, ServedMembers } from './served-members.ts'

/** The servers forward no writes by default. */
export async function startCluster(optionsOf: OptionsOf = () => ({})) {
  const clock = new FakeClock()
  const time = { hasManualTicks: true, nowMs: clock.monotonicMs, wallMs: clock.dateMs }
  const options = { ...time, version: newestClusterVersion, ports: await steadyPorts(3) }
  const group = await ServedMembers.start(seedOf('steered cluster'), options, async (id, store) => ({
    clock,
    nodeId: id,
    forwardsWrites: false,
    ...(await optionsOf(id, store))
  }))
  // A member checks the time limits of its requests at a tick.
  clock.everySecond(() => group.members.tick())
  // The members end first, because a server waits for its requests, which would never time out.
  atEnd(async () => {
    await group.close()
    expect(group.members.failures).toEqual([])
  })
  const place = (id: NodeId): string => group.address(id)
  const connect = (id: NodeId) => clientOf(group.server(id))
  return { clock, group, place, connect, leader: 1, follower: 2, other: 3 }
}

/** Makes a member the leader without a handover, and waits until all servers know. */
export async function lead({ members }: ServedMembers, id: NodeId): Promise<void> {
  // Only a member with all committed entries can be elected.
  await members.quiet()
  if (members.leader?.id !== id) await members.loseLeader()
  await members.elect(id)
  await turns(50)
}
