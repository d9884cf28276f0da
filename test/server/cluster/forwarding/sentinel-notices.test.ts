// When the subscribers of a member hear of a change of leader.
import { expect, test } from 'vitest'
import { expectReply } from '../../support/ask.ts'
import { type RawClient, respOf } from '../../support/raw-client.ts'
import { clientOf } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { lead, startCluster } from '../support/steered-cluster.ts'

/** Whether an event has arrived since the last call. */
async function hasEvent(client: RawClient): Promise<boolean> {
  client.send(respOf('PING', 'end'))
  let text = ''
  while (!text.endsWith('end\r\n')) text += await client.bytes(1)
  return text.includes('pmessage')
}

async function changeLeader({ isHandingOver = true, forwardsWrites = true } = {}) {
  const { clock, group, leader: former, follower, other: next } = await startCluster(() => ({ forwardsWrites }))
  const subscribe = async (...patterns: string[]) => {
    const client = await clientOf(group.server(follower))
    client.send(respOf('PSUBSCRIBE', ...patterns))
    await hasEvent(client)
    return client
  }
  const [nodeRedis, other] = [await subscribe('switch-master', '+slave'), await subscribe('+slave')]
  if (isHandingOver) await group.view(former).transferLeadership(String(next))
  await lead(group, next)
  const writer = await clientOf(group.server(next))
  const busySecond = async () => {
    await expectReply(writer, ['SET', 'a', '1'], '+OK\r\n')
    await turns(100)
    clock.pass(1)
  }
  return { clock, group, former, nodeRedis, other, busySecond }
}

test('subscribers other than node-redis hear of a handover at once', async () => {
  expect(await hasEvent((await changeLeader()).other)).toBe(true)
})

test('node-redis hears of a handover when the writes pause', async () => {
  const { nodeRedis, busySecond, clock } = await changeLeader()
  for (let i = 0; i < 3; i++) await busySecond()
  expect(await hasEvent(nodeRedis)).toBe(false)
  clock.pass(1)
  expect(await hasEvent(nodeRedis)).toBe(true)
})

test('node-redis hears of a handover when the former leader is lost', async () => {
  const { nodeRedis, busySecond, group, former } = await changeLeader()
  await group.kill(former)
  await busySecond()
  expect(await hasEvent(nodeRedis)).toBe(true)
})

test.each([{ isHandingOver: false }, { forwardsWrites: false }])(
  'node-redis does not wait for a pause with %j',
  async (options) => {
    const { nodeRedis, busySecond } = await changeLeader(options)
    await busySecond()
    expect(await hasEvent(nodeRedis)).toBe(true)
  }
)
