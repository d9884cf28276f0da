// Tests in Chromium how a browser gets into the console, how a login ends, and what the overview says of a failure.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { defaultConfig, type ServerConfig } from '../../../server/base/config/config.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { callerOf } from '../../server/http/console/support/calls.ts'
import { serveConsole } from '../../server/http/console/support/console.ts'
import { commandPath, hasCommand, skipUnless } from '../../support/skip.ts'
import { type Member, startCluster } from '../operations/support/operated.ts'

const patiently = { timeout: 90_000, interval: 50 }
const administrator = 'on >secret allkeys allchannels +@all'.split(' ')

let browser: Browser
let page: Page
const errors: unknown[] = []

const shows = (selector: string, text: string | RegExp) =>
  expect.poll(() => page.innerText(selector), patiently).toMatch(text)

async function visit(url: string): Promise<void> {
  page = await browser.newPage()
  page.setDefaultTimeout(patiently.timeout)
  page.on('pageerror', (error) => errors.push(error))
  await page.goto(url)
}

async function logIn(user: string): Promise<void> {
  await page.fill('[name=user]', user)
  await page.fill('[name=password]', 'secret')
  await page.keyboard.press('Enter')
  await page.waitForSelector('#logout')
}

async function enter(line: string): Promise<void> {
  await page.fill('#line', line)
  await page.keyboard.press('Enter')
}

/** Shows the route to the administrator `ann` of a stand-alone server. `wire` belongs to another one. */
async function loggedIn(route: string, changes: Partial<ServerConfig> = {}) {
  const local = await startServer({ password: 'secret' })
  const http = await serveConsole(local, changes)
  const wire = await Wire.connect({ host: '127.0.0.1', port: local.port, user: 'root', password: 'secret' })
  onTestFinished(() => Promise.all([wire.close(), http.stop()]).then(() => local[Symbol.asyncDispose]()))
  await wire.call('ACL', 'SETUSER', 'ann', ...administrator)
  await visit(`${http.url}#${route}`)
  await logIn('ann')
  return { local, http, wire }
}

