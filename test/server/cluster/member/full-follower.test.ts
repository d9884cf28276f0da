// Tests when a full follower asks for a snapshot, and which ones it takes. Its storage is a model.
import { expect, test } from 'vitest'
import { MemberStates } from '../../../../server/base/topology/member-states.ts'
import { FullFollower, type FullFollowerContext } from '../../../../server/cluster/member/full-follower.ts'

const MiB = 1 << 20

/** The disk has 64 MiB, of which a member needs 16 to work. */
function fullFollower() {
  const member = {
    log: { lastIndex: 20 },
    version: { levels: [] },
    refusal: { code: 'VARVE_DISK_FULL' } as { code: string } | undefined,
    isCompacting: false,
    reserveBytes: 8 * MiB,
    segmentBytes: 2 * MiB,
    emptyBytes: async () => 64 * MiB,
    checkSpace: () => {}
  }
  const disks = { isRefusing: true, isNeeded: false }
  const states = new MemberStates()
  const leaderApplies = (applied: number): void =>
    states.note(1, 'position', {
      applied,
      firstIndex: 1,
      bytesPerSecond: 0,
      heldFrom: undefined,
      spooled: 0,
      snapshot: undefined
    })
  leaderApplies(21)
  const requests: number[] = []
  let nowMs = 0
  const follower = new FullFollower({
    member,
    disks,
    states,
    status: () => ({ id: 3, leader: 1, commit: 10, lastIndex: member.log.lastIndex }),
    nowMs: () => nowMs,
    request: (_: number, index: number) => void requests.push(index)
  } as unknown as FullFollowerContext)
  const pass = (ms: number): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 250) follower.tick()
  }
  const takes = async (mebibytes: number, missingBytes = MiB): Promise<boolean> => {
    const plain = { snapshotBytes: mebibytes * MiB, heldBytes: 0, missingBytes }
    return ((await follower.fitOf(new Map(), plain)).excessBytes ?? 0) <= 0
  }
  return { follower, member, disks, leaderApplies, requests, pass, takes }
}

test('a follower asks for tables only once its own compactions have ended without making room', () => {
  const { member, disks, requests, pass } = fullFollower()
  member.isCompacting = true
  pass(60_000)
  Object.assign(member, { isCompacting: false, version: { levels: [] } })
  pass(2_500)
  expect(requests).toEqual([])
  pass(2_000)
  expect(requests).toEqual([21, 21])
  disks.isRefusing = false
  pass(60_000)
  expect(requests).toHaveLength(2)
})

test('a follower asks only for committed entries that it lacks, and for newer ones only to confirm a fit', async () => {
  const { leaderApplies, requests, pass, takes } = fullFollower()
  leaderApplies(10)
  pass(10_000)
  for (const applied of [15, 30]) {
    leaderApplies(applied)
    pass(1_000)
  }
  for (const applied of [40, 50]) {
    await takes(4)
    leaderApplies(applied)
    pass(1_250)
  }
  expect(requests).toEqual([15, 15, 40, 40])
})

test('a full follower takes a snapshot that leaves no room to work only if the others need it', async () => {
  const { disks, takes } = fullFollower()
  expect([await takes(48), await takes(49), await takes(49, 0)]).toEqual([true, false, false])
  disks.isNeeded = true
  expect([await takes(49), await takes(49, 0)]).toEqual([false, true])
})

test('a snapshot that leaves the follower full rules out similar ones for an hour', async () => {
  const { follower, pass, takes } = fullFollower()
  await takes(40)
  follower.noteInstalled()
  pass(3_500_000)
  expect([await takes(40), await takes(37), await takes(35)]).toEqual([false, false, true])
  pass(200_000)
  expect(await takes(40)).toBe(true)
})

test('a snapshot that has helped rules out none', async () => {
  const { follower, member, disks, pass, takes } = fullFollower()
  await takes(4)
  follower.noteInstalled()
  disks.isRefusing = false
  member.refusal = undefined
  pass(1_000)
  disks.isRefusing = true
  expect(await takes(40)).toBe(true)
})
