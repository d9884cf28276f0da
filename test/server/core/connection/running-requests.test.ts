// Tests the memory of long requests that have arrived and wait for their replies. The connections are in memory.
import { expect, test, vi } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import type { ClientConnection } from '../../../../server/core/connection/client-connection.ts'
import { defaultLimits } from '../../../../server/core/connection/limits.ts'
import { type Holder, Memory } from '../../../../server/core/connection/memory.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, FakeClock, served } from '../../support/served.ts'
import { stopTurnClock, turns } from '../../support/turns.ts'

const MiB = 2 ** 20
const page = 'p'.repeat(800_000)
const set = String(respOf('SET', 'k', page))
const shortSet = String(respOf('SET', 'k', 's'.repeat(8_000)))
const ok = '+OK\r\n'

async function start() {
  stopTurnClock()
  const clock = new FakeClock()
  const store = new MemoryStore()
  const exceeded: string[] = []
  const limits = { inputBytesTotalMax: 2 * MiB }
  const server = await served({ store, clock, limits, onLimit: (_, setting) => exceeded.push(setting) })
  const send = (text: string | Buffer): MemorySocket => {
    const ends = MemorySocket.pair()
    server.accept(ends.server)
    atEnd(() => void ends.client.destroy())
    ends.client.write(text)
    return ends.client
  }
  const ask = async (text: string | Buffer) => Buffer.concat(await send(text).end().toArray()).toString()
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await turns(20)
      clock.pass(1)
    }
  }
  const hold = () => {
    const release = store.hold()
    atEnd(release)
    return release
  }
  return { server, store, exceeded, send, ask, pass, hold, counts: server.view.statistics.counts }
}

test.each(
  sampleInCi(
    [
      ['requests', set, ok],
      ['pipelines', set + set, ok + ok],
      ['lines', `PUT k ${page}\n`, '+OK\n'],
      ['transactions', `${respOf('MULTI')}${set}${respOf('EXEC')}`, `${ok}+QUEUED\r\n*1\r\n${ok}`],
      [
        'transactions of short commands',
        `${respOf('MULTI')}${shortSet.repeat(100)}${respOf('EXEC')}`,
        `${ok}${'+QUEUED\r\n'.repeat(100)}*100\r\n${ok.repeat(100)}`
      ]
    ],
    5
  )
)('long %s are not read without bound while the store stalls, and all are answered', async (_, request, reply) => {
  const { server, exceeded, ask, pass, hold, counts } = await start()
  const release = hold()
  const replies = Promise.all(Array.from({ length: 30 }, () => ask(request)))
  await pass(120)
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  expect(await ask(respOf('PING'))).toBe('+PONG\r\n')
  release()
  expect(await replies).toEqual(Array(30).fill(reply))
  expect(exceeded).toEqual([])
  expect(server.memory).toMatchObject({ inputBytes: 0, runningBytes: 0 })
})

test('the requests of clients that come one by one and close count until they have run', async () => {
  const { server, send, ask, pass, hold, counts } = await start()
  const release = hold()
  for (let i = 0; i < 30; i++) {
    const socket = send(set)
    await pass(2)
    socket.destroy()
  }
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  release()
  expect(await ask(set)).toBe(ok)
  await expect.poll(() => server.memory).toMatchObject({ inputBytes: 0, runningBytes: 0 })
})

test.each(sampleInCi(['stay', 'close'], 2))(
  'many short arguments wait undecoded during a stall if their clients %s',
  async (kind) => {
    const { server, exceeded, send, ask, pass, hold } = await start()
    const release = hold()
    const requestOf = (i: number) => respOf('MSET', ...Array<string>(3_000).fill(`key${i}`))
    const sockets = Array.from({ length: 40 }, (_, i) => send(requestOf(i)))
    await pass(2)
    if (kind === 'close') for (const socket of sockets) socket.end()
    await pass(120)
    expect((server.memory as Memory).decodedBytes).toBeLessThan(3 * MiB)
    expect(await ask(respOf('PING'))).toBe('+PONG\r\n')
    release()
    await expect.poll(() => sockets.map((socket) => socket.readableLength)).toEqual(Array(40).fill(ok.length))
    expect(exceeded).toEqual([])
    expect(server.memory).toMatchObject({ inputBytes: 0, runningBytes: 0, decodedBytes: 0 })
  }
)

