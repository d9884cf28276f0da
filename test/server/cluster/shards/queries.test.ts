// Queries and declarations across shards, as clients see them.
import { expect, test, vi } from 'vitest'
import type { ShardMessage } from '../../../../server/base/topology/shards/calls.ts'
import { askLines, peerAt } from '../../support/ask.ts'
import { callOf } from '../../support/decoding-client.ts'
import { all, filled, high, intercept, keysIn, low, namesIn, patient } from './support/queries.ts'
import { until } from './support/served-shards.ts'

test('each member merges the results of all shards', async () => {
  const { site, a } = await filled({ a: 1, b: 2 })
  await site.move('a', 'b', low)
  const follower = await patient(site.member('b', 2))
  const create =
    'FT.CREATE ft ON JSON PREFIX 2 k { SCHEMA $.n AS n NUMERIC $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2'
  expect([await follower(create), await a(create)]).toEqual(['OK', expect.stringMatching(/already exists/)])
  await follower('VARVE.INDEX CREATE v VECTOR 1 l2')
  for (const ask of [a, follower]) {
    const page = (await ask('VARVE.QUERY ORDERBY n REV LIMIT 7')) as [string]
    const rest = await a('VARVE.QUERY ORDERBY n REV CURSOR', page[0])
    expect([...keysIn(page), ...keysIn(rest)]).toEqual(all.toReversed())
    expect(await ask('VARVE.COUNT WHERE n >= 5')).toBe(15)
    expect(keysIn(await ask('VARVE.QUERY NEAREST v [7.2] LIMIT 4'))).toEqual(['k7', 'k8', 'k6', 'k9'])
    expect(await ask('FT.SEARCH ft * NOCONTENT SORTBY n DESC LIMIT 9 3')).toEqual([20, 'k10', 'k9', 'k8'])
    const knn = [
      '*=>[KNN 3 @v $q]',
      'PARAMS',
      2,
      'q',
      Buffer.alloc(4),
      ...'NOCONTENT SORTBY n DESC DIALECT 2'.split(' ')
    ]
    expect(await ask('FT.SEARCH ft', ...knn)).toEqual([3, 'k2', 'k1', 'k0'])
    expect(await ask('VARVE.COUNT WHERE m = 1')).toMatch(/^-NOINDEX/)
  }
  await until(async () => String(await a('FT.INFO ft')).includes('num_docs,20,'))
  expect(await follower('SET {b}v {"v":[1,2]}')).toContain('has 2 dimensions, but needs 1')
  await follower('VARVE.INDEX DROP v')
  expect([await a('SET {a}v {"v":[1,2]}'), await follower('SET {b}v {"v":[1,2]}')]).toEqual(['OK', 'OK'])
  expect(String(await a('FT.INFO ft'))).toMatch(/hash_indexing_failures,2,.*has 2 dimensions, but needs 1.*\{[ab]}v$/)
  const pipeline = ['EXISTS {a}', 'VARVE.COUNT WHERE n < 9', 'MULTI', 'VARVE.COUNT', 'VARVE.INDEX DROP n', 'EXEC']
  expect(String(await askLines(await peerAt(site.leader('a')), ...pipeline))).toMatch(
    /^:0,:9,.*\*2 -CROSSSLOT.* -CROSSSLOT/
  )
  expect(await a('EVAL', 'return redis.call("VARVE.COUNT")', 0)).toMatch(/concerns all shards/)
  expect(await a('VARVE.INDEX CREATE u UNIQUE')).toMatch(/^-.*unique.*shard/is)
  const long = JSON.stringify({ n: 99, text: 'x'.repeat(200_000) })
  for (const key of ['{b}1', '{b}2']) await follower('SET', key, long)
  expect(await a('VARVE.QUERY WHERE n = 99')).toEqual([
    null,
    [
      ['{b}1', long],
      ['{b}2', long]
    ]
  ])
  await a('FT.CREATE all ON JSON SCHEMA $.n AS n NUMERIC')
  const count = await a('VARVE.COUNT')
  expect(await follower('FT.DROPINDEX all DD')).toMatch(/^-.*without a PREFIX/)
  expect([await a('VARVE.COUNT'), await a('FT.DROPINDEX all')]).toEqual([count, 'OK'])
  expect(await follower('FT.DROPINDEX ft DD')).toBe('OK')
  expect([await a('DBSIZE'), await follower('DBSIZE'), await a('FT._LIST')]).toEqual([0, 0, []])
})

test('a query sees each key once at each step of a move, and of one that is aborted', async () => {
  const { site, a } = await filled()
  const [source, target] = [site.leader('a'), site.leader('b')]
  await site.move('a', 'b', [[0, 0]])
  const check = async () => [keysIn(await a('VARVE.QUERY ORDERBY n')), await a('VARVE.COUNT WHERE n >= 0')]
  const checks: Promise<unknown>[] = []
  const checkLater = async () =>
    void checks.push(
      patient(target).then(async (b) => [keysIn(await b('VARVE.QUERY ORDERBY n')), await b('VARVE.COUNT')])
    )
  let isAborted = true
  intercept(source, async (name, { fields }, deliver) => {
    const answer = await deliver()
    if (!name.startsWith('move') || !('piece' in fields)) return answer
    // The target has taken over, and the source is still fenced.
    if ('fence' in fields) await checkLater()
    else checks.push(Promise.resolve(await check()))
    if (isAborted) await source.shards.moves.cancel('first')
    return answer
  })
  const ids = { sourceId: source.shardId, targetId: target.shardId }
  await source.shards.moves.begin({ id: 'first', ...ids, slots: high, bytesPerSecond: 2 ** 30 })
  const checkUntilIdle = () =>
    until(async () => {
      expect(await check()).toEqual([all, 20])
      return site.members.every(({ store }) => store.shard?.record?.move === undefined)
    })
  await checkUntilIdle()
  isAborted = false
  await source.shards.moves.begin({ id: 'second', ...ids, slots: high, bytesPerSecond: 2 ** 30 })
  await checkUntilIdle()
  expect(checks.length).toBeGreaterThan(2)
  expect(await Promise.all(checks)).toEqual(checks.map(() => [all, 20]))
})

