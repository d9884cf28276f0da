import { expect, onTestFinished, test, vi } from 'vitest'
import { sleep } from '../../../lib/base/clock.ts'
import { LsmTree } from '../../../lib/engine/tree/lsm-tree.ts'
import { becomeMember } from '../../../lib/member/member.ts'
import { directory, Machine, machineTime, useMachineTime } from '../support/machine.ts'
import { newMember } from '../support/members.ts'

const startMs = 1_700_000_000_000

test('a database with expired fields writes nothing while a slow flush makes it a member', async () => {
  useMachineTime()
  const machine = new Machine(1)
  onTestFinished(() => machine.release())
  const db = await machine.run(machine.open({ clock: () => startMs }))
  await machine.run(db.hash('user').set('token', 'secret', { ttl: 60_000 }))
  const { lastIndex } = db.stats().log
  await machine.run(db.close())

  const { open } = LsmTree.prototype
  const slow = vi.spyOn(LsmTree.prototype, 'open').mockImplementation(async function (this: LsmTree, file) {
    await sleep(machineTime(), 1_000)
    return open.call(this, file)
  })
  onTestFinished(() => slow.mockRestore())
  const later = { clock: () => startMs + 120_000 }
  const made = await machine.run(becomeMember(directory, newMember, later, machine.environment))
  expect(slow).toHaveBeenCalled()
  expect(made.sinceIndex).toBe(lastIndex)
})
