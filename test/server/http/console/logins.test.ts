// Tests how a visitor gets into the console, by the token of a URL or by a login, and how that ends.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { defaultConfig } from '../../../../server/base/config/config.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import type { SystemRecords } from '../../../../server/core/store/store.ts'
import { Tokens } from '../../../../server/http/console/tokens.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { run } from '../../cli/support/in-process.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { served } from '../../start/support.ts'
import { useCheapHashes } from '../../support/users.ts'
import { bytes, type Call, callerOf } from './support/calls.ts'
import { serveConsole } from './support/console.ts'

useCheapHashes()

const rulesOf = (text: string): Buffer[] => text.split(' ').map(bytes)
const until = (holds: () => boolean) => vi.waitUntil(holds, { interval: 1, timeout: 30_000 })
const withWrites = (consoleWrites: 'all' | 'none') => ({ http: { ...defaultConfig.http, port: 0, consoleWrites } })

/** The statuses of a read and of a command. */
const attempts = async (as: Call) => [(await as('list')).status, (await as('command', { line: 'PING' })).status]

describe('without users', () => {
  test.each(['/', `/${'0'.repeat(32)}/`])('a local request under %s gets no data, and learns how to', async (path) => {
    await using local = await startServer()
    await using http = await serveConsole(local)
    const call = callerOf({ address: http.address, path })
    const fields = { key: bytes('k'), type: 'string', edit: 'create', line: 'PING', action: 'compact' }
    for (const name of 'list value keys entry indexes query edit command usage shards action'.split(' '))
      expect([name, (await call(name, fields)).status]).toEqual([name, 403])
    const state = await call('state')
    expect(state.visitor).toMatchObject({ role: 'none', writeObstacle: expect.stringContaining('varve console-url') })
    expect([state.slow, state.keyCount]).toEqual([undefined, undefined])
    expect(JSON.stringify(state)).not.toContain(http.path.slice(1, -1))
  })

  test('the token admits a browser behind a proxy, but allows no action', async () => {
    await using local = await startServer()
    await using http = await serveConsole(local)
    const call = callerOf(http, { host: 'db.example', 'x-forwarded-for': '192.0.2.1' })
    expect([...(await attempts(call)), (await call('action', { action: 'compact' })).status]).toEqual([200, 200, 403])
    const { headers } = await fetch(http.url.slice(0, -1), { redirect: 'manual' })
    expect(new URL(headers.get('location') ?? '', `http://db.example/varve${http.path.slice(0, -1)}`).pathname).toBe(
      `/varve${http.path}`
    )
    expect((await fetch(http.url)).headers.get('referrer-policy')).toBe('strict-origin')
  })

  test('the token admits another machine only if the port for clients or http.console_writes does', async () => {
    await using local = await startServer()
    await using http = await serveConsole(local)
    await using allowing = await serveConsole(local, withWrites('all'))
    const disguise = (message: unknown): void =>
      void Object.defineProperty((message as { socket: Socket }).socket, 'remoteAddress', { value: '192.0.2.1' })
    subscribe('http.server.request.start', disguise)
    onTestFinished(() => void unsubscribe('http.server.request.start', disguise))
    expect(await attempts(callerOf(http))).toEqual([403, 403])
    expect(await attempts(callerOf(allowing))).toEqual([200, 200])
    vi.spyOn(local.server.view, 'host', 'get').mockReturnValue('0.0.0.0')
    expect(await attempts(callerOf(http))).toEqual([200, 403])
  })

  test('the first user ends the token and its connections', async () => {
    await using local = await startServer()
    await using http = await serveConsole(local)
    await callerOf(http)('command', { line: 'BLPOP jobs 0' })
    await local.server.view.users.seed('root', bytes('pw'))
    await until(() => local.server.activeConnections === 0)
    expect(await attempts(callerOf(http))).toEqual([403, 403])
    expect((await callerOf(http)('state')).visitor.ended).toBe('This server has users. Log in first.')
  })

  test('the program and the command line get the URL, also beside Redis over HTTP, but the log does not', async () => {
    const logged: string[] = []
    const note = (line: string): unknown => logged.push(line)
    const logger = { debug: note, info: note, warn: note, error: note }
    const config = { http: { port: 0 }, logging: { level: 'debug' as const } }
    const server = await served({ temporary: true, port: 0, rest: true, config, logger })
    const { pathname: path, origin } = new URL(server.consoleUrl)
    expect(await attempts(callerOf({ address: { host: '127.0.0.1', port: server.httpPort ?? 0 }, path }))).toEqual([
      200, 200
    ])
    expect(await (await fetch(server.consoleUrl)).text()).toContain('<title>varve</title>')
    const words = ['console-url', '--port', String(server.port)]
    expect(await run(words)).toMatchObject({ code: 0, stdout: `${server.consoleUrl}\n` })
    await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port ?? 0 })
    expect(`${logged} ${await wire.call('INFO', 'everything')}`).not.toContain(path.slice(1, -1))
    await wire.call('ACL', ...'SETUSER default on >secret ~* &* +@all'.split(' '))
    expect(server.consoleUrl).toBe(`${origin}/`)
    expect((await run(words)).stdout).toBe('')
  })

  test('the URL begins with http.public_url, and a server without a console says so', async () => {
    const proxied = await served({
      temporary: true,
      config: { http: { port: 0, public_url: 'https://db.example/v/' } }
    })
    expect(proxied.consoleUrl).toMatch(/^https:\/\/db\.example\/v\/[0-9a-f]{32}\/$/)
    const plain = await served({ temporary: true, port: 0 })
    expect(() => plain.consoleUrl).toThrow('has no console')
    expect((await run(['console-url', '--port', String(plain.port)])).stderr).toContain('--http-port')
  })
})

