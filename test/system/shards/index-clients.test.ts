// The indexes of varve/client and of the command line, on a cluster and on shards.
import { expect, test } from 'vitest'
import { run } from '../../server/cli/support/in-process.ts'
import { cases, type Subject, uniqueCases } from '../../server/client/indexes/cases.ts'
import { connected } from '../../server/client/indexes/connected.ts'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'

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
  await runInTurn(await connected({ addresses, readFrom: 'follower' }), { ...cases, ...uniqueCases })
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

test('the command line awaits the builds of all shards, and merges their entries', async () => {
  const site = await ServedShards.start({ a: 1, b: 2 })
  await site.move('a', 'b', [[8192, 16383]])
  const client = await connected({ port: site.member('a').port })
  await Promise.all(Array.from({ length: 3_000 }, (_, born) => client.put(`k${born}`, { born })))
  const varve = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await run([...line.split(' '), '--port', String(site.member('b', 2).port)])
    return (code === 0 ? stdout : `${code}: ${stderr}`).trimEnd()
  }
  expect(await varve('index create born')).toBe('born is ready')
  expect(await varve('index verify')).toBe('born: ok (entries: 3000, missing: 0, extra: 0)')
  expect(await varve('query born<5 --order-by born --reverse --keys-only')).toBe('k4\nk3\nk2\nk1\nk0')
  expect(await varve('query born>=1000 --count')).toBe('2000')
  expect(await varve('index create email --unique')).toMatch(/^1: .*cannot have a unique index/s)
  expect(await varve('index drop born')).toBe('born is removed')
  expect(await varve('index list --json')).toBe('[]')
})
