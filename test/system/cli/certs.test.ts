// Tests `varve certs`, and what the commands say when TLS fails.
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { readCertificates } from '../../../server/base/net/certificates.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { expiredPair } from '../../server/support/certificates.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { expectMode } from '../../support/modes.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

let directory = ''
beforeEach(() => {
  const made = temporaryDirectory()
  directory = made.path
  return () => made[Symbol.dispose]()
})

const at = (name: string): string => join(directory, name)
const certs = (...args: string[]) => run(['certs', directory, ...args])
const certificate = (name: string) => new X509Certificate(readFileSync(at(name)))
const contents = () => Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(at(name), 'utf8')]))

test('one CA signs the certificates of servers, members and clients', async () => {
  const made = await certs('localhost', '*.example.com', '10.0.0.1', '::1', '::ffff:10.0.0.2', '--json')
  expect(JSON.parse(made.stdout)).toMatchObject({ file: at('cert.pem'), key: at('key.pem'), isNewCa: true })
  await certs('db4', '--member', '4', '--days', '99999')
  await certs('--client', '4')
  const [ca, shared, member, client] = [
    certificate('ca.pem'),
    certificate('cert.pem'),
    certificate('member-4.pem'),
    certificate('client-4.pem')
  ]
  for (const one of [shared, member, client]) {
    expect([one.ca, one.checkIssued(ca), one.verify(ca.publicKey)]).toEqual([false, true, true])
  }
  expect(shared.checkHost('a.example.com')).toBe('*.example.com')
  for (const address of ['10.0.0.1', '::1', '::ffff:10.0.0.2']) expect(shared.checkIP(address)).toBe(address)
  expect([member.subject, member.validTo]).toEqual(['CN=4', ca.validTo])
  expect([client.subject, client.keyUsage]).toEqual(['CN=client 4', ['1.3.6.1.5.5.7.3.2']])
  expect((await certs()).stdout).toMatch(/ca\.pem: varve CA .*\n.*cert\.pem: for localhost.*\n.*client 4.*\n.*for db4/)
  for (const name of readdirSync(directory)) expectMode(at(name), name.endsWith('key.pem') ? 0o600 : 0o644)
})

test('a renewal changes only the certificate, and keeps its hosts unless others are given', async () => {
  await certs('a', '10.0.0.1', '::1', '--days', '1')
  const [before, old] = [contents(), certificate('cert.pem')]
  await certs('--renew')
  expect(contents()).toEqual({ ...before, 'cert.pem': expect.any(String) })
  expect(certificate('cert.pem').subjectAltName).toBe(old.subjectAltName)
  expect(certificate('cert.pem').publicKey.equals(old.publicKey)).toBe(true)
  expect(Date.parse(certificate('cert.pem').validTo)).toBeGreaterThan(Date.parse(old.validTo) + 86_400_000)
  await certs('b', '--renew')
  expect(certificate('cert.pem').subjectAltName).toBe('DNS:b')
})

test.each([
  [['a'], '', /cert\.pem exists\. Renew/],
  [['a'], 'cert.pem', /never replaces a key/],
  [['--client', 'ann'], 'ca-key.pem', /ca-key\.pem is missing/],
  [['--client', 'ann'], 'ca.pem', /ca\.pem is missing/],
  [['--client', 'ann', '--renew'], '', /no .*client-ann\.pem to renew/],
  [['--client', '../ann'], '', /cannot name a certificate/],
  [['--client', 'ann', 'a'], '', /has no hosts/],
  [['--member', '4'], '', /List the host names/],
  [['--renew', 'a:9000'], '', /neither a host name nor/],
  [['--renew', '10.0.0.256'], '', /neither a host name nor/],
  [['--renew', '--days', '0'], '', /whole number/]
])('%j without "%s" is refused and writes nothing', async (args, removed, message) => {
  await certs('a')
  if (removed !== '') rmSync(at(removed))
  const before = contents()
  expect(await certs(...args)).toMatchObject({ code: 2, stderr: expect.stringMatching(message) })
  expect(contents()).toEqual(before)
})

