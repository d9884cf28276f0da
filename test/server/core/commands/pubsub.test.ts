// Tests the delivery of published messages: receivers, order, and subscribers that do not read.
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { globMatches } from '../../../../server/base/protocol/glob.ts'
import { fullAccess } from '../../../../server/core/auth/access.ts'
import { Broker, type Subscriber } from '../../../../server/core/services/pubsub/broker.ts'
import type { Server } from '../../../../server/start/server.ts'
import { seedOf } from '../../../support/campaign.ts'
import { peerAt } from '../../support/ask.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { randomOf } from '../../support/random.ts'
import { type RawClient, requestOf, respOf } from '../../support/raw-client.ts'
import { clientOf, served } from '../../support/served.ts'

const push = (version: 2 | 3, ...words: readonly (string | number)[]): string =>
  `${version === 3 ? '>' : '*'}${words.length}\r\n${words
    .map((word) => (typeof word === 'number' ? `:${word}\r\n` : `$${word.length}\r\n${word}\r\n`))
    .join('')}`

async function peerOf(server: Server, version: 2 | 3 = 2): Promise<RawClient> {
  const peer = await peerAt({ port: server.address.port })
  await peer.ask([requestOf('HELLO', String(version))])
  return peer
}

const ask = async (peer: RawClient, line: string, count = 1): Promise<string> =>
  (await peer.ask([requestOf(...line.split(' '))], count)).join('')

/** The next pushed messages, which arrive without a request. */
const next = async (peer: RawClient, count: number): Promise<string> => (await peer.ask([], count)).join('')

describe('over network connections', () => {
  test.each([2, 3] as const)('messages of channels and patterns, RESP%i', async (version) => {
    const server = await served()
    const subscriber = await peerOf(server, version)
    const publisher = await peerOf(server)
    expect(await ask(subscriber, 'SUBSCRIBE a b', 2)).toBe(
      push(version, 'subscribe', 'a', 1) + push(version, 'subscribe', 'b', 2)
    )
    expect(await ask(subscriber, 'PSUBSCRIBE ?')).toBe(push(version, 'psubscribe', '?', 3))
    expect(await ask(publisher, 'PUBLISH a hi')).toBe(':2\r\n')
    expect(await ask(publisher, 'PUBLISH c ho')).toBe(':1\r\n')
    expect(await ask(publisher, 'PUBLISH cc no')).toBe(':0\r\n')
    expect(await next(subscriber, 3)).toBe(
      push(version, 'message', 'a', 'hi') +
        push(version, 'pmessage', '?', 'a', 'hi') +
        push(version, 'pmessage', '?', 'c', 'ho')
    )
    expect(await ask(subscriber, 'PING x')).toBe(version === 3 ? '$1\r\nx\r\n' : push(2, 'pong', 'x'))
    expect(await ask(subscriber, 'UNSUBSCRIBE', 2)).toContain(push(version, 'unsubscribe', 'b', 1))
    expect(await ask(publisher, 'PUBLISH a hi')).toBe(':1\r\n')
  })

  test('a client that publishes to itself gets the message before the reply', async () => {
    const peer = await peerOf(await served(), 3)
    await ask(peer, 'SUBSCRIBE a')
    expect(await ask(peer, 'PUBLISH a hi', 2)).toBe(`${push(3, 'message', 'a', 'hi')}:1\r\n`)
  })

  test('no message arrives before the reply to SUBSCRIBE, even if the next request is slow', async () => {
    const store = new MemoryStore()
    const server = await served({ store })
    const subscriber = await peerOf(server, 3)
    const publisher = await peerOf(server)
    const release = store.hold()
    const replies = subscriber.ask([requestOf('SUBSCRIBE', 'a'), requestOf('SET', 'k', 'v')], 3)
    while (store.batches.length === 0) await new Promise(setImmediate)
    expect(await ask(publisher, 'PUBLISH a hi')).toBe(':1\r\n')
    release()
    expect(await replies).toEqual([push(3, 'subscribe', 'a', 1), push(3, 'message', 'a', 'hi'), '+OK\r\n'])
  })

  test('a subscriber that does not read is disconnected without effect on others', async () => {
    const server = await served({ limits: { pushedBytesMax: 256 * 2 ** 10 } })
    const stalled = await clientOf(server)
    const confirmed = push(2, 'subscribe', 'a', 1)
    expect(await stalled.exchange(respOf('SUBSCRIBE', 'a').toString(), confirmed)).toBe(confirmed)
    stalled.socket.pause()
    const good = await peerOf(server, 3)
    await ask(good, 'SUBSCRIBE a')
    const message = 'm'.repeat(64 * 2 ** 10)
    let sent = 0
    for (; server.view.statistics.counts.subscribersCut === 0; sent++) {
      // The socket buffers of the operating system hold several megabytes before the server has to buffer.
      expect(sent).toBeLessThan(2_000)
      const [received, count] = await good.ask([requestOf('PUBLISH', 'a', message)], 2)
      expect(received).toBe(push(3, 'message', 'a', message))
      expect([':1\r\n', ':2\r\n']).toContain(count)
    }
    while (server.activeConnections === 2) await new Promise(setImmediate)
    expect(await ask(good, 'PUBLISH a last', 2)).toContain(':1\r\n')
  })

  test('the subscriptions of a connection are limited and end with it', async () => {
    const server = await served({ limits: { requestBytesMax: 2 ** 20 } })
    const peer = await peerOf(server, 3)
    const names = Array.from({ length: 10_001 }, (_, i) => i)
    expect(await ask(peer, `SUBSCRIBE ${names.join(' ')}`, 10_001)).toContain(
      '-ERR too many subscriptions; raise limits.request (client-query-buffer-limit)\r\n'
    )
    expect(server.view.broker.channelCount).toBe(10_000)
    await ask(peer, 'CONFIG SET client-query-buffer-limit 1gb')
    expect(await ask(peer, 'SUBSCRIBE a')).toContain(':10001')
    expect(await ask(peer, 'RESET')).toBe('+RESET\r\n')
    expect(server.view.broker.channelCount).toBe(0)
    const raw = await clientOf(server)
    raw.send(respOf('PSUBSCRIBE', 'x*'))
    await raw.bytes(10)
    expect(server.view.broker.patternCount).toBe(1)
    raw.socket.destroy()
    await once(raw.socket, 'close')
    while (server.view.broker.patternCount > 0) await new Promise(setImmediate)
  })

  test('subscribing inside a transaction makes it fail', async () => {
    const peer = await peerOf(await served(), 3)
    await ask(peer, 'MULTI')
    expect(await ask(peer, 'SUBSCRIBE a')).toBe('-ERR Command not allowed inside a transaction\r\n')
    expect(await ask(peer, 'EXEC')).toMatch(/^-EXECABORT /)
  })
})

