// The commands of collections where a comparison with Redis sees nothing: grants for several keys, long replies and
// long runs. test/system/server/differential.test.ts compares their replies.
import { describe, expect, test } from 'vitest'
import { Users } from '../../../../server/core/auth/users.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { partsOf, textOf } from '../../support/collection-replies.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'
import { rules } from '../auth/support/records.ts'

useCheapHashes()

const start = async (): Promise<Ask> => connectTo((await served({ store: await databaseStore() })).address)
const numbered = (count: number, length = 0): string[] =>
  Array.from({ length: count }, (_, i) => `m${String(i).padStart(length, '0')}`)

async function valuesOf({ peer }: Ask, line: string): Promise<string[]> {
  const [reply = ''] = await peer.ask([requestOf(...line.split(' '))])
  return partsOf(reply).values.map(textOf)
}

test('a command with several keys needs the right grant for each', async () => {
  const store = await databaseStore()
  const users = await Users.open({ records: store.records })
  await users.seed('default', Buffer.from('secret'))
  expect(await users.change('ada', rules('on >ada +@all %R~r* %W~w* ~b*'))).toBeUndefined()
  const ask = await connectTo((await served({ store, users })).address)
  await ask('AUTH ada ada')
  // The first letter of a key says whether the user may read it, write it, do both or neither.
  const cases = [
    ['SUNIONSTORE w r b', 'SUNIONSTORE r b', 'SUNIONSTORE b r w', 'SDIFFSTORE b r n', 'SINTERSTORE r r'],
    ['ZUNIONSTORE w 2 r b', 'ZUNIONSTORE r 1 b', 'ZINTERSTORE b 2 r w', 'ZDIFFSTORE b 2 r n'],
    ['ZUNION 1 r WEIGHTS 2', 'ZUNION 2 r w', 'ZINTER 2 r n', 'ZDIFF 2 r w', 'ZINTERCARD 2 r n', 'SINTERCARD 2 r w'],
    ['ZRANGESTORE w r 0 -1', 'ZRANGESTORE b w 0 -1', 'ZRANGESTORE r b 0 -1'],
    ['LMOVE b w LEFT LEFT', 'LMOVE r b LEFT LEFT', 'RPOPLPUSH w b', 'RPOPLPUSH b r', 'SMOVE w b m', 'SMOVE b r m'],
    ['SORT r BY none STORE w', 'SORT w', 'SORT b STORE r', 'SORT b STORE b STORE r', 'SORT_RO n'],
    ['LMPOP 2 b b2 LEFT', 'LMPOP 2 b r LEFT', 'LMPOP 2 b w LEFT', 'ZMPOP 2 b n MIN']
  ]
  for (const [allowed = '', ...refused] of cases) {
    expect(await ask(allowed), allowed).not.toMatch(/^-/)
    for (const line of refused) expect(await ask(line), line).toMatch(/^-NOPERM/)
  }
  for (const option of ['BY', 'GET'])
    expect(await ask(`SORT r ${option} r*`)).toBe(
      `-ERR ${option} option of SORT denied due to insufficient ACL permissions.`
    )
})

test('a long score is refused', async () => {
  const ask = await start()
  for (const score of [`${'1'.repeat(5_000)}x`, `0x${'1'.repeat(5_000)}x`, '0'.repeat(2 ** 20)])
    expect(await ask('ZADD z', score, 'm')).toBe('-ERR value is not a valid float')
})

test('a union of small sets of integers is ascending, as in Redis', async () => {
  const ask = await start()
  await ask('SADD a 30 2 100 -5 9223372036854775807')
  await ask('SADD b 100 -70 7 9223372036854775806')
  const ascending = ['-70', '-5', '2', '7', '30', '100', '9223372036854775806', '9223372036854775807']
  for (const line of ['SUNION a b', 'SUNION b none a']) expect(await valuesOf(ask, line), line).toEqual(ascending)
  const numbers = Array.from({ length: 512 }, (_, i) => String(i))
  await ask('SADD low', ...numbers.slice(0, 400))
  await ask('SADD high', ...numbers.slice(200))
  expect(await valuesOf(ask, 'SUNION high low')).toEqual(numbers)
})

test('replies of more than 1 MiB are complete, and the next reply follows them', async () => {
  const ask = await start()
  const members = numbered(300, 4_000)
  await ask('RPUSH l', ...members)
  await ask('SADD s', ...members)
  await ask('HSET h', ...members.flatMap((member) => [member, '']))
  const isAll = (values: string[]): boolean => values.join() === members.join()
  for (const line of ['SMEMBERS s', 'SUNION s none', 'SDIFF s none', 'SRANDMEMBER s 300', 'HKEYS h'])
    expect(isAll((await valuesOf(ask, line)).sort()), line).toBe(true)
  for (const line of ['LRANGE l 0 -1', 'ZUNION 2 s s', 'SORT s ALPHA', 'LPOP l 300'])
    expect(isAll(await valuesOf(ask, line)), line).toBe(true)
  expect(await ask('DBSIZE')).toBe(':2')
})

describe('long runs', () => {
  test('ZADD with a wrong last score changes nothing', async () => {
    const ask = await start()
    const pairs = numbered(2_000).flatMap((member) => ['1', member])
    expect(await ask('ZADD z', ...pairs, 'x', 'last')).toBe('-ERR value is not a valid float')
    expect(await ask('EXISTS z')).toBe(':0')
  })

  test('a result of several batches replaces its own source, and another client sees one or the other', async () => {
    const server = await served({ store: await databaseStore() })
    const [ask, other] = [await connectTo(server.address), await connectTo(server.address)]
    await ask('SADD s', ...numbered(2_500))
    await ask('SADD t one')
    const seen = new Set<string>()
    const stored = ask('SUNIONSTORE s s t')
    while (!seen.has(':2501') && seen.size < 2) seen.add(await other('SCARD s'))
    expect(await stored).toBe(':2501')
    expect([...seen].filter((size) => size !== ':2500')).toEqual([':2501'])
    expect((await valuesOf(ask, 'SMEMBERS s')).sort()).toEqual([...numbered(2_500), 'one'].sort())
  })
})
