// Tests the overview of a server and the views of a directory in Chromium.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { consoleOf } from '../../server/http/console/support/directory.ts'
import { archiveVariables } from '../../server/support/archive.ts'
import { errorReply, startMockS3 } from '../../support/buckets/mock-s3.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { commandPath, hasCommand, skipUnless } from '../../support/skip.ts'
import { startServerProcess } from '../../support/varve.ts'
import { type Member, prepareSlowSnapshots, returnEmpty, startCluster } from '../operations/support/operated.ts'

const patiently = { timeout: 90_000, interval: 50 }

const consoleUrlIn = (banner: string): string => /^ {2}open +(\S+)/m.exec(banner)?.[1] ?? ''

describe.runIf(skipUnless('chromium', hasCommand('chromium'), 'needs the Debian package chromium'))(
  'the console',
  () => {
    let browser: Browser
    let page: Page
    const errors: unknown[] = []
    const shows = (selector: string, text: string | RegExp) =>
      expect.poll(() => page.innerText(selector), patiently).toMatch(text)

    async function visit(url: string): Promise<void> {
      page = await browser.newPage({ viewport: { width: 360, height: 800 } })
      page.setDefaultTimeout(patiently.timeout)
      page.on('pageerror', (error) => errors.push(error))
      page.on('console', (message) => /Content Security|Trusted/.test(message.text()) && errors.push(message.text()))
      await page.goto(url)
    }

    beforeAll(async () => {
      const args = ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
      browser = await chromium.launch({ executablePath: commandPath('chromium') as string, args })
    })

    afterEach(async () => {
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(360)
      await page.close()
      expect(errors.splice(0)).toEqual([])
    })

    afterAll(() => browser.close())

    test('tells of an open import until it has ended', async () => {
      using work = temporaryDirectory()
      await using server = await startServerProcess(['--port', '0', '--http-port', '0', '--data-dir', work.path])
      await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
      await wire.call('VARVE.IMPORT', 'CLAIM', 'stopped', '')
      await visit(consoleUrlIn(server.output))
      await shows('#tile-health', 'Import open')
      await shows('#open-import', '--detach')
      await wire.call('VARVE.IMPORT', 'END', 'stopped')
      await shows('#tile-health', 'Healthy')
      await shows('#open-import', /^$/)
    })

    test('draws the history of a server, and does not call it healthy while it hangs or is gone', async () => {
      using work = temporaryDirectory()
      await using server = await startServerProcess(['--port', '0', '--http-port', '0', '--data-dir', work.path])
      await visit(consoleUrlIn(server.output))
      await shows('#tile-health', 'Healthy')
      await shows('#charts', /Resident\s*[\d.]+ MiB/)
      expect(await page.locator('#charts canvas').count()).toBe(8)
      expect(await page.locator('#levels td:first-child').allInnerTexts()).toEqual(['Memory'])
      server.signal('SIGSTOP')
      await shows('#tile-health', /Unavailable\s+The figures are from \d/)
      server.signal('SIGCONT')
      await shows('#tile-health', 'Healthy')
      expect(await page.locator('.old').count()).toBe(0)
      await server.end('SIGKILL')
      await shows('#tile-health', 'Unavailable')
    })

    test('does not call a server healthy while its uploads fail', async () => {
      using work = temporaryDirectory()
      await using s3 = await startMockS3()
      s3.fault = errorReply(403, 'AccessDenied')
      const env = { ...archiveVariables(s3), VARVE_ARCHIVE_RESTORE_IF_MISSING: 'false' }
      await using server = await startServerProcess(['--port', '0', '--http-port', '0', '--data-dir', work.path], env)
      await visit(consoleUrlIn(server.output))
      await shows('#tile-health', 'Not archived')
      await shows('#archive-state', /Uploads to the archive fail.*AccessDenied/)
      s3.fault = undefined
      await shows('#archive-state', 'The archive has all writes.')
      await shows('#tile-health', 'Healthy')
    })

    test('does not call a server healthy after a read has found damage, although it stays ready', async () => {
      using work = temporaryDirectory()
      const db = await open(work.path, { compression: 'none' })
      const keys = Array.from({ length: 100 }, (_, i) => `key${i}`)
      for (const key of keys) await db.put(key, 'v'.repeat(1_000))
      await db.flush()
      await db.close()
      const table = join(work.path, readdirSync(work.path).find((name) => name.endsWith('.sst')) ?? '')
      writeFileSync(table, readFileSync(table).fill(0, 50_000, 50_010))
      await using server = await startServerProcess(['--port', '0', '--http-port', '0', '--data-dir', work.path])
      const url = /(http:\S+\/)readyz/.exec(server.output)?.[1] ?? ''
      await visit(url)
      await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
      await expect(wire.call('MGET', ...keys)).rejects.toThrow('.sst')
      await shows('#tile-health', /Damaged\s+Some reads fail/)
      const status = await run(['status', '--port', String(server.port)])
      expect([status.code, status.stdout]).toEqual([0, expect.stringContaining('Health: damaged')])
      const ready = await fetch(`${url}readyz`)
      expect([ready.status, await ready.text()]).toEqual([200, expect.stringMatching(/^warning: tables: a table is/)])
      expect(await (await fetch(`${url}metrics`)).text()).toContain('varve_table_damaged 1')
    })

    test('of a follower says that a dead member puts the cluster at risk', async () => {
      const { cluster, members } = await startCluster()
      const leader = await cluster.leader()
      const [asked, dead] = members.filter((member) => member !== leader) as [Member, Member]
      const url = `http://127.0.0.1:${asked.httpPort}/`
      await visit(url)
      await shows('#tile-health', 'Healthy')
      await cluster.kill(dead)
      await shows('#tile-health', /At risk\s+One more failure would stop the cluster/)
      await shows('#findings', `Member ${dead.id} is offline`)
      for (const path of ['readyz', 'clusterz'])
        await expect.poll(async () => (await fetch(url + path)).status, patiently).toBe(200)
      expect(await (await fetch(`${url}clusterz?verbose`)).json()).toMatchObject({ cluster: { failuresTolerated: 0 } })
    })

    test('shows the progress of a snapshot', { tags: 'long' }, async () => {
      const { cluster, members } = await startCluster()
      const [asked, , dead] = members
      await prepareSlowSnapshots(cluster)
      await visit(`http://127.0.0.1:${asked.httpPort}/`)
      await cluster.kill(dead)
      returnEmpty(cluster, dead)
      await shows('#findings', /receives a snapshot: \d+ % of [\d.]+ MiB at [\d.]+ .iB\/s, .* left/)
      await expect
        .poll(() => page.getAttribute('#findings progress', 'value').then(Number), patiently)
        .toBeGreaterThan(0)
      const waiting = async () => (await fetch(`http://127.0.0.1:${dead.httpPort}/readyz`)).text()
      await expect.poll(waiting, patiently).toContain('receives a snapshot')
    })

    test('leads from an index of a directory to an object, whose encodings it decodes', async () => {
      using work = temporaryDirectory()
      await using db = await open(join(work.path, 'data'))
      const users = db.space('users', { keyEncoding: 'ordered', valueEncoding: 'msgpack' })
      await users.index('name', (user) => (user as { name: string }).name).ready
      await users.put(['user', 7], { name: '<b id="stored">Ada</b>' })
      await visit((await consoleOf(db.path)).url)
      await shows('#spaces', /users\s+1/)
      expect(await page.innerText('#main')).not.toMatch(/Health|CPU|Clients|Backups/)
      await page.click('#to-indexes')
      await shows('#index-entries', 'Ada</b>')
      await page.click('#index-entries a')
      await shows('#view-keys', /\["user", 7\].*"name": "<b id/s)
      expect(await page.locator('#stored').count()).toBe(0)
    })
  }
)
