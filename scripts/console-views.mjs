// usage: node scripts/console-views.mjs [--data DIR] [--out DIR] [--count N] [--only REGEXP] [--directory | --shards]
//
// Opens each view of the console's keys in Chromium, at the widths of a desktop and a phone, and prints how long it takes
// from a new page to the painted view. The processor times of the page's thread and of the server depend less on the
// machine's load. The exit code is 1 if a view takes more than a second. Needs Linux and Debian's chromium.
//
//   --data DIR   keeps the data there, and uses it again in the next run. Default: a temporary directory
//   --out DIR    gets a screenshot of each view
//   --directory  shows the data with `varve console` instead of a server, without the views that write
//   --shards     shows three shards while one is removed, with strings of its own. Needs etcd. Try --count 30000
//   --count N    the number of keys, and of the elements in one collection of each type. Default: 1000000
//   --only R     only the views whose names match, such as hash-phone
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { helpIfAsked } from './support/help.mjs'
import { steadyPorts } from './support/ports.mjs'
import { ServerProcess, serving, spawnVarve } from './support/servers.mjs'

helpIfAsked(import.meta.url)

const cli = join(import.meta.dirname, '../dist/server/cli.js')
const limitMs = 1_000
const text = { type: 'string' }
const { values: flags } = parseArgs({
  options: {
    shards: { type: 'boolean' },
    directory: { type: 'boolean' },
    data: text,
    out: text,
    only: text,
    count: { ...text, default: '1000000' }
  }
})
const count = Number(flags.count)

const click = (name) => (page) => page.getByRole('button', { name }).first().click()
const type = (line) => async (page) => {
  await page.fill('#line', line)
  await page.press('#line', 'Enter')
}
const rows = '#detail[aria-busy=false] tbody tr'
const listed = '#keys[aria-busy=false] .key'

/** The fragment of each view, what shows that it is complete, and a step whose time counts instead of the page's. */
const views = {
  tree: ['keys', listed],
  folder: ['keys?search=user:*&key=user:1000', `body:has(${listed}) .json-name`],
  flat: ['keys?layout=list', listed],
  'search-suffix': ['keys?search=*:42&layout=list', '#keys :is(progress, .key)'],
  'search-whole': ['keys?search=*:42&layout=list', '#keys[aria-busy=false]'],
  'filter-type': ['keys?type=hash&layout=list', '#keys .key'],
  hash: ['keys?key=big:carts', rows],
  'hash-find': ['keys?key=big:carts', '#detail tbody tr:only-child', findField],
  'hash-edit': ['keys?key=big:carts', 'dialog textarea', click('Edit the field')],
  list: ['keys?key=big:jobs', rows],
  'list-middle': ['keys?key=big:jobs', '.pager .note + button:enabled', skipHalf],
  set: ['keys?key=big:visitors', rows],
  'sorted-set': ['keys?key=big:leaderboard', rows],
  stream: ['keys?key=big:events', rows],
  'stream-groups': ['keys?key=big:events', '[aria-label="Show the consumers"]', click('Groups')],
  binary: ['keys?key=file:logo.png', '.content.hex'],
  'long-text': ['keys?key=file:access.log', '.content.text'],
  'new-key': ['keys', 'dialog textarea', click('New key')],
  command: ['command', '#transcript pre + pre', type('ZRANGE big:leaderboard 0 4 REV WITHSCORES')],
  'command-long': ['command', '#transcript .remark', type('LRANGE big:jobs 0 -1')],
  // A server that has just started has nothing to draw yet.
  overview: ['overview', '#charts canvas']
}

const shardViews = {
  shards: ['shards', '#moves tr'],
  'foreign-key': ['keys?search=user:1&key=user:1', '#detail[aria-busy=false]']
}

async function findField(page) {
  await page.fill('#detail [type=search]', `cart:${count - 1}`)
  await page.keyboard.press('Enter')
}

async function skipHalf(page) {
  await page.fill('#detail [type=number]', String(count >>> 1))
  await page.keyboard.press('Enter')
}

async function startServer(directory) {
  const server = await serving(spawnVarve(['--data-dir', directory, '--port', '0', '--http-port', '0']))
  const [, url] = /open +(\S+)/.exec(await server.printed(/ in a browser/))
  return { url, pid: server.child.pid, stop: () => server.end('SIGTERM') }
}

async function startConsole(directory) {
  for (const name of Object.keys(views)) if (/edit|new-|command/.test(name)) delete views[name]
  const server = new ServerProcess([process.execPath, cli, 'console', directory])
  return { url: (await server.printed(/\n/)).trim(), pid: server.child.pid, stop: () => server.end('SIGTERM') }
}

