// Pauses the leader with SIGSTOP, repeatedly. Its connections stay open while another member takes over; after SIGCONT
// it still believes that it leads. Writes must resume soon, and no client may read stale data from it.
import { expect, test } from 'vitest'
import { randomOf } from '../../server/support/random.ts'
import { RawClient, requestOf } from '../../server/support/raw-client.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { checkRound, gapsOf, judge } from './support/judging.ts'
import { Load, type Member, numberOf } from './support/load.ts'
import { ClusterProcesses } from './support/nodes.ts'

const stops = campaign('cluster SIGSTOP', { short: 1, long: 50, instrumented: 1 })
const seed = seedOf('cluster SIGSTOP')

/** The long form measures how soon writes resume. On a busy machine, no request would succeed within its limit. */
const timeoutMs = isLong ? 200 : undefined

/** Opens connections to a member before it is paused, one for each register. */
async function readersOf({ port }: Member, count: number): Promise<RawClient[]> {
  const opened = await Promise.all(Array.from({ length: count }, () => RawClient.tryConnect({ port })))
  return opened.filter((connection) => connection !== undefined)
}

/**
 * Sends a read for every register to the paused member, which answers after it is resumed. Returns how many reads
 * returned a value; the others failed or lost their connection.
 */
async function readWhileStopped(readers: readonly RawClient[], load: Load): Promise<number> {
  const found = await Promise.all(
    readers.map(async (reader, i) => {
      const key = load.register(i)
      const calledAt = performance.now()
      const reply = await reader.tryAsk(requestOf('GET', key))
      if (reply === undefined || reply.startsWith('-')) return 0
      load.history.read(key, numberOf(reply), calledAt, performance.now())
      return 1
    })
  )
  for (const reader of readers) reader.close()
  return found.reduce<number>((sum, one) => sum + one, 0)
}

test('while the leader is paused writes resume, and after it continues it returns no stale data', async () => {
  const random = randomOf(seed)
  await using cluster = await ClusterProcesses.start()
  const load = new Load(cluster.nodes, random.below(2 ** 32), timeoutMs)
  const gapsMs: number[] = []
  let answeredLate = 0
  const startMs = performance.now()
  for (let i = 0; i < stops; i++) {
    load.begin()
    await load.more(200 + random.below(500))
    const leader = cluster.nodes.find((node) => node.id === load.leader?.id)
    if (leader === undefined) throw new Error('nobody leads')
    const readers = await readersOf(leader, load.registerCount)
    load.watch()
    cluster.stop(leader)
    // Acknowledgements from before the pause may still be in the sockets. After this many writes every register has a
    // much newer value.
    await load.more(500 + random.below(500), ({ id }) => id !== leader.id)
    const late = readWhileStopped(readers, load)
    cluster.resume(leader)
    answeredLate += await late
    await load.more(200)
    gapsMs.push(load.gapMs)
    await load.end()
    await checkRound(cluster, load)
  }
  const seconds = Math.round((performance.now() - startMs) / 1000)
  const { digest, keys } = await judge(cluster, load)
  const { counts, acknowledged } = load.history
  const gaps = gapsOf(gapsMs)
  const keysWrittenOnce = acknowledged.length
  const figures = { stops, ...counts, answeredLate, keysWrittenOnce, keys, lost: 0, ...gaps, digest, seconds }
  console.log(`cluster SIGSTOP: ${JSON.stringify(figures)} ${gapsMs.map(Math.round).join(' ')}`)
  report('cluster SIGSTOP', { ...figures, gapsMs: gapsMs.map(Math.round) })
  // In the short form other tests run at the same time, so durations mean nothing.
  if (!isLong) return
  expect(answeredLate).toBeGreaterThan(0)
  expect(gaps.worstMs).toBeLessThanOrEqual(2_500)
})
