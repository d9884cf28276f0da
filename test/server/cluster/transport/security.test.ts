// Tests mutual TLS between members, and the refusal of unencrypted connections to other machines.
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { beforeAll, describe, expect, test } from 'vitest'
import { CertificateFiles } from '../../../../server/base/net/certificate-files.ts'
import type { TransportTls } from '../../../../server/cluster/transport/security.ts'
import { scratch } from '../../../support/directory.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { type Certificates, makeCertificates, type Pair } from '../../support/certificates.ts'
import {
  atEnd,
  connectAll,
  heartbeat,
  identityOf,
  isConnected,
  localhost,
  memberOf,
  type Opened,
  otherLoopback,
  transportOf
} from '../support/transports.ts'

describe('without TLS', () => {
  test('the transport listens only on loopback, unless insecure is set', async () => {
    const refused = transportOf(1, 'a', { listen: { host: '0.0.0.0', port: 0 } })
    await expect(refused).rejects.toMatchObject({
      code: 'INSECURE',
      message: expect.stringMatching(/0\.0\.0\.0 can be reached by other machines.*set insecure/)
    })
    const { transport } = await transportOf(1, 'a', { listen: { host: '0.0.0.0', port: 0 }, insecure: true })
    expect(transport.address.port).toBeGreaterThan(0)
  })

  test.each(['10.0.0.9', 'node-b.example'])('the transport dials only loopback, and not %s', async (host) => {
    const lookups: string[] = []
    const { transport, seen, member } = await transportOf(1, 'a', { lookup: (name) => void lookups.push(name) })
    transport.become(identityOf(member), [member, memberOf(2, 'b', 9, host)])
    await seen.until(() => seen.notices.length === 2)
    expect(seen.notices.map(({ fault }) => fault.code)).toEqual(['INSECURE', 'INSECURE'])
    expect(lookups).toEqual([])
  })
})

describe.runIf(
  skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl')
)('with TLS', () => {
  const directory = scratch()
  let certificates: Certificates
  beforeAll(() => {
    certificates = makeCertificates(directory)
  })

  const tlsOf = (pair: Pair, changes: Partial<TransportTls> = {}): TransportTls => ({
    ...pair,
    ca: certificates.ca.cert,
    ...changes
  })
  /**
   * The certificates are issued for 127.0.0.1 and localhost. This address is not among them, so the names must match.
   */
  const elsewhere = { host: otherLoopback, port: 0 }
  const secure = (id: number, name: string, pair: Pair, listen = elsewhere): Promise<Opened> =>
    transportOf(id, name, { tls: tlsOf(pair), listen })

  test('members connect if the certificate is issued for their name or their address', async () => {
    for (const listen of [elsewhere, localhost]) {
      const names = listen === elsewhere ? ['first', 'second'] : ['a', 'b']
      const one = await secure(1, names[0] ?? '', certificates.first, listen)
      const two = await secure(2, names[1] ?? '', certificates.second, listen)
      await connectAll([one, two])
      one.transport.send(heartbeat(1, 2, 1))
      await two.seen.until(() => two.seen.messages.length === 1)
      await two.transport.close()
      await one.seen.until(() => one.seen.lost.length === 1)
    }
  })

  test('a signed certificate of another node is refused by both sides', async () => {
    const one = await secure(1, 'first', certificates.first)
    // This certificate is signed, but issued for "client".
    const two = await secure(2, 'second', certificates.client)
    const members = [one.member, two.member]
    one.transport.become(identityOf(one.member), members)
    two.transport.become(identityOf(two.member), members)
    for (const { seen } of [one, two]) {
      for (const direction of ['from', 'to']) {
        await seen.until(() => seen.notices.some(({ kind, peer }) => kind === 'tls' && peer.startsWith(direction)))
      }
    }
    for (const { fault } of [...one.seen.notices, ...two.seen.notices]) {
      expect(fault.message).toMatch(
        /"second" could not be authenticated: the certificate is for client .* and not for second/
      )
    }
    two.transport.send(heartbeat(2, 1, 1))
    expect(one.seen.messages).toEqual([])
  })

  test('a node without a signed certificate cannot send messages', async () => {
    const one = await secure(1, 'first', certificates.first)
    const stranger = await secure(2, 'second', certificates.stranger)
    stranger.transport.become(identityOf(stranger.member), [one.member, stranger.member])
    await stranger.seen.until(() => stranger.seen.notices.length > 0)
    const { host, port } = one.transport.address
    const socket = connect({ host, port, rejectUnauthorized: false })
    atEnd(() => void socket.destroy())
    socket.on('error', () => {}).resume()
    await new Promise((resolve) => socket.once('close', resolve))
    const plain = await transportOf(2, 'second')
    plain.transport.become(identityOf(plain.member), [one.member, plain.member])
    await plain.seen.until(() => plain.seen.notices.length > 0)
    expect(isConnected(plain.transport, 1)).toBe(false)
    expect([one.seen.messages, one.seen.lost]).toEqual([[], []])
  })

  test('changed certificate files apply to new connections, and invalid ones are ignored', async () => {
    const files = { cert: join(directory, 'now.pem'), key: join(directory, 'now-key.pem') }
    const put = (pair: Pair) => {
      copyFileSync(pair.key, files.key)
      copyFileSync(pair.cert, files.cert)
    }
    put(certificates.client)
    const paths = tlsOf(files)
    const watched = await CertificateFiles.open({ paths, objectionsTo: async () => [], onFault() {} })
    atEnd(() => watched.close())
    const one = await transportOf(1, 'first', { tls: { ...paths, files: watched }, listen: elsewhere })
    const two = await secure(2, 'second', certificates.second)
    const members = [one.member, two.member]
    one.transport.become(identityOf(one.member), members)
    two.transport.become(identityOf(two.member), members)
    await two.seen.until(() => two.seen.notices.some(({ kind }) => kind === 'tls'))
    writeFileSync(files.cert, 'no certificate')
    await watched.reload()
    expect(watched.fault).toMatch(/previous certificates stay in use/)
    put(certificates.first)
    await watched.reload()
    await one.seen.until(() => isConnected(one.transport, 1) && isConnected(two.transport, 1))
    expect(watched.fault).toBeUndefined()
  })

  test('unusable certificate files are reported', async () => {
    const tls = tlsOf({ cert: '/nowhere/cert.pem', key: '/nowhere/key.pem' })
    await expect(transportOf(1, 'a', { tls })).rejects.toThrow(/^tls\.cert cannot be read: ENOENT/)
  })
})
