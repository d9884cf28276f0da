// Pauses, monitors, idle times, counts and notifications: their timing, their rights, and their behaviour in a cluster.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Caller } from '../../../../server/core/commands/base/caller.ts'
import { set } from '../../../../server/core/commands/strings/set.ts'
import type { ServerOptions } from '../../../../server/start/server.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await setImmediate()
}

async function start(options: Partial<ServerOptions> = {}) {
  const server = await served({ store: await databaseStore(), ...options })
  const { activity } = server.view
  return { server, activity, admin: await connectTo(server.address), other: await connectTo(server.address) }
}

async function withUser(rules: string): Promise<{ admin: Ask; other: Ask }> {
  const { admin, other } = await start({ users: await usersWith('root', 'on >pw +@all ~* &*') })
  await admin('AUTH root pw')
  await admin(`ACL SETUSER app on >pw ${rules}`)
  await other('AUTH app pw')
  return { admin, other }
}

test('CLIENT PAUSE WRITE delays a transaction with writes until UNPAUSE, and lets reads pass', async () => {
  const { admin, other, activity } = await start()
  await other('MULTI')
  await other('SET a 1')
  await admin('CLIENT PAUSE 9999999 WRITE')
  const written = other('EXEC')
  await until(() => activity.pause.waitingCount === 1)
  expect(await admin('GET a')).toBe('$-1')
  await admin('CLIENT UNPAUSE')
  expect(await written).toBe('*1 +OK')
})

test('CLIENT PAUSE WRITE lets a script with the flag no-writes pass, also in a transaction', async () => {
  const { admin, other } = await start()
  const script = '#!lua flags=no-writes\nreturn 7'
  await admin('CLIENT PAUSE 9999999 WRITE')
  const replies = [await other('EVAL', script, 0), await other('MULTI'), await other('EVAL', script, 0)]
  expect([...replies, await other('EXEC')]).toEqual([':7', '+OK', '+QUEUED', '*1 :7'])
})

test('CLIENT PAUSE WRITE goes by the newest flags of a function, and does not delay an error of arity', async () => {
  const { admin, other, activity } = await start()
  const load = (flags: string) =>
    admin(
      'FUNCTION LOAD REPLACE',
      `#!lua name=lib\nredis.register_function{function_name='f', callback=tostring, flags={${flags}}}`
    )
  await load("'no-writes'")
  await admin('CLIENT PAUSE 9999999 WRITE')
  expect([await other('FCALL f 0'), await other('SET a')]).toEqual([
    expect.stringMatching(/table/),
    expect.stringMatching(/^-ERR wrong/)
  ])
  await admin('CLIENT UNPAUSE')
  await load('')
  await admin('CLIENT PAUSE 9999999 WRITE')
  const called = other('FCALL f 0')
  await until(() => activity.pause.waitingCount === 1)
  await admin('CLIENT UNPAUSE')
  expect(await called).toMatch(/table/)
})

