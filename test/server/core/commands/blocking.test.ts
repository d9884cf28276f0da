// Tests the blocking commands on one server: their order, what wakes them, and what ends them.
import { describe, expect, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { VarveError } from '../../../../lib/index.ts'
import { systemDatabase } from '../../../../server/core/store/store.ts'
import { WriteLock } from '../../../../server/core/store/write-lock.ts'
import type { ServerOptions } from '../../../../server/start/server.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

async function start(options: Partial<ServerOptions> = {}) {
  const [store, clock] = [await databaseStore(), new FakeClock()]
  const server = await served({ store, clock, ...options })
  const until = async (isDone: () => boolean) => {
    while (!isDone()) await new Promise(setImmediate)
  }
  const connect = () => connectTo(server.address)
  const blocked = (count: number) => until(() => server.blockedConnections === count)
  /** Sends the last line on a new connection after the others, and resolves when it waits. */
  const block = async (...lines: string[]) => {
    const [ask, before] = [await connect(), server.blockedConnections]
    for (const line of lines.slice(0, -1)) await ask(line)
    const reply = ask(lines.at(-1) as string).catch(() => 'closed')
    await blocked(before + 1)
    return { ask, reply }
  }
  return { store, clock, server, until, connect, blocked, block, ask: await connect() }
}

const requestsOf = (lines: readonly string[]) => lines.map((line) => requestOf(...line.split(' ')))
const pipeline = async ({ peer }: Ask, ...lines: string[]): Promise<string[]> =>
  (await peer.ask(requestsOf(lines))).map((reply) => reply.slice(0, -2).replaceAll('\r\n', ' '))
const popped = (key: string, value: string): string => `*2 $${key.length} ${key} $${value.length} ${value}`
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i))

