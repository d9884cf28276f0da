// Kills the leader with SIGKILL, repeatedly, while clients write that never retry. No acknowledged write may be lost,
// the histories of the clients must be linearizable, all members must end with the same contents, and writes must
// resume. The benchmark `elections` checks how soon. The seed determines the requests, but not their timing.
import { expect, test } from 'vitest'
import { randomOf } from '../../server/support/random.ts'
import { RawClient } from '../../server/support/raw-client.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { CollectionLoad } from './support/collection-load.ts'
import { lostOf } from './support/history.ts'
import { checkRound, judge, needsRound, readAt } from './support/judging.ts'
import { Load } from './support/load.ts'
import { ClusterProcesses } from './support/nodes.ts'

const kills = campaign('cluster kill -9', { short: 1, long: 50 })
const seed = seedOf('cluster kill -9')

test('after the leader is killed, no acknowledged write is lost, and writes resume', async () => {
  const random = randomOf(seed)
  await using cluster = await ClusterProcesses.start()
  const load = new Load(cluster.nodes, random.below(2 ** 32))
  const collections = new CollectionLoad(load, seed)
  const startMs = performance.now()
  for (let i = 0; needsRound(i, kills, load); i++) {
    load.begin()
    const hasCollections = i % 2 === 0
    if (hasCollections) await collections.begin()
    await load.more(200 + random.below(1_000))
    const leader = cluster.nodes.find((node) => node.id === load.leader?.id)
    if (leader === undefined) throw new Error('nobody leads')
    const gone = cluster.kill(leader)
    await load.more(300, ({ id }) => id !== leader.id)
    await gone
    await cluster.restart(leader)
    // The restarted member answers this read after it has applied everything that was committed before.
    const back = await RawClient.tryConnect(leader)
    expect(await readAt(back, 'GET', 'none')).toBe('$-1\r\n')
    back?.close()
    await load.more(200)
    await Promise.all([load.end(), collections.end()])
    await checkRound(cluster, load)
    if (hasCollections) await collections.check()
  }
  const seconds = Math.round((performance.now() - startMs) / 1000)
  const { digest, keys } = await judge(cluster, load)
  const { counts, acknowledged } = load.history
  const figures = { kills, ...counts, keysWrittenOnce: acknowledged.length, keys, lost: 0, digest, seconds }
  console.log(`cluster kill -9: ${JSON.stringify(figures)}`)
  report('cluster kill -9', figures)
  expect(counts.unknown).toBeGreaterThan(0)
})

test('lostOf returns the missing keys', () => {
  expect(lostOf(['a', 'b'], (key) => key === 'a')).toEqual(['b'])
})
