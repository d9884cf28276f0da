// How long a new user waits: for the install of the package, for `npm run cluster`, and for the first view of the console.

import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { inRoot, output } from '../../scripts/support/project.mjs'
import { ServerProcess } from '../../scripts/support/servers.mjs'
import { withNodes } from '../support/nodes.mjs'
import { limit } from '../support/report.mjs'
import { isTrial } from '../support/trial.mjs'

const skipped = (part, reason) => {
  console.log(`The part ${part} is skipped, because ${reason}.`)
  return []
}

function install() {
  if (isTrial()) return skipped('install', 'a trial installs nothing')
  const titles = ['npm 10, tarball', 'npm 12, tarball']
  const printed = output(process.execPath, ['scripts/installs.mjs', ...titles], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  return titles.map((title) => {
    const [, seconds] = new RegExp(`ok ${title}: .*: ([\\d.]+) s,`).exec(printed ?? '') ?? []
    if (seconds === undefined)
      throw new Error(`The install has failed. \`node scripts/installs.mjs '${title}'\` says why.`)
    return limit(`install with ${title}`, Number(seconds), 10, 's')
  })
}

async function cluster(directory) {
  const args = [`--dir=${join(directory, 'nodes')}`, `--ports=${await steadyPorts(6)}`]
  const script = new ServerProcess([process.execPath, inRoot('scripts', 'cluster.mjs'), ...args])
  try {
    const ready = /Three nodes serve, after ([\d.]+) s/
    const [, seconds] = ready.exec(await script.printed(ready))
    return [limit('npm run cluster, until three nodes serve', Number(seconds), 5, 's')]
  } finally {
    await script.end('SIGTERM')
  }
}

/** The time from the navigation in a tab with an empty cache until the page shows the leader. */
async function firstViewMs(executablePath, url) {
  const { chromium } = await import('playwright-core')
  // Chromium resolves no names, so its own services reach no other host either.
  const args = ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
  const browser = await chromium.launch({ executablePath, args })
  const view = async () => {
    const page = await browser.newPage()
    page.setDefaultTimeout(90_000)
    await page.goto(url)
    await page.locator('#members', { hasText: 'leader' }).waitFor()
    const ms = Math.round(await page.evaluate('performance.now()'))
    await page.close()
    return ms
  }
  try {
    // The first view includes the rest of the browser's start. Each page has its own cache.
    await view()
    return await view()
  } finally {
    await browser.close()
  }
}

async function consoleView(directory) {
  const browser = (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'chromium'))
    .find(existsSync)
  if (browser === undefined) return skipped('console', 'it needs chromium: on Debian, run `apt install chromium`')
  const ports = await steadyPorts(3)
  const view = async (nodes) => firstViewMs(browser, `http://127.0.0.1:${ports[(await nodes.leader()) - 1]}/`)
  const ms = await withNodes(directory, view, { config: (id) => ({ http: { port: ports[id - 1] } }) })
  return [limit('the console shows the members', ms, 1000, 'ms')]
}

const parts = { install, cluster, console: consoleView }

export async function run({ directory, only = Object.keys(parts), UsageError }) {
  const unknown = only.find((name) => !Object.hasOwn(parts, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(parts).join(', ')}, not ${unknown}.`)
  const limits = []
  for (const name of only) limits.push(...(await parts[name](directory)))
  return { limits }
}
