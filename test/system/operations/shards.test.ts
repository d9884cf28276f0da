// What operators see of shards: metrics, INFO, the console and the doctor. The long form causes each of their alerts, and
// asks the queries of the dashboard, in a real Prometheus.
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { describe, expect, onTestFinished, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { systemClock } from '../../../server/base/net/clock.ts'
import { Gateway } from '../../../server/cluster/shards/etcd/gateway.ts'
import type { Config } from '../../../server/start/options.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { type ServedMember, ServedShards } from '../../server/cluster/shards/support/served-shards.ts'
import { askOnce } from '../../server/support/ask.ts'
import { excludeStallsFromTimers } from '../../server/support/stalls.ts'
import { scratch } from '../../support/directory.ts'
import { commandPath, hasCommand, skipUnless } from '../../support/skip.ts'
import { needsEtcd } from '../shards/support/shards.ts'
import { cheapHashes, etcdOfTest } from '../shards/support/with-etcd.ts'
import { type Place, succeeds } from './support/operated.ts'
import { monitoringFile, needsPrometheus, Prometheus, patiently } from './support/prometheus.ts'

async function startShards(sizes: Record<string, number> = { a: 1, b: 1 }, config: Config = {}) {
  const etcd = await etcdOfTest()
  const free = await steadyPorts(Object.values(sizes).reduce((sum, size) => sum + size))
  const httpPorts = [...free]
  const site = await ServedShards.start(sizes, () => ({
    http: { port: free.shift() ?? 0 },
    shards: { etcd_endpoints: etcd.endpoints },
    ...config
  }))
  const [a, b] = [site.member('a'), site.member('b')]
  const place: Place = { port: a.port, httpPort: httpPorts[0] ?? 0, directory: '', backups: '' }
  await expect.poll(() => a.shards.figures()?.hasController, patiently).toBe(true)
  return { etcd, site, a, b, httpPorts, place, url: `http://127.0.0.1:${place.httpPort}/` }
}

/** A real fence lasts only milliseconds, so the target is stopped before the move, and the test records the fence. */
async function blockMove(source: ServedMember, target: ServedMember): Promise<() => unknown> {
  const ids = { id: 'blocked', sourceId: source.shardId, targetId: target.shardId }
  await target.stop()
  await source.shards.moves.begin({ ...ids, slots: [[0, 9]], bytesPerSecond: 2 ** 20 })
  return () =>
    source.store.shard?.change(
      (record) => record && { ...record, move: record.move && { ...record.move, step: 'fenced' } }
    )
}

describe.runIf(skipUnless(...needsEtcd))('shards', () => {
  test('appear in the metrics and in INFO, with all that alerts and panels ask for', async () => {
    const { site, a, b, url } = await startShards()
    await site.move('a', 'b', [[15_000, 16_383]])
    expect(await askOnce(a, 'GET', 'a')).toMatch(/^-MOVED 15495/)
    expect(await askOnce(a, 'INFO')).toContain(
      '# Shards\r\nshard_name:a\r\nshard_slots:15000\r\nshard_redirects:1\r\nshard_fence_age_ms:0\r\n'
    )
    await (await blockMove(a, b))()
    await expect
      .poll(() => askOnce(a, 'INFO', 'shards'), patiently)
      .toMatch(/fence_age_ms:[1-9]\d*\s+shard_move:source=a,target=b,step=fenced,slots=10,.*blocked=1/)
    const metrics = await (await fetch(`${url}metrics`)).text()
    expect(metrics).toContain('varve_shard_move_slots{source="a",target="b",step="fenced",shard="a"} 10\n')
    expect(metrics).toContain('varve_shard_unowned_slots{shard="a"} 0\n')
    expect(metrics.match(/^\w.*/gm)?.filter((line) => !line.includes('shard="a"'))).toEqual([])
    const asked = (monitoringFile('alerts.yml') + monitoringFile('dashboard.json')).match(/varve_shard_\w+/g)
    expect(asked?.filter((name) => !metrics.includes(`# TYPE ${name} `))).toEqual([])
  })

  test.runIf(skipUnless('chromium', hasCommand('chromium'), 'needs the Debian package chromium'))(
    'appear in the console after a login',
    async () => {
      const { etcd, site, a, b, url } = await startShards(undefined, { auth: { password: 'a password' } })
      await site.move('a', 'b', [[15_000, 16_383]])
      const args = ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
      await using browser = await chromium.launch({ executablePath: commandPath('chromium') as string, args })
      const page = await browser.newPage({ viewport: { width: 360, height: 800 } })
      page.setDefaultTimeout(patiently.timeout)
      const shows = (selector: string, text: string | RegExp) =>
        expect.poll(() => page.innerText(selector), patiently).toMatch(text)
      await page.goto(`${url}#shards`)
      await shows('#shards-obstacle', 'Log in')
      await page.fill('[name=password]', 'a password')
      await page.keyboard.press('Enter')
      await shows('#shard-rows', /a \(this\)\s+1 of 1, at risk\s+15,000.*b\s+1 of 1, at risk\s+1,384/s)
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
      await etcd.stop()
      await page.goto(`${url}#keys`)
      await shows('#keys-shard', 'Only the keys of the shard a')
      await page.goto(`${url}#keys?search=a`)
      await page.click('text=Locate this key')
      await shows('#detail', 'This key belongs to the shard b (slot 15495)')
      await page.click('#to-shards')
      await page.click('#logout')
      await shows('#shard-warnings', /^etcd is unavailable[^.]*\.$/)
      await shows('#shard-rows', /^$/)
      await (await blockMove(a, b))()
      await shows('#shard-warnings', 'Moving slots are not served')
    }
  )

  test('have their settings for etcd tried by the doctor, which writes nothing', async () => {
    const directory = scratch()
    excludeStallsFromTimers()
    const etcd = await etcdOfTest({ flags: cheapHashes })
    const gateway = new Gateway({ endpoints: etcd.endpoints, prefix: '', user: 'root', password: 'p' }, systemClock)
    onTestFinished(() => gateway.close())
    const send = (path: string, body = {}) => gateway.send({ path, body })
    for (const name of ['root', 'reader']) {
      await send('auth/user/add', { name, password: 'p' })
      await send('auth/role/add', { name })
      await send('auth/user/grant', { user: name, role: name })
    }
    const all = { key: btoa('/'), range_end: btoa('0') }
    await send('auth/role/grant', { name: 'reader', perm: all })
    await send('auth/enable')
    const file = join(directory, 'node.yaml')
    writeFileSync(join(directory, 'password'), 'p\r\n')
    const outcomes = { root: /ok +etcd/, reader: /BAD +etcd.*readwrite/, unknown: /BAD +etcd.*etcd_password/ }
    for (const [user, outcome] of Object.entries(outcomes)) {
      const shards = {
        etcd_endpoints: etcd.endpoints,
        etcd_user: user,
        etcd_password_file: join(directory, 'password')
      }
      writeFileSync(file, JSON.stringify({ storage: { data_dir: join(directory, 'data') }, shards }))
      expect((await run(['doctor', '-f', file])).stdout).toMatch(outcome)
    }
    expect(await send('kv/range', all)).not.toHaveProperty('kvs')
    expect((await run(['config', 'check', file])).stderr).toMatch(/Without peers.*plain text.*varve doctor -f/s)
  })

  describe.runIf(skipUnless(...needsPrometheus))('raise alerts', () => {
    test('while the target of a move is down, and fill the dashboard', async () => {
      const { a, b, httpPorts, place } = await startShards()
      const prometheus = await Prometheus.start(httpPorts)
      const alerts = ['VarveMoveStuck', 'VarveShardUnreachable', 'VarveFenceLong']
      await prometheus.raises(alerts, async () => (await blockMove(a, b))())
      await succeeds('varve shards status', place)
      for (const { targets } of JSON.parse(monitoringFile('dashboard.json')).panels.at(-1).panels) {
        const query = targets[0].expr.replaceAll('$shard', 'a').replaceAll('$__rate_interval', '1m')
        await expect.poll(() => prometheus.query(query), { ...patiently, message: query }).toHaveLength(1)
      }
      await b.start()
      await succeeds('varve shards cancel', place)
      await prometheus.resolves(alerts)
    })

    test('while each attempt of a move is aborted', async () => {
      const { a, b, httpPorts, place } = await startShards()
      const prometheus = await Prometheus.start(httpPorts)
      await askOnce(a, 'SET', 'a', '1')
      expect(await askOnce(b, 'CONFIG', 'SET', 'maxmemory', '1')).toMatch('+OK')
      await prometheus.raises(['VarveMoveStuck'], () => a.shards.control.change({ kind: 'rebalance' }))
      await succeeds('varve shards cancel', place)
      await prometheus.resolves(['VarveMoveStuck'])
    })

    test.each([
      ['target', 'b', 'VarveSlotsUnowned'],
      ['source', 'a', 'VarveSlotsContested']
    ])('while the %s of a move runs on a disk from before it', async (_role, name, alert) => {
      const { site, httpPorts } = await startShards()
      const member = site.member(name)
      const prometheus = await Prometheus.start(httpPorts)
      const [data, old, current] = [String(member.config.storage?.data_dir), scratch(), scratch()]
      const swap = async (saved: string, used: string): Promise<void> => {
        await member.stop()
        cpSync(data, saved, { recursive: true })
        rmSync(data, { recursive: true })
        cpSync(used, data, { recursive: true })
        await member.start()
      }
      await swap(old, old)
      await site.move('a', 'b', [[0, 99]])
      await prometheus.raises([alert], () => swap(current, old))
      await swap(scratch(), current)
      await expect.poll(() => prometheus.query('varve_shard_unowned_slots == 0'), patiently).toHaveLength(2)
      await prometheus.resolves([alert])
    })

    test('without etcd, without the leader of one shard, and without a controller', async () => {
      const { etcd, a, b, httpPorts } = await startShards({ a: 1, b: 2 })
      const prometheus = await Prometheus.start(httpPorts)
      await prometheus.raises(['VarveEtcdUnavailable'], () => etcd.stop())
      await etcd.start()
      await prometheus.raises(['VarveNoLeader'], () => b.stop())
      await prometheus.raises(['VarveNoController'], () => a.stop())
      await Promise.all([a.start(), b.start()])
      await prometheus.resolves(['VarveEtcdUnavailable', 'VarveNoLeader', 'VarveNoController'])
    })
  })
})
