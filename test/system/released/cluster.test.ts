// A cluster that an earlier release has written starts with all its entries, at other addresses. The files of 0.1.0
// (commit 817610f) keep their formats until the upgrade is finalized.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { Site } from '../../server/cluster/support/site.ts'
import { callOnce } from '../../server/support/decoding-client.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'
import { expectCollectionsRefused, expectCollectionsServed, formatOf } from './support/collections.ts'
import { absent, hasReleased, namesIn, released } from './support/releases.ts'

const archive = join(released, '817610f-cluster.tar.gz')

/** Returns what the archive says of its content: the number of entries, their hash, and the expiry of one. */
function unpack(path: string, into: string): { n: number; hash: string; ttl: number } {
  execFileSync('tar', ['-xzf', path, '-C', into, '--no-same-owner'])
  return JSON.parse(readFileSync(join(into, 'expected.json'), 'utf8'))
}

function hashOf(entries: readonly (readonly [Buffer, Buffer])[]): string {
  const hash = createHash('sha1')
  for (const [key, value] of entries)
    hash.update(`${key.length}:${key.toString('latin1')}=${value.length}:${value.toString('latin1')};`)
  return hash.digest('hex').slice(0, 12)
}

async function contentOf(node: Node): Promise<object> {
  await using wire = await Wire.connect({ host: '127.0.0.1', port: node.port })
  const keys = ((await wire.call('KEYS', '*')) as Buffer[]).sort(Buffer.compare)
  const values = (await wire.call('MGET', ...keys)) as Buffer[]
  const expiries = await Promise.all(keys.map((key) => wire.call('PEXPIRETIME', key)))
  return { n: keys.length, hash: hashOf(keys.map((key, i) => [key, values[i] as Buffer])), expiries }
}

describe.runIf(skipUnless('released data', hasReleased, absent))('processes of the built server', () => {
  const archives = namesIn('.', /-cluster\.tar\.gz$/)
  const patiently = { timeout: 120_000, interval: 200 }

  test('there is a cluster of each release', () => {
    expect(archives).toEqual(expect.arrayContaining(['817610f-cluster.tar.gz', '07e1ac3-cluster.tar.gz']))
  })

  test.each(archives)('serve all of %s on every member, and take writes', async (name) => {
    using directory = temporaryDirectory()
    const { n, hash, ttl } = unpack(join(released, name), directory.path)
    const directoryOf = (id: number): string => join(directory.path, `data${id}`)
    await using cluster = await ClusterProcesses.start({ ...withoutElections, directoryOf })
    for (const node of cluster.nodes)
      await expect.poll(() => contentOf(node), patiently).toEqual({ n, hash, expiries: expect.arrayContaining([ttl]) })
    await expect.poll(async () => callOnce(await cluster.leader(), 'SET', 'new', 'value'), patiently).toBe('OK')
    for (const node of cluster.nodes) await expect.poll(() => callOnce(node, 'GET', 'new'), patiently).toBe('value')
  })

  test('an encrypted node joins a cluster of 0.2.0 only after it is finalized', { tags: 'long' }, async () => {
    const site = await Site.empty()
    unpack(join(released, '07e1ac3-cluster.tar.gz'), site.root)
    await site.startAll(1, 2, 3)
    const options = { ...(await site.invite(4)), engine: { encryptionKey: '1a'.repeat(32) } }
    await expect(site.start(4, options)).rejects.toThrow(/needs cluster version 6.*upgrade finalize/)
    expect(site.node(1).view.members).toHaveLength(3)
    await site.voters(1, 2, 3)
    await site.change((control) => control.finalize(false))
    await site.put('new', 'value')
    for (const n of [1, 2, 3]) await site.get(n, 'new')
    await site.start(4, options)
    expect(await site.get(4, 'new')).toBe('value')
  })

  test('a cluster of 0.2.0 takes collections and rules for single commands after it is finalized, on every member', async () => {
    using directory = temporaryDirectory()
    unpack(join(released, '07e1ac3-cluster.tar.gz'), directory.path)
    const directoryOf = (id: number): string => join(directory.path, `data${id}`)
    await using cluster = await ClusterProcesses.start({ ...withoutElections, directoryOf })
    await expect.poll(async () => callOnce(await cluster.leader(), 'SET', 'new', 'value'), patiently).toBe('OK')
    await using admin = await Wire.connect({ host: '127.0.0.1', port: (await cluster.leader()).port })
    const call = (line: string) => admin.call(...line.split(' ')).then(String, String)
    const rules = 'ACL SETUSER app on >app ~* +@all -@dangerous'
    expect(await call(rules)).toMatch(/need cluster version 3.*varve cluster upgrade finalize/)
    for (const node of cluster.nodes) await expectCollectionsRefused(node)
    expect(cluster.nodes.map(formatOf)).not.toContain(3)
    await expect.poll(() => call('VARVE.CLUSTER FINALIZE'), patiently).not.toMatch(/Error/)
    await expectCollectionsServed(cluster.nodes)
    await call('ACL SETUSER default on >secret ~* &* +@all')
    await call('AUTH secret')
    expect(await call(rules)).toBe('OK')
    for (const [i, { port }] of cluster.nodes.entries()) {
      const metadata = () => readFileSync(join(directoryOf(i + 1), 'cluster.json'), 'utf8')
      await expect.poll(metadata, patiently).toContain(`"formatVersion":${newestClusterVersion}`)
      await using app = await Wire.connect({ host: '127.0.0.1', port })
      await expect.poll(() => app.call('AUTH', 'app', 'app').then(String, String), patiently).toBe('OK')
      expect(String(await app.call('SET', 'new', 'other'))).toBe('OK')
      await expect(app.call('FLUSHALL')).rejects.toThrow("no permissions to run the 'flushall' command")
    }
  })
})

