// Tests the requests of clients while the slots of a shard change.

import { expect, test } from 'vitest'
import { putFlags } from '../../../lib/base/source.ts'
import { abortedIn } from '../../../server/base/topology/shards/move-steps.ts'
import { databasesOf } from '../../../server/http/console/data/key-spaces.ts'
import { crossSlot, moved, oneShard, recordAt, together } from '../../server/cluster/shards/ownership/support.ts'
import { clientOf } from '../../server/support/served.ts'

const longLoop = 'for i = 1, 3000 do redis.call("SET", KEYS[1] .. i, i) end'

test('runs of SET and GET, other databases and the line protocol are redirected key by key', async () => {
  const { cluster, enter, ask, stored, leader } = await oneShard(
    {},
    { reads: { reads: 'linearizable', maxStalenessMs: 60_000 } }
  )
  await ask(1, 'SET {b} old')
  await enter('cleaning')
  for (const id of [1, 2]) {
    const client = await cluster.connect(id)
    for (const setting of ['SELECT 15', 'SELECT 0', 'READONLY']) {
      await client(setting)
      expect(await together(client, 'SET {a} 1', 'SET {b} 1', 'SET {a} 2')).toEqual(['+OK', moved, '+OK'])
      await cluster.members.store(id).refresh()
      expect(await together(client, 'GET {a}', 'GET {b}', 'GET {a}')).toEqual(['$1 2', moved, '$1 2'])
    }
  }
  const redirect = `${moved}\n`
  const line = await clientOf(cluster.server(1))
  for (const request of ['PUT {b} 1', 'GET {b}', 'DELETE {b}'])
    expect(await line.exchange(`${request}\n`, redirect)).toBe(redirect)
  expect(await stored('{b}')).toBe('old')
  const record = recordAt('gone')
  await leader.shard.change(() => ({ ...record, map: { ...record.map, ranges: record.owned } }))
  expect(await ask(2, 'GET {b}')).toBe('-CLUSTERDOWN Hash slot not served')
})

test('requests wait at a fence in their order, while other connections go on', async () => {
  const { cluster, enter, ask, wait, stored } = await oneShard()
  for (const id of [1, 2]) {
    await enter('fenced')
    const client = await cluster.connect(id)
    const replies = together(client, `SET {b}${id} 1`, `SET {a}${id} 1`, `INCR {b}${id}`, `GET {b}${id}`)
    const script = ask(id, 'EVAL', `redis.call('INCR', '{a}n') return redis.call('INCR', '{b}n')`, '0')
    await cluster.pass(0.3)
    expect([await ask(id, 'SET {a} 1'), await stored(`{a}${id}`)]).toEqual(['+OK', undefined])
    await enter('owned')
    expect([await replies, await script, await stored('{a}n')]).toEqual([
      ['+OK', '+OK', ':2', '$1 2'],
      `:${id}`,
      `${id}`
    ])
  }
  await enter('fenced')
  const late = await wait(2, 'INCR {b}1')
  expect(await late.done).toMatch(/^-TRYAGAIN/)
  expect(late.seconds).toBeGreaterThanOrEqual(1.95)
  const all = [await wait(2, 'INCR {b}1'), await wait(3, 'GET {b}1'), await wait(2, 'MULTI', 'INCR {b}1', 'EXEC')]
  await enter('cleaning')
  expect(await Promise.all(all.map(({ done }) => done))).toEqual([moved, moved, moved])
  expect(await stored('{b}1')).toBe('2')
})

test('a long run is stored before the fence or not at all', async () => {
  const { members, leader, enter, propose, ask, stored } = await oneShard()
  await enter('copying')
  const reply = ask(1, 'EVAL', longLoop, '1', '{b}')
  while (!leader.isLocked) await new Promise(setImmediate)
  await propose('fenced')
  expect([await stored('{b}3000'), await reply]).toEqual(['3000', '$-1'])
  const refused = ask(1, 'EVAL', `${longLoop} redis.call('DEL', '{b}1')`, '1', '{a}')
  expect(await refused).toMatch(/^-TRYAGAIN/)
  expect([await stored('{a}1'), await stored('{b}1')]).toEqual([undefined, '1'])
  await enter('receiving')
  await ask(1, 'EVAL', `${longLoop} redis.call('DELRANGE', 'x', 'y')`, '1', '{a}')
  await members.store(2).refresh()
  expect(members.store(2).shard.record?.ended).toMatchObject([{ outcome: 'aborted' }])
})

