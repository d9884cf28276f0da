// The larger clusters that the releases have written, beside the project, start with all their entries at other addresses.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { callOnce } from '../../server/support/decoding-client.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { EmbeddedCluster, type Member } from './support/embedded-cluster.ts'
import { absent, hasReleased, namesIn, released } from './support/releases.ts'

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

async function contentOf(node: Member): Promise<object> {
  await using wire = await Wire.connect({ host: '127.0.0.1', port: node.port })
  const keys = ((await wire.call('KEYS', '*')) as Buffer[]).sort(Buffer.compare)
  const values = (await wire.call('MGET', ...keys)) as Buffer[]
  const expiries = await Promise.all(keys.map((key) => wire.call('PEXPIRETIME', key)))
  return { n: keys.length, hash: hashOf(keys.map((key, i) => [key, values[i] as Buffer])), expiries }
}

describe.runIf(skipUnless('released data', hasReleased, absent))('three members', () => {
  const archives = namesIn('.', /-cluster\.tar\.gz$/)
  const patiently = { timeout: 120_000, interval: 200 }

  test('there is a cluster of each release', () => {
    expect(archives).toEqual(expect.arrayContaining(['817610f-cluster.tar.gz', '07e1ac3-cluster.tar.gz']))
  })

  test.each(archives)('serve all of %s on every member, and take writes', async (name) => {
    using directory = temporaryDirectory()
    const { n, hash, ttl } = unpack(join(released, name), directory.path)
    const directoryOf = (id: number): string => join(directory.path, `data${id}`)
    await using cluster = await EmbeddedCluster.start(directoryOf)
    for (const node of cluster.nodes)
      await expect.poll(() => contentOf(node), patiently).toEqual({ n, hash, expiries: expect.arrayContaining([ttl]) })
    await expect.poll(() => callOnce(cluster.nodes[0] as Member, 'SET', 'new', 'value'), patiently).toBe('OK')
    for (const node of cluster.nodes) await expect.poll(() => callOnce(node, 'GET', 'new'), patiently).toBe('value')
  })
})
