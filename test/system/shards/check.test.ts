// Tests the counting of requests that shards would refuse, and `varve shards check`.
import { expect, test, vi } from 'vitest'
import type { CrossSlotReport } from '../../../server/base/topology/shards/cross-slots.ts'
import { Client } from '../../../server/client/index.ts'
import type { Server } from '../../../server/start/server.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { together } from '../../server/cluster/shards/ownership/support.ts'
import { ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { TickClock } from '../../server/cluster/support/served-members.ts'
import { connectTo } from '../../server/support/ask.ts'
import { databaseStore, served } from '../../server/support/served.ts'

const isCounting = ({ view }: Server): boolean => view.activity.crossSlots.begin() !== undefined

/** Runs the command until the traffic is over. */
async function check(servers: readonly Server[], traffic: () => Promise<unknown>, ...flags: string[]) {
  const listeners = process.listeners('SIGINT')
  const interrupt = () => process.listeners('SIGINT').find((listener) => !listeners.includes(listener))
  const ended = run(['shards', 'check', '--port', String(servers[0]?.address.port), '--duration', '1h', ...flags])
  await until(() => servers.every(isCounting) && interrupt())
  await traffic()
  interrupt()?.('SIGINT')
  return ended
}

test('a server counts each such request once, for the time that was asked for', async () => {
  const clock = new TickClock()
  const server = await served({ store: await databaseStore(), clock })
  const client = await connectTo(server.address)
  const countFor = async (seconds: number) =>
    (JSON.parse((await client('VARVE.SHARDS CHECK', seconds)).replace(/^\S+/, '')) as CrossSlotReport).commands
  await client('MGET a b')
  expect(await countFor(1)).toEqual([])
  await together(client, 'MGET {a}1 {a}2', 'SORT a BY {a}*', 'MULTI', 'INCR {a}1', 'INCR {a}2', 'EXEC')
  await together(client, 'WATCH a b', 'MULTI', 'INCR a', 'INCR b', 'EXEC', 'SORT l BY w*')
  await client('EVAL', 'for i = 1, 3000 do redis.call("SET", "b", i) end', 1, 'a')
  for (let i = 0; i < 9; i++) await client('MGET', i, 'x'.repeat(999))
  for (let i = 0; i < 40; i++) clock.tick()
  expect(isCounting(server)).toBe(false)
  await client('DEL a b')
  expect(await countFor(0)).toEqual([
    { command: 'watch', cause: 'slots', count: 1, examples: [['a', 'b']] },
    { command: 'exec', cause: 'slots', count: 1, examples: [['a', 'b']] },
    { command: 'sort', cause: 'slots', count: 1, examples: [['l', 'w*']] },
    { command: 'eval', cause: 'slots', count: 1, examples: [['a', 'b']] },
    { command: 'mget', cause: 'slots', count: 9, examples: ['0', '1', '2'].map((key) => [key, 'x'.repeat(128)]) }
  ])
  expect(await client('VARVE.SHARDS CHECK 3601')).toBe('-ERR the time is from 0 to 3600 seconds')
  const found = await check([server], () => client('MGET a b\n'))
  expect(found).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(':cart.\ncommand  requests  example keys\nmget     1         a and b\\n\n')
  })
  expect(await check([server], () => client('GET a'))).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^No request/)
  })
})

test('a request counts if the command ends while older counts are on their way', async () => {
  const server = await served({ store: await databaseStore() })
  const client = await connectTo(server.address)
  const { call } = Wire.prototype
  const found = await check([server], async () => {
    using calls = vi.spyOn(Wire.prototype, 'call')
    const deliver = await new Promise<() => void>((onHeld) =>
      calls.mockImplementation(async function (this: Wire, ...words) {
        const reply = await call.apply(this, words)
        if (words[1] === 'CHECK') await new Promise<void>(onHeld)
        return reply
      })
    )
    await client('MGET a b')
    setImmediate(deliver)
  })
  expect(found).toMatchObject({ code: 1, stdout: expect.stringContaining('a and b') })
})

