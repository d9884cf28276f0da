// Compares INFO with that of redis-server: the counts of hits and misses, and which fields there are.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { connectTo } from '../../server/support/ask.ts'
import { fieldsOf, hitCases, hitsOf } from '../../server/support/hits.ts'
import { startRedis } from '../../server/support/redis-server.ts'
import { atEnd, databaseStore, served } from '../../server/support/served.ts'
import { hasCommand, isLinux, skipUnless } from '../../support/skip.ts'

test('keyspace notifications do not change the counts', async () => {
  const ask = await connectTo((await served({ store: await databaseStore(), keyspaceEvents: 'KEAm' })).address)
  for (const [requests, ...counts] of hitCases)
    expect.soft(await hitsOf(ask, requests), requests.slice(0, 120)).toEqual(counts)
})

async function askRedis() {
  const redis = await startRedis()
  atEnd(() => redis.stop())
  return connectTo({ path: redis.path })
}

describe.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'INFO',
  () => {
    test('Redis counts the hits and misses that varve is held to', async () => {
      const ask = await askRedis()
      for (const [requests, ...counts] of hitCases)
        expect.soft(await hitsOf(ask, requests), requests.slice(0, 120)).toEqual(counts)
    })

    test('every field of Redis is supplied, or the manual says why not', async () => {
      const page = readFileSync(new URL('../../../docs/server/info.md', import.meta.url), 'utf8')
      const names = [...(page.split('## Fields that are left out')[1] ?? '').matchAll(/`([\w*]+)`/g)]
      const leftOut = new RegExp(`^(${names.map(([, name = '']) => name.replaceAll('*', '.*')).join('|')})(_human)?$`)
      const ours = await fieldsOf(await connectTo((await served({ store: await databaseStore() })).address))
      const lacking = Object.keys(await fieldsOf(await askRedis())).filter(
        (name) => !(name in ours) && !leftOut.test(name)
      )
      expect(lacking.filter((name) => isLinux || !name.endsWith('_main_thread'))).toEqual([])
    })
  }
)