describe('serving', () => {
  test('is in the order of arrival, in the batch of the push, and before the next command', async () => {
    const { ask, block, store } = await start()
    const all = [await block('BLPOP x k 0'), await block('BRPOPLPUSH k to 0'), await block('BLPOP k 0')]
    const { commitIndex } = store.status()
    expect(await pipeline(ask, 'RPUSH k a', 'LPOP k', 'RPUSH k b', 'LLEN k')).toEqual([':1', '$-1', ':1', ':0'])
    expect([await all[0]?.reply, await all[1]?.reply]).toEqual([popped('k', 'a'), '$1 b'])
    expect(store.status().commitIndex).toBe(commitIndex + 1)
    expect(await ask('INFO clients')).toContain('blocked_clients:1 clients_in_timeout_table:0')
  })

  test.each([
    ['RENAME from k'],
    ['COPY from k'],
    ['SORT from ALPHA STORE k'],
    ['LMOVE from k LEFT LEFT'],
    ['MULTI', 'SET k string', 'RENAME from k', 'EXEC'],
    ['RENAME from x', 'MOVE x 1', 'SELECT 1', 'RENAME x k', 'MOVE k 0'],
    ['SELECT 1', 'RPUSH k a', 'SWAPDB 0 1'],
    ['SET k string', 'DEL k', 'ZADD k 1 m', 'DEL k', 'MULTI', 'RPUSH k b', 'DEL k', 'EXEC', 'RPUSH k a'],
    ["EVAL redis.call('rpush','k','a') 0"]
  ])('follows %s', async (...lines) => {
    const { ask, block } = await start()
    await ask('RPUSH from a')
    const { reply } = await block('BLPOP k 0')
    await pipeline(ask, ...lines)
    expect(await reply).toBe(popped('k', 'a'))
  })

  test('follows RESTORE, ZUNIONSTORE and a chain of moves', async () => {
    const { ask, block } = await start()
    const all = [await block('BZPOPMAX z 0'), await block('BZMPOP 0 1 copy MIN COUNT 5')]
    await pipeline(ask, 'ZADD from 1 m', 'ZUNIONSTORE z 1 from')
    const dump = (await ask.peer.ask(requestsOf(['DUMP from'])))[0]?.replace(/^.*?\r\n/, '').slice(0, -2)
    await ask('RESTORE copy 0', dump as string)
    all.push(await block('BLPOP c 0'), await block('BLMOVE b c LEFT LEFT 0'), await block('BRPOPLPUSH a b 0'))
    expect(await pipeline(ask, 'RPUSH a v', 'EXISTS a b c')).toEqual([':1', ':0'])
    const sorted = ['*3 $1 z $1 m $1 1', '*2 $4 copy *1 *2 $1 m $1 1']
    expect(await Promise.all(all.map(({ reply }) => reply))).toEqual([...sorted, popped('c', 'v'), '$1 v', '$1 v'])
  })

  test('of many waiters takes several batches, which neither the pusher nor other writers see', async () => {
    const { ask, connect, blocked, store, server } = await start()
    const replies: Promise<string>[] = []
    for (let i = 0; i < 150; i++) {
      replies.push((await connect())('BLPOP k 0'))
      await blocked(i + 1)
    }
    const attempts = vi.spyOn(server.view.activity.monitors, 'executing')
    await ask('RPUSH k 0')
    expect(attempts.mock.calls.length).toBeLessThan(5)
    const { commitIndex } = store.status()
    const lines = [`RPUSH k ${numbers(152).slice(1).join(' ')}`, 'LRANGE k 0 -1']
    expect(await pipeline(ask, ...lines)).toEqual([':151', '*2 $3 150 $3 151'])
    expect(await Promise.all(replies)).toEqual(numbers(150).map((value) => popped('k', value)))
    expect(store.status().commitIndex).toBeGreaterThan(commitIndex + 1)
  })

  test('follows a long run, and a waiter that is long itself keeps its place', async () => {
    const { ask, block } = await start()
    const all = [await block('BLMPOP 0 1 k LEFT COUNT 19998'), await block('BLPOP k 0')]
    expect(await pipeline(ask, `RPUSH k ${numbers(20_000).join(' ')}`, 'LLEN k')).toEqual([':20000', ':1'])
    expect(await all[0]?.reply).toMatch(/^\*2 \$1 k \*19998 \$1 0 .* 19997$/)
    expect(await all[1]?.reply).toBe(popped('k', '19998'))
  })

  test('that needs the disk keeps its place, also ahead of a new waiter', async () => {
    const { ask, block, store, until } = await start()
    await pipeline(ask, 'SELECT 1', `RPUSH k ${numbers(3_000).join(' ')}`, 'SELECT 0')
    const all = [await block('BLPOP k 0'), await block('BLPOP k 0')]
    let endFetch: (() => void) | undefined
    const fetch = () => new Promise<void>((resolve) => (endFetch = resolve))
    const source = store.databases.source.bind(store.databases)
    vi.spyOn(store.databases, 'source').mockImplementation((...given) => {
      const made = source(...given)
      const get = made.get.bind(made)
      made.get = (space, key, wantsValue) => {
        if (endFetch === undefined && space === systemDatabase) throw new CacheMiss(fetch)
        return get(space, key, wantsValue)
      }
      return made
    })
    const swapped = ask('SWAPDB 0 1')
    await until(() => endFetch !== undefined)
    all.push(await block('BLPOP k 0'))
    endFetch?.()
    await swapped
    expect(await Promise.all(all.map(({ reply }) => reply))).toEqual(numbers(3).map((value) => popped('k', value)))
  })

  test('in a batch that is refused loses nothing, and the waiters keep their order', async () => {
    const { ask, block, store } = await start()
    const all = [await block('BLPOP k 0'), await block('BLPOP k 0')]
    vi.spyOn(store.database, 'writeBatch').mockRejectedValueOnce(new VarveError('VARVE_DISK_FULL', 'full'))
    expect(await ask('RPUSH k lost')).toMatch(/^-MISCONF/)
    await ask('RPUSH k a b')
    expect(await Promise.all(all.map(({ reply }) => reply))).toEqual([popped('k', 'a'), popped('k', 'b')])
  })

  test('on a full disk lets pops through, and fails a move without losing its element', async () => {
    const { ask, block, store } = await start()
    await ask('RPUSH k a')
    await ask('MOVE k 1')
    const all = [await block('BLMOVE k to LEFT LEFT 0'), await block('BLPOP k 0')]
    vi.spyOn(store.database, 'putRefusal', 'get').mockReturnValue(new VarveError('VARVE_DISK_FULL', 'full'))
    await ask('SWAPDB 0 1')
    expect(await Promise.all(all.map(({ reply }) => reply))).toEqual(['-MISCONF full', popped('k', 'a')])
  })

  test('touches watches, notifies, and does not count the wait as time of the command', async () => {
    const { ask, block, connect, server } = await start({ keyspaceEvents: 'Elg' })
    const [watcher, listener] = [await connect(), await connect()]
    await listener('PSUBSCRIBE *')
    const { reply } = await block('BLMOVE k to LEFT RIGHT 0')
    await pipeline(watcher, 'WATCH to', 'MULTI', 'PING')
    const waited = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000)
    await ask('LPUSH k a')
    await reply
    waited.mockRestore()
    expect(await watcher('EXEC')).toBe('*-1')
    for (const event of [/lpush \$1 k/, /rpush \$2 to/, /lpop \$1 k/, /del \$1 k/])
      expect(await listener.next()).toMatch(event)
    expect(server.statistics.tallies.get('BLMOVE')).toMatchObject({ calls: 1 })
    expect(server.statistics.tallies.get('BLMOVE')?.micros).toBeLessThan(30e6)
  })
})

