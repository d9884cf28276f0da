// Clients of a leader whose followers are far away. The test moves the clocks, and counts ticks and entries.
import { expect, test } from 'vitest'
import { seedOf } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { peerAt } from '../support/ask.ts'
import { bytesOf, type RawClient, requestOf } from '../support/raw-client.ts'
import { ServedMembers } from './support/served-members.ts'

const roundTripTicks = 12

async function start() {
  let delay = 0
  const group = await ServedMembers.start(seedOf('distant clients'), { hasManualTicks: true, delayTicks: () => delay })
  const { members } = group
  const { counts } = group.server(1).statistics
  const pass = async (ticks: number) => {
    await members.quiet()
    for (let i = 0; i < ticks; i++, await members.quiet()) members.tick()
  }
  /** Resolves when the server has read the requests. */
  const send = async (client: RawClient, ...lines: string[]) => {
    const bytes = Buffer.concat(lines.map((line) => bytesOf(requestOf(...line.split(' ')))))
    const end = counts.bytesReceived + bytes.length
    client.send(bytes)
    await expect.poll(() => counts.bytesReceived, { interval: 1 }).toBe(end)
  }
  // A member closes only when its writes are answered.
  atEnd(() => pass(3 * roundTripTicks))
  delay = roundTripTicks / 2
  await pass(120)
  const connect = () => peerAt(group.server(1).address)
  return { group, pass, send, connect, status: () => members.store(1).raftStatus }
}

test('a write takes one round trip although earlier ones are not committed, and sees them', async () => {
  const { pass, send, connect, status } = await start()
  const clients = [await connect(), await connect(), await connect()]
  const { lastIndex } = status()
  for (const client of clients) {
    await send(client, 'INCR n')
    await pass(2)
  }
  expect(status()).toMatchObject({ commit: lastIndex, lastIndex: lastIndex + 3 })
  await pass(roundTripTicks - 2)
  expect(status().commit).toBe(lastIndex + 3)
  expect(await Promise.all(clients.map((client) => client.ask([], 1)))).toEqual([[':1\r\n'], [':2\r\n'], [':3\r\n']])
})

test('no write in flight gets a reply if the leader is cut off', async () => {
  const { group, pass, send, connect } = await start()
  const clients = [await connect(), await connect()]
  group.members.isolate(1)
  for (const client of clients) {
    await send(client, 'INCR n')
    await pass(1)
  }
  await pass(80)
  expect(await Promise.all(clients.map((client) => client.rest()))).toEqual(['', ''])
})

test('a batch without writes publishes before a later write, and does not delay it', async () => {
  const { pass, send, connect } = await start()
  const [subscriber, reader, first, second] = [await connect(), await connect(), await connect(), await connect()]
  await subscriber.reply('SUBSCRIBE', 'news')
  // The barrier of this read is under way, so that of the first transaction begins a round trip later.
  await send(reader, 'GET k')
  await pass(1)
  await send(first, 'MULTI', 'DEL k', 'PUBLISH news old', 'EXEC')
  await pass(1)
  await send(second, 'MULTI', 'SET k new', 'PUBLISH news new', 'EXEC')
  await pass(roundTripTicks)
  expect((await subscriber.ask([], 1))[0]).toContain('old')
  expect((await subscriber.ask([], 1))[0]).toContain('new')
  expect((await second.ask([], 4)).at(-1)).toBe('*2\r\n+OK\r\n:1\r\n')
})

/** Three callers of one connection send their requests a tick apart, until they share an entry. */
async function gathered() {
  const site = await start()
  const { pass, send, status } = site
  const client = await site.connect()
  const entries: number[] = []
  for (let round = 0; entries.at(-1) !== 1 && round < 30; round++) {
    const { lastIndex } = status()
    for (let caller = 0; caller < 3; caller++) {
      await send(client, 'INCR n')
      await pass(1)
    }
    await pass(2 * roundTripTicks)
    expect(await client.ask([], 3)).toEqual([1, 2, 3].map((n) => `:${3 * round + n}\r\n`))
    entries.push(status().lastIndex - lastIndex)
  }
  return { ...site, client, entries }
}

test('callers of one connection that send shortly after each other come to share a commit', async () => {
  const { entries } = await gathered()
  expect([entries[0], entries.at(-1)]).toEqual([2, 1])
})

test('a write that is being delayed runs at once if its client closes the connection', async () => {
  const { group, client, pass, send, status } = await gathered()
  const { lastIndex } = status()
  await send(client, 'INCR n')
  await group.members.quiet()
  expect(status().lastIndex).toBe(lastIndex)
  client.close()
  await expect.poll(() => status().lastIndex).toBe(lastIndex + 1)
  await pass(roundTripTicks)
  expect(status().commit).toBe(lastIndex + 1)
})
