// Members whose connections pass through relays that delay all bytes.
import { expect, onTestFinished, test } from 'vitest'
import { Relay } from '../../../scripts/support/relay.mjs'
import { Site } from '../../server/cluster/support/site.ts'

test('with a long election timeout, a leader stays and commits at a round trip of 2.4 s', async () => {
  const site = await Site.empty()
  const relays = [new Relay(), new Relay(), new Relay()]
  for (const relay of relays) onTestFinished(() => relay[Symbol.dispose]())
  const ports = await Promise.all(relays.map((relay, i) => relay.listen(site.ports[i + 1] as number)))
  const peersOf = (own: number) =>
    ports.filter((port) => port !== own).map((port) => ({ addresses: [`127.0.0.1:${port}`] }))
  await Promise.all(
    ports.map((port, i) => site.start(i + 1, { electionTimeoutMs: 20_000, reachedAt: { port }, peers: peersOf(port) }))
  )
  await site.voters(1, 2, 3)
  await site.until(() => site.node(1).store.leadership.leader !== 0)
  await site.put('near', '1')
  const { store, view } = await site.atLeader(async (leader) => leader)
  const { term } = view
  for (const relay of relays) relay.delayMs = 1_200
  const startMs = performance.now()
  await store.write([{ type: 'put', key: Buffer.from('far'), value: Buffer.of() }])
  expect(performance.now() - startMs).toBeGreaterThan(2_000)
  expect([view.term, store.leadership.isReady]).toEqual([term, true])
})
