// Tests the sockets that a server lends to I/O threads: the order behind a close, the windows, TLS, and failures.
import { once } from 'node:events'
import { copyFileSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import tls, { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { CertificateFiles } from '../../../server/base/net/certificate-files.ts'
import type { Server } from '../../../server/start/server.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { closed } from '../../support/closed.ts'
import { scratch } from '../../support/directory.ts'
import { hasCommand, needsReactor, skipUnless } from '../../support/skip.ts'
import { connectTo, peerAt } from '../support/ask.ts'
import { type Certificates, makeCertificates } from '../support/certificates.ts'
import { paused, type Threaded, threaded } from '../support/io-threads.ts'
import { requestOf, respOf } from '../support/raw-client.ts'
import { atEnd } from '../support/served.ts'

/** For a reply that comes in one piece. */
async function replyOn(socket: Socket, ...words: string[]): Promise<string> {
  socket.write(respOf(...words))
  return String(await once(socket, 'data'))
}

async function passTurns(): Promise<void> {
  for (let i = 0; i < 20; i++) await nextTurn()
}

const closes = {
  close: (socket: Socket) => socket.destroy(),
  reset: (socket: Socket) => socket.resetAndDestroy()
}

/** The writer's thread is the first. It stands still while the writer writes and closes, and the reader's request arrives. */
async function readAfterClose({ server, workers }: Threaded, writer: Socket, reader: Socket, close = closes.close) {
  await replyOn(writer, 'SET', 'key', 'old')
  await replyOn(reader, 'GET', 'key')
  const resume = await paused(workers[0])
  await new Promise((resolve) => writer.write(respOf('SET', 'key', 'new'), resolve))
  await closed(close(writer))
  const { reads } = server.ioThreadCounts
  const reply = replyOn(reader, 'GET', 'key')
  if (workers.length > 1) await expect.poll(() => server.ioThreadCounts.reads).toBeGreaterThan(reads)
  await passTurns()
  resume()
  return reply
}

function socketCount(): number {
  const targetOf = (name: string): string => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`)
    } catch {
      // The descriptor of the listing is closed already.
      return ''
    }
  }
  return readdirSync('/proc/self/fd').filter((name) => targetOf(name).startsWith('socket:')).length
}

describe.runIf(skipUnless(...needsReactor))('plain sockets on I/O threads', () => {
  test.each(
    sampleInCi(
      [
        ['TCP', 'close'],
        ['TCP', 'reset'],
        ['a Unix socket', 'close']
      ] as const,
      3
    )
  )('a read follows the write that %s has carried before its %s', async (kind, close) => {
    const path = join(scratch(), 'socket')
    const all = await threaded({ socket: { path } }, 2)
    const writer = await connectTo(kind === 'TCP' ? all.server.address : { path })
    await writer('PING')
    const reader = await peerAt(all.server.address)
    expect(await readAfterClose(all, writer.peer.socket, reader.socket, closes[close])).toBe('$3\r\nnew\r\n')
  })

  test('a thread answers no read while the main thread has yet to learn of a close', async () => {
    const { server } = await threaded({}, 2)
    const [writer, reader] = [await connectTo(server.address), await connectTo(server.address)]
    await writer('SET key old')
    await reader('GET key')
    const { reads } = server.ioThreadCounts
    writer.peer.send(respOf('SET', 'key', 'new'))
    writer.peer.close()
    const reply = reader('GET key')
    // The main thread stands still until both threads have dealt with their input.
    const never = new Int32Array(new SharedArrayBuffer(4))
    for (let i = 0; i < 60_000 && server.ioThreadCounts.reads < reads + 2; i++) Atomics.wait(never, 0, 0, 1)
    expect(await reply).toBe('$3 new')
  })

  test('a client that ends its input gets long replies to long requests', async () => {
    const peer = await peerAt((await threaded({}, 1)).server.address, { allowHalfOpen: true })
    const value = Buffer.alloc(3_000_000, 'abcdefg')
    peer.send(Buffer.concat([respOf('SET', 'key', value), respOf('GET', 'key'), respOf('ECHO', value)]))
    peer.end()
    expect((await peer.rest()) === `+OK\r\n${`$3000000\r\n${value}\r\n`.repeat(2)}`).toBe(true)
  })

  test('a client that reads late holds up no other, and gets all replies', async () => {
    const { server } = await threaded({}, 1)
    const [late, other] = [await peerAt(server.address), await connectTo(server.address)]
    const value = 'v'.repeat(50_000)
    await late.reply('SET', 'key', value)
    late.socket.pause()
    await late.sent(Buffer.concat([...Array(500).fill(respOf('GET', 'key')), respOf('QUIT')]))
    await expect.poll(() => other('CLIENT LIST')).toMatch(/ omem=[1-9]/)
    late.socket.resume()
    expect((await late.rest()) === `${`$50000\r\n${value}\r\n`.repeat(500)}+OK\r\n`).toBe(true)
  })

  test('a thread that fails closes only its own connections, also while the others wait for it', async () => {
    const { server, workers, faults } = await threaded({}, 2)
    const [lost, kept] = [await connectTo(server.address), await connectTo(server.address)]
    const closing = await connectTo(server.address)
    await Promise.all([lost('SET key value'), kept('PING'), closing('PING')])
    await paused(workers[0])
    closing.peer.close()
    const reply = kept('GET key')
    await passTurns()
    await workers[0]?.terminate()
    expect([await reply, await lost.peer.rest()]).toEqual(['$5 value', ''])
    expect(String(faults.splice(0))).toMatch(/^Error: An I\/O thread has failed.*Another one starts/)
    expect(await (await connectTo(server.address))('GET key')).toBe('$5 value')
  })

  test('the main thread serves the clients if no thread can start', async () => {
    const { server, workers, faults } = await threaded({}, 0)
    vi.stubEnv('NODE_OPTIONS', `--require ${JSON.stringify(join(scratch(), 'missing.cjs'))}`)
    await crowd(server, () => faults.length > 0)
    expect(String(faults.splice(0))).toMatch(/No further one is started/)
    expect([workers.length, await (await connectTo(server.address))('PING')]).toEqual([1, '+PONG'])
  })

  test('busy connections move to a thread without losing a request', async () => {
    const { server } = await threaded({}, 0)
    await crowd(server, () => server.ioThreadCounts.reads > 200)
  })
})

/** Sends requests in pieces on 20 connections, and checks each reply. The event loop counts as busy. */
async function crowd(server: Server, isDone: () => boolean): Promise<void> {
  const times = vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue({ active: 500, idle: 0, utilization: 1 })
  atEnd(() => times.mockRestore())
  const peers = await Promise.all(Array.from({ length: 20 }, () => peerAt(server.address)))
  for (const peer of peers) peer.send('*2\r\n$4\r\nINCR')
  for (let count = 1; !isDone(); count++) {
    for (const [i, peer] of peers.entries()) peer.send(`\r\n$2\r\n${10 + i}\r\n*2\r\n$4\r\nINCR`)
    expect(await Promise.all(peers.map((peer) => peer.ask([], 1)))).toEqual(Array(20).fill([`:${count}\r\n`]))
  }
}

describe.runIf(
  skipUnless(...needsReactor) &&
    skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl')
)('TLS on I/O threads', () => {
  const directory = scratch()
  let certificates: Certificates
  beforeAll(() => {
    certificates = makeCertificates(directory)
  })

  function dial(server: Server, options: ConnectionOptions = {}): TLSSocket {
    const socket = connect({ ...server.address, ca: readFileSync(certificates.ca.cert), ...options })
    atEnd(() => void socket.destroy())
    return socket
  }

  async function secure(server: Server, options: ConnectionOptions = {}): Promise<TLSSocket> {
    const socket = dial(server, options)
    expect(await replyOn(socket, 'PING')).toBe('+PONG\r\n')
    return socket
  }

  test('a read follows the write before a close on another thread', async () => {
    const all = await threaded({ tls: certificates.first }, 2)
    expect(await readAfterClose(all, await secure(all.server), await secure(all.server))).toBe('$3\r\nnew\r\n')
  })

  test('the main thread keeps 32 connections, and shares its sessions and its order with a thread', async () => {
    const all = await threaded({ tls: certificates.first }, 0)
    const reader = await secure(all.server)
    for (let i = 1; i < 32; i++) await secure(all.server)
    expect(all.server.ioThreadCounts.started).toBe(0)
    const writer = await secure(all.server, { session: reader.getSession() })
    expect([all.server.ioThreadCounts.started, writer.isSessionReused()]).toEqual([1, true])
    expect(await readAfterClose(all, writer, reader)).toBe('$3\r\nnew\r\n')
  })

  test('all threads take a renewed certificate, and resume only the sessions since then', async () => {
    const paths = { cert: join(scratch(), 'cert.pem'), key: join(scratch(), 'key.pem') }
    const install = (name: 'first' | 'second'): void => {
      for (const part of ['cert', 'key'] as const) copyFileSync(certificates[name][part], paths[part])
    }
    install('first')
    const files = await CertificateFiles.open({ paths, objectionsTo: async () => [], onFault() {} })
    atEnd(() => files.close())
    const { server } = await threaded({ tls: { ...paths, files } }, 2)
    const before = await secure(server)
    install('second')
    await files.reload()
    const renewed = await secure(server, { session: before.getSession() })
    const resumed = await secure(server, { session: renewed.getSession() })
    expect([renewed.getPeerCertificate().subject.CN, resumed.isSessionReused()]).toEqual(['second', true])
    expect(await replyOn(before, 'PING')).toBe('+PONG\r\n')
  })

  test('a thread demands the certificate of a client, and leaves no descriptor open', async () => {
    const { server } = await threaded({ tls: { ...certificates.first, ca: certificates.ca.cert, clientAuth: true } }, 1)
    const as = ({ cert, key }: Certificates['client']) => ({ cert: readFileSync(cert), key: readFileSync(key) })
    const before = socketCount()
    await expect(secure(server)).rejects.toThrow()
    await closed(dial(server, as(certificates.stranger)).resume())
    expect(server.activeConnections).toBe(0)
    ;(await secure(server, as(certificates.client))).destroy()
    await expect.poll(socketCount).toBeLessThanOrEqual(before)
  })

  test('a thread has the defaults of TLS that the program has set', async () => {
    const before = tls.DEFAULT_MAX_VERSION
    tls.DEFAULT_MAX_VERSION = 'TLSv1.2'
    atEnd(() => Object.assign(tls, { DEFAULT_MAX_VERSION: before }))
    const { server } = await threaded({ tls: certificates.first }, 1)
    expect((await secure(server, { maxVersion: 'TLSv1.3' })).getProtocol()).toBe('TLSv1.2')
  })

  test('with the mode allow, a thread serves clients with and without TLS', async () => {
    const { server } = await threaded({ tls: { ...certificates.first, mode: 'allow' } }, 1)
    const value = 'v'.repeat(300_000)
    expect(await replyOn(await secure(server), 'SET', 'key', value)).toBe('+OK\r\n')
    const [reply] = await (await peerAt(server.address)).ask([requestOf('GET', 'key')])
    expect(reply === `$300000\r\n${value}\r\n`).toBe(true)
  })

  test('a thread closes a client that begins no handshake', async () => {
    const { server } = await threaded({ tls: certificates.first, limits: { handshakeMs: 1 } }, 1)
    expect(await (await peerAt(server.address)).rest()).toBe('')
  })

  test('handshakes count toward the limit of connections, and do not delay the stop', async () => {
    const { server } = await threaded(
      { tls: certificates.first, limits: { connectionsMax: 1, handshakeMs: 2 ** 30 } },
      1
    )
    const silent = await peerAt(server.address)
    expect([await (await peerAt(server.address)).rest(), silent.isEnded]).toEqual(['', false])
    await server.stop()
    expect(await silent.rest()).toBe('')
  })
})
