// Drains and the advice of /canstop, on members with real sockets.
import { expect, test } from 'vitest'
import type { DrainControl } from '../../../server/base/topology/view.ts'
import { Site } from '../../server/cluster/support/site.ts'

const patiently = { timeout: 60_000, interval: 20 }
const atLeader = <Result>(site: Site, work: (drains: DrainControl) => Promise<Result>): Promise<Result> =>
  site.atLeader(({ view }) => work(view.drains as DrainControl))
const attempt = (site: Site, n: number): Promise<string> =>
  atLeader(site, (drains) => drains.drain(String(n))).then(() => 'drained', String)
const drain = (site: Site, n: number): Promise<void> => expect.poll(() => attempt(site, n), patiently).toBe('drained')
const advice = (site: Site, n: number) => expect.poll(() => site.node(n).view.drains?.obstacle(), patiently)

test('of concurrent drains only one succeeds', async () => {
  const site = await Site.ofThree()
  let drained: string[] = []
  while (drained.length === 0)
    drained = (await Promise.all([1, 2, 3].map((n) => attempt(site, n)))).filter((result) => result === 'drained')
  expect(drained).toHaveLength(1)
})

test('a drained member does not lead, and holds up other drains until it has restarted', async () => {
  const site = await Site.ofThree()
  await drain(site, 1)
  await site.until(() => [2, 3].some((n) => site.node(n).store.leadership.isReady))
  expect(await attempt(site, 2)).toContain('Member 1 is drained.')
  await advice(site, 1).toBeUndefined()
  await site.stop(1)
  await advice(site, 2).toContain('Member 1 is drained.')
  await site.start(1)
  await site.until(() => site.node(2).view.drains?.member === undefined)
  await drain(site, 2)
})

test('a member that the majority needs, or that is down, is not drained', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  expect(await attempt(site, 2)).toMatch(/no majority. Wait for .*member 3/)
  await advice(site, 2).toContain('no majority')
  await expect.poll(() => attempt(site, 3), patiently).toContain('Member 3 does not answer.')
})

test('only the drain of the named member is cancelled', async () => {
  const site = await Site.ofThree()
  await drain(site, 3)
  await atLeader(site, (drains) => drains.cancel('2'))
  expect(await attempt(site, 2)).toContain('Member 3 is drained.')
  await atLeader(site, (drains) => drains.cancel('3'))
  await drain(site, 2)
})
