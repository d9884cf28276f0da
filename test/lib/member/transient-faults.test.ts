// The storage of a member goes on after a file could not be opened or read.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { Database } from '../../../lib/database/database.ts'
import { batchesOf } from '../../../lib/member/member.ts'
import { useMachineTime } from '../support/machine.ts'
import { at, contentOf, enter, entriesOf, filled, ship, started } from '../support/members.ts'

const [opens, reads, names] = [1, 2, 32]
beforeAll(useMachineTime)

test.each([1, 2])('entries are applied once each if the reads of the log fail from read %i on', async (atCall) => {
  const machine = await started()
  const member = await enter(machine)
  const entries = entriesOf(1, 1, 20, 'value')
  const { log } = Database.componentsOf(member.database)
  // Each segment needs a read of its own.
  for (const half of [entries.slice(0, 10), entries.slice(10)]) {
    member.log.append(half)
    await machine.run(member.log.sync().then(() => log.prepare()))
    log.rotate()
  }
  native.memoryFaults(machine.fs, { atCall, forever: true, operations: reads })
  await machine.run(member.apply(entries))
  expect(native.memoryCalls(machine.fs)).toBe(atCall)
  native.memoryFaults(machine.fs, null)
  await machine.run(member.flush())
  expect([member.applied.sequence, (await contentOf(machine, member)).length]).toEqual([20, 20])
  await machine.run(member.close())
  expect(await machine.run(machine.verify())).toMatchObject({ ok: true })
})

test('a snapshot is installed although one call fails that writes no data', async () => {
  const leader = await filled(4, 40, 'of the leader', true)
  const expected = await contentOf(leader.machine, leader.member)
  for (let atCall = 1, hasFailed = true; hasFailed; atCall++) {
    const { machine, member } = await filled(2, 30, 'of another', true)
    const incoming = ship(leader.member, leader.machine, machine)
    native.memoryFaults(machine.fs, { atCall, operations: opens | reads | names })
    await machine.run(member.install(incoming))
    hasFailed = native.memoryCalls(machine.fs) >= atCall
    native.memoryFaults(machine.fs, null)
    expect([member.failure, await contentOf(machine, member)]).toEqual([undefined, expected])
    await machine.run(member.close())
    machine.release()
  }
  await leader.machine.run(leader.member.close())
})

/** A table with a range tombstone has to be loaded at the open. */
async function withBadFooter(hasRangeTombstone: boolean) {
  const { machine, member } = await filled(2, 20, 'value', false)
  if (hasRangeTombstone) {
    const entries = [
      at(
        21,
        2,
        batchesOf((batch) => batch.deleteRange(1, Buffer.from('x'), Buffer.from('y')), 1)
      )
    ]
    member.log.append(entries)
    await machine.run(member.apply(entries))
  }
  await machine.run(member.flush())
  const { version, unpin } = member.pin()
  unpin()
  const [badFile = ''] = version.levels.flat().map((table) => member.pathOf(table))
  await machine.run(member.close())
  native.memoryFaults(machine.fs, { atCall: 0, badFile, badOffset: native.memoryDump(machine.fs, badFile).length - 1 })
  return machine
}

test('a member starts with a bad sector in the footer of a table, which is damage for as long as it lasts', async () => {
  const machine = await withBadFooter(false)
  const member = await enter(machine)
  await expect(contentOf(machine, member)).rejects.toMatchObject({ code: 'VARVE_IO_ERROR' })
  await machine.sleep(10_000)
  expect([member.isUnreadable, member.damage]).toEqual([true, undefined])
  native.memoryFaults(machine.fs, null)
  await machine.sleep(31_000)
  expect([member.isUnreadable, (await contentOf(machine, member)).length]).toEqual([false, 20])
  await machine.run(member.close())
})

test('a table that has to be loaded fails the start only while its error lasts', async () => {
  const machine = await withBadFooter(true)
  await expect(enter(machine)).rejects.toMatchObject({ code: 'VARVE_IO_ERROR' })
  native.memoryFaults(machine.fs, null)
  const member = await enter(machine)
  expect(member.damage).toBeUndefined()
  await machine.run(member.close())
})
