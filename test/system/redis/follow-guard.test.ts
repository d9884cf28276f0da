// What a following import may erase, and how a command takes over from it, beyond the cells of follow-table.test.ts.
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { startSentinel } from '../../server/support/redis-server.ts'
import { skipUnless } from '../../support/skip.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'
import { needsEtcd, ShardProcesses } from '../shards/support/shards.ts'
import { connectTo } from './support/content.ts'
import { follow, importArgs } from './support/following.ts'
import { keysOf, type Move, type Redis, recordOf, startMove } from './support/move.ts'
import { redis7 } from './support/products.ts'

const long = { tags: 'long' }
const refusal = (text: string | RegExp) => ({ code: 1, stderr: expect.stringMatching(text) })
/** An import stops at this expiry time, so its copy stays incomplete. */
const stopsCopy = 'SET late 1 PXAT 35000000000000'

async function following(move: Move) {
  const source = await move.redis()
  await source.call('SET old 1')
  const running = move.follow(source)
  await running.event('ready')
  return { source, running }
}

async function expectFollowed(move: Move, master: Redis): Promise<void> {
  await master.call('INCR count')
  await move.equals(master)
}

describe.runIf(redis7.isThere())('a takeover', () => {
  test('that fails leaves the import running, and --start-over replaces only an open import', async () => {
    await using move = await startMove()
    const { source, running } = await following(move)
    await source.call('ACL SETUSER default -psync')
    for (const flags of ['--follow', '--finish', '--follow --start-over'])
      expect(await move.run(source, flags)).toMatchObject(refusal('refuses PSYNC'))
    await source.call('ACL SETUSER default +psync -eval_ro')
    expect(await move.run(source, '--finish')).toMatchObject(refusal('refuses the script'))
    expect((await recordOf(move.target))?.owner).not.toMatch(/^ending-/)
    await expectFollowed(move, source)
    expect([running.all('replaced'), running.all('copied').length]).toEqual([[], 1])

    const other = await move.redis()
    await other.call('SET other 1')
    expect((await move.run(other, '--follow --start-over --finish')).code).toBe(0)
    expect((await running.ended).code).toBe(0)
    expect(await move.run(source, '--follow --start-over')).toMatchObject(refusal('Name an empty target'))
    await move.equals(other)
  })

  test('after a failover sends no password to the address in the record, but names that', async () => {
    await using move = await startMove()
    const source = await move.redis()
    const replica = await move.replicaOf(source)
    for (const node of [source, replica]) await node.call('ACL SETUSER mover on >secret ~* +@all')
    const argsFor = (node: Redis) => importArgs(node, move.target).map((arg) => arg.replace('//', '//mover:secret@'))
    await using running = follow(argsFor(source), '--compare', 'none')
    await running.event('ready')
    await expect.poll(() => replica.field('master_repl_offset')).toBe(await source.field('master_repl_offset'))
    await source.kill()
    await replica.call('REPLICAOF NO ONE')
    await expectFollowed(move, replica)
    await running.kill()
    await replica.call('CONFIG RESETSTAT')
    const naming = expect.stringContaining(`It has last followed 127.0.0.1:${replica.port}`)
    expect(await run([...argsFor(source), '--finish'])).toMatchObject({ code: 3, stderr: naming })
    expect(await replica.field('cmdstat_auth')).toBeUndefined()
    expect((await run([...argsFor(replica), '--finish'])).code).toBe(0)
    await move.equals(replica)
  })

  test('of a record as 0.4.0 writes it refuses another source, and finishes with its own', async () => {
    await using move = await startMove()
    const { source, running } = await following(move)
    await running.kill()
    await using wire = await connectTo(move.target)
    const { owner = '', state = '' } = (await recordOf(move.target)) ?? {}
    const { id, offset } = JSON.parse(state).positions.all
    const old = { phase: 'following', stamp: '', positions: { all: { id, offset, database: 0 } } }
    await wire.call('VARVE.IMPORT', 'CLAIM', 'released/0', owner)
    await wire.call('VARVE.IMPORT', 'APPLY', 'released/0', 1, JSON.stringify(old))
    expect(await move.run(await move.redis(), '--follow')).toMatchObject(refusal('Nothing was erased'))
    await source.call('INCR count')
    expect((await move.run(source, '--finish')).code).toBe(0)
    await move.equals(source)
  })

  test('by a --finish that is killed leaves the import running', long, async () => {
    await using move = await startMove()
    const { source, running } = await following(move)
    // This claim is all that the target sees of such a process.
    await using wire = await connectTo(move.target)
    const { owner = '' } = (await recordOf(move.target)) ?? {}
    await wire.call('VARVE.IMPORT', 'CLAIM', 'ending-killed/0', owner)
    await source.call('INCR count')
    await running.event('resumed')
    await move.equals(source)
    expect(running.all('waiting')[0]?.message).toContain('Another process is ending this import')
  })

  test('of two imports that begin at once, one is refused', long, async () => {
    await using move = await startMove()
    const sources = [await move.redis(), await move.redis()]
    for (const source of sources) await source.call(`SET ${source.port} 1`)
    const both = sources.map((source) => move.follow(source))
    const loser = await Promise.race(both.map(({ ended }, at) => ended.then(() => at)))
    expect((await both[loser]?.ended)?.code).toBe(1)
    await expectFollowed(move, sources[1 - loser] as Redis)
  })

  test('waits for a replica that is behind the target', long, async () => {
    await using move = await startMove()
    const { source, running } = await following(move)
    const replica = await move.replicaOf(source)
    await replica.call('CLIENT PAUSE 600000 WRITE')
    await expectFollowed(move, source)
    const next = move.follow(replica)
    expect((await next.event('waiting'))?.message).toContain('is a replica that is behind')
    await expectFollowed(move, source)
    await replica.call('CLIENT UNPAUSE')
    expect((await running.ended).code).toBe(0)
    await expectFollowed(move, source)
    expect(next.all('copying')).toEqual([])
  })
})

