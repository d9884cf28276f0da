// The expiry of hash fields on a server and in a cluster.
import { describe, expect, test, vi } from 'vitest'
import { allTimers } from '../../../../lib/collections/structures/subkeys.ts'
import { systemClock } from '../../../../server/base/net/clock.ts'
import { stopClock } from '../../../support/clock.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Ask, askLines, connectTo } from '../../support/ask.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'

async function started(keyspaceEvents = '') {
  const pass = stopClock()
  const store = await databaseStore()
  const server = await served({ store, keyspaceEvents, clock: { ...systemClock, dateMs: Date.now } })
  const connect = () => connectTo(server.address)
  return { pass, store, connect, ask: await connect() }
}

/** Each line has a request and its reply. */
async function expectDialogue(ask: Ask, text: string): Promise<void> {
  for (const line of text.trim().split(/\n\s*/)) {
    const [request = ''] = line.split(' → ')
    expect(`${request} → ${await ask(request)}`).toBe(line)
  }
}

async function expectEvents(subscriber: Ask, names: string): Promise<void> {
  for (const name of names.split(' ')) expect((await subscriber.next()).split(' ').at(-1)).toBe(name)
}

const fieldsOf = (count: number): string =>
  `FIELDS ${count} ${Array.from({ length: count }, (_, i) => `f${i} v`).join(' ')}`

test('HSETEX changes the encoding as in Redis, also by fields that it does not keep', async () => {
  const { ask } = await started()
  await ask('CONFIG SET hash-max-listpack-entries 2 hash-max-listpack-value 3')
  const encodings = {
    'EX 0 FIELDS 1 b 123': '$8 listpack',
    'EX 0 FIELDS 2 b 1 c 1': '$8 listpack',
    'EX 0 FIELDS 1 b 1234': '$9 hashtable',
    'EX 0 FIELDS 1 long 1': '$9 hashtable',
    'FXX EX 0 FIELDS 1 b 1234': '$8 listpack',
    'FIELDS 2 b 1 b 2': '$8 listpack',
    'FIELDS 3 b 1 b 2 b 3': '$9 hashtable'
  }
  for (const [words, encoding] of Object.entries(encodings)) {
    for (const request of ['DEL h', 'HSET h a 1', `HSETEX h ${words}`]) await ask(request)
    expect([await ask('OBJECT ENCODING h'), await ask('HGET h a')], words).toEqual([encoding, '$1 1'])
  }
  await expectDialogue(
    ask,
    `HSET full a 1 b 1 → :2
    HSETEX full EX 0 FIELDS 1 c 1 → :1
    OBJECT ENCODING full → $9 hashtable`
  )
})

test('the replies and events of the commands', async () => {
  const { ask, connect } = await started('KA')
  const subscriber = await connect()
  await subscriber('PSUBSCRIBE *')
  await expectDialogue(
    ask,
    `HSETEX h FXX EX 9 FIELDS 1 a 1 → :0
    HSETEX h FIELDS 3 a 1 b 2 c 3 PX 1500 FNX → :1
    HPERSIST h FIELDS 3 b b x → *3 :1 :-1 :-2
    HTTL h FIELDS 3 a b x → *3 :2 :-1 :-2
    HEXPIRE h 5 GT FIELDS 3 a b x → *3 :1 :0 :-2
    HPEXPIREAT h 4000000000001 LT FIELDS 2 a b → *2 :0 :1
    HEXPIRETIME h FIELDS 1 b → *1 :4000000001
    HINCRBY h a 1 → :2
    HSETEX h KEEPTTL COUNTNEW FIELDS 1 c 4 → :0
    HSET h b 5 → :0
    HPTTL h FIELDS 3 a b c → *3 :5000 :-1 :1500
    OBJECT ENCODING h → $10 listpackex
    HGETEX h PERSIST FIELDS 2 a x → *2 $1 2 $-1
    HEXPIREAT h 1 XX FIELDS 2 a c → *2 :0 :2
    HGETDEL h FIELDS 2 a a → *2 $1 2 $-1
    HGETEX h EX 0 FIELDS 1 b → *1 $1 5
    HEXPIRE h -1 FIELDS 1 a → -ERR invalid expire time, must be >= 0
    HPEXPIREAT h 70368744177664 FIELDS 1 a → -ERR invalid expire time in 'hpexpireat' command
    HEXPIRE h 1 FIELDS 2 a → -ERR wrong number of arguments
    HEXPIRE h 1 NX XX FIELDS 1 a → -ERR Multiple condition flags specified`
  )
  await expectEvents(subscriber, 'hset hexpire hpersist hexpire hexpire hincrby hset hset hpersist hdel hdel hdel del')
})

