// Plain connections to all members of a cluster with the default ports, while its leadership is transferred.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { campaign } from '../../support/campaign.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { ClusterProcesses, type Node, withoutElections } from './support/nodes.ts'

let cluster: ClusterProcesses
beforeAll(async () => {
  cluster = await ClusterProcesses.start(withoutElections)
})
afterAll(() => cluster[Symbol.asyncDispose]())

const connect = ({ port }: Node): Promise<Wire> => Wire.connect({ host: '127.0.0.1', port })

/** Pipelines of each kind of write. The last reply of round N is N. */
const pipelines = [
  ['SET KEY 0', 'SET KEY N', 'GET KEY'],
  ['TTL KEY', 'INCRBY KEY 3', 'DECR KEY', 'STRLEN KEY', 'DECR KEY'],
  // With tracking, runs of SET and GET are planned one by one.
  ['HELLO 3', 'CLIENT TRACKING ON OPTIN', 'INCR KEY', 'SET other 1', 'GET KEY'],
  ['FUNCTION FLUSH', 'INCR KEY'],
  ['MULTI', 'INCR KEY', 'EXEC'],
  ['INCR KEY', 'EVAL return(redis.call("incr",ARGV[1])) 0 KEY', 'DECR KEY'],
  ['INCR KEY', 'WAIT 1 0', 'GET KEY']
]

test('every write runs once and in order, and no connection closes', async () => {
  const writers = await Promise.all(
    cluster.nodes.flatMap((node) =>
      pipelines.map(async (lines, i) => ({ wire: await connect(node), lines, key: `${node.id}:${i}`, round: 0 }))
    )
  )
  const write = async (writer: (typeof writers)[number]): Promise<void> => {
    const { wire, lines, key } = writer
    const round = String(++writer.round)
    const requests = lines.map((line) => line.replace('KEY', key).replace(/ N$/, ` ${round}`).split(' '))
    expect(String((await Promise.all(requests.map((words) => wire.call(...words)))).at(-1)), key).toBe(round)
  }
  await Promise.all(writers.map(write))
  const transfers = campaign('handovers under pipelines', { short: 3, long: 6 })
  for (let i = 0; i < transfers; i++) {
    await using admin = await connect(await cluster.leader())
    let isOver = false
    const writing = writers.map(async (writer) => {
      while (!isOver) await write(writer)
    })
    await Promise.all([...writing, admin.call('VARVE.CLUSTER', 'TRANSFER').finally(() => (isOver = true))])
  }
  for (const { wire } of writers) await wire[Symbol.asyncDispose]()
})

test.runIf(skipUnless('redis-cli', hasCommand('redis-cli'), 'Debian has it in redis-tools'))(
  'redis-cli -c writes through both ports of every member',
  async () => {
    const cli = async (port: unknown, ...words: string[]) =>
      (await promisify(execFile)('redis-cli', ['-c', '-p', String(port), ...words])).stdout
    const ports = cluster.nodes.map(({ port }) => String(port))
    const named = (await cli(ports[0], 'CLUSTER', 'NODES')).match(/\d+(?=@)/g) ?? []
    for (const port of new Set([...ports, ...named])) await cli(port, 'INCR', 'cli')
    expect(await cli(ports[0], 'GET', 'cli')).toBe('6\n')
  }
)

test('FAILOVER hands over to the member that it names, and CLUSTER REPLICAS lists the others', async () => {
  const leader = await cluster.leader()
  const next = cluster.nodes.find((node) => node !== leader) as Node
  await using admin = await connect(leader)
  await using other = await connect(next)
  await expect(other.call('FAILOVER')).rejects.toThrow('is the leader')
  await expect(admin.call('FAILOVER', 'TO', '127.0.0.1', 1)).rejects.toThrow('is not a replica')
  expect(String(await admin.call('FAILOVER', 'TO', '127.0.0.1', next.port, 'TIMEOUT', 5_000))).toBe('OK')
  expect(await cluster.leader()).toBe(next)
  const [id, formerId] = [String(await other.call('CLUSTER', 'MYID')), String(await admin.call('CLUSTER', 'MYID'))]
  expect(String(await admin.call('CONFIG', 'GET', 'replicaof'))).toBe(`replicaof,127.0.0.1 ${next.port}`)
  const line = expect.stringContaining(` slave ${id} `)
  expect(((await other.call('CLUSTER', 'REPLICAS', id)) as Buffer[]).map(String)).toEqual([line, line])
  await expect(other.call('CLUSTER', 'SLAVES', formerId)).rejects.toThrow('not a master')
})

test('a follower sorts, dumps and restores functions, and walks over keys in transactions and scripts', async () => {
  const leader = await cluster.leader()
  await using wire = await connect(cluster.nodes.find((node) => node !== leader) as Node)
  const ask = async (line: string, ...more: (string | Buffer)[]) => String(await wire.call(...line.split(' '), ...more))
  const transaction = async (...lines: string[]): Promise<unknown> =>
    (await Promise.all(['MULTI', ...lines, 'EXEC'].map((line) => wire.call(...line.split(' '))))).at(-1)
  await ask('SELECT 5')
  await ask('MSET', ...Array.from({ length: 2_000 }, (_, i) => [`w:${i}`, String(-i)]).flat())
  await ask('RPUSH ids 1 3 2')
  expect([await ask('SORT_RO ids BY w:* GET w:*'), await ask('SORT ids DESC STORE to')]).toEqual(['-3,-2,-1', '3'])
  expect(String(await transaction('DEL w:0', 'DBSIZE', 'KEYS [it]*', 'SORT_RO to'))).toBe('1,2001,ids,to,1,2,3')
  expect(await ask('EVAL', "redis.call('SET', 'w:0', 0) return redis.call('DBSIZE')", '0')).toBe('2002')
  let [cursor, scanned] = ['0', 0]
  do {
    const [[next, keys]] = (await transaction(`SCAN ${cursor} COUNT 500`)) as [[Buffer, Buffer[]]]
    ;[cursor, scanned] = [String(next), scanned + keys.length]
  } while (cursor !== '0')
  expect(scanned).toBe(2_002)

  await ask('FUNCTION LOAD', "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
  const dump = (await wire.call('FUNCTION', 'DUMP')) as Buffer
  await ask('FUNCTION FLUSH')
  expect(await ask('FUNCTION STATS')).toContain('libraries_count,0')
  await ask('FUNCTION RESTORE', dump)
  expect([await ask('FUNCTION STATS'), await ask('FCALL f 0')]).toEqual([
    expect.stringContaining('libraries_count,1'),
    '7'
  ])
})