test('it reports each other cause, but no call that varve/client adapts', async () => {
  const server = await served({ store: await databaseStore() })
  await using client = await Client.connect({ port: server.address.port })
  const raw = await connectTo(server.address)
  const found = async (traffic: () => Promise<unknown>) => {
    server.view.activity.crossSlots.countFor(0)
    const { code, stdout } = await check([server], traffic, '--json')
    const { commands, notes } = JSON.parse(stdout) as Record<string, CrossSlotReport['commands']>
    return [code, ...[commands, notes].map((list) => list?.map(({ command, cause }) => `${command} ${cause}`).sort())]
  }
  const adapted = async () => {
    using feed = client.changes()
    await client.put('a', '1')
    await feed.next()
    await client.changes({ since: feed.token, follow: false }).next()
    const [entry] = await client.getEntries(['a', 'b'])
    expect(await client.putIf('a', '2', { sequence: entry?.sequence ?? 0, epoch: entry?.epoch })).toBe(true)
    await Promise.all([
      client.persist('a'),
      client.putIf('b', '1', { absent: true }),
      client.deleteRange({ prefix: 'x' })
    ])
    await Promise.all([client.count(), raw('DBSIZE')])
  }
  expect(await found(adapted)).toEqual([
    0,
    [],
    ['apply divided', 'changes divided', 'dbsize oneShard', 'entries divided', 'page divided']
  ])
  const failing = async () => {
    await client.delIf('a', { sequence: 1 })
    await client.changes({ since: 1, follow: false }).next()
    await client.batch([
      { type: 'deleteRange', range: { prefix: 'x' } },
      { type: 'del', key: 'x' }
    ])
    await raw('EVAL', '#!lua flags=no-cluster\nreturn 1', 0)
    await raw('EVAL', 'return redis.call("GET", "a")', 0)
    await raw('EVAL', 'return redis.call("SPUBLISH", "b", "")', 1, 'a')
    await together(raw, 'WATCH a', 'MULTI', 'INCR b', 'EXEC')
  }
  expect(await found(failing)).toEqual([
    1,
    [
      'apply noEpoch',
      'apply slots',
      'changes sequence',
      'eval noCluster',
      'eval slots',
      'eval undeclared',
      'exec slots'
    ],
    ['changes divided']
  ])
})

test('the command adds up all members, and names one that it could not watch', async () => {
  const site = await ServedShards.unsharded({ a: 3 })
  await site.member('a', 3).stop()
  const servers = site.group('a').map(({ serving }) => serving.server)
  const traffic = async () => {
    for (const { address } of servers)
      await together(await connectTo(address), 'MSET a 1 b 1', 'MGET a b', 'SENTINEL MASTERS')
  }
  const { code, stdout } = await check(servers, traffic, '--json')
  expect({ code, ...JSON.parse(stdout) }).toMatchObject({
    code: 1,
    commands: [
      { command: 'mset', count: 2 },
      { command: 'mget', count: 2 },
      { command: 'sentinel|masters', cause: 'sentinel', count: 2 }
    ],
    gaps: [{ member: '3' }]
  })
})

test('it reports unique indexes, and queries in transactions and scripts', async () => {
  const server = await served({ store: await databaseStore() })
  const client = await connectTo(server.address)
  await together(client, 'VARVE.INDEX CREATE city', 'VARVE.INDEX CREATE email UNIQUE')
  expect(await check([server], () => client('VARVE.COUNT'))).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^No request/),
    stderr: expect.stringContaining('The index "email" of database 0 is unique.')
  })
  const traffic = () => together(client, 'MULTI', 'VARVE.COUNT', 'EXEC', 'EVAL redis.call("VARVE.COUNT") 0')
  expect(JSON.parse((await check([server], traffic, '--json')).stdout)).toMatchObject({
    commands: ['exec', 'eval'].map((command) => ({ command, cause: 'notAlone' })),
    uniqueIndexes: [{ database: 0, name: 'email' }]
  })
})
