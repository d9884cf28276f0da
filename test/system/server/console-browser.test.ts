// Tests the console in Chromium. VARVE_SCREENSHOTS names a directory for pictures of each view.
import { join } from 'node:path'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { RequestArgument } from '../../../server/base/protocol/resp-requests.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { serveConsole } from '../../server/http/console/support/console.ts'
import { commandPath, hasCommand, skipUnless } from '../../support/skip.ts'
import { ClusterProcesses } from '../cluster/support/nodes.ts'

const password = 'hunter2'
const markup = '<b id="stored">bold</b>'
const patiently = { timeout: 90_000, interval: 50 }

describe.runIf(skipUnless('chromium', hasCommand('chromium'), 'needs the Debian package chromium'))(
  'the console',
  () => {
    let browser: Browser
    let cluster: ClusterProcesses
    let page: Page
    const errors: unknown[] = []
    const urls = (): string[] => cluster.nodes.map(({ said }) => /(http:\S+\/)readyz/.exec(said)?.[1] ?? '')
    const shows = (selector: string, text: string | RegExp) =>
      expect.poll(() => textOf(selector), patiently).toMatch(text)

    async function textOf(selector: string): Promise<string> {
      const [text] = await page.locator(selector).allTextContents()
      if (text !== undefined) return text
      throw new Error(`${page.url()} has no ${selector}. It shows ${JSON.stringify(await page.innerText('body'))}.`)
    }

    async function open(url: string, options: BrowserContextOptions = {}): Promise<void> {
      page = await browser.newPage(options)
      page.setDefaultTimeout(patiently.timeout)
      page.on('pageerror', (error) => errors.push(error))
      page.on('dialog', (dialog) => void dialog.accept())
      await page.goto(url)
      await page.waitForSelector('#main')
    }

    /** Reaches a control with the Tab key, types a text and presses Enter. */
    async function byKeyboard(selector: string, text = ''): Promise<void> {
      await page.waitForSelector(selector)
      for (let tabs = 0; (await page.locator(`${selector}:focus`).count()) === 0; tabs++) {
        if (tabs > 50) throw new Error(`Tab does not reach ${selector}.`)
        await page.keyboard.press('Tab')
      }
      await page.keyboard.type(text)
      await page.keyboard.press('Enter')
    }

    async function logIn(url: string): Promise<void> {
      await open(url)
      await byKeyboard('[name=password]', password)
      await page.waitForSelector('#logout')
    }

    async function expectToFit(name: string): Promise<void> {
      const backgrounds = new Set<unknown>()
      for (const width of [1280, 360]) {
        for (const colorScheme of ['light', 'dark'] as const) {
          await page.setViewportSize({ width, height: 800 })
          await page.emulateMedia({ colorScheme })
          expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width)
          backgrounds.add(await page.evaluate('getComputedStyle(document.body).backgroundColor'))
          const directory = process.env['VARVE_SCREENSHOTS']
          if (directory)
            await page.screenshot({ path: join(directory, `${name}-${width}-${colorScheme}.png`), fullPage: true })
        }
      }
      expect(backgrounds.size).toBe(2)
    }

    const leaderUrl = (): Promise<string> =>
      vi.waitUntil(async () => {
        const metrics = await Promise.all(
          urls().map((url) =>
            fetch(`${url}metrics`).then(
              (answer) => answer.text(),
              () => ''
            )
          )
        )
        return urls()[metrics.findIndex((text) => text.includes('varve_cluster_role{role="leader"} 1'))]
      }, patiently)

    beforeAll(async () => {
      const executablePath = commandPath('chromium') as string
      // Chromium resolves no names, so its own services reach no other host either.
      browser = await chromium.launch({
        executablePath,
        args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
      })
    })

    afterEach(async () => {
      for (const context of browser.contexts()) await context.close()
      expect(errors.splice(0)).toEqual([])
    })

    afterAll(() => browser.close())

    test('of a stand-alone server needs at most 100 KB, all from that server', async () => {
      await using local = await startServer()
      await using http = await serveConsole(local)
      const url = `http://127.0.0.1:${http.address.port}/`
      await open(url)
      await shows('#tile-mode', 'Stand-alone')
      await page.waitForSelector('#charts canvas')
      const loaded = await page.evaluate<[string, number][]>(
        'performance.getEntries().filter((e) => "transferSize" in e).map((e) => [e.name, e.transferSize])'
      )
      const sizes = new Map(loaded)
      expect([...sizes.keys()].filter((name) => !name.startsWith(url))).toEqual([])
      expect([...sizes.values()].reduce((sum, bytes) => sum + bytes)).toBeLessThan(100_000)
      await http.stop()
      await shows('#problem', 'The server does not answer.')
    })

    /** Logs in to a stand-alone server that has slow requests and these keys, and shows the route. */
    async function showKeys(route: string, ...commands: (readonly RequestArgument[])[]): Promise<Wire> {
      const local = await startServer()
      const http = await serveConsole(local)
      await local.server.view.users.seed('default', Buffer.from(password))
      local.server.view.slowLog.thresholdMicros = 0
      const wire = await Wire.connect({ host: '127.0.0.1', port: local.port, password })
      onTestFinished(() => Promise.all([wire.close(), http.stop()]).then(() => local[Symbol.asyncDispose]()))
      for (const command of commands) await wire.request(command)
      await logIn(`http://127.0.0.1:${http.address.port}/#${route}`)
      return wire
    }

    const press = async (...keys: string[]): Promise<void> => {
      for (const key of keys) await page.keyboard.press(key)
    }
    const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click()

    test('lists indexes, and runs their queries with a plan', { tags: 'long' }, async () => {
      const users = Array.from({ length: 25 }, (_, i) => [
        'SET',
        `user:${i}`,
        JSON.stringify({ born: 1900 + i, markup })
      ])
      const schema = 'FT.CREATE users ON JSON SCHEMA $.born AS born NUMERIC $.city AS city TAG'.split(' ')
      await showKeys('queries', ['VARVE.INDEX', 'CREATE', 'born', 'UNIQUE'], schema, ...users)
      await shows('#query-indexes', /born \(unique\)Ready.*born NUMERIC, city TAG/)
      await page.getByRole('link', { name: 'born' }).click()
      await shows('#query-plan', "the index 'born'")
      await page.click('#query-next')
      await shows('#query-entries', /^user:20.*bold<\/b>/)
      await expectToFit('indexes')
      await page.getByRole('link', { name: 'users' }).click()
      await shows('#query-note', 'Matching documents: 25')
      await page.fill('#query input', '@born:[1907 1907]')
      await click('Run')
      await shows('#query-note', 'Matching documents: 1')
      await page.click('#query-entries a')
      await shows('#detail h2', 'user:7')
    })

    test('shows stored markup, control and bidi characters as text in all views, until the user logs out', {
      tags: 'long'
    }, async () => {
      const hostile = `${markup}\u202e\x1b`
      const escaped = `${markup}\\xe2\\x80\\xae\\x1b`
      await showKeys('keys', ['HSET', `a:${hostile}`, hostile, hostile.repeat(20)])
      await shows('#keys .key', escaped)
      await byKeyboard('#keys .folder')
      await press('ArrowRight')
      await shows('#keys .key', escaped)
      await press('ArrowDown', 'Enter')
      await shows('#detail td', escaped)
      await page.waitForURL(/key=/)
      await page.reload()
      for (const selector of ['#detail h2', '#detail td', '#detail td + td']) await shows(selector, escaped)
      await expectToFit('keys')
      await page.setViewportSize({ width: 1280, height: 800 })
      await page.goBack()
      await shows('#detail', 'Choose a key')
      await page.click('#to-command')
      await byKeyboard('#line', 'KEYS *')
      await shows('#transcript', '1) "a:<b id=\\"stored\\">bold</b>\\xe2\\x80\\xae\\x1b"')
      await press('ArrowUp')
      expect(await page.inputValue('#line')).toBe('KEYS *')
      await page.click('#to-overview')
      await shows('#slow', markup)
      await expectToFit('stand-alone')
      expect(await page.locator('#stored').count()).toBe(0)
      await byKeyboard('#logout')
      await expect.poll(() => page.textContent('body'), patiently).not.toContain('bold')
    })

    test('edits without damage, refuses to overwrite a change, and asks before it deletes', async () => {
      const json = '{"id":12345678901234567890,"price":1.50}'
      const binary = Buffer.from('\xff\0\r\n', 'latin1')
      const wire = await showKeys('keys?key=json', ['SET', 'json', json, 'EX', 9999], ['HSET', 'h', binary, 'a\r\nb'])
      await shows('#detail pre', '{\n  "id": 12345678901234567890,\n  "price": 1.50\n}')
      await click('Edit')
      await press('Control+End', 'ArrowLeft')
      await page.keyboard.type(', "new": true')
      await press('Control+Enter')
      await shows('#detail pre', '"new": true')
      expect(String(await wire.call('GET', 'json'))).toBe(json.replace('}', ',"new":true}'))
      expect(await wire.call('TTL', 'json')).toBeGreaterThan(0)
      await click('Edit')
      await wire.call('SET', 'json', 'theirs')
      await click('Save')
      await shows('dialog .actions', 'has changed')
      await press('Escape')
      await click('Delete')
      await press('Enter')
      await page.click('#keys .key')
      await click('Edit the field')
      await page.focus('dialog textarea')
      await press('Control+End', 'c', 'Control+Enter')
      await shows('#detail td + td', 'a\\r\\nbc')
      expect(await wire.call('HGETALL', 'h')).toEqual([binary, Buffer.from('a\r\nbc')])
      await click('Delete')
      await click('Delete')
      await shows('#detail', 'Choose a key')
      expect([String(await wire.call('GET', 'json')), await wire.call('EXISTS', 'h')]).toEqual(['theirs', 0])
    })

    test('shows the expiry of a field, which an edit keeps or removes', { tags: 'long' }, async () => {
      const atMs = Date.now() + 90_001_234
      const timed = ['HSETEX', 'h', 'PXAT', atMs, 'FIELDS', 1, 'token', 'a']
      const wire = await showKeys('keys?key=h', ['HSET', 'h', 'name', 'Ada'], timed)
      const edit = async (value: string): Promise<unknown> => {
        await page.fill('dialog textarea', value)
        await click('Save')
        await shows('#detail table', value)
        return wire.call('HPEXPIRETIME', 'h', 'FIELDS', 1, 'token')
      }
      await shows('#detail table', 'Expires')
      await click('Edit the field')
      await expectToFit('field-expiry')
      expect(await edit('kept')).toEqual([atMs])
      await click('Edit the field')
      await page.fill('dialog .ttl input', '')
      expect(await edit('lasting')).toEqual([-1])
    })

    test('lets an administrator back up and compact by keyboard', { tags: 'long' }, async () => {
      await showKeys('overview', ['SET', 'a', 'b'])
      await byKeyboard('#backup')
      await byKeyboard('#compact')
      await shows('#backup-state', 'The newest backup is')
      await shows('#events', 'Full compaction completed')
    })

    // These tests need a leader that stays, so they belong to the long run, which has the machine to itself.
    describe('of a cluster', { tags: 'long' }, () => {
      beforeAll(async () => {
        cluster = await ClusterProcesses.start({ yaml: `http: { port: 0 }\nauth: { password: ${password} }\n` })
        await vi.waitUntil(() => urls().every(Boolean), patiently)
      })
      afterAll(() => cluster[Symbol.asyncDispose]())

      test('fits desktops and phones, in light and dark', async () => {
        await logIn(await leaderUrl())
        await expectToFit('cluster')
      })

      test('shows the members in a tab with an empty cache', async () => {
        await open(await leaderUrl())
        await shows('#members', 'leader')
      })

      test('transfers the leadership', async () => {
        await logIn(await leaderUrl())
        await byKeyboard('[aria-label^="Make leader"]')
        await shows('#message', /./)
        expect(await page.textContent('#message')).toMatch(/^Member \d is the leader/)
        await shows('#members', /\(this node\)follower/)
      })

      test('adds and removes members', async () => {
        await logIn(await leaderUrl())
        await byKeyboard('[name=member]', '4')
        await shows('#join', /JOIN_TOKEN=\S{20}/)
        await byKeyboard('[aria-label^=Remove]')
        await shows('#message', /./)
        expect(await page.textContent('#message')).toMatch(/^Member \d was removed/)
      })
    })
  }
)
