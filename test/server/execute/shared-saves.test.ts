// Consecutive requests with the same command and key share work. Nothing but their speed may show it.
import { expect, onTestFinished, test, vi } from 'vitest'
import { CacheMiss } from '../../../lib/base/source.ts'
import { Collection } from '../../../lib/collections/structures/collection.ts'
import { CommandCollections } from '../../../server/execute/collections.ts'
import { StoreError } from '../../../server/store/store.ts'
import { type Ask, connectTo } from '../support/ask.ts'
import { requestOf } from '../support/raw-client.ts'
import { databaseStore, served } from '../support/served.ts'

async function start() {
  const server = await served({ store: await databaseStore() })
  return () => connectTo(server.address)
}

const pipelined = async ({ peer }: Ask, lines: readonly string[]): Promise<string[]> =>
  (await peer.ask(lines.map((line) => requestOf(...line.split(' '))))).map((reply) =>
    reply.slice(0, -2).replaceAll('\r\n', ' ')
  )

const times = (count: number, lineOf: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => lineOf(i))
const long = (i: number): string => String(i).padStart(100, '0')

/** Each type becomes large, has requests that change nothing or are refused, and is deleted in the middle of a pipeline. */
const lines = [
  ...times(40, (i) => `LPUSH l ${long(i)} a b c`),
  ...times(9, (i) => `LSET l ${i === 4 ? 999 : 15 * i} x`),
  ...times(20, (i) => (i === 7 ? 'RPOP l x' : `RPOP l${i % 3 === 0 ? ' 30' : ''}`)),
  ...times(40, (i) => `HSET h ${i % 30} ${long(i)}`),
  ...times(35, (i) => `HGET h ${i}`),
  ...times(35, (i) => `HDEL h ${i % 20} ${i}`),
  ...times(40, (i) => `ZADD z ${i === 33 ? 'x' : (7 * i) % 11} ${long(i % 30)} ${i % 30} ${long(100 + (i % 30))}`),
  ...times(35, (i) => `ZRANK z ${long(i)}`),
  ...times(9, (i) => `ZREMRANGEBYRANK z ${i} ${i}`),
  ...times(60, () => 'ZPOPMIN z'),
  ...times(40, (i) => `XADD x MAXLEN 25 ${i === 30 ? 1 : i + 1} f ${long(i)}`),
  ...['XRANGE x - +', 'SADD s a b c', 'SADD s a', 'SADD s d', 'DBSIZE']
]

test.each([0, 7])(
  'a pipeline has the replies and events of single requests; a read in %i needs the disk',
  async (cold) => {
    const connect = await start()
    const [ask, listener] = [await connect(), await connect()]
    await ask('CONFIG SET notify-keyspace-events KAn')
    await listener('PSUBSCRIBE *')
    const events = async (): Promise<string[]> => {
      await ask('PUBLISH end end')
      const all = [await listener.next()]
      while (!all.at(-1)?.endsWith('end')) all.push(await listener.next())
      return all
    }
    const replies: string[] = []
    for (const line of lines) replies.push(await ask(line))
    const expected = { replies, events: await events() }
    await ask('FLUSHALL')
    const { getSubEntry } = CommandCollections.prototype
    let reads = 0
    const spy = vi.spyOn(CommandCollections.prototype, 'getSubEntry')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(function (this: CommandCollections, key, wantsValue) {
      if (++reads % cold === 0) throw new CacheMiss(async () => {})
      return getSubEntry.call(this, key, wantsValue)
    })
    expect({ replies: await pipelined(ask, lines), events: await events() }).toEqual(expected)
  }
)

test('lookups that are done together return values of any length, from memory and from tables', async () => {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  // The values fill more than a slab. The last fields are stored under a digest.
  const fields = times(50, (i) => `${i}`.padEnd(5 * i, 'f'))
  const values = times(50, (i) => `${i}`.padEnd(i % 10 === 9 ? 5_000 : 4_000 * Math.sign(i), 'v'))
  await ask('HSET h', ...fields.flatMap((field, i) => [field, values[i] as string]))
  const lookups = fields.flatMap((field, i) => [`HGET h ${field}`, ...(i % 4 === 0 ? ['HGET h missing'] : [])])
  const expected = values.flatMap((value, i) => [`$${value.length} ${value}`, ...(i % 4 === 0 ? ['$-1'] : [])])
  const together = vi.spyOn(CommandCollections.prototype, 'getSubEntries')
  onTestFinished(() => together.mockRestore())
  for (let round = 0; round < 3; round++) {
    expect(await pipelined(ask, lookups)).toEqual(expected)
    await store.database.flush()
  }
  expect(together.mock.results.flatMap(({ value }) => value).filter(Buffer.isBuffer).length).toBeGreaterThan(20)
})

test('a pipeline saves its collection once', async () => {
  const ask = await (await start())()
  await ask('RPUSH l a')
  const saves = vi.spyOn(Collection.prototype, 'save')
  onTestFinished(() => saves.mockRestore())
  expect(await pipelined(ask, ['RPUSH l b', 'RPUSH l c', 'RPUSH l d'])).toEqual([':2', ':3', ':4'])
  expect(saves).toHaveBeenCalledTimes(1)
})

test('a command that deletes all members also deletes those that the pipeline has left unsaved', async () => {
  const ask = await (await start())()
  await ask('SADD s a b c')
  const replies = await pipelined(ask, ['SPOP s', 'SPOP s 2', 'SPOP s', 'EXISTS s'])
  expect(replies.join(' ').match(/[abc]/g)?.sort()).toEqual(['a', 'b', 'c'])
  expect(replies.slice(2)).toEqual(['$-1', ':0'])
})

test('if the save of a pipeline is refused, no request of it has succeeded', async () => {
  const ask = await (await start())()
  await ask('RPUSH l a')
  const spy = vi.spyOn(CommandCollections.prototype, 'putHead')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(() => {
    throw new StoreError('TOO_LARGE', 'no room')
  })
  const replies = await pipelined(ask, ['RPUSH l b', 'RPUSH l c', 'RPUSH l d', 'LLEN l'])
  expect(replies.map((reply) => reply[0])).toEqual(['-', '-', '-', ':'])
  expect(replies[3]).toBe(':1')
})

test('a waiter is served between the requests of a pipeline', async () => {
  const connect = await start()
  const [ask, reader] = [await connect(), await connect()]
  await ask('XADD x 1 f v')
  await ask('XGROUP CREATE x g 1')
  const delivery = reader('XREADGROUP GROUP g c BLOCK 0 STREAMS x >')
  await expect.poll(() => ask('INFO clients'), { interval: 1 }).toContain('blocked_clients:1')
  await pipelined(ask, ['XADD x 2 f v', 'XADD x 3 f v'])
  expect((await delivery).match(/\d-0/g)).toEqual(['2-0'])
})
