// Tests what users of Redis and of other stores type first: it works, or the error names the equivalent.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { withRedisFlags } from '../../../server/cli/serve/redis-flags.ts'
import { serveCommand } from '../../../server/cli/serve/serve.ts'
import { run } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

let server: LocalServer
const at = (name: string): string => join(server.directory, name)

const varve = (line: string, input = '') =>
  run(
    line.split(' ').map((word) => (word.endsWith('.conf') ? at(word) : word)),
    { env: { XDG_CONFIG_HOME: at('config') }, input }
  )

beforeAll(async () => {
  server = await startServer()
  await varve(`config set port ${server.port}`)
  writeFileSync(at('redis.conf'), '# Redis\r\nrequirepass hunter2\r\n\r\nbind 127.0.0.1 -::1\r\n# more\r\nhz 10\r\n')
  writeFileSync(at('colon.conf'), 'requirepass "hunter2: x"\n')
  writeFileSync(at('password.conf'), 'hunter2\n')
})

afterAll(() => server[Symbol.asyncDispose]())

test('other names of commands, and the flags of redis-cli', async () => {
  expect(await varve('put k v -n 2')).toEqual({ code: 0, stdout: 'OK\n', stderr: '' })
  expect((await varve('-n 2 GET k')).stdout).toBe('v\n')
  expect((await varve('cli --db 2', 'GET k')).stdout).toBe('"v"\n')
  expect((await varve('delete k -n 2')).code).toBe(0)
  expect((await varve('get k -n 2')).code).toBe(1)
  expect((await varve('start -h')).stdout).toContain('Usage: varve serve')
  expect(await varve('version')).toEqual(await varve('--version'))
})

test.each(['--loglevel notice --appendfsync always', '--loglevel info --appendfsync sync'])(
  'the flags of redis-server take the words of Redis and of varve: %s',
  (line) => {
    const command = serveCommand()
    command.parseOptions(line.split(' '))
    expect(withRedisFlags(command, {})).toEqual({ 'logging.level': 'info', 'storage.durability': 'sync' })
  }
)

test.each([
  ['serve --requirepass hunter2', 'VARVE_AUTH_PASSWORD'],
  ['serve --requirepass=hunter2', 'auth.password_file'],
  ['serve --password=hunter2', 'auth.password_file'],
  ['serve --tls-key-file-pass=hunter2', "unknown option '--tls-key-file-pass'"],
  ['--requirepass hunter2', 'auth.password_file'],
  ['serve --replicaof localhost 6379', 'peers'],
  ['serve --protected-mode no', '--insecure'],
  ['serve --daemonize yes', 'foreground'],
  ['serve --save 60 1', 'backup.every'],
  ['serve --bind 127.0.0.1 ::1', 'one address'],
  ['serve --maxmemory much', 'storage.max_size'],
  ['serve --maxmemory-policy lru', 'allkeys-lru'],
  ['serve --dir a --data-dir b', 'storage.data_dir'],
  ['serve --dir s3://me:hunter2@bucket', 'storage.data_dir'],
  [
    'serve -f redis.conf',
    /redis.conf:2: requirepass: .*auth.password_file.*redis.conf:4: bind: .*server.host.*lines: 6/s
  ],
  ['start redis.conf', 'configuration of Redis'],
  ['serve redis.conf -f colon.conf', 'only one'],
  ['serve .', '--data-dir'],
  ['redis.conf', 'varve serve'],
  ['config check colon.conf', 'auth.password_file'],
  ['serve -f password.conf', 'must be a map'],
  ['get k -a hunter2', 'VARVE_PASSWORD'],
  ['get k -ahunter2', 'VARVE_PASSWORD'],
  ['-p 1 -a hunter2 get k', 'VARVE_PASSWORD'],
  ['ping --pass=hunter2', 'VARVE_PASSWORD'],
  ['auth hunter2', 'VARVE_PASSWORD'],
  ['redis://:hunter2@localhost', 'varve shell --url'],
  ['--cacert missing.conf get k', 'missing.conf cannot be read'],
  ['--verison', 'Did you mean --version?'],
  ['--scan', 'varve scan'],
  ['-p 1', 'varve shell'],
  ['keys *', 'varve scan'],
  ['hset h f v', 'varve shell'],
  ['set k v EX 10', '--ttl'],
  ['stop', 'SHUTDOWN'],
  ['CONFIG SET timeout 5', 'varve shell'],
  ['config resetstat', 'varve shell'],
  ['serve --loglevel loud', 'logging.level'],
  ['config get maxmemory', 'varve config print'],
  ['config set requirepass hunter2', 'auth.password_file']
])('varve %s names the equivalent, and no password', async (line, equivalent) => {
  const { code, stdout, stderr } = await varve(line)
  expect([code, stdout]).toEqual([2, ''])
  expect(stderr).toMatch(equivalent)
  expect(stderr).not.toContain('hunter2')
})

test.each([
  ['requirepass hunter2', 'auth.password_file'],
  ['appendfsync always', 'storage.durability'],
  ['loglevel debug', 'logging.level'],
  ['save "60 1"', 'backup.every']
])('CONFIG SET %s names the equivalent', async (words, equivalent) => {
  const { code, stdout } = await varve('shell', `CONFIG SET ${words}`)
  expect([code, stdout]).toEqual([1, expect.stringContaining(equivalent)])
  expect(stdout).not.toContain('hunter2')
})
