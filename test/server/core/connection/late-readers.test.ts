// Tests clients that send before they read. Their connections are in memory, so no buffer of the system hides a deadlock.
import { expect, test } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import type { Limits } from '../../../../server/core/connection/limits.ts'
import type { Server } from '../../../../server/start/server.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, clientOf, FakeClock, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

const MiB = 2 ** 20
const textOf = (i: number): string => String(i).padEnd(i % 100 === 0 ? 200_000 : 1_000)
const joined = (count: number, each: (text: string) => string): string =>
  Array.from({ length: count }, (_, i) => each(textOf(i))).join('')
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
const pair = (text: string): string => `${respOf('SET', 'k', text)}${respOf('GET', 'k')}`
const pairReplies = (text: string): string => `+OK\r\n${bulk(text)}`

function socketTo(server: Server): MemorySocket {
  const ends = MemorySocket.pair()
  server.accept(ends.server)
  atEnd(() => void ends.client.destroy())
  return ends.client
}

async function start(limits: Partial<Limits> = {}) {
  const clock = new FakeClock()
  const exceeded: string[] = []
  const server = await served({ clock, limits, onLimit: (_, setting) => exceeded.push(setting) })
  const connect = () => {
    const socket = socketTo(server)
    return {
      send: (text: string) => new Promise((resolve) => socket.write(text, resolve)),
      rest: async () => Buffer.concat(await socket.end().toArray()).toString()
    }
  }
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await turns(50)
      clock.pass(1)
    }
  }
  return { server, exceeded, connect, pass }
}

test.each([
  ['pairs', pair, pairReplies],
  [
    'transactions',
    (text: string) => `${respOf('MULTI')}${pair(text)}${respOf('EXEC')}`,
    (text: string) => `+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n${pairReplies(text)}`
  ],
  ['lines', (text: string) => `PUT k ${text}.\nGET k\n`, (text: string) => `+OK\n${text}.\n`]
])('a pipeline of %s gets all replies if it fits into both totals together', async (_, request, reply) => {
  for (const [input, output] of [
    [4, 0.1],
    [0.1, 4],
    [1, 1]
  ] as const) {
    const { connect, pass } = await start({ inputBytesTotalMax: input * MiB, outputBytesTotalMax: output * MiB })
    const client = connect()
    await client.send(joined(500, request))
    await pass(5)
    expect((await client.rest()) === joined(500, reply)).toBe(true)
  }
})

test('the requests of a client that never reads take effect', async () => {
  const { server, connect, pass } = await start()
  await connect().send(joined(300, pair))
  const other = await clientOf(server)
  while ((await other.reply('GET', 'k')) !== bulk(textOf(299))) await pass(1)
  await pass(40)
  expect(server.activeConnections).toBe(2)
})

test('when both totals are used up, only the client that uses most is disconnected', async () => {
  const { server, exceeded, connect, pass } = await start({ inputBytesTotalMax: MiB, outputBytesTotalMax: MiB })
  const echo = (text: string) => String(respOf('ECHO', text))
  const [late, flood] = [connect(), connect()]
  await late.send(joined(150, echo))
  void flood.send(joined(2_000, echo))
  while (server.memory.outputBytes < MiB) await turns(1)
  await turns(200)
  expect(server.memory.inputBytes + server.memory.outputBytes).toBeLessThan(3 * MiB)
  expect(await (await clientOf(server)).reply('PING')).toBe('+PONG\r\n')
  await pass(20)
  expect(exceeded).toEqual(['limits.input and limits.output (maxmemory-clients)'])
  expect((await late.rest()) === joined(150, bulk)).toBe(true)
})

test('a subscriber that stays behind counts only with its unread messages', async () => {
  const { server, exceeded } = await start({ pushedBytesMax: MiB })
  const socket = socketTo(server)
  socket.write(respOf('SUBSCRIBE', 'a'))
  while (server.view.broker.channelCount === 0) await turns(1)
  for (let i = 0; i < 300; i++) {
    server.view.publish(Buffer.from('a'), Buffer.alloc(10_000), 'channels', { lastMessage: undefined })
    if (i > 40) socket.read(10_000)
    await turns(3)
  }
  expect(exceeded).toEqual([])
})
