// Tests the commands that use a server: output, JSON, exit codes and error messages.
import { createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run as varve } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

let env: Readonly<Record<string, string>> = {}
let server: LocalServer
let at: readonly string[]

beforeAll(async () => {
  server = await startServer()
  env = { XDG_CONFIG_HOME: join(server.directory, 'config') }
  at = ['--port', String(server.port)]
})

afterAll(() => server[Symbol.asyncDispose]())

const run = (...args: string[]) => varve([...args, ...at], { env })

describe('set, get, del', () => {
  test('print plain text', async () => {
    expect(await run('set', 'hello', 'big  world')).toEqual({ code: 0, stdout: 'OK\n', stderr: '' })
    expect(await run('get', 'hello')).toEqual({ code: 0, stdout: 'big  world\n', stderr: '' })
    expect(await run('del', 'hello')).toEqual({ code: 0, stdout: 'OK\n', stderr: '' })
    expect(await run('get', 'hello')).toEqual({ code: 1, stdout: '', stderr: 'There is no key hello.\n' })
  })

  test('print JSON with --json', async () => {
    const json = async (...args: string[]) => {
      const { code, stdout, stderr } = await run(...args, '--json')
      return [code, JSON.parse(stdout), stderr]
    }
    expect(await json('set', 'ключ', 'значение')).toEqual([0, { ok: true, key: 'ключ' }, ''])
    expect(await json('get', 'ключ')).toEqual([0, { key: 'ключ', found: true, value: 'значение' }, ''])
    expect(await json('del', 'ключ')).toEqual([0, { ok: true, key: 'ключ' }, ''])
    expect(await json('get', 'ключ')).toEqual([1, { key: 'ключ', found: false }, ''])
  })

  test('an empty value, and a value that begins with a dash', async () => {
    expect((await run('set', 'empty', '')).code).toBe(0)
    expect((await run('get', 'empty')).stdout).toBe('\n')
    expect((await varve(['set', ...at, 'dash', '--', '--yes'], { env })).code).toBe(0)
    expect((await run('get', 'dash')).stdout).toBe('--yes\n')
  })

  test('accept an empty key, and spaces and line breaks in keys and values', async () => {
    expect((await run('set', 'two words', 'two\nlines')).code).toBe(0)
    expect((await run('get', 'two words')).stdout).toBe('two\nlines\n')
    expect((await run('set', '', 'x')).code).toBe(0)
    expect((await run('get', '', '--json')).stdout).toBe('{"key":"","found":true,"value":"x"}\n')
  })

  test('an error of the server is printed', async () => {
    const { code, stderr } = await run('get', 'k'.repeat(70_000))
    expect([code, stderr]).toEqual([
      1,
      `The server at 127.0.0.1:${server.port} answered: the key is longer than 65535 bytes\n`
    ])
  })
})

test('connection flags may precede the command', async () => {
  const first = (...args: string[]) => varve(['--host', '127.0.0.1', ...at, ...args], { env })
  expect(await first('set', 'early', 'bird')).toEqual({ code: 0, stdout: 'OK\n', stderr: '' })
  expect((await first('--json', 'get', 'early')).stdout).toBe('{"key":"early","found":true,"value":"bird"}\n')
  expect((await first('set', 'early', '--', '--host')).code).toBe(0)
  expect((await first('get', 'early')).stdout).toBe('--host\n')
  expect((await varve(['--port', '9000'])).code).toBe(2)
})

test('ping', async () => {
  const [plain, json] = await Promise.all([run('ping'), run('ping', '--json')])
  expect(plain.stdout).toMatch(/^PONG \([\d.]+ ms\)\n$/)
  expect(JSON.parse(json.stdout)).toEqual({ ok: true, ms: expect.any(Number) })
})

test('status shows a disk that hangs', async () => {
  await using own = await startServer({ stalls: { reason: 'a sync waits' } })
  expect((await varve(['status', '-p', String(own.port)], { env })).stdout).toContain('\nHealth: stalled\n')
})

test('status', async () => {
  await run('set', 'status', '1')
  const plain = await run('status')
  expect(plain.stdout).toMatch(
    /^Node ID: 1\nRole: LEADER\nTerm: 1\nCommit Index: [1-9]\d*\nActive Connections: [1-9]\d*\nKeys: [1-9]\d*\nSize: [\d.]+ \w+\nHealth: ok\nUptime: 0d 00:\d\d:\d\d\n$/
  )
  const json = JSON.parse((await run('status', '--json')).stdout)
  expect(json).toEqual({
    nodeId: 1,
    role: 'LEADER',
    term: 1,
    commitIndex: expect.any(Number),
    activeConnections: expect.any(Number),
    keys: expect.any(Number),
    sizeBytes: expect.any(Number),
    health: 'ok',
    uptimeSeconds: expect.any(Number)
  })
})