test.each(sampleInCi(['stay', 'close'], 2))(
  'short pipelines wait undecoded during a stall if their clients %s',
  async (kind) => {
    const { server, exceeded, send, ask, pass, hold, counts } = await start()
    const release = hold()
    const pipelineOf = (i: number) => Buffer.concat(Array<Buffer>(90).fill(respOf('MSET', `key${i}`, 'v')))
    const sockets = Array.from({ length: 100 }, (_, i) => send(pipelineOf(i)))
    await pass(2)
    if (kind === 'close') for (const socket of sockets) socket.end()
    await pass(120)
    const decoded = [...server.view.clients.values()].filter(({ link }) => link.heldBytes > 0)
    expect(decoded.length).toBeLessThan(60)
    expect(await ask(respOf('PING'))).toBe('+PONG\r\n')
    release()
    await expect.poll(() => sockets.map((socket) => socket.readableLength)).toEqual(Array(100).fill(90 * ok.length))
    expect([exceeded, counts.writesDropped]).toEqual([[], 0])
    expect(server.memory).toMatchObject({ inputBytes: 0, pipelineBytes: 0 })
  }
)

test('a pipeline that waits for memory is answered before its connection ends with a reply', async () => {
  const { server, send, pass, hold } = await start()
  const release = hold()
  const pipeline = Buffer.concat(Array<Buffer>(90).fill(respOf('MSET', 'key', 'v')))
  for (let i = 0; i < 60; i++) send(pipeline)
  const last = send('')
  await pass(1)
  const connection = [...server.view.clients.values()].at(-1)?.link as ClientConnection
  connection.endWithReply()
  last.write(pipeline)
  await pass(1)
  release()
  expect(Buffer.concat(await last.toArray()).toString()).toBe(ok.repeat(90))
})

const queuedWrites = String(respOf('MSET', 'key', 'v')).repeat(400)

test('the requests behind blocking commands are bounded, and keep no other client waiting', async () => {
  const { server, exceeded, send, ask, pass } = await start()
  const sockets: MemorySocket[] = []
  for (let i = 0; i < 60; i++) {
    sockets.push(send(`${respOf('BLPOP', 'list', '5')}${queuedWrites}`))
    await turns(10)
  }
  await pass(1)
  const blocked = server.blockedConnections
  expect(blocked).toBeGreaterThan(10)
  expect(blocked).toBeLessThan(30)
  expect(exceeded).toEqual(Array(60 - blocked).fill('limits.input (maxmemory-clients)'))
  expect(await ask(queuedWrites)).toBe(ok.repeat(400))
  await pass(5)
  await expect.poll(() => sockets.filter((socket) => socket.readableLength > 400 * ok.length).length).toBe(blocked)
  expect(server.memory).toMatchObject({ stalledBytes: 0, pipelineBytes: 0, decodedBytes: 0 })
})

test('the requests of clients that do not read wait undecoded, and all are answered when they read', async () => {
  const { server, exceeded, send, ask } = await start()
  await ask(respOf('SET', 'long', 'v'.repeat(60_000)))
  const sockets = []
  for (let i = 0; i < 60; i++) {
    sockets.push(send(`${String(respOf('GET', 'long')).repeat(8)}${queuedWrites}`))
    await turns(10)
  }
  expect([...server.view.clients.values()].filter(({ link }) => link.heldBytes > 0).length).toBeLessThan(30)
  const replies = await Promise.all(sockets.map(async (socket) => Buffer.concat(await socket.end().toArray())))
  expect(replies.filter((reply) => String(reply).endsWith(ok.repeat(400)))).toHaveLength(60)
  expect(exceeded).toEqual([])
  expect(server.memory).toMatchObject({ stalledBytes: 0, pipelineBytes: 0, decodedBytes: 0 })
})

test('clients that never read do not keep a pipeline waiting', { tags: 'long' }, async () => {
  const { exceeded, send, ask, pass } = await start()
  await ask(set)
  for (let i = 0; i < 30; i++) {
    send(`${String(respOf('GET', 'k')).repeat(100)}${queuedWrites}`)
    await turns(10)
  }
  const other = send(queuedWrites)
  await pass(10)
  expect(other.readableLength).toBe(400 * ok.length)
  expect(exceeded).toContain('limits.input (maxmemory-clients)')
})

test('the keys of a blocked client do not count as decoded requests', async () => {
  const { server, send } = await start()
  send(respOf('BLPOP', ...Array.from({ length: 1_000 }, (_, i) => `list${i}`), '0'))
  await expect.poll(() => server.view.waits.waiters.count).toBe(1)
  await expect.poll(() => server.memory).toMatchObject({ runningBytes: 0, decodedBytes: 0 })
})

