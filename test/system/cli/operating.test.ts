// Tests `varve serve` as operators meet it: file modes, warnings, SIGHUP, probes during the start, and a restored cluster.

import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { expiryWarning } from '../../../server/start/warnings.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { type RunningServer, spawnServer, startServerProcess } from '../../support/varve.ts'

const directory = temporaryDirectory()
const at = (name: string): string => join(directory.path, name)
const patiently = { timeout: 60_000, interval: 20 }
const varve = (args: readonly string[], env: Record<string, string> = {}) =>
  run(args, { env: { XDG_CONFIG_HOME: directory.path, ...env } })
const textAt = async (port: unknown, path: string): Promise<string> =>
  (await fetch(`http://127.0.0.1:${port}${path}`)).text()
const hasOpenssl = hasCommand('openssl')

describe.runIf(skipUnless('openssl', hasOpenssl, 'openssl makes the certificates; Debian has it as openssl'))(
  'a server with TLS and a password',
  () => {
    let server: RunningServer
    const tls = { VARVE_TLS_CERT: at('first.pem'), VARVE_TLS_KEY: at('first-key.pem') }
    const configure = (more: string): void =>
      writeFileSync(at('alone.yaml'), `auth: { password_file: ${at('password')} }\n${more}`)
    const logsIn = async (password: string): Promise<boolean> =>
      (
        await varve(['status', '--port', `${server.port}`, '--ca', at('ca.pem'), '--user', 'default'], {
          VARVE_PASSWORD: password
        })
      ).code === 0
    const logged = (text: string) => expect.poll(() => server.output, patiently).toContain(text)

    beforeAll(async () => {
      makeCertificates(directory.path, 2)
      writeFileSync(at('password'), 'first\n')
      mkdirSync(at('alone'))
      for (const name of ['password', 'alone']) chmodSync(at(name), 0o755)
      configure('logging: { level: warn }')
      server = await startServerProcess(
        ['-f', at('alone.yaml'), '--port', '0', '--http-port', '0', '--data-dir', at('alone')],
        tls
      )
    })
    afterAll(() => server[Symbol.asyncDispose]())

    test('keeps its files private', () => {
      const names = ['.', ...readdirSync(at('alone'))]
      expect(
        names.filter((name) => ((statSync(at(`alone/${name}`), { throwIfNoEntry: false })?.mode ?? 0) & 0o077) !== 0)
      ).toEqual([])
    })

    test('warns of a readable password file', async () => {
      await logged(`can read the password in ${at('password')}`)
    })

    test('reports a certificate that expires soon in its log and its metrics', async () => {
      await logged('first.pem expires at')
      const metrics = await textAt(/:(\d+)\/readyz/.exec(server.output)?.[1], '/metrics')
      const seconds = Number(
        /^varve_certificate_expiry_timestamp_seconds\{certificate="cert"\} (\d+)/m.exec(metrics)?.[1]
      )
      expect((seconds - Date.now() / 1000) / 86_400).toBeCloseTo(2, 1)
    })

    test('is found by varve ping with the same variables', async () => {
      expect((await varve(['ping'], { ...tls, VARVE_SERVER_PORT: `${server.port}` })).stdout).toMatch(/^PONG/)
    })

    test('keeps its settings at SIGHUP if the configuration is invalid', async () => {
      configure('loging: {}')
      server.signal('SIGHUP')
      await logged('the previous settings stay in use')
      expect(await logsIn('first')).toBe(true)
    })

    test('applies password and log level at SIGHUP, and names the keys that need a restart', async () => {
      configure('logging: { level: info }\nserver: { threads: 2 }')
      writeFileSync(at('password'), 'second\n')
      server.signal('SIGHUP')
      await logged('the configuration was read again')
      expect([await logsIn('second'), await logsIn('first')]).toEqual([true, false])
      expect(server.output).toContain('the change of server.threads takes effect at the next start')
    })
  }
)

test.each([
  [22, undefined],
  [20, expect.stringContaining('expires at 1970-01-21')],
  [-1, expect.stringContaining('expired at 1969-12-31')]
])('the warning for a certificate with %i days left', (days, warning) => {
  expect(expiryWarning({ use: 'cert', path: 'cert.pem', expiresMs: days * 86_400_000 }, 0)).toEqual(warning)
})

describe('a cluster', () => {
  let ports: number[]
  const envOf = (id: number, name: string): Record<string, string> => ({
    VARVE_NODE_ID: `${id + 1}`,
    VARVE_SERVER_PORT: `${ports[id]}`,
    VARVE_REPLICATION_PORT: `${ports[2 + id]}`,
    VARVE_PEERS: `127.0.0.1:${ports[3 - id]}`,
    VARVE_CLUSTER_WRITES: 'forward',
    VARVE_STORAGE_DATA_DIR: at(`${name}${id}`)
  })
  const start = (name: string) => Promise.all([0, 1].map((id) => startServerProcess([], envOf(id, name))))
  const ask = async (id: number, ...args: string[]) => (await varve([...args, '--port', `${ports[id]}`])).stdout

  beforeAll(async () => {
    ports = await steadyPorts(5)
    const members = await start('old')
    await vi.waitUntil(() => ask(0, 'set', 'lake', 'deep'), patiently)
    await vi.waitUntil(() => ask(1, 'backup'), patiently)
    await Promise.all(members.map((member) => member.end('SIGKILL')))
  })

  test('begins again with the backup of one member', async () => {
    expect((await varve(['restore', at('old1/backup'), at('new0')])).code).toBe(0)
    const members = await start('new')
    await expect.poll(() => ask(1, 'get', 'lake'), patiently).toBe('deep\n')
    await expect.poll(() => ask(1, 'set', 'more', '1'), patiently).toBe('OK\n')
    await Promise.all(members.map((member) => member.end('SIGKILL')))
  })

  test.each(['old', 'unformed'])(
    'a member of an %s cluster answers probes and signals while it waits for its peer',
    async (name) => {
      const env = { ...process.env, ...envOf(0, name), VARVE_HTTP_PORT: `${ports[4]}` }
      const server = spawnServer([], { env })
      await expect
        .poll(() => textAt(ports[4], '/readyz'), patiently)
        .toContain(name === 'old' ? 'no connection to member 2' : 'waiting')
      server.signal('SIGHUP')
      expect(await textAt(ports[4], '/readyz')).toContain(`127.0.0.1:${ports[3]}`)
      expect(await textAt(ports[4], '/livez')).toBe('ok\n')
      expect(await textAt(ports[4], '/metrics')).toContain('\nvarve_starting 1\n')
      expect(await server.end('SIGTERM')).toEqual([0, null])
    }
  )
})

test('config set names a folder that cannot be written', async () => {
  writeFileSync(at('file'), '')
  const ended = await varve(['config', 'set', 'port', '1'], { XDG_CONFIG_HOME: at('file') })
  expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('config.json cannot be written') })
})

test.each(['verify', 'backups', 'compact', 'repair', 'inspect manifest'])(
  '%s ends with 1 if there is no such directory',
  async (words) => {
    expect((await varve([...words.split(' '), at('missing')])).code).toBe(1)
  }
)
