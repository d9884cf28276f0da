// The requests of a short pipeline that read and write the same key run without another client between them.
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { describe, expect, test, vi } from 'vitest'
import { sliceUnits } from '../../../../lib/base/slices.ts'
import { ok } from '../../../../server/base/protocol/reply.ts'
import { heldBytesMin } from '../../../../server/base/protocol/request.ts'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { LongReplies } from '../../../../server/cluster/forwarding/long-replies.ts'
import { ClusterMember } from '../../../../server/cluster/member/member.ts'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { defaultLimits } from '../../../../server/core/connection/limits.ts'
import { AtomicSections } from '../../../../server/core/execute/atomic-sections.ts'
import type { DatabaseView } from '../../../../server/core/execute/database-view.ts'
import { Job } from '../../../../server/core/execute/job.ts'
import { JobRun } from '../../../../server/core/execute/job-run.ts'
import { SlicedExecution } from '../../../../server/core/execute/sliced-execution.ts'
import { StoreError } from '../../../../server/core/store/store.ts'
import { WriteLock } from '../../../../server/core/store/write-lock.ts'
import type { Server } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { Client, encode, isError, isNil, type Value } from './support/client.ts'
import { ColdKeys } from './support/cold-keys.ts'
import { commandsOfTest } from './support/commands.ts'

const commands = commandsOfTest(false)
const times = <Item>(length: number, make: (i: number) => Item): Item[] => Array.from({ length }, (_, i) => make(i))

/** The requests of all such clients arrive in the same turn. Those of a line have a comma between them. */
function clientAt(server: Server) {
  const client = new Client(server)
  atEnd(() => client.close())
  return (line: string): Promise<Value[]> => client.ask(...line.split(', ').map((request) => request.split(' ')))
}

async function single(durability: 'os' | 'interval' | 'sync') {
  const store = await databaseStore(scratch(), { durability })
  const server = await served({ store, commands })
  return { servers: [server, server, server], cold: new ColdKeys(store) }
}

async function cluster(...ids: number[]) {
  const { group } = await startCluster(() => ({ forwardsWrites: 'auto', commands }))
  return { group, servers: ids.map((id) => group.server(id)), cold: new ColdKeys(group.members.store(1) as never) }
}

const places = {
  'a server with the durability os': () => single('os'),
  'a server with the durability interval': () => single('interval'),
  'a server with the durability sync': () => single('sync'),
  'the leader': () => cluster(1, 1, 1),
  'all members': () => cluster(1, 2, 3)
}

/** Each pipeline takes the token, and has the reply at this position only if it was the first. */
const takings: readonly (readonly [setUp: string, pipeline: string, position: number, reply: Value])[] = [
  ['SET k v', 'GET k, DEL k', 0, '$v'],
  ['SET k v', 'GET a, GET k, GET b, PING, PUBLISH news 1, SPUBLISH news 1, TIME, INCR c, SET k used', 1, '$v'],
  ['SET k v', 'MGET a k, MULTI, DEL k, EXEC', 0, ['*', '_$', '$v']],
  ['SET k 0', 'MULTI, INCR k, EXEC, GET k', 3, '$1'],
  ['SET k 0', 'MULTI, GET k, EXEC, DEL k', 2, ['*', '$0']],
  ['SET k 0', 'INCR k, APPEND a 1, INCRBY k 0', 2, ':1'],
  ['SET k 0', 'INCR k, TEST.WORK_RO a 1500 1500 STRLEN, GET k', 2, '$1'],
  ['SET k v', 'SELECT 0, EXISTS k, UNLINK k', 1, ':1'],
  ['RPUSH k 2 1', 'SORT_RO k, LTRIM k 2 -1', 0, ['*', '$1', '$2']],
  ['SET k v', 'EVAL_RO return(redis.call("get",KEYS[1])) 1 k, DEL k', 0, '$v'],
  ['SET k v', 'CLIENT TRACKING ON NOLOOP, GET k, SET k w, GET b, DEL k, CLIENT TRACKING OFF', 1, '$v'],
  ['SETRANGE k 199999 v', 'GET k, STRLEN k, DEL k', 1, ':200000'],
  ['SETRANGE k 1999999 v', 'GET k, STRLEN k, DEL k', 1, ':2000000'],
  ['SET k v', 'TEST.WORK_RO k 6000 0 GET, DEL k', 0, '$v'],
  ['SET k v', 'GET k, PING, PUBLISH news 1, TIME, NOSUCH, TEST.WORK k 6000 0 DEL', 0, '$v'],
  ['SET k v', `GET k, ${'TEST.WORK_RO a 900 0 GET, '.repeat(8)}DEL k`, 0, '$v'],
  ['SET k v', 'INCR a, TEST.WORK k 6000 0 STRLEN, DEL k', 1, ':1'],
  ['SET k v', 'MULTI, TEST.WORK_RO k 6000 0 GET, EXEC, DEL k', 2, ['*', '$v']],
  ['SET k v', 'EVAL_RO return(redis.call("get",KEYS[1])) 1 k, TEST.WORK k 6000 0 DEL', 0, '$v'],
  ['SET k v', 'CLIENT TRACKING ON NOLOOP, TEST.WORK_RO k 6000 0 GET, DEL k, CLIENT TRACKING OFF', 1, '$v']
]

