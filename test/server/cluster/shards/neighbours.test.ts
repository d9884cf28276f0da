// The nearest neighbours across shards, while a shard stores vectors of slots that it does not own.
import { expect, test } from 'vitest'
import { all, filled, high, intercept, keysIn } from './support/queries.ts'

test('the copies of a move are no neighbours, and displace none', async () => {
  const { site, a } = await filled()
  await a('VARVE.INDEX CREATE v VECTOR 1 l2')
  await a('FT.CREATE ft ON JSON SCHEMA $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2')
  // With more than a page of vectors, read threads scan them.
  const moved = Array.from({ length: 40 }, (_, i) => `{a}${i}`)
  for (const [i, key] of moved.entries()) await a('SET', key, JSON.stringify({ n: 20 + i, v: [20 + i] }))
  await site.move('a', 'b', [[0, 4_000]])

  const parameters = ['PARAMS', 2, 'q', Buffer.alloc(4), 'NOCONTENT', 'DIALECT', 2]
  const answers = async () => [
    keysIn(await a('VARVE.QUERY NEAREST v [99] LIMIT 50')),
    keysIn(await a('VARVE.QUERY WHERE n >= 18 NEAREST v [0] LIMIT 4')),
    await a('FT.SEARCH ft', '*=>[KNN 10 @v $q]', ...parameters),
    await a('FT.SEARCH ft', '@v:[VECTOR_RANGE 900 $q]', ...parameters, 'LIMIT', 0, 0)
  ]
  const keys = [...all, ...moved]
  const expected = [keys.slice(10).reverse(), keys.slice(18, 22), [10, ...keys.slice(0, 10)], [31]]
  const duringMove: unknown[] = []
  intercept(site.leader('a'), async (name, { fields }, deliver) => {
    const answer = await deliver()
    if (name.startsWith('move') && 'piece' in fields && !('fence' in fields)) duringMove.push(await answers())
    return answer
  })
  await site.move('a', 'b', high)
  expect(duringMove).not.toEqual([])
  for (const found of [...duringMove, await answers()]) expect(found).toEqual(expected)
})
