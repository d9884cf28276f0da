// Indexes in a cluster of processes: the model test while members are killed, builds, sweeps and unique indexes.
import { expect, test } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { IndexModel } from '../support/index-model.ts'
import { keyOf } from '../support/random-queries.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'

const name = 'indexes in a cluster'
const patiently = { timeout: 120_000, interval: 20 }
const addressesOf = ({ nodes }: ClusterProcesses): string[] => nodes.map(({ port }) => `127.0.0.1:${port}`)

async function expectSameData({ nodes }: ClusterProcesses): Promise<void> {
  const verified = () => varve(['cluster', 'verify', '--port', String(nodes[0]?.port)])
  await expect.poll(async () => (await verified()).stdout, patiently).toContain('all 3 members hold the same data')
}

test('queries equal the model while leaders and followers are killed', async () => {
  const { kills, size } = campaign(name, { short: { kills: 2, size: 300 }, long: { kills: 30, size: 5_000 } })
  await using cluster = await ClusterProcesses.start()
  await using model = await IndexModel.start(addressesOf(cluster), seedOf(name), size)
  for (let round = 0; round < kills; round++) {
    const leader = await cluster.leader()
    const victim = round % 3 === 1 ? (cluster.nodes.find((node) => node !== leader) as Node) : leader
    const kill = async (): Promise<void> => {
      await expect.poll(() => model.counts.writes, patiently).toBeGreaterThan(model.counts.writes + 30)
      await cluster.kill(victim)
      await cluster.restart(victim)
    }
    await model.during(kill())
    if (round % 3 === 0) await model.during(model.build(2 + round))
  }
  await model.verify()
  await expectSameData(cluster)
  report(name, { kills, size, ...model.counts })
})

test('the next leader continues a build, refuses duplicates, and sweeps a deleted range', async () => {
  const size = campaign('index build in a cluster', { short: 10_000, long: 1_000_000 })
  await using cluster = await ClusterProcesses.start()
  await using client = await Client.connect({
    addresses: addressesOf(cluster),
    valueEncoding: 'json',
    timeoutMs: 120_000
  })
  for (let from = 0; from < size; from += 1_000)
    await client.batch(
      Array.from({ length: 1_000 }, (_, i) => ({ type: 'put', key: keyOf(from + i), value: { n: from + i } }))
    )
  const leader = await cluster.leader()
  await client.call(['VARVE.INDEX', 'CREATE', 'n', 'UNIQUE'])
  await cluster.kill(leader)
  await client.put(keyOf(size - 1), { n: -1 })
  expect(await client.query({ where: { n: { lt: 0 } } })).toEqual([[keyOf(size - 1), { n: -1 }]])
  const progress: number[] = []
  const index = client.index('n', 'n', { unique: true, onProgress: (done) => progress.push(done) })
  await Promise.all([index.ready, cluster.restart(leader)])
  expect(progress).toEqual(progress.toSorted((a, b) => a - b))
  await expect(client.put('other', { n: size - 2 })).rejects.toMatchObject({ code: 'DUPLICATE_KEY' })
  await client.deleteRange({ gte: keyOf(size / 2) })
  await client.put('other', { n: size - 2 })
  await expect.poll(() => index.verify(), patiently).toEqual({ ok: true, entries: size / 2 + 1, missing: 0, extra: 0 })
  await expectSameData(cluster)
})
