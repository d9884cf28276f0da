// varve 0.7.0 refuses to index broken and long strings. It shares directories and clusters with this version, which does.
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { Client } from '../../../server/client/index.ts'
import { clusterScratch } from '../../server/support/stalls.ts'
import { scratch } from '../../support/directory.ts'
import { program, runNode } from '../../support/varve.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'
import { built } from '../released/support/builds.ts'
import { lead } from '../released/support/members.ts'

type Post = { title: string | string[] }
type Posts = Pick<Client<string, Post>, 'put' | 'del' | 'count' | 'query' | 'index'>

const long = 'x'.repeat(70_000)
const posts = { a: 'a\ud83c', b: long, c: ['plain', 'c\ud83c'], d: 'd\ud83c', e: 'other' }

/** Both versions run its source text. */
async function overwrite(db: Posts): Promise<void> {
  await db.put('a', { title: 'mended' })
  await db.del('b')
  await db.put('c', { title: 'changed' })
}

async function expectOverwritten(db: Posts): Promise<void> {
  const index = db.index('title')
  expect((await db.query({ orderBy: 'title' })).map(([key]) => key)).toEqual(['c', 'd', 'a', 'e'])
  expect([await index.count(), await index.count({ eq: 'plain' }), await index.count({ gte: 'x' })]).toEqual([4, 0, 0])
  for (const title of ['plain', posts.a, long]) expect(await index.get(title)).toBeUndefined()
  expect(await index.get(posts.d)).toEqual({ title: posts.d })
  await db.put('f', { title: posts.a })
  expect(await index.verify()).toMatchObject({ ok: true, missing: 0 })
}

test.each([false, true])('0.7.0 overwrites and deletes such entries in a directory; unique: %s', async (unique) => {
  const { library } = await built('0.7.0')
  const path = scratch()
  const inRelease = async (work: string): Promise<void> => {
    const text = `const db = await (await import(${JSON.stringify(library)})).open(${JSON.stringify(path)}, { valueEncoding: 'json' })
      ${work}
      await db.close()`
    expect(await runNode(['--input-type=module', '-e', text])).toMatchObject({ code: 0 })
  }
  await using first = await open<string, Post>(path, { valueEncoding: 'json' })
  for (const [key, title] of Object.entries(posts)) await first.put(key, { title })
  await first.close()
  await inRelease(`await db.index('title', 'title', { unique: ${unique} }).ready.then(() => process.exit(1), () => {})`)
  await using second = await open<string, Post>(path, { valueEncoding: 'json' })
  expect(await second.index('title').count()).toBe(5)
  await second.close()
  await inRelease(`await (${overwrite})(db)`)
  await using third = await open<string, Post>(path, { valueEncoding: 'json' })
  await expectOverwritten(third as unknown as Posts)
  expect(await third.index('title').verify()).toMatchObject({ extra: 0 })
  await third.close()
  expect(await verify(path)).toMatchObject({ ok: true })
})

test('leaders of both versions take turns', async () => {
  const { program: released } = await built('0.7.0')
  const directories = [clusterScratch(), clusterScratch(), clusterScratch()]
  const directoryOf = (id: number) => directories[id - 1] as string
  await using cluster = await ClusterProcesses.start({ ...withoutElections, program: released, directoryOf })
  const [old, updated] = cluster.nodes as [Node, Node]
  await lead(cluster, old)
  await cluster.end(updated, 'SIGTERM')
  await cluster.restart(updated, program)
  const under = async (leader: Node, work: (client: Client<string, Post>) => Promise<unknown>): Promise<void> => {
    await lead(cluster, leader)
    await using client = await Client.connect<string, Post>({
      port: leader.port,
      valueEncoding: 'json',
      timeoutMs: 120_000
    })
    await work(client)
  }
  await under(old, async (client) => {
    for (const [key, title] of Object.entries(posts)) await client.put(key, { title })
    await expect(client.index('title', 'title').ready).rejects.toThrow('lone surrogate')
    await client.index('plain', 'plain').ready
    await expect(client.query({ where: { plain: { missing: true } } })).rejects.toThrow('Expected an operator')
    const { previous } = await client.page({ limit: 2, cursor: (await client.page({ limit: 2 })).cursor })
    await expect(client.page({ limit: 2, cursor: previous })).rejects.toThrow('Expected a clause')
    expect(await client.update('e', (post) => post)).toEqual({ title: 'other' })
  })
  await under(updated, (client) =>
    expect.poll(() => client.index('title').verify()).toMatchObject({ ok: true, entries: 5 })
  )
  await under(old, overwrite)
  await under(updated, (client) =>
    client.put('c', { title: 'c\ud83c' }).then(() => client.put('c', { title: 'changed' }))
  )
  await under(updated, expectOverwritten)
})