describe('a wait', () => {
  test('does not fail a transaction that arrives just before its push', async () => {
    const { ask, block, connect } = await start()
    const [watcher, { reply }] = [await connect(), await block('BRPOPLPUSH k to 0')]
    await pipeline(watcher, 'WATCH to', 'MULTI', 'PING')
    expect(await Promise.all([watcher('EXEC'), ask('LPUSH k a'), reply])).toEqual(['*1 +PONG', ':1', '$1 a'])
  })

  test('ends with its time, is not idle, and never begins in a transaction or script', async () => {
    const { ask, block, clock, connect } = await start({ limits: { idleMs: 1_000 } })
    const all = [await block('BLMOVE k to LEFT LEFT 0.001'), await block('BZPOPMIN k 1e12')]
    expect(await ask('INFO clients')).toContain('clients_in_timeout_table:2')
    const lines = ['MULTI', 'BLPOP k 0', 'BRPOPLPUSH k to 0', 'XREAD BLOCK 0 STREAMS s $', 'EXEC']
    expect((await pipeline(ask, ...lines)).at(-1)).toBe('*3 *-1 $-1 *-1')
    expect(await ask('EVAL', "return redis.call('blmpop', 0, 1, 'k', 'left')", 0)).toBe('$-1')
    for (const line of ['BLPOP k 0', 'BRPOPLPUSH k to 0', 'BZPOPMAX k 0'])
      expect(await ask(`EVAL return(redis.call(unpack(ARGV))) 0 ${line}`)).toBe('$-1')
    const wide = await block(`BLPOP ${numbers(10_001).join(' ')} 1`)
    clock.pass(1)
    expect(await wide.reply).toBe('*-1')
    expect(await all[0]?.reply).toBe('*-1')
    clock.pass(5)
    await (await connect())('ZADD k 1 m')
    expect(await all[1]?.reply).toBe('*3 $1 k $1 m $1 1')
  })

  test('sends earlier replies and messages, and holds back later requests', async () => {
    const { ask, connect, blocked } = await start()
    const waiter = await connect()
    await pipeline(waiter, 'HELLO 3', 'CLIENT TRACKING ON', 'SUBSCRIBE news')
    expect(await waiter.peer.ask(requestsOf(['GET seen', 'BLPOP k 0', 'INCR n']), 1)).toEqual(['_\r\n'])
    await blocked(1)
    await pipeline(ask, 'PUBLISH news x', 'SET seen 1')
    expect([await waiter.next(), await waiter.next()]).toEqual([
      expect.stringMatching(/news/),
      expect.stringMatching(/invalidate/)
    ])
    expect([await ask('GET n'), await ask('CLIENT LIST')]).toEqual([
      '$-1',
      expect.stringMatching(/flags=Pbt .*cmd=blpop/)
    ])
    await ask('RPUSH k a')
    expect([await waiter.next(), await waiter.next()]).toEqual([popped('k', 'a'), ':1'])
  })

  test('takes nothing once its client has gone, whatever it has sent since', async () => {
    const { ask, block, blocked, server, until } = await start()
    const [gone, killed] = [await block('BLPOP k 0'), await block('CLIENT SETNAME x', 'BLPOP k 0')]
    for (let i = 0; i < 3; i++) {
      const { bytesReceived } = server.statistics.counts
      await gone.ask.peer.ask(requestsOf(['INCR n']), 0)
      await until(() => server.statistics.counts.bytesReceived > bytesReceived)
    }
    gone.ask.peer[Symbol.dispose]()
    await blocked(1)
    expect(await pipeline(ask, 'CLIENT KILL ID 3', 'RPUSH k a', 'LLEN k', 'GET n')).toEqual([':1', ':1', ':1', '$-1'])
    expect(await killed.reply).toBe('closed')
  })

  test('does not begin with a pop if its client has gone while the store was busy', async () => {
    const { ask, connect, store, server, until } = await start()
    const [gone, lock] = [await connect(), new WriteLock()]
    await ask('RPUSH k a')
    await store.decide({ keys: [], lock, decide: () => {} })
    await gone.peer.ask(requestsOf(['BLPOP k 0']), 0)
    await until(() => server.view.clients.get(2)?.lastCommand !== undefined)
    gone.peer[Symbol.dispose]()
    await until(() => server.view.clients.get(2)?.link.isDraining === true)
    lock.release()
    expect(await ask('RPUSH k b')).toBe(':2')
  })

  test('ends by CLIENT UNBLOCK, and without a reply when the server stops', async () => {
    const { ask, block, server } = await start()
    const all = [await block('BLPOP k 0'), await block('BLPOP k 0'), await block('BLPOP k 0')]
    const lines = ['CLIENT UNBLOCK 2', 'CLIENT UNBLOCK 2', 'CLIENT UNBLOCK 3 ERROR', 'CLIENT UNBLOCK 1']
    expect(await pipeline(ask, ...lines)).toEqual([':1', ':0', ':1', ':0'])
    await server.stop(2 ** 30)
    const replies = ['*-1', '-UNBLOCKED client unblocked via CLIENT UNBLOCK', 'closed']
    expect(await Promise.all(all.map(({ reply }) => reply))).toEqual(replies)
  })

  test('ends when its user loses the key or is deleted', async () => {
    const { ask, block } = await start({ users: await usersWith('ann', '+@all ~*') })
    await ask('AUTH secret')
    const all = [await block('AUTH ann ann', 'BLPOP k 0'), await block('AUTH ann ann', 'BLPOP kept 0')]
    await ask('ACL SETUSER ann resetkeys ~kept')
    expect(await all[0]?.reply).toMatch(/^-NOPERM/)
    expect((await pipeline(ask, 'ACL DELUSER ann', 'RPUSH kept a', 'LLEN kept')).at(-1)).toBe(':1')
    expect(await all[1]?.reply).toMatch(/closed|^-NO/)
  })

  test('in a client session is answered once', async () => {
    const { ask, block, clock } = await start()
    const id = (await ask('VARVE.SESSION OPEN')).split(' ')[1]
    const timed = await block(`VARVE.ONCE ${id} 1 1 BLPOP k 1`)
    clock.pass(1)
    expect(await timed.reply).toBe('*1 *-1')
    const all = [await block(`VARVE.ONCE ${id} 2 1 BLPOP k 0`), await block(`VARVE.ONCE ${id} 2 1 BLPOP k 0`)]
    expect(await pipeline(ask, 'RPUSH k a b', 'LLEN k')).toEqual([':2', ':1'])
    for (const { reply } of all) expect(await reply).toBe(`*1 ${popped('k', 'a')}`)
  })
})

