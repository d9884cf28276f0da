// Tests TLS and mutual TLS: the handshake, accepted and refused clients, input that is no handshake, and changed
// certificates.
import { once } from 'node:events'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { connect as connectPlain, type Socket } from 'node:net'
import { join } from 'node:path'
import { getDefaultHighWaterMark } from 'node:stream'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { beforeAll, describe, expect, test } from 'vitest'
import { CertificateFiles } from '../../../../server/base/net/certificate-files.ts'
import type { Address } from '../../../../server/base/net/connection.ts'
import { NodeListener } from '../../../../server/base/net/node-listener.ts'
import { TlsAcceptor, type TlsOptions } from '../../../../server/base/net/tls.ts'
import type { Server } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { type Certificates, makeCertificates, type Pair } from '../../support/certificates.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, clientOf, served } from '../../support/served.ts'

let certificates: Certificates

async function secure(server: Server, options: ConnectionOptions = {}): Promise<TLSSocket> {
  const ca = readFileSync(certificates.ca.cert)
  const socket = connect({ host: '127.0.0.1', port: server.address.port, ca, ...options })
  atEnd(() => void socket.destroy())
  await once(socket, 'secureConnect')
  return socket
}

async function allOf(socket: TLSSocket): Promise<string> {
  const chunks: Buffer[] = []
  for await (const chunk of socket) chunks.push(chunk as Buffer)
  return Buffer.concat(chunks).toString()
}

describe.runIf(
  skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl')
)('TLS', () => {
  const directory = scratch()
  beforeAll(() => {
    certificates = makeCertificates(directory)
  })

  const tlsOf = (options: Partial<TlsOptions> = {}): TlsOptions => ({ ...certificates.first, ...options })

  test('a pipeline may be sent before any reply is read', async () => {
    const socket = await secure(await served({ tls: tlsOf(), limits: { inputBytesTotalMax: 2 ** 20 } }))
    const value = 'v'.repeat(20_000)
    const requests = Buffer.concat([...Array(1_000).fill(respOf('ECHO', value)), respOf('QUIT')])
    await new Promise((resolve) => socket.write(requests, resolve))
    expect((await allOf(socket)) === `${`$20000\r\n${value}\r\n`.repeat(1_000)}+OK\r\n`).toBe(true)
  })

  test.each(['with', 'without'])('a socket %s TLS buffers 16 KiB in each direction', async (mode) => {
    const { promise: accepted, resolve } = Promise.withResolvers<Socket>()
    const acceptor = new TlsAcceptor(tlsOf(), { handshakeMs: 60_000, onSecure: resolve, onPlain: resolve })
    const onConnection = (socket: Socket) => acceptor.accept(socket)
    const listener = await NodeListener.listen({ host: '127.0.0.1', port: 0, onConnection, onFault: () => {} })
    const before = getDefaultHighWaterMark(false)
    const place = { ...listener.address, ca: readFileSync(certificates.ca.cert) } as Address
    const client = mode === 'with' ? connect(place) : connectPlain(place)
    client.on('error', () => {}).write('PING')
    const socket = await accepted
    for (const each of [client, socket]) each.destroy()
    await listener.close()
    expect([socket.readableHighWaterMark, socket.writableHighWaterMark]).toEqual([2 ** 14, 2 ** 14])
    expect(getDefaultHighWaterMark(false)).toBe(before)
  })

  test('both protocols work over TLS', async () => {
    const server = await served({ tls: tlsOf() })
    const resp = await secure(server)
    resp.write(Buffer.concat([respOf('SET', 'a', 'v'.repeat(300_000)), respOf('STRLEN', 'a'), respOf('QUIT')]))
    expect(await allOf(resp)).toBe('+OK\r\n:300000\r\n+OK\r\n')
    const line = await secure(server)
    line.write('PUT b 1\nGET b\nQUIT\n')
    expect(await allOf(line)).toBe('+OK\n1\n+OK\n')
  })

  test.each(['PING\r\n', 'P', '*1\r\n$4\r\nPING\r\n', 'GET / HTTP/1.1\r\n\r\n'])(
    'what is no handshake is closed without a word: %j',
    async (bytes) => {
      const server = await served({ tls: tlsOf() })
      const client = await clientOf(server)
      client.send(bytes)
      expect(await client.rest()).toBe('')
      expect(server.activeConnections).toBe(0)
    }
  )

  test('a missing or unfinished handshake ends the connection', async () => {
    const server = await served({ tls: tlsOf(), limits: { handshakeMs: 50 } })
    const silent = await clientOf(server)
    const slow = await clientOf(server)
    slow.send(Buffer.of(0x16, 3, 1))
    expect(await silent.rest()).toBe('')
    expect(await slow.rest()).toBe('')
  })

  test('handshakes count toward the limit of connections', async () => {
    const server = await served({ tls: tlsOf(), limits: { connectionsMax: 1 } })
    const first = await clientOf(server)
    const second = await clientOf(server)
    expect(await second.rest()).toBe('')
    first.end()
    await first.rest()
  })

  test('mutual TLS accepts only clients with a signed certificate', async () => {
    const store = new MemoryStore()
    const server = await served({ store, tls: tlsOf({ ca: certificates.ca.cert, clientAuth: true }) })
    const pemOf = ({ cert, key }: Pair) => ({ cert: readFileSync(cert), key: readFileSync(key) })
    const known = await secure(server, pemOf(certificates.client))
    known.write('PING\nQUIT\n')
    expect(await allOf(known)).toBe('+PONG\n+OK\n')
    for (const options of [{}, pemOf(certificates.stranger)]) {
      const refused = await secure(server, options)
      refused.write('PUT a 1\n')
      expect(await allOf(refused).catch(() => '')).toBe('')
    }
    expect(store.batches).toEqual([])
  })

  test('changed certificates are used only if they match their key', async () => {
    const path = scratch()
    const files = { cert: join(path, 'cert.pem'), key: join(path, 'key.pem') }
    copyFileSync(certificates.first.cert, files.cert)
    copyFileSync(certificates.first.key, files.key)
    const watched = await CertificateFiles.open({ paths: files, objectionsTo: async () => [], onFault() {} })
    atEnd(() => watched.close())
    const server = await served({ tls: { ...files, files: watched } })
    const nameNow = async () => (await secure(server)).getPeerCertificate().subject.CN
    expect(await nameNow()).toBe('first')
    const before = await secure(server)
    writeFileSync(files.cert, 'no certificate')
    await watched.reload()
    expect(watched.fault).toMatch(/cert\.pem and .*key\.pem are no certificate.*previous certificates stay in use/)
    expect(await nameNow()).toBe('first')
    copyFileSync(certificates.second.key, files.key)
    copyFileSync(certificates.second.cert, files.cert)
    await watched.reload()
    expect(await nameNow()).toBe('second')
    before.write('PING\nQUIT\n')
    expect(await allOf(before)).toBe('+PONG\n+OK\n')
  })

  test.each([
    [{ cert: '/nowhere/cert.pem' }, /^tls\.cert cannot be read: ENOENT/],
    [{ clientAuth: true }, /^tls\.client_auth needs tls\.ca/]
  ])('files that cannot be used: %j', async (options, sentence) => {
    await expect(served({ tls: tlsOf(options) })).rejects.toThrow(sentence)
  })

  test('a key that belongs to another certificate', async () => {
    await expect(served({ tls: tlsOf({ key: certificates.second.key }) })).rejects.toThrow(/are no certificate and its/)
  })
})
