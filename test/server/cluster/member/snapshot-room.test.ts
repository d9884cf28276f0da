// Tests when a member gives up its id for a snapshot. Its storage and its peers are models.
import { expect, test } from 'vitest'
import { SnapshotRoom, type SnapshotRoomContext } from '../../../../server/cluster/member/snapshot-room.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { FakeClock } from '../../support/served.ts'

const MiB = 1 << 20

test('a full member keeps its id while its disk is full for only ten seconds at a time', async () => {
  using directory = temporaryDirectory()
  const clock = new FakeClock()
  const log = { lastIndex: 20 }
  const failures: Error[] = []
  const room = new SnapshotRoom({
    member: { identity: { memberId: 3 }, log, applied: { index: 20 } },
    store: { fail: (error: Error) => failures.push(error) },
    view: { ownId: '3', members: ['1', '2', '3'].map((id) => ({ id, role: 'follower' })) },
    calls: { handle: () => {}, call: async () => ({}) },
    clock,
    directory: directory.path,
    metadata: { state: {}, save: async () => {} },
    freeBytes: () => 64 * MiB,
    wasNotAdmitted: false
  } as unknown as SnapshotRoomContext)
  const offerFor = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await room.consider({ snapshotBytes: 8 * MiB, heldBytes: 0, missingBytes: MiB, excessBytes: -MiB })
      await new Promise(setImmediate)
      clock.pass(1)
    }
  }
  for (const _ of [1, 2]) {
    await offerFor(10)
    log.lastIndex++
    clock.pass(1)
    expect([failures, room.shortageOf(3)]).toEqual([[], undefined])
  }
  await offerFor(16)
  expect(failures).toMatchObject([{ code: 'MUST_REJOIN' }])
})
