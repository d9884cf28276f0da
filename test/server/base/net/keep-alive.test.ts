// Tests that every kind of connection has TCP keepalive, by the timers that Linux shows in /proc/net/tcp.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { describe, expect, test } from 'vitest'
import { Client } from '../../../../server/client/index.ts'
import { Security } from '../../../../server/cluster/transport/security.ts'
import { MigrateTarget } from '../../../../server/core/commands/keys/migrate.ts'
import { AdminServer } from '../../../../server/http/admin-server.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { scratch } from '../../../support/directory.ts'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import { connectTo } from '../../support/ask.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { atEnd, served } from '../../support/served.ts'

const host = '127.0.0.1'

/** For each open connection, the seconds until its first probe, rounded up to 30; 0 if it has no such timer. */
function timersOf(side: 'accepted' | 'dialled', port: number): number[] {
  const end = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  return readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter((row) => row[3] === '01' && row[side === 'accepted' ? 1 : 2]?.endsWith(end))
    .map((row) => (row[5]?.startsWith('02:') ? 30 * Math.ceil(Number.parseInt(row[5].slice(3), 16) / 3_000) : 0))
    .sort((a, b) => a - b)
}

// Until the last bytes are acknowledged, the table shows the timer of their retransmission.
const expectTimers = (side: 'accepted' | 'dialled', port: number, seconds: number[]) =>
  expect.poll(() => timersOf(side, port), { timeout: 20_000, interval: 10 }).toEqual(seconds)

describe.runIf(skipUnless(...needsReactor))('TCP keepalive', () => {
  test('follows CONFIG SET for new connections', async () => {
    const { address } = await served()
    const admin = await connectTo(address)
    expect(await admin('CONFIG GET tcp-keepalive')).toMatch(/ 300$/)
    expect(await admin('CONFIG SET tcp-keepalive -1')).toContain('between 0 and 2147483647')
    for (const seconds of [0, 60, 100_000]) {
      expect(await admin('CONFIG SET tcp-keepalive', seconds)).toBe('+OK')
      await (await connectTo(address))('PING')
    }
    await expect
      .poll(() => timersOf('accepted', address.port).map((seconds) => Math.min(seconds, 32_000)))
      .toEqual([0, 60, 300, 32_000])
  })

  test.each([false, true])('is on at both ends for varve/client and the command line; TLS: %s', async (isTls) => {
    const first = isTls ? makeCertificates(scratch()).first : undefined
    const { port } = (await served({ tls: first, limits: { keepAliveSeconds: 90 } })).address
    const tls = isTls ? { tls: { rejectUnauthorized: false } } : {}
    const client = await Client.connect({ port, poolSize: 1, ...tls })
    atEnd(() => client.close())
    await using wire = await Wire.connect({ host, port, ...tls })
    await wire.call('PING')
    await expectTimers('accepted', port, [90, 90])
    await expectTimers('dialled', port, [30, 30])
  })

  test('is on for MIGRATE', async () => {
    const { port } = (await served()).address
    const target = new MigrateTarget(host, port, 30_000)
    atEnd(() => target.close())
    await target.call('SET', 'a', '1')
    await expectTimers('dialled', port, [30])
  })

  test.each([false, true])('is on at the HTTP port; TLS: %s', async (isTls) => {
    const tls = isTls ? makeCertificates(scratch()).first : undefined
    const answers = { checks: () => ({}), metrics: async () => '', onFault: () => {} }
    await using http = await AdminServer.listen({ host, port: 0, tls, ...answers })
    const socket = isTls ? connectTls({ ...http.address, rejectUnauthorized: false }) : connect(http.address)
    atEnd(() => void socket.destroy())
    socket.on('error', () => {})
    await expectTimers('accepted', http.address.port, [30])
  })

  test.each([false, true])('is on at both ends between members; TLS: %s', async (isTls) => {
    const made = isTls ? makeCertificates(scratch()) : undefined
    const security = new Security({ tls: made && { ...made.first, ca: made.ca.cert }, handshakeMs: 30_000 })
    const server = security.createServer(
      (accepted) => accepted.on('error', () => {}).resume(),
      () => {}
    )
    await once(server.listen(0, host), 'listening')
    const { port } = server.address() as AddressInfo
    const socket = security.connect({ host, port }, () => {})
    atEnd(() => {
      socket.destroy()
      server.close()
      security.close()
    })
    await expectTimers('accepted', port, [30])
    await expectTimers('dialled', port, [30])
  })
})
