// A member that writes format 1 and receives files of format 2 from another member.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { outcome } from '../../../lib/disk/jobs.ts'
import type { Member, MemberOptions } from '../../../lib/member/member.ts'
import { layouts } from '../../support/layouts.ts'
import { directory, Machine, useMachineTime } from '../support/machine.ts'
import { at, become, contentOf, enter, put, ship } from '../support/members.ts'

beforeAll(useMachineTime)

async function filled(machine: Machine, to: number, options: MemberOptions = {}): Promise<Member> {
  await become(machine)
  const member = await enter(machine, directory, options)
  const entries = Array.from({ length: to }, (_, i) => at(i + 1, 1, put(`k${i}`, 'v'.repeat(400))))
  member.log.append(entries)
  member.log.setHardState({ term: 1, vote: 1, commit: to })
  await machine.run(member.log.sync())
  await machine.run(member.apply(entries, { voters: [to] }))
  await machine.run(member.flush())
  await machine.run(member.database.compact())
  return member
}

/** The format in the first line of the manifest. */
async function formatOn(machine: Machine): Promise<string | undefined> {
  const { executor, fs } = machine.environment()
  const names = await machine.run(outcome(native.list(executor, fs, directory)))
  native.release(executor)
  const manifest = names.find((name) => name.startsWith('MANIFEST-'))
  const bytes = Buffer.from(native.memoryDump(machine.fs, `${directory}/${manifest}`))
  return /"format":(\d+)/.exec(bytes.toString())?.[1]
}

test.each(layouts.slice(0, 3))('the manifest states format 2 before it names files of %j', async (layout) => {
  const [source, target] = [new Machine(1), new Machine(2)]
  const from = await filled(source, 100, layout)
  const to = await filled(target, 60, { compression: 'none' })
  expect(await formatOn(target)).toBe('1')
  await target.run(to.install(ship(from, source, target)))
  expect(await formatOn(target)).toBe('2')
  expect(await contentOf(target, to)).toEqual(await contentOf(source, from))
  await target.run(to.close())
  await source.run(from.close())
  for (const machine of [source, target]) machine.release()
})