describe.each(Object.entries(places))('at %s', (_, start) => {
  test.each([0, 50, 100])(
    'one of several clients takes a token, while %i percent of the keys are cold',
    async (percent) => {
      const { servers, cold } = await start()
      const clients = servers.map(clientAt)
      const control = clientAt(servers[0] as Server)
      for (const [salt, [setUp, pipeline, position, reply]] of takings.entries()) {
        await control(`DEL k a b, ${setUp}`)
        cold.cool(percent, salt)
        const all = await Promise.all(clients.map((ask) => ask(pipeline)))
        const winners = all.filter((replies) => JSON.stringify(replies[position]) === JSON.stringify(reply))
        expect(winners.length, pipeline).toBe(1)
      }
    }
  )

  test.each([0, 100])(
    'each element of a large collection is taken once, with %i percent cold keys',
    async (percent) => {
      const { servers, cold } = await start()
      const clients = servers.map(clientAt)
      const control = clientAt(servers[0] as Server)
      const elements = times(6_000, (i) => `e${i}`)
      const paired = elements.map((element) => `0 ${element}`)
      for (const [fill, items, pipeline] of [
        ['RPUSH', elements, 'LRANGE k 0 2499, LTRIM k 2500 -1'],
        ['SADD', elements, 'SMEMBERS k, DEL k'],
        ['SADD', elements, 'SORT k ALPHA, UNLINK k'],
        ['HSET', elements.map((element) => `${element} 0`), 'HGETALL k, DEL k'],
        ['ZADD', paired, 'ZRANGE k 0 2499, ZREMRANGEBYRANK k 0 2499']
      ] as const) {
        await control(`${fill} k ${items.join(' ')}`)
        cold.cool(percent)
        const all = await Promise.all(clients.map((ask) => ask(pipeline)))
        const taken = all.flatMap(([read]) => read as string[]).filter((item) => item.startsWith('$e'))
        expect([taken.length, new Set(taken).size, await control('EXISTS k')], pipeline).toEqual([6_000, 6_000, [':0']])
      }
    }
  )

  test('a client reads back its own plain SETs', async () => {
    const clients = (await start()).servers.map(clientAt)
    const keys = times(100, (i) => `k${i}`)
    const pipelineOf = (value: number) => [
      ...keys.map((key) => `SET ${key} ${value}`),
      ...keys.map((key) => `GET ${key}`)
    ]
    const all = await Promise.all(clients.map((ask, i) => ask(pipelineOf(i).join(', '))))
    expect(all.map((replies) => [...new Set(replies)])).toEqual(times(3, (i) => ['+OK', `$${i}`]))
  })

  test('other clients are served while a section waits for the disk, and it sees their writes', async () => {
    const { servers, cold } = await start()
    const [taker, other] = [clientAt(servers[2] as Server), clientAt(servers[0] as Server)]
    const { promise, resolve } = Promise.withResolvers<void>()
    await other('SET k old')
    cold.cool(100)
    await other('EXISTS k')
    cold.stall = promise
    const taken = taker('GET k, GET cold, DEL k')
    await expect.poll(() => cold.fetches).toBeGreaterThan(0)
    expect([await other('SET k new'), await other('GET k')]).toEqual([['+OK'], ['$new']])
    resolve()
    expect(await taken).toEqual(['$new', '_$', ':1'])
  })

  test('a failure or a long script divides its section, and all requests get their replies', async () => {
    const ask = clientAt((await start()).servers[2] as Server)
    const long = 'TEST.WORK_RO k 6000 0 GET'
    const replies = await ask(`SET k 1, ${long}, INCR k, TEST.FAIL_RO k 7 GET, GET k, TEST.FAIL k 8 INCR, GET k`)
    expect(replies).toEqual(['+OK', '$1', ':2', '-ERR failure 7', '$2', '-ERR failure 8', '$2'])
    expect(await ask(`TEST.FAIL_RO k 9 GET, ${long}, INCR k`)).toEqual(['-ERR failure 9', '$2', ':3'])
    expect(await ask(`TEST.FAIL k 9 INCR, ${long}, INCR k`)).toEqual(['-ERR failure 9', '$3', ':4'])
    const script = 'EVAL for\ti=1,1e7\tdo\tend\treturn(redis.call("incr",KEYS[1])) 1 k'
    expect(await ask(`INCR k, ${long}, ${script}, GET k`)).toEqual([':5', '$5', ':6', '$6'])
    expect(await ask(`GET k, MULTI, ${script}, EXEC, GET k`)).toEqual(['$6', '+OK', '+QUEUED', ['*', ':7'], '$7'])
    expect(await ask(`${script}, DEL k`)).toEqual([':8', ':1'])
  })
})