test('status counts the keys of all databases, and leaves out what the user may not see', async () => {
  await using own = await startServer({ password: 'secret' })
  const as = (user: string, command: string, input = '') =>
    varve([command, '--port', String(own.port), '--user', user], { env: { ...env, VARVE_PASSWORD: 'secret' }, input })
  expect((await as('root', 'status')).stdout).toContain('\nKeys: 0\n')
  const users = 'ACL SETUSER few on >secret ~app:* +@all\nACL SETUSER reader on >secret ~app:* +@read\n'
  expect(await as('root', 'shell', `${users}SET a 1\nSELECT 1\nSET b 1\n`)).toMatchObject({ code: 0 })
  expect((await as('root', 'status')).stdout).toContain('\nKeys: 2\n')
  for (const user of ['few', 'reader']) {
    expect(await as(user, 'status')).toMatchObject({ code: 0, stdout: expect.not.stringContaining('Keys') })
  }
})

describe('without a server', () => {
  test('the error says how to start a server', async () => {
    const [port] = await steadyPorts(1)
    for (const args of [['get', 'a'], ['set', 'a', 'b'], ['del', 'a'], ['ping'], ['status']]) {
      const { code, stdout, stderr } = await varve([...args, '--port', String(port)], { env })
      expect([code, stdout]).toEqual([3, ''])
      expect(stderr).toBe(
        `Nothing listens at 127.0.0.1:${port}. Is the server running? Start it with: npx --no-install varve serve\n`
      )
    }
  })

  test('the error says that the server closed the connection', async () => {
    const rude = createServer((socket) => socket.destroy())
    await new Promise<void>((resolve) => rude.listen(0, '127.0.0.1', resolve))
    const { port } = rude.address() as { port: number }
    const { code, stderr } = await varve(['get', 'a', '--port', String(port)], { env })
    await new Promise((resolve) => rude.close(resolve))
    expect(code).toBe(3)
    expect(stderr).toMatch(new RegExp(`^Lost the server at 127\\.0\\.0\\.1:${port}: `))
  })
})

describe('config', () => {
  let own = { XDG_CONFIG_HOME: '' }
  let path = ''
  beforeAll(() => {
    own = { XDG_CONFIG_HOME: join(server.directory, 'other-config') }
    path = join(own.XDG_CONFIG_HOME, 'varve', 'config.json')
  })

  test('saved settings are used, and flags override them', async () => {
    const set = await varve(['config', 'set', 'port', String(server.port)], { env: own })
    expect(set).toEqual({ code: 0, stdout: `port is ${server.port} from now on (kept in ${path})\n`, stderr: '' })
    expect((await varve(['config', 'set', 'host', 'localhost', '--json'], { env: own })).stdout).toBe(
      `${JSON.stringify({ ok: true, name: 'host', path })}\n`
    )
    expect((await varve(['ping'], { env: own })).code).toBe(0)
    expect((await varve(['ping', '--host', 'no-such-host.invalid'], { env: own })).code).toBe(3)
    const show = await varve(['config', 'show'], { env: own })
    expect(show.stdout).toBe(`host: localhost\nport: ${server.port}\nfile: ${path}\n`)
  })

  test('invalid settings are refused, with a suggestion for a misspelt name', async () => {
    const [name, port, host] = await Promise.all([
      varve(['config', 'set', 'hots', 'a'], { env: own }),
      varve(['config', 'set', 'port', '99999'], { env: own }),
      varve(['config', 'set', 'host', 'a b'], { env: own })
    ])
    expect([name.code, name.stderr]).toEqual([2, 'There is no setting "hots". Did you mean host?\n'])
    expect([port.code, port.stderr]).toEqual([2, 'A port is a whole number from 0 to 65535.\n'])
    expect([host.code, host.stderr]).toEqual([2, '"a b" is not a host name or an address.\n'])
  })
})

describe('help and misuse', () => {
  const commands = ['serve', 'set', 'get', 'del', 'ping', 'status', 'config', 'config set', 'config show', 'import']
  const others = ['inspect', 'inspect wal', 'inspect manifest', 'inspect table', 'inspect levels', 'verify', 'simulate']
  const copies = ['checkpoint', 'backup', 'backups', 'restore', 'repair', 'reset-time']

  test.each([...commands, ...others, ...copies])('varve %s --help has examples', async (command) => {
    const { code, stdout } = await varve([...command.split(' '), '--help'])
    expect(code).toBe(0)
    expect(stdout).toMatch(new RegExp(`Examples:\n {2}\\$ .*varve ${command.split(' ')[0]}`))
  })

  test('the help lists the exit codes, and --version prints the version', async () => {
    const [help, version] = await Promise.all([varve(['--help']), varve(['--version'])])
    expect(help.stdout).toContain('Exit codes:\n  0  done')
    expect(version.stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
  })

  test.each([
    [[], 'Usage: varve'],
    [['sett', 'a', 'b'], 'Did you mean set?'],
    [['get'], "missing required argument 'key'"],
    // The arguments may be secrets, so the message ends with their count.
    [['get', 'a', 'b'], "too many arguments for 'get'. Expected 1 argument but got 2.\n(varve get"],
    [['set', 'a', 'b', 'c'], 'Expected 2 arguments but got 3.\nQuote a value that has spaces.'],
    [['ping', '--prot', '1'], 'Did you mean --port?'],
    [['ping', '--port', 'x'], 'A port is a whole number from 0 to 65535.'],
    [['set', 'a', '--yes'], '(varve set --help shows how it is called)']
  ])('varve %j exits with 2 and says why', async (args, said) => {
    const { code, stdout, stderr } = await varve(args)
    expect([code, stdout]).toEqual([2, ''])
    expect(stderr).toContain(said)
  })
})
