// The digest by which `cluster verify` compares members.
import { beforeAll, expect, test } from 'vitest'
import { putFlags } from '../../../../lib/base/source.ts'
import { type Batch, batchesOf } from '../../../../lib/member/member.ts'
import { digestOf } from '../../../../server/cluster/member/verification/digest.ts'
import { useMachineTime } from '../../../lib/support/machine.ts'
import { at, enter, started } from '../../../lib/support/members.ts'

beforeAll(useMachineTime)

async function digestAfter(each: (batch: Batch) => void): Promise<string> {
  const machine = await started()
  const member = await enter(machine)
  const entries = [at(1, 1, batchesOf(each, 1000))]
  await machine.run(member.database.prepareFormat(3))
  member.log.append(entries)
  await machine.run(member.apply(entries))
  const digest = await machine.run(digestOf(member, member.database.snapshot(), { entries: 0, check: () => {} }))
  await machine.run(member.close())
  machine.release()
  return digest
}

test('it covers the kinds, values and expiry times of heads, and every byte of subkeys', async () => {
  const writes: ((batch: Batch) => void)[] = [
    (batch) => batch.del(1, 'k'),
    (batch) => batch.put(1, 'k', 'v'),
    (batch) => batch.put(1, 'k', 'v', 0, putFlags.typed),
    (batch) => batch.put(1, 'k', 'w', 0, putFlags.typed),
    (batch) => batch.put(1, 'k', 'w', 5000, putFlags.typed),
    (batch) => batch.put(0, Buffer.of(1, 0xfe), 'v'),
    (batch) => batch.put(0, Buffer.of(1, 0xff), 'v'),
    (batch) => batch.put(0, Buffer.of(1, 0xff), 'w'),
    (batch) => batch.put(0, Buffer.of(2, 0xff), 'w')
  ]
  const digests = new Set<string>()
  for (const write of [...writes, ...writes.slice(2, 3)]) digests.add(await digestAfter(write))
  expect(digests.size).toBe(writes.length)
})

test('it covers index entries', async () => {
  const digestWith = (key: string) =>
    digestAfter((batch) => {
      batch.put(0, 'index:2', '{"space":"","spaceId":1,"name":"mail","fingerprint":""}')
      batch.put(2, 'term', key)
    })
  expect(await digestWith('a')).not.toBe(await digestWith('b'))
})
