// `varve shards` and the controller, with real processes and real etcd. The tests share one cluster, and build on each other.
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { EtcdMember } from '../../../scripts/support/servers.mjs'
import { systemClock } from '../../../server/base/net/clock.ts'
import type { ShardsStatus } from '../../../server/base/topology/shards/status.ts'
import { Etcd } from '../../../server/cluster/shards/etcd/etcd.ts'
import { withTarget } from '../../../server/tooling/connection/address.ts'
import { itemsIn, pairsIn, textIn } from '../../../server/tooling/connection/replies.ts'
import { run as inProcess } from '../../server/cli/support/in-process.ts'
import { campaign } from '../../support/campaign.ts'
import { skipUnless } from '../../support/skip.ts'
import { program, tracked, varve } from '../../support/varve.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

const password = 'of-the-administrator'
const env = { VARVE_PASSWORD: password }

describe.runIf(skipUnless(...needsEtcd))('varve shards', () => {
  let shards: ShardProcesses
  let member: EtcdMember
  let etcd: Etcd
  const targetOf = (name: string) => ({ host: '127.0.0.1', port: shards.node(name).port, password })
  const call = (name: string, ...words: (string | Buffer)[]) =>
    withTarget(targetOf(name), (wire) => wire.call(...words))
  const text = async (name: string, ...words: string[]) => textIn(await call(name, ...words)) ?? ''
  const status = async (name = 'a'): Promise<ShardsStatus> => JSON.parse(await text(name, 'VARVE.SHARDS', 'STATUS'))
  const argsOf = (line: string, at: string) => [
    'shards',
    ...line.split(' '),
    '--url',
    `redis://default@${addressOf(at)}`
  ]
  const run = async (line: string, at = 'a', start: typeof varve = inProcess): Promise<string> => {
    const { code, stdout, stderr } = await start(argsOf(/status|--wait/.test(line) ? line : `${line} --wait 600`, at), {
      env
    })
    if (code !== 0) throw new Error(`exit code ${code}: ${stderr}`)
    return stdout
  }
  const json = async (line: string, at = 'a') => JSON.parse(await run(`${line} --json`, at))
  const counts = async (at = 'a') => (await status(at)).shards.map(({ name, slotCount }) => `${name} ${slotCount}`)
  const migrations = async (at: string) =>
    itemsIn(await call(at, 'CLUSTER', 'GETSLOTMIGRATIONS')).map((each) => Object.fromEntries(pairsIn(each)))
  const addressOf = (name: string) => `127.0.0.1:${shards.node(name).port}`
  /** Repeats a request while it is refused with TRYAGAIN. */
  const answer = (at: string, ...words: string[]): Promise<string> =>
    withTarget(targetOf(at), async (wire) => {
      for (; ; await sleep(50)) {
        const reply = await wire.call(...words).then(textIn, ({ word, message }) => `${word} ${message}`)
        if (!reply?.startsWith('TRYAGAIN')) return String(reply)
      }
    })
  const accepted = async (at: string, ...words: string[]) => expect(await answer(at, ...words)).toBe('OK')

  async function withEtcdStopped(work: () => unknown): Promise<void> {
    await member.stop()
    await work()
    await member.start()
  }

  beforeAll(async () => {
    shards = await ShardProcesses.start({
      groups: { a: 1, b: 1, c: 1 },
      optionsOf: () => ({ yaml: `auth: { password: ${password} }` })
    })
    member = shards.etcd.members[0] as EtcdMember
    etcd = new Etcd({ endpoints: shards.etcd.endpoints, prefix: '/varve/' }, systemClock)
    await call('a', 'MSET', ...Array.from({ length: 300 }, (_, i) => [`key${i}`, randomBytes(100)]).flat())
  })

  afterAll(async () => {
    etcd.close()
    await shards[Symbol.asyncDispose]()
  })

  test('init and add can be repeated, and refuse another cluster, a used name and a group with keys', async () => {
    expect(await run('init --dry-run')).toContain('would become the shard shard1')
    expect((await etcd.list('')).count).toBe(0)
    expect(await json('init --name a')).toMatchObject({ changed: true, name: 'a' })
    expect(await json('init')).toMatchObject({ changed: false, name: 'a' })
    await expect(run('init', 'b')).rejects.toThrow('belongs to another sharded cluster')
    await expect(run(`add ${addressOf('b')} --name a`)).rejects.toThrow('Another shard is called a')
    await call('b', 'SET', 'x', '1')
    await expect(run(`add ${addressOf('b')}`)).rejects.toThrow(`${addressOf('b')} cannot be added. The group has keys`)
    await call('b', 'DEL', 'x')
    await Promise.all(['b', 'c'].map((name) => run(`add ${addressOf(name)} --name ${name}`, 'a', varve)))
    expect(await json(`add ${addressOf('b')}`)).toMatchObject({ changed: false, name: 'b' })
    expect(await run('rebalance --dry-run')).toContain('a -> c: 5461 slots (10923-16383)')
    expect((await status()).operation).toBeUndefined()
  })

  test('an aborted move is ordered again, Ctrl-C leaves it running, and it returns to an emptied etcd', async () => {
    for (const name of ['b', 'c']) await call(name, 'CONFIG', 'SET', 'maxmemory', '1')
    const child = tracked(
      spawn(process.execPath, [program, ...argsOf('rebalance --wait 600', 'a')], { env: { ...process.env, ...env } })
    )
    let said = ''
    child.stderr.on('data', (chunk) => (said += chunk))
    await expect.poll(() => said).toMatch(/Attempt [2-9] was aborted: \w/)
    child.kill('SIGINT')
    expect((await once(child, 'close'))[0]).toBe(130)
    expect(said).toMatch(/The cluster goes on.*varve shards cancel/)
    const { operation, map } = await status()
    await withEtcdStopped(async () => {
      cpSync(member.directory, `${member.directory}-old`, { recursive: true })
      rmSync(member.directory, { recursive: true })
      await expect.poll(async () => (await status()).etcd.isAvailable).toBe(false)
      expect(await run('status')).toMatch(/rebalance: running.*etcd: unavailable/s)
      await expect(run('cancel --wait 0')).rejects.toThrow('exit code 1: The shards cannot be changed without etcd')
    })
    await expect.poll(() => etcd.get(`${map.id}/wanted`)).toMatchObject({ value: { operation: { id: operation?.id } } })
    await expect.poll(() => run('remove c --wait 0').catch(String)).toContain('The rebalance is in progress')
    expect(await run('cancel', 'b')).toContain('The rebalance is cancelled')
    expect(await counts()).toEqual(['a 16384', 'b 0', 'c 0'])
  })

  test('CLUSTER MIGRATESLOTS moves slots there and back, and can be cancelled on the source', async () => {
    const [a = '', b = '', c = ''] = await Promise.all(['a', 'b', 'c'].map((name) => text(name, 'CLUSTER', 'MYID')))
    const migrate = (line: string) => ['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', ...line.split(' ')]
    await call('b', 'CONFIG', 'SET', 'maxmemory', '0')
    await accepted('a', ...migrate(`0 9 20 20 NODE ${b} SLOTSRANGE 1000 5000 NODE ${c}`))
    const moved = { slot_ranges: '0-9 20-20', source_node: a, target_node: b, state: 'success' }
    await expect.poll(() => migrations('a')).toContainEqual(expect.objectContaining({ ...moved, operation: 'EXPORT' }))
    expect(await migrations('b')).toContainEqual(expect.objectContaining({ ...moved, operation: 'IMPORT' }))
    for (const [line, error] of Object.entries({
      [`0 0 NODE ${c}`]: 'not served by this node',
      [`999 1000 NODE ${b}`]: 'slots 1000 are being migrated',
      [`50 60 60 70 NODE ${b}`]: 'overlaps',
      [`50 16384 NODE ${b}`]: 'out of range',
      [`50 NODE ${b}`]: 'No end slot',
      [`50 60 NODE ${a}`]: 'this shard',
      '50 60 NODE x': 'Unknown node',
      '50 60': 'syntax error'
    }))
      expect(await answer('a', ...migrate(line))).toContain(error)
    await expect(call('c', 'CLUSTER', 'CANCELSLOTMIGRATIONS')).rejects.toThrow('No migrations ongoing')
    await accepted('b', ...migrate(`0 9 20 20 NODE ${a}`))
    await accepted('a', 'CLUSTER', 'CANCELSLOTMIGRATIONS')
    await expect.poll(async () => (await status()).operation).toBeUndefined()
    expect(await migrations('a')).toContainEqual(
      expect.objectContaining({ slot_ranges: '1000-5000', state: 'cancelled' })
    )
    expect(await counts()).toEqual(['a 16384', 'b 0', 'c 0'])
  })

  test('an old copy of etcd neither resumes a cancelled operation nor revives a removed shard', async () => {
    expect(await json('remove c', 'c')).toMatchObject({ changed: true })
    const { map, lastOperation } = await status()
    await withEtcdStopped(async () => {
      rmSync(member.directory, { recursive: true })
      cpSync(`${member.directory}-old`, member.directory, { recursive: true })
      const restarts = campaign('shards that restart', { short: [], long: ['a', 'b'] }).map(async (name) => {
        expect(await shards.group(name).end(shards.node(name), 'SIGTERM')).toBe(0)
        await shards.group(name).restart(shards.node(name))
      })
      await Promise.all(restarts)
    })
    await expect
      .poll(() => etcd.get(`${map.id}/wanted`))
      .toMatchObject({ value: { operation: { id: lastOperation?.id } } })
    await expect.poll(async () => (await etcd.list(`${map.id}/shards/`)).count).toBe(2)
    expect(await json('remove c')).toMatchObject({ changed: false })
    await expect(run('remove B')).rejects.toThrow('exit code 1: There is no shard B. The cluster has a, b.')
    expect((await status()).map.ranges).toEqual(map.ranges)
    expect(await counts()).toEqual(['a 16384', 'b 0'])
  })

  test('changes need an administrator and a valid request', async () => {
    for (const request of ['', 'null', '{"kind":"migrate"}', '{"kind":"rebalance","bytesPerSecond":0}'])
      await expect(call('a', 'VARVE.SHARDS', 'CHANGE', request)).rejects.toThrow('The request is invalid')
    await call('a', 'ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', '-@admin')
    await withTarget({ ...targetOf('a'), user: 'app', password: 'secret' }, async (wire) => {
      for (const line of [
        'VARVE.SHARDS CHANGE {}',
        'VARVE.SHARDS ENTER {}',
        'CLUSTER MIGRATESLOTS a b c',
        'CLUSTER CANCELSLOTMIGRATIONS'
      ])
        await expect(wire.request(line.split(' '))).rejects.toMatchObject({ word: 'NOPERM' })
    })
  })

  test('a removed group joins again, the shard of the controller leaves, and the last one keeps all keys', async () => {
    await call('c', 'CONFIG', 'SET', 'maxmemory', '0')
    await run(`add ${addressOf('c')} --name c`)
    expect(itemsIn(await call('c', 'ACL', 'USERS')).map(textIn)).toContain('app')
    expect(await run('rebalance --rate 64MiB')).toMatch(/^b +\.{10}\+#{10}\+\.{10} +5461 /m)
    expect(await json('rebalance')).toMatchObject({ changed: false })
    const first = (await status()).controller?.shard ?? 'a'
    const [second = '', last = ''] = ['a', 'b', 'c'].filter((name) => name !== first)
    for (const name of [first, second]) await run(`remove ${name}`, name)
    expect(await counts(last)).toEqual([`${last} 16384`])
    expect(await run(`remove ${last}`, last)).toContain('a cluster without shards')
    expect(await call(last, 'EXISTS', ...Array.from({ length: 300 }, (_, i) => `key${i}`))).toBe(300)
    await expect.poll(async () => (await etcd.list('')).count).toBe(0)
  })
})
