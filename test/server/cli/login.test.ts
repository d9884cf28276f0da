// Tests logins, TLS and `varve user` on a server with a password.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { makeCertificates } from '../support/certificates.ts'
import { useCheapHashes } from '../support/users.ts'
import { run as varve } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

useCheapHashes()

let server: LocalServer
let env: Readonly<Record<string, string>>

beforeAll(async () => {
  server = await startServer({ password: 'hunter2' })
  env = { XDG_CONFIG_HOME: join(server.directory, 'config') }
})

afterAll(() => server[Symbol.asyncDispose]())

const as = (user: string, password: string, args: readonly string[], input?: string | Buffer) =>
  varve([...args, '--port', String(server.port), ...(user === '' ? [] : ['--user', user])], {
    env: { ...env, ...(password === '' ? {} : { VARVE_PASSWORD: password }) },
    ...(input === undefined ? {} : { input })
  })

describe('logging in', () => {
  test('takes the password from the environment or a file', async () => {
    expect((await as('root', 'hunter2', ['set', 'a', '1'])).stdout).toBe('OK\n')
    const file = join(server.directory, 'password')
    writeFileSync(file, 'hunter2\n')
    const { stdout } = await varve(['get', 'a', '--port', String(server.port), '--user', 'root'], {
      env: { ...env, VARVE_PASSWORD_FILE: file }
    })
    expect(stdout).toBe('1\n')
  })

  test('without a login or password the error says how to log in', async () => {
    const { code, stderr } = await as('', '', ['get', 'a'])
    expect(code).toBe(1)
    expect(stderr).toMatch(/answered: .* Log in with --user\.\n$/)
    const silent = await as('root', '', ['get', 'a'])
    expect([silent.code, silent.stderr]).toEqual([
      2,
      'Give the password of root by VARVE_PASSWORD or VARVE_PASSWORD_FILE.\n'
    ])
  })

  test('ping works without a login', async () => {
    expect((await as('', '', ['ping'])).stdout).toMatch(/^PONG \(.* ms, asks for a login\)\n$/)
    expect(JSON.parse((await as('', '', ['ping', '--json'])).stdout)).toMatchObject({ ok: true, asksForLogin: true })
  })

  test('a wrong password exits with 3 and is not printed', async () => {
    const { code, stderr } = await as('root', 'letmein', ['get', 'a'])
    expect(code).toBe(3)
    expect(stderr).toContain('refuses the login')
    expect(stderr).not.toContain('letmein')
  })
})