describe('patterns that take long to match', () => {
  const costly = `p:*${'?'.repeat(1_000)}y`
  const channelOf = (bytes: number): string => `p:${'x'.repeat(bytes)}y`

  async function subscribed() {
    const server = await served({ store: new MemoryStore() })
    const [slow, plain, publisher] = [await peerOf(server), await peerOf(server), await peerOf(server)]
    await ask(slow, `PSUBSCRIBE ${costly}`)
    await ask(plain, 'PSUBSCRIBE p:*y')
    return { publisher }
  }

  test('their subscriber is disconnected, and the others get the message', async () => {
    const { publisher } = await subscribed()
    for (let i = 0; i < 3; i++) expect(await ask(publisher, `PUBLISH ${channelOf(5_000)} m`)).toBe(':2\r\n')
    expect(await ask(publisher, `PUBLISH ${channelOf(60_000)} m`)).toBe(':1\r\n')
    expect(await ask(publisher, 'PUBSUB NUMPAT')).toBe(':1\r\n')
    expect((await ask(publisher, 'CLIENT LIST')).match(/ psub=\d/g)?.sort()).toEqual([' psub=0', ' psub=1'])
  })

  test('the messages of a script share the limit', async () => {
    const { publisher } = await subscribed()
    const script = "for i = 1, 3 do redis.call('PUBLISH', ARGV[1], i) end"
    await publisher.ask([requestOf('EVAL', script, '0', channelOf(5_000))])
    expect(await ask(publisher, 'PUBSUB NUMPAT')).toBe(':1\r\n')
  })
})

test('a subscription keeps no memory but that of its name', () => {
  const channels = new Map<string, Buffer>()
  const subscriber = { channels, patterns: new Map(), subscriptionCount: 0 } as Subscriber
  new Broker().subscribe(subscriber, 'channels', Buffer.from('news'))
  expect(channels.get('news')?.buffer.byteLength).toBe(4)
})

test('random subscriptions and messages are delivered as a simple model predicts', () => {
  const random = randomOf(seedOf('messages'))
  const broker = new Broker()
  const makeSubscriber = () => {
    const got: string[] = []
    const subscriber: Subscriber = {
      channels: new Map(),
      patterns: new Map(),
      shardChannels: new Map(),
      subscriptionCount: 0,
      access: fullAccess,
      push: (reply) => got.push(JSON.stringify(reply)),
      disconnect: () => got.push('disconnected')
    }
    return { subscriber, got, model: { channels: new Set<string>(), patterns: new Set<string>() } }
  }
  const all = Array.from({ length: 5 }, makeSubscriber)
  const names = { channels: ['a', 'b', 'aa', 'ab', ''], patterns: ['a*', '*', '?', '[ab]', '\\a'] }
  for (let step = 0; step < 5_000; step++) {
    const { subscriber, model } = random.pick(all)
    const kind = random.pick(['channels', 'patterns'] as const)
    const name = random.pick(names[kind])
    switch (random.below(4)) {
      case 0:
        model[kind].add(name)
        expect(broker.subscribe(subscriber, kind, Buffer.from(name))).toBe(model.channels.size + model.patterns.size)
        break
      case 1:
        model[kind].delete(name)
        expect(broker.unsubscribe(subscriber, kind, Buffer.from(name))).toBe(model.channels.size + model.patterns.size)
        break
      case 2: {
        const channel = Buffer.from(random.pick(names.channels))
        const before = all.map(({ got }) => got.length)
        const count = broker.publish(channel, Buffer.from('m'))
        const wanted = all.map(({ model: { channels, patterns } }) => {
          const matching = [...patterns].filter((pattern) => globMatches(Buffer.from(pattern), channel))
          return matching.length + (channels.has(channel.toString()) ? 1 : 0)
        })
        expect(all.map(({ got }, i) => got.length - (before[i] ?? 0))).toEqual(wanted)
        expect(count).toBe(wanted.reduce((sum, each) => sum + each))
        break
      }
      default:
        if (random.below(50) > 0) break
        broker.leave(subscriber)
        model.channels.clear()
        model.patterns.clear()
    }
  }
  for (const { subscriber } of all) broker.leave(subscriber)
  expect([broker.channelCount, broker.patternCount]).toEqual([0, 0])
})
