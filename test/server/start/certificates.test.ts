// Tests which renewals of its certificates a server takes, and what it, `config check` and `doctor` say of the others.
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { CertificateFiles } from '../../../server/base/net/certificate-files.ts'
import { type CertificateRequest, certify } from '../../../server/cli/certificates/directory.ts'
import { logToLogger } from '../../../server/core/logging/log.ts'
import { openCertificates } from '../../../server/start/certificates.ts'
import { serve } from '../../../server/start/index.ts'
import { effectiveOf } from '../../../server/start/options.ts'
import { scratch } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { run } from '../cli/support/in-process.ts'

type Paths = Record<'cert' | 'key' | 'ca', string>

const dayMs = 86_400_000
const authority = scratch()
const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
const peers = hosts.map((host) => ({ host, port: 9100 }))
let count = 0

function issued(request: Partial<CertificateRequest> = {}, directory = authority): Paths {
  const holder = request.client === undefined && { member: `m${++count}` }
  const { file, key, ca } = certify(directory, { ...holder, hosts, days: 30, ...request })
  return { cert: file, key, ca }
}

function setDate(ms: number): void {
  vi.useFakeTimers({ toFake: ['Date'], now: ms, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
}

/** Valid from an hour after now. */
function early(): Paths {
  setDate(Date.now() + dayMs + 3_600_000)
  const paths = issued()
  vi.useRealTimers()
  return paths
}

function fileWith(...paths: string[]): string {
  const file = join(scratch(), 'joined.pem')
  writeFileSync(file, paths.map((path) => readFileSync(path)).join(''))
  return file
}

const pathsIn = (directory: string): Paths => ({
  cert: join(directory, 'cert.pem'),
  key: join(directory, 'key.pem'),
  ca: join(directory, 'ca.pem')
})

function install(source: Partial<Paths>, tls = pathsIn(scratch())): Paths {
  for (const [name, path] of Object.entries(source)) copyFileSync(path, tls[name as keyof Paths])
  return tls
}

async function opened(tls: Paths, config: object = { peers }, hasGrown = false) {
  const errors: string[] = []
  const log = logToLogger('info', { info() {}, warn() {}, error: (line: string) => void errors.push(line) })
  const effective = effectiveOf({ path: scratch(), config: { ...config, tls } })
  const files = (await openCertificates(effective, log, () => hasGrown)) as CertificateFiles
  onTestFinished(() => files.close())
  const uses = (source: Partial<Paths>): boolean =>
    Object.entries(source).every(([name, path]) => String(files.current[name as 'cert']) === String(readFileSync(path)))
  const takes = async (source: Partial<Paths>): Promise<boolean> => {
    install(source, tls)
    await files.reload()
    return uses(source)
  }
  return { files, errors, uses, takes }
}

function configFile(tls: Paths, config: object = { peers }): string {
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(file, JSON.stringify({ ...config, tls, storage: { data_dir: join(scratch(), 'data') } }))
  return file
}

const good = issued()
const foreign = issued({}, scratch())
const expired = issued({ days: -1 / 24 })

describe.each<[string, () => Partial<Paths>, RegExp]>([
  ['another CA', () => ({ ...foreign, ca: good.ca }), /reject .*cert\.pem: the certificate is not signed by a trusted/],
  ['a wrong CA file', () => ({ ca: foreign.ca }), /trust .*ca\.pem reject .*not signed by a trusted CA/],
  ['an empty CA file', () => ({ ca: fileWith() }), /ca\.pem has no certificate/],
  ['other hosts', () => issued({ hosts: ['db5.example.com'] }), /cert\.pem is not issued for the node\.id or the host/],
  [
    'the usage of a client',
    () => issued({ client: `c${++count}`, hosts: [] }),
    /cert\.pem: .*not issued for this purpose/
  ],
  ['a past date', () => expired, /cert\.pem expired at/],
  ['a future date', early, /cert\.pem is not valid before/]
])('a renewal with %s', (_, wrong, cause) => {
  test('is refused and logged once, until the files are right', async () => {
    const { files, errors, uses, takes } = await opened(install(good))
    await takes(wrong())
    await files.reload()
    expect([uses(good), files.fault, ...errors]).toEqual([true, ...Array(2).fill(expect.stringMatching(cause))])
    expect(files.refusal).toBe(files.fault)
    expect(files.fault).not.toMatch(/127\.0|example/)
    expect([await takes(issued()), files.fault]).toEqual([true, undefined])
  })

  test('is reported at a start, by config check and by doctor', async () => {
    const tls = install({ ...good, ...wrong() })
    const { errors, files } = await opened(tls)
    expect([errors, files.refusal]).toEqual([[expect.stringMatching(cause)], undefined])
    const file = configFile(tls)
    expect(await run(['config', 'check', file])).toMatchObject({ code: 2, stderr: expect.stringMatching(cause) })
    const { findings } = JSON.parse((await run(['doctor', '-f', file, '--json'])).stdout)
    expect(findings).toContainEqual({ name: 'certificates', state: 'bad', text: expect.stringMatching(cause) })
  })
})

test('a member keeps a certificate for its own host, but can do with one for its peers', async () => {
  const ofPeers = () => issued({ hosts: hosts.slice(1) })
  expect(await (await opened(install(good))).takes(ofPeers())).toBe(false)
  const tls = install(ofPeers())
  const { takes, errors } = await opened(tls)
  expect([await takes(ofPeers()), errors]).toEqual([true, []])
  expect(await run(['config', 'check', configFile(tls)])).toMatchObject({ code: 0, stderr: '' })
})

test('a certificate for the node.id needs no host', async () => {
  const { takes } = await opened(install(good))
  expect(await takes(issued({ member: '1', hosts: ['elsewhere'] }))).toBe(true)
})

test.each([30, -1])('a member that the others may know by another name renews after %i days', async (days) => {
  const config = { peers: peers.slice(1) }
  const tls = install(issued({ hosts: ['db1.example.com'], days }))
  const { files, takes } = await opened(tls, config)
  expect([await takes(issued({ hosts: ['db1.example.com'] })), files.fault]).toEqual([true, undefined])
  expect(await run(['config', 'check', configFile(tls, config)])).toMatchObject({ code: 0 })
})

test('the CA is replaced in the steps of the manual, with one file after the other', async () => {
  const { files, uses, takes } = await opened(install(good))
  expect(await takes({ ca: fileWith(good.ca, foreign.ca) })).toBe(true)
  expect(await takes({ cert: foreign.cert })).toBe(false)
  await takes({ key: foreign.key })
  expect([await takes({ ca: foreign.ca }), uses(foreign), files.fault]).toEqual([true, true, undefined])
})

test('a certificate that has expired is replaced', async () => {
  const { files, takes } = await opened(install(expired))
  expect([await takes(good), files.fault]).toEqual([true, undefined])
})

test.each([
  ['a single server', {}, false, true],
  ['the only member', { peers: peers.slice(0, 1) }, false, true],
  ['a founder whose cluster has grown', { peers: peers.slice(0, 1) }, true, false],
  [
    'the only member of a shard',
    { peers: peers.slice(0, 1), shards: { etcd_endpoints: ['http://127.0.0.1:1'] } },
    false,
    false
  ]
])('only others need the CA of tls.ca: %s', async (_, config, hasGrown, isTaken) => {
  const { takes } = await opened(install(good), config, hasGrown)
  expect(await takes({ ...foreign, ca: good.ca })).toBe(isTaken)
})

test('a certificate is taken when it becomes valid, and reported when it expires', async () => {
  const next = early()
  const { files, uses, takes } = await opened(install(good), {})
  expect(await takes(next)).toBe(false)
  setDate(Date.now() + dayMs)
  await expect.poll(() => [uses(next), files.fault]).toEqual([true, undefined])
  vi.setSystemTime(Date.now() + 40 * dayMs)
  await expect.poll(() => files.fault).toMatch(/cert\.pem expired at/)
})

test('a lasting fault is checked once a minute', async () => {
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const objectionsTo = vi.fn(async () => [{ check: 'dates', isCertain: true, text: 'It is not valid yet.' }])
  const files = await CertificateFiles.open({ paths: good, objectionsTo, onFault() {} })
  onTestFinished(() => files.close())
  const checksIn = async (seconds: number): Promise<number> => {
    objectionsTo.mockClear()
    for (let i = 0; i < seconds; i++) {
      vi.advanceTimersByTime(1_000)
      while (vi.getTimerCount() === 0) await setImmediate()
    }
    return objectionsTo.mock.calls.length
  }
  expect([await checksIn(10), await checksIn(90), await checksIn(180)]).toEqual([2, 3, 3])
})

describe.runIf(skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates'))('from openssl', () => {
  function signed(signer: Paths, extensions: string, key = 'rsa:2048'): Paths {
    const cwd = scratch()
    const openssl = (...args: string[]) => execFileSync('openssl', args, { cwd, stdio: 'pipe' })
    writeFileSync(join(cwd, 'ext'), extensions)
    openssl('req', '-new', '-newkey', key, '-nodes', '-keyout', 'key.pem', '-subj', `/CN=o${++count}`, '-out', 'csr')
    const by = ['-CA', signer.cert, '-CAkey', signer.key, '-set_serial', `${count}`]
    openssl('x509', '-req', '-sha256', ...by, '-in', 'csr', '-extfile', 'ext', '-out', 'cert.pem')
    return { ...pathsIn(cwd), ca: signer.ca }
  }
  const root = { cert: good.ca, key: join(authority, 'ca-key.pem'), ca: good.ca }
  const names = 'subjectAltName=IP:127.0.0.1'

  test('a certificate of an intermediate CA needs its chain', async () => {
    const intermediate = signed(root, 'basicConstraints=critical,CA:TRUE')
    const leaf = signed(intermediate, names)
    const { files, takes } = await opened(install(good))
    expect([await takes({ key: leaf.key }), files.fault]).toEqual([false, expect.stringContaining('its private key')])
    expect(await takes(leaf)).toBe(false)
    expect(await takes({ cert: fileWith(leaf.cert, intermediate.cert) })).toBe(true)
  })

  test('a key that is too short for OpenSSL is named as the cause', async () => {
    const weak = signed(root, 'basicConstraints=critical,CA:TRUE', 'rsa:1024')
    const leaf = signed(weak, names)
    const { files, takes } = await opened(install(good))
    for (const paths of [
      weak,
      { ...leaf, cert: fileWith(leaf.cert, weak.cert) },
      { ...leaf, ca: fileWith(good.ca, weak.cert) }
    ]) {
      expect(await takes(paths)).toBe(false)
      expect(files.fault).toContain('2 048 bits')
    }
  })

  test('a certificate only for servers is refused', async () => {
    const { files, takes } = await opened(install(good))
    expect(await takes(signed(root, `${names}\nextendedKeyUsage=serverAuth`))).toBe(false)
    expect(files.fault).toContain('not issued for this purpose')
  })
})

describe.runIf(skipUnless('symbolic links', process.platform !== 'win32', 'Windows needs special rights for them'))(
  'a renewal is found',
  () => {
    /** Returns the paths of links to the files in `target`. */
    function linksTo(target: string, directory = scratch()): Paths {
      for (const name of ['cert.pem', 'key.pem', 'ca.pem']) symlinkSync(join(target, name), join(directory, name))
      return pathsIn(directory)
    }

    test('in a directory that cannot be listed', async () => {
      const directory = scratch()
      const tls = install(good, pathsIn(directory))
      chmodSync(directory, 0o300)
      try {
        const { uses } = await opened(tls)
        const next = issued()
        install(next, tls)
        await expect.poll(() => uses(next)).toBe(true)
      } finally {
        chmodSync(directory, 0o700)
      }
    })

    test('behind links into another directory', async () => {
      const target = scratch()
      install(good, pathsIn(target))
      const { uses } = await opened(linksTo(target))
      const next = issued()
      install(next, pathsIn(target))
      await expect.poll(() => uses(next)).toBe(true)
    })

    test('behind a link to a directory that is swapped, as by Kubernetes', async () => {
      const volume = scratch()
      const publish = (name: string, source: Paths) => {
        mkdirSync(join(volume, name))
        install(source, pathsIn(join(volume, name)))
        symlinkSync(name, join(volume, '..draft'))
        renameSync(join(volume, '..draft'), join(volume, '..data'))
      }
      publish('..1', good)
      const { uses } = await opened(linksTo('..data', volume))
      publish('..2', foreign)
      rmSync(join(volume, '..1'), { recursive: true })
      await expect.poll(() => uses(foreign)).toBe(true)
    })
  }
)

test('a server that refuses its files stays ready, and warns in its health and its metrics', async () => {
  const tls = install(good)
  await using server = await serve({ temporary: true, config: { tls, http: { port: 0 } } })
  const ask = (path: string) => fetch(`http://127.0.0.1:${server.httpPort}${path}`)
  rmSync(tls.key)
  await CertificateFiles.reloadAll()
  const ready = await ask('/readyz')
  expect([ready.status, await ready.text()]).toEqual([
    200,
    expect.stringMatching(/^warning: certificate: tls\.key cannot/)
  ])
  expect(await (await ask('/metrics')).text()).toContain('\nvarve_certificate_fault 1\n')
})
