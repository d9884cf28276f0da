// Tests the calls of the console: what each visitor may see and do.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { connect } from 'node:net'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { defaultConfig } from '../../../../server/base/config/config.ts'
import { ok } from '../../../../server/base/protocol/reply.ts'
import { Caller } from '../../../../server/core/commands/base/caller.ts'
import { resolve } from '../../../../server/core/commands/base/resolved.ts'
import { get } from '../../../../server/core/commands/strings/get.ts'
import type { AdminServer } from '../../../../server/http/admin-server.ts'
import { excerpt } from '../../../../server/http/console/keys.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { useCheapHashes } from '../../support/users.ts'
import { serveConsole } from './support/console.ts'

useCheapHashes()

let local: LocalServer
let port: AdminServer
const root = { user: 'root', password: 'hunter2' }

async function call(
  name: string,
  fields: unknown = {},
  headers: Record<string, string> = {},
  options: https.RequestOptions = {}
) {
  const target = { ...port.address, method: 'POST', path: `/console/${name}`, agent: false, ...options }
  const request = (options.ca ? https : http).request({
    ...target,
    headers: { 'content-type': 'application/json', ...headers }
  })
  const [response] = (await once(request.end(JSON.stringify(fields)), 'response')) as [http.IncomingMessage]
  return { status: response.statusCode, ...JSON.parse(Buffer.concat(await response.toArray()).toString()) }
}

const logIn = async (login: object) => ({ 'x-varve-token': (await call('login', login)).token as string })
const change = (name: string, rules: string) =>
  local.server.view.users.change(
    name,
    rules.split(' ').map((rule) => Buffer.from(rule))
  )
const textsOf = ({ keys }: { keys: { text: string }[] }): string[] => keys.map(({ text }) => text)
const names = Array.from({ length: 60 }, (_, i) => `app:${10 + i}`)

beforeAll(async () => {
  local = await startServer({ password: root.password })
  port = await serveConsole(local)
  const put = (key: string, database = 0) =>
    ({ type: 'put', key: Buffer.from(key), value: Buffer.from(key), database }) as const
  await local.store.write([...names.map((name) => put(name)), put('private'), put('other', 3)])
  const { view } = local.server
  const request = { name: 'GET', args: [Buffer.from('private')], command: resolve(get), reply: undefined }
  view.slowLog.answered([request], [ok], Caller.detached(view, view.users.guest), 1e6)
})

afterAll(async () => {
  await port.stop()
  await local[Symbol.asyncDispose]()
})

test('a visitor without a login gets figures, but no data and no actions', async () => {
  const state = await call('state')
  expect(state.tree.health).toBe('ok')
  expect(JSON.stringify(state)).not.toMatch(/private|served-backups/)
  for (const name of ['keys', 'entry', 'action']) expect((await call(name, { action: 'backup' })).status).toBe(403)
})

test('keys come in pages, by prefix and database', async () => {
  const token = await logIn(root)
  const first = await call('keys', { prefix: 'app:' }, token)
  const second = await call('keys', { prefix: 'app:', after: first.keys.at(-1).id }, token)
  expect([first.isFull, second.isFull, [...textsOf(first), ...textsOf(second)]]).toEqual([true, false, names])
  expect(textsOf(await call('keys', { database: '3' }, token))).toEqual(['other'])
})

test('a reader keeps to its role and grants', async () => {
  await change('ann', 'on >a ~app:10 +@read')
  const token = await logIn({ user: 'ann', password: 'a' })
  expect(textsOf(await call('keys', {}, token))).toEqual(['app:10'])
  expect((await call('entry', { id: btoa('private') }, token)).status).toBe(403)
  expect((await call('action', { action: 'compact' }, token)).status).toBe(403)
  expect((await call('state', {}, token)).slow).toBeUndefined()
})

test.each(['off', 'resetpass >b', '-@all +@read', 'logout'])('a token allows no action after "%s"', async (rules) => {
  await change('bob', 'reset on >a allkeys allchannels +@all')
  const token = await logIn({ user: 'bob', password: 'a' })
  expect(await call('action', { action: 'transfer', member: '2' }, token)).toMatchObject({
    status: 409,
    error: expect.stringContaining('cluster')
  })
  await (rules === 'logout' ? call('logout', {}, token) : change('bob', rules))
  expect((await call('action', { action: 'transfer', member: '2' }, token)).status).toBe(403)
})

test.each([
  [{ origin: 'http://other.example' }, 403],
  [{ host: 'varve.example' }, 403],
  [{ 'x-forwarded-for': '192.0.2.1' }, 403],
  [{ 'x-forwarded-proto': 'https' }, 403],
  [{ 'content-type': 'text/plain' }, 415]
])('logins and actions with the header %j are refused', async (headers, status) => {
  expect((await call('login', root, headers)).status).toBe(status)
  expect((await call('action', { action: 'backup' }, { ...(await logIn(root)), ...headers })).status).toBe(status)
})

