// What a member keeps for others gives way to its writes.
import { beforeEach, expect, test } from 'vitest'
import native from '#native'
import { Database } from '../../../lib/database/database.ts'
import { batchesOf, type Member } from '../../../lib/member/member.ts'
import { atEnd } from '../../support/cleanup.ts'
import { noiseBytes } from '../../support/layouts.ts'
import { directory, type Machine, useMachineTime } from '../support/machine.ts'
import { at, enter, started } from '../support/members.ts'

const keys = 2_000
let machine: Machine
let member: Member

const components = () => Database.componentsOf(member.database)

async function write(count: number, step = 7_919): Promise<void> {
  for (let left = count; left > 0; left -= 10) {
    const index = member.applied.index + 1
    const body = batchesOf((batch) => {
      for (let n = 10 * index; n < 10 * index + 10; n++)
        batch.put(1, `${1e5 + ((n * step) % keys)}`, noiseBytes(n, 1_000))
    }, 1)
    const entries = [at(index, 1, body)]
    member.log.append(entries)
    await machine.run(member.apply(entries))
    // The compactions keep up with the writes.
    while (await machine.advance());
  }
}

beforeEach(async () => {
  useMachineTime()
  machine = await started()
  native.memoryCapacity(machine.fs, 3.6e6)
  member = await enter(machine, directory, { limits: { diskReserveBytes: 128 << 10 } })
  atEnd(() => machine.run(member.close()).then(() => machine.release()))
  await write(keys, 1)
})

test.each([
  ['log', false],
  ['tables and log', true]
])('no put is refused for the %s of a stalled snapshot', async (_, keepsTables) => {
  const pin = keepsTables ? member.pinForCopy(() => {}) : undefined
  member.keepFrom(Number.POSITIVE_INFINITY, member.applied.index)
  await write(keys)
  expect(components().health.counts.stops).toBe(0)
  expect(pin?.state().hasGivenWay).not.toBe(false)
})

test('a verification keeps no replaced table, and takes none for damaged', async () => {
  const { tree, fileGc } = components()
  const verifying = member.verifyTables()
  await machine.run(verifying.next())
  await write(200)
  await machine.run(member.database.compact().then(() => fileGc.collect()))
  expect(tree.obsolete.size).toBe(0)
  while ((await machine.run(verifying.next())).done !== true);
  await machine.run(member.damageChecked())
  expect(member.damage).toBeUndefined()
})