test.each([1, 2])(
  'after a refusal, member %i answers the reads of a section and runs none of its writes',
  async (id) => {
    const ask = clientAt((await cluster(id)).servers[0] as Server)
    await ask('SET k v')
    using refusing = vi.spyOn(ClusterMember.prototype, 'decide')
    refusing.mockRejectedValueOnce(new StoreError('BUSY', 'The store is busy.'))
    const busy = '-BUSY The store is busy.'
    expect(await ask('GET k, DEL k, EXISTS k, INCR n')).toEqual(['$v', busy, ':1', ':1'])
  }
)

test('sections of a follower wait for the memory of their long replies on the leader, and stay whole', async () => {
  const { servers } = await cluster(2)
  const asks = times(30, () => clientAt(servers[0] as Server))
  await asks[0]?.('SETRANGE long 899999 x, SET n 0')
  const all = await Promise.all(asks.map((ask) => ask('MGET long n, INCR n')))
  const pairs = all.map(([values, count]) => `${values?.[2]} ${count}`)
  expect(pairs.toSorted()).toEqual(times(30, (i) => `$${i} :${i + 1}`).toSorted())
})

describe('a long section', () => {
  const long = 'TEST.WORK_RO k 6000 0 GET'

  test.each([1, 2])('that the store refuses runs none of its writes at member %i', async (id) => {
    const ask = clientAt((await cluster(id)).servers[0] as Server)
    await ask('SET k 1')
    const { decide } = ClusterMember.prototype
    using refusing = vi.spyOn(ClusterMember.prototype, 'decide')
    let error: Error = new StoreError('BUSY', 'The store is busy.')
    refusing.mockImplementation(function (this: ClusterMember, decision) {
      return decision.workspace === undefined ? decide.call(this, decision) : Promise.reject(error)
    })
    const busy = '-BUSY The store is busy.'
    expect(await ask(`${long}, INCR k, DEL k, EXISTS k`)).toEqual(['$1', busy, busy, ':1'])
    // No write may be repeated if it may be stored.
    error = new Error('The disk has failed.')
    expect(await ask(`INCR k, ${long}, INCR k`)).toEqual(times(3, () => '-ERR The disk has failed.'))
  })

  test('ends where its replies exceed the limit, and no request fails', async () => {
    const ask = clientAt((await cluster(2)).servers[0] as Server)
    await ask('SET k 0, SETRANGE big 99999 x')
    const { shareOf } = LongReplies.prototype
    using shares = vi.spyOn(LongReplies.prototype, 'shareOf')
    shares.mockImplementation(function (this: LongReplies, isBacklogged) {
      return { ...shareOf.call(this, isBacklogged), bytesMax: 250_000 }
    })
    using runs = vi.spyOn(Job.prototype, 'ran')
    const replies = await ask(`INCR k, ${long}, ${'GET big, '.repeat(3)}INCR k`)
    expect(replies.map((reply) => reply.slice(-2))).toEqual([':1', '$1', '\0x', '\0x', '\0x', ':2'])
    expect(runs.mock.calls).toEqual([[4]])
  })

  test('holds no longer reply than a pop may, so a longer read is sent in chunks', async () => {
    const server = await served({ store: await databaseStore(scratch()), limits: { requestBytesMax: 2 ** 22 } })
    const value = Buffer.alloc(2 ** 20)
    const count = heldBytesMin / value.length + 2
    const exchange = async (...requests: Buffer[]): Promise<number> =>
      (await buffer(connect(server.address).end(Buffer.concat(requests)))).length
    await exchange(...times(count, () => respOf('RPUSH', 'list', value)))
    using streams = vi.spyOn(SlicedExecution.prototype, 'stream')
    const bytes = await exchange(respOf('LRANGE', 'list', '0', '-1'), respOf('EXPIRE', 'list', '1000'))
    expect(bytes).toBe(`*${count}\r\n:1\r\n`.length + count * (`$${value.length}\r\n\r\n`.length + value.length))
    expect(streams).toHaveBeenCalledOnce()
  })

  test.each([
    ['elements', 'RPUSH', ['LRANGE', 'key', '0', '-1']],
    ['a bitmap', 'SETBIT', ['GET', 'key']]
  ])('gathers a long reply of %s under the lock, and not on a snapshot first', async (_, fill, read) => {
    const server = await served({ store: await databaseStore(scratch()) })
    const exchange = async (...requests: Buffer[]): Promise<number> =>
      (await buffer(connect(server.address).end(Buffer.concat(requests)))).length
    const part = (i: number) => (fill === 'RPUSH' ? [Buffer.alloc(2 ** 16)] : [`${(i + 1) * 2 ** 19}`, '1'])
    for (let i = 0; i < 128; i++) await exchange(respOf(fill, 'key', ...part(i)))
    const modes: string[] = []
    const { finish } = JobRun.prototype
    using _finish = vi.spyOn(JobRun.prototype, 'finish').mockImplementation(function (this: JobRun, ...args) {
      modes.push(this.db.execution.mode)
      return finish.apply(this, args)
    })
    expect(await exchange(respOf(...read), respOf('EXPIRE', 'key', '1000'))).toBeGreaterThan(2 ** 23)
    expect(modes).toEqual(['locked', 'locked'])
  })

  test('waits for other heavy commands if any of its commands is one', async () => {
    const slices: string[] = []
    const heavy: Command = {
      ...(commands.get('TEST.WORK_RO') as Command),
      name: 'TEST.HEAVY',
      arity: 2,
      flags: ['read', 'heavy'],
      *run(db, [key]) {
        for (let i = 0; i < 10; i++) {
          if ((db as DatabaseView).execution.mode === 'snapshot') slices.push(String(key))
          db.collections.spend(sliceUnits)
          yield
        }
        return ok
      }
    }
    const server = await served({ commands: new Map([...commands, [heavy.name, heavy]]) })
    await Promise.all(['a', 'b'].map((key) => clientAt(server)(`EXISTS ${key}, TEST.HEAVY ${key}, SET ${key} 1`)))
    expect(slices.join('')).toMatch(/^(a+b+|b+a+)$/)
  })

  test('gets the refusal of an index as the reply to one request', async () => {
    const clients = (await single('interval')).servers.map(clientAt)
    await clients[0]?.('VARVE.INDEX CREATE mail UNIQUE HASHES, HSET user:1 mail a, SET k v')
    const pipeline = `${long}, HSET user:2 mail a, DEL k`
    const all = await Promise.all(clients.map((ask) => ask(pipeline)))
    expect(all.map(([token]) => token).toSorted()).toEqual(['$v', '_$', '_$'])
    for (const [, refusal] of all) expect(refusal).toMatch(/^-DUPLICATE/)
  })

  test.each([
    ['a bulk load of one key', times(300, (i) => `ZADD z ${times(2, (j) => `${i} ${i}${j}`).join(' ')}`).join(', ')],
    ['a part of a long pipeline', times(12, () => `${long}, SET k ${'v'.repeat(2_000)}`).join(', ')]
  ])('takes no lock if it is %s', async (_, pipeline) => {
    const { servers } = await cluster(1, 2)
    using locks = vi.spyOn(WriteLock.prototype, 'release')
    for (const server of servers) expect((await clientAt(server)(pipeline)).filter(isError)).toEqual([])
    expect(locks).not.toHaveBeenCalled()
  })
})