test('HSETEX with a time that has passed reports a missing key as new, as Redis does', async () => {
  const { ask, connect } = await started()
  await ask('CONFIG SET notify-keyspace-events Kghn')
  const subscriber = await connect()
  await subscriber('PSUBSCRIBE *')
  await askLines(ask.peer, 'HSETEX h EX 0 FIELDS 1 a 1', 'HSET h a 1', 'HSETEX h EX 0 FIELDS 1 a 1')
  await expectEvents(subscriber, 'new hset hdel del new hset hset hdel del')
})

test.each(['SET h v KEEPTTL', 'MSETEX 1 h v KEEPTTL'])('%s keeps the expiry of the key only', async (line) => {
  const { ask } = await started()
  const hash = ['DEL h', 'HSETEX h PX 100 FIELDS 1 a 1']
  expect((await askLines(ask.peer, ...hash, line, 'PTTL h')).at(-1)).toBe(':-1')
  expect((await askLines(ask.peer, ...hash, 'PEXPIRE h 900', line, 'PTTL h')).at(-1)).toBe(':900')
})

describe.each([3, 300])('a hash with %i fields that expire', (count) => {
  test('hides them before they are removed, and ends with the last one', async () => {
    const { ask, pass } = await started()
    await ask(`HSETEX h PX 100 ${fieldsOf(count)}`)
    await expectDialogue(
      ask,
      `HPEXPIRE h 200 FIELDS 1 f1 → *1 :1
      PERSIST h → :0
      TTL h → :-1
      EXPIRE h 50 NX → :1
      RPUSH l h → :1
      CLIENT PAUSE 1000000 WRITE → +OK`
    )
    pass(100)
    await expectDialogue(
      ask,
      `HLEN h → :1
      PTTL h → :49900
      HGETALL h → *2 $2 f1 $1 v
      HSCAN h 0 → *2 $1 0 *2 $2 f1 $1 v
      HRANDFIELD h -2 → *2 $2 f1 $2 f1
      HPTTL h FIELDS 2 f0 f1 → *2 :-2 :100
      SORT_RO l BY nosort GET *->f0 GET *->f1 → *2 $-1 $1 v
      DBSIZE → :2`
    )
    pass(100)
    await expectDialogue(ask, 'EXISTS h → :0\nTYPE h → +none\nDBSIZE → :1\nSCAN 0 → *2 $1 0 *1 $1 l')
  })

  test('loses them without a read, after COPY, RENAME, MOVE and SWAPDB', async () => {
    const { ask, pass, store } = await started()
    await ask(`HSETEX h PX 100 ${fieldsOf(count)}`)
    for (const line of ['HSET h stays 1', 'COPY h c', 'RENAME h r', 'MOVE r 1', 'SWAPDB 1 2']) await ask(line)
    expect(await store.database.systemBytes.count(allTimers)).toBe(2)
    expect(await ask('INFO keyspace')).toMatch(/db0:\S+subexpiry=1 db2:\S+subexpiry=1 /)
    pass(100)
    await vi.waitFor(async () => expect(await ask('INFO stats')).toContain(`expired_subkeys:${2 * count} `), 20_000)
    expect(await store.database.systemBytes.count(allTimers)).toBe(0)
  })
})

