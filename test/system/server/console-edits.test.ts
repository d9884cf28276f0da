// Tests in Chromium that the console changes only what its user means, and only once.
import { type Browser, chromium, type Page, type Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import type { RequestArgument } from '../../../server/base/protocol/resp-requests.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { type LocalServer, startServer } from '../../server/cli/support/local-server.ts'
import { serveConsole } from '../../server/http/console/support/console.ts'
import { consoleOf } from '../../server/http/console/support/directory.ts'
import { useCheapHashes } from '../../server/support/users.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { commandPath, hasCommand, skipUnless } from '../../support/skip.ts'

useCheapHashes()

const password = 'hunter2'
const patiently = { timeout: 90_000, interval: 50 }

let browser: Browser
let page: Page
let local: LocalServer
let wire: Wire
const errors: unknown[] = []

const shows = (selector: string, text: string | RegExp) =>
  expect.poll(() => page.textContent(selector), patiently).toMatch(text)
const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click()
const ask = async (line: string): Promise<string> => String(await wire.request(line.split(' ')))

async function visit(url: string): Promise<void> {
  page = await browser.newPage({ timezoneId: 'UTC', permissions: ['clipboard-read', 'clipboard-write'] })
  page.setDefaultTimeout(patiently.timeout)
  page.on('pageerror', (error) => errors.push(error))
  await page.goto(url)
}

/** Logs in to a new server that has run these commands, and shows the route. */
async function show(route: string, ...commands: (readonly RequestArgument[])[]): Promise<void> {
  local = await startServer()
  const http = await serveConsole(local)
  await local.server.view.users.seed('default', Buffer.from(password))
  wire = await Wire.connect({ host: '127.0.0.1', port: local.port, password })
  onTestFinished(() => Promise.all([wire.close(), http.stop()]).then(() => local[Symbol.asyncDispose]()))
  for (const command of commands) await wire.request(command)
  await visit(`http://127.0.0.1:${http.address.port}/#${route}`)
  await page.fill('[name=password]', password)
  await click('Log in')
  await page.waitForSelector('#logout')
}

async function save(): Promise<void> {
  await click('Save')
  await page.waitForSelector('dialog', { state: 'detached' })
}

async function paste(text: string): Promise<void> {
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`)
  await page.focus('#line')
  await page.keyboard.press('ControlOrMeta+V')
  await page.keyboard.press('Enter')
}

const needsChromium = 'needs the Debian package chromium'

describe.runIf(skipUnless('chromium', hasCommand('chromium'), needsChromium))('the console', () => {
  beforeAll(async () => {
    const args = ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
    browser = await chromium.launch({ executablePath: commandPath('chromium') as string, args })
  })

  afterEach(async () => {
    for (const context of browser.contexts()) await context.close()
    expect(errors.splice(0)).toEqual([])
  })

  afterAll(() => browser.close())

  test.each([
    { of: 'key', button: 'Expiry', set: 'PEXPIREAT h %', get: 'PEXPIRETIME h' },
    { of: 'field', button: 'Edit the field', set: 'HPEXPIREAT h % FIELDS 1 f', get: 'HPEXPIRETIME h FIELDS 1 f' }
  ])('changes the expiry of a $of only as its user has typed and seen it', async ({ button, set, get }) => {
    const atMs = Date.now() + 904_623_000
    const setting = (ms: number): string => set.replace('%', String(ms))
    await show('keys?key=h', ['HSET', 'h', 'f', 'v'], setting(atMs).split(' '))
    const exactly = (ms: number): string => new Date(ms).toISOString().replace('T', ' ').slice(0, 19)
    await click(button)
    await save()
    expect(await ask(get)).toBe(String(atMs))
    await click(button)
    await shows('dialog', exactly(atMs))
    await page.locator('dialog .ttl input').clear()
    await page.keyboard.type('soon')
    await click('Save')
    await shows('dialog .actions', 'must be a number')
    const theirs = atMs + 5_000
    await ask(setting(theirs))
    for (const typed of ['60', '']) {
      await page.fill('dialog .ttl input', typed)
      await click('Save')
      await shows('dialog .actions', 'has changed')
      expect(await ask(get)).toBe(String(theirs))
    }
    await page.waitForSelector(`#detail [title^="${exactly(theirs)}"]`)
    await click('Cancel')
    await click(button)
    await page.fill('dialog .ttl input', '1.5')
    await page.selectOption('dialog .ttl select', 'days')
    await save()
    expect(Math.round((Number(await ask(get)) - Date.now()) / 3_600_000)).toBe(36)
  })

  test('refuses quotes that redis-cli refuses', async () => {
    await show('command')
    await paste('set k {"a":"b c"}')
    await shows('#transcript', /Not sent: .*single quotes/)
    expect(await ask('EXISTS k')).toBe('0')
    await paste(`set k '{"a":"b c"}'`)
    await expect.poll(() => ask('GET k'), patiently).toBe('{"a":"b c"}')
  })

  test('runs pasted lines one by one, up to one that is not sent or not confirmed', async () => {
    await show('command')
    await paste('rpush l a\r\n\r\nrpush l b\r\n')
    await shows('#transcript', /\(integer\) 1.*\(integer\) 2/)
    expect(await ask('LRANGE l 0 -1')).toBe('a,b')
    await paste('rpush l c\nflushall\nrpush l d')
    await click('Cancel')
    expect([await ask('LRANGE l 0 -1'), await page.inputValue('#line')]).toEqual(['a,b,c', 'flushall\nrpush l d'])
    await click('Run')
    await page.click('dialog [type=submit]')
    await expect.poll(() => ask('LRANGE l 0 -1'), patiently).toBe('d')
    await shows('#transcript', /rpush l d\(integer\) 1$/)
    await paste('multi\nrpush l "e\nexec')
    await shows('#transcript', 'The further lines were not sent')
    expect([await page.textContent('#prompt'), await page.inputValue('#line')]).toEqual(['db0(TX)>', 'exec'])
  })

  test.each<[string, (route: Route) => Promise<void>]>([
    ['no reply', (route) => route.abort()],
    ['the message of a proxy', (route) => route.fulfill({ status: 503, json: { message: 'Unavailable' } })],
    ['the error of a proxy', (route) => route.fulfill({ status: 504, json: { error: 'Gateway Timeout' } })]
  ])('says that an edit with %s may have been saved, and does not repeat it', async (_, lose) => {
    await show('keys?key=l', ['RPUSH', 'l', 'a'])
    await page.route('**/console/edit', (route) => route.fetch().then(() => lose(route)), { times: 1 })
    await click('Add value')
    await page.fill('dialog textarea', 'b')
    await click('Add')
    await shows('dialog .actions', 'may have been saved')
    await shows('#detail .facts', '2 values')
    await page.click('dialog [type=submit]')
    await page.waitForSelector('dialog', { state: 'detached' })
    expect(await ask('LRANGE l 0 -1')).toBe('a,b')
  })

  test('runs a command once although the browser sends it again', async () => {
    await show('command')
    await page.route('**/console/command', (route) => route.fetch().then(() => route.continue()), { times: 1 })
    await paste('incr n')
    await shows('#transcript', '(integer)')
    expect(await ask('GET n')).toBe('1')
  })

  test('shows the new state of the open key after a click on its row or a reload of the keys', async () => {
    await show('keys?key=k', ['HSET', 'k', 'f', 'first'])
    await page.fill('#detail [type=search]', 'half typed')
    await ask('HSET k f second')
    await page.click('#keys .key')
    await shows('#detail table', 'second')
    await ask('HSET k f third')
    await click('Reload the keys')
    await shows('#detail table', 'third')
    expect(await page.inputValue('#detail [type=search]')).toBe('half typed')
    await ask('PEXPIREAT k 1')
    await page.click('#keys .key')
    await shows('#detail', 'has expired')
    await shows('#keys .key', 'gone')
  })

  test('checks JSON that has spaces, and keeps them', async () => {
    const json = '{\r\n  "a": [1, 2]\r\n}'
    await show('keys?key=j', ['SET', 'j', json], ['SET', 'k', '{"a": 1}'])
    await click('Edit')
    await save()
    expect(await ask('GET j')).toBe(json)
    await page.click('#keys [title=k]')
    await shows('#detail pre', '"a": 1')
    await click('Edit')
    await page.fill('dialog textarea', '{"a": 2,}')
    await click('Save')
    await shows('dialog .actions', 'JSON')
    await page.fill('dialog textarea', '{"a": 2}')
    await save()
    expect(await ask('GET k')).toBe('{"a": 2}')
  })

  test('makes one backup for a double click, and shows that it works', async () => {
    await show('overview', ['SET', 'a', 'b'])
    const reply = Promise.withResolvers<void>()
    let calls = 0
    await page.route('**/console/action', async (route) => {
      calls++
      await reply.promise
      await route.continue()
    })
    await page.dblclick('#backup')
    await page.keyboard.press('Enter')
    await shows('#backup', 'Backing up')
    reply.resolve()
    await shows('#backup-state', 'The newest backup is')
    await shows('#backup', 'Back up')
    expect(calls).toBe(1)
  })

  test('of a directory shows a counter in msgpack as a number, or as text on request', async () => {
    using work = temporaryDirectory()
    await using db = await open(work.path, { valueEncoding: 'msgpack' })
    await db.increment('n', 42)
    await visit(`${(await consoleOf(db.path)).url}#keys?key=n`)
    await shows('#detail pre', /^42$/)
    await click('Text')
    await shows('#detail pre', /^\*$/)
  })
})