describe.runIf(skipUnless('chromium', hasCommand('chromium'), 'needs the Debian package chromium'))(
  'the console',
  () => {
    beforeAll(async () => {
      const args = ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
      browser = await chromium.launch({ executablePath: commandPath('chromium') as string, args })
    })

    afterEach(async () => {
      for (const context of browser.contexts()) await context.close()
      expect(errors.splice(0)).toEqual([])
    })

    afterAll(() => browser.close())

    test('without users needs its token behind a proxy with a path, and asks for the new one after a restart', async () => {
      await using local = await startServer()
      await using first = await serveConsole(local)
      await using second = await serveConsole(local)
      let upstream = first.address
      const referrers = new Set<string | undefined>()
      const proxy = createServer((from, to) => {
        const { method, headers, url = '' } = from
        referrers.add(headers.referer)
        const sent = request({ ...upstream, method, headers, path: url.replace(/^\/varve/, '') })
        sent.on('response', (reply) => reply.pipe(to.writeHead(reply.statusCode ?? 0, reply.headers)))
        from.pipe(sent.on('error', () => to.destroy()))
      }).listen(0, '127.0.0.1')
      onTestFinished(() => proxy.close().closeAllConnections())
      await once(proxy, 'listening')
      const base = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/varve`
      await visit(`${base}/#keys`)
      await shows('#keys-obstacle', 'varve console-url')
      await page.goto(`${base}${first.path.slice(0, -1)}#command`)
      await enter('ECHO admitted')
      await shows('#transcript', '"admitted"')
      upstream = second.address
      await shows('#ended', /changes at each start.*varve console-url/)
      expect([...referrers].join()).not.toContain(first.path)
    })

    test.each([
      ['resetpass >other', 'resetpass >secret', 'the password of its user was changed'],
      ['off', 'on', 'its user was turned off']
    ])('stays logged out after "%s" and "%s", and says why', async (change, reversal, cause) => {
      const { wire } = await loggedIn('overview')
      await Promise.all([change, reversal].map((rules) => wire.call('ACL', 'SETUSER', 'ann', ...rules.split(' '))))
      await shows('#ended', cause)
      await page.reload()
      await shows('#ended', cause)
      await logIn('ann')
      await shows('#ended', /^$/)
    })

    test('takes no element after its login has ended', async () => {
      const { local, wire } = await loggedIn('command')
      await enter('BLPOP jobs 0')
      await vi.waitUntil(() => local.server.blockedConnections === 1, patiently)
      await Promise.all([wire.call('ACL', 'SETUSER', 'ann', 'resetpass', '>other'), wire.call('RPUSH', 'jobs', 'one')])
      await shows('#ended', 'password')
      expect([await wire.call('LLEN', 'jobs'), local.server.activeConnections]).toEqual([1, 1])
    })

    test('offers no action with http.console_writes: none', async () => {
      const { http } = await loggedIn('overview', { http: { ...defaultConfig.http, port: 0, consoleWrites: 'none' } })
      await shows('#hint', 'turned off by http.console_writes')
      expect(await page.locator('#view-overview button:visible').allInnerTexts()).toEqual([])
      const call = callerOf(http, { 'x-varve-token': await page.evaluate('sessionStorage.token') })
      expect(await call('action', { action: 'remove', member: '2' })).toMatchObject({ status: 403 })
    })

    test('does not call a server healthy while it refuses writes', async () => {
      const { local, wire } = await loggedIn('overview')
      await wire.call('SET', 'key', 'value')
      await wire.call('CONFIG', 'SET', 'maxmemory', '1')
      await shows('#tile-health', /Writes refused\s+The data exceeds maxmemory/)
      await wire.call('CONFIG', 'SET', 'maxmemory', '0')
      await shows('#tile-health', 'Healthy')
      const health = vi.spyOn(local.store.database, 'health', 'get').mockReturnValue('stopped')
      await shows('#tile-health', /(Writes refused|Not ready)\s+The disk is full/)
      health.mockReturnValue('poisoned')
      await shows('#tile-health', /(Writes refused|Not ready)\s+A write of the log failed/)
      health.mockRestore()
    })

    test('counts a leader whose followers are dead as online, as does "cluster status"', async () => {
      const { cluster, members } = await startCluster()
      const leader = (await cluster.leader()) as Member
      await visit(`http://127.0.0.1:${leader.httpPort}/`)
      await shows('#tile-leader', '3 of 3')
      for (const member of members) if (member !== leader) await cluster.kill(member)
      // A leader that steps down closes the connections of Sentinel's clients.
      const sentinel = async (): Promise<string> => {
        await using wire = await Wire.connect({ host: '127.0.0.1', port: leader.port })
        return String(await wire.call('SENTINEL', 'MASTER', 'varve'))
      }
      await expect.poll(sentinel, patiently).toContain('s_down')
      await page.reload()
      await shows('#tile-health', /Not ready\s+/)
      expect(await page.innerText('#tile-leader')).toMatch(/None\s+1 of 3 members online/)
      const { stdout } = await run(['cluster', 'status', '--json', '--port', String(leader.port)])
      expect(JSON.parse(stdout).members.filter(({ online }: { online: boolean }) => online)).toHaveLength(1)
    })

    test('stops naming a new leader when that is killed', { tags: 'long' }, async () => {
      const { cluster, members } = await startCluster()
      const leader = (await cluster.leader()) as Member
      const chosen = members.find((member) => member !== leader) as Member
      await using wire = await Wire.connect({ host: '127.0.0.1', port: leader.port })
      await wire.call('ACL', 'SETUSER', 'ann', ...administrator)
      await visit(`http://127.0.0.1:${leader.httpPort}/`)
      await logIn('ann')
      await page.click(`[aria-label="Make leader: member ${chosen.id}"]`)
      await shows('#tile-leader', `Member ${chosen.id}`)
      await shows('#message', `Member ${chosen.id} is the leader.`)
      await cluster.kill(chosen)
      await shows('#message', /^$/)
    })
  }
)