describe('a login', () => {
  async function loggedIn(changes = {}) {
    const local = await startServer({ password: 'pw' })
    const http = await serveConsole(local, changes)
    onTestFinished(() => http.stop().then(() => local[Symbol.asyncDispose]()))
    const { users } = local.server.view
    await users.change('ann', rulesOf('on >a allkeys allchannels +@all'))
    const { token } = await callerOf(http)('login', { user: 'ann', password: 'a' })
    return { local, users, ann: callerOf(http, { 'x-varve-token': token }) }
  }

  test.each([
    ['resetpass >b', 'resetpass >a', 'the password of its user was changed'],
    ['off', 'on', 'its user was turned off']
  ])('stays ended after "%s" and "%s", and says why', async (change, reversal, cause) => {
    const { users, ann } = await loggedIn()
    for (const rules of [change, reversal]) await users.change('ann', rulesOf(rules))
    expect(await ann('list')).toMatchObject({ status: 403, error: expect.stringContaining(cause) })
    expect((await ann('state')).visitor.ended).toContain(cause)
  })

  test('closes its blocked and idle connections when it ends, so no element is lost', async () => {
    const { local, users, ann } = await loggedIn()
    await ann('command', { line: 'PING' })
    await ann('command', { line: 'BLPOP jobs 0' })
    await until(() => local.server.blockedConnections === 1)
    await using root = await Wire.connect({ host: '127.0.0.1', port: local.port, user: 'root', password: 'pw' })
    await Promise.all([root.call('ACL', 'SETUSER', 'ann', 'resetpass', '>b'), root.call('RPUSH', 'jobs', 'one')])
    expect([await root.call('LLEN', 'jobs'), users.get('ann')?.revocations]).toEqual([1, 1])
    await until(() => local.server.activeConnections === 1)
  })

  test.each(['compact', 'backup', 'transfer', 'add', 'remove'])(
    'cannot %s with console_writes: none',
    async (action) => {
      const { ann } = await loggedIn(withWrites('none'))
      const answer = await ann('action', { action, member: '2' })
      expect(answer).toMatchObject({ status: 403, error: expect.stringContaining('http.console_writes') })
    }
  )
})

describe('the tokens of a member', () => {
  /** The member learns of the leader's changes only at `catchUp`, as from one batch or a snapshot. */
  async function lagging() {
    const stored = new Map<string, unknown>()
    let catchUp = (): void => {}
    const records: SystemRecords = {
      list: async () => [...stored],
      put: async (key, value) => void stored.set(key, JSON.parse(JSON.stringify(value))),
      del: async (key) => void stored.delete(key)
    }
    const leader = await Users.open({ records })
    const member = await Users.open({
      records: { ...records, listApplied: () => [...stored], onChange: (listener) => (catchUp = listener) }
    })
    const ended: string[] = []
    const tokens = new Tokens(member, (token) => ended.push(token))
    onTestFinished(() => tokens.close())
    const firstPath = tokens.urlToken?.path
    await leader.seed('root', bytes('pw'))
    await leader.change('ann', rulesOf('on >a allkeys +@read'))
    catchUp()
    return { stored, leader, tokens, ended, firstPath, catchUp }
  }

  test.each([
    ['resetpass >b', 'resetpass >a', true],
    ['off', 'on', true],
    ['+@write', 'allchannels', false]
  ])('that applies "%s" and "%s" together end: %s', async (change, next, ends) => {
    const { leader, tokens, catchUp } = await lagging()
    const token = await tokens.logIn('ann', 'a', '')
    for (const rules of [change, next]) await leader.change('ann', rulesOf(rules))
    catchUp()
    expect(tokens.identityOf(token) === undefined).toBe(ends)
  })

  test('outlast a leader of 0.8.0, which stores a user without the count of revocations', async () => {
    const { stored, leader, tokens, catchUp } = await lagging()
    for (const rules of ['off', 'on']) await leader.change('ann', rulesOf(rules))
    catchUp()
    const token = await tokens.logIn('ann', 'a', '')
    const counted = stored.get('user:ann') as object
    stored.set('user:ann', { ...counted, revocations: undefined })
    catchUp()
    expect(tokens.endOf(token)).toBeUndefined()
    // The count begins anew, so this is the next revocation.
    stored.set('user:ann', counted)
    catchUp()
    expect(tokens.endOf(token)).toContain('for a while')
  })

  test('that loses all users have a new token for the URL', async () => {
    const { stored, tokens, ended, firstPath, catchUp } = await lagging()
    const token = await tokens.logIn('ann', 'a', '')
    stored.clear()
    catchUp()
    expect(ended).toEqual([firstPath, token])
    expect(tokens.urlToken?.isIn(firstPath)).toBe(false)
  })

  test('end after 8 hours without a further call', async () => {
    const { tokens, ended } = await lagging()
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    const token = await tokens.logIn('ann', 'a', '')
    vi.advanceTimersByTime(8 * 3_600_000)
    expect([ended.at(-1), tokens.endOf(token)]).toEqual([token, expect.stringContaining('8 hours')])
    expect(tokens.endOf('of an earlier process')).toContain('restarted')
  })
})