test.each([
  [
    'reads a collection that it has made large',
    'PING',
    `HSET h f ${'v'.repeat(5_000)}, RENAME h g, HGET g other, DEL g`
  ],
  ['needs the catalog of many indexes', times(8, (i) => `FT.CREATE i${i} SCHEMA f TAG`).join(', '), 'HSET h f v'],
  ['needs it for a bitmap', times(8, (i) => `FT.CREATE i${i} SCHEMA f TAG`).join(', '), 'SETBIT b 1000000 1']
])('a section on cold data stays whole if it %s', async (_, setUp, middle) => {
  const { servers, cold } = await single('interval')
  const clients = servers.map(clientAt)
  await clients[0]?.(`SET k v, ${setUp}`)
  cold.cool(100)
  const all = await Promise.all(clients.map((ask) => ask(`GET k, ${middle}, DEL k`)))
  expect(all.map(([token]) => token).toSorted()).toEqual(['$v', '_$', '_$'])
})

test.each(['GET k', 'TEST.WORK_RO k 6000 0 GET'])(
  'a section with %s stays whole during handovers and elections',
  async (read) => {
    const group = await ServedMembers.start(1, {}, () => ({ commands }))
    const clients = [2, 3].map((id) => clientAt(group.server(id)))
    for (let round = 0; round < 12; round++) {
      await group.members.elected()
      await clients[0]?.('SET k v')
      const leader = group.members.leader?.id as number
      const handover = group.view(leader).transferLeadership(String((leader % 3) + 1))
      await turns(2 * round)
      const all = await Promise.all(clients.map((ask) => ask(`${read}, DEL k`)))
      expect(all.toSorted((one, other) => Number(isNil(one[0])) - Number(isNil(other[0])))).toEqual([
        ['$v', ':1'],
        ['_$', ':0']
      ])
      await handover
    }
  }
)

