// Tests requests that need the disk, on a store whose fetches end only when the test lets them.
import { describe, expect, test, vi } from 'vitest'
import { DiskMiss } from '../../../../lib/base/source.ts'
import { StoredSource } from '../../../../lib/engine/write/workspace/stored-source.ts'
import { Lua } from '../../../../server/core/lua/lua.ts'
import { WriteLock } from '../../../../server/core/store/write-lock.ts'
import { seedOf } from '../../../support/campaign.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'

/** From now on, the first read of each part and of each key that begins with `cold` needs a fetch. */
function coolDisk() {
  const warm = new Set<string>()
  const waiting: ((error?: Error) => void)[] = []
  const { get, getMany } = StoredSource.prototype
  const nameOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1')
  const isCold = (key: Uint8Array): boolean =>
    !warm.has(nameOf(key)) && (nameOf(key).startsWith('cold') || key[0] === 1)
  const many = vi.spyOn(StoredSource.prototype, 'getMany').mockImplementation(function (
    this: StoredSource,
    space,
    keys
  ) {
    return getMany.call(this, space, keys)?.map((entry, i) => (isCold(keys.at(i)) ? null : entry))
  })
  const spy = vi.spyOn(StoredSource.prototype, 'get').mockImplementation(function (this: StoredSource, ...args) {
    if (!isCold(args[1])) return get.apply(this, args)
    const name = nameOf(args[1])
    throw new DiskMiss(async () => {
      const error = await new Promise<Error | undefined>((resolve) => waiting.push(resolve))
      if (error !== undefined) throw error
      warm.add(name)
    })
  })
  const locks = vi.spyOn(WriteLock.prototype, 'release')
  atEnd(() => {
    for (const one of [spy, many, locks]) one.mockRestore()
  })
  const pending = async (count: number): Promise<void> => {
    while (waiting.length < count) await new Promise(setImmediate)
  }
  /** Ends fetches until the work is done, and calls `meanwhile` during each. Returns the number of fetches, too. */
  const serve = async <Result>(work: Promise<Result>, meanwhile?: () => Promise<void>) => {
    let [isOver, fetches] = [false, 0]
    const ended = work.finally(() => (isOver = true))
    for (; !isOver; await new Promise(setImmediate)) {
      if (waiting.length > 0) await meanwhile?.()
      fetches += waiting.splice(0).map((end) => end()).length
    }
    return { result: await ended, fetches }
  }
  return { warm, waiting, locks, pending, serve }
}

async function alone() {
  const { address } = await served({ store: await databaseStore() })
  return () => connectTo(address)
}

const atMember = (id: number) => async () => {
  const cluster = await ServedMembers.start(seedOf('cold writes'))
  for (const { store } of cluster.members.nodes) Object.defineProperty(store?.cluster, 'version', { value: 3 })
  return () => cluster.connect(id)
}

const scored = (count: number): string[] => Array.from({ length: count }, (_, i) => [`${i}`, `member ${i}`]).flat()

describe.each([
  ['a single server', alone],
  ['a leader', atMember(1)],
  ['a follower', atMember(2)]
])('%s', (_, start) => {
  test('other clients write during each fetch of a ZADD, which never takes the write lock', async () => {
    const connect = await start()
    const [ask, other] = [await connect(), await connect()]
    await ask('ZADD cold', ...scored(3_000))
    const disk = coolDisk()
    let count = 0
    const write = async () => expect(await other('INCR n')).toBe(`:${++count}`)
    const moves = [2_900, 'member 7', 1_500, 'member 700', 3, 'member 2000']
    const { result, fetches } = await disk.serve(ask('ZADD cold CH', ...moves), write)
    expect([result, count, disk.locks.mock.calls]).toEqual([':3', fetches, []])
    expect(fetches).toBeGreaterThan(8)
  })

  test('many clients wait for the disk at the same time, and the requests of each keep their order', async () => {
    const connect = await start()
    const clients = await Promise.all([0, 1, 2, 3, 4, 5].map(connect))
    const disk = coolDisk()
    const replies = clients.map(({ peer }, i) =>
      peer.ask([requestOf('INCR', `cold${i}`), requestOf('SET', `cold${i}`, '7'), requestOf('INCR', `cold${i}`)])
    )
    await disk.pending(clients.length)
    expect((await disk.serve(Promise.all(replies))).result).toEqual(clients.map(() => [':1\r\n', '+OK\r\n', ':8\r\n']))
  })
})

