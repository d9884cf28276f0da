// Tests `waitMs` and `signal` in the library, an attached thread and a client, and the wait queues that a program
// shares with the clients of its server.
import { describe, expect, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { opened, redisOf, served } from './support.ts'

type Host = Pick<Database, 'list' | 'sortedSet' | 'close'>

const forever = { waitMs: Number.POSITIVE_INFINITY }

async function start() {
  const db = await opened()
  const waiters = Database.componentsOf(db as never).collections.waits.open()
  const waiting = async (count: number) => {
    while (waiters.count !== count) await new Promise(setImmediate)
  }
  return { db, waiting }
}

const hosts: Record<string, (db: Database) => Promise<Host>> = {
  library: async (db) => db,
  'attached thread': async (db) => {
    const attached = await open(db.path, { attach: true })
    atEnd(() => attached.close())
    return attached
  },
  client: async (db) => (await (await served({ db })).client()) as Host
}

describe.each(Object.entries(hosts))('in the %s', (_, hostOf) => {
  test('pops wait in their order, and other calls go on', async () => {
    const { db, waiting } = await start()
    const host = await hostOf(db)
    const [list, scores] = [host.list('l'), host.sortedSet('z')]
    const calls = [
      () => list.shift(forever),
      () => list.popMany(2, { ...forever, sync: true }),
      () => list.moveTo(host.list('to'), forever),
      () => list.shiftMany(1_000, forever),
      () => scores.popMax(forever),
      () => scores.popMinMany(5, forever)
    ]
    const all: Promise<unknown>[] = []
    for (const call of calls) await waiting(all.push(call()))
    expect([await list.size(), await list.shiftMany(0, forever)]).toEqual([0, []])
    await db.put('l', 'a string does not end a wait')
    await db.del('l')
    await Promise.all([
      list.pushMany(['a', 'b', 'c', 'd', 'e']),
      scores.addMany(new Map(Object.entries({ x: 1, y: 2 })))
    ])
    expect([await list.size(), await host.list('to').toArray()]).toEqual([0, ['b']])
    const scored = [['y', 2], [['x', 1]]]
    expect(await Promise.all(all)).toEqual(['a', ['e', 'd'], 'b', ['c'], ...scored])
  })

  test('a wait ends with its time, its signal or the closing, and has then taken nothing', async () => {
    const { db, waiting } = await start()
    const host = await hostOf(db)
    const [list, ending] = [host.list('l'), new AbortController()]
    expect([await list.pop({ waitMs: 1 }), await list.popMany(2, { waitMs: 0.5 })]).toEqual([undefined, []])
    await expect(list.pop({ waitMs: -1 })).rejects.toThrow('waitMs')
    const aborted = list.shift({ ...forever, signal: ending.signal })
    await waiting(1)
    ending.abort('enough')
    await expect(aborted).rejects.toMatchObject({ code: expect.stringMatching(/ABORTED$/), cause: 'enough' })
    await list.push('kept')
    await expect(list.shift({ ...forever, signal: ending.signal })).rejects.toThrow('aborted')
    expect(await list.size()).toBe(1)
    const closed = expect(host.list('none').shift(forever)).rejects.toThrow('closed while the call waited')
    await waiting(1)
    await Promise.all([host.close(), closed, waiting(0)])
  })

  test('an abort that comes too late does not lose the element', async () => {
    const { db, waiting } = await start()
    const [list, ending] = [(await hostOf(db)).list('l'), new AbortController()]
    await db.list('first').push('prepares the format')
    const taken = list.shift({ ...forever, signal: ending.signal })
    await waiting(1)
    void db.list('l').push('a')
    ending.abort()
    expect(await taken).toBe('a')
  })
})

describe('in the library', () => {
  test('a waiter is served before the next call, also after a transaction or a long write', async () => {
    const { db } = await start()
    const list = db.space('jobs').list('l')
    await db.list('first').push('prepares the format')
    expect(await Promise.all([list.shift(forever), list.push('a'), list.shift()])).toEqual(['a', 1, undefined])
    const waited = list.shift(forever)
    await db.transaction(async (tx) => {
      await expect(tx.list('l').shift(forever)).rejects.toThrow('in a transaction')
      await tx.space(db.space('jobs')).list('l').push('b')
    })
    expect([await list.size(), await waited]).toEqual([0, 'b'])
    const values = Array.from({ length: 2_001 }, (_, i) => String(i))
    const all = values.slice(1).map(() => list.shift(forever))
    expect(await Promise.all([list.pushMany(values), list.shift()])).toEqual([2_001, '2000'])
    expect(await Promise.all(all)).toEqual(values.slice(0, -1))
  })

  test('a wait ends when its space is dropped, and that of an attached thread when the owner closes', async () => {
    const { db, waiting } = await start()
    const dropped = expect(db.space('jobs').list('l').shift(forever)).rejects.toThrow('dropped')
    await Promise.all([db.dropSpace('jobs'), dropped])
    const attached = await open(db.path, { attach: true })
    const closed = expect(attached.list('l').shift(forever)).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
    await waiting(1)
    await Promise.all([db.close(), closed, attached.close()])
  })
})

describe('a program and its clients', () => {
  test.each(['program', 'transaction', 'client'])('share one wait queue, which the %s serves', async (pusher) => {
    const { db, waiting } = await start()
    const server = await served({ db })
    const [list, redis] = [db.list('l'), redisOf(server)]
    const all: Promise<unknown>[] = []
    for (let i = 0; i < 4; i++)
      await waiting(all.push(i % 2 === 0 ? redisOf(server).blpop('l', 0) : list.shift(forever)))
    const values = ['a', 'b', 'c', 'd']
    if (pusher === 'client') await redis.rpush('l', ...values)
    else if (pusher === 'program') await list.pushMany(values)
    else await db.transaction((tx) => tx.list('l').pushMany(values))
    expect([await list.shift(), await redis.lpop('l')]).toEqual([undefined, null])
    expect(await Promise.all(all)).toEqual([['l', 'a'], 'b', ['l', 'c'], 'd'])
  })

  test('keep their database and their space at SWAPDB', async () => {
    const { db, waiting } = await start()
    const server = await served({ db })
    const all = [redisOf(server).blpop('l', 0), db.list('l').shift(forever)]
    await waiting(2)
    await redisOf(server).swapdb(0, 1)
    await db.list('l').push('default space')
    await db.space('redis-db1').list('l').push('database 0')
    expect(await Promise.all(all)).toEqual([['l', 'database 0'], 'default space'])
  })

  test('a client is not served during a pause or after it has left, and learns that the program deleted its stream', async () => {
    const { db, waiting } = await start()
    const server = await served({ db })
    const [redis, gone] = [redisOf(server), redisOf(server)]
    gone.blpop('l', 0).catch(() => undefined)
    await waiting(1)
    gone.disconnect()
    await waiting(0)
    await redis.xgroup('CREATE', 's', 'g', '$', 'MKSTREAM')
    const read = redisOf(server).xreadgroup('GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 's', '>')
    const popped = redisOf(server).blpop('l', 0)
    await waiting(2)
    await Promise.all([db.put('s', 'x'), expect(read).rejects.toThrow('UNBLOCKED')])
    await redis.client('PAUSE', 60_000, 'WRITE')
    await db.list('l').push('a')
    expect(await redis.llen('l')).toBe(1)
    await redis.client('UNPAUSE')
    expect(await popped).toEqual(['l', 'a'])
  })
})

test('a client goes on waiting after its connection was lost', async () => {
  const { db, waiting } = await start()
  const server = await served({ db })
  const [client, redis] = [await server.client(), redisOf(server)]
  const taken = client.list('l').shift(forever)
  await waiting(1)
  const idOfWaiter = async () => /^id=(\d+) .*flags=b/m.exec(String(await redis.client('LIST')))?.[1]
  const id = await idOfWaiter()
  await redis.client('KILL', 'ID', id as string)
  await vi.waitUntil(async () => ((await idOfWaiter()) ?? id) !== id, { interval: 5, timeout: 20_000 })
  await db.list('l').push('a')
  expect(await taken).toBe('a')
  await expect(client.call(['BLPOP', 'l', 0])).rejects.toThrow('waitMs')
})
