// Imports from running servers of Redis 7.0, Redis 8.8, Valkey 9 and varve, and checks them with `varve doctor`.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { mockRedis } from '../../server/cli/support/mock-redis.ts'
import { startRedisCluster } from '../../server/support/redis-server.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { program, tracked } from '../../support/varve.ts'
import { type Content, connectTo, contentOf } from './support/content.ts'
import { fill, libraries } from './support/fill.ts'
import { products, redis7 } from './support/products.ts'

const urlOf = ({ port }: { readonly port: number }): string => `redis://127.0.0.1:${port}`

/** Imports into a new server, which must then have the content. */
async function expectImport(args: readonly string[], method: string, content: Content, env = {}): Promise<void> {
  await using target = await startServer()
  const { code, stdout, stderr } = await varve(['import', ...args, '--port', String(target.port), '--json'], { env })
  expect(code, stderr).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject({ method, entries: Object.keys(content.keys).length })
  expect(await contentOf(target)).toEqual(content)
}

describe.each(products.map((product) => [product.name, product] as const))('%s', (_, product) => {
  test.runIf(product.isThere())('every key reads the same after each method', async () => {
    await using redis = await product.start()
    await using wire = await connectTo(redis)
    await fill(redis)
    const content = await contentOf(redis)
    await expectImport([urlOf(redis)], 'replica', content)
    await wire.call('CONFIG', 'SET', 'repl-diskless-sync', 'no')
    await expectImport([urlOf(redis)], 'replica', content)
    await wire.call('ACL', 'SETUSER', 'hosted', 'on', '>secret', '~*', '+@all', '-@dangerous')
    await expectImport([urlOf(redis).replace('//', '//hosted@')], 'scan', content, { VARVE_SOURCE_PASSWORD: 'secret' })
    const { stdout } = await varve(['doctor', urlOf(redis)])
    expect(stdout).toContain(`all ${Object.keys(content.keys).length} keys`)
    expect(stdout).not.toMatch(/BAD +(types|limits|databases)|not checked/)
  })
})