test('the latency monitor keeps the longest command of each second', async () => {
  const clock = new FakeClock()
  const { admin, server } = await start({ clock })
  const { spikes } = server.view.slowLog
  spikes.note(9e9)
  expect(await admin('LATENCY LATEST')).toBe('*0')
  await admin('CONFIG SET latency-monitor-threshold 1000000')
  for (const micros of [3e9, 2e9]) spikes.note(micros)
  clock.pass(1)
  for (const micros of [0.9e9, 1e9]) spikes.note(micros)
  expect(await admin('LATENCY HISTORY command')).toBe('*2 *2 :1000 :3000000 *2 :1001 :1000000')
  expect(await admin('LATENCY LATEST')).toBe('*1 *4 $7 command :1001 :1000000 :3000000')
  expect(await admin('LATENCY GRAPH command')).toMatch(/high 3000000 ms, low 1000000 ms.* 1 s ago #{50} .* #{17} /s)
  const replies = [await admin('LATENCY RESET fork'), await admin('LATENCY RESET'), await admin('LATENCY LATEST')]
  expect(replies).toEqual([':0', ':1', '*0'])
})

test('a monitor that sends RESET gets the reply next', async () => {
  const { admin } = await start()
  expect([await admin('MONITOR'), await admin('RESET'), await admin('PING')]).toEqual(['+OK', '+RESET', '+PONG'])
})

test('an error within a transaction is counted, and LATENCY HISTOGRAM of a command has its subcommands', async () => {
  const { admin } = await start()
  for (const line of ['MULTI', 'SET a x', 'INCR a', 'EXEC', 'CLIENT ID']) await admin(line)
  expect(await admin('INFO errorstats commandstats')).toMatch(
    /cmdstat_incr:calls=1,\S+failed_calls=1 .*errorstat_ERR:count=1/
  )
  expect(await admin('LATENCY HISTOGRAM client')).toContain('client|id')
})

test('each error of a command in a script is counted once, also the one with which the script ends', async () => {
  const { admin } = await start()
  await admin('SET a x')
  await admin('EVAL', "redis.pcall('incr', 'a') redis.pcall('get') redis.call('lpop', 'a')", 0)
  const info = await admin('INFO errorstats commandstats')
  expect(info).toMatch(/errorstat_ERR:count=2 errorstat_WRONGTYPE:count=1/)
  expect(info).toMatch(/cmdstat_incr:calls=1,\S+failed_calls=1 /)
  expect(info).toMatch(/cmdstat_get:calls=0,\S+rejected_calls=1,/)
})

test('CLIENT PAUSE delays reads until its time has passed', async () => {
  const clock = new FakeClock()
  const { admin, other, activity } = await start({ clock })
  await admin('CLIENT PAUSE 2000')
  const read = other('GET a')
  await until(() => activity.pause.waitingCount === 1)
  clock.pass(1)
  expect(activity.pause.waitingCount).toBe(1)
  clock.pass(1)
  expect(await read).toBe('$-1')
})

test('a server that stops answers the paused requests', async () => {
  const { admin, other, activity, server } = await start()
  await admin('CLIENT PAUSE 9999999')
  const written = other('SET a 1')
  await until(() => activity.pause.waitingCount === 1)
  await server.stop(600_000)
  expect(await written).toBe('+OK')
})

test('OBJECT IDLETIME counts the seconds since the last read or write', async () => {
  const clock = new FakeClock()
  const { admin } = await start({ clock })
  await admin('MSET a 1 b 2')
  clock.pass(5)
  await admin('TTL a')
  await admin('GET b')
  clock.pass(2)
  expect([await admin('OBJECT IDLETIME a'), await admin('OBJECT IDLETIME b')]).toEqual([':7', ':2'])
})

test('a script that begins again finds the idle times as they were before it', async () => {
  const clock = new FakeClock()
  const { admin } = await start({ clock })
  const idle = "redis.call('OBJECT','IDLETIME','a')"
  await admin('SET a 1')
  clock.pass(5)
  // The helper divides its line at spaces.
  const code =
    `local before = ${idle} redis.call('GET','a') for i = 1, 20000 do redis.call('PING') end return {before, ${idle}}`.replaceAll(
      ' ',
      '\t'
    )
  expect(await admin(`EVAL ${code} 0`)).toBe('*2 :5 :0')
  expect(await admin('OBJECT IDLETIME a')).toBe(':0')
})

test('a script that begins again finds the encoding as it was before it', async () => {
  const { admin } = await start()
  await admin('SET a x')
  await admin('APPEND a y')
  const code = `local before = redis.call('OBJECT','ENCODING','a')
    for i = 1, 2 do redis.call('APPEND','a','z') end
    for i = 1, 20000 do redis.call('PING') end
    return before`
  expect(await admin('EVAL', code, 0)).toBe('$3 raw')
  expect([await admin('GET a'), await admin('OBJECT ENCODING a')]).toEqual(['$4 xyzz', '$3 raw'])
})

test('INFO counts the keys of each database, and those that expire', async () => {
  const { admin } = await start()
  for (const line of ['SET a 1', 'SELECT 5', 'SET a 1', 'SET b 1 EX 9999']) await admin(line)
  expect(await admin('INFO keyspace')).toMatch(
    /db0:keys=1,expires=0,avg_ttl=0,subexpiry=0 db5:keys=2,expires=1,avg_ttl=9\d{6},subexpiry=0 $/
  )
})

test('INFO estimates the expiring keys of a large database from its tables', async () => {
  const store = await databaseStore()
  const keys = Array.from({ length: 4_000 }, (_, i) => Buffer.from(String(10_000 + i)))
  await store.write(
    keys.map((key, i) => ({ type: 'put', key, value: key, ...(i >= 1_000 && i < 2_000 ? { expiresAt: 2 ** 45 } : {}) }))
  )
  await store.database.flush()
  const [summary] = await store.databases.summaries()
  expect(Number(summary?.expiring) / Number(summary?.keys)).toBeCloseTo(0.25)
})

test('grants apply to every database and to the commands that show other keys', async () => {
  const { admin, other } = await withUser('+@all ~app:* &*')
  await admin('SET secret 1')
  await admin('COPY secret secret DB 1')
  await other('SELECT 1')
  const lines =
    'GET secret;MOVE secret 2;COPY secret app:a;COPY app:a b;LCS app:a secret;DUMP secret;RESTORE b 0 x;SWAPDB 0 1;MONITOR'
  for (const line of lines.split(';')) expect(await other(line), line).toMatch(/^-NOPERM/)
  expect(await other('KEYS *')).toBe('*0')
  expect(await admin('INFO keyspace')).toContain('db0:keys=')
  expect(await other('INFO')).not.toContain('db0:keys=')
})

test('a monitor that loses its rights is disconnected before the next line', async () => {
  const { admin, other } = await withUser('+@all ~* &*')
  expect(await other('MONITOR')).toBe('+OK')
  await admin('ACL SETUSER app resetkeys ~app:*')
  await admin('SET secret 1')
  await expect(other.next()).rejects.toThrow()
})

test('a subscriber gets only the events of keys that it may read', async () => {
  const { admin, other } = await withUser('+@read ~app:* &*')
  await admin('CONFIG SET notify-keyspace-events KEA')
  await other('PSUBSCRIBE *')
  await admin('MSET secret 1 app:a 1')
  expect(await other.next()).toContain('__keyspace@0__:app:a')
})

test('a long calculation in a transaction sees its writes', async () => {
  const { admin } = await start()
  for (const line of ['MULTI', `SET a ${'x'.repeat(2_000)}`, 'LCS a a LEN']) await admin(line)
  expect(await admin('EXEC')).toBe('*2 +OK :2000')
})

test('only keys that reach their expiry time are reported as expired', async () => {
  const { admin, other } = await start({ keyspaceEvents: 'Ex' })
  await other('PSUBSCRIBE *')
  const lines =
    'MULTI;SET f 1 PX 1;FLUSHDB;SET d 1 PX 1;DEL d;SET p 1 PX 1;PERSIST p;SET r 1 PX 1;DELRANGE r s;SET k 1 PX 150;MOVE k 2;EXEC'
  for (const line of lines.split(';')) await admin(line)
  expect(await other.next()).toMatch(/__keyevent@2__:expired \$1 k$/)
})

async function cluster() {
  const { group, leader, follower } = await startCluster(() => ({ forwardsWrites: true }))
  return { store: group.members.store(leader), leader: group.server(leader), follower: await group.connect(follower) }
}

test('a follower with notifications gets the events of writes at the leader', async () => {
  const { leader, follower } = await cluster()
  await follower('CONFIG SET notify-keyspace-events E$')
  await follower('PSUBSCRIBE __key*')
  await until(() => !leader.view.activity.notifications.ignores({} as Caller, set))
  await (await connectTo(leader.address))('INCR n')
  expect(await follower.next()).toMatch(/__keyevent@0__:incrby \$1 n$/)
})

test('a follower gets the events of overwrites, which the leader itself does not want', async () => {
  const { leader, follower } = await cluster()
  await follower('CONFIG SET notify-keyspace-events Eo')
  await follower('PSUBSCRIBE __key*')
  await until(() => !leader.view.activity.notifications.ignores({} as Caller, set))
  const writer = await connectTo(leader.address)
  for (const line of ['SET a 1', 'INCR a', 'SET b 1', 'SET b 2']) await writer(line)
  expect(await follower.next()).toMatch(/__keyevent@0__:overwritten \$1 b$/)
})

test('a forwarded write goes to the database that its connection selected', async () => {
  const { store, follower } = await cluster()
  await follower('SELECT 7')
  await follower('SET a 1')
  const valueIn = async (database: number) => (await store.getEntries([Buffer.from('a')], database))?.[0]?.value
  expect([await valueIn(0), await valueIn(7)]).toEqual([undefined, Buffer.from('1')])
})
