// KNN on an index that is too large for a short attempt, through each kind of source that a server reads.
import { expect, onTestFinished, test, vi } from 'vitest'
import { NeighbourScans } from '../../../../../lib/engine/read/neighbours.ts'
import { startCluster } from '../../../cluster/support/steered-cluster.ts'
import { type Call, callOf, type Words } from '../../../support/decoding-client.ts'
import { databaseStore, served } from '../../../support/served.ts'
import { useCheapHashes } from '../../../support/users.ts'

useCheapHashes()

const dimensions = 16
const documents = 600
const schema = `SCHEMA t TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC L2`.split(' ')
const at = (x: number): Buffer => Buffer.from(new Float32Array(dimensions).fill(x, -1).buffer)
const knn = (x: number, filter = '*', index = 'i'): Words => [
  ...['FT.SEARCH', index, `${filter}=>[KNN 3 @v $v]`, 'NOCONTENT', 'DIALECT', 2],
  ...['PARAMS', 2, 'v', at(x)]
]

async function inMulti(call: Call, ...requests: Words[]): Promise<unknown> {
  for (const words of [['MULTI'], ...requests]) await call(...words)
  const replies = await call('EXEC')
  return Array.isArray(replies) ? replies.at(-1) : replies
}

async function fill(call: Call): Promise<void> {
  expect(await call('FT.CREATE', 'i', ...schema)).toBe('OK')
  await vi.waitUntil(async () => String(await call('FT.INFO', 'i')).includes(',indexing,0'), { timeout: 60_000 })
  const script = `for i = 1, ${documents} do redis.call('HSET', 'k' .. i, 't', i % 10, 'v', ARGV[1] .. struct.pack('<f', i)) end`
  expect(await call('EVAL', script, 0, at(0).subarray(4))).toBeNull()
}

/** Expects that a read thread takes part, and returns the reply. */
async function onThread(ask: () => Promise<unknown>): Promise<unknown> {
  const next = vi.spyOn(NeighbourScans.prototype, 'next').mockClear()
  onTestFinished(() => next.mockRestore())
  const reply = await ask()
  expect(next, String(reply)).toHaveBeenCalled()
  return reply
}

async function expectOwnWrites(call: Call): Promise<void> {
  const writes = [
    ['DEL', 'k500'],
    ['HSET', 'k501', 'v', at(9_000)],
    ['HSET', 'k9', 'v', at(500)],
    ['HSET', 'a', 'v', at(501)]
  ]
  expect(await onThread(() => inMulti(call, ...writes, knn(500)))).toEqual([3, 'k9', 'a', 'k499'])
  const script = `redis.call('HDEL', 'k9', 'v') return redis.call(unpack(ARGV))`
  expect(await call('EVAL', script, 0, ...knn(500))).toEqual([3, 'a', 'k499', 'k498'])
}

test('a server: filters, own writes, permissions, and an index that is being built', async () => {
  const server = await served({ store: await databaseStore() })
  const call = await callOf(server.address.port)
  await fill(call)
  expect(await onThread(() => call(...knn(100)))).toEqual([3, 'k100', 'k101', 'k99'])
  expect(await call(...knn(100, '(@t:{3|7})'))).toEqual([3, 'k103', 'k97', 'k107'])
  expect(await call(...knn(100, '(-@t:{0})'))).toEqual([3, 'k101', 'k99', 'k102'])
  await expectOwnWrites(call)
  expect(await inMulti(call, ['FT.CREATE', 'j', ...schema], knn(100, '*', 'j'))).toEqual([3, 'k100', 'k101', 'k99'])
  expect(await call('ACL', 'SETUSER', 'u', 'on', '>secret-of-u', '~k7*', '+@all')).toBe('OK')
  expect(await call('AUTH', 'u', 'secret-of-u')).toBe('OK')
  expect(await call(...knn(100))).toEqual([3, 'k79', 'k78', 'k77'])
  expect(await call('FT.EXPLAIN', 'i', '@t:{3*}')).toBe(
    'TAG:@t {3*}\nOnly a user who may read all keys can see the plan and its costs.\n'
  )
})

test('a cluster: followers, own writes, and expiry', async () => {
  const { group, clock } = await startCluster()
  const [leader, follower] = [await callOf(group.ports[0] as number), await callOf(group.ports[1] as number)]
  await fill(leader)
  await leader('PEXPIRE', 'k100', 100)
  await leader('HPEXPIRE', 'k101', 100, 'FIELDS', 1, 'v')
  expect(await onThread(() => follower(...knn(100)))).toEqual([3, 'k100', 'k101', 'k99'])
  await expectOwnWrites(leader)
  clock.pass(1)
  expect(await onThread(() => follower(...knn(100)))).toEqual([3, 'k99', 'k102', 'k98'])
})