test('transactions, scripts and SORT follow the rules of Redis Cluster', async () => {
  const { cluster, enter } = await oneShard()
  const client = await cluster.connect(2)
  await enter('owned')
  expect(await together(client, 'MULTI', 'SET a 1', 'SET b 1', 'EXEC')).toEqual([
    '+OK',
    '+QUEUED',
    '+QUEUED',
    crossSlot
  ])
  const script = (head: string, call = "'INCR', 'b'") => client('EVAL', `${head}\nreturn redis.call(${call})`, 1, 'a')
  expect([await script(''), await script('#!lua flags=allow-cross-slot-keys')]).toEqual([':1', ':2'])
  expect(await script('#!lua')).toContain('keys that do not hash to the same slot')
  expect(await script('', "'RENAME', 'b', 'a'")).toContain('keys that do not hash to the same slot')
  expect(await script('#!lua flags=no-cluster')).toContain("'no-cluster' flag is set")
  await together(client, 'RPUSH {a} 1', 'SET {a}1 x')
  expect(await client('SORT {a} BY nosort GET # GET {a}*')).toBe('*2 $1 1 $1 x')
  for (const option of ['BY w*', 'GET {b}*', 'GET *{a}', 'GET {a*}', 'GET {}{a}*'])
    expect(await client(`SORT {a} ${option}`)).toContain('option of SORT denied in Cluster mode')
})

test('listings show only own slots, and their cursors end with a change of those', async () => {
  const { cluster, enter, ask, wait, leader } = await oneShard()
  const client = await cluster.connect(2)
  const many = (prefix: string) => Array.from({ length: 1_200 }, (_, i) => [`${prefix}${i}`, 'v']).flat()
  await ask(1, 'MSET', ...many('1{b}'), '2{a}', 'v', '3{a}', 'v', ...many('4{b}'))
  await enter('owned')
  const cursor = (await client('SCAN 0')).split(' ')[2]
  await client('PAGE 0 9 PIN COUNT 1')
  await enter('fenced')
  const size = await wait(2, 'DBSIZE')
  await enter('cleaning')
  expect([await size.done, await client(`SCAN ${cursor}`)]).toEqual([':2', '-ERR unknown cursor, start again from 0'])
  expect(await client('PAGE 0 9 PINNED KEYS COUNT 1')).toBe('*2 :1 $5 1{b}0')
  await enter('receiving')
  const both = '$4 2{a} $4 3{a}'
  expect(
    await together(client, 'KEYS *', 'SCAN 0 TYPE string', 'PAGE 0 9 KEYS PIN WITHSLOTS', 'RANGE 0 9 REV LIMIT 1')
  ).toEqual([`*2 ${both}`, `*2 $1 0 *2 ${both}`, expect.stringContaining(`*4 :0 ${both} `), '*2 $4 3{a} $1 v'])
  expect(await client('RANDOMKEY')).toMatch(/^\$4 [23]\{a\}$/)
  const inConsole = await databasesOf(leader.reads).read('0', async (source, space) => ({
    keys: source
      .page(space, { gte: Buffer.from('3') }, { entriesMax: 9, bytesMax: 999 })
      .entries.map(([key]) => `${key}`),
    hidden: source.get(space, Buffer.from('4{b}0'), true)
  }))
  expect(inConsole).toEqual({ keys: ['3{a}'], hidden: undefined })
  await ask(1, 'MSET', ...many('5{a}'))
  expect(await client('DBSIZE')).toBe(':1202')
})

