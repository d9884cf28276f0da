// Tests the figures and the history of a server's overview, in virtual time.
import { expect, onTestFinished, test } from 'vitest'
import { History } from '../../../../server/core/services/statistics/history.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { serveConsole } from './support/console.ts'
import { Ticks } from './support/ticks.ts'

async function started(options: Parameters<typeof startServer>[0] = {}) {
  const ticks = new Ticks()
  const local = await startServer({ clock: ticks, ...options })
  const http = await serveConsole(local)
  const wire = await Wire.connect({ host: '127.0.0.1', port: local.port })
  onTestFinished(async () => {
    for (const part of [wire, http, local]) await part[Symbol.asyncDispose]()
  })
  const call = async (name: string, fields: object = {}, path = http.path) => {
    const init = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(fields)
    }
    return JSON.parse(await (await fetch(`http://127.0.0.1:${http.address.port}${path}console/${name}`, init)).text())
  }
  return { ticks, wire, call, local }
}

test('the server records each step while no page is open, also across CONFIG RESETSTAT', async () => {
  const { ticks, wire, call } = await started()
  ticks.pass(1)
  await wire.call('SET', 'a', 1)
  await Promise.all(['a', 'a', 'a', 'b'].map((key) => wire.call('GET', key)))
  ticks.pass(10)
  await wire.call('CONFIG', 'RESETSTAT')
  await wire.call('GET', 'b')
  ticks.pass(5)
  const { series, times } = await call('history')
  expect(series).toMatchObject({ requests: [null, 1, 0, 0.4], hitPercent: [null, 75, null, 0], clients: [1, 1, 1, 1] })
  expect(series.p99Micros.map(Boolean)).toEqual([false, true, false, true])
  expect(Math.min(...series.residentBytes, ...series.usedBytes)).toBeGreaterThan(2 ** 20)
  expect(await call('history', { after: String(times[2]) })).toMatchObject({ isWhole: false, times: [times[3]] })
  expect(await call('state')).toMatchObject({ historyMs: times[3], figures: { hits: 0, misses: 1 }, faults: [] })
})

test('the errors of a step are a part of its requests', async () => {
  const { ticks, wire, call } = await started()
  const step = async (...requests: (string | number)[][]) => {
    await Promise.allSettled(requests.map((request) => wire.call(...request)))
    ticks.pass(5)
  }
  ticks.pass(1)
  await step(['FLY'], ['FLY'], ['GET'], ['SET', 'a', 'text'], ['INCR', 'a'])
  await step(['EVAL', "for i = 1, 10 do redis.pcall('INCR', KEYS[1]) end", 1, 'a'])
  await step(['MULTI'], ['INCR', 'a'], ['INCR', 'a'])
  await step(['EXEC'])
  const { series } = await call('history')
  expect(series).toMatchObject({ requests: [null, 1, 0.2, 0.6, 0.2], errors: [null, 0.8, 0, 0, 0] })
  expect(String(await wire.call('INFO', 'stats'))).toMatch(/total_error_replies:16\b/)
})

test('the number of keys follows the writes, and needs the right to count them', async () => {
  const { ticks, wire, call } = await started()
  await wire.call('MSET', ...Array.from({ length: 1_500 }, (_, i) => [`key:${i}`, i]).flat())
  await Promise.all([wire.call('SELECT', 2), wire.call('HSET', 'h', 'a', 1, 'b', 2)])
  const keyCount = async () => {
    ticks.pass(5)
    return (await call('state')).keyCount
  }
  await expect.poll(keyCount, { interval: 1, timeout: 60_000 }).toEqual({ keys: 1_501, isExact: true, spaces: 2 })
  ticks.pass(5)
  expect((await call('history')).series.keys.at(-1)).toBe(1_501)
  expect(await call('state', {}, '/')).not.toHaveProperty('keyCount')
  expect((await call('history', {}, '/')).series).not.toHaveProperty('keys')
})

test('the state has the reasons for which the server is not ready', async () => {
  const { call } = await started({ stalls: { reason: 'a sync has waited for 5 s' } })
  expect((await call('state')).faults).toEqual(['a sync has waited for 5 s'])
})

test('a history keeps one hour, in order also when the clock is set back', () => {
  const history = new History()
  for (let atMs = 0; atMs <= 7_200_000; atMs += 1_000) if (history.isDue(atMs)) history.add(atMs, { a: atMs / 3 })
  const { times, series } = history.columns(Number.NaN)
  expect([times.length, times[0], series['a']?.[1]]).toEqual([721, 3_600_000, 1_201_666.67])
  expect(history.isDue(3_607_000)).toBe(true)
  history.add(3_607_000, { a: undefined })
  expect(history.columns(7_200_000)).toMatchObject({ isWhole: true, times: [3_600_000, 3_605_000, 3_607_000] })
})
