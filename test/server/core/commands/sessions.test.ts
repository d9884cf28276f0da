// Tests VARVE.SESSION and VARVE.ONCE on the wire.
import { expect, test, vi } from 'vitest'
import type { ServerOptions } from '../../../../server/start/server.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

async function start(options: Partial<ServerOptions> = {}) {
  const store = await databaseStore()
  const server = await served({ store, ...options })
  const ask = await connectTo(server.address)
  if (options.users !== undefined) await ask('AUTH ann ann')
  const id = (await ask('VARVE.SESSION OPEN')).split(' ')[1]
  return { store, server, ask, once: (rest: string) => ask(`VARVE.ONCE ${id} ${rest}`) }
}

test('a write waits for those before it, unless the floor has passed them', async () => {
  const { once } = await start()
  expect(await once('2 1 INCR n')).toMatch(/^-OUTOFORDER/)
  expect(await once('2 2 INCR n')).toBe('*1 :1')
  expect(await once('1 1 INCR n')).toMatch(/^-ERR .* below the floor/)
  expect(await once('2 1 INCR n')).toBe('*1 :1')
})

test('invalid requests are refused and write nothing', async () => {
  const { ask, once } = await start()
  for (const numbers of ['0 0', '1 2', '1025 1', '-1 1', 'x 1', '1e2 1', `${2 ** 50} ${2 ** 50}`]) {
    expect(await once(`${numbers} INCR n`)).toMatch(/^-ERR number and floor/)
  }
  for (const [i, inner] of ['GET n', 'MULTI', 'VARVE.SESSION OPEN', 'VARVE.ONCE a 1 1 INCR n', 'NONE'].entries()) {
    expect(await once(`${i + 1} 1 ${inner}`)).toMatch(/^\*1 -ERR/)
  }
  expect(await ask('VARVE.ONCE 99999-0000000000000000 1 1 INCR n')).toMatch(/^-ERR this is not an id/)
  expect(await ask('VARVE.ONCE 1-0000000000000000 1 1 INCR n')).toMatch(/^-NOSESSION/)
  expect(await ask('EVAL', "return redis.call('VARVE.SESSION', 'OPEN')", 0)).toMatch(/not allowed from script/)
  await ask('MULTI')
  expect(await once('6 6 INCR n')).toMatch(/cannot be used in a transaction/)
  await ask('EXEC')
  expect(await ask('EXISTS n')).toBe(':0')
})

test('a session has the grants of its user, and no other user can use it', async () => {
  const { ask, once } = await start({ users: await usersWith('ann', '+@read +@write ~ann:*') })
  expect(await once('1 1 INCR ann:n')).toBe('*1 :1')
  expect(await once('2 1 INCR bob:n')).toMatch(/^\*1 -NOPERM/)
  await ask('AUTH default secret')
  expect(await once('1 1 INCR ann:n')).toMatch(/^-NOSESSION/)
})

test('sessions are no keys, and FLUSHALL keeps them', async () => {
  const { ask, once } = await start()
  await once('1 1 INCR n')
  expect([await ask('KEYS *'), await ask('DBSIZE')]).toEqual(['*1 $1 n', ':1'])
  expect(await ask('SELECT 16')).toMatch(/^-ERR/)
  await ask('FLUSHALL')
  expect([await once('1 1 INCR n'), await ask('DBSIZE')]).toEqual(['*1 :1', ':0'])
})

test('a record keeps a bounded size of replies, and none below its floor', async () => {
  const { store, once } = await start()
  const size = async () => (await store.database.systemBytes.first({ prefix: Buffer.from('client:') }))?.[1].length
  for (let number = 1; number <= 20; number++) await once(`${number} 1 GETSET k ${'x'.repeat(10_000)}`)
  expect(await size()).toBeLessThan(66_000)
  await once('21 21 SET k v')
  expect(await size()).toBe(35)
})

test('a new session replaces the least recently used one if its slots are taken', async () => {
  const { store, server, ask } = await start()
  await store.database.system.deleteRange({ prefix: 'client:' })
  const random = vi.spyOn(server.view, 'random').mockReturnValue(0)
  atEnd(() => random.mockRestore())
  const ids: string[] = []
  for (let i = 0; i < 9; i++) ids.push((await ask('VARVE.SESSION OPEN')).split(' ')[1] as string)
  expect(await store.database.system.count({ prefix: 'client:' })).toBe(8)
  expect(await ask(`VARVE.ONCE ${ids[0]} 1 1 INCR n`)).toMatch(/^-NOSESSION/)
  expect(await ask(`VARVE.ONCE ${ids[1]} 1 1 INCR n`)).toBe('*1 :1')
})

test('statistics count the inner command and its errors', async () => {
  const { ask, once } = await start()
  await once('1 1 SET n text')
  await once('2 2 INCR n')
  expect(await ask('INFO commandstats')).toMatch(/cmdstat_incr:calls=1,\S*failed_calls=1/)
})

test('the records of sessions have no keyspace events', async () => {
  const { server, ask } = await start()
  const subscriber = await connectTo(server.address)
  await ask('CONFIG SET notify-keyspace-events EAn')
  await subscriber('PSUBSCRIBE *')
  const id = (await ask('VARVE.SESSION OPEN')).split(' ')[1]
  await ask(`VARVE.ONCE ${id} 1 1 SET k v`)
  expect(await ask(`VARVE.SESSION CLOSE ${id}`)).toBe('+OK')
  await ask('PUBLISH end end')
  for (const channel of ['__keyevent@0__:new', '__keyevent@0__:set', 'end']) {
    expect(await subscriber.next()).toContain(channel)
  }
})
