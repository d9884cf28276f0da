// Tests the Unix socket of a server, and the spellings of loopback addresses.
import { existsSync, linkSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { loadConfig } from '../../../../server/base/config/load.ts'
import { isLoopback } from '../../../../server/base/net/loopback.ts'
import { NodeListener } from '../../../../server/base/net/node-listener.ts'
import { listenOnSocket } from '../../../../server/base/net/socket-file.ts'
import { Client } from '../../../../server/client/index.ts'
import { Server, type ServerOptions } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { expectMode } from '../../../support/modes.ts'
import { needsUnixSockets, skipUnless } from '../../../support/skip.ts'
import { connectTo } from '../../support/ask.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'

useCheapHashes()

const newPath = (): string => join(scratch(), 's')

async function onSocket(path: string, options: Partial<ServerOptions> = {}): Promise<Server> {
  const server = await Server.listen({ store: new MemoryStore(), socket: { path }, ...options })
  atEnd(() => server.stop())
  return server
}

describe.runIf(skipUnless(...needsUnixSockets))('a Unix socket', () => {
  test('serves beside the port, is private, and is removed at the end', async () => {
    const path = newPath()
    const server = await served({ socket: { path } })
    const [local, remote] = [await connectTo({ path }), await connectTo(server.address)]
    expect(await local('SET a 1')).toBe('+OK')
    expect(await remote('GET a')).toBe('$1 1')
    expect(await local('CLIENT INFO')).toMatch(new RegExp(`addr=${path}:0 laddr=${path}:0 .* flags=U `))
    expect(await remote('CLIENT INFO')).toContain('flags=N')
    expect(await local('CONFIG GET unixsocket*')).toMatch(new RegExp(`${path} .* 600$`))
    expectMode(path, 0o600)
    await remote('MONITOR')
    await local('GET a')
    expect(await remote.next()).toContain(`[0 unix:${path}] "GET"`)
    await server.stop()
    expect(existsSync(path)).toBe(false)
  })

  test('needs no port, and then the host exposes nothing', async () => {
    const path = newPath()
    const server = await onSocket(path, { host: '0.0.0.0', socket: { path, mode: 0o660 } })
    expect(() => server.address).toThrow('does not listen on a port')
    expect(await (await connectTo({ path }))('INFO server')).toContain('tcp_port:0')
    expectMode(path, 0o660)
  })

  test('has no TLS, and shares the limit of connections', async () => {
    const path = newPath()
    const { first } = makeCertificates(scratch())
    await served({ socket: { path }, tls: first, limits: { connectionsMax: 1 } })
    expect(await (await connectTo({ path }))('PING')).toBe('+PONG')
    expect(await (await connectTo({ path })).next()).toContain('max number of clients reached')
  })

  test('requires the login of the port', async () => {
    const path = newPath()
    await onSocket(path)
    expect(await (await connectTo({ path }))('ACL SETUSER default on >a-long-secret allkeys allchannels +@all')).toBe(
      '+OK'
    )
    const client = await connectTo({ path })
    expect(await client('GET a')).toContain('-NOAUTH')
    expect(await client('AUTH a-long-secret')).toBe('+OK')
  })

  test('replaces a stale file, and no other', async () => {
    const [path, stale, plain] = [newPath(), newPath(), newPath()]
    const first = await onSocket(path)
    await expect(onSocket(path)).rejects.toThrow(`The socket ${path} is in use`)
    expect(await (await connectTo({ path }))('PING')).toBe('+PONG')
    linkSync(path, stale)
    await first.stop()
    await onSocket(stale)
    expect(await (await connectTo({ path: stale }))('PING')).toBe('+PONG')
    writeFileSync(plain, 'data')
    await expect(onSocket(plain)).rejects.toThrow('is not a socket')
    expect(readFileSync(plain, 'utf8')).toBe('data')
  })

  test('explains a path that cannot be used', async () => {
    const long = newPath() + 'é'.repeat(50)
    await expect(onSocket(long)).rejects.toThrow('Choose a shorter one')
    await expect(Client.connect({ socket: long })).rejects.toThrow('Choose a shorter one')
    await expect(onSocket(join(newPath(), 's'))).rejects.toThrow('there is no directory')
  })

  test("has the same file with Node's sockets", async () => {
    const path = newPath()
    const events = { onConnection: () => {}, onFault: () => {} }
    const listener = await listenOnSocket({ path, mode: 0o660 }, () => NodeListener.listen({ path, ...events }))
    expectMode(path, 0o660)
    await listener.close()
    expect(existsSync(path)).toBe(false)
  })

  test('serves varve/client', async () => {
    const socket = newPath()
    await expect(Client.connect({ socket })).rejects.toThrow(`No connection to ${socket}`)
    await expect(Client.connect({ socket, port: 1 })).rejects.toThrow('Give either socket')
    await onSocket(socket, { store: await databaseStore() })
    const client = await Client.connect({ socket })
    atEnd(() => client.close())
    await client.put('a', 'x'.repeat(2 ** 20))
    expect(await client.get('a')).toHaveLength(2 ** 20)
  })
})

test('a server can run without a listener', async () => {
  await using server = await Server.listen({ store: new MemoryStore() })
  expect([server.view.port, server.view.socket]).toEqual([0, undefined])
})

const load = (text: string) => loadConfig({ file: { name: 'a.yaml', text } })

test('the configuration reads modes as octal, and refuses a server that nobody could reach', () => {
  for (const mode of ['660', '0660', '"0660"'])
    expect(load(`server: { socket: s, socket_mode: ${mode} }`)).toMatchObject({
      config: { server: { socket: { mode: 0o660 } } }
    })
  expect(load('server: { socket_mode: 680 }')).toMatchObject({ faults: [expect.stringContaining('octal')] })
  expect(load('server: { tcp: false }')).toMatchObject({ faults: [expect.stringContaining('needs --socket')] })
  expect(load('server: { host: /run/s }')).toMatchObject({ faults: [expect.stringContaining('is not a path')] })
})

test('every spelling of a loopback address is one', () => {
  const spellings = [
    '::1',
    '[::1]',
    '0:0:0:0:0:0:0:1',
    '[0000::0001]',
    '::1%lo',
    '::FFFF:7f00:1',
    '[::ffff:127.0.0.1]',
    '127.8.0.1',
    'LOCALHOST'
  ]
  expect(spellings.filter((host) => !isLoopback(host))).toEqual([])
  const others = [
    '::',
    '[::]',
    '::2',
    '1::1',
    '::ffff:10.0.0.1',
    '::127.0.0.1',
    '0.0.0.0',
    '127.example.com',
    '::ffff:localhost',
    ''
  ]
  expect(others.filter(isLoopback)).toEqual([])
  for (const host of ['"[::1]"', '[::1]'])
    expect(
      load(`server:\n  host: ${host}\nhttp:\n  host: ${host}\npeers:\n  - host: ${host}\n    port: 1`)
    ).toMatchObject({
      config: { server: { host: '::1' }, http: { host: '::1' }, peers: [{ host: '::1' }] }
    })
})
