// Tests what WATCH counts as a change on a single server, over connections and with a real database.
import { expect, test } from 'vitest'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'
import { isAborted, pipeline, watchCases, wrongCases } from '../../support/watch-cases.ts'

async function start() {
  const store = await databaseStore()
  const { address } = await served({ store })
  return { store, clients: [await connectTo(address), await connectTo(address)] as const }
}

test.each(['SET done 1', 'GET w', 'EVAL return(1) 0', "EVAL return(redis.call('keys','*')) 0"])(
  'a transaction with %s is aborted by changes, and only by them',
  async (request) => expect(await wrongCases(watchCases, (await start()).clients, { request })).toEqual([])
)

test('a flush and a compaction hide no change', async () => {
  const { store, clients } = await start()
  const meanwhile = () => store.database.flush().then(() => store.database.compact())
  expect(await wrongCases(watchCases.slice(0, 1), clients, { meanwhile })).toEqual([])
})

test('a key that is created and expires has changed', async () => {
  const [watcher, other] = (await start()).clients
  await watcher('WATCH w')
  await other('SET w 1 PX 5')
  await expect.poll(() => other('EXISTS w'), { interval: 2 }).toBe(':0')
  expect(await isAborted(watcher)).toBe(true)
})

test('EXEC sees the writes that come before it in the same batch', async () => {
  const [watcher, other] = (await start()).clients
  await pipeline(watcher, 'WATCH w; MULTI; INCR n')
  const [[first], last] = await Promise.all([pipeline(other, 'INCR n; INCR w; DEL w'), watcher('EXEC')])
  expect([first, last]).toEqual(first === ':1\r\n' ? [first, '*-1'] : [':2\r\n', '*1 :1'])
})

test('the writes of the watcher itself are changes, and a second WATCH does not forget them', async () => {
  const [watcher] = (await start()).clients
  await pipeline(watcher, 'WATCH w; SET w 1; DEL w; WATCH w')
  expect([await isAborted(watcher), await isAborted(watcher)]).toEqual([true, false])
})

test.each(['UNWATCH', 'MULTI; DISCARD', 'MULTI; EXEC', 'MULTI; NOSUCH; EXEC', 'RESET', 'QUIT'])(
  'after %s, writes are not examined any more',
  async (lines) => {
    const { store, clients } = await start()
    await clients[0]('WATCH w')
    expect(store.watches.needsPuts).toBe(true)
    await pipeline(clients[0], lines)
    await expect.poll(() => store.watches.needsPuts, { interval: 2 }).toBe(false)
  }
)
