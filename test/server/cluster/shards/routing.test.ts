// The import and the commands for keys, with the routing of the client.
import { expect, test, vi } from 'vitest'
import { handoverText, noLeaderTexts } from '../../../../server/base/protocol/not-executed.ts'
import { encodeRequest } from '../../../../server/base/protocol/resp-requests.ts'
import { leaderOf } from '../../../../server/base/topology/view.ts'
import { Connection } from '../../../../server/client/connection.ts'
import { Router } from '../../../../server/client/router.ts'
import type { Item } from '../../../../server/migration/import/read.ts'
import { ShardsTarget } from '../../../../server/migration/import/targets/shards.ts'
import { routingSettings } from '../../../../server/tooling/connection/shard-routing.ts'
import { withShards } from '../../../../server/tooling/connection/shards.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { run } from '../../cli/support/in-process.ts'
import { useCheapHashes } from '../../support/users.ts'
import { ServedShards, until } from './support/served-shards.ts'

useCheapHashes()

const host = '127.0.0.1'
/** It has the slot of the key a, and not that of b. */
const upper = [[8192, 16383]] as const

const command = (text: string): Item => ({ line: 1, words: text.split(' ').map((word) => Buffer.from(word)) })

function withImport(site: ServedShards, work: (target: ShardsTarget) => Promise<void>, database = 0): Promise<void> {
  const { map, port } = site.leader('a')
  return withShards({ host, port, database }, map, async (shards) => {
    const target = new ShardsTarget(shards)
    await work(target).finally(() => target.drain())
  })
}

test('commands and transactions run once and in order, although their slot and its leader have changed', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  const pushed: string[] = []
  const work = async (target: ShardsTarget): Promise<void> => {
    const changes = [async () => {}, () => site.handOver('a'), () => site.move('a', 'b', upper)]
    for (const [round, change] of changes.entries()) {
      await change()
      for (let i = 0; i < 100; i++) {
        const element = String(pushed.length)
        pushed.push(element)
        const part = { type: 'list', size: 1, offset: 0, elements: [Buffer.from(element)] } as const
        target.send({ line: 1, key: '{a}replaced', value: '', part })
        target.send(command(`RPUSH {a}replaced last`))
        target.send(command(`RPUSH a ${element}`))
      }
      await until(() => target.failure ?? target.stored === 300 * (round + 1))
      expect(target.failure).toBeUndefined()
    }
  }
  await withImport(site, work, 3)
  await using wire = await Wire.connect({ host, port: site.leader('b').port, database: 3 })
  expect(String(await wire.call('LRANGE', 'a', 0, -1))).toBe(String(pushed))
  expect(String(await wire.call('LRANGE', '{a}replaced', 0, -1))).toBe('299,last')
})

/** Has the server answer the first attempts of a command with an error, in place of executing it. */
function refuse(line: string, refusal: string, times: number): void {
  const { send } = Connection.prototype
  const spy = vi.spyOn(Connection.prototype, 'send').mockImplementation(function (this: Connection, call) {
    const isRefused = call.request.equals(encodeRequest(line.split(' '))) && times-- > 0
    call.bytes = isRefused ? encodeRequest(['EVAL', 'return redis.error_reply(ARGV[1])', 0, refusal]) : call.request
    send.call(this, call)
  })
  atEnd(() => spy.mockRestore())
}

test.each([
  ['an aborted move', `TRYAGAIN ${handoverText}`, 1],
  ['an election between two writes', `CLUSTERDOWN ${noLeaderTexts.none}`, 1],
  ['a long election', `CLUSTERDOWN ${noLeaderTexts.none}`, 20]
])('an import outlasts %s, although the shard would execute its later writes', async (_, refusal, times) => {
  const site = await ServedShards.start({ a: 1 })
  refuse('RPUSH a 1', refusal, times)
  await withImport(site, async (target) => {
    for (const line of ['RPUSH a 1', 'RPUSH b 1', 'RPUSH a 2', 'RPUSH a 3']) target.send(command(line))
    await target.drain()
    expect([target.failure, target.stored]).toEqual([undefined, 4])
  })
  await using wire = await Wire.connect({ host, port: site.leader('a').port })
  expect(String(await wire.call('LRANGE', 'a', 0, -1))).toBe('1,2,3')
})

test.each([
  ['RPUSH a', 'ERR'],
  ['RENAME a b', 'CROSSSLOT'],
  ['INCR a', 'WRONGTYPE']
])('among the writes to one slot, only %s fails, and the others run once', async (faulty, word) => {
  const site = await ServedShards.start({ a: 1 })
  await withImport(site, async (target) => {
    const lines = ['RPUSH a 1', 'RPUSH a 2', faulty, 'RPUSH a 3']
    for (const [line, words] of lines.entries()) target.send({ ...command(words), line })
    await target.drain()
    expect(target.failure).toMatchObject({ item: { line: 2 }, error: { word } })
    expect(target.stored).toBe(3)
  })
  await using wire = await Wire.connect({ host, port: site.leader('a').port })
  expect(String(await wire.call('LRANGE', 'a', 0, -1))).toBe('1,2,3')
})

