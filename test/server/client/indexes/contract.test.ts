// Runs the same cases on the library, and through the client on a server, a cluster and shards.
import { describe, expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { ServedShards } from '../../shards/support/served-shards.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { cases, type Subject, uniqueCases } from './cases.ts'
import { connected } from './connected.ts'

const allCases = { ...cases, ...uniqueCases }

describe.each(Object.entries(allCases))('%s', (_, run) => {
  test('in the library', async () => {
    const db = await open(scratch(), { valueEncoding: 'json', durability: 'os' })
    atEnd(() => db.close())
    await run(db as unknown as Subject)
  })

  test('on a server', async () => {
    await run(await connected({ port: (await served({ store: await databaseStore() })).address.port }))
  })
})

// Members take long to start, so the cases share them.
async function runInTurn(db: Subject, chosen: typeof cases): Promise<void> {
  for (const run of Object.values(chosen)) {
    await run(db)
    await Promise.all((await db.indexes()).map((name) => db.dropIndex(name)))
    await db.clear()
  }
}

test('all cases hold in a cluster whose followers answer', async () => {
  const site = await ServedShards.unsharded({ a: 2 })
  const addresses = site.members.map(({ port }) => `127.0.0.1:${port}`)
  await runInTurn(await connected({ addresses, readFrom: 'follower' }), allCases)
  const follower = await connected({ port: site.member('a', 2).port })
  expect(String(await follower.call(['INFO', 'commandstats']))).toContain('cmdstat_varve.query')
})

test('all cases hold with shards, which refuse a unique index', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', [[8192, 16383]])
  const client = await connected({ port: site.member('b').port })
  await runInTurn(client, cases)
  await expect(client.index('email', 'email', { unique: true }).ready).rejects.toThrow(/unique.*shard/is)
})
