import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Driver, type DriverEvents } from '../../../../server/cluster/member/driver.ts'
import type { MemberLog } from '../../../../server/cluster/member/log/log.ts'
import { Voting } from '../../../../server/cluster/member/syncs/voting.ts'
import type { RawNode } from '../../../../server/cluster/raft/node.ts'
import type { StorageAppend } from '../../../../server/cluster/raft/types.ts'

test('a write that needs no sync does not hide the age of an earlier one that hangs', async () => {
  const appends: object[] = []
  const node = {
    tick: () => {},
    status: () => ({ id: 1 }),
    hasReady: () => appends.length > 0,
    ready: () => ({ messages: [], reads: [], append: appends.shift() })
  }
  // Like MemberLog, it waits for the disk only if a response depends on that.
  const log = {
    append: ({ responses }: StorageAppend) => (responses.length > 0 ? new Promise(() => {}) : Promise.resolve())
  }
  const voting = new Voting({ nowMs: () => 0, voteMs: () => 0 })
  const driver = new Driver(node as unknown as RawNode, log as MemberLog, voting, {} as DriverEvents)
  appends.push({ responses: [{ kind: 'appendResponse' }] })
  for (let ticks = 0; ticks < 5; ticks++) driver.tick()
  appends.push({ responses: [] })
  driver.tick()
  await setImmediate()
  expect(driver.writingTicks).toBe(5)
})
