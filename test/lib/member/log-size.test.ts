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
    for (const end = index + bytes / 3000; index < end; ) {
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
