// Tests what the command path offers to every command, with commands that exist only here: savepoints, replies in chunks,
// and results in several batches.
import { describe, expect, test } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { argument, oneKey } from '../../../../server/base/protocol/description.ts'
import { arrayReply, ok, valueReply } from '../../../../server/base/protocol/reply.ts'
import type { Burst } from '../../../../server/base/protocol/resp-bursts.ts'
import { Caller } from '../../../../server/core/commands/base/caller.ts'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { admitBurst } from '../../../../server/core/execute/fast-path.ts'
import { type Observer, Observers } from '../../../../server/core/services/observers.ts'
import type { Snapshot } from '../../../../server/core/store/store.ts'
import { Server } from '../../../../server/start/server.ts'
import { connectTo } from '../../support/ask.ts'
import { requestOf, respOf } from '../../support/raw-client.ts'
import { atEnd, clientOf, databaseStore, FakeClock, served } from '../../support/served.ts'

const command = (name: string, flag: 'read' | 'write', run: NonNullable<Command['run']>): [string, Command] => [
  name,
  { name, arity: -2, flags: [flag], keys: oneKey, group: 'varve', summary: '', run }
]

const item = Buffer.alloc(10_000, 'x')
let itemsMade = 0

const table = new Map([
  ...commands,
  command('FAIL', 'write', (db, args) => {
    db.put(argument(args, 0), Buffer.from('lost'))
    throw new Error('it fails')
  }),
  command('MANY', 'read', function* (db, args) {
    const count = Number(args[1])
    const items = db.array(count)
    for (itemsMade = 0; itemsMade < count; itemsMade++) {
      items.add(valueReply(db.read(argument(args, 0))?.value ?? item))
      if (db.isSliceOver) yield
    }
    return items.end()
  }),
  command('FILL', 'write', function* (db, args) {
    const key = argument(args, 0)
    for (let round = 1; round <= 3; round++) {
      db.put(key, Buffer.from(`${db.get(key)?.value ?? ''}${round}`))
      yield* db.flush()
    }
    return ok
  }),
  command('HUGE', 'read', () => arrayReply(new Array(5_000).fill(valueReply(item)))),
  command('LATE', 'write', (db, args) => {
    db.put(argument(args, 0), Buffer.from('kept'))
    db.afterWrite(() => {
      throw new Error('it fails late')
    })
    return ok
  })
])

async function start() {
  const [store, clock] = [await databaseStore(), new FakeClock()]
  const server = await served({ store, clock, commands: table })
  const until = async (isDone: () => boolean) => {
    while (!isDone()) await new Promise(setImmediate)
  }
  return { store, clock, server, until, connect: () => connectTo(server.address) }
}

/** The first read of the snapshot needs the disk. */
function cold(source: Snapshot): Snapshot {
  const get = source.get.bind(source)
  source.getMany = () => undefined
  source.get = () => {
    throw new CacheMiss(async () => (source.get = get))
  }
  return source
}

test('a command that throws leaves no trace, and its neighbours in the batch are stored', async () => {
  const ask = await (await start()).connect()
  const requests = ['INCR a', 'FAIL a', 'INCR a', 'GET a'].map((line) => requestOf(...line.split(' ')))
  expect(await ask.peer.ask(requests)).toEqual([':1\r\n', '-ERR it fails\r\n', ':2\r\n', '$1\r\n2\r\n'])
  for (const line of ['MULTI', 'INCR a', 'FAIL a']) await ask(line)
  expect(await ask('EXEC')).toBe('-ERR it fails')
  expect(await ask('GET a')).toBe('$1 2')
})

test('range reads in a transaction and in a script see their earlier writes', async () => {
  const ask = await (await start()).connect()
  await ask('MSET a 1 b 2')
  for (const line of ['MULTI', 'DEL a', 'SET c 3', 'KEYS *', 'DBSIZE']) await ask(line)
  expect(await ask('EXEC')).toBe('*4 :1 +OK *2 $1 b $1 c :2')
  const script = "redis.call('flushdb') redis.call('set', 'd', 4) return redis.call('keys', '*')"
  expect(await ask('EVAL', script, 0)).toBe('*1 $1 d')
})

test('a range read after more writes than are sorted at once sees them in order', async () => {
  const ask = await (await start()).connect()
  const keys = Array.from({ length: 3_500 }, (_, i) => `k${(i * 7_919) % 3_001}`)
  await ask('MULTI')
  await ask('MSET', ...keys.flatMap((key) => [key, 1]))
  await ask('KEYS *')
  const sorted = [...new Set(keys)].sort().map((key) => `$${key.length} ${key}`)
  expect(await ask('EXEC')).toBe(`*2 +OK *3001 ${sorted.join(' ')}`)
})