test('a write of 40 KB that waits for memory runs before a newer one if its client closes', async () => {
  const { send, ask, pass, hold } = await start()
  const release = hold()
  for (let i = 0; i < 5; i++) send(set)
  await pass(2)
  const older = send(respOf('SET', 'ordered', 'o'.repeat(40_000)))
  await pass(1)
  older.end()
  await pass(1)
  const newer = ask(respOf('SET', 'ordered', 'new'))
  await pass(1)
  release()
  await Promise.all([newer, older.toArray()])
  expect(await ask(respOf('GET', 'ordered'))).toBe('$3\r\nnew\r\n')
})

test('a transaction above the limit that stays open is not closed, and does not hold up other clients', async () => {
  const { server, exceeded, send, ask, pass } = await start()
  const open = send(`${respOf('MULTI')}${set.repeat(4)}`)
  await pass(10)
  expect(server.memory.inputBytes).toBe(0)
  expect(await ask(set)).toBe(ok)
  await pass(120)
  expect((await open.end(respOf('EXEC')).toArray()).join('')).toContain(`*4\r\n${ok.repeat(4)}`)
  expect(exceeded).toEqual([])
})

test('CLIENT UNPAUSE is read while paused writes use up the memory', async () => {
  const { ask, send, pass, counts } = await start()
  await ask(respOf('CLIENT', 'PAUSE', '1000000', 'WRITE'))
  const sockets = Array.from({ length: 30 }, () => send(set))
  await pass(120)
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  expect(await ask(respOf('CLIENT', 'UNPAUSE'))).toBe(ok)
  expect((await Promise.all(sockets.map((socket) => socket.end().toArray()))).join('')).toBe(ok.repeat(30))
})

test.each([
  ['a blocking command', respOf('BLPOP', 'list', '0')],
  ['a wait for a sync', respOf('WAITAOF', '1', '0', '0')],
  ['an unread reply', `${respOf('GET', 'k')}${respOf('PING')}`]
])('%s behind a request above the limit does not hold up other clients', async (_, following) => {
  const { server, store, exceeded, send, ask, pass } = await start()
  const decide = store.decide.bind(store)
  const synced = new Promise<void>((resolve) => atEnd(resolve))
  vi.spyOn(store, 'decide').mockImplementation((decision, options?: { sync?: boolean }) =>
    options?.sync === true ? synced : decide(decision)
  )
  const long = String(respOf('SET', 'k', page.repeat(4)))
  send(long + following)
  while (store.batches.length === 0) await turns(1)
  await pass(1)
  expect(server.memory).toMatchObject({ runningBytes: 0 })
  expect(await ask(long)).toBe(ok)
  expect(exceeded).toEqual([])
})

test('the connection that may exceed the total also runs ahead, because it cannot complete its request otherwise', () => {
  const holder = (): Holder => ({ inputBytes: 0, runningBytes: 0, outputBytes: 0, regulate() {} }) as Holder
  const [running, chosen, waiting] = [holder(), holder(), holder()]
  const memory = new Memory({ ...defaultLimits, inputBytesTotalMax: 1 << 20 }, () => [running, chosen, waiting])
  memory.beginRunning(running, 1 << 20)
  for (const one of [chosen, waiting]) memory.input(one, 100_000)
  expect([chosen, waiting].map((one) => memory.mayReceive(one, true))).toEqual([true, false])
  expect([chosen, waiting].map((one) => memory.mayRunAhead(one, true))).toEqual([true, false])
})

const moderateSet = String(respOf('SET', 'k', 'm'.repeat(100_000)))

test.each([
  ['unfinished long requests', Array<string>(6).fill(set.slice(0, -10))],
  ['an open transaction', [`${respOf('MULTI')}${set.repeat(4)}`]]
])('requests of 100 KB do not wait behind %s', async (_, slow) => {
  const { send } = await start()
  for (const text of slow) send(text)
  await turns(200)
  for (const pieceBytes of [200_000, 60_000, 10_000, 1_400]) {
    const socket = send(moderateSet.slice(0, pieceBytes))
    for (let at = pieceBytes; at < moderateSet.length; at += pieceBytes) {
      await turns(2)
      socket.write(moderateSet.slice(at, at + pieceBytes))
    }
    await turns(100)
    expect(String(socket.read())).toBe(ok)
  }
})

test('unfinished requests of 250 KB are not read without bound, and all are answered', async () => {
  const { send, counts } = await start()
  const request = respOf('SET', 'k', 'm'.repeat(250_000))
  const sockets = Array.from({ length: 60 }, () => send(request.subarray(0, -10)))
  await turns(200)
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  const replies = await Promise.all(sockets.map((socket) => socket.end(request.subarray(-10)).toArray()))
  expect(replies.join('')).toBe(ok.repeat(60))
})