describe('users', () => {
  const root = (args: readonly string[], input?: string | Buffer) => as('root', 'hunter2', args, input)

  test('are added with a password from stdin, listed and removed', async () => {
    // The list contains random salts and hashes, in which a short password could occur by chance.
    const password = 'analytical-engine'
    const rights = ['--role', 'write', '--prefix', 'app:', '--prefix', 'all:']
    const made = await root(['user', 'add', 'ada', ...rights], `${password}\n`)
    expect(made).toEqual({ code: 0, stdout: 'ada may write from now on\n', stderr: '' })
    expect((await as('ada', password, ['set', 'app:1', 'x'])).code).toBe(0)
    const refused = await as('ada', password, ['set', 'other', 'x'])
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('answered: ')])
    const listed = await root(['user', 'list', '--json'])
    expect(listed.stdout).not.toContain(password)
    const users = JSON.parse(listed.stdout) as { name: string; rules: string[] }[]
    expect(users.find(({ name }) => name === 'ada')?.rules).toEqual(expect.arrayContaining(['on', '~app:*', '~all:*']))
    expect((await root(['user', 'list'])).stdout).toMatch(/^ada on .*~app:\*/m)
    expect((await root(['user', 'del', 'ada'])).stdout).toBe('ada is removed\n')
    const again = await root(['user', 'del', 'ada'])
    expect([again.code, again.stderr]).toEqual([1, 'There is no user ada.\n'])
    expect((await as('ada', password, ['ping'])).code).toBe(3)
  })

  test.each(['latin1', 'utf16le'] as const)('get no password from stdin in %s', async (encoding) => {
    const { code, stderr } = await root(['user', 'add', 'zoe'], Buffer.from('Käse\n', encoding))
    expect([code, stderr]).toEqual([1, expect.stringContaining('Save the file as UTF-8')])
    expect((await root(['user', 'list'])).stdout).not.toContain('zoe')
  })

  test('keep the permissions that no flag names, and get only the channels of their prefix', async () => {
    const rulesAfter = async (flags: string, password = 'pw'): Promise<string | undefined> => {
      expect(await root(['user', 'add', 'eve', ...flags.split(' ').filter(Boolean)], password)).toMatchObject({
        code: 0
      })
      return /^eve on (.*)$/m.exec((await root(['user', 'list'])).stdout)?.[1]
    }
    const first = '~e:* %R~r:* &e:* +@read +@write -@dangerous -info'
    expect(await rulesAfter('--role write --prefix e: --read-prefix r: --deny @dangerous --deny info', 'old')).toBe(
      first
    )
    expect([await rulesAfter(''), await rulesAfter('--role write')]).toEqual([first, first])
    expect([(await as('eve', 'old', ['ping'])).code, (await as('eve', 'pw', ['get', 'x'])).code]).toEqual([3, 1])
    expect(await rulesAfter('--allow info --prefix f:')).toBe('~f:* &e:* +@read +@write -@dangerous +info')
    expect(await rulesAfter('--role read --channel n:')).toBe('~f:* &n:* +@read -@dangerous')
    expect(await rulesAfter('--role admin --deny del')).toBe('~f:* &n:* +@all -del')
    await root(['user', 'del', 'eve'])
    expect(await rulesAfter('--read-prefix r:')).toBe('%R~r:* +@read')
    await root(['user', 'del', 'eve'])
    expect(await rulesAfter('')).toBe('~* &* +@read')
    await root(['user', 'del', 'eve'])
  })

  test.each([
    [['--role none'], '~* -@read'],
    [['--role none --prefix a: --allow get'], '~a:* -@read +get'],
    [['--role none --channel x'], '~* &x* -@read'],
    [['--role none --channel x --allow subscribe'], '~* &x* -@read +subscribe'],
    [['--role none --allow PSUBSCRIBE'], '~* &* -@read +psubscribe'],
    [['--role none --prefix a: --allow @pubsub'], '~a:* &a:* -@all +@pubsub'],
    [['--role none --channel x', '--role write'], '~* &x* +@read +@write'],
    [['--role write', '--role none', '--role read'], '~* &* +@read'],
    [['--role none --deny @pubsub', '--role read'], '~* +@read -@pubsub']
  ])('get channels and their commands by %j', async (calls, rules) => {
    for (const flags of calls) expect((await root(['user', 'add', 'nn', ...flags.split(' ')], 'pw')).code).toBe(0)
    const { stdout } = await root(['user', 'list'])
    await root(['user', 'del', 'nn'])
    expect(/^nn on (.*)$/m.exec(stdout)?.[1]).toBe(rules)
  })

  test('need a password and a plain prefix', async () => {
    expect((await root(['user', 'add', 'bob'], '\n')).stderr).toBe('A password is not empty.\n')
    expect((await root(['user', 'add', 'bob', '--prefix', 'a*'], 'pw\n')).code).toBe(2)
    expect((await root(['user', 'add', 'bob', '--role', 'king'], 'pw\n')).code).toBe(2)
  })
})

test('TLS: a self-signed certificate is trusted only with --ca', async () => {
  const { cert, key } = makeCertificates(server.directory).stranger
  await using secure = await startServer({ tls: { cert, key, ca: undefined, clientAuth: false } })
  const ask = (...flags: string[]) => varve(['ping', '--port', String(secure.port), ...flags], { env })
  expect((await ask('--tls', '--ca', cert)).stdout).toMatch(/^PONG/)
  expect((await varve(['ping', '-u', `rediss://127.0.0.1:${secure.port}`], { env })).stderr).toContain(
    'not signed by a trusted CA'
  )
  const untrusted = await ask('--tls')
  expect([untrusted.code, untrusted.stderr]).toEqual([
    3,
    expect.stringContaining('name its certificate authority with --ca')
  ])
  expect((await ask()).code).toBe(3)
})
