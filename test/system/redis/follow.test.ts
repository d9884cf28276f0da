// `varve import --follow` from real servers, through kills, broken connections and failovers of both sides.
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { serve } from '../../../server/start/index.ts'
import type { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { scratch } from '../../support/directory.ts'
import { randomOf } from '../../support/random.mjs'
import { skipUnless } from '../../support/skip.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'
import { needsEtcd, ShardProcesses } from '../shards/support/shards.ts'
import { connectTo, contentOf, type Reachable } from './support/content.ts'
import { fill, libraries } from './support/fill.ts'
import { finish, follow, importArgs, keepWriting } from './support/following.ts'
import { type Product, products, redis7, redis8 } from './support/products.ts'
import { randomWrites } from './support/random-writes.ts'

const withoutTimes = { hasSeenTimes: false }

async function startSource(product: Product = redis7, ...options: string[]) {
  const redis = await product.start({ options: ['--repl-backlog-size', '32mb', '--hz', '100', ...options] })
  const wire = await connectTo(redis)
  return { ...redis, wire, [Symbol.asyncDispose]: () => wire.close().then(redis.stop) }
}

const untilSays = (wire: Wire, request: string, text: string): Promise<void> =>
  expect.poll(async () => String(await wire.request(request.split(' ')))).toContain(text)

async function startReplica(product: Product, master: Reachable) {
  const replica = await startSource(product, '--replicaof', '127.0.0.1', String(master.port))
  await untilSays(replica.wire, 'INFO', 'master_link_status:up')
  return replica
}

const keysOf = async (...servers: Reachable[]): Promise<object> =>
  Object.assign({}, ...(await Promise.all(servers.map(async (one) => (await contentOf(one, { databases: [0] })).keys))))

describe.each(products)('$name', (product) => {
  const tier = product === redis8 ? {} : { tags: 'long' }

  test.runIf(product.isThere())('after random writes, the target is like a replica of the source', tier, async () => {
    const draw = randomWrites(randomOf(36))
    await using source = await startSource(product, '--repl-diskless-sync', product === redis7 ? 'no' : 'yes')
    await using target = await startServer()
    const [{ wire }, args] = [source, importArgs(source, target)]
    const write = (count: number) => Promise.allSettled(draw(count).map((words) => wire.request(words)))
    await fill(source, { databases: [9] })
    await write(500)
    await using replica = await startReplica(product, source)
    await using running = follow(args, '--compare', 'none')
    await running.event('copied')
    await write(1_500)
    await wire.call('CLIENT', 'KILL', 'TYPE', 'replica')
    await wire.call('SWAPDB', 9, 3)
    await wire.call('FUNCTION', 'DELETE', 'basics')
    await wire.call('FUNCTION', 'LOAD', libraries['basics']?.replace('basics', 'later') as string)
    await write(1_500)
    await running.caughtUp(wire)
    await wire.call('WAIT', 2, 0)
    await finish(args)
    expect(await contentOf(target, withoutTimes)).toEqual(await contentOf(replica, withoutTimes))
    expect([(await running.ended).code, running.all('copied').length, running.all('replaced').length]).toEqual([
      0, 1, 1
    ])
  })

  test.runIf(product.isThere())(
    'a directory keeps what the source extends while the import is down',
    tier,
    async () => {
      await using source = await startSource(product)
      const [{ wire }, path] = [source, scratch()]
      const args = importArgs(source, path)
      const fields = ['FIELDS', 700, ...Array.from({ length: 700 }, (_, i) => `f${i}`)]
      const hasFields = product !== redis7
      await wire.call('SELECT', 2)
      await wire.request(['HSET', 'hash', ...fields.slice(2).flatMap((field) => [field, 'v'])])
      if (hasFields) await wire.call('HSETEX', 'copied', 'EX', 9_000, 'FIELDS', 1, 'f0', 'v')
      await using running = follow(args)
      await running.event('copied')
      await running.kill()
      // The import gets to these expiry times only after they have passed. In a script, the source's time stands still.
      const extending = `
      redis.call('SET', 'key', 'v', 'PX', 20) redis.call('APPEND', 'key', 'w') redis.call('EXPIRE', 'key', 9000, 'GT')
      redis.call('SET', 'gone', 'v', 'PX', 20) redis.call('SET', 'late', 'v', 'PXAT', '9000000000000')
      if #ARGV == 0 then return end
      redis.call('HPEXPIRE', 'hash', 20, unpack(ARGV))
      redis.call('RESTORE', 'restored', 9000000, redis.call('DUMP', 'hash'))
      for _, key in ipairs({'hash', 'restored'}) do redis.call('HEXPIRE', key, 8000, 'GT', unpack(ARGV)) end`
      await wire.request(['EVAL', extending, 0, ...(hasFields ? fields : [])])
      await sleep(30)
      await finish(args)
      await using varve = await serve({ path, port: 0 })
      const target = { port: varve.port as number, database: 2 }
      const content = await contentOf(target)
      expect(content).toEqual(await contentOf(source))
      expect(content.keys['2 key']?.value).toBe('vw')
      await using own = await connectTo(target)
      for (const key of hasFields ? ['hash', 'restored', 'copied'] : []) {
        const request = ['HPEXPIRETIME', key, ...fields]
        expect(await own.request(request)).toEqual(await wire.request(request))
      }
    }
  )

  test.runIf(product.isThere())('a Redis Cluster, with a failover and a move of a slot', { tags: 'long' }, async () => {
    const buses = (await steadyPorts(3)).map(String)
    const start = (at: number) => startSource(product, '--cluster-enabled', 'yes', '--cluster-port', `${buses[at]}`)
    await using one = await start(0)
    await using other = await start(1)
    await using spare = await start(2)
    await using target = await startServer()
    const nodes = [one, other, spare]
    const [oneId = '', otherId = '', spareId = ''] = (
      await Promise.all(nodes.map(({ wire }) => wire.call('CLUSTER', 'MYID')))
    ).map(String)
    await one.wire.call('CLUSTER', 'ADDSLOTSRANGE', 0, 8_191)
    await other.wire.call('CLUSTER', 'ADDSLOTSRANGE', 8_192, 16_383)
    for (const [at, { port }] of nodes.entries())
      for (const { wire } of nodes.slice(0, at)) await wire.call('CLUSTER', 'MEET', '127.0.0.1', port, `${buses[at]}`)
    for (const { wire } of nodes) await untilSays(wire, 'CLUSTER INFO', 'cluster_state:ok')
    await spare.wire.call('CLUSTER', 'REPLICATE', oneId)
    await Promise.all([one.wire.call('INCR', 'b'), one.wire.call('INCR', 'c'), other.wire.call('RPUSH', 'a', 1)])
    const args = importArgs(one, target)
    await using running = follow(args)
    expect(await running.event('compared')).toMatchObject({ keys: 3, differences: 0 })
    await one.wire.call('INCR', 'b')
    await one.wire.call('WAIT', 2, 0)
    await one.stop()
    await spare.wire.call('CLUSTER', 'FAILOVER', 'TAKEOVER')
    await spare.wire.call('INCR', 'b')
    await running.caughtUp(spare.wire)
    expect([await keysOf(target), running.all('copied').length]).toEqual([await keysOf(spare, other), 1])

    await untilSays(other.wire, 'CLUSTER SLOTS', `8191,127.0.0.1,${spare.port}`)
    await other.wire.call('CLUSTER', 'SETSLOT', 3_300, 'IMPORTING', spareId)
    await spare.wire.call('CLUSTER', 'SETSLOT', 3_300, 'MIGRATING', otherId)
    await spare.wire.call('MIGRATE', '127.0.0.1', other.port, 'b', 0, 60_000)
    for (const { wire } of [other, spare]) await wire.call('CLUSTER', 'SETSLOT', 3_300, 'NODE', otherId)
    await running.event('copied', 2)
    expect(await other.wire.call('INCR', 'b')).toBe(4)
    await finish(importArgs(other, target))
    expect(await keysOf(target)).toEqual(await keysOf(spare, other))
  })
})

describe.runIf(redis7.isThere())('Redis 7.0', () => {
  test('a cluster gets each write once, while its leader, the import and the source are killed', {
    tags: 'long'
  }, async () => {
    await using source = await startSource()
    await using replica = await startReplica(redis7, source)
    await using cluster = await ClusterProcesses.start(withoutElections)
    const first = await cluster.leader()
    const stop = keepWriting(source.wire)
    await using killed = follow(importArgs(source, first))
    await killed.event('copied')
    await killed.caughtUp(source.wire)
    await killed.kill()
    await using running = follow(importArgs(source, first), '--compare', 'full')
    expect(await running.event('compared')).toMatchObject({ differences: 0 })
    await cluster.kill(first)
    const leader = await cluster.leader(cluster.nodes.filter((node) => node !== first))
    await stop()
    await source.wire.call('WAIT', 2, 0)
    await source.stop()
    await replica.wire.call('REPLICAOF', 'NO', 'ONE')
    await replica.wire.call('INCR', 'a')
    await running.caughtUp(replica.wire)
    for (const node of cluster.nodes.filter((node) => node !== first)) {
      await using client = await connectTo(node)
      await expect(client.call('SET', 'early', 1)).rejects.toThrow('an import from Redis is open')
    }
    expect(await running.event('status')).toMatchObject({ lagMs: expect.any(Number), lagBytes: expect.any(Number) })
    await finish(importArgs(replica, cluster.nodes.find((node) => node !== first && node !== leader) ?? leader))
    expect([await keysOf(leader), running.all('copied')]).toEqual([await keysOf(replica), []])
  })

  test.runIf(skipUnless(...needsEtcd))(
    'shards get a new copy after a move of slots, and resume from different offsets',
    { tags: 'long' },
    async () => {
      await using source = await startSource()
      await using shards = await ShardProcesses.start({ groups: { a: 1, b: 1 } })
      await shards.join()
      const [args, behind] = [importArgs(source, shards.node('a')), shards.node('b')]
      const stop = keepWriting(source.wire)
      // A comparison would pause the writes to both shards while one of them is down.
      await using running = follow(args, '--compare', 'none')
      await running.event('copied')
      await shards.run(['rebalance'])
      await running.event('copied', 2)
      await stop()
      await running.caughtUp(source.wire)
      await shards.group('b').kill(behind)
      const before = await keysOf(shards.node('a'))
      for (let i = 0; i < 20; i++) await source.wire.call('LPUSH', `list${i}`, 'late')
      await expect.poll(() => keysOf(shards.node('a'))).not.toEqual(before)
      await running.kill()
      await shards.group('b').restart(behind)
      await finish(args)
      expect(await keysOf(behind)).not.toEqual({})
      expect(await keysOf(...shards.nodes)).toEqual(await keysOf(source))
    }
  )

  test('differences are named, and a command that fails stops the import before its transaction', async () => {
    await using source = await startSource()
    await using target = await startServer()
    await using own = await connectTo(target)
    const [{ wire }, args] = [source, importArgs(source, target)]
    await wire.call('MSET', 'missing', 1, 'type', 1, 'expiry', 1)
    await wire.call('RPUSH', 'value', 1, 2)
    await using running = follow(args)
    await running.event('ready')
    await running.kill()
    const { owner, state } = JSON.parse(String(await own.call('VARVE.IMPORT', 'STATE')))
    await own.call('VARVE.IMPORT', 'CLAIM', 'test', owner)
    const changes = [
      'DEL missing type',
      'SADD type 1',
      'EXPIRE expiry 9000',
      'RPOPLPUSH value value',
      'SET extra 1'
    ].map((line) => line.split(' '))
    await own.request(['VARVE.IMPORT', 'APPLY', 'test', 1, state, ...changes.flatMap((one) => [one.length, ...one])])
    const { code, stdout } = await run([...args, '--finish', '--json'])
    const { examples } = JSON.parse(/.*"compared".*/.exec(stdout)?.[0] as string)
    const expected = ['missing', 'type', 'expiry', 'value', 'extra'].map((key) => ({
      database: 0,
      key,
      difference: key
    }))
    expect([code, new Set(examples)]).toEqual([1, new Set(expected)])
    for (const line of ['MULTI', 'SET before 1', 'INCR type', 'EXEC']) await wire.request(line.split(' '))
    expect(await run([...args, '--follow'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('INCR type: WRONGTYPE')
    })
    expect(await own.call('EXISTS', 'before')).toBe(0)
  })

  test('a replica is followed over TLS, with the documented rights and a login on both sides', async () => {
    const [directory, [port]] = [scratch(), await steadyPorts(1)]
    await run(['certs', directory, '127.0.0.1'])
    const files = ['--tls-cert-file', `${directory}/cert.pem`, '--tls-key-file', `${directory}/key.pem`]
    await using master = await startSource()
    await using replica = await startSource(redis7, '--tls-port', `${port}`, '--tls-auth-clients', 'no', ...files)
    await using target = await startServer({ password: 'secret' })
    await replica.wire.request(
      'ACL SETUSER mover on >sesame ~* +psync +replconf +info +eval_ro +time +select +@read'.split(' ')
    )
    await replica.wire.call('REPLICAOF', '127.0.0.1', master.port)
    await untilSays(replica.wire, 'INFO', 'master_link_status:up')
    await master.wire.call('SELECT', 3)
    await master.wire.call('SET', 'count', 1, 'EX', 9_000)
    await master.wire.call('WAIT', 1, 0)
    const args = ['import', `rediss://mover:sesame@127.0.0.1:${port}`]
    args.push('--source-ca', `${directory}/ca.pem`, '--url', `redis://root:secret@127.0.0.1:${target.port}`)
    await using running = follow(args)
    await running.event('copied')
    await master.wire.call('INCR', 'count')
    await master.wire.call('WAIT', 1, 0)
    await finish(args)
    expect(await contentOf({ port: target.port, user: 'root', password: 'secret' })).toEqual(await contentOf(master))
  })

  test('a source without PSYNC and a target with keys are refused, and nothing is written', async () => {
    await using source = await startSource(redis7, '--rename-command', 'PSYNC', '')
    await using target = await startServer()
    await using own = await connectTo(target)
    const refuses = async (from: Reachable, flag: string, cause: RegExp) =>
      expect(await run([...importArgs(from, target), flag])).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(cause)
      })
    await refuses(source, '--follow', /refuses PSYNC \(ERR unknown command/)
    await refuses(target, '--follow', /it is varve/)
    await refuses(source, '--finish', /no import to end/)
    await own.call('SET', 'own', 1)
    await refuses(source, '--follow', /has keys/)
    expect([await own.call('VARVE.IMPORT', 'STATE'), await own.call('DBSIZE')]).toEqual([null, 1])
  })
})