async function startShards(directory) {
  const ports = [...(await steadyPorts(10)), ...(await steadyPorts(10))]
  const script = join(import.meta.dirname, 'cluster.mjs')
  const args = [script, '--shards=3', `--dir=${directory}`, `--ports=${ports}`]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  process.on('exit', () => child.kill())
  let said = ''
  child.stdout.on('data', (chunk) => (said += chunk))
  for (; !said.includes('Ctrl-C stops everything'); await sleep(100)) if (child.exitCode !== null) throw new Error(said)
  const { Cluster } = await import('ioredis')
  const redis = new Cluster([{ host: '127.0.0.1', port: ports[0] }])
  for (let i = 0; i < count; i += 1000)
    await Promise.all(Array.from({ length: 1000 }, (_, j) => redis.set(`user:${i + j}`, 'x'.repeat(3000))))
  const first = redis.nodes().find(({ options }) => options.port % 10_000 === ports[0] % 10_000)
  const pid = /process_id:(\d+)/.exec(await first.info('server'))[1]
  redis.disconnect()
  const words = ['shards', 'remove', 'shard3', '--rate', '1MiB', '--host', '127.0.0.1', '--port', ports[0]]
  const removal = spawn(process.execPath, [cli, ...words], { stdio: 'inherit' })
  // The picture should show some progress.
  await sleep(5_000)
  removal.kill()
  return { url: /console (\S+)#/.exec(said)[1], pid, stop: () => child.kill() && once(child, 'exit') }
}

/** Runs in the page. */
async function paintedMs(selector) {
  const painted = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))
  while (document.querySelector(selector) === null && performance.now() < 60_000) await painted()
  await painted()
  return document.querySelector(selector) === null ? undefined : performance.now()
}

/** The file counts in hundredths of a second. */
function cpuMsOf(pid) {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(11)
  return 10 * user + 10 * system
}

async function measure(context, { url, pid }, name, [fragment, selector, step]) {
  const page = await context.newPage()
  page.on('pageerror', (error) => {
    console.error(`${name}: ${error.stack}`)
    process.exitCode = 1
  })
  const tools = await context.newCDPSession(page)
  await tools.send('Performance.enable', { timeDomain: 'threadTicks' })
  const spent = async () => {
    const { metrics } = await tools.send('Performance.getMetrics')
    return [1000 * metrics.find((metric) => metric.name === 'TaskDuration').value, cpuMsOf(pid)]
  }
  let before = [0, cpuMsOf(pid)]
  await page.goto(`${url}#${fragment}`, { waitUntil: 'commit' })
  if (step !== undefined) await page.waitForSelector(`#line:visible, ${fragment.includes('key=') ? rows : listed}`)
  if (step !== undefined) before = await spent()
  const startMs = step === undefined ? 0 : await page.evaluate('performance.now()')
  await step?.(page)
  const endMs = await page.evaluate(paintedMs, selector)
  if (endMs === undefined) throw new Error(`The view ${name} does not appear.`)
  const [pageMs, serverMs] = (await spent()).map((ms, i) => Math.round(ms - before[i]))
  if (flags.out !== undefined) await page.screenshot({ path: join(flags.out, `${name}.png`) })
  await page.close()
  return { ms: Math.round(endMs - startMs), 'CPU of the page': pageMs, 'CPU of the server': serverMs }
}

const directory = flags.data ?? mkdtempSync(join(tmpdir(), 'varve-console-'))
if (!flags.shards && (flags.data === undefined || !existsSync(directory))) {
  const { fillShop } = await import('./support/shop-data.mjs')
  await fillShop(directory, count)
}
const { chromium } = await import('playwright-core')
const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim()
const browser = await chromium.launch({
  executablePath,
  args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
})
let server
try {
  server = await (flags.shards ? startShards : flags.directory ? startConsole : startServer)(directory)
  const screens = {
    desktop: { viewport: { width: 1360, height: 820 } },
    phone: { viewport: { width: 375, height: 740 }, deviceScaleFactor: 2, hasTouch: true, colorScheme: 'dark' }
  }
  const times = {}
  for (const [screen, options] of Object.entries(screens)) {
    const context = await browser.newContext(options)
    for (const [name, view] of Object.entries(flags.shards ? shardViews : views)) {
      const whole = `${name}-${screen}`
      if (!new RegExp(flags.only ?? '').test(whole)) continue
      times[whole] = await measure(context, server, whole, view)
      // A search through all keys shows its progress meanwhile.
      if (times[whole].ms > limitMs && name !== 'search-whole') process.exitCode = 1
    }
  }
  console.table(times)
} finally {
  await Promise.all([browser.close(), server?.stop()])
  if (flags.data === undefined) rmSync(directory, { recursive: true })
}
