// How the writes of a server keep its indexes. index-campaign.test.ts covers the single commands.
import { describe, expect, test, vi } from 'vitest'
import { Database } from '../../../../lib/database/database.ts'
import { open, VarveError } from '../../../../lib/index.ts'
import { needsRequests } from '../../../../server/core/store/signals.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { scratch } from '../../../support/directory.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { callOf, outcomeOf, type Words } from '../../support/decoding-client.ts'
import { declaring, pipeline, schemaField, settled, transaction, withProbes } from '../../support/index-probes.ts'
import { atEnd, clientOf, databaseStore, served } from '../../support/served.ts'

const byMail = declaring('mail', { fields: 'mail', unique: true, hashes: true })
const byTag = declaring('tag', { fields: 'tag' })
const bySchema = declaring('ft', { schema: { on: 'hash', prefixes: [''], fields: [schemaField('mail', 'TAG')] } })
const user = (mail: string | number): string => JSON.stringify({ mail, tag: 't' })
const users = (count: number): string[] => Array.from({ length: count }, (_, i) => [`u${i}`, user(i)]).flat()
const outcomes = (replies: readonly unknown[]): string => replies.map(outcomeOf).join(' ')

async function start(first: readonly Words[], given?: DatabaseStore) {
  const store = given ?? (await databaseStore())
  const server = await served({ store, ...withProbes })
  const call = await callOf(server.address.port)
  for (const words of first) expect(outcomeOf(await call(...words))).toBe('done')
  return { store, server, call, connect: () => callOf(server.address.port) }
}

test('the declarations of a server have a limited size together', async () => {
  const long = (name: string, version: string) => declaring(name, { fields: 'f', version: version.repeat(3 * 2 ** 20) })
  const { call } = await start([long('a', '1'), long('a', '2'), byTag])
  expect(JSON.stringify(await call(...long('b', '1')))).toContain('at most 4 MiB together')
})

describe('a duplicate', () => {
  test('refuses only its own request in a pipeline, also among postponed saves', async () => {
    const { call } = await start([byMail, ['RPUSH', 'l', 0], ['HSET', 'h', 'mail', 'h']])
    const replies = await pipeline(call, [
      ['SET', 'a', user('x')],
      ['SET', 'b', user('x')],
      ['RPUSH', 'l', 1],
      ['HSET', 'h', 'mail', 'x', 'other', 1],
      ['RPUSH', 'l', 2],
      ['SET', 'a', user('y')],
      ['HSET', 'h', 'mail', 'x']
    ])
    expect(outcomes(replies)).toBe('done -DUPLICATE done -DUPLICATE done done done')
    expect(await pipeline(call, [['LLEN', 'l'], ['HLEN', 'h'], ['CHECK']])).toEqual([3, 1, 'mail:2'])
  })

  test('undoes a whole transaction or script, with its messages, notifications and effect on watches', async () => {
    const { call, connect } = await start([
      byMail,
      ['SET', 'a', user('x')],
      ['CONFIG', 'SET', 'notify-keyspace-events', 'KA']
    ])
    const other = await connect()
    await pipeline(other, [
      ['HELLO', 3],
      ['PSUBSCRIBE', '*'],
      ['WATCH', 'n']
    ])
    const script = `redis.call('INCR', 'n') redis.call('PUBLISH', 'c', 1) redis.pcall('COPY', 'a', 'b')`
    expect(
      await transaction(call, [
        ['INCR', 'n'],
        ['PUBLISH', 'c', 1],
        ['COPY', 'a', 'b']
      ])
    ).toMatch(/^-DUPLICATE .*'mail'/)
    expect(await call('EVAL', script, 0)).toMatch(/^-DUPLICATE/)
    expect(await transaction(other, [['DBSIZE']])).toEqual([1])
    await call('SET', 'a', user('y'))
    await other('PING')
    expect(other.pushes).toEqual([['pmessage', '*', '__keyspace@0__:a', 'set']])
  })

  test.each([0, 600])('is not caused by RENAME of a value, or of a hash with %i other fields', async (count) => {
    const { call } = await start([byMail, ['SET', 'a', user('x')], ['HSET', 'h', 'mail', 'y', ...users(count)]])
    const holders = () => call('VARVE.QUERY', 'ORDERBY', 'mail', 'KEYS')
    for (const [from, to] of ['ab', 'hi', 'ii']) expect(await call('RENAME', `${from}`, `${to}`)).toBe('OK')
    expect([await holders(), await call('CHECK')]).toEqual([[null, [['b'], ['i']]], 'mail:2'])
    await call('RENAME', 'i', 'b')
    expect(await call('SET', 'c', user('x'))).toBe('OK')
    expect(await call('SET', 'd', user('y'))).toMatch(/^-DUPLICATE/)
    expect([await holders(), await call('CHECK')]).toEqual([[null, [['c'], ['b']]], 'mail:2'])
  })

  test('may exist in the middle of a transaction', async () => {
    const { call } = await start([byMail, ['MSET', ...users(2)]])
    expect(await transaction(call, [['SET', 'u0', user(1)], ['SET', 'u1', user(0)], ['CHECK']])).toEqual([
      'OK',
      'OK',
      'mail:2'
    ])
  })

  test('is the recorded reply of a session, whose later writes go on', async () => {
    const { call } = await start([byMail, ['SET', 'a', user('x')]])
    const id = String([await call('VARVE.SESSION', 'OPEN')].flat()[0])
    const copy = ['VARVE.ONCE', id, 1, 1, 'SET', 'b', user('x')]
    const replies = await pipeline(call, [copy, ['VARVE.ONCE', id, 2, 1, 'DEL', 'a'], copy])
    expect(replies).toEqual([[expect.stringMatching(/^-DUPLICATE/)], [1], replies[0]])
  })

  test('is refused in a sliced execution, a plain decision and the line protocol', async () => {
    const { call, store, server } = await start([byMail, ['SET', 'a', user(2_999)]])
    expect(await call('MSET', ...users(3_000))).toMatch(/^-DUPLICATE/)
    const put = (mail: number) => store.write([{ type: 'put', key: Buffer.from('b'), value: Buffer.from(user(mail)) }])
    expect(await Promise.allSettled([put(-1), put(2_999)])).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'VARVE_DUPLICATE_KEY' } }
    ])
    const lines = await clientOf(server)
    expect(await lines.exchange(`PUT c ${user(-1)}\n`, '-DUPLICATE')).toBe('-DUPLICATE')
    expect(await call('MSET', ...users(2_999))).toBe('OK')
    expect(await call('CHECK')).toBe('mail:3001')
  })
})

