// The replies to requests that are large in one dimension. test/system/server/request-shapes.test.ts checks only that
// the server survives them.
import { createHash } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SliceCounter } from '../../../../lib/base/slices.ts'
import { Execution } from '../../../../server/core/execute/execution.ts'
import { callOf } from '../../support/decoding-client.ts'
import { databaseStore, served } from '../../support/served.ts'

const times = <Item>(length: number, itemOf: (i: number) => Item): Item[] => Array.from({ length }, (_, i) => itemOf(i))
const start = async () => callOf((await served({ store: await databaseStore() })).address.port)
const long = (i: number): string => String(10 + i).padEnd(2 ** 20, 'x')
const digestOf = (text: unknown): string => createHash('sha1').update(String(text)).digest('hex')
const digestsOf = (reply: unknown): string[] => [reply].flat(9).map(digestOf)

test('a union that is sorted in two passes is sent once', { tags: 'long' }, async () => {
  const call = await start()
  const members = times(18, long)
  await call('ZADD', 'k', ...members.flatMap((member) => [1, member]))
  expect(digestsOf(await call('ZUNION', 1, 'k'))).toEqual(digestsOf(members))
})

test('a long element is whole each time that a reply has it', { tags: 'long' }, async () => {
  const call = await start()
  const elements = times(12, (i) => long(i).slice(0, 300_000))
  await call('SET', 'string', elements[0] as string)
  await call('SET', 'bitmap', elements[0] as string)
  for (const bit of [1, 0]) await call('SETBIT', 'bitmap', 0, bit)
  await call('RPUSH', 'one', 'map')
  await call('HSET', 'hash', ...elements.flatMap((element, i) => [i, element]))
  await call('RPUSH', 'list', ...elements)
  await call('SADD', 'set', ...elements)
  await call('ZADD', 'sorted', ...elements.flatMap((element) => [1, element]))
  const requests = [
    `MGET${' string'.repeat(24)}`,
    `MGET${' bitmap'.repeat(24)}`,
    `SORT_RO one BY nothing${' GET bit*'.repeat(24)}`,
    `HMGET hash${' 0 1'.repeat(12)}`,
    `SORT_RO list ALPHA${' GET #'.repeat(2)}`,
    `SORT_RO list BY nothing${' GET #'.repeat(2)}`,
    'SRANDMEMBER set -24',
    'ZRANDMEMBER sorted -24',
    'HRANDFIELD hash -24 WITHVALUES'
  ]
  for (const request of requests) {
    const reply = (await call(...request.split(' '))) as string[]
    expect.soft(reply.filter((item) => elements.includes(item)).length, request).toBe(24)
  }
})

test('a script may return a long value twice', async () => {
  const call = await start()
  const value = long(0).slice(0, 200_000)
  await call('SET', 'k', value)
  const reply = await call('EVAL_RO', "local v = redis.call('GET', KEYS[1]) return {v, v}", 1, 'k')
  expect(digestsOf(reply)).toEqual(digestsOf([value, value]))
})

test('a command about the server answers for each of many arguments', async () => {
  const call = await start()
  const sha = await call('SCRIPT', 'LOAD', 'return 1')
  const names = times(1_500, (i) => `n${i}`)
  expect(await call('SCRIPT', 'EXISTS', ...names, String(sha))).toEqual([...names.map(() => 0), 1])
  expect(await call('PUBSUB', 'NUMSUB', ...names)).toEqual(names.flatMap((name) => [name, 0]))
  expect(await call('COMMAND', 'GETKEYS', 'MGET', ...names)).toEqual(names)
  const [info] = (await call('COMMAND', 'INFO', 'get')) as unknown[]
  expect(await call('COMMAND', 'INFO', ...names.map(() => 'get'))).toEqual(names.map(() => info))
  expect(await call('CONFIG', 'GET', ...names, 'databases')).toEqual(['databases', '16'])
  expect(await call('INFO', ...names, 'cluster')).toBe(await call('INFO', 'cluster'))
  const inScript = "return #redis.call('PUBSUB', 'NUMSUB', unpack(ARGV))"
  expect(await call('EVAL', inScript, 0, ...names)).toBe(3_000)
})

test('BITOP combines many short operands in groups', async () => {
  const call = await start()
  await call('MSET', 'a', '1', 'b', '6')
  await call('BITOP', 'XOR', 'target', ...times(2_501, () => 'a'), 'b')
  expect(await call('GET', 'target')).toBe('\x07')
})

test('PUBSUB CHANNELS pauses within one long match', async () => {
  const { port } = (await served({ store: await databaseStore() })).address
  const [subscriber, call] = [await callOf(port), await callOf(port)]
  const [channel, pattern] = [`${'x'.repeat(3_000)}y`, `*${'?'.repeat(1_500)}y`]
  await subscriber('SUBSCRIBE', channel)
  const slices = vi.spyOn(SliceCounter.prototype, 'renew')
  onTestFinished(() => slices.mockRestore())
  expect(await call('PUBSUB', 'CHANNELS', pattern)).toEqual([channel])
  expect(slices.mock.calls.length).toBeGreaterThan(10)
  expect(await call('EVAL', "return redis.call('PUBSUB', 'CHANNELS', ARGV[1])", 0, pattern)).toEqual([channel])
})

test.each(['KEYS', 'SCAN 0 MATCH', 'SSCAN set 0 MATCH'])('%s pauses within one long match', async (words) => {
  const call = await start()
  const text = `${'x'.repeat(3_000)}y`
  await call('SET', text, 1)
  await call('SADD', 'set', text)
  const slices = vi.spyOn(Execution.prototype, 'endSlice')
  onTestFinished(() => slices.mockRestore())
  const reply = await call(...words.split(' '), `*${'?'.repeat(1_500)}y`)
  expect([reply].flat(2).at(-1)).toBe(text)
  expect(slices.mock.calls.length).toBeGreaterThan(10)
})