describe.runIf(redis7.isThere())('Redis 7.0', () => {
  test('varve is a source too', async () => {
    await using redis = await redis7.start()
    await using source = await startServer()
    await fill(redis)
    expect((await varve(['import', urlOf(redis), '--port', String(source.port)])).code).toBe(0)
    const content = await contentOf(redis)
    await expectImport([urlOf(source)], 'replica', content)
    await expectImport([urlOf(source), '--method', 'scan'], 'scan', content)
  })

  test('TLS with its own CA, a client certificate and a password in a file', async () => {
    using directory = temporaryDirectory()
    const file = (name: string) => join(directory.path, name)
    await varve(['certs', directory.path, '127.0.0.1'])
    await varve(['certs', directory.path, '--client', 'ada'])
    writeFileSync(file('password'), 'open sesame\n')
    const [port] = await steadyPorts(1)
    const options = ['--tls-port', String(port), '--tls-ca-cert-file', file('ca.pem'), '--requirepass', 'open sesame']
    await using redis = await redis7.start({
      options: [...options, '--tls-cert-file', file('cert.pem'), '--tls-key-file', file('key.pem')]
    })
    const login = { port: redis.port, password: 'open sesame' }
    await using wire = await connectTo(login)
    await wire.call('SET', 'large', readFileSync(process.execPath).subarray(0, 2 ** 20))
    const [url, env] = [`rediss://127.0.0.1:${port}`, { VARVE_SOURCE_PASSWORD_FILE: file('password') }]
    const ca = ['--source-ca', file('ca.pem')]
    const both = [...ca, '--source-cert', file('client-ada.pem'), '--source-key', file('client-ada-key.pem')]
    for (const method of ['replica', 'scan']) {
      await expectImport([url, ...both, '--method', method], method, await contentOf(login), env)
    }
    expect((await varve(['doctor', url, ...both], { env })).code).toBe(0)
    const faults = [
      [[url, '--ca', file('ca.pem')], 'with --source-ca'],
      [[url, ...ca], 'give --source-cert'],
      [[url.replace('rediss', 'redis')], 'begin the URL with rediss://']
    ] as const
    for (const [args, advice] of faults) {
      const ended = await varve(['import', ...args, '--dry-run'], { env })
      expect(ended).toMatchObject({ code: 3, stderr: expect.stringContaining(advice) })
    }
  })

  test('--source-insecure accepts a certificate of another host, and without --source-ca that of any CA', async () => {
    using directory = temporaryDirectory()
    const file = (name: string) => join(directory.path, name)
    await varve(['certs', file('other'), '127.0.0.1'])
    await varve(['certs', directory.path, 'other.example'])
    const [port] = await steadyPorts(1)
    const own = ['--tls-cert-file', file('cert.pem'), '--tls-key-file', file('key.pem')]
    await using _ = await redis7.start({ options: ['--tls-port', String(port), '--tls-auth-clients', 'no', ...own] })
    const read = (...flags: string[]) => varve(['import', `rediss://127.0.0.1:${port}`, '--dry-run', ...flags])
    expect(await read()).toMatchObject({ code: 3, stderr: expect.stringContaining('--source-insecure') })
    expect(await read('--source-insecure')).toMatchObject({ code: 0, stderr: expect.stringContaining('not verified') })
    expect((await read('--source-insecure', '--source-ca', file('other/ca.pem'))).code).toBe(3)
    expect((await read('--source-ca', file('ca.pem'))).code).toBe(3)
    expect((await read('--source-insecure', '--source-ca', file('ca.pem'))).code).toBe(0)
  })

  test('a replica gives its data, and says so if it has lost its master', async () => {
    await using master = await redis7.start()
    await using replica = await redis7.start({ options: ['--replicaof', '127.0.0.1', String(master.port)] })
    await using wire = await connectTo(master)
    await wire.call('SET', 'a', 1)
    await expect.poll(async () => Object.keys((await contentOf(replica)).keys)).toEqual(['0 a'])
    const content = await contentOf(master)
    await expectImport([urlOf(replica)], 'replica', content)
    await master.stop()
    await using other = await connectTo(replica)
    await expect.poll(async () => String(await other.call('INFO', 'replication'))).toContain('master_link_status:down')
    const lost = await varve(['import', urlOf(replica), '--dry-run', '--source-timeout', '0.5'])
    expect(lost.stderr).toMatch(/a replica without its master|sent nothing/)
    await expectImport([urlOf(replica), '--method', 'scan'], 'scan', content)
  })

  test('all masters of Redis Cluster are imported, and their libraries once', async () => {
    await using one = await startRedisCluster()
    await using other = await startRedisCluster()
    await using first = await connectTo(one)
    await using second = await connectTo(other)
    await first.call('CLUSTER', 'ADDSLOTSRANGE', 0, 8_191)
    await second.call('CLUSTER', 'ADDSLOTSRANGE', 8_192, 16_383)
    const [, bus] = (await second.call('CONFIG', 'GET', 'cluster-port')) as Buffer[]
    await first.call('CLUSTER', 'MEET', '127.0.0.1', other.port, String(bus))
    for (const wire of [first, second]) {
      await expect.poll(async () => String(await wire.call('CLUSTER', 'INFO'))).toContain('cluster_state:ok')
      await wire.call('FUNCTION', 'LOAD', libraries['basics'] as string)
    }
    await first.call('SET', 'b', 'of the first')
    await second.call('RPUSH', 'a', 'of the second')
    const [a, b] = await Promise.all([one, other].map((node) => contentOf(node, { databases: [0] })))
    const content = { keys: { ...a?.keys, ...b?.keys }, libraries: a?.libraries ?? {} }
    for (const method of ['replica', 'scan']) await expectImport([urlOf(other), '--method', method], method, content)
  })
})

describe('the download is removed', () => {
  test.each([
    ['SIGINT', 130],
    ['SIGTERM', 143],
    ['SIGHUP', 129]
  ] as const)('after %s', async (signal, code) => {
    using directory = temporaryDirectory()
    using redis = await mockRedis({ on: { PSYNC: () => '$100\r\nREDIS' } })
    const env = { ...process.env, TMPDIR: directory.path }
    const child = tracked(spawn(process.execPath, [program, 'import', redis.url, '--dry-run'], { env }))
    await expect.poll(() => redis.requests).toContain('PSYNC ? -1')
    expect(readdirSync(directory.path)).toHaveLength(1)
    child.kill(signal)
    expect([await once(child, 'close'), readdirSync(directory.path)]).toEqual([[code, null], []])
  })

  test.runIf(redis7.isThere())('if it cannot be written', async () => {
    using directory = temporaryDirectory()
    await using redis = await redis7.start()
    await using wire = await connectTo(redis)
    await wire.call('DEBUG', 'POPULATE', 1_000)
    const limited = ['-c', 'ulimit -f 1; exec "$@"', 'sh', process.execPath, program]
    const { status, stderr } = spawnSync('sh', [...limited, 'import', urlOf(redis), '--dry-run'], {
      env: { ...process.env, TMPDIR: directory.path }
    })
    expect([status, String(stderr)]).toEqual([
      1,
      expect.stringContaining(`cannot be stored in ${directory.path}: cannot write: File too large`)
    ])
    expect(readdirSync(directory.path)).toEqual([])
  })
})
