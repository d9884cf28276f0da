// Requests wait for the memory of bodies and replies. The tests make the ticks of the budgets.
import { once } from 'node:events'
import { request, type ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { Budget, Share } from '../../../../server/http/rest/budget.ts'
import { RespConnection } from '../../../../server/http/rest/resp-connection.ts'
import { send } from '../../../../server/http/rest/response.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { turns } from '../../support/turns.ts'
import { budgetOf, call, commands, type Rest, servedRest } from './support.ts'

const limits = { input: '1MiB', output: '1MiB' }
const value = 'x'.repeat(600_000)
const ok = '200 {"result":"OK"}'
const tick = (count: number) => vi.advanceTimersByTime(count * 1_000)
const crowd = <Result>(length: number, one: (i: number) => Promise<Result>) =>
  Promise.all(Array.from({ length }, (_, i) => one(i)))

/** `expect.poll` would move the fake clock. */
async function until(isMet: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isMet())) await turns(5)
}

function upload({ url, token }: Rest, headers = {}) {
  const sent = request(`${url}/set/a`, {
    method: 'POST',
    agent: false,
    headers: { authorization: `Bearer ${token}`, ...headers }
  })
  atEnd(() => sent.destroy())
  return { sent: sent.on('error', () => {}), status: once(sent, 'response').then(([{ statusCode }]) => statusCode) }
}

function holding(budget: Budget, bytes: number) {
  const share = new Share(budget)
  share.take(bytes)
  return { share, room: share.room() }
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks())
})

test('crowds of bodies are answered: long ones, those without a length, and those with many arguments', async () => {
  const { rest } = await servedRest({ limits })
  expect(await crowd(12, () => call(rest, '/', ['SET', 'a', value]))).toEqual(Array(12).fill(ok))
  const uploads = Array.from({ length: 12 }, () => upload(rest))
  for (const { sent } of uploads) sent.write(value, () => sent.end())
  expect(await Promise.all(uploads.map(({ status }) => status))).toEqual(Array(12).fill(200))
  const words = ['EXISTS', ...Array(4_000).fill('a')]
  expect(await crowd(12, () => call(rest, '/', words))).toEqual(Array(12).fill('200 {"result":4000}'))
})