test('a write of a session is executed once, although it is repeated while it waits', async () => {
  const connect = await alone()
  const [ask, again] = [await connect(), await connect()]
  const id = /\d+-[0-9a-f]{16}/.exec(await ask('VARVE.SESSION OPEN'))?.[0]
  const disk = coolDisk()
  const replies = [ask, again].map((one) => one(`VARVE.ONCE ${id} 1 1 INCR cold`))
  await disk.pending(2)
  expect([(await disk.serve(Promise.all(replies))).result, await ask('GET cold')]).toEqual([['*1 :1', '*1 :1'], '$1 1'])
})

describe('a script that pops an id and reads its key', () => {
  const ids = Array.from({ length: 100 }, (_, i) => `id${i}`)
  const scriptOf = (pop: string) => `local id = ${pop} return redis.call('HGET', 'cold:' .. id, 'id')`

  async function backlog(fill: string, value = '') {
    const connect = await alone()
    const ask = await connect()
    await ask(fill)
    await ask.peer.ask(ids.map((id) => requestOf('HSET', `cold:${id}`, 'id', id, 'data', value)))
    await ask('EVAL', 'return 1', 0)
    const runs = vi.spyOn(Lua.prototype, 'run')
    atEnd(() => runs.mockRestore())
    return { ask, connect, runs, disk: coolDisk() }
  }

  test.each([
    [`LPUSH queue ${ids.join(' ')}`, "redis.call('RPOPLPUSH', 'queue', 'active')"],
    [`RPUSH queue ${ids.join(' ')}`, "redis.call('LMOVE', 'queue', 'active', 'LEFT', 'RIGHT')"],
    [`RPUSH queue ${ids.join(' ')}`, "redis.call('LPOP', 'queue')"],
    [`ZADD queue ${ids.map((id, i) => `${i} ${id}`).join(' ')}`, "redis.call('ZPOPMIN', 'queue')[1]"]
  ])('waits for the disk once for many ids: %#', async (fill, pop) => {
    const { ask, runs, disk } = await backlog(fill)
    for (const id of ids) expect((await disk.serve(ask('EVAL', scriptOf(pop), 0))).result).toBe(`$${id.length} ${id}`)
    expect(runs.mock.calls.length).toBe(ids.length + 2)
  })

  test('shares these reads with other workers, and does not fail with them', async () => {
    const { ask, connect, runs, disk } = await backlog(`RPUSH queue ${ids.join(' ')}`)
    const replies = [ask, await connect()].map((one) => one('EVAL', scriptOf("redis.call('LPOP', 'queue')"), 0))
    while (runs.mock.calls.length < 2) await new Promise(setImmediate)
    await disk.pending(2 + 64)
    expect(disk.waiting.length).toBe(2 + 64)
    disk.waiting.splice(10, 1)[0]?.(new Error('damaged'))
    expect((await disk.serve(Promise.all(replies))).result.sort()).toEqual(['$3 id0', '$3 id1'])
  })

  test('reads the parts of large hashes ahead', async () => {
    const { ask, disk } = await backlog(`RPUSH queue ${ids.join(' ')}`, 'x'.repeat(3_000))
    const pages = vi.spyOn(StoredSource.prototype, 'page')
    atEnd(() => pages.mockRestore())
    await disk.serve(ask('EVAL', scriptOf("redis.call('LPOP', 'queue')"), 0))
    expect(new Set(pages.mock.calls.map(([, { gte }]) => String(gte && [...gte]))).size).toBeGreaterThanOrEqual(64)
  })
})

test('a failed fetch fails only its request', async () => {
  const ask = await (await alone())()
  const disk = coolDisk()
  const replies = ask.peer.ask([requestOf('INCR', 'cold'), requestOf('INCR', 'n')])
  await disk.pending(1)
  disk.waiting.shift()?.(new Error('damaged'))
  expect(await replies).toEqual(['-ERR damaged\r\n', ':1\r\n'])
})

test('a cold ZRANK fetches each of its entries once', async () => {
  const ask = await (await alone())()
  await ask('ZADD cold', ...scored(3_000))
  const disk = coolDisk()
  const { result, fetches } = await disk.serve(ask('ZRANK cold', 'member 2000'))
  expect([result, fetches, disk.locks.mock.calls]).toEqual([':2000', disk.warm.size, []])
})

test('SPOP picks the same members after a fetch, so it does not end up under the write lock', async () => {
  const ask = await (await alone())()
  await ask('SADD set', ...Array.from({ length: 3_000 }, (_, i) => `member ${i}`))
  const { locks, serve } = coolDisk()
  expect([(await serve(ask('SPOP set 3'))).result.split(' ')[0], locks.mock.calls]).toEqual(['*3', []])
})
