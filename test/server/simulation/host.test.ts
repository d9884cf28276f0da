// A job that never ends would keep the process of `varve simulate` alive after its last result.
import { expect, onTestFinished, test } from 'vitest'
import { openIn } from '../../../lib/database/open.ts'
import { becomeMember, openMember, type TableFile } from '../../../lib/member/member.ts'
import { Host } from '../../../server/simulation/production/host.ts'
import { VirtualTime } from '../../../server/simulation/production/time.ts'
import { Random } from '../../../server/simulation/random.ts'
import { Scheduler } from '../../../server/simulation/scheduler.ts'

test('the jobs of a dead process end, also those for which closing does not wait', async () => {
  const scheduler = new Scheduler()
  const time = new VirtualTime(scheduler, () => {})
  onTestFinished(() => time.end())
  const settings = { msMin: 0, msMax: 0, tasksMax: 1, isOrdered: false }
  const host = new Host({ scheduler, time, random: new Random(1), settings })
  const options = { memtableBytes: 16 << 10 }
  const db = await host.drain(openIn<string, string>('/data', options, host.environment))
  await host.drain(db.put('k', 'v').then(() => db.flush()))
  await host.drain(db.close())
  await host.drain(becomeMember('/data', { clusterId: 'c', memberId: 1, membership: {} }, options, host.environment))
  let pending = 0
  // Each incarnation runs its jobs in another order.
  for (let incarnation = 0; incarnation < 100; incarnation++) {
    const member = await host.drain(openMember('/data', options, host.environment))
    const table = member.pin().version.levels.flat()[0] as TableFile
    pending++
    void Promise.allSettled([member.verifyTable(member.pathOf(table), table)]).then(() => pending--)
    // This opens the table. The job that reads it is left.
    while (host.step());
    await time.runPending()
    host.kill()
    await host.cleanUpDeadProcess(member.close().catch(() => undefined))
  }
  host.release()
  expect(pending).toBe(0)
})