test('a write reports the fields that have expired before it, once', async () => {
  const pass = stopClock()
  // The timers of this clock do not fire, so nothing is removed in the background.
  const { address } = await served({ store: await databaseStore(), keyspaceEvents: 'KA', clock: new FakeClock() })
  const [ask, subscriber] = [await connectTo(address), await connectTo(address)]
  await askLines(ask.peer, 'HSETEX h PX 100 FIELDS 1 a 1', 'HSET h b 1')
  await subscriber('PSUBSCRIBE *')
  pass(100)
  expect(await ask('HGETEX h PX 100 FIELDS 2 a b')).toBe('*2 $-1 $1 1')
  pass(100)
  expect(await askLines(ask.peer, 'HSETEX h FXX FIELDS 1 b 2', 'HSET h b 3')).toEqual([':0', ':1'])
  await expectEvents(subscriber, 'hexpired hexpire hexpired del hset')
  expect(await ask('INFO stats')).toContain('expired_subkeys:2 expired_subkeys_active:0 ')
})

test.each([
  ['HSETNX h a 1', 'hset'],
  ['HINCRBY h a 1', 'hincrby'],
  ['HINCRBYFLOAT h a 1', 'hincrbyfloat']
])('%s reports the end of the hash that it replaces', async (line, event) => {
  const pass = stopClock()
  const { address } = await served({ store: await databaseStore(), keyspaceEvents: 'KA', clock: new FakeClock() })
  const [ask, subscriber] = [await connectTo(address), await connectTo(address)]
  await ask('HSETEX h PX 100 FIELDS 1 a 1')
  await subscriber('PSUBSCRIBE *')
  pass(100)
  await ask(line)
  await expectEvents(subscriber, `hexpired del ${event}`)
})

test('many hashes lose their fields once each, while a client sets further expiries', async () => {
  const { ask, pass } = await started()
  const setMany = (prefix: string, ms: number) =>
    askLines(ask.peer, ...Array.from({ length: 500 }, (_, i) => `HSETEX ${prefix}${i} PX ${ms} FIELDS 1 a 1`))
  await setMany('due', 100)
  pass(100)
  while (/expired_subkeys:[1-4]?\d?\d /.test(await ask('INFO stats'))) await setMany('later', 10_000)
  expect(await ask('INFO stats')).toContain('expired_subkeys:500 ')
})

test('the removal notifies, invalidates and fails a WATCH, and the last field sends no `expired`', async () => {
  const { ask, pass, connect } = await started('KA')
  const [subscriber, tracker] = [await connect(), await connect()]
  for (const line of ['HSETEX h PX 100 FIELDS 1 a 1', 'HSETEX h PX 500 FIELDS 1 b 1']) await ask(line)
  await subscriber('PSUBSCRIBE *')
  for (const line of ['HELLO 3', 'CLIENT TRACKING ON']) await tracker(line)
  for (const events of ['hexpired', 'hexpired del']) {
    await Promise.all([tracker('HLEN h'), ask('WATCH h')])
    pass(400)
    await expectEvents(subscriber, events)
    expect(await tracker.next()).toBe('>2 $10 invalidate *1 $1 h')
    await expectDialogue(ask, 'MULTI → +OK\nEXEC → *-1')
  }
  await ask('SET end 1')
  await expectEvents(subscriber, 'set')
  expect(await ask('INFO stats')).toContain('expired_subkeys:2 expired_subkeys_active:2 expired_keys:0 ')
})

test('a follower hides a field once the log has reached its time, and the next leader removes it', async () => {
  const { clock, group, leader, follower } = await startCluster()
  const [first, second] = [await group.connect(leader), await group.connect(follower)]
  const { members } = group
  const atMs = clock.dateMs() + 1_500
  for (const line of ['HSET h stays 1', `HSETEX h PXAT ${atMs} FIELDS 1 a 1`, 'CLIENT PAUSE 1000000 WRITE'])
    await first(line)
  expect(await second('HLEN h')).toBe(':2')
  clock.pass(2)
  expect(await second('HKEYS h')).toBe('*1 $5 stays')
  expect(members.node(follower).member?.applied.timeMs).toBeGreaterThanOrEqual(atMs)
  const timers = () => members.store(leader).database.systemBytes.count(allTimers)
  expect(await timers()).toBe(1)
  await lead(group, follower)
  clock.pass(1)
  await vi.waitFor(async () => expect(await timers()).toBe(0), 20_000)
  expect(await second('INFO stats')).toContain('expired_subkeys:1 ')
})
