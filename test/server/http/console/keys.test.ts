// Tests the calls with which the console lists keys and reads values.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { AdminServer } from '../../../../server/http/admin-server.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'
import { useCheapHashes } from '../../support/users.ts'
import { allSteps, bytes, type Call, callerOf, type Sent } from './support/calls.ts'
import { serveConsole } from './support/console.ts'

useCheapHashes()

let local: LocalServer
let http: AdminServer
let wire: Wire
let call: Call

const numbered = (count: number, prefix = ''): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const fill = (keys: readonly string[], database = 0) =>
  local.store.write(keys.map((key) => ({ type: 'put', key: bytes(key), value: bytes('v'), database })))

interface Item {
  readonly key?: string
  readonly folder?: string
  readonly count?: number
  readonly isLowerBound?: boolean
}
const lineOf = ({ key, folder = '', count, isLowerBound }: Item): string =>
  key === undefined ? `${atob(folder)} ${count}${isLowerBound ? '+' : ''}` : atob(key)
const listed = async (fields: Sent, as = call): Promise<string[]> =>
  (await allSteps(as, 'list', fields)).flatMap(({ items }) => items.map(lineOf))
const rowsOf = async (key: string, fields: Sent = {}) =>
  (await allSteps(call, 'value', { space: '2', key: bytes(key), ...fields })).flatMap(({ rows }) => rows)
const textOf = (cell: { bytes: string }): string => atob(cell.bytes)

async function logIn(user: string, rules: string): Promise<Call> {
  const { users, commands } = local.server.view
  expect(await users.change(user, `on >pw ${rules}`.split(' ').map(bytes), { commands })).toBeUndefined()
  return callerOf(http, { 'x-varve-token': (await callerOf(http)('login', { user, password: 'pw' })).token })
}

beforeAll(async () => {
  local = await startServer({ password: 'pw' })
  http = await serveConsole(local)
  wire = await Wire.connect({ host: '127.0.0.1', port: local.port, user: 'root', password: 'pw' })
  call = callerOf(http, { 'x-varve-token': (await callerOf(http)('login', { user: 'root', password: 'pw' })).token })
  await fill(['', ':', 'a', 'a:', 'a::b', 'a:b:1', 'a:b:2', 'a;', 'z\xff:\xff', ...numbered(1_000, 'full:')])
  await fill(numbered(3_000, 'user:'))
  await wire.call('HSET', 'a:h', 'f', 'v', 'g', 'w')
  await wire.call('PEXPIREAT', 'a:h', 4e12)
  await wire.call('SELECT', 2)
  await wire.call('HSET', 'hash', ...numbered(700).flatMap((i) => [`f${i}`, i]))
  await wire.call('SADD', 'set', ...numbered(700, 'm'))
  await wire.call('RPUSH', 'list', ...numbered(250))
  await wire.call('ZADD', 'zset', ...numbered(250).flatMap((i) => [`${i}.5`, `m${i}`]), '-inf', 'low')
  await Promise.all(numbered(250).map((i) => wire.call('XADD', 'stream', `${i}-1`, 'n', i)))
})

afterAll(async () => {
  await Promise.all([wire.close(), http.stop()])
  await local[Symbol.asyncDispose]()
})

describe('a listing', () => {
  test('has folders, whose counts are exact up to 1 000 keys, and skips the rest of a larger one', async () => {
    const { items, examined } = await call('list', { tree: 'true' })
    expect(items.map(lineOf)).toEqual(['', ': 1', 'a', 'a: 5', 'a;', 'full: 1000', 'user: 1000+', 'z\xff: 1'])
    expect(examined).toBe(2_010)
    expect(await listed({ tree: 'true', prefix: bytes('a:') })).toEqual(['a:', 'a:: 1', 'a:b: 2', 'a:h'])
  })

  test('has each key once in pages of 100, with type, size and expiry', async () => {
    const steps = await allSteps(call, 'list', { tree: 'true', prefix: bytes('full:') })
    expect(steps.map(({ items }) => items.length)).toEqual(Array(10).fill(100))
    expect(steps.flatMap(({ items }) => items.map(lineOf))).toEqual(numbered(1_000, 'full:').sort())
    expect(steps[0].items[0]).toEqual({ key: btoa('full:0'), type: 'string', size: 1 })
    expect((await call('list', { type: 'hash' })).items).toEqual([
      { key: btoa('a:h'), type: 'hash', size: 2, expiresAt: 4e12 }
    ])
  })

  test('reads only the range of the literal prefix of a pattern', async () => {
    expect(await call('list', { pattern: bytes('user:299?') })).toMatchObject({ examined: 11, items: { length: 10 } })
    expect(await listed({ pattern: bytes('*:42') })).toEqual(['full:42', 'user:42'])
    expect(await listed({ pattern: bytes('*:12'), tree: 'true' })).toEqual(['full: 1', 'user: 1+'])
    expect(await listed({ pattern: bytes('a*'), prefix: bytes('user:') })).toEqual([])
    expect(await listed({ pattern: bytes('a:*'), type: 'string' })).toEqual(['a:', 'a::b', 'a:b:1', 'a:b:2'])
  })

  test('that finds little ends each call after bounded work, and loses no key', async () => {
    const keys = numbered(500).map((i) => `${i.padStart(3, '0')}${'x'.repeat(8_000)}`)
    await fill([...keys, 'last'], 1)
    const steps = await allSteps(call, 'list', { space: '1', pattern: bytes('*t') })
    expect(steps.map(({ items }) => items.map(lineOf))).toEqual([[], [], ['last']])
    expect(steps.reduce((sum, { examined }) => sum + examined, 0)).toBe(501)
  })

  test.each([{ type: 'tree' }, { space: '16' }, { pattern: Buffer.alloc(257) }])(
    'refuses a wrong field (%#)',
    async (fields) => {
      expect((await call('list', fields)).status).toBe(400)
    }
  )
})

