// Queries over null, absent and mistyped fields on a server, a cluster and shards give the result of a plain filter and sort.
import { expect, test } from 'vitest'
import {
  type Declarations,
  indexesWithNulls,
  NullModel,
  plainIndexes,
  type Reads,
  uniqueIndexes,
  uniqueWithNulls
} from '../../lib/support/null-model.ts'
import { connected } from '../../server/client/indexes/connected.ts'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'
import { databaseStore, served } from '../../server/support/served.ts'
import { campaign, seedOf } from '../../support/campaign.ts'

const seed = seedOf('served null model')
const rounds = campaign('served null model', { short: 6, long: 150 })
const shared = { ...plainIndexes, ...indexesWithNulls }
const all = { ...shared, ...uniqueIndexes, ...uniqueWithNulls }

async function run(options: object, indexes: Declarations, offset: number, between?: () => Promise<unknown>) {
  const client = await connected(options)
  const model = new NullModel(seed + offset, indexes)
  model.isMixed = true
  await model.write(client as never, 800)
  client.withIndexes(indexes as never)
  // The first queries may meet the builds.
  await model.run(client as never, client as Reads, rounds / 2)
  for (const name of Object.keys(indexes)) await client.index(name).ready
  await between?.()
  await model.run(client as never, client as Reads, rounds)
}

test('a server', async () => run({ port: (await served({ store: await databaseStore() })).address.port }, all, 0))

test('a cluster whose followers answer', async () => {
  const site = await ServedShards.unsharded({ a: 2 })
  await run({ addresses: site.members.map(({ port }) => `127.0.0.1:${port}`), readFrom: 'follower' }, all, 1)
})

test('shards, before and after a move of slots', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', [[8192, 16383]])
  await run({ port: site.member('b').port }, shared, 2, () => site.move('b', 'a', [[8192, 12000]]))
})

test.each(['leader', 'follower'])('a %s stops scanning for the nulls of an order, and follows writes', async (role) => {
  const site = await ServedShards.unsharded({ a: 2 })
  const writer = await connected({ port: site.member('a').port })
  const reader = role === 'leader' ? writer : await connected({ port: site.member('a', 2).port })
  await Promise.all(Array.from({ length: 1_000 }, (_, born) => writer.put(`k${born}`, { born })))
  await writer.index('born', 'born').ready
  const query = { range: { prefix: 'k' }, orderBy: 'born', limit: 2 }
  await expect.poll(async () => (await reader.explain(query)).entriesRead).toBe(2)
  await writer.put('k7', {})
  expect((await reader.query(query)).map(([key]) => key)).toEqual(['k7', 'k0'])
  await expect.poll(async () => (await reader.explain(query)).entriesRead).toBe(2)
})
