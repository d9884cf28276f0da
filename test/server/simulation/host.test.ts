// The jobs that are queued on a simulated machine when its process dies, or when its directory is copied.
import { expect, onTestFinished, test } from 'vitest'
import { openIn } from '../../../lib/database/open.ts'
import { Disk } from '../../../lib/disk/fs.ts'
import { becomeMember, openMember, type TableFile } from '../../../lib/member/member.ts'
import { copyDirectory } from '../../../server/simulation/production/directory-copy.ts'
import { Host } from '../../../server/simulation/production/host.ts'
import { VirtualTime } from '../../../server/simulation/production/time.ts'
import { Random } from '../../../server/simulation/random.ts'
import { Scheduler } from '../../../server/simulation/scheduler.ts'

function newHost() {
  const scheduler = new Scheduler()
  const time = new VirtualTime(scheduler, () => {})
  onTestFinished(() => time.end())
  const settings = { msMin: 0, msMax: 0, tasksMax: 1, isOrdered: false }
  return { host: new Host({ scheduler, time, random: new Random(1), settings }), time }
}

// A job that never ends would keep the process of `varve simulate` alive after its last result.
test('the jobs of a dead process end, also those for which closing does not wait', async () => {
  const { host, time } = newHost()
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

test('a copy of a running node has the files that its queued jobs leave', async () => {
  const { host } = newHost()
  const { fs, executor } = host.environment()
  const disk = new Disk(fs, executor)
  await host.drain(disk.makeDirectory('/data'))
  for (const name of ['000001.wal', '000002.wal', '000003.wal'])
    await host.drain(disk.writeFile(`/data/${name}`, Buffer.from('old')))
  const jobs = Promise.all([
    disk.unlink('/data/000001.wal'),
    disk.unlink('/data/000002.wal'),
    disk.writeFile('/data/000004.wal', Buffer.from('new'))
  ])
  const copy = await copyDirectory(host)
  await host.drain(jobs)
  host.release()
  expect([...copy].map(([path, bytes]) => `${path}: ${bytes}`)).toEqual([
    '/data/000003.wal: old',
    '/data/000004.wal: new'
  ])
})