test('no long section of the leader fails in a handover, whether it holds the write lock or waits for it', async () => {
  const { group } = await cluster()
  for (let round = 0; round < 12; round++) {
    const id = (round % 3) + 1
    const asks = times(3, () => clientAt(group.server(id)))
    const all = Promise.all(asks.map((ask) => ask(`INCR k${round}, TEST.WORK_RO k${round} 12000 0 GET`)))
    while (!group.members.store(id).isLocked) await turns(1)
    await turns(2 * round)
    await group.view(id).transferLeadership(String((id % 3) + 1))
    expect((await all).toSorted()).toEqual(times(3, (i) => [`:${i + 1}`, `$${i + 1}`]))
  }
})

test('a section that arrives while no leader is known waits for one as a whole', async () => {
  const { group, servers } = await cluster(2, 3)
  const clients = servers.map(clientAt)
  await clients[0]?.('SET k v')
  await group.members.quiet()
  await group.members.loseLeader()
  const taken = Promise.all(clients.map((ask) => ask('GET k, DEL k')))
  await turns(20)
  await lead(group, 3)
  expect((await taken).flat().toSorted()).toEqual(['$v', ':0', ':1', '_$'])
})

test('a long pipeline of one key takes its turns in short sections, which begin with a read', async () => {
  const ask = clientAt((await single('interval')).servers[0] as Server)
  using runs = vi.spyOn(Job.prototype, 'run')
  const replies = await ask(times(3_000, () => 'EXISTS n, INCR n').join(', '))
  expect(replies).toEqual(times(3_000, (i) => [`:${Math.min(i, 1)}`, `:${i + 1}`]).flat())
  const jobs = runs.mock.contexts as Job[]
  expect(Math.max(...jobs.map(({ requests }) => requests.length))).toBe(2)
  // Only the first job of a chunk of 16 KiB may begin within a pair.
  expect(jobs.filter(({ first }) => first.name === 'INCR').length).toBeLessThan(10)
})

