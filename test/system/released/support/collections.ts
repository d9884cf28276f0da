// What the members of an upgraded cluster do with collections, before and after the upgrade is finalized.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import type { Node } from '../../cluster/support/nodes.ts'

const patiently = { timeout: 120_000, interval: 100 }

/** The member is too long for a packed collection. */
function writesOf({ id }: Node): string[][] {
  const member = `${id}`.repeat(3_000)
  return [
    ['HSET', 'hash', member, 'value'],
    ['RPUSH', 'list', member],
    ['SADD', 'set', member],
    ['ZADD', 'zset', `${id}`, member],
    ['XADD', 'stream', '*', 'field', member]
  ]
}

/** The highest format that the manifest states. */
export function formatOf({ directory }: Pick<Node, 'directory'>): number {
  const name = /MANIFEST-\d+/.exec(readFileSync(join(directory, 'CURRENT'), 'utf8'))?.[0] ?? ''
  const stated = readFileSync(join(directory, name), 'utf8').matchAll(/"format":(\d+)/g)
  return Math.max(...[...stated].map(([, format]) => Number(format)))
}

export async function expectCollectionsRefused(node: Node): Promise<void> {
  for (const request of writesOf(node)) {
    const reply = async (): Promise<string> => {
      await using wire = await Wire.connect({ host: '127.0.0.1', port: node.port })
      return await wire.call(...request).then(String, String)
    }
    let last = ''
    // Only an election is a reason to ask again.
    await expect.poll(async () => (last = await reply()), patiently).not.toMatch(/LEADER|leader|closed/)
    expect(last).toMatch(/need cluster version 3.*varve cluster upgrade finalize/)
  }
}

export async function expectCollectionsServed(nodes: readonly Node[]): Promise<void> {
  for (const node of nodes) {
    await using wire = await Wire.connect({ host: '127.0.0.1', port: node.port })
    for (const request of writesOf(node))
      expect(Number.parseInt(String(await wire.call(...request)), 10)).toBeGreaterThan(0)
  }
  for (const node of nodes) {
    await using wire = await Wire.connect({ host: '127.0.0.1', port: node.port })
    const sizes = ['HLEN hash', 'LLEN list', 'SCARD set', 'ZCARD zset', 'XLEN stream'].map((line) =>
      wire.call(...line.split(' '))
    )
    expect((await Promise.all(sizes)).map(Number)).toEqual([3, 3, 3, 3, 3])
    expect(formatOf(node)).toBe(3)
  }
}
