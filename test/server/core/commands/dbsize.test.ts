// DBSIZE of more keys than a short attempt counts, and the commands that walk over keys in a transaction.

import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { seedOf } from '../../../support/campaign.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'

useCheapHashes()

const pairs = Array.from({ length: 3_000 }, (_, i) => [`k:${i}`, 'v']).flat()

async function transaction(ask: Ask, lines: string): Promise<string> {
  const requests = `MULTI; ${lines}; EXEC`.split('; ').map((line) => requestOf(...line.split(' ')))
  return ((await ask.peer.ask(requests)).at(-1) as string).trim().replaceAll('\r\n', ' ')
}

async function expectOwnWritesCounted(ask: Ask): Promise<void> {
  await ask('MSET', ...pairs)
  expect(await ask('DBSIZE')).toBe(':3000')
  expect(await transaction(ask, 'DBSIZE; KEYS k:2999*; SCAN 0 MATCH k:2999')).toBe(
    '*3 :3000 *1 $6 k:2999 *2 $1 0 *1 $6 k:2999'
  )
  const writes = 'SET k:1 w; SET new 1; RPUSH list b a; DEL k:2 nothing; SET gone 1; DEL gone; PEXPIREAT k:3 1'
  expect(await transaction(ask, `${writes}; DBSIZE; KEYS [a-jl-z]*; SORT list ALPHA STORE sorted; DBSIZE`)).toMatch(
    / :3000 \*2 \$4 list \$3 new :2 :3001$/
  )
  await ask('SET more 1')
  expect(await transaction(ask, 'DELRANGE k:10 k:11; DBSIZE')).toBe('*2 +OK :2891')
  expect(await ask('DBSIZE')).toBe(':2891')
  expect(await ask('INFO keyspace')).toContain('db0:keys=2891,expires=0,')
}

test('DBSIZE counts the writes of its transaction or script, and follows SWAPDB and FLUSHDB', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  await expectOwnWritesCounted(ask)
  expect(await transaction(ask, 'SWAPDB 0 1; SET a 1; DBSIZE; SELECT 1; DEL new; DBSIZE')).toBe(
    '*6 +OK +OK :1 +OK :1 :2890'
  )
  expect(await ask('EVAL', "redis.call('SET', 'last', 1) return redis.call('DBSIZE')", 0)).toBe(':2891')
  expect(await ask('EVAL_RO', "return redis.call('DBSIZE')", 0)).toBe(':2891')
  expect([await ask('FLUSHDB'), await ask('DBSIZE')]).toEqual(['+OK', ':0'])
})

test('a repeated DBSIZE does not read all keys, and a user counts only those that it may read', async () => {
  const store = await databaseStore()
  const { address } = await served({ store })
  const [admin, user] = [await connectTo(address), await connectTo(address)]
  await admin('MSET', ...pairs, ...pairs.map((word) => `x${word}`))
  await admin('DBSIZE')
  await admin('SET k:new 1')
  const before = store.engineStats().reads.entriesScanned
  expect(await admin('DBSIZE')).toBe(':6001')
  expect(store.engineStats().reads.entriesScanned - before).toBeLessThan(1_500)
  await admin('ACL SETUSER default on >secret ~* +@all')
  await admin('AUTH secret')
  await admin('ACL SETUSER user on >secret ~k:1* ~xk:7 %W~k:2* +@read +@write')
  await user('AUTH user secret')
  expect(await transaction(user, 'DBSIZE; SET k:1x 1; SET k:2x 1; DBSIZE')).toBe('*4 :1112 +OK +OK :1113')
})

test('at a follower too, also after keys have expired', async () => {
  const cluster = await ServedMembers.start(seedOf('dbsize'), { version: newestClusterVersion })
  const ask = await cluster.connect(2)
  await expectOwnWritesCounted(ask)
  await ask('SET soon 1 PX 500')
  expect(await ask('DBSIZE')).toBe(':2892')
  await cluster.pass(1)
  expect([await ask('DBSIZE'), await (await cluster.connect(3))('DBSIZE')]).toEqual([':2891', ':2891'])
})