describe.runIf(redis7.isThere())('the target', () => {
  test('is emptied after an incomplete first copy, but not after an incomplete later one', long, async () => {
    await using move = await startMove()
    const [first, source] = [await move.redis(), await move.redis('--repl-backlog-size', '16kb')]
    await first.call(stopsCopy)
    expect(await move.run(first, '--follow')).toMatchObject(refusal('year 3079'))
    await source.call('SET old 1')
    expect(await move.run(source, '--finish')).toMatchObject(refusal('the last copy is not complete'))
    const running = move.follow(source)
    await running.event('ready')
    await running.kill()
    await source.call(stopsCopy)
    for (let i = 0; i < 20; i++) await source.call(`SET ${i} ${'x'.repeat(20_000)}`)
    expect(await move.run(source, '--follow')).toMatchObject(refusal('year 3079'))
    expect((await recordOf(move.target))?.state).toContain('"copying"')
    await source.restartEmpty()
    expect(await move.run(source, '--follow')).toMatchObject(refusal('Nothing was erased'))
  })

  test('keeps a key that a client has written just before the first claim', long, async () => {
    await using move = await startMove()
    const source = await move.redis()
    await using wire = await connectTo(move.target)
    await wire.call('SET', 'own', '1')
    // An import has found the target empty, and is killed after its claim.
    await wire.call('VARVE.IMPORT', 'CLAIM', 'killed/0', '')
    expect(await move.run(source, '--follow --finish')).toMatchObject(refusal('Name an empty target'))
    expect([await recordOf(move.target), Object.keys(await keysOf(move.target))]).toEqual([null, ['0 own']])
  })

  test('is erased by --start-over only once', long, async () => {
    await using move = await startMove()
    const { source } = await following(move)
    const again = move.follow(source, '--start-over')
    await again.event('copied')
    await source.restartEmpty()
    expect(await again.ended).toMatchObject(refusal('Nothing was erased'))
    expect(Object.keys(await keysOf(move.target))).toEqual(['0 old'])
  })

  test.for(['lost them', 'begun to refuse PSYNC'])(
    'gets the received writes when the source has %s',
    long,
    async (fault) => {
      await using move = await startMove()
      await using cluster = await ClusterProcesses.start({ ...withoutElections, size: 1 })
      const [source, target] = [await move.redis(), await cluster.leader()]
      await using running = follow(importArgs(source, target), '--compare', 'none')
      await running.event('ready')
      target.child.kill('SIGSTOP')
      // Each round is received before the next status. The first one keeps the writer busy.
      for (const key of ['a', 'b']) {
        await source.call(`SET ${key} 1`)
        await running.event('status', running.all('status').length + 2)
      }
      const written = await keysOf(source)
      if (fault === 'lost them') {
        await source.restartEmpty()
        await source.says('INFO commandstats', 'cmdstat_replconf')
      } else {
        await source.call('ACL SETUSER default -psync')
        await source.call('CLIENT KILL TYPE replica')
        await source.says('INFO errorstats', 'NOPERM')
      }
      target.child.kill('SIGCONT')
      expect((await running.ended).stderr).toMatch(fault === 'lost them' ? 'Nothing was erased' : 'refuses PSYNC')
      expect(await keysOf(target)).toEqual(written)
    }
  )

  test.runIf(skipUnless(...needsEtcd))('with shards survives a failed --finish and a loss', long, async () => {
    await using move = await startMove()
    await using shards = await ShardProcesses.start({ groups: { a: 1, b: 1 } })
    await shards.join()
    await shards.run(['rebalance'])
    const source = await move.redis()
    const args = importArgs(source, shards.node('a'))
    await using running = follow(args, '--compare', 'none')
    await running.event('ready')
    await source.call('ACL SETUSER default -eval_ro')
    await source.call('MSET a 1 b 1')
    expect(await run([...args, '--finish'])).toMatchObject(refusal('refuses the script'))
    await source.call('MSET c 1 d 1')
    const written = await keysOf(source)
    await expect.poll(() => keysOf(...shards.nodes)).toEqual(written)
    await source.restart()
    expect(await running.ended).toMatchObject(refusal('has lost'))
    expect(await keysOf(...shards.nodes)).toEqual(written)
    await source.call('SET only 1')
    expect((await run([...args, '--follow', '--start-over', '--finish'])).code).toBe(0)
    expect(await keysOf(...shards.nodes)).toEqual(await keysOf(source))
  })

  test('is kept when one master of a Redis Cluster loses its data', long, async () => {
    await using move = await startMove()
    const buses = await steadyPorts(2)
    const start = (at: number) => move.redis('--cluster-enabled', 'yes', '--cluster-port', `${buses[at]}`)
    const [one, other] = [await start(0), await start(1)]
    await one.call('CLUSTER ADDSLOTSRANGE 0 8191')
    await other.call('CLUSTER ADDSLOTSRANGE 8192 16383')
    await one.call(`CLUSTER MEET 127.0.0.1 ${other.port} ${buses[1]}`)
    for (const node of [one, other]) await node.says('CLUSTER INFO', 'cluster_state:ok')
    const running = move.follow(one)
    await running.event('ready')
    await Promise.all([one.call('SET b 1'), other.call('SET a 1')])
    await move.equals(one, other)
    const written = await keysOf(move.target)
    await other.restartEmpty()
    for (const ended of [await running.ended, await move.run(one, '--follow')])
      expect(ended).toMatchObject(refusal(`from 127.0.0.1:${other.port}, which no master of the source continues`))
    expect(await keysOf(move.target)).toEqual(written)
  })

  test('follows a failover by Sentinel, which makes the old master a replica', long, async () => {
    await using move = await startMove()
    const source = await move.redis()
    const replica = await move.replicaOf(source)
    await using sentinel = await startSentinel('cache', source.port)
    await using wire = await Wire.connect({ host: '', port: 0, socket: sentinel.path })
    const running = move.follow(source)
    await running.event('ready')
    await expectFollowed(move, source)
    await move.equals(replica)
    await expect.poll(async () => String(await wire.call('SENTINEL', 'REPLICAS', 'cache'))).toMatch(/link-status,ok/)
    await source.kill()
    await expect.poll(() => wire.call('SENTINEL', 'FAILOVER', 'cache').then(String, String)).toBe('OK')
    await replica.says('INFO', 'role:master')
    await expectFollowed(move, replica)
    await source.start()
    await source.says('INFO', 'master_link_status:up')
    expect((await move.run(source, '--finish')).code).toBe(0)
    await move.equals(replica)
  })
})
