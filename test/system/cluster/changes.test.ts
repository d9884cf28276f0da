// Follows the changes of a real cluster while its members compact, hand over and are killed.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { type ChangeFeed, Client } from '../../../server/client/index.ts'
import { campaign, isLong, report } from '../../support/campaign.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'

const name = 'change feed of a cluster'
const batchLength = 1_000
const timeoutMs = 300_000

/** The keys are scattered and repeat, so compactions drop entries that the feed has to return. */
function operationAt(i: number) {
  const key = `key:${(i * 7_919) % 200_003}`
  if (i % 1_000 === 999)
    return { type: 'deleteRange', range: { gte: Buffer.from(key), lt: Buffer.from(`${key}5`) } } as const
  return i % 10 === 5
    ? ({ type: 'del', key } as const)
    : ({ type: 'put', key, value: `${i}`.padEnd(150, '.') } as const)
}

async function write(client: Client, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += batchLength) {
    const operations = Array.from({ length: batchLength }, (_, i) => operationAt(at + i))
    await client.batch(
      operations.map((one) =>
        one.type === 'deleteRange' ? { ...one, range: { gte: `${one.range.gte}`, lt: `${one.range.lt}` } } : one
      )
    )
  }
}

const isSame = (a: unknown, b: unknown): boolean => a === b || isDeepStrictEqual(a, b)

/** Compares each change with its write. Returns a digest of their sequences and times. */
async function read(feed: ChangeFeed, count: number): Promise<string> {
  const digest = createHash('sha256')
  for (let i = 0, last = 0; i < count; i++) {
    const change = await feed.next()
    const isWritten = Object.entries(operationAt(i)).every(([field, value]) =>
      isSame(Reflect.get(change ?? {}, field), value)
    )
    if (change === undefined || !isWritten || change.sequence <= last)
      throw new Error(`change ${i} is ${JSON.stringify(change)}`)
    last = change.sequence
    digest.update(`${last} ${change.timeMs},`)
  }
  return digest.digest('hex')
}

async function callAt({ port }: Node, ...words: string[]): Promise<string> {
  await using client = await Client.connect({ port, timeoutMs })
  return String(await client.call(words))
}

test('each change arrives once and in order, with the same sequence on all members', {
  timeout: 1_800_000
}, async () => {
  const { count, rounds } = campaign(name, { short: { count: 9_000, rounds: 3 }, long: { count: 1e6, rounds: 4 } })
  await using cluster = await ClusterProcesses.start({ storage: { history: '1GiB' } })
  await using client = await Client.connect({
    addresses: cluster.nodes.map(({ port }) => `127.0.0.1:${port}`),
    timeoutMs
  })
  const figures = { changes: count, leaderKills: 0, clusterKills: 0, transfers: 0, compactions: 0 }
  const crash = async (node: Node): Promise<void> => {
    const info = await callAt(node, 'INFO', 'varve')
    figures.compactions += Number(/compactions:(\d+)/.exec(info)?.[1])
    await cluster.kill(node)
    await cluster.restart(node)
  }
  const faults = {
    leaderKills: async () => crash(await cluster.leader()),
    clusterKills: () => Promise.all(cluster.nodes.map(crash)),
    transfers: () =>
      expect
        .poll(async () => callAt(await cluster.leader(), 'VARVE.CLUSTER', 'TRANSFER'), { timeout: timeoutMs })
        .toBeTruthy()
  }
  const writeThroughFaults = async (): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      const fault = Object.keys(faults)[round % 3] as keyof typeof faults
      await Promise.all([write(client, round * (count / rounds), (round + 1) * (count / rounds)), faults[fault]()])
      figures[fault]++
      if (isLong) console.log(`round ${round + 1} of ${rounds}`)
    }
  }
  const feed = client.changes({ since: 0 })
  const [followed] = await Promise.all([read(feed, count), writeThroughFaults()])
  const readAgain = async ({ port }: Node): Promise<void> => {
    await using member = await Client.connect({ port, timeoutMs })
    const history = member.changes({ since: 0, follow: false })
    expect([await read(history, count), await history.next()]).toEqual([followed, undefined])
  }
  await Promise.all(cluster.nodes.map(readAgain))
  if (isLong) expect(figures.compactions).toBeGreaterThan(0)
  report(name, figures)
})