test('while blocked requests hold all memory for replies, reads and writes wait, and writes run once', async () => {
  const { rest } = await servedRest({ limits })
  await call(rest, '/set/a', value)
  const [take, enqueue] = [vi.spyOn(Share.prototype, 'take'), vi.spyOn(Budget.prototype, 'enqueue')]
  const blocked = crowd(2, () => call(rest, '/pipeline', commands('GET a', 'BLPOP list 0')))
  await until(() => take.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0) > 2 * value.length)
  const reads: Promise<string>[] = []
  for (let i = 1; i <= 8; i++) {
    reads.push(call(rest, '/get/a'))
    await until(() => enqueue.mock.calls.length === i)
  }
  const write = call(rest, '/pipeline', commands('INCR n', 'GET a'))
  await until(() => enqueue.mock.calls.length === 9)
  expect(await call(rest, '/rpush/list/1/2')).toBe('200 {"result":2}')
  const short = (answer: string) => answer.replace(value, 'x')
  expect(short(await write)).toBe('200 [{"result":1},{"result":"x"}]')
  expect((await Promise.all(reads)).map(short)).toEqual(Array(8).fill('200 {"result":"x"}'))
  for (const answer of await blocked) expect(short(answer)).toMatch(/^200 \[{"result":"x"},{"result":\["list"/)
})

test('silent uploaders are refused once another body has waited for them', async () => {
  const { rest } = await servedRest({ limits })
  const [tryGrant, enqueue] = [vi.spyOn(Budget.prototype, 'tryGrant'), vi.spyOn(Budget.prototype, 'enqueue')]
  const silent = [0, 1].map(() => upload(rest, { 'content-length': value.length }))
  for (const { sent } of silent) sent.write(value.slice(0, 20_000))
  await until(() => tryGrant.mock.calls.length === 2)
  tick(10)
  const waiting = call(rest, '/set/b', value)
  await until(() => enqueue.mock.calls.length === 1)
  expect(await call(rest, '/set/c', 'short')).toBe(ok)
  tick(3)
  expect(await Promise.all([waiting, ...silent.map(({ status }) => status)])).toEqual([ok, 408, 408])
})

test('blocked requests leave the limit to others, up to a total of their own', async () => {
  const { rest } = await servedRest({ limits })
  const enqueue = vi.spyOn(Budget.prototype, 'enqueue')
  const blocked = [0, 1].map(() => call(rest, '/pipeline', commands(`SET a ${value}`, 'BLPOP list 0')))
  await until(async () => (await call(rest, '/info/clients')).includes('blocked_clients:2'))
  const waiting = call(rest, '/set/b', value)
  await until(() => enqueue.mock.calls.length === 1)
  tick(3)
  expect(await Promise.race(blocked)).toContain('OUTCOME_UNKNOWN')
  expect(await waiting).toBe(ok)
  await call(rest, '/rpush/list/item')
  expect(await Promise.all(blocked)).toContain('200 [{"result":"OK"},{"result":["list","item"]}]')
})

test('requests that wait for the server ahead of a blocking command are not cut off', async () => {
  const { rest } = await servedRest({ limits })
  await call(rest, '/client/pause/1000000/write')
  const [read, enqueue] = [vi.spyOn(RespConnection.prototype, 'read'), vi.spyOn(Budget.prototype, 'enqueue')]
  const answers = crowd(3, () => call(rest, '/pipeline', commands(`SET a ${value}`, 'WAIT 0 0')))
  await until(() => read.mock.calls.length === 2 && enqueue.mock.calls.length === 1)
  tick(10)
  await call(rest, '/client/unpause')
  expect(await answers).toEqual(Array(3).fill('200 [{"result":"OK"},{"result":0}]'))
})

test('uploaders count as connections', async () => {
  const { rest } = await servedRest({ limits: { ...limits, connections: 4 } })
  const enqueue = vi.spyOn(Budget.prototype, 'enqueue')
  const uploads = Array.from({ length: 4 }, () => upload(rest, { 'content-length': value.length }))
  for (const { sent } of uploads) sent.write(value.slice(0, 20_000))
  await until(() => enqueue.mock.calls.length === 2)
  expect(await call(rest, '/ping')).toMatch(/^503 .*limits.connections/)
  expect(await call(rest, '/livez')).toBe('200 ok\n')
  for (const { sent } of uploads) sent.end(value.slice(20_000))
  expect(await Promise.all(uploads.map(({ status }) => status))).toEqual(Array(4).fill(200))
})

test('a share that fits again lets another exceed the limit, and an old read goes first', () => {
  const budget = budgetOf(1e6)
  const [first] = [9e5, 2e5].map((bytes) => holding(budget, bytes).share)
  const read = Object.assign(new Share(budget), { isRepeatable: true })
  read.take(9e5)
  void read.startOver()
  const younger = holding(budget, 9e5).share
  tick(3)
  first?.release()
  expect([budget.grantOf(read), budget.grantOf(younger)]).toEqual([1e6, 0])
})

test('only a slow client is cut off, and a wait for the server ends with a refusal', async () => {
  const budget = budgetOf(1e6)
  const [deaf, slow, steady] = [1e5, 1e5, 1e5, 6e5, 9e5].map((bytes) => holding(budget, bytes).share) as [
    Share,
    Share,
    Share
  ]
  const response = new PassThrough()
  const sent = send(response as unknown as ServerResponse, [value], true, deaf)
  slow.delay = { cause: 'client', cut: vi.fn() }
  steady.delay = { cause: 'client', cut: vi.fn() }
  const { room } = holding(budget, 9e5)
  for (let i = 0; i < 50; i++) {
    expect(response.destroyed).toBe(i >= 10)
    slow.moved(1_000)
    steady.moved(5_000)
    tick(1)
  }
  await expect(room).rejects.toThrow('no room')
  await sent
  expect(slow.delay.cut).toHaveBeenCalled()
  expect(steady.delay.cut).not.toHaveBeenCalled()
})

test('shares that grow together all finish, within the limit and one request', async () => {
  const budget = budgetOf(4e6)
  let [held, peak] = [0, 0]
  await crowd(40, async (i) => {
    const [share, steps] = [new Share(budget), 5 * (i + 1)]
    if (i % 2 === 0) share.expect(steps * 1e4)
    for (let step = 0; step < steps; step++) {
      share.take(1e4)
      held += 1e4
      peak = Math.max(peak, held)
      await share.room()
    }
    held -= steps * 1e4
    share.release()
  })
  expect(peak).toBeLessThan(4e6 + 2e6 + 40 * 3e4)
  expect(vi.getTimerCount()).toBe(0)
})