test('a burst of SET that waits behind a declaration is not written', async () => {
  const { call, store } = await start([])
  const source = Buffer.from(`a${user('x')}`)
  const burst = { source, spans: Uint32Array.of(0, 1, 1, source.length - 1), from: 0, count: 1 }
  const decide = store.decide.bind(store)
  let written: Promise<unknown> | undefined
  vi.spyOn(store, 'decide').mockImplementationOnce((decision) =>
    decide({
      keys: [],
      decide: (view) => {
        written ??= store.putZeroCopy(burst).catch((error) => error)
        return decision.decide(view)
      }
    })
  )
  await call(...byTag)
  expect([await written, await call('DBSIZE')]).toEqual([needsRequests, 0])
})

test('the requests of a burst that a declaration overtakes run in their order', async () => {
  const { call, store, connect } = await start([])
  const other = await connect()
  vi.spyOn(store, 'putZeroCopy').mockImplementationOnce((puts) => other(...byMail).then(() => store.putZeroCopy(puts)))
  const set = (key: string): Words => ['SET', key, user('x')]
  // A request that names the key would form an atomic section with the SETs, which would then be no burst.
  const replies = await pipeline(call, [set('a'), set('b'), ['EVAL', 'return redis.call("del", "a")', 0], set('c')])
  expect([outcomes(replies), await call('CHECK')]).toEqual(['done -DUPLICATE done done', 'mail:1'])
})

test('a repeated declaration writes nothing, and the fast path returns after an undone one and after a drop', async () => {
  const { call, store } = await start([['SET', 'a', user('x')], byTag])
  const { commitIndex } = store.status()
  await call(...byTag)
  expect([store.status().commitIndex, store.indexes.mayExist]).toEqual([commitIndex, true])
  expect(await call('DROP', 'tag')).toBe(1)
  expect(await transaction(call, [byMail, ['COPY', 'a', 'b']])).toMatch(/^-DUPLICATE/)
  expect(await call('COPY', 'a', 'b')).toBe(1)
  expect([await call('CHECK'), store.indexes.mayExist]).toEqual(['', false])
})

test('indexes follow SWAPDB, and FLUSHDB empties those by field and drops schemas', async () => {
  const { call } = await start([byMail, bySchema, ['HSET', 'h', 'mail', 'x'], ['SWAPDB', 0, 3]])
  const replies = await pipeline(call, [['CHECK'], ['FLUSHDB'], ['SELECT', 3], ['CHECK'], ['FLUSHDB'], ['CHECK']])
  expect(replies).toEqual(['', 'OK', 'OK', 'ft:1 mail:1', 'OK', 'mail:0'])
})

