// The log that a cluster member keeps for other members has a limited size.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { useMachineTime } from '../support/machine.ts'
import { at, enter, put, started } from '../support/members.ts'

beforeAll(useMachineTime)

test('the log kept for other members takes at most an eighth of a small disk', async () => {
  const machine = await started()
  const capacityBytes = 4 << 20
  native.memoryCapacity(machine.fs, capacityBytes)
  let member = await enter(machine)
  let index = 0
  const overwrite = async (bytes: number): Promise<void> => {
    for (const end = index + bytes / 3000; index < end;) {
      const entries = Array.from({ length: 20 }, () => at(++index, 1, put(`k${index % 10}`, 'v'.repeat(3000))))
      member.keepFrom(1)
      member.log.append(entries)
      await machine.run(member.log.sync())
      await machine.run(member.apply(entries))
      await machine.run(member.flush())
      expect(member.database.stats().log.bytes).toBeLessThanOrEqual(capacityBytes / 8)
    }
  }
  await overwrite(2 * capacityBytes)
  expect(member.log.firstIndex).toBeGreaterThan(1)
  expect(member.log.firstIndex).toBeLessThan(index - 20)
  await machine.run(member.close())
  member = await enter(machine)
  expect(member.log.lastIndex).toBe(index)
  await overwrite(capacityBytes)
  await machine.run(member.close())
  machine.release()
})

/** A member on a disk of 4 MiB, and a function that flushes 60 kB of entries so many times. */
async function smallMember() {
  const machine = await started()
  native.memoryCapacity(machine.fs, 4 << 20)
  const state = { machine, member: await enter(machine), index: 0 }
  const write = async (times: number, catchUpIndex?: number): Promise<void> => {
    const { member } = state
    member.keepFrom(1, catchUpIndex)
    for (let i = 0; i < times; i++) {
      const entries = Array.from({ length: 20 }, () => at(++state.index, 1, put('k', 'v'.repeat(3000))))
      member.log.append(entries)
      await machine.run(member.log.sync())
      await machine.run(member.apply(entries))
      await machine.run(member.flush())
      expect(member.refusal).toBeUndefined()
    }
  }
  return { state, write, end: () => machine.run(state.member.close()).then(() => machine.release()) }
}

test('after a restart, the log is still shortened one segment at a time', async () => {
  const { state, write, end } = await smallMember()
  await write(12)
  const { index, machine } = state
  await machine.run(state.member.close())
  state.member = await enter(machine)
  await write(2)
  expect(state.member.log.firstIndex).toBeLessThan(index - 20)
  await end()
})

test('the log for a member that catches up takes more of the disk, but never so much that puts are refused', async () => {
  const { state, write, end } = await smallMember()
  await write(20, 1)
  expect(state.member.log.firstIndex).toBe(1)
  await write(80, 1)
  expect(state.member.log.firstIndex).toBeGreaterThan(1)
  await end()
})
