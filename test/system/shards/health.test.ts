// What the statuses and health checks say about slots without exactly one owner, and what `varve shards` warns of.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run } from '../../server/cli/support/in-process.ts'
import { type ServedMember, ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { askOnce } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd } from './support/shards.ts'
import { changeAt, etcdOfTest, shardsAt } from './support/with-etcd.ts'

const patiently = { timeout: 60_000 }

const outputAt = async ({ port }: ServedMember, ...args: string[]) =>
  (await run([...args, '--port', String(port)])).stdout

async function verdictsOf(member: ServedMember): Promise<string> {
  const http = async (path: string) =>
    (await fetch(`http://127.0.0.1:${member.config.http?.port}/${path}`, { method: 'HEAD' })).status
  const info = (await askOnce(member, 'CLUSTER', 'INFO'))?.match(/(?<=(state|_ok|fail):)\w+/g)
  const { health } = JSON.parse(await outputAt(member, 'status', '--json'))
  const { code } = await shardsAt(member, 'status', '--check')
  return `${info} readyz ${await http('readyz')} clusterz ${await http('clusterz')} ${health} exit ${code}`
}

async function doctorOf({ config, port }: ServedMember): Promise<string> {
  const file = join(scratch(), 'node.yaml')
  // The doctor looks for shards only if etcd is configured. It need not work.
  const shards = { etcd_endpoints: [`http://127.0.0.1:${config.http?.port}`] }
  writeFileSync(file, JSON.stringify({ ...config, shards, server: { port } }))
  return (await run(['doctor', '-f', file])).stdout
}

test('all members report slots without an owner, and only the outdated shard is not ready', async () => {
  const ports = await steadyPorts(3)
  const site = await ServedShards.start({ a: 2, b: 1 }, () => ({ http: { port: ports.pop() ?? 0 } }))
  const [a, b] = [site.member('a'), site.member('b')]
  await site.move('a', 'b', [[0, 99]])
  await until(() => site.members.every(({ shards }) => shards.health()?.problems.length === 0))
  await expect.poll(() => verdictsOf(a), patiently).toBe('ok,16384,0,0 readyz 200 clusterz 200 ok exit 0')

  // This is the record of a disk from before the move.
  await b.store.shard?.change((record) => record && { ...record, owned: [] })
  await until(() => site.members.every(({ shards }) => shards.figures()?.unownedSlots === 100))
  await expect.poll(() => verdictsOf(b), patiently).toBe('fail,16284,0,100 readyz 503 clusterz 503 outdated exit 1')
  for (const member of site.group('a'))
    await expect
      .poll(() => verdictsOf(member), patiently)
      .toBe('ok,16284,0,100 readyz 200 clusterz 503 degraded exit 1')
  for (const member of [a, b]) await expect.poll(() => doctorOf(member), patiently).toMatch(/BAD +shards +b.* 0-99/)

  await b.stop()
  const { code, stdout } = await shardsAt(a, 'status', '--json')
  expect([code, JSON.parse(stdout).ok]).toEqual([0, false])
  expect(await shardsAt(a, 'status', '--check')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('b is unreachable')
  })
})

test.runIf(skipUnless(...needsEtcd))('add and remove say what differs, and a removed shard says so', async () => {
  const etcd = await etcdOfTest()
  const site = await ServedShards.unsharded({ a: 1, b: 1 }, () => ({ shards: { etcd_endpoints: etcd.endpoints } }))
  const [a, b] = [site.member('a'), site.member('b')]
  const warningsOf = async (...args: string[]) => (await shardsAt(a, ...args, '--wait', '600')).stderr
  const load = (member: ServedMember, name: string, result: number) =>
    askOnce(
      member,
      'FUNCTION',
      'LOAD',
      `#!lua name=${name}\nredis.register_function('${name}', function() return ${result} end)`
    )
  await changeAt(a, 'init', '--name', 'a')
  expect(await warningsOf('add', `127.0.0.1:${b.peerPort}`)).toContain('not its replication.port')
  await askOnce(a, 'CONFIG', 'SET', 'maxmemory', '1g')
  expect(await warningsOf('add', `127.0.0.1:${b.port}`, '--name', 'b')).toContain(
    'shard:\n  maxmemory is "0" instead of "1000000000"\n'
  )

  await Promise.all([load(a, 'both', 1), load(b, 'both', 2), load(b, 'only', 3)])
  expect(await warningsOf('remove', 'b', '--dry-run')).toContain('only of b would be copied to a')
  expect(await askOnce(a, 'FCALL', 'only', '0')).toMatch(/^-ERR/)
  expect(await warningsOf('remove', 'b')).toContain('both of b differs from that of a')
  expect(await askOnce(a, 'FCALL', 'only', '0')).toMatch(/^:3/)
  expect(await askOnce(a, 'FCALL', 'both', '0')).toMatch(/^:1/)

  await until(() => b.map.removedIds.includes(b.shardId))
  expect(await outputAt(b, 'status')).toContain('Health: removed')
  for (const command of ['shards', 'cluster']) expect(await outputAt(b, command, 'status')).toContain('was removed')

  const unsharded = scratch()
  await (await open(unsharded)).close()
  expect((await shardsAt(a, 'rejoin', unsharded)).stderr).toMatch(/before "varve shards init".*--empty/s)
})