test('a full disk accepts removals and drops, but no declaration', async () => {
  const { call, store } = await start([['MSET', ...users(400)], ['HSET', 'h', 'mail', 'x', 'n', 1], byMail, bySchema])
  await settled(call)
  const { health } = Database.componentsOf(store.database)
  vi.spyOn(health, 'refusal', 'get').mockReturnValue(new VarveError('VARVE_DISK_FULL', 'full'))
  const replies = await pipeline(call, [byTag, ['DEL', 'u1'], ['HDEL', 'h', 'mail'], ['DELRANGE', 'u', 'v']])
  expect(outcomes(replies)).toBe('-MISCONF done done done')
  expect(await settled(call)).toBe('ft:1 mail:1')
  expect(await pipeline(call, [['DROP', 'mail'], ['FLUSHALL'], ['CHECK']])).toEqual([1, 'OK', ''])
})

test('eviction counts index entries, and removes them with their keys', async () => {
  const bound = 100_000
  const { call } = await start([byTag, ['CONFIG', 'SET', 'maxmemory', bound, 'maxmemory-policy', 'allkeys-lru']])
  // The documents take a third of the bound, and the index entries of each more than 500 bytes.
  const value = JSON.stringify({ tag: [...'abcdefghijklmnopqrstuvwx'] })
  await pipeline(
    call,
    Array.from({ length: 300 }, (_, i) => ['SET', `k${i}`, value])
  )
  await expect.poll(() => call('DBSIZE')).toBeLessThan(bound / 500)
  expect(await call('CHECK')).toMatch(/^tag:1\d\d$/)
})

test('the library builds, maintains and reopens the indexes that a client has declared', async () => {
  const path = scratch()
  const db = await open(path, { valueEncoding: 'json' })
  atEnd(() => db.close())
  const { call, server, store } = await start(
    [['MSET', ...users(1_000)], byTag, ['SELECT', 2], byMail],
    DatabaseStore.sharing(db)
  )
  await db.put('own', { tag: 't' })
  expect(await db.count({ where: { tag: 't' } })).toBe(1_001)
  await db.space('redis-db2').put('a', { mail: 'x' })
  expect(await call('SET', 'b', user('x'))).toMatch(/^-DUPLICATE/)
  await server.stop()
  await store.close()
  await db.close()
  await using again = await open(path, { valueEncoding: 'json' })
  expect(await again.space('other').keys().all()).toEqual([])
  await expect(again.space('redis-db2').put('b', { mail: 'x' })).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
})

test('a sliced execution starts again if the program takes one of its unique keys meanwhile', async () => {
  const db = await open(scratch())
  atEnd(() => db.close())
  const { call, store } = await start([byMail], DatabaseStore.sharing(db))
  const decide = store.decide.bind(store)
  vi.spyOn(store, 'decide').mockImplementation(async (decision) => {
    if ((decision.workspace?.writes.length ?? 0) > 0) await db.put('own', user(7))
    return decide(decision)
  })
  expect(await call('MSET', ...users(1_500))).toMatch(/^-DUPLICATE/)
  expect(await call('CHECK')).toBe('mail:1')
})

describe('in a cluster', () => {
  test('followers get the format, new spaces get their own ids, and the next leader maintains the index', async () => {
    const { group } = await startCluster(() => ({ ...withProbes, forwardsWrites: true }))
    const call = await callOf(group.port(3))
    await transaction(call, [['SELECT', 4], ['SET', 'z', 1], ['SELECT', 5], byMail, ['SET', 'a', user('x')]])
    await lead(group, 2)
    expect(await call('SET', 'b', user('x'))).toMatch(/^-DUPLICATE/)
    expect(await pipeline(call, [['COPY', 'a', 'a', 'DB', 6], ['CHECK'], ['DROP', 'mail']])).toEqual([1, 'mail:1', 1])
    await group.members.quiet()
    expect(group.members.store(3).indexes.mayExist).toBe(false)
  })

  test('a declaration that was only proposed is gone with its leader', async () => {
    const { group } = await startCluster(() => withProbes)
    const { members } = group
    members.isolate(1)
    const lost = (await callOf(group.port(1)))(...declaring('mail', { fields: 'mail', unique: true }))
    await expect.poll(() => members.store(1).indexes.mayExist).toBe(true)
    await members.loseLeader()
    await members.elect(2)
    members.mend()
    for (let i = 0; i < 5; i++) members.tick()
    await members.quiet()
    expect(await lost).not.toBe('OK')
    await lead(group, 1)
    const call = await callOf(group.port(1))
    expect(await pipeline(call, [byTag, ['MSET', 'a', user(1), 'b', user(1)], ['CHECK']])).toEqual([
      'OK',
      'OK',
      'tag:2'
    ])
  })

  test('a write withdraws the mark of an index by function', async () => {
    const { group } = await startCluster(() => withProbes)
    const { records } = group.members.store(1)
    await records.put('index:9', { space: '', spaceId: 1, name: 'f', fingerprint: '' })
    await records.put('index-complete:9', true)
    await records.put('indexes', { formatVersion: 1 })
    expect(await (await callOf(group.port(1)))('SET', 'a', 1)).toBe('OK')
    expect(await records.list('index-complete:')).toEqual([])
  })
})