test.each([
  ['1.0', 403],
  ['1.1', 200]
])('a login with HTTP/%s gets %i, because only proxies use 1.0', async (version, status) => {
  const body = JSON.stringify(root)
  const headers = `Host: localhost\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`
  const socket = connect(port.address)
  socket.write(`POST /console/login HTTP/${version}\r\n${headers}\r\n\r\n${body}`)
  expect((await socket.toArray()).join('')).toContain(`HTTP/1.1 ${status}`)
})

test.each([[null], [{ prefix: 1 }], [{ database: '16' }]])('the body %j is refused', async (fields) => {
  expect((await call('keys', fields, await logIn(root))).status).toBe(400)
})

test('http.console turns the console off', async () => {
  await using own = await serveConsole(local, { http: { ...defaultConfig.http, port: 0, console: false } })
  expect((await fetch(`http://127.0.0.1:${own.address.port}/`)).status).toBe(404)
})

describe.runIf(
  skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl')
)('with TLS', () => {
  test('one port takes logins by HTTPS and probes by HTTP', async () => {
    const { ca, first, client } = makeCertificates(local.directory)
    await using own = await serveConsole(local, {
      tls: { ...first, ca: ca.cert, clientAuth: true, mode: 'require' as const }
    })
    const tls = {
      ...own.address,
      servername: 'localhost',
      ca: readFileSync(ca.cert),
      cert: readFileSync(client.cert),
      key: readFileSync(client.key)
    }
    const { token } = await call('login', root, { host: 'varve.example' }, tls)
    const remote = { host: 'varve.example', 'x-varve-token': token }
    expect((await call('list', {}, remote, tls)).status).toBe(200)
    expect((await call('command', { line: 'PING' }, remote, tls)).error).toContain('http.console_writes')
    expect((await call('command', { line: 'PING' }, { 'x-varve-token': token }, own.address)).status).toBe(403)
    await using allowing = await serveConsole(local, {
      tls: { ...first, ca: ca.cert, clientAuth: true, mode: 'require' as const },
      http: { ...defaultConfig.http, port: 0, consoleWrites: 'all' }
    })
    const other = { ...tls, ...allowing.address }
    const login = { ...remote, 'x-varve-token': (await call('login', root, remote, other)).token }
    expect((await call('command', { line: 'PING' }, login, other)).status).toBe(200)
    await expect(
      call('command', { line: 'PING' }, login, { ...other, cert: undefined, key: undefined })
    ).rejects.toThrow()
    expect((await call('login', root, {}, own.address)).status).toBe(403)
    for (let i = 0; i < 3; i++)
      expect(await (await fetch(`http://127.0.0.1:${own.address.port}/livez`)).text()).toBe('ok\n')
  })
})

test.each([
  [Buffer.from('abc€'), 'abc…'],
  [Buffer.from('ä\0'), 'ä\\x00'],
  [Buffer.from([0x61, 0xff]), 'a\\xff']
])('an excerpt is readable text (%#)', (bytes, text) => {
  expect(excerpt(bytes, 5)).toBe(text)
})

test('the console follows the rules for commands and the grants to read', async () => {
  const { users, commands } = local.server.view
  const rules = 'on >web %R~app:1* %W~* +@all -@dangerous'.split(' ').map((rule) => Buffer.from(rule))
  expect(await users.change('web', rules, { commands })).toBeUndefined()
  const token = await logIn({ user: 'web', password: 'web' })
  const entry = (key: string) => call('entry', { id: Buffer.from(key).toString('base64') }, token)
  expect(textsOf(await call('keys', {}, token))).toEqual(names.slice(0, 10))
  expect([(await entry('app:10')).status, (await entry('app:20')).status]).toEqual([200, 403])
  expect((await call('action', { action: 'compact' }, token)).status).toBe(403)
  expect(await call('state', {}, token)).not.toHaveProperty('slow')
  await users.change('web', [Buffer.from('-get')], { commands })
  expect((await entry('app:10')).status).toBe(403)
  await logIn({ user: 'web', password: 'wrong' })
  expect(users.denials.newest(1)).toMatchObject([{ reason: 'auth', user: 'web' }])
})

test('a collection is listed with its type and size, and shows no bytes', async () => {
  await local.store.database.sortedSet(Buffer.from('scores')).add('ada', 1)
  const [token, id] = [await logIn(root), Buffer.from('scores').toString('base64')]
  const summary = { type: 'sorted set', size: 1 }
  expect((await call('keys', { prefix: 'sco' }, token)).keys).toEqual([{ id, text: 'scores', ...summary }])
  expect(await call('entry', { id }, token)).toEqual({ status: 200, ...summary })
  await local.store.database.stream(Buffer.from('scores2')).group('g').create()
  expect((await call('keys', { prefix: 'scores2' }, token)).keys).toMatchObject([{ type: 'stream', size: 0 }])
})
