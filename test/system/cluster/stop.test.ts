// Pauses the leader with SIGSTOP, repeatedly. Its connections stay open while another member takes over; after SIGCONT
// it still believes that it leads. Writes must resume, and no client may read stale data from it. The benchmark
// `elections` checks how soon they resume.
import { expect, test } from 'vitest'
import { randomOf } from '../../server/support/random.ts'
import { RawClient, requestOf } from '../../server/support/raw-client.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { checkRound, judge } from './support/judging.ts'
import { Load, type Member, numberOf } from './support/load.ts'
import { ClusterProcesses } from './support/nodes.ts'

const stops = campaign('cluster SIGSTOP', { short: 1, long: 50, instrumented: 1 })
const seed = seedOf('cluster SIGSTOP')

/** With this limit, the pause ends just after the election. Beside other tests, no request would meet it. */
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
  let answeredLate = 0
  const startMs = performance.now()
  for (let i = 0; i < stops; i++) {
    load.begin()
    await load.more(200 + random.below(500))
    const leader = cluster.nodes.find((node) => node.id === load.leader?.id)
    if (leader === undefined) throw new Error('nobody leads')
    const readers = await readersOf(leader, load.registerCount)
    cluster.stop(leader)
    // Acknowledgements from before the pause may still be in the sockets. After this many writes every register has a
    // much newer value.
    await load.more(500 + random.below(500), ({ id }) => id !== leader.id)
    const late = readWhileStopped(readers, load)
    cluster.resume(leader)
    answeredLate += await late
    await load.more(200)
    await load.end()
    await checkRound(cluster, load)
  }
  const seconds = Math.round((performance.now() - startMs) / 1000)
  const { digest, keys } = await judge(cluster, load)
  const { counts, acknowledged } = load.history
  const keysWrittenOnce = acknowledged.length
  const figures = { stops, ...counts, answeredLate, keysWrittenOnce, keys, lost: 0, digest, seconds }
  console.log(`cluster SIGSTOP: ${JSON.stringify(figures)}`)
  report('cluster SIGSTOP', figures)
  if (isLong) expect(answeredLate).toBeGreaterThan(0)
})