describe('streams', () => {
  const entry = (key: string, id: string) => `*1 *2 $1 ${key} *1 *2 $3 ${id} *2 $1 f $1 v`
  const group = 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >'

  test('give an entry to all readers, and to one consumer of each group', async () => {
    const { ask, block, blocked } = await start()
    await pipeline(ask, 'XADD s 1-1 f v', 'XGROUP CREATE s g $', 'XGROUP CREATE s h $')
    const later = await block('XREAD BLOCK 0 STREAMS s 5-0')
    const all = [await block('XREAD BLOCK 0 STREAMS t s $ $'), await block('XREAD BLOCK 0 STREAMS s $')]
    all.push(await block(group), await block(group.replace(' g ', ' h ')))
    const second = await block(group)
    await pipeline(ask, 'XADD s 2-1 f v', 'XDEL s 2-1')
    for (const { reply } of all) expect(await reply).toBe(entry('s', '2-1'))
    await blocked(2)
    await ask('XGROUP SETID s g 0')
    expect(await second.reply).toBe(entry('s', '1-1'))
    await pipeline(ask, 'SET s x', 'DEL s', 'XADD s 6-1 f v')
    expect(await later.reply).toBe(entry('s', '6-1'))
  })

  test.each([
    ['DEL s', '-UNBLOCKED the stream key no longer exists'],
    ['SET s x', '-UNBLOCKED'],
    ['RENAME s t', '-UNBLOCKED'],
    ['FLUSHDB', '-UNBLOCKED'],
    ['SWAPDB 0 1', '-UNBLOCKED'],
    ['XGROUP DESTROY s g', '-NOGROUP the consumer group this client was blocked on no longer exists']
  ])('end the waits of all consumers at %s', async (line, error) => {
    const { ask, block } = await start()
    await ask('XGROUP CREATE s g $ MKSTREAM')
    const all = [await block(group), await block(group)]
    await block('BLPOP other 0')
    expect(await ask('INFO clients')).toContain('total_blocking_keys:2 total_blocking_keys_on_nokey:1')
    await ask(line)
    for (const { reply } of all) expect(await reply).toContain(error)
    expect(await ask('INFO clients')).toContain('total_blocking_keys:1 total_blocking_keys_on_nokey:0')
  })

  test('end the wait of a consumer when they expire', async () => {
    const { ask, block, clock, blocked } = await start()
    await ask('XGROUP CREATE s g $ MKSTREAM')
    const [first, second] = [await block(group), await block(group)]
    await ask('PEXPIRE s 30')
    first.ask.peer[Symbol.dispose]()
    await blocked(1)
    await expect.poll(() => ask('EXISTS s'), { interval: 5 }).toBe(':0')
    clock.pass(1)
    expect(await second.reply).toMatch(/^-UNBLOCKED/)
  })

  test('write nothing for a consumer that finds no entry', async () => {
    const { ask, block, store } = await start()
    await ask('XGROUP CREATE s g $ MKSTREAM')
    const { commitIndex } = store.status()
    await block('XREADGROUP GROUP g new BLOCK 0 STREAMS s >')
    await pipeline(ask, 'XREADGROUP GROUP g new CLAIM 0 STREAMS s >', 'XAUTOCLAIM s g new 0 0', 'XCLAIM s g new 0 1')
    expect(store.status().commitIndex).toBe(commitIndex)
    expect(await ask('XGROUP CREATECONSUMER s g new')).toBe(':1')
    expect(await ask('XINFO CONSUMERS s g')).toMatch(/^\*1 \*8 \$4 name \$3 new .* idle :\d+ \$8 inactive :\d+$/)
  })
})