test('a query is repeated if slots move between the snapshots of two shards', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', [[0, 0]])
  let move: (() => Promise<void>) | undefined
  intercept(site.leader('a'), async (name, _, deliver) => {
    if (name === 'query.begin') await move?.().then(() => (move = undefined))
    return deliver()
  })
  for (const [from, to] of [
    ['a', 'b'],
    ['b', 'a']
  ] as const) {
    move = () => site.move(from, to, high)
    expect(keysIn(await a('VARVE.QUERY ORDERBY n'))).toEqual(all)
    expect(move).toBeUndefined()
  }
})

test('a shard that has missed changes of indexes catches up before it answers', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  let isCut = true
  intercept(site.leader('b'), (name, _, deliver) =>
    isCut && name === 'indexes.read' ? Promise.reject(new Error('cut')) : deliver()
  )
  expect([await a('VARVE.INDEX CREATE m ON n'), await a('VARVE.INDEX DROP n')]).toEqual(['OK', 1])
  expect(namesIn(site.leader('b'))).toEqual(['n'])
  isCut = false
  expect(await a('VARVE.COUNT WHERE m >= 0')).toBe(20)
  expect(namesIn(site.leader('b'))).toEqual(['m'])
})

test('the key patterns of a user hold in all shards', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  const [b, user] = [await patient(site.leader('b')), await patient(site.leader('a'))]
  const [admin, reader] = ['ACL SETUSER admin on >secret ~* &* +@all', 'ACL SETUSER reader on >secret ~k1* +@read']
  for (const line of [admin, 'AUTH admin secret', reader]) await a(line)
  expect(await user('AUTH reader secret')).toBe('OK')
  expect(await user('VARVE.COUNT WHERE n >= 0')).toBe(11)
  for (const line of [admin, 'AUTH admin secret']) await b(line)
  expect(await user('VARVE.COUNT WHERE n >= 0')).toMatch(/^-NOPERM The user reader is missing/)
  await b(reader)
  expect(keysIn(await user('VARVE.QUERY ORDERBY n LIMIT 4'))).toEqual(['k1', 'k10', 'k11', 'k12'])
})

test('a part is ended when the client has gone, or the results are too large', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  const names: string[] = []
  let answer: ShardMessage = { fields: { state: 'running' } }
  intercept(site.leader('a'), async (name, _, deliver) => {
    if (!name.startsWith('query')) return deliver()
    names.push(name)
    await new Promise((resolve) => setTimeout(resolve, 1))
    return answer
  })
  const peer = await peerAt(site.leader('a'))
  askLines(peer, 'VARVE.COUNT').catch(() => undefined)
  await until(() => names.includes('query.next'))
  peer.close()
  await until(() => names.includes('query.end'))
  answer = { fields: { state: 'fragment' }, bytes: Buffer.alloc(16 * 2 ** 20) }
  for (let i = 0; i < 3; i++) expect(await a('VARVE.COUNT')).toMatch(/results of the shards are too large/)
  expect(names.filter((name) => name === 'query.end')).toHaveLength(4)
})

test.each([
  [4, { outcome: 'aborted', reason: expect.stringContaining('upgrade finalize') }],
  [5, { outcome: 'done' }]
])('a shard that still has cluster version %i gets slots only if it can store all data', async (stored, ended) => {
  const { site } = await filled()
  const [source, target] = [site.leader('a'), site.leader('b')]
  const a = await callOf(source.port)
  const version = vi.spyOn(target.view, 'version', 'get').mockReturnValue(stored)
  await source.shards.moves.begin({
    id: 'm',
    sourceId: source.shardId,
    targetId: target.shardId,
    slots: low,
    bytesPerSecond: 2 ** 30
  })
  await until(() => source.store.shard?.record?.ended.length)
  expect(source.store.shard?.record?.ended[0]).toMatchObject(ended)
  await until(async () => (await a('VARVE.COUNT', 'WHERE', 'n', '>', 9)) === 10)
  version.mockRestore()
})

test('the status of shards has counts of keys only for a user who may read all keys', async () => {
  const { a } = await filled()
  const counts = async () =>
    JSON.parse(String(await a('VARVE.SHARDS STATUS'))).shards.map(({ keys }: { keys?: number }) => typeof keys)
  expect(await counts()).toEqual(['number', 'number'])
  for (const line of [
    'ACL SETUSER root on >root ~* &* +@all',
    'AUTH root root',
    'ACL SETUSER ann on >ann ~k1* +@read',
    'AUTH ann ann'
  ])
    expect(await a(line)).toBe('OK')
  expect(await counts()).toEqual(['undefined', 'undefined'])
})
