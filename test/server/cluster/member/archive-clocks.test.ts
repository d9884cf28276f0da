// The archive of a cluster dates its writes by the clocks of the majority, also while log time is ahead of them.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import native from '#native'
import { Disk } from '../../../../lib/disk/fs.ts'
import { restore } from '../../../../lib/index.ts'
import type { Member } from '../../../../lib/member/member.ts'
import { seedOf } from '../../../support/campaign.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { Members } from '../support/members.ts'

test.each(['all clocks were', "the leader's clock is"])('a time is restored after %s a day ahead', async (which) => {
  let ahead: readonly number[] = []
  const members = await Members.start(3, seedOf('clocks of an archive'), {
    engine: { archive: { url: 'file:///archive' } },
    wallMs: (id, trueMs) => trueMs + (ahead.includes(id) ? 86_400_000 : 0)
  })
  atEnd(() => members.close())
  const leader = await members.elected()
  const node = members.node(leader.raftStatus.id)
  const { archiver, database } = node.member as Member
  const write = async (): Promise<{ time: number; sequence: number }> => {
    await members.pass(50)
    await leader.write([{ type: 'put', key: Buffer.from('key'), value: Buffer.from('value') }])
    return { time: members.wallMs + 500, sequence: database.stats().log.lastSequence }
  }
  archiver?.lead(true)
  await database.flushArchive()
  ahead = which === 'all clocks were' ? [1, 2, 3] : [node.id]
  await write()
  if (which === 'all clocks were') ahead = []
  const { time, sequence } = await write()
  await write()
  await database.backupToArchive()

  const { fs, executor } = node.machine.environment()
  const [disk, copy] = [new Disk(fs, executor), scratch()]
  for (const folder of ['log', 'backups', 'tables']) {
    mkdirSync(join(copy, folder))
    for (const name of await disk.list(`/archive/${folder}`))
      writeFileSync(join(copy, folder, name), native.memoryDump(fs, `/archive/${folder}/${name}`))
  }
  native.release(executor)
  expect(await restore(copy, scratch(), { time })).toMatchObject({ sequence })
})