describe('a value', () => {
  test('of a hash or set has each element once', async () => {
    const pairs = (await rowsOf('hash')).map(({ name, value }) => `${textOf(name)}=${textOf(value)}`)
    expect(pairs.sort()).toEqual(
      numbered(700)
        .map((i) => `f${i}=${i}`)
        .sort()
    )
    expect((await rowsOf('set')).map(({ name }) => textOf(name)).sort()).toEqual(numbered(700, 'm').sort())
  })

  test('of a list, sorted set or stream comes in both orders', async () => {
    for (const reverse of ['false', 'true']) {
      const order = reverse === 'true' ? numbered(250).reverse() : numbered(250)
      const list = await rowsOf('list', { reverse })
      expect(list.map(({ index, value }) => `${index} ${textOf(value)}`)).toEqual(order.map((i) => `${i} ${i}`))
      const scores = (await rowsOf('zset', { reverse })).filter(({ index }) => index > 0)
      expect(scores.map(({ score }) => score)).toEqual(order.map((i) => `${i}.5`))
      expect((await rowsOf('stream', { reverse })).map(({ id }) => id)).toEqual(order.map((i) => `${i}-1`))
    }
  })

  test('is searched by pattern, and a name without wildcards is looked up', async () => {
    const find = (key: string, text: string) => call('value', { space: '2', key: bytes(key), find: bytes(text) })
    expect(await find('hash', 'f699')).toMatchObject({ examined: 1, rows: [{ value: { bytes: btoa('699') } }] })
    expect(await find('zset', 'low')).toMatchObject({ examined: 1, rows: [{ index: 0, score: '-inf' }] })
    expect(await find('set', 'm69?')).toMatchObject({ examined: 700, rows: { length: 10 } })
    expect((await find('set', 'm')).rows).toEqual([])
    expect((await find('list', '249')).rows).toMatchObject([{ index: 249 }])
    expect((await find('stream', '249')).rows).toMatchObject([{ id: '249-1' }])
    expect((await find('stream', 'soon')).status).toBe(400)
  })

  test('of a stream has its groups, their consumers and their pending entries', async () => {
    await wire.call('XGROUP', 'CREATE', 'stream', 'g', '0')
    await wire.call('XREADGROUP', 'GROUP', 'g', 'ann', 'COUNT', 120, 'STREAMS', 'stream', '>')
    const group = bytes('g')
    expect(await rowsOf('stream', { part: 'groups' })).toMatchObject([
      { consumers: 1, pending: 120, lag: '130', id: '119-1' }
    ])
    expect(await rowsOf('stream', { part: 'consumers', group })).toMatchObject([{ pending: 120 }])
    const pending = await rowsOf('stream', { part: 'pending', group })
    expect(pending.map(({ id, name }) => `${id} ${textOf(name)}`)).toEqual(numbered(120).map((i) => `${i}-1 ann`))
  })

  test('of a bitmap in bitmap pages is a string', async () => {
    await wire.call('SETBIT', 'bits', 8e7 + 7, 1)
    const string = { type: 'string', size: 1e7 + 1 }
    expect((await call('list', { space: '2', type: 'string', prefix: bytes('bits') })).items).toMatchObject([string])
    const last = await call('value', { space: '2', key: bytes('bits'), from: String(1e7 - 1) })
    expect(last).toMatchObject({ ...string, bytes: btoa('\0\x01') })
  })

  test('that is long comes in pages that end between characters, and a long element is marked as cut', async () => {
    const text = '€'.repeat(100_000)
    await wire.call('SET', 'long', text)
    const pages = await allSteps(call, 'value', { space: '2', key: bytes('long') })
    expect(pages.map((page) => Buffer.from(page.bytes, 'base64').toString()).join('') === text).toBe(true)
    expect(pages.map(({ offset }) => offset)).toEqual([0, 262_143])
    await wire.call('RPUSH', 'longs', text, text, text)
    const steps = await allSteps(call, 'value', { space: '2', key: bytes('longs') })
    expect(steps.map(({ rows }) => rows.length)).toEqual([2, 1])
    const { value } = steps[1].rows[0]
    expect([textOf(value).length, value.length]).toEqual([262_144, 300_000])
  })
})

test('a user sees only the keys of its grants, and only what its commands would return', async () => {
  const ann = await logIn('ann', '~user:299* ~a:h +@read -hscan -hlen')
  expect(await listed({ tree: 'true' }, ann)).toEqual(['a: 1', 'user: 11'])
  expect((await ann('list', { type: 'hash' })).items).toEqual([{ key: btoa('a:h'), type: 'hash', expiresAt: 4e12 }])
  const statusOf = async (key: string) => (await ann('value', { key: bytes(key) })).status
  expect(await Promise.all(['user:299', 'user:299x', 'user:1', 'missing', 'a:h'].map(statusOf))).toEqual([
    200, 404, 403, 403, 403
  ])
  expect((await ann('value', { key: bytes('user:299') })).edits).toEqual([])
  expect((await ann('state')).visitor.newKeyTypes).toEqual([])
})
