// Reads on the members of a cluster, and the consistency that they have.
import { describe, expect, test } from 'vitest'
import type { ReadConsistency } from '../../../../server/core/store/store.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { expectReply } from '../../support/ask.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { type RawClient, respOf } from '../../support/raw-client.ts'
import { clientOf, served } from '../../support/served.ts'

function readsWith(key: string, value: string) {
  const store = new MemoryStore()
  store.set(key, value)
  return store.reads
}

describe('reads', () => {
  test('every member returns all acknowledged writes, also after READONLY', async () => {
    const { connect, leader, follower, other } = await startCluster()
    const writer = await connect(leader)
    const readers = [await connect(follower), await connect(other)]
    await expectReply(readers[0] as RawClient, ['READONLY'], '+OK\r\n')
    for (let i = 0; i < 100; i++) {
      await expectReply(writer, ['SET', 'n', String(i)], '+OK\r\n')
      const value = `$${String(i).length}\r\n${i}\r\n`
      for (const reader of readers) await expectReply(reader, ['GET', 'n'], value)
    }
    await expectReply(readers[1] as RawClient, ['TTL', 'n'], ':-1\r\n')
    await expectReply(readers[1] as RawClient, ['KEYS', '*'], '*1\r\n$1\r\nn\r\n')
  })
})

test('reads have the configured consistency', async () => {
  const store = new MemoryStore()
  const asked: unknown[] = []
  const readsAt = (consistency: ReadConsistency) => {
    asked.push(consistency)
    return readsWith('a', 'of the view')
  }
  const reads = { reads: 'local', maxStalenessMs: 500 } as const
  const client = await clientOf(await served({ store: Object.assign(store, { readsAt }), reads }))
  expect(await client.exchange('GET a\n', 'of the view\n')).toBe('of the view\n')
  expect(asked).toEqual([reads])
})

describe('READONLY', () => {
  /** Starts a cluster whose stores return a recognizable value for local reads. */
  async function withReads(reads: ReadConsistency | undefined) {
    const asked: ReadConsistency[] = []
    const { connect, leader } = await startCluster((_, store) => {
      const readsAt = (consistency: ReadConsistency) => {
        asked.push(consistency)
        return consistency.reads === 'local' ? readsWith('k', 'local') : store.reads
      }
      Object.assign(store, { readsAt })
      return reads === undefined ? {} : { reads }
    })
    const client = await connect(leader)
    await client.exchange(respOf('SET', 'k', 'newest').toString(), '+OK\r\n')
    return { client, asked }
  }
  const get = respOf('GET', 'k').toString()
  const newest = '$6\r\nnewest\r\n'
  const local = '$5\r\nlocal\r\n'

  test('has no effect without a configured staleness', async () => {
    for (const reads of [undefined, { reads: 'linearizable' }, { reads: 'lease' }] as const) {
      const { client } = await withReads(reads)
      await expectReply(client, ['READONLY'], '+OK\r\n')
      expect(await client.exchange(get, newest)).toBe(newest)
    }
  })

  test('allows reads with the configured staleness until READWRITE or RESET', async () => {
    const { client, asked } = await withReads({ reads: 'linearizable', maxStalenessMs: 500 })
    expect(asked).toContainEqual({ reads: 'local', maxStalenessMs: 500 })
    expect(await client.exchange(get, newest)).toBe(newest)
    for (const back of ['READWRITE', 'RESET']) {
      await expectReply(client, ['READONLY'], '+OK\r\n')
      expect(await client.exchange(get, local)).toBe(local)
      await expectReply(client, [back], back === 'RESET' ? '+RESET\r\n' : '+OK\r\n')
      expect(await client.exchange(get, newest)).toBe(newest)
    }
  })

  test('has no effect if all reads are local', async () => {
    const { client } = await withReads({ reads: 'local', maxStalenessMs: 500 })
    expect(await client.exchange(get, local)).toBe(local)
    await expectReply(client, ['READWRITE'], '+OK\r\n')
    expect(await client.exchange(get, local)).toBe(local)
  })
})
