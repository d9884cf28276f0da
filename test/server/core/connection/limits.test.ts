// Tests the limits for clients: time, memory and length. The parts are tested alone, and the server over sockets with a
// fake clock.
import { describe, expect, test, vi } from 'vitest'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { ClientConnection } from '../../../../server/core/connection/client-connection.ts'
import { defaultLimits } from '../../../../server/core/connection/limits.ts'
import { type Holder, Memory } from '../../../../server/core/connection/memory.ts'
import { type Progress, Timeouts } from '../../../../server/core/connection/timeouts.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { respOf } from '../../support/raw-client.ts'
import { clientOf, databaseStore, FakeClock, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

const pong = '+PONG\r\n'
const ping = respOf('PING').toString()

describe('timeouts', () => {
  const calm: Progress = {
    isAuthenticated: true,
    isBusy: false,
    isUnfinished: false,
    heldBytes: 0,
    requests: 0,
    activeMs: 0
  }
  const limits = { ...defaultLimits, handshakeMs: 10_000, requestMs: 30_000, idleMs: 0 }

  test('a client has to log in within the time limit', () => {
    const timeouts = new Timeouts(limits, 0)
    expect(timeouts.exceeded({ ...calm, isAuthenticated: false }, 10_000)).toBeUndefined()
    expect(timeouts.exceeded({ ...calm, isAuthenticated: false }, 10_001)).toBe('limits.handshake_ms')
    expect(timeouts.exceeded(calm, 10_001)).toBeUndefined()
  })

  test('an unfinished request has a time limit that grows with its bytes', () => {
    const timeouts = new Timeouts(limits, 0)
    const unfinished = { ...calm, isUnfinished: true, heldBytes: 5_000 }
    expect(timeouts.exceeded(calm, 100_000)).toBeUndefined()
    expect(timeouts.exceeded(unfinished, 135_000)).toBeUndefined()
    expect(timeouts.exceeded(unfinished, 135_001)).toBe('limits.request_ms')
  })

  test('the time limit begins anew with each request', () => {
    const timeouts = new Timeouts(limits, 0)
    for (let i = 1; i < 100; i++) {
      expect(timeouts.exceeded({ ...calm, isUnfinished: true, requests: i }, i * 20_000)).toBeUndefined()
    }
  })

  test('the idle limit does not apply to clients that wait for a reply or a message', () => {
    const timeouts = new Timeouts({ ...limits, idleMs: 60_000 }, 0)
    expect(timeouts.exceeded({ ...calm, activeMs: 10_000 }, 70_000)).toBeUndefined()
    expect(timeouts.exceeded({ ...calm, activeMs: 10_000 }, 70_001)).toBe('limits.idle_ms')
    expect(timeouts.exceeded({ ...calm, isBusy: true, activeMs: 10_000 }, 900_000)).toBeUndefined()
    expect(timeouts.exceeded({ ...calm, activeMs: 10_000 }, 960_001)).toBe('limits.idle_ms')
    expect(new Timeouts(limits, 0).exceeded(calm, 1e12)).toBeUndefined()
  })
})

describe('memory', () => {
  class Client implements Holder {
    inputBytes = 0
    runningBytes = 0
    outputBytes = 0
    decodedBytes = 0
    stalledBytes = 0
    isBlocked = false
    isBehind = false
    isOpenEnded = false
    isServing = false
    expectsLong = false
    isGone = false
    isWaiting = false
    quietTicks = 0
    regulate() {}
    disconnect() {
      this.isGone = true
    }
  }

  const limits = { ...defaultLimits, inputBytesTotalMax: 1_000, outputBytesTotalMax: 100_000 }
  function start(count: number) {
    const clients = Array.from({ length: count }, () => new Client())
    const memory = new Memory(limits, () => clients.filter(({ isGone }) => !isGone))
    return { memory, clients: clients as [Client, Client, Client] }
  }

  test('above the limit one request at a time arrives, and its client is closed if it stops', () => {
    const { memory, clients } = start(3)
    const [first, second] = clients
    const readers = () => clients.map((client) => memory.mayReceive(client, true))
    memory.input(first, 500_000)
    memory.input(second, 600_000)
    expect(readers()).toEqual([true, false, true])
    memory.requestArrived(first)
    expect(memory.mayReceive(second, true)).toBe(true)
    expect(readers()).toEqual([false, true, true])
    first.quietTicks = 100
    memory.tick()
    expect(clients.filter(({ isGone }) => isGone)).toEqual([])
    second.quietTicks = 10
    memory.tick()
    expect(clients.map(({ isGone }) => isGone)).toEqual([false, true, false])
    expect(memory.inputBytes).toBe(500_000)
  })

  test('while running requests stay above the limit, long requests arrive and run one at a time', () => {
    const { memory, clients } = start(3)
    const [busy, first, second] = clients
    memory.beginRunning(busy, 500_000)
    for (const client of [first, second]) memory.input(client, 500_000)
    expect([first, second].map((client) => memory.mayReceive(client, true))).toEqual([true, false])
    memory.beginRunning(first, 500_000)
    memory.requestArrived(first)
    expect(memory.mayReceive(second, true)).toBe(false)
    memory.endRunning(first)
    expect([first, second].map((client) => memory.mayReceive(client, true))).toEqual([false, true])
  })

  test('a slow request keeps others waiting for a minute at most, and they follow in order', () => {
    const { memory, clients } = start(3)
    const [slow, second, third] = clients
    const goneAfter = (ticks: number) => {
      for (let i = 0; i < ticks; i++) memory.tick()
      return clients.map(({ isGone }) => isGone)
    }
    for (const client of clients) memory.input(client, 500_000)
    memory.mayReceive(slow, true)
    expect(goneAfter(100)).toEqual([false, false, false])
    for (const client of [second, third]) memory.mayReceive(Object.assign(client, { quietTicks: 60 }), true)
    expect(goneAfter(59)).toEqual([false, false, false])
    expect(goneAfter(2)).toEqual([true, false, false])
    expect([third, second].map((client) => memory.mayReceive(client, true))).toEqual([false, true])
    memory.requestArrived(second)
    expect([second, third].map((client) => memory.mayReceive(client, true))).toEqual([false, true])
  })

  test('above the limit one client at a time reads long values, and the largest is closed if that stops too', async () => {
    const { memory, clients } = start(3)
    const [late, second, third] = clients
    const stuck = { isBlocked: true, quietTicks: 3 }
    memory.output(Object.assign(late, stuck), 100_000)
    second.expectsLong = third.expectsLong = true
    expect(memory.beginLookup(second)).toBeUndefined()
    memory.output(second, 40_000)
    memory.endLookup()
    const turn = memory.beginLookup(third)
    expect(turn).toBeInstanceOf(Promise)
    memory.tick()
    expect(clients.filter(({ isGone }) => isGone)).toEqual([])
    await new Promise(setImmediate)
    Object.assign(second, stuck)
    memory.tick()
    expect([late.isGone, second.isGone]).toEqual([true, false])
    await turn
    // Output that a closed connection still had in flight is not subtracted again.
    memory.output(late, -5_000)
    expect(memory.outputBytes).toBe(40_000)
  })

  test('far above the limit, the connection that holds most and does not read is closed at once', () => {
    const { memory, clients } = start(3)
    const [reader, small, large] = clients
    small.isBehind = true
    large.isBehind = true
    memory.output(reader, 900_000)
    memory.output(small, 60_000)
    memory.output(large, 130_000)
    expect(clients.some(({ isGone }) => isGone)).toBe(false)
    memory.output(small, 20_000)
    expect(clients.map(({ isGone }) => isGone)).toEqual([false, false, true])
    expect(memory.outputBytes).toBe(980_000)
  })

  test('a slow reader above the limit lets the next client pass, and replies that await a commit delay only writes', () => {
    const { memory, clients } = start(3)
    const [first, slow, next] = clients
    memory.reserve(first, { bytes: 500_000, isWrite: true })
    expect([true, false].map((isWrite) => memory.mayReserve(slow, isWrite))).toEqual([false, true])
    memory.output(first, 500_000)
    memory.release(first)
    expect(memory.mayReserve(slow, false)).toBe(true)
    memory.output(slow, 70_000)
    expect(memory.waitToReserve(next, { bytes: 70_000, isWrite: false })).toBeInstanceOf(Promise)
    memory.tick()
    expect(memory.mayReserve(next, false)).toBe(false)
    memory.tick()
    expect(memory.mayReserve(next, false)).toBe(true)
  })

  test('the number of concurrent lookups is limited', async () => {
    const { memory, clients } = start(1)
    const [client] = clients
    const turns = Array.from({ length: 33 }, () => memory.beginLookup(client))
    expect(turns.filter((turn) => turn !== undefined)).toHaveLength(1)
    memory.endLookup()
    await turns[32]
  })
})

describe('time limits over sockets', () => {
  test('a client without a login is disconnected', async () => {
    const clock = new FakeClock()
    const users = new Users()
    await users.seed('default', Buffer.from('secret'))
    const server = await served({ clock, users, limits: { handshakeMs: 5_000 } })
    const stranger = await clientOf(server)
    const known = await clientOf(server)
    await known.exchange(respOf('AUTH', 'secret').toString(), '+OK\r\n')
    await stranger.exchange(respOf('QUIET').toString(), '-NOAUTH Authentication required.\r\n')
    clock.pass(6)
    expect(await stranger.rest()).toBe('')
    expect(await known.exchange(ping, pong)).toBe(pong)
  })

  test('the time limits reach more connections than one turn checks, before their memory is judged', async () => {
    const clock = new FakeClock()
    const server = await served({ clock, limits: { idleMs: 1_000 } })
    const ends: Promise<string>[] = []
    while (ends.length < 260) {
      const client = await clientOf(server)
      await client.exchange(ping, pong)
      ends.push(client.rest())
    }
    const [ticks, judged] = [vi.spyOn(ClientConnection.prototype, 'tick'), vi.spyOn(Memory.prototype, 'tick')]
    for (const spy of [ticks, judged]) atEnd(() => spy.mockRestore())
    for (let second = 0; second < 3; second++) {
      clock.pass(1)
      await turns(1)
    }
    expect(judged.mock.invocationCallOrder[0]).toBeGreaterThan(ticks.mock.invocationCallOrder[259] as number)
    expect(new Set(await Promise.all(ends))).toEqual(new Set(['']))
  })

  test('by default a client may log in late, unless connections are scarce', async () => {
    const clock = new FakeClock()
    const users = new Users()
    await users.seed('default', Buffer.from('secret'))
    const server = await served({ clock, users, limits: { connectionsMax: 4 } })
    const [late, stranger] = [await clientOf(server), await clientOf(server)]
    const refusal = '-NOAUTH Authentication required.\r\n'
    for (const client of [late, stranger]) await client.exchange(ping, refusal)
    clock.pass(60)
    expect(await late.exchange(respOf('AUTH', 'secret').toString(), '+OK\r\n')).toBe('+OK\r\n')
    await (await clientOf(server)).exchange(ping, refusal)
    clock.pass(1)
    expect(await stranger.rest()).toBe('')
    expect(await late.exchange(ping, pong)).toBe(pong)
  })

  test.each(['*2\r\n$3\r\nGET\r\n$1000000\r\n', '*1000\r\n', 'PUT a '])(
    'a client that stops within a request is disconnected: %j',
    async (start) => {
      const clock = new FakeClock()
      const server = await served({ clock, limits: { requestMs: 3_000 } })
      const stalled = await clientOf(server)
      const calm = await clientOf(server)
      const first = start.startsWith('*') ? ping : 'PING\n'
      expect(await stalled.exchange(first, '+PONG')).toBe('+PONG')
      await calm.exchange(ping, pong)
      await stalled.sent(start)
      // Waits until the server has received the unfinished request, so that the following ticks see it.
      while (server.memory.inputBytes === 0 && !start.startsWith('*1000')) await calm.exchange(ping, pong)
      for (let i = 0; i < 5; i++) await calm.exchange(ping, pong)
      clock.pass(5)
      expect((await stalled.rest()).trim()).toBe('')
      expect(await calm.exchange(ping, pong)).toBe(pong)
    }
  )

  test('an idle client is disconnected, a subscriber is not', async () => {
    const clock = new FakeClock()
    const server = await served({ clock, limits: { idleMs: 60_000 } })
    const idle = await clientOf(server)
    const subscriber = await clientOf(server)
    await idle.exchange(ping, pong)
    const subscribed = '*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n'
    expect(await subscriber.exchange(respOf('SUBSCRIBE', 'a').toString(), subscribed)).toBe(subscribed)
    clock.pass(62)
    expect(await idle.rest()).toBe('')
    expect(server.activeConnections).toBe(1)
  })

  test('CONFIG SET timeout applies to open connections', async () => {
    const clock = new FakeClock()
    const idle = await clientOf(await served({ clock }))
    expect(await idle.exchange(respOf('CONFIG', 'SET', 'timeout', '60').toString(), '+OK\r\n')).toBe('+OK\r\n')
    clock.pass(58)
    expect(await idle.exchange(ping, pong)).toBe(pong)
    clock.pass(62)
    expect(await idle.rest()).toBe('')
  })

  test('a client that does not read a reply is disconnected', async () => {
    const store = new MemoryStore()
    store.set('k', Buffer.alloc(64 * 2 ** 20))
    const server = await served({ store, limits: { stalledMs: 50 } })
    const client = await clientOf(server)
    client.socket.pause()
    await client.sent(respOf('GET', 'k'))
    const other = await clientOf(server)
    // Only the first reply shows that the server counts the second connection.
    do await other.exchange(ping, pong)
    while (server.activeConnections > 1)
    expect(server.memory.outputBytes).toBe(0)
  })
})

describe('lengths', () => {
  test('an announced length is not allocated before its data arrives', () => {
    const codec = new RespCodec(defaultLimits)
    expect(codec.push(Buffer.from('*1048576\r\n$536870912\r\nabc'))).toEqual([])
    expect(codec.isUnfinished).toBe(true)
    expect(codec.heldBytes).toBeLessThan(1_000)
  })

  test('the buffer of an argument is short after one chunk, and counts in full when it has grown', () => {
    const codec = new RespCodec(defaultLimits)
    const read = Buffer.alloc(2 ** 16)
    codec.push(Buffer.from('*1\r\n$800000\r\n'))
    codec.push(read.subarray(0, defaultLimits.chunkBytesMax))
    expect(codec.heldBytes).toBeLessThan(20_000)
    codec.push(read)
    expect(codec.heldBytes).toBeGreaterThan(800_000)
  })

  test('the held memory includes the overhead of arguments', () => {
    const codec = new RespCodec(defaultLimits)
    codec.push(Buffer.concat([Buffer.from('*1000000\r\n'), ...Array(1_000).fill(Buffer.from('$1\r\na\r\n'))]))
    expect(codec.heldBytes).toBeGreaterThan(90_000)
    expect(codec.heldBytes).toBeLessThan(200_000)
  })

  test.each([
    [{ bulkBytesMax: 10 }, '*2\r\n$3\r\nGET\r\n$11\r\n', 'invalid bulk length; raise limits.bulk (proto-max-bulk-len)'],
    [{ argumentsMax: 3 }, '*4\r\n', 'invalid multibulk length; raise limits.arguments'],
    [
      { requestBytesMax: 10 },
      '*3\r\n$3\r\nGET\r\n$5\r\nabcde\r\n$3\r\n',
      'the arguments of a request are too long together; raise limits.request (client-query-buffer-limit)'
    ]
  ])('%j', async (limits, bytes, reason) => {
    const client = await clientOf(await served({ limits }))
    client.send(bytes)
    expect(await client.rest()).toBe(`-ERR Protocol error: ${reason}\r\n`)
  })

  test('long requests that exceed the total wait for each other', async () => {
    const server = await served({ clock: new FakeClock(), limits: { inputBytesTotalMax: 100_000 } })
    const clients = await Promise.all(Array.from({ length: 8 }, () => clientOf(server)))
    let peak = 0
    const memory = server.memory as Memory
    const input = memory.input.bind(memory)
    memory.input = (holder, bytes) => {
      input(holder, bytes)
      peak = Math.max(peak, server.memory.inputBytes)
    }
    const replies = await Promise.all(clients.map((client) => client.reply('SET', 'k', Buffer.alloc(2e6))))
    expect(replies).toEqual(Array(8).fill('+OK\r\n'))
    expect(peak).toBeLessThan(6e6)
  })

  test('CONFIG has the limits under their names in Redis', async () => {
    const server = await served()
    const client = await clientOf(server)
    const set = (value: string) =>
      client.reply('CONFIG', 'SET', 'proto-max-bulk-len', '2mb', 'client-output-buffer-limit', value)
    expect(await client.reply('CONFIG', 'GET', 'client-output-*')).toContain('pubsub 33554432 0 0')
    for (const value of ['pubsub 1', 'other 0 0 0', 'pubsub x 0 0', 'normal 1 0 0'])
      expect(await set(value)).toMatch(/^-ERR/)
    expect(await set('normal 0 0 0 pubsub 64mb 8mb 60')).toBe('+OK\r\n')
    expect(server.view.limits).toMatchObject({ bulkBytesMax: 2 ** 21, pushedBytesMax: 2 ** 26 })
  })

  test('the error for a cursor that had no room names the setting', async () => {
    const client = await clientOf(await served({ store: await databaseStore(), limits: { cursorsMax: 1 } }))
    await client.reply('MSET', 'a', 1, 'b', 2, 'c', 3)
    const cursor = (await client.reply('SCAN', 0, 'COUNT', 1)).split('\r\n')[2] as string
    await client.reply('SCAN', 0, 'COUNT', 1)
    expect(await client.reply('SCAN', cursor)).toContain('raise limits.cursors')
  })

  test('by default a connection tracks any number of prefixes', async () => {
    const server = await served({ store: await databaseStore() })
    const [client, writer] = [await clientOf(server), await clientOf(server)]
    const prefixes = Array.from({ length: 10_001 }, (_, i) => ['PREFIX', `${i}:`]).flat()
    await client.reply('HELLO', 3)
    expect(await client.reply('CLIENT', 'TRACKING', 'ON', 'BCAST', ...prefixes)).toBe('+OK\r\n')
    await writer.reply('MSET', '777', 'v', '777:a', 'v')
    const push = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$5\r\n777:a\r\n'
    expect((await client.bytes(push.length)).toString()).toBe(push)
  })

  test('a connection tracks as many prefixes as the setting allows', async () => {
    const client = await clientOf(await served({ limits: { prefixesMax: 201 } }))
    const prefixes = Array.from({ length: 200 }, (_, i) => ['PREFIX', `${i}:`]).flat()
    const track = (...words: string[]) => client.reply('CLIENT', 'TRACKING', 'ON', 'BCAST', ...words)
    await client.reply('HELLO', 3)
    expect(await track(...prefixes, 'PREFIX', '7:a')).toContain('overlaps')
    expect(await track(...prefixes)).toBe('+OK\r\n')
    expect(await track('PREFIX', 'a', 'PREFIX', 'b')).toContain('limits.tracking_prefixes')
  })

  test.each([
    'GET / HTTP/1.1\r\nHost: localhost\r\n\r\nPUT a 1\n',
    'POST / HTTP/1.1\r\n\r\nPUT a 1\n',
    'POST /x\nPUT a 1\n',
    'OPTIONS *\nPUT a 1\n',
    'HEAD /\nPUT a 1\n',
    'CONNECT localhost:9000\nPUT a 1\n',
    'Host: localhost\nPUT a 1\n',
    `GET /${'x'.repeat(2 ** 20)} HTTP/1.1\r\nHost: localhost\r\n\r\nPUT a 1\n`
  ])('an HTTP request closes the connection before anything is executed: %.30j', async (bytes) => {
    const store = new MemoryStore()
    const client = await clientOf(await served({ store }))
    client.send(bytes)
    expect(await client.rest()).toMatch(/^(-TOO_LARGE [^\n]*\r?\n)?$/)
    expect(store.batches).toEqual([])
    expect(store.lookups).toEqual([])
  })
})
