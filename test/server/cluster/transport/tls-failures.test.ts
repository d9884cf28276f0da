// Tests that both sides report a failed TLS handshake with its cause, and not at every attempt.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { systemClock } from '../../../../server/base/net/clock.ts'
import { certify } from '../../../../server/cli/certificates/directory.ts'
import type { TransportTls } from '../../../../server/cluster/transport/security.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { expiredPair } from '../../support/certificates.ts'
import { connectAll, type Opened, transportOf } from '../support/transports.ts'

const directory = temporaryDirectory()

function tlsOf(folder: string, holder: { member?: string; client?: string }, hosts = ['127.0.0.1']): TransportTls {
  const { file, key, ca } = certify(join(directory.path, folder), { ...holder, hosts, days: 1 })
  return { cert: file, key, ca }
}

const good = tlsOf('own', {})
const foreign = { ...tlsOf('other', {}), ca: good.ca }
const expired = { ...good, ...expiredPair(join(directory.path, 'own')) }
const client = tlsOf('own', { client: 'b' }, [])
const misnamed = tlsOf('own', { member: 'c' }, ['elsewhere'])

const reports = ({ seen }: Opened) =>
  seen.notices.filter(({ kind }) => kind === 'tls').map(({ fault }) => fault.message)
const attempt = (from: Opened, to: Opened) =>
  expect(from.transport.exchange(to.transport.address, undefined, Buffer.of())).rejects.toThrow()

test.each([
  ['a certificate of another CA', foreign, good, /not signed by a trusted CA/],
  ['a server of another CA', good, foreign, /not signed by a trusted CA/],
  ['an expired certificate', expired, good, /has expired/],
  ['an expired server', good, expired, /has expired/],
  ['a server with the certificate of a client', good, client, /not issued for this purpose/],
  ['a certificate for another member', misnamed, good, /the certificate is for c /],
  ['a server with a certificate for another member', good, misnamed, /the certificate is for c /],
  ['a node without TLS', undefined, good, /does not use TLS/],
  ['a server without TLS', good, undefined, /does not use TLS/],
  ['a node that does not dial with TLS yet', { ...good, mode: 'allow' }, good, /does not use TLS/]
] as const)('%s is reported by both sides, once a minute', async (_, dialling, dialled, cause) => {
  let nowMs = 0
  const clock = { ...systemClock, monotonicMs: () => nowMs }
  const a = await transportOf(1, 'a', { tls: dialling, clock })
  const expected = [{ addresses: a.member.addresses.peer }]
  const b = await transportOf(2, 'b', { tls: dialled, clock, expected, onStatement: (statement) => statement })
  for (const count of [1, 2]) {
    for (let i = 0; i < 3; i++) await attempt(a, b)
    expect(reports(a)).toEqual(Array(count).fill(expect.stringMatching(cause)))
    await b.seen.until(() => reports(b).length >= count)
    expect(reports(b)).toEqual(Array(count).fill(expect.stringMatching(cause)))
    nowMs += 60_000
  }
})

test.each([
  [undefined, 'allow'],
  ['allow', 'prefer'],
  ['prefer', 'require']
] as const)('members in the modes %s and %s connect', async (first, second) => {
  const a = await transportOf(1, 'a', { tls: first && { ...good, mode: first } })
  const b = await transportOf(2, 'b', { tls: { ...good, mode: second } })
  await connectAll([a, b])
  expect([reports(a), reports(b)]).toEqual([[], []])
})