test('random pushes, pops and waits give each element to the client that a model names', async () => {
  const random = drawsOf(randomOf(seedOf('blocking')))
  const { ask, connect, blocked } = await start()
  const keys = ['a', 'b', 'c']
  const lists = new Map(keys.map((key) => [key, [] as string[]]))
  const listOf = (key: string) => lists.get(key) as string[]
  const pick = () => random.oneOf(keys)
  const idle: Ask[] = []
  let waiting: { client: Ask; keys: string[]; to: string | undefined; reply: Promise<string> }[] = []
  const serve = async (ready: Set<string>): Promise<void> => {
    for (const key of ready) {
      for (let next = waiting.find((one) => one.keys.includes(key)); next && listOf(key).length > 0;) {
        const [first, value] = [next, listOf(key).shift() as string]
        waiting = waiting.filter((one) => one !== first)
        if (first.to !== undefined) ready.add(first.to) && listOf(first.to).push(value)
        expect(await first.reply).toBe(first.to === undefined ? popped(key, value) : `$${value.length} ${value}`)
        idle.push(first.client)
        next = waiting.find((one) => one.keys.includes(key))
      }
      ready.delete(key)
    }
  }
  for (let step = 0, steps = campaign('blocking', { short: 300, long: 50_000 }); step < steps; step++) {
    const [kind, key] = [random.below(10), pick()]
    if (kind < 2) {
      const values = numbers(1 + random.below(3)).map((i) => `${step}.${i}`)
      const replies = await pipeline(ask, `RPUSH ${key} ${values.join(' ')}`, `LPOP ${key}`)
      listOf(key).push(...values)
      await serve(new Set([key]))
      const value = listOf(key).shift()
      expect(replies[1]).toBe(value === undefined ? '$-1' : `$${value.length} ${value}`)
    } else if (kind < 4 && waiting.length > 0) {
      waiting.splice(random.below(waiting.length), 1)[0]?.client.peer[Symbol.dispose]()
    } else if (waiting.length < 20) {
      const [client, to] = [idle.pop() ?? (await connect()), kind < 6 ? pick() : undefined]
      const waited = to === undefined ? [key, pick()] : [key]
      const line = to === undefined ? `BLPOP ${waited.join(' ')} 0` : `BLMOVE ${key} ${to} LEFT RIGHT 0`
      waiting.push({ client, keys: waited, to, reply: client(line).catch(() => 'closed') })
      await serve(new Set(waited.filter((one) => listOf(one).length > 0).slice(0, 1)))
    }
    await blocked(waiting.length)
  }
  for (const key of keys) expect(await ask(`LLEN ${key}`)).toBe(`:${listOf(key).length}`)
})

test.runIf(skipUnless(...needsReactor))(
  'a client that has closed directly after its request gets no element',
  async () => {
    const { ask, connect, server, until } = await start()
    for (const line of ['BRPOPLPUSH waiting active 0', 'BLPOP waiting 0']) {
      const leaving = await connect()
      await leaving('PING')
      // The server shares this event loop, so it finds the request, the end and the push together.
      leaving(line).catch(() => {})
      leaving.peer[Symbol.dispose]()
      await ask('RPUSH waiting job')
      await until(() => server.blockedConnections === 0)
      expect(await ask('LPOP waiting'), line).toBe('$3 job')
    }
  }
)
