// Indexes on whole servers that form a sharded cluster.
import { expect, test } from 'vitest'
import type { Slots } from '../../../server/base/topology/shards/slot-set.ts'
import {
  all,
  filled,
  high,
  intercept,
  keysIn,
  low,
  namesIn,
  patient
} from '../../server/cluster/shards/support/queries.ts'
import { ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { callOf } from '../../server/support/decoding-client.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { IndexModel } from '../support/index-model.ts'

const seed = seedOf('indexes of shards')
const rounds = campaign('indexes of shards', { short: 1, long: 20 })

test(`the model of indexes holds while a cluster becomes sharded and slots move (seed ${seed})`, async () => {
  const site = await ServedShards.unsharded({ a: 3, b: 2, c: 1 })
  await using model = await IndexModel.start(
    site.group('a').map(({ port }) => `127.0.0.1:${port}`),
    seed
  )
  await site.leader('a').shards.found('a')
  for (const name of ['b', 'c']) await site.add(name, 'a')
  await site.agreed()
  const middle: Slots = [[8_192, 12_000]]
  for (let round = 0; round < rounds; round++) {
    await model.during(site.move('a', 'b', low))
    await model.during(Promise.all([site.move('a', 'c', middle), model.build(2 + 2 * round)]))
    await model.during(site.handOver('b'))
    await model.during(Promise.all([site.move('b', 'c', low), model.build(3 + 2 * round)]))
    await model.verify()
    await model.during(site.move('c', 'a', [[0, 12_000]]))
    await model.verify()
  }
  report('indexes of shards', model.counts)
})

test('a query names a shard that is down, and a declaration changes nothing', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  const other = await patient(site.leader('a'))
  await site.member('b').stop()
  for (const reply of await Promise.all([a('VARVE.QUERY ORDERBY n'), other('VARVE.INDEX DROP n')]))
    expect(reply).toMatch(/^-CLUSTERDOWN The request needs all shards, and shard b is unavailable/)
  await site.member('b').start()
  await until(async () => Array.isArray(await a('VARVE.INDEX LIST')))
  expect(keysIn(await a('VARVE.QUERY ORDERBY n'))).toEqual(all)
})

test('a query waits at a fence although the target has taken over, and then gives up', async () => {
  const { site } = await filled()
  const a = await callOf(site.leader('a').port)
  let reply: unknown
  intercept(site.leader('a'), async (_, { fields }, deliver) => {
    const answer = await deliver()
    if ('fence' in fields && answer.fields['state'] === 'done') reply ??= await a('VARVE.COUNT')
    return answer
  })
  await site.move('a', 'b', high)
  expect(reply).toMatch(/^-TRYAGAIN Slots are being handed over/)
})

test('a unique index prevents shards, and a shard that joins later gets the other indexes unasked', async () => {
  const site = await ServedShards.unsharded({ a: 1, b: 1 })
  const [a, b] = [await patient(site.leader('a')), await patient(site.leader('b'))]
  for (const ask of [a, b]) for (const line of ['SELECT 3', 'VARVE.INDEX CREATE email UNIQUE']) await ask(line)
  const reason = 'The index "email" of database 3 is unique.'
  await expect(site.leader('a').shards.found('a')).rejects.toThrow(reason)
  await a('VARVE.INDEX CREATE email')
  await site.leader('a').shards.found('a')
  await expect(site.add('b', 'a')).rejects.toThrow(reason)
  await b('VARVE.INDEX DROP email')
  await site.add('b', 'a')
  await until(() => namesIn(site.leader('b')).includes('email'))
})
