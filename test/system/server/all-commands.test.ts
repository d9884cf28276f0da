// Each command of Redis and Valkey works or has a reason why not. The rarer ones answer like redis-server.

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { redisVersion } from '../../../server/base/protocol/redis-version.ts'
import { refusalNamed, refusedOfCore, refusedOfOthers } from '../../../server/base/protocol/refusals.ts'
import { supportOf } from '../../../server/core/commands/table.ts'
import { type Ask, connectTo } from '../../server/support/ask.ts'
import { type RedisServer, startRedis } from '../../server/support/redis-server.ts'
import { databaseStore, served } from '../../server/support/served.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { redis8, valkey9 } from '../redis/support/products.ts'

const namesIn = (reply: string): string[] => reply.split(' ').filter((word) => !/^[*$]/.test(word))
const namesOf = (rows: typeof refusedOfCore): string[] => rows.flatMap(({ names }) => names.toLowerCase().split(' '))

describe.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'the commands of Redis 7.0',
  () => {
    let process: RedisServer
    beforeAll(async () => {
      process = await startRedis()
    })
    afterAll(() => process.stop())

    const both = async (): Promise<[redis: Ask, varve: Ask]> => [
      await connectTo({ path: process.path }),
      await connectTo((await served({ store: await databaseStore() })).address)
    ]

    test('each is offered or refused, and a refusal gives its reason', async () => {
      const [redis, varve] = await both()
      const [theirs, ours] = [namesIn(await redis('COMMAND LIST')), namesIn(await varve('COMMAND LIST'))]
      expect(theirs.length).toBeGreaterThan(360)
      const refused = theirs.filter((name) => !supportOf(name).isOffered)
      expect(refused.sort()).toEqual(
        namesOf(refusedOfCore)
          .filter((name) => name !== 'cluster|slot-stats')
          .sort()
      )
      expect(ours).toEqual(expect.arrayContaining(theirs.filter((name) => !refused.includes(name))))
      expect(namesOf(refusedOfOthers).filter((name) => theirs.includes(name) || ours.includes(name))).toEqual([])
      await varve('SET 1 v')
      expect(await varve('CLUSTER COUNTKEYSINSLOT 1')).toContain('cluster support disabled')
      for (const name of refused.filter((each) => !/countkeysinslot/.test(each))) {
        const reply = await varve(`${name.replace('|', ' ')}${name === 'config|rewrite' ? '' : ' 1'}`)
        expect(reply, name).toContain(`is not supported, because ${refusalNamed(name)?.reason}`)
      }
    })

    test('rare ones answer alike', async () => {
      const lines = `ACL GENPASS 0; ACL GENPASS 4097; ACL GENPASS x; acl genpass 1 2; LATENCY GRAPH command; FAILOVER;
        FAILOVER ABORT; FAILOVER TIMEOUT 0; FAILOVER TIMEOUT x; FAILOVER TO a; FAILOVER FORCE FORCE; CLUSTER REPLICAS a;
        RESTORE-ASKING k 0 x; CONFIG GET tracking-table-max-keys; CONFIG GET latency-tracking;
        CONFIG SET latency-tracking-info-percentiles 0.0; CONFIG GET latency-tracking-info-percentiles`.split(/;\s*/)
      const [redis, varve] = await both()
      for (const line of lines) expect(await varve(line), line).toBe(await redis(line))
      for (const line of ['ACL GENPASS', 'ACL GENPASS 5'])
        expect((await varve(line)).replace(/[\da-f]/g, 'x')).toBe((await redis(line)).replace(/[\da-f]/g, 'x'))
      const fieldsOf = async (ask: Ask) => (await ask('MEMORY STATS')).match(/\b[a-z][a-z.-]+/g) ?? []
      const fields = await fieldsOf(varve)
      expect(fields).toContain('keys.count')
      expect(await fieldsOf(redis)).toEqual(expect.arrayContaining(fields))
    })
  }
)

for (const product of [redis8, valkey9])
  test.runIf(product.isThere())(`each command of ${product.name} is offered or refused by its name`, async () => {
    await using other = await product.start()
    const [ask, varve] = [await connectTo({ port: other.port }), await connectTo((await served()).address)]
    const lacking = namesIn(await ask('COMMAND LIST')).filter((name) => !supportOf(name).isOffered)
    expect(lacking.filter((name) => refusalNamed(name) === undefined)).toEqual([])
    for (const name of lacking.filter((each) => refusalNamed(each)?.isOfCore === false)) {
      expect(await varve(name.replace('|', ' '))).toContain(`is not supported, because ${refusalNamed(name)?.reason}`)
      const docs = await ask(`COMMAND DOCS ${name}`)
      if (product !== redis8 || docs.includes('group $6 module')) continue
      const since = /since \$\d+ (\S+)/.exec(docs)?.[1]
      expect(since?.localeCompare(redisVersion, 'en', { numeric: true }), `${name} is of Redis ${since}`).toBe(1)
    }
  })