test('a write to a range or database aborts a move in its own entry, or waits at the fence', async () => {
  const { cluster, members, leader, enter, wait } = await oneShard()
  const client = await cluster.connect(2)
  for (const line of ['DELRANGE x y', 'FLUSHDB', 'FLUSHALL', 'SWAPDB 0 1', 'EVAL redis.call("FLUSHDB") 0']) {
    for (const stage of ['copying', 'receiving'] as const) {
      await enter(stage)
      const { lastIndex } = leader.raftStatus
      await together(client, 'MULTI', 'SET {a} 1', line, 'EXEC')
      expect(leader.raftStatus.lastIndex).toBe(lastIndex + 1)
      await members.store(3).refresh()
      expect(members.store(3).shard.record?.ended, `${line} ${stage}`).toMatchObject([{ outcome: 'aborted' }])
    }
    await enter('fenced')
    const waiting = await wait(2, line)
    expect(waiting.reply).toBeUndefined()
    await enter('cleaning')
    expect(await waiting.done).toMatch(/^(\+OK|\$-1)$/)
    expect(leader.shard.record?.ended).toEqual([])
  }
})

test('EXEC fails if the slot of a watched key has moved, also if it is back', async () => {
  const { cluster, enter } = await oneShard()
  for (const id of [1, 2]) {
    const client = await cluster.connect(id)
    for (const [key, stage, reply] of [
      ['{b}', 'gone', '*-1'],
      ['{b}', 'back', '*-1'],
      ['{a}', 'gone', '*1 +OK']
    ] as const) {
      await enter('owned')
      await client(`WATCH ${key}`)
      await enter(stage)
      expect((await together(client, 'MULTI', 'SET {a}x 1', 'EXEC'))[2]).toBe(reply)
    }
  }
})

test('a session keeps the reply of each write, whichever shard owns the slot later', async () => {
  const { cluster, enter, stored } = await oneShard()
  const client = await cluster.connect(2)
  await enter('owned')
  const [id] = /\d+-[0-9a-f]{16}/.exec(await client('VARVE.SESSION OPEN')) ?? []
  const once = (number: number) => client(`VARVE.ONCE ${id} ${number} 1 INCR {b}`)
  const replies = []
  for (const stage of ['owned', 'fenced', 'gone', 'back'] as const) {
    await enter(stage)
    replies.push(await once(replies.length + 1))
    for (const [i, reply] of replies.entries()) expect(await once(i + 1)).toBe(reply)
  }
  expect(replies).toEqual(['*1 :1', expect.stringMatching(/^\*1 -TRYAGAIN/), `*1 ${moved}`, '*1 :2'])
  expect(await stored('{b}')).toBe('2')
})

test('waiting clients outlast a fence, and the release redirects them and empties caches', async () => {
  const { cluster, enter, ask, wait } = await oneShard()
  await enter('owned')
  await ask(1, 'XGROUP CREATE {b}s g $ MKSTREAM')
  const lines = ['BLPOP {b} 0', 'XREAD BLOCK 0 STREAMS {b}s $', 'XREADGROUP GROUP g c BLOCK 0 STREAMS {b}s >']
  const all = await Promise.all([1, 2].flatMap((id) => lines.map((line) => wait(id, line))))
  const [staying, caching] = [await wait(2, 'BLPOP {a} 0'), await cluster.connect(3)]
  await together(caching, 'HELLO 3', 'CLIENT TRACKING ON', 'GET {b}x')
  await enter('fenced')
  await cluster.pass(3)
  expect(all.filter(({ reply }) => reply !== undefined)).toEqual([])
  await enter('cleaning')
  expect(await Promise.all(all.map(({ done }) => done))).toEqual(all.map(() => moved))
  expect(await caching.next()).toBe('>2 $10 invalidate _')
  await ask(1, 'RPUSH {a} x')
  expect(await staying.done).toBe('*2 $3 {a} $1 x')
})

test('a waiter takes nothing behind a fence, and is served if the move is aborted', async () => {
  const { cluster, leader, enter, ask, wait } = await oneShard()
  await enter('copying')
  await ask(1, 'RPUSH {b}other x')
  const waiting = await wait(2, 'BLPOP {b} 0')
  // A batch may end before it has served the waiters of its pushes, and the next one may bring the fence.
  await leader.shard.change((_, view) => {
    const head = view.get(Buffer.from('{b}other'))?.value as Buffer
    view.workspace.put(0, Buffer.from('{b}'), head, undefined, putFlags.typed)
    return recordAt('fenced')
  })
  await cluster.pass(0.3)
  expect(waiting.reply).toBeUndefined()
  await leader.shard.change((record) => record && abortedIn(record, 'It was cancelled.', 0))
  expect(await waiting.done).toBe('*2 $3 {b} $1 x')
})