test.runIf(skipUnless('released data', hasReleased, absent))(
  'a cluster of the first release starts whole, takes writes, and is finalized',
  async () => {
    const site = await Site.empty()
    const expected = unpack(archive, site.root)
    await Promise.all([1, 2, 3].map((n) => site.start(n, { engine: { compression: 'lz4' } })))
    for (const n of [1, 2, 3]) {
      await site.get(n, 'any')
      const { database } = site.node(n).store
      const entries = await database.iterator().all()
      expect([entries.length, hashOf(entries)]).toEqual([expected.n, expected.hash])
      const stored = await Promise.all(entries.map(([key]) => database.getEntry(key)))
      expect(stored.map((entry) => entry?.expiresAt)).toContain(expected.ttl)
    }
    await site.put('new', 'value')
    expect(await site.get(3, 'new')).toBe('value')

    const { database } = site.node(1).store
    const large = 'v'.repeat(5000)
    const compactWith = async (key: string): Promise<void> => {
      await site.put(key, large)
      expect(await site.get(1, key)).toBe(large)
      await database.compact()
    }
    await compactWith('large before')
    expect(database.describe()).not.toContain('format 2')
    const read = (name: string): string => readFileSync(join(site.directory(1), name), 'utf8')
    expect(read('cluster.json')).toContain('"formatVersion":1')
    expect(read(/MANIFEST-\d+/.exec(read('CURRENT'))?.[0] ?? '')).toContain('"format":1')
    await expect(site.invite(4)).rejects.toThrow('upgrade finalize')
    await site.voters(1, 2, 3)
    await site.change((control) => control.finalize(false))
    await site.start(4, await site.invite(4))
    expect(await site.get(4, 'new')).toBe('value')
    await site.until(() => read('cluster.json').includes(`"formatVersion":${newestClusterVersion}`))
    await compactWith('large after')
    expect(database.stats().values.files).toBe(1)
    expect(read(/MANIFEST-\d+/.exec(read('CURRENT'))?.[0] ?? '')).toContain('"format":2')
  }
)
