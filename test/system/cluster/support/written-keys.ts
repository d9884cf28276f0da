// The load of a rolling upgrade: keys that are written once, and have to be on every member afterwards.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import type { Node } from './nodes.ts'

/** Writes new keys at whichever node takes them, and adds the acknowledged ones to `keys`. */
export async function writeKeys(nodes: readonly Node[], keys: string[], signal: AbortSignal): Promise<void> {
  for (let turn = 0; !signal.aborted; turn++) {
    try {
      await using wire = await Wire.connect({ host: '127.0.0.1', port: nodes[turn % nodes.length]?.port ?? 0 })
      for (let round = 0; !signal.aborted; round++) {
        const some = Array.from({ length: 8 }, (_, i) => `${turn}:${round}:${i}`)
        await Promise.all(some.map((key) => wire.call('SET', key, key, 'EX', '3600').then(() => keys.push(key))))
        // Each build of an index reads all keys, and each comparison too.
        await sleep(10)
      }
    } catch {
      await sleep(10)
    }
  }
}

export async function expectAll({ port }: Node, keys: readonly string[]): Promise<void> {
  await using wire = await Wire.connect({ host: '127.0.0.1', port })
  for (let at = 0; at < keys.length; at += 1_000) {
    const some = keys.slice(at, at + 1_000)
    expect(String(await wire.call('MGET', ...some))).toBe(String(some))
  }
}
