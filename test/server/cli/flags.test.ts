// Tests the flags that users of redis-cli type, and that help is never printed in place of the work.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createProgram } from '../../../server/cli/program.ts'
import { run } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

let server: LocalServer
let port: string
let env: Readonly<Record<string, string>>

beforeAll(async () => {
  server = await startServer()
  port = String(server.port)
  env = { XDG_CONFIG_HOME: join(server.directory, 'config') }
  await varve('config', 'set', 'port', port)
})

afterAll(() => server[Symbol.asyncDispose]())

const varve = (...args: string[]) => run(args, { env })
const printed = async (...args: string[]) => (await varve(...args)).stdout
const sent = async (input: string, ...args: string[]) => (await run(['shell', ...args], { env, input })).stdout

const commandsOf = (command: Command, path: string[] = []): { path: string[]; command: Command }[] => [
  { path, command },
  ...command.commands.flatMap((child) => commandsOf(child, [...path, child.name()]))
]
const all = commandsOf(await createProgram())

describe('-h and -p', () => {
  test('name the server, behind and before the command', async () => {
    expect(await printed('set', 'k', 'v', '-h', '127.0.0.1', '-p', port)).toBe('OK\n')
    expect(await printed('-h', '127.0.0.1', '-p', port, 'get', 'k')).toBe('v\n')
    expect(await printed(`-p${port}`, '--db', '0', 'get', 'k')).toBe('v\n')
  })

  test('belong to every command that has --host', () => {
    const shorts = all.flatMap(({ command }) =>
      command.options.filter(({ long }) => /^--(host|port)$/.test(long ?? ''))
    )
    expect(shorts.length).toBeGreaterThan(40)
    expect(new Set(shorts.map(({ short, long }) => `${short} ${long}`))).toEqual(new Set(['-h --host', '-p --port']))
  })

  test('-h alone prints the help of every command', async () => {
    for (const { path } of all) {
      const usage = expect.stringContaining(`Usage: ${['varve', ...path].join(' ')} `)
      expect(await varve(...path, '-h')).toEqual({ code: 0, stdout: usage, stderr: '' })
    }
    expect(await printed('serve', '--version')).toBe(await printed('-V'))
  })

  test.each([
    'set unset v -h',
    'set unset -h',
    'set unset v -h --json',
    'set unset -V',
    'set unset -Very',
    'set unset v --version',
    'verify data -h 127.0.0.1',
    'config show -h 127.0.0.1',
    'cluster -h 127.0.0.1 status',
    '-h 127.0.0.1'
  ])('varve %s fails', async (line) => {
    expect(await varve(...line.split(' '))).toMatchObject({ code: 2, stdout: '' })
  })
})

test('--help lists every command in a group', async () => {
  const program = await createProgram()
  expect(program.commands.filter((command) => !command.helpGroup()).map((command) => command.name())).toEqual([])
  const help = await printed('--help')
  expect(help).not.toMatch(/^Commands:/m)
  expect(help).toMatch(/^Keys and values:\n {2}set /m)
})

test('--db chooses the database', async () => {
  await varve('set', 'where', 'three', '--db', '3')
  expect(await sent('GET where\nSELECT 3\nGET where\n')).toBe('(nil)\nOK\n"three"\n')
  expect(await printed('get', 'where', '--db', '3')).toBe('three\n')
  expect(await printed('scan', '--db', '3')).toBe('where\tthree\n')
  expect(await sent('GET where\nRESET\nGET where\n', '--db', '3')).toBe('"three"\nRESET\n(nil)\n')
  await varve('del', 'where', '--db', '3')
  await varve('bench', '-n', '4', '-c', '2', '-r', '1', '-t', 'incr', '--keep', '--db', '3')
  expect(await printed('get', 'varve-bench:counter', '--db', '3')).toBe('4\n')
  expect((await varve('get', 'where', '--db', '16')).code).toBe(2)
})

describe('-u', () => {
  test('names server and database, and flags override its parts', async () => {
    const url = `redis://127.0.0.1:${port}/5`
    await varve('-u', url, 'set', 'url', 'five')
    expect(await printed('get', 'url', '--db', '5')).toBe('five\n')
    expect(await printed('export', '-', '-u', url)).toBe('{"key":"url","value":"five"}\n')
    expect((await varve('get', 'url', '--db', '6', '-u', url)).code).toBe(1)
    expect((await varve('backup', 'data', 'backups', '-u', url)).code).toBe(2)
  })

  test('logs in, and never prints the password', async () => {
    await using guarded = await startServer({ password: 'se:cr@t' })
    const at = `127.0.0.1:${guarded.port}`
    const ended = await varve('set', 'a', '1', '-u', `redis://root:se%3Acr%40t@${at}/1`)
    expect(ended).toEqual({ code: 0, stdout: 'OK\n', stderr: expect.stringContaining('VARVE_PASSWORD') })
    const withVariable = { env: { ...env, VARVE_PASSWORD: 'se:cr@t' } }
    expect((await run(['get', 'a', '-u', `redis://root@${at}/1`], withVariable)).stdout).toBe('1\n')
    for (const [url, code] of [
      [`redis://root:hidden@${at}`, 3],
      [`http://root:hidden@${at}`, 2],
      [`redis://root:hidden%@${at}`, 2],
      [`redis://root:hidden@${at}/16`, 2],
      [`redis://root:hidden@${at}?db=1`, 2],
      ['redis:hidden', 2]
    ] as const) {
      const refused = await varve('get', 'a', '-u', url)
      expect([url, refused]).toEqual([url, { code, stdout: '', stderr: expect.not.stringContaining('hidden') }])
    }
  })
})

test('set --ttl takes seconds, or a duration with a unit', async () => {
  for (const [ttl, ms] of Object.entries({ 600: 6e5, '90m': 54e5, '700000ms': 7e5 })) {
    const before = Date.now()
    expect(await printed('set', 'brief', 'v', '--ttl', ttl)).toBe('OK\n')
    const setAt = Number(await sent('PEXPIRETIME brief\n', '--json')) - ms
    expect([setAt >= before, setAt <= Date.now()]).toEqual([true, true])
  }
  for (const ttl of ['0', '-1', 'soon', '']) expect((await varve('set', 'brief', 'v', '--ttl', ttl)).code).toBe(2)
})

test('five rows import without progress', async () => {
  const file = join(server.directory, 'five.csv')
  writeFileSync(file, 'key,value\na,1\nb,2\nc,3\nd,4\ne,5\n')
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  const ended = await varve('import', file).finally(() => now.mockRestore())
  expect(ended).toEqual({ code: 0, stdout: expect.stringMatching(/^5 entries in /), stderr: '' })
})