describe('a long reply', () => {
  test('is made only as fast as the client reads it, from one snapshot, and messages follow it', async () => {
    const { server, connect, until } = await start()
    const [other, reader] = [await connect(), await clientOf(server)]
    await other('SET k', item.toString())
    reader.send(`${respOf('HELLO', '3')}${respOf('SUBSCRIBE', 'news')}`)
    for (let text = ''; !text.endsWith('news\r\n:1\r\n');) text += await reader.bytes(1)
    reader.socket.pause()
    const count = 4_000
    reader.send(`${respOf('MANY', 'k', String(count))}${respOf('QUIT')}`)
    await until(() => [...server.view.clients.values()].some(({ link }) => link.unsentBytes > 0))
    await other('SET k changed')
    expect(await other('PUBLISH news hello')).toBe(':1')
    expect(itemsMade).toBeLessThan(count)
    reader.socket.resume()
    const message = '>3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n'
    const expected = `*${count}\r\n${`$${item.length}\r\n${item}\r\n`.repeat(count)}${message}+OK\r\n`
    expect((await reader.rest()) === expected).toBe(true)
  })

  test('is refused in a transaction, where it has to be held, if it exceeds the limit', async () => {
    const ask = await (await start()).connect()
    for (const line of ['MULTI', 'MANY k 200000']) await ask(line)
    expect(await ask('EXEC')).toMatch(/^-TOO_LARGE /)
  })
})

test('a result is written in several batches, between which no other write comes; in a transaction it is one', async () => {
  const { store, connect } = await start()
  const [ask, other] = [await connect(), await connect()]
  const batches: string[] = []
  let intruder: Promise<string> | undefined
  store.writeObservers.add({
    written: (writes) => {
      if (!Array.isArray(writes)) return
      batches.push(writes.map(({ value }) => value).join())
      intruder ??= other('APPEND k !')
    }
  })
  expect(await ask('FILL k')).toBe('+OK')
  await intruder
  for (const line of ['MULTI', 'FILL m', 'EXEC']) await ask(line)
  expect(batches).toEqual(['1', '12', '123', '123!', '1,12,123'])
})

test('an observer turns the fast path off, unless it accounts for runs or ignores the command', async () => {
  const { view } = (await start()).server
  const admits = (observer: Observer) =>
    ['GET', 'SET'].filter((name) =>
      admitBurst(
        { name } as Burst,
        Caller.detached({ ...view, observers: new Observers([observer]) }, view.users.guest)
      )
    )
  expect(admits({ executing() {} })).toEqual([])
  expect(admits({ executing() {}, answeredBurst() {} })).toEqual(['GET', 'SET'])
  expect(admits({ executing() {}, ignores: (_, { name }) => name === 'GET' })).toEqual(['GET'])
})

test('a long write of a session waits for the disk to read the record of the session', async () => {
  const { store, connect } = await start()
  const ask = await connect()
  const [, id] = (await ask('VARVE.SESSION OPEN')).split(' ')
  const { snapshot } = store.reads
  store.reads.snapshot = () => cold(snapshot())
  expect(await ask(`VARVE.ONCE ${id} 1 1 DEL`, ...new Array(5_000).fill('k'))).toBe('*1 :0')
})

test('a request does not begin again once a part of it is stored', async () => {
  const { store, connect } = await start()
  const ask = await connect()
  const { pin } = store.reads
  store.reads.pin = async () => {
    store.reads.pin = pin
    return cold(await pin())
  }
  expect(await ask('FILL k')).toMatch(/^-ERR .*A part of it is written/)
  expect(await ask('GET k')).toBe('$1 1')
})

test('a transaction is refused when its replies outgrow the memory', async () => {
  const server = await served({ commands: table, limits: { requestBytesMax: 2 ** 20 } })
  const client = await clientOf(server)
  const expected = `+OK\r\n${'+QUEUED\r\n'.repeat(8)}-TOO_LARGE`
  const requests = `${respOf('MULTI')}SET a 1\r\n${'HUGE k\r\n'.repeat(7)}EXEC\r\n`
  expect(await client.exchange(requests, expected)).toBe(expected)
  expect(await (await connectTo(server.address))('GET a')).toBe('$-1')
})

test('a deferred call that throws closes its own connection, and no other write fails', async () => {
  const faults: unknown[] = []
  const onFault = (error: unknown) => faults.push(error)
  const server = await Server.listen({ store: await databaseStore(), commands: table, port: 0, onFault })
  atEnd(() => server.stop())
  const [client, other] = [await clientOf(server), await connectTo(server.address)]
  await other('PING')
  client.send(Buffer.concat([respOf('LATE', 'k'), respOf('QUIT')]))
  expect(await Promise.all([client.rest(), other('INCR n')])).toEqual(['', ':1'])
  expect(faults).toMatchObject([{ message: 'it fails late' }])
})