test.each([
  ['HSET k# f v, HGET k# f', 'interval', 2],
  ['SET k# v, GET k#', 'interval', 64],
  ['SET k# v, PING, EXISTS k#, GET k#', 'interval', 64],
  ['EXISTS k#, HSET k# f v, HGET k# f, DEL k#', 'sync', 64]
] as const)(
  'a long pipeline of %s with the durability %s has jobs of %i requests',
  async (pair, durability, length) => {
    const ask = clientAt((await single(durability)).servers[0] as Server)
    using runs = vi.spyOn(Job.prototype, 'run')
    const replies = await ask(times(3_000, (i) => pair.replaceAll('#', `${i}`)).join(', '))
    expect(replies.filter((reply) => reply === '$v')).toHaveLength(3_000)
    const lengths = (runs.mock.contexts as Job[]).map(({ requests }) => requests.length).sort((a, b) => a - b)
    expect(lengths[lengths.length >> 1]).toBe(length)
  }
)

test.each([
  ['GET a, GET k, INCR u, DEL k, GET u, SET b 1, SET b 2', false, '0 1 1 1 1 5 6'],
  ['GET k, GET k, SET j 1, GET i', false, '0 1 2 3'],
  ['INCR a, INCR a, INCR b, MGET c b', false, '0 0 2 2'],
  ['MULTI, GET k, SET k 1, EXEC, GET j', false, '0 1 2 3 4'],
  ['GET k, MULTI, DEL k, INCR j, EXEC, PING', false, '0 0 0 0 0 5'],
  ['GET k, DEL, VARVE.ONCE 1 1 1 DEL k', false, '0 1 2'],
  [`GET k, ${'PING, '.repeat(16)}DEL k`, false, times(18, () => 0).join(' ')],
  [`GET k, ${'PING, '.repeat(16)}DEL k`, true, times(18, (i) => i).join(' ')],
  [times(8, () => 'GET k, DEL k').join(', '), true, times(16, () => 0).join(' ')],
  [times(9, (i) => `GET t${i}, INCR n, GET n, DEL t${i}`).join(', '), true, times(36, (i) => i - (i % 4)).join(' ')],
  [times(17, () => 'GET k, DEL k').join(', '), true, times(34, (i) => i - (i % 2)).join(' ')],
  [times(34, () => 'INCR k').join(', '), true, times(34, (i) => i - (i % 32)).join(' ')]
])('the sections of %s, in a long pipeline: %s', async (line, isLong, starts) => {
  const { caller } = new Client(await served())
  const requests = line.split(', ').map((request) => encode(request.split(' ')))
  const decoded = new RespCodec(defaultLimits, { findsBursts: true }).push(Buffer.from(requests.join('')))
  const sections = AtomicSections.of(decoded, caller, isLong)
  expect(requests.map((_, i) => sections.startOf(i)).join(' ')).toBe(starts)
})
