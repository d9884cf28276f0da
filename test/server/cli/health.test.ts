// Tests `varve ping --file`, the health check that uses the configuration of a server.
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { makeCertificates } from '../support/certificates.ts'
import { run as varve } from './support/in-process.ts'
import { startServer } from './support/local-server.ts'

const directory = temporaryDirectory()

function configOf(name: string, text: string): string {
  const file = join(directory.path, `${name}.yaml`)
  writeFileSync(file, text)
  return file
}

test('uses the port of the file and sends no password', async () => {
  await using server = await startServer({ password: 'hunter2' })
  const file = configOf('port', `server: { host: 0.0.0.0, port: ${server.port} }\nauth: { password: other }\n`)
  expect((await varve(['ping', '-f', file])).stdout).toMatch(/^PONG \(.* ms, asks for a login\)\n$/)
})

test('environment variables override the file', async () => {
  await using server = await startServer()
  const file = configOf('variables', 'server: { port: 1 }\n')
  expect((await varve(['ping', '-f', file])).code).toBe(3)
  expect((await varve(['ping', '-f', file], { env: { VARVE_SERVER_PORT: String(server.port) } })).code).toBe(0)
})

test('connection flags are refused', async () => {
  const { code, stderr } = await varve(['ping', '-f', configOf('flags', ''), '--port', '9000'])
  expect([code, stderr]).toEqual([2, expect.stringContaining('cannot be used with')])
})

test.runIf(skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl'))(
  'uses TLS, with a client certificate if the server requires one',
  async () => {
    const { ca, first } = makeCertificates(directory.path)
    await using server = await startServer({ tls: { ...first, ca: ca.cert, clientAuth: true } })
    const tls = `tls: { cert: ${first.cert}, key: ${first.key}, ca: ${ca.cert}, client_auth: true }\n`
    const { code, stdout } = await varve(['ping', '-f', configOf('tls', `server: { port: ${server.port} }\n${tls}`)])
    expect([code, stdout]).toEqual([0, expect.stringMatching(/^PONG/)])
  }
)

describe('readiness, if the configuration has an HTTP port', () => {
  let answer: readonly [status: number, body: string] = [200, 'ok\n']
  const http = createServer((request, response) => {
    const [status, body] = request.url === '/readyz' ? answer : [404, '']
    response.writeHead(status).end(body)
  })
  beforeAll(() => new Promise<void>((resolve) => http.listen(0, '127.0.0.1', resolve)))
  afterAll(() => new Promise((resolve) => http.close(resolve)))

  test('is checked', async () => {
    await using server = await startServer()
    const { port } = http.address() as AddressInfo
    const ping = () =>
      varve(['ping', '-f', configOf('ready', `server: { port: ${server.port} }\nhttp: { port: ${port} }\n`)])
    expect((await ping()).code).toBe(0)
    answer = [503, 'log: a write of the log failed: start the server again\n']
    expect(await ping()).toMatchObject({
      code: 1,
      stdout: '',
      stderr: 'The server is not ready.\nlog: a write of the log failed: start the server again\n'
    })
  })
})