describe.runIf(skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates'))('with openssl', () => {
  const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd: directory, stdio: 'pipe' })
  const makeCa = (key: string) => {
    writeFileSync(at('ca.cnf'), '[req]\ndistinguished_name=n\n[n]\n[ca]\nbasicConstraints=critical,CA:true\n')
    openssl(
      `req -x509 -config ca.cnf -extensions ca -newkey ${key} -nodes -subj /CN=own -keyout ca-key.pem -out ca.pem`
    )
  }
  const curve = (encoding: string) => `ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:${encoding}`

  test('the certificates pass the strict checks of RFC 5280', async () => {
    await certs('localhost')
    expect(String(openssl('verify -x509_strict -purpose sslserver -CAfile ca.pem cert.pem'))).toContain('OK')
  })

  test.each(['rsa:2048', curve('named_curve')])('a CA with the key %s signs', async (key) => {
    makeCa(key)
    await certs('localhost')
    expect(String(openssl('verify -CAfile ca.pem cert.pem'))).toContain('OK')
  })

  test('a CA with a key that Node.js rejects does not sign', async () => {
    makeCa('rsa:1024')
    expect(await certs('localhost')).toMatchObject({ code: 2, stderr: expect.stringContaining('2 048 bits') })
  })

  test('explicit curve parameters are refused in every file, with the remedy', async () => {
    await run(['certs', at('good'), 'localhost'])
    makeCa(curve('explicit'))
    const message = /ca(-key)?\.pem has a key with explicit curve parameters.*varve certs/
    const good = { cert: at('good/cert.pem'), key: at('good/key.pem'), ca: at('good/ca.pem') }
    for (const bad of [{ ca: at('ca.pem') }, { cert: at('ca.pem'), key: at('ca-key.pem') }]) {
      expect(() => readCertificates({ ...good, ...bad })).toThrow(message)
    }
    const refused = { code: 2, stderr: expect.stringMatching(message) }
    expect(await certs('localhost')).toMatchObject(refused)
    expect(await run(['status', '--port', await serve(good), '--ca', at('ca.pem')])).toMatchObject(refused)
  })
})

/** Starts a TLS server that closes every connection. Returns its port. */
async function serve({ cert, key }: { cert: string; key: string }, requestCert = false): Promise<string> {
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key), requestCert }, (socket) =>
    socket
      .on('error', () => {})
      .resume()
      .end()
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return String((server.address() as AddressInfo).port)
}

test.each([['status'], ['shell'], ['bench'], ['cluster', 'status']])(
  '%s explains each fault of TLS',
  async (...command) => {
    await certs('127.0.0.1')
    await certs('elsewhere', '--member', '2')
    await certs('--client', 'ann')
    const pair = (name: string) => ({ cert: at(`${name}.pem`), key: at(`${name}-key.pem`) })
    const good = { cert: at('cert.pem'), key: at('key.pem') }
    const cases = [
      [await serve(expiredPair(directory)), [], /has expired.*--renew/],
      [await serve(pair('client-ann')), [], /not issued for this purpose/],
      [await serve(pair('member-2')), [], /issued for other hosts.*--host/],
      [await serve(good, true), [], /requires a client certificate.*--cert/],
      [await serve(good), ['--cert', good.cert, '--key', at('ca-key.pem')], /--cert and --key are not/]
    ] as const
    for (const [port, flags, message] of cases) {
      const { code, stderr } = await run(
        [...command, '--host', '127.0.0.1', '--port', port, '--ca', at('ca.pem'), ...flags],
        { input: 'PING\n' }
      )
      expect([code !== 0, stderr]).toEqual([true, expect.stringMatching(message)])
    }
  }
)

test('members with the same id in two shards get their own files, and a client of etcd has no common name', async () => {
  await certs('a1', '--shard', 'a', '--member', '1')
  await certs('b1', '--shard', 'b', '--member', '1')
  await certs('c1', 'c2', '--shard', 'c')
  await certs('--etcd-client')
  expect(await certs('--shard', 'b', '--member', '1', '--renew')).toMatchObject({ code: 0 })
  const made = ['shard-a-member-1', 'shard-b-member-1', 'shard-c', 'etcd-client'].map((stem) =>
    certificate(`${stem}.pem`)
  )
  expect(made.map(({ subject, subjectAltName }) => [subject, subjectAltName])).toEqual([
    ['CN=shard a', 'DNS:a1'],
    ['CN=shard b', 'DNS:b1'],
    ['CN=shard c', 'DNS:c1, DNS:c2'],
    ['O=varve', undefined]
  ])
  for (const args of [
    ['x', '--shard', 'a/b'],
    ['--shard', 'd'],
    ['--etcd-client', '--client', 'ann']
  ])
    expect(await certs(...args)).toMatchObject({ code: 2 })
})
