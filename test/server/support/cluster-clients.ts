// Servers that are the members of a cluster, with clients that compare whole replies, for tests of the commands.
import { expect } from 'vitest'
import { seedOf } from '../../support/campaign.ts'
import { clientOf, FakeClock } from './served.ts'
import { type ServedGroup, servedGroup } from './served-group.ts'
import { turns } from './turns.ts'

const seed = seedOf('cluster')

/** Starts three servers that are the members of a cluster. Their clock only advances when a test moves it. */
export async function startCluster() {
  const clock = new FakeClock()
  const group = await servedGroup(seed, () => ({ clock }), clock)
  const place = (at: number) => `127.0.0.1:${group.ports[at]}`
  const connect = (at: number) => clientOf(group.serverAt(at))
  const leader = group.members.leaderAt as number
  const [follower, other] = [0, 1, 2].filter((at) => at !== leader) as [number, number]
  return { clock, group, place, connect, leader, follower, other }
}

/** Removes the leader and waits until all members know. */
export async function loseLeader(group: ServedGroup): Promise<void> {
  group.members.loseLeader({ keepsNone: true })
  await turns(50)
}

/** Makes a certain member the leader and waits until all members know. */
export async function lead(group: ServedGroup, at: number): Promise<void> {
  if (group.members.leaderAt !== at) {
    // The member can only be elected once it has all committed entries, and messages in transit to it are lost with the
    // old leader.
    await group.members.quiet()
    group.members.loseLeader({ keepsNone: true })
    await turns(50)
    group.members.elect(at)
  }
  await turns(50)
  expect(group.members.leaderAt).toBe(at)
}

/** The reply of a member that does not lead to a write of a plain Redis client. */
export const readonlyOf = (place: string) =>
  `-READONLY You can't write against a read only replica. The leader is ${place}.\r\n`
