// A client writes, closes, and sends a newer write on another connection, all before the server reads any of it. Client and
// server share the event loop, so the server stands still while the test does not await.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect, test } from 'vitest'
import { Users } from '../../../../server/core/auth/users.ts'
import { scratch } from '../../../support/directory.ts'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { respOf, socketTo } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'

const onLinux = test.runIf(skipUnless(...needsReactor))

type Transport = 'TCP' | 'a Unix socket' | 'TLS' | 'a plain socket of Node.js'
type Ending = 'destroy' | 'resetAndDestroy'

const encoded = (...lines: string[]): Buffer => Buffer.concat(lines.map((line) => respOf(...line.split(' '))))

async function start(transport: Transport, users?: Users) {
  const path = join(scratch(), 's')
  const hasTls = transport === 'TLS' || transport === 'a plain socket of Node.js'
  const server = await served({
    store: await databaseStore(),
    users,
    ...(transport === 'a Unix socket' && { socket: { path } }),
    ...(hasTls && { tls: { ...makeCertificates(scratch()).first, mode: 'allow' } })
  })
  const dial = async () => {
    const raw = socketTo(transport === 'a Unix socket' ? { path } : server.address).on('error', () => {})
    const socket: Socket = transport === 'TLS' ? connect({ socket: raw, rejectUnauthorized: false }) : raw
    atEnd(() => void socket.on('error', () => {}).destroy())
    const ask = async (...lines: string[]): Promise<string> => {
      socket.write(encoded(...lines))
      return String((await once(socket, 'data'))[0])
    }
    await ask('PING')
    return { raw, socket, ask }
  }
  return { server, dial }
}

const writes = [
  ['HSET audit key 1', 'HLEN audit', 'SET key old'],
  ['MULTI', 'SET key old', 'EXEC'],
  ["EVAL redis.call('SET',KEYS[1],'old') 1 key"],
  [`HSET audit key ${'x'.repeat(30_000)}`, 'HLEN audit', 'SET key old']
]

onLinux.for<[Ending, Transport]>([
  ['destroy', 'TCP'],
  ['resetAndDestroy', 'TCP'],
  ['destroy', 'a Unix socket'],
  ['destroy', 'TLS'],
  ['resetAndDestroy', 'TLS'],
  ['destroy', 'a plain socket of Node.js'],
  ['resetAndDestroy', 'a plain socket of Node.js']
])('writes before %s run before a newer one over %s', async ([ending, transport]) => {
  const { server, dial } = await start(transport)
  const newer = await dial()
  for (const lines of writes) {
    const old = await dial()
    old.socket.write(encoded(...lines, 'INCR ran'))
    old.raw[ending]()
    await newer.ask('SET key new')
    await expect.poll(() => server.activeConnections).toBe(1)
    expect.soft(await newer.ask('GET key'), lines[0]?.slice(0, 20)).toBe('$3\r\nnew\r\n')
  }
  expect(await newer.ask('GET ran')).toBe(`$1\r\n${writes.length}\r\n`)
})

onLinux.for<Transport>(['TCP', 'TLS'])(
  'a login and a write run if a reset arrives with them over %s',
  async (transport) => {
    const users = new Users()
    await users.seed('default', Buffer.from('secret'))
    const { server, dial } = await start(transport, users)
    const [old, other] = [await dial(), await dial()]
    await other.ask('AUTH secret')
    old.socket.write(encoded('AUTH secret', 'SET key old'))
    old.raw.resetAndDestroy()
    await other.ask('PING')
    await expect.poll(() => server.activeConnections).toBe(1)
    expect(await other.ask('GET key')).toBe('$3\r\nold\r\n')
  }
)

onLinux.for<Ending>(['destroy', 'resetAndDestroy'])(
  'a write before %s runs first although its connection was not accepted yet',
  async (ending) => {
    const { server, dial } = await start('TCP')
    const newer = await dial()
    const client = `const socket = net.connect(${server.address.port}, '127.0.0.1', () => socket.write('SET key old\\r\\n', () => socket.${ending}()))`
    execFileSync(process.execPath, ['-e', client])
    await newer.ask('SET key new')
    await expect.poll(() => server.statistics.counts.connectionsReceived - server.activeConnections).toBe(1)
    expect(await newer.ask('GET key')).toBe('$3\r\nnew\r\n')
  }
)