test.each(['TRYAGAIN', 'CLUSTERDOWN'])('%s is final once the time for refusals is over', async (reply) => {
  const site = await ServedShards.start({ a: 1 })
  refuse('INCR a', `${reply} later`, 1)
  const router = await Router.open(routingSettings({ host, port: site.leader('a').port }, 0))
  await expect(router.call(['INCR', 'a']).finally(() => router.close())).rejects.toMatchObject({ reply })
})

test('the errors of another shard name its member', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', upper)
  const env = { VARVE_PASSWORD: 'a long password' }
  const [a, b] = [site.member('a').port, site.member('b').port]
  const allow = async (port: number, ...rules: string[]): Promise<void> => {
    await using wire = await Wire.connect({ host, port })
    await wire.call('ACL', 'SETUSER', 'ann', 'on', `>${env.VARVE_PASSWORD}`, '~*', '+@all', ...rules)
  }
  const get = async () => (await run(['get', 'a', '--user', 'ann', '--port', String(a)], { env })).stderr
  await allow(a)
  expect(await get()).toContain(`The shard "b" cannot be used. The server at ${host}:${b} refuses the login: `)
  await allow(b, '-get')
  expect(await get()).toContain(`The server at ${host}:${b} answered: this user has no permissions`)
})

test('a refused collection leaves its key as it was, and names the refusal', async () => {
  const site = await ServedShards.start({ a: 1 })
  const flags = ['--port', String(site.leader('a').port)]
  const env = { VARVE_PASSWORD: 'a long password' }
  await using wire = await Wire.connect({ host, port: site.leader('a').port })
  await wire.call('SET', 'a', 'kept')
  await wire.call('ACL', 'SETUSER', 'ann', 'on', `>${env.VARVE_PASSWORD}`, '~*', '+@all', '-rpush', '-select')
  const input = '{"key":"a","type":"list","elements":["x"]}\n{"key":"b","value":"1"}\n'
  expect(await run(['import', '-', '--format', 'jsonl', '--user', 'ann', ...flags], { env, input })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/:1: the server answered: .*'rpush'.* 1 entries are stored/)
  })
  const selecting = { env, input: 'SELECT 1\nSET a other\n' }
  expect(await run(['import', '-', '--format', 'redis', '--user', 'ann', ...flags], selecting)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/:2: the server answered: .*'select'/)
  })
  expect((await run(['get', 'a', '--user', 'ann', ...flags], { env })).stdout).toBe('kept\n')
})

test('an import waits for the replies to many writes, or to a few large ones', async () => {
  const site = await ServedShards.start({ a: 1 })
  for (const [size, count] of [
    [1, 4_096],
    [2 ** 20, 4]
  ] as const) {
    await withImport(site, async (target) => {
      let sent = 0
      for (; sent <= count && target.room() === undefined; sent++)
        target.send({ line: sent, key: `key${sent}`, value: 'x'.repeat(size) })
      expect(sent).toBe(count)
      await target.room()
      expect([target.failure, target.stored >= count / 4]).toEqual([undefined, true])
    })
  }
})

test('a shard that is down fails its own keys, with the exit code of a connection', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', upper)
  const down = expect.stringContaining(
    `The shard "b" cannot be used. Nothing listens at ${host}:${site.member('b').port}`
  )
  await withImport(site, async (target) => {
    await site.member('b').stop()
    for (const line of ['SET a 1', 'SET b 1']) target.send(command(line))
    await target.drain()
    expect([target.stored, target.failure?.error]).toMatchObject([1, { exitCode: 3, message: down }])
  })
  const varve = (...words: string[]) => run([...words, '--port', String(site.member('a').port)])
  for (const words of [['get', 'a'], ['set', 'a', '1'], ['scan']])
    expect(await varve(...words)).toMatchObject({ code: 3, stderr: down })
  expect(await varve('get', 'b')).toMatchObject({ code: 0, stdout: '1\n' })
})

test('an import waits for an election', async () => {
  const site = await ServedShards.start({ a: 1, b: 2 })
  await site.move('a', 'b', upper)
  const [first, second] = [site.member('b', 1), site.member('b', 2)]
  await first.stop()
  await until(() => leaderOf(second.view) === undefined)
  await using wire = await Wire.connect({ host, port: second.port })
  const refusals = async (): Promise<number> =>
    Number(/errorstat_NO_LEADER:count=(\d+)/.exec(String(await wire.call('INFO', 'errorstats')))?.[1])
  let hasEnded = false
  const args = ['import', '-', '--format', 'redis', '--port', String(site.member('a').port)]
  const imported = run(args, { input: 'INCR a\n' }).finally(() => (hasEnded = true))
  await until(async () => hasEnded || (await refusals()) > 0)
  await first.start()
  expect(await imported).toMatchObject({ code: 0 })
})
