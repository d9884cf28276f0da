// The cursors of the four scan commands, as a client of a server sees them.
import { expect, test } from 'vitest'
import { sampleInCi } from '../../../support/ci-size.ts'
import { type Call, callOf } from '../../support/decoding-client.ts'
import { databaseStore, served } from '../../support/served.ts'

type Page = [cursor: string, found: string[]]

const namesOf = (length: number): string[] => Array.from({ length }, (_, i) => `n${10_000 + i}`)

async function withKeys(count: number, cursorsMax = 100_000): Promise<Call> {
  const server = await served({ store: await databaseStore(), limits: { cursorsMax } })
  const call = await callOf(server.address.port)
  await call('MSET', ...namesOf(count).flatMap((name) => [name, 1]))
  return call
}

const step = (call: Call, cursor: string) => call('SCAN', cursor, 'COUNT', 1) as Promise<Page>

/** The cursors of a scan that takes one key at a time. The cursor at index `i` continues at the key `i`. */
async function walk(call: Call, steps: number): Promise<string[]> {
  const cursors = ['0']
  for (let i = 0; i < steps; i++) cursors.push((await step(call, cursors[i] as string))[0])
  return cursors
}

test.each([
  [['SCAN'], []],
  [['HSCAN', 'hash'], ['NOVALUES']],
  [['SSCAN', 'set'], []],
  [['ZSCAN', 'zset'], ['NOSCORES']]
])('the cursors of %s fit into a signed integer of 32 bits', async (command, options) => {
  const names = namesOf(1_000)
  const call = await withKeys(names.length)
  await call('HSET', 'hash', ...names.flatMap((name) => [name, 1]))
  await call('SADD', 'set', ...names)
  await call('ZADD', 'zset', ...names.flatMap((name) => [1, name]))
  const found: string[] = []
  let cursor = '0'
  do {
    const page = (await call(...command, cursor, 'MATCH', 'n*', ...options)) as Page
    cursor = page[0]
    expect(String(Number(cursor) | 0)).toBe(cursor)
    found.push(...page[1])
  } while (cursor !== '0')
  expect(found.sort()).toEqual(names)
})

test.each([1, 100_000])('earlier cursors stay valid, also after the end, with a limit of %i', async (cursorsMax) => {
  const call = await withKeys(50, cursorsMax)
  const cursors = await walk(call, 50)
  expect(cursors.pop()).toBe('0')
  const found: string[] = []
  for (const cursor of cursors.reverse()) found.push(...(await step(call, cursor))[1])
  expect(found.reverse()).toEqual(namesOf(50))
})

test('earlier cursors, their repeated use and finished scans displace no latest cursor', async () => {
  const call = await withKeys(30, 3)
  const [idle, paged] = [await walk(call, 5), await walk(call, 20)]
  for (let round = 0; round < 3; round++) await walk(call, 30)
  for (let round = 0; round < 60; round++) await Promise.all(paged.slice(1, -2).map((cursor) => step(call, cursor)))
  expect((await step(call, idle[5] as string))[1]).toEqual(['n10005'])
  expect((await step(call, paged[20] as string))[1]).toEqual(['n10020'])
})

test.each(
  sampleInCi(
    [
      ['reads', ''],
      ['writes', `redis.call('SET', 'z', cursor)`]
    ],
    2
  )
)('a long script that %s keeps its cursor when it is repeated, and returns a latest one', async (_, end) => {
  const call = await withKeys(4_000, 1)
  const script = `local cursor = ARGV[1]
    for step = 1, 1500 do cursor = redis.call('SCAN', cursor, 'COUNT', 1)[1] end
    ${end}
    return cursor`
  let [cursor] = await step(call, '0')
  for (let run = 0; run < 2; run++) cursor = (await call('EVAL', script, 0, cursor)) as string
  const [next, found] = await step(call, cursor)
  expect(found).toEqual(['n13001'])
  // Only a latest cursor has to make room for that of a new scan.
  await step(call, '0')
  expect(await step(call, next)).toContain('raise limits.cursors')
})
