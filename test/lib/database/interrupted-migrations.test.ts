// The disk fails at each of its calls during a migration, and then the power.
import { constants } from 'node:os'
import { expect, test } from 'vitest'
import native from '#native'
import { noop } from '../../../lib/base/empty.ts'
import type { Database } from '../../../lib/index.ts'
import { Machine, useMachineTime } from '../support/machine.ts'

useMachineTime()

const options = { durability: 'os', memtableBytes: 16 << 10 } as const
const names = ['a', 'b', 'c']
const keysPerStep = 6
const steps = names.map((name) => ({
  name,
  async run(db: Database) {
    for (let i = 0; i < keysPerStep; i++) await db.put(`${name}${i}`, 'v'.repeat(1500))
  }
}))

test.each(['EIO', 'ENOSPC'] as const)('after %s, no step is recorded without its writes', async (code) => {
  const countsRecorded = new Set<number>()
  for (let [call, hasResolved] = [0, false]; !hasResolved; call++) {
    const machine = new Machine(call)
    const db = await machine.run(machine.open(options))
    const atCall = native.memoryCalls(machine.fs) + call
    native.memoryFaults(machine.fs, { atCall, forever: true, errno: constants.errno[code] })
    hasResolved = (await machine.run(db.migrate(steps)).catch(noop)) !== undefined
    native.memoryFaults(machine.fs, { atCall: 0, forever: true, errno: constants.errno.EIO })
    await machine.run(db.close().catch(noop))
    native.memoryFaults(machine.fs, null)
    native.memoryCrash(machine.fs, call)

    const again = await machine.run(machine.open(options))
    const left = await machine.run(again.migrate(steps))
    countsRecorded.add(names.length - left.length)
    expect([await machine.run(again.count()), hasResolved ? left : []], `call ${call}`).toEqual([
      names.length * keysPerStep,
      []
    ])
    await machine.run(again.close())
    machine.release()
  }
  expect(countsRecorded.size).toBeGreaterThan(2)
})
