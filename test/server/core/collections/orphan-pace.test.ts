// The removal of overwritten collections keeps up with the writes of clients, on one server and in a cluster.
import { expect, test } from 'vitest'
import { allOwners } from '../../../../lib/collections/structures/subkeys.ts'
import { waitingCluster } from '../../cluster/support/waits.ts'
import { type Ask, askLines, connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

const long = 'x'.repeat(150_000)
const writes = {
  hash: [`HSET K field ${long}`],
  list: [`RPUSH K ${long}`],
  set: [0, 1, 2].map((i) => `SADD K ${i}${long.slice(0, 50_000)}`),
  'sorted set': [0, 1].map((i) => `ZADD K 1 ${i}${long.slice(0, 40_000)}`),
  stream: [`XADD K * field ${long}`],
  bitmap: [`SET K ${long}`, 'SETBIT K 0 1'],
  'stored result': [`RPUSH K ${Array(3_000).fill('x'.repeat(25)).join(' ')}`, 'SORT K ALPHA STORE K']
}

/** Writes 40 collections, and overwrites each of them. */
async function churn(ask: Ask, lines: readonly string[]): Promise<void> {
  for (let i = 0; i < 40; i++) {
    const replies = await askLines(ask.peer, ...[...lines, 'SET K x'].map((line) => line.replaceAll(' K', ` ${i}`)))
    expect(replies.filter((reply) => reply.startsWith('-'))).toEqual([])
  }
}

for (const [type, lines] of Object.entries(writes)) {
  for (const bound of [{}, { dataBytesMax: 2 ** 24, evictionPolicy: 'allkeys-lru' }] as const) {
    const tags = type === 'hash' && !('dataBytesMax' in bound) ? [] : ['long']
    test(`few dead keys of the type ${type} keep their elements, with ${JSON.stringify(bound)}`, { tags }, async () => {
      const store = await databaseStore()
      await churn(await connectTo((await served({ store, ...bound })).address), lines)
      expect(await store.database.systemBytes.count(allOwners)).toBeLessThan(20)
    })
  }
}

test('the leader of a cluster keeps up with the writes that a follower forwards', async () => {
  const { cluster, members } = await waitingCluster()
  await churn(await cluster.connect(2), writes.hash)
  expect(await members.store(1).database.systemBytes.count(allOwners)).toBeLessThan(20)
})
