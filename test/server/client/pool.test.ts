// The connections of the client: what it sends over which one, and what happens to calls when a connection breaks.
import { describe, expect, test } from 'vitest'
import { FakeServer } from '../support/fake-server.ts'
import { codeOf, connect, environment, listen, open, useFakeConnections } from './support/fake-connections.ts'

useFakeConnections()

describe('calls', () => {
  test('of one turn of the event loop are sent in one write and answered in order', async () => {
    const server = await listen(({ words }) => (words[0] === 'GET' ? `+${words[1]}\r\n` : '+OK\r\n'))
    const client = await connect(server)
    server.answer = ({ words }) => `$${words[1]?.length}\r\n${words[1]}\r\n`
    const before = server.chunks.length
    const keys = Array.from({ length: 50 }, (_, i) => `k${i}`)
    expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys)
    expect(server.chunks.slice(before)).toEqual([50])
  })

  test('reads use the connection of unanswered writes, else any connection', async () => {
    const server = await listen()
    const client = await connect(server, { poolSize: 2 })
    await server.until(() => server.asked.length === 2)
    while (client.openConnections < 2) await client.ping()
    server.answer = () => undefined
    const calls: Promise<unknown>[] = []
    for (const make of [
      () => client.get('read'),
      () => client.get('read'),
      () => client.put('a', '1'),
      () => client.get('a'),
      () => client.put('b', '1')
    ]) {
      const count = server.asked.length
      calls.push(codeOf(make()))
      await server.until(() => server.asked.length > count)
    }
    const places = server.asked.slice(-5).map(({ connection }) => connection)
    const [first, second, ...ordered] = places
    expect(second).not.toBe(first)
    expect(new Set(ordered).size).toBe(1)
    for (const socket of server.sockets) socket.destroy()
    environment.advance(60_000)
    await Promise.all(calls)
  })

  test('an error reply rejects only its own call', async () => {
    const server = await listen()
    const client = await connect(server)
    server.answer = ({ words: [, key] }) => (key === 'bad' ? '-WRONGTYPE of another kind\r\n' : '$1\r\nv\r\n')
    const [good, bad, after] = await Promise.allSettled([client.get('a'), client.get('bad'), client.get('b')])
    expect([good, after].map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled'])
    expect(bad).toMatchObject({
      reason: { name: 'ClientError', code: 'WRONG_TYPE', reply: 'WRONGTYPE', cause: { message: 'of another kind' } }
    })
  })

  test.each([
    ['NOPERM no', 'DENIED'],
    ['NOAUTH no', 'DENIED'],
    ["READONLY You can't", 'NOT_LEADER'],
    ['MOVED 7 10.0.0.2:9000', 'NOT_LEADER'],
    ['REDIRECT 10.0.0.2:9000', 'NOT_LEADER'],
    ['CLUSTERDOWN down', 'NO_LEADER'],
    ['TOO_LARGE long', 'TOO_LARGE'],
    ['ERR odd', 'REFUSED']
  ])('the reply %s rejects with %s', async (said, code) => {
    const server = await listen()
    const client = await connect(server)
    server.answer = () => `-${said}\r\n`
    expect(await codeOf(client.put('a', '1'))).toBe(code)
  })
})

describe('a connection that breaks', () => {
  test('makes the outcome of sent writes unknown, and its reads are sent again', async () => {
    const server = await listen()
    const client = await connect(server)
    server.answer = () => undefined
    const write = codeOf(client.put('a', '1'))
    const read = client.get('a')
    await server.until(() => server.lines.length === 2)
    server.answer = () => '$1\r\n1\r\n'
    server.sockets[0]?.destroy()
    expect(await write).toBe('OUTCOME_UNKNOWN')
    expect(await read).toBe('1')
    expect(server.lines).toEqual(['SET a 1', 'GET a', 'GET a'])
  })

  test('does not affect writes that were not sent yet', async () => {
    const server = await listen()
    const client = await connect(server, { windowBytes: 1 })
    server.answer = ({ words }) => (words[1] === 'sent' ? undefined : '+OK\r\n')
    const sent = codeOf(client.put('sent', '1'))
    const waits = codeOf(client.put('waits', '1'))
    await server.until(() => server.lines.length === 1)
    server.sockets[0]?.destroy()
    expect([await sent, await waits]).toEqual(['OUTCOME_UNKNOWN', 'done'])
    expect(server.lines).toEqual(['SET sent 1', 'SET waits 1'])
  })

  test('rejects a read after the fourth lost connection', async () => {
    const server = await listen()
    environment.chance = 0
    const client = await connect(server)
    server.answer = ({ words, socket }) => {
      if (words[0] === 'GET') socket.destroy()
      return '+OK\r\n'
    }
    const read = codeOf(client.get('a'))
    for (let i = 2; i <= 4; i++) {
      await environment.waited(0)
      environment.advance(0)
      await server.until(() => server.lines.length === i)
    }
    expect(await read).toBe('UNREACHABLE')
    expect(server.lines.length).toBe(4)
  })

  test('is replaced after a random pause that grows with each attempt', async () => {
    const times = { firstMs: 100, mostMs: 1_000 }
    const server = await listen()
    const client = await connect(server, { reconnect: times })
    const { port } = server
    await client.ping()
    await server.close()
    const ping = client.ping()
    for (const ms of [50, 100, 200, 400]) {
      await environment.waited(ms)
      environment.advance(ms)
    }
    await environment.waited(500)
    open.unshift(await FakeServer.listen(() => '+PONG\r\n', port))
    environment.advance(500)
    await ping
  })

  test('is closed if the server sends invalid RESP', async () => {
    const server = await listen()
    const client = await connect(server)
    server.answer = () => 'hello\r\n'
    expect(await codeOf(client.put('a', '1'))).toBe('OUTCOME_UNKNOWN')
  })
})

describe('closing', () => {
  test('waits for replies, refuses new calls, and is idempotent', async () => {
    const server = await listen()
    const client = await connect(server)
    const calls = [codeOf(client.put('a', '1')), codeOf(client.put('b', '1'))]
    await Promise.all([client.close(), client.close()])
    expect(await Promise.all(calls)).toEqual(['done', 'done'])
    expect(await codeOf(client.get('a'))).toBe('CLOSED')
  })

  test('rejects waiting calls if there is no connection', async () => {
    const server = await listen()
    const client = await connect(server)
    await client.ping()
    await server.close()
    await environment.waited(25)
    const waits = codeOf(client.put('a', '1'))
    await client.close()
    expect(await waits).toBe('CLOSED')
    expect(environment.pending).toBe(0)
  })
})
