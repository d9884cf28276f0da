// `varve import --users` with ACL files. test/system/redis/users.test.ts compares the rights with those in real servers.
import { createHash } from 'node:crypto'
import { beforeAll, expect, test } from 'vitest'
import { hasRole } from '../../../../server/core/auth/command-rules.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { userOfLine } from '../../../../server/migration/import/redis/acl-lines.ts'
import { run } from '../../cli/support/in-process.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { rules } from '../../core/auth/support/records.ts'
import { connectTo } from '../../support/ask.ts'
import { useCheapHashes } from '../../support/users.ts'

beforeAll(useCheapHashes)

const hash = `#${createHash('sha256').update('pw').digest('hex')}`
const file = `# A comment
user default on nopass ~* &* +@all
user root on ${hash} ~* +get
user app on >pw ~app:* ~a?b &news:* &*x +@all -@dangerous (~other* +get) +bf.add -select +select|0

user writer on ${hash} ~* allchannels +@write
user away off ${hash} ~* +@all
user some on ${hash} ~* db=1 +@all
user later on ${hash} ~* role=x +@all
user bad on #12 ~* +@all
`

const importing = (port: number, input: string | Buffer, ...flags: string[]) =>
  run(['import', '-', '--users', '--port', String(port), ...flags], { input, env: { VARVE_PASSWORD: 'secret' } })

test('the users get no more rights, and each lost rule is reported', async () => {
  await using server = await startServer({ password: 'secret' })
  const { code, stdout } = await importing(server.port, file, '--user', 'root', '--json')
  const { users } = JSON.parse(stdout) as { users: { name: string; outcome: string; lost: { rule: string }[] }[] }
  expect([
    code,
    ...users.map(({ name, outcome, lost }) => [name, outcome, ...lost.map(({ rule }) => rule)].join(' '))
  ]).toEqual([
    1,
    'default imported nopass',
    'root exists',
    'app imported ~a?b &*x (~other* +get) +bf.add +select|0',
    'writer imported',
    'away imported',
    'some refused db=1',
    'later refused role...',
    'bad refused'
  ])
  const ask = await connectTo({ port: server.port })
  const codes = async (...lines: string[]) => {
    const replies: string[] = []
    for (const line of lines) replies.push((await ask(line)).split(' ')[0] as string)
    return replies.join(' ')
  }
  expect(await codes('AUTH pw', 'AUTH away pw', 'AUTH some pw', 'AUTH root pw')).toMatch(/^(-WRONGPASS ?){4}$/)
  expect(await codes('AUTH writer pw', 'SET a 1', 'GET a', 'PUBLISH c 1', 'INFO', 'CAS a 1 2', 'JSON.SET j $ 1')).toBe(
    `+OK +OK${' -NOPERM'.repeat(5)}`
  )
  expect(await codes('AUTH app pw', 'GET app:1', 'GET other', 'SELECT 0', 'RANGE app:a app:b')).toBe(
    `+OK $-1${' -NOPERM'.repeat(3)}`
  )
})

test('the rules within a selector or a password do not become rules of the user', () => {
  // Redis lists the selector with the patterns `f(1)` and `g` in this way.
  expect(userOfLine('user a on ~* -@all (~f(1) ~g resetchannels -@all +set +get)', undefined)?.rules).toBeUndefined()
  expect(userOfLine('\tuser a on >pw\t+@all\t', undefined)?.rules).toEqual(
    expect.arrayContaining(['>pw\t+@all', '-get'])
  )
})

test('nothing is written by a dry run, from a wrong file or varve, or to a server without users', async () => {
  await using server = await startServer()
  const dry = await importing(server.port, file, '--dry-run')
  expect(dry.stderr).toContain('app lacks the rule +select|0: varve has no rules for a first argument.')
  expect((await importing(server.port, `${file}requirepass x`)).stderr).toMatch(/Line 11 does not begin/)
  expect((await importing(server.port, `${file}user app`)).stderr).toMatch(/Line 11 describes app a second time/)
  expect((await importing(server.port, file)).stderr).toMatch(/The target has no users/)
  expect((await run(['import', `redis://127.0.0.1:${server.port}`, '--users', '--dry-run'])).stderr).toMatch(/of varve/)
  expect(await (await connectTo({ port: server.port }))('PING')).toBe('+PONG')
})

test('a user of Redis is an administrator in the console only with all commands, and its rules stay short', async () => {
  const users = new Users()
  await users.seed('root', Buffer.from('root'))
  const userWith = async (text: string) => {
    expect(await users.change('ann', rules(`reset on ${hash} ${text}`), { commands })).toBeUndefined()
    return users.get('ann') as NonNullable<ReturnType<Users['get']>>
  }
  for (const text of ['+@all -acl', '+@admin', '+@slow', '+@dangerous', '+@all -@dangerous -@bloom'])
    expect(hasRole(await userWith(text), 'admin'), text).toBe(false)
  expect((await userWith('+@all -@dangerous')).rules.length).toBeLessThan(25)
  expect(await userWith('-@all +@all')).toMatchObject({ role: 'admin', rules: [] })
})

test('an ACL file is UTF-8, with or without a mark', async () => {
  const line = 'user zoë on >Käse ~* +@all\r\n'
  expect((await importing(1, `\ufeff${line}`, '--dry-run')).stdout).toMatch(/^1 user would be imported/)
  for (const encoding of ['latin1', 'utf16le'] as const) {
    const { code, stderr } = await importing(1, Buffer.from(line, encoding), '--dry-run')
    expect([code, stderr]).toEqual([1, expect.stringContaining('stdin is not text in UTF-8. Save the file as UTF-8.')])
  }
})
