// Tests `varve shell` without a terminal, and `varve bench`.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { Double, type ReplyValue, SetItems } from '../../../server/base/protocol/resp-replies.ts'
import { replyLines, terminalLines } from '../../../server/base/protocol/shell-replies.ts'
import { wordsOf } from '../../../server/base/protocol/shell-words.ts'
import { Latencies } from '../../../server/cli/bench/latency.ts'
import { historyPath, keepHistory, readHistory } from '../../../server/cli/shell/history.ts'
import { Shell } from '../../../server/cli/shell/session.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { expectMode } from '../../support/modes.ts'
import { needsModes, skipUnless } from '../../support/skip.ts'
import { useCheapHashes } from '../support/users.ts'
import { run as varve } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

useCheapHashes()

let server: LocalServer
let env: Readonly<Record<string, string>>

beforeAll(async () => {
  server = await startServer()
  env = { XDG_CONFIG_HOME: join(server.directory, 'config') }
})

afterAll(() => server[Symbol.asyncDispose]())

const shell = (input: string | Buffer, ...args: string[]) =>
  varve(['shell', '--port', String(server.port), ...args], { env, input })

describe('a shell', () => {
  test('prints reports line by line, and escapes the line breaks of values', async () => {
    const { stdout } = await shell('info server\nCLIENT LIST\nECHO "a\\nb"\n')
    expect(stdout).toMatch(/^# Server\n(\w+:.*\n)+(id=.*\n)+"a\\nb"\n$/)
  })

  test('runs the lines of stdin', async () => {
    const lines = ['SET hello "big\\tworld"', '', 'get hello', 'GET nobody', 'INCR n', 'MGET hello n nobody', 'MGET']
    const { code, stdout } = await shell(`${lines.join('\n')}\n`)
    expect(code).toBe(1)
    expect(stdout.split('\n')).toEqual([
      'OK',
      '"big\\tworld"',
      '(nil)',
      '(integer) 1',
      '1) "big\\tworld"',
      '2) "1"',
      '3) (nil)',
      "(error) ERR wrong number of arguments for 'mget' command",
      ''
    ])
  })

  test('reads stdin as UTF-8, and stops before a line that is not', async () => {
    expect((await shell('\ufeffSET text café\r\n')).stdout).toBe('OK\n')
    const latin = await shell(Buffer.from('PING\nSET text Zoë\nDEL text\n', 'latin1'))
    const stderr = 'stdin:2: this line is not text in UTF-8. Save the file as UTF-8.\n'
    expect(latin).toEqual({ code: 1, stdout: 'PONG\n', stderr })
    expect((await shell('GET text\n', '--json')).stdout).toBe('"café"\n')
  })

  test('prints replies as JSON', async () => {
    const { code, stdout } = await shell('SET b "\\xff"\nMGET b nobody\nGET\n', '--json')
    expect([code, stdout]).toEqual([
      1,
      `"OK"\n[{"base64":"/w=="},null]\n{"error":"ERR wrong number of arguments for 'get' command"}\n`
    ])
  })

  test('ends at EXIT, and explains refused lines', async () => {
    const { code, stdout, stderr } = await shell('CLIENT REPLY OFF\nSET "open\nEXIT\nSET after 1\n')
    expect([code, stdout]).toEqual([1, ''])
    expect(stderr).toBe(
      `CLIENT needs a client of its own: redis-cli -p ${server.port}.\na quote is not closed, or no space follows it. Put JSON in single quotes, as in '{"a":"b c"}'.\n`
    )
  })

  test('prints help for commands', async () => {
    const { stdout, stderr } = await shell('help\nhelp set\nhelp gte\n')
    expect(stdout).toMatch(/^string {8}.*\bGET\b.*\bMGET\b/m)
    expect(stdout).toMatch(/^SET key value \[NX/m)
    expect(stderr).toBe('There is no command GTE. Did you mean GET?\n')
  })

  test('supports transactions, because all lines use one connection', async () => {
    const { stdout } = await shell('MULTI\nSET t 1\nEXEC\n')
    expect(stdout).toBe('OK\nQUEUED\n1) OK\n')
  })

  test('completes commands and keys', async () => {
    await server.store.write(
      ['user:1', 'user:2', 'with space', 'other'].map((key) => ({
        type: 'put',
        key: Buffer.from(key),
        value: Buffer.from('')
      }))
    )
    const session = new Shell({ host: '127.0.0.1', port: server.port }, 'plain')
    try {
      expect(await session.complete('mge')).toEqual([['mget'], 'mge'])
      expect(await session.complete('MG')).toEqual([['MGET'], 'MG'])
      expect(await session.complete('get user:')).toEqual([['user:1', 'user:2'], 'user:'])
      expect(await session.complete('get with')).toEqual([[], 'with'])
      expect(await session.complete('get ')).toEqual([[], ''])
    } finally {
      await session.close()
    }
  })
})

test('splits a line into words', () => {
  const words = (line: string) => {
    const parsed = wordsOf(line)
    return parsed.ok ? parsed.words.map((word) => word.toString('latin1')) : parsed.fault
  }
  expect(words(` set  a 'b "c" \\n' "d \\"e\\" \\x41\\n" x"yz" '' `)).toEqual([
    'set',
    'a',
    'b "c" \\n',
    'd "e" A\n',
    'xyz',
    ''
  ])
  expect(words("'it\\'s'")).toEqual(["it's"])
  expect(words('"\\xff\\x00"')).toEqual(['\xff\0'])
  expect(words('get a\u00a0é ""')).toEqual(['get', 'a\xc2\xa0\xc3\xa9', ''])
  for (const line of ['"open', "a 'open", 'x"y"z', "'a''b'", 'set k {"a":"b c"}', 'set k ["a"]'])
    expect(words(line)).toMatch(/^a quote is not closed, or no space follows it\. Put JSON in single quotes/)
  expect(words('')).toEqual([])
})

test('formats nested replies', () => {
  const map = new Map([[Buffer.from('k'), [1, null]]])
  expect(replyLines([[Buffer.from('a"b'), [2]], map, []])).toEqual([
    '1) 1) "a\\"b"',
    '   2) 1) (integer) 2',
    '2) "k" => 1) (integer) 1',
    '          2) (nil)',
    '3) (empty)'
  ])
})

test('formats replies for a terminal as redis-cli does', () => {
  const lines = (request: string, reply: ReplyValue) =>
    terminalLines(
      request.split(' ').map((word) => Buffer.from(word)),
      reply
    )
  const text = Buffer.from('# CPU\r\na:1\r\n')
  for (const request of ['info', 'INFO cpu', 'client list']) expect(lines(request, text)).toEqual(['# CPU', 'a:1'])
  expect(lines('GET info', text)).toEqual(['"# CPU\\r\\na:1\\r\\n"'])
  expect(lines('GET a', Buffer.from('\x07\b\x01\\x07'))).toEqual([String.raw`"\a\b\x01\\x07"`])
  expect(lines('X', new SetItems([1, new SetItems([])]))).toEqual(['1~ (integer) 1', '2~ (empty set)'])
  const map = new Map<string, ReplyValue>(
    Object.entries({ a: new Double('1.5', 1.5) as never, b: [1, null], c: [], d: new Map() })
  )
  expect(lines('X', map)).toEqual([
    '1# "a" => (double) 1.5',
    '2# "b" => ',
    '   1) (integer) 1',
    '   2) (nil)',
    '3# "c" => (empty array)',
    '4# "d" => (empty hash)'
  ])
})

describe('the history', () => {
  test('is private, limited in length, and contains no passwords', () => {
    const path = join(server.directory, 'state', 'varve', 'history')
    const lines = ['GET c', 'AUTH root secret', ' hello 3 auth root secret', 'SET b 1', 'ACL SETUSER ada >secret']
    keepHistory(path, [...lines, ...Array.from({ length: 2_000 }, (_, i) => `GET ${i}`)])
    expectMode(path, 0o600)
    const kept = readHistory(path)
    expect(kept).toHaveLength(1_000)
    expect(kept.slice(0, 3)).toEqual(['GET c', 'SET b 1', 'GET 0'])
    expect(readFileSync(path, 'utf8')).not.toContain('secret')
  })

  test.runIf(skipUnless(...needsModes))('the permissions of an existing file are corrected', () => {
    const path = join(server.directory, 'open-history')
    writeFileSync(path, '', { mode: 0o644 })
    keepHistory(path, ['GET a'])
    expectMode(path, 0o600)
  })

  test('can be moved or turned off', () => {
    expect(historyPath({ VARVE_HISTORY_FILE: '' })).toBeUndefined()
    expect(historyPath({ VARVE_HISTORY_FILE: '/x' })).toBe('/x')
    expect(historyPath({ XDG_STATE_HOME: '/state' })).toBe(join('/state', 'varve', 'history'))
    expect(readHistory('/nowhere/at/all')).toEqual([])
  })
})

describe('bench', () => {
  const bench = (...args: string[]) => varve(['bench', '--port', String(server.port), '-r', '50', ...args], { env })

  test('prints a table with percentiles and removes its keys', async () => {
    const { code, stdout } = await bench('-c', '4', '-P', '5', '-n', '203')
    expect(code).toBe(0)
    const [head, ...lines] = stdout.trimEnd().split('\n')
    expect(head?.split(/\s{2,}/)).toEqual(['test', 'ops/s', 'mean ms', 'p50', 'p95', 'p99', 'p999', 'max ms'])
    expect(lines.map((line) => line.split(' ')[0])).toEqual(['set', 'get', 'incr', 'mget', 'range'])
    for (const line of lines) expect(line).toMatch(/^\w+( +[\d.]+){7}$/)
    expect((await varve(['scan', '--prefix', 'varve-bench:', '--port', String(server.port)], { env })).stdout).toBe('')
  })

  test('runs the selected tests with JSON output; --keep keeps the keys', async () => {
    const { stdout } = await bench('-n', '20', '-c', '2', '-t', 'incr,get', '-d', '7', '--keep', '--json')
    const results = stdout.trimEnd().split('\n')
    expect(results.map((line) => JSON.parse(line))).toMatchObject([
      { test: 'incr', clients: 2, pipeline: 1, requests: 20, valueBytes: 7 },
      { test: 'get', p50Ms: expect.any(Number), p999Ms: expect.any(Number), opsPerSecond: expect.any(Number) }
    ])
    const [value] = await server.store.getMany([Buffer.from('varve-bench:counter')])
    expect(String(value)).toBe('20')
  })

  test('refuses invalid options and a missing server', async () => {
    expect((await bench('-t', 'set,fly')).stderr).toContain('There are set, get, incr, mget, range.')
    expect((await bench('-n', '0')).code).toBe(2)
    expect((await varve(['bench', '--port', '1'], { env })).code).toBe(3)
  })
})

test('latencies: percentiles are accurate to 1.5 %', () => {
  const latencies = new Latencies()
  for (let i = 1; i <= 10_000; i++) latencies.add(i / 100)
  for (const share of [0.01, 0.5, 0.95, 0.999]) {
    const exact = share * 100
    const found = latencies.percentileMs(share)
    expect(found).toBeGreaterThanOrEqual(exact * 0.999)
    expect(found).toBeLessThanOrEqual(exact * 1.016)
  }
  expect([latencies.maxMs, latencies.count, latencies.percentileMs(1)]).toEqual([100, 10_000, 100])
  expect(latencies.meanMs).toBeCloseTo(50.005)
  expect(new Latencies().percentileMs(0.5)).toBe(0)
})

test('a new connection of the shell selects the database of the lost one', async () => {
  await shell('SELECT 4\nCLIENT KILL SKIPME no\nPING\nSET reconnected 1\n')
  expect((await server.store.getEntries([Buffer.from('reconnected')], 4)).map((entry) => String(entry?.value))).toEqual(
    ['1']
  )
})

test('SHUTDOWN succeeds when the server closes the connection, and fails when it refuses', async () => {
  const shutDown = vi.fn()
  await using own = await startServer({ onShutdown: shutDown })
  const ended = await varve(['shell', '--port', String(own.port)], { env, input: 'SHUTDOWN\n' })
  expect([ended, shutDown.mock.calls.length]).toEqual([{ code: 0, stdout: '', stderr: '' }, 1])
  expect((await shell('SHUTDOWN\n')).code).toBe(1)
})

test.each(['PING', 'HELLO 3'])('after %s, a subscription prints messages until its connection ends', async (first) => {
  await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  const ended = shell(`${first}\nSUBSCRIBE a b\n`, '--json')
  await expect.poll(() => wire.call('PUBLISH', 'b', 'hi'), { timeout: 60_000 }).toBe(1)
  await wire.call('CLIENT', 'KILL', 'TYPE', 'pubsub')
  const { code, stdout, stderr } = await ended
  expect(stdout.split('\n').slice(1)).toEqual([
    '["subscribe","a",1]',
    '["subscribe","b",2]',
    '["message","b","hi"]',
    ''
  ])
  expect([code, stderr]).toEqual([1, expect.stringContaining('Lost the server')])
})

test('the shell goes on after a refused subscription and after UNSUBSCRIBE, with its login and database', async () => {
  await using own = await startServer({ password: 'secret' })
  const input = 'AUTH root secret\nSELECT 2\nSET a 1\nSUBSCRIBE\nUNSUBSCRIBE x y\nGET a\n'
  const { stdout } = await varve(['shell', '--json', '--port', String(own.port)], { env, input })
  expect(stdout).toMatch(/wrong number.*\n\["unsubscribe","x",0\]\n\["unsubscribe","y",0\]\n"1"\n$/)
})

test('--db takes effect after a login that is typed in the shell', async () => {
  await using own = await startServer({ password: 'secret' })
  await varve(['shell', '--db', '7', '--port', String(own.port)], { env, input: 'AUTH root secret\nSET a 1\n' })
  expect((await own.store.getEntries([Buffer.from('a')], 7)).map((entry) => String(entry?.value))).toEqual(['1'])
})
