// 0.7.0 could not index broken and long strings. What it has left of such an index gives right results in this version.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { Client } from '../../../server/client/index.ts'
import { ClusterProcesses } from '../cluster/support/nodes.ts'
import { unpackStored } from './support/stored.ts'

type Post = { title: string | string[] }
type Posts = Pick<Client<string, Post>, 'put' | 'query' | 'index'>

const storedIn = (name: string): string => join(unpackStored('stand-ins-0.7.0').directory, name)

async function expectOverwritten(db: Posts): Promise<void> {
  const index = db.index('title')
  expect((await db.query({ orderBy: 'title' })).map(([key]) => key)).toEqual(['c', 'd', 'a', 'e'])
  expect([await index.count(), await index.count({ eq: 'plain' }), await index.count({ gte: 'x' })]).toEqual([4, 0, 0])
  for (const title of ['plain', 'a\ud83c', 'x'.repeat(70_000)]) expect(await index.get(title)).toBeUndefined()
  expect(await index.get('d\ud83c')).toEqual({ title: 'd\ud83c' })
  await db.put('f', { title: 'a\ud83c' })
  expect(await index.verify()).toMatchObject({ ok: true, missing: 0 })
}

test('a build that has failed is repeated', async () => {
  await using db = await open<string, Post>(storedIn('failed'), { valueEncoding: 'json' })
  expect(await db.index('title').count()).toBe(5)
})

test('a directory in which it has overwritten and deleted such documents', async () => {
  const path = storedIn('data')
  await using db = await open<string, Post>(path, { valueEncoding: 'json' })
  await expectOverwritten(db as unknown as Posts)
  expect(await db.index('title').verify()).toMatchObject({ extra: 0 })
  await db.close()
  expect(await verify(path)).toMatchObject({ ok: true })
})

test('a member that has done so as the leader', async () => {
  const path = storedIn('data1')
  await using cluster = await ClusterProcesses.start({ size: 1, directoryOf: () => path })
  const { port } = await cluster.leader()
  await using client = await Client.connect<string, Post>({ port, valueEncoding: 'json', timeoutMs: 120_000 })
  await expectOverwritten(client)
})
