// Tests that the leader of a cluster deletes the subkeys of collections that have lost their heads.
import { expect, test } from 'vitest'
import { seedOf } from '../../../../support/campaign.ts'
import { ServedMembers } from '../../support/served-members.ts'

test('all members lose the subkeys of overwritten and expired collections, and keep those of swapped ones', async () => {
  const cluster = await ServedMembers.start(seedOf('sweeps'))
  Object.defineProperty(cluster.members.store(1).cluster, 'version', { value: 3 })
  const ask = await cluster.connect(1)
  const subkeys = (id: number) =>
    cluster.members.store(id).database.systemBytes.count({ gte: Buffer.of(1), lt: Buffer.of(3) })
  const fill = (key: string) => ask(`RPUSH ${key}${' value'.repeat(300)}`)
  await fill('kept')
  const kept = await subkeys(1)
  expect([kept > 1, await ask('SWAPDB 0 1')]).toEqual([true, '+OK'])
  for (const key of ['set', 'expires']) await fill(key)
  await ask('SET set text')
  await ask('EXPIRE expires 1')
  expect(await subkeys(1)).toBe(3 * kept)
  await cluster.pass(10)
  expect(await Promise.all([1, 2, 3].map(subkeys))).toEqual([kept, kept, kept])
  await ask('SELECT 1')
  expect(await ask('LINDEX kept 150')).toBe('$5 value')
})
