// The requests of a pipeline and the calls of scripts share their open collections and their saves. Nothing but their speed may show it.
import { expect, onTestFinished, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { Collection } from '../../../../lib/collections/structures/collection.ts'
import { StoredSource } from '../../../../lib/engine/write/workspace/stored-source.ts'
import { CommandCollections } from '../../../../server/core/execute/collections.ts'
import { Execution } from '../../../../server/core/execute/execution.ts'
import { OpenCollections } from '../../../../server/core/execute/open-collections.ts'
import { Lua } from '../../../../server/core/lua/lua.ts'
import { needsOwnSaves, tooLong } from '../../../../server/core/store/signals.ts'
import { StoreError } from '../../../../server/core/store/store.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { type Ask, connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'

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
    const { getSubkey } = CommandCollections.prototype
    let reads = 0
    const spy = vi.spyOn(CommandCollections.prototype, 'getSubkey')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(function (this: CommandCollections, key, wantsValue) {
      if (++reads % cold === 0) throw new CacheMiss(async () => {})
      return getSubkey.call(this, key, wantsValue)
    })
    expect({ replies: await pipelined(ask, lines), events: await events() }).toEqual(expected)
  }
)

/** Requests on a few keys of changing types. Each reads or replaces what the others have left unsaved. */
function mixedLines(seed: number, count: number): string[] {
  const { below, oneOf } = drawsOf(randomOf(seed))
  const key = (type: string) => (below(12) === 0 ? 'hlszx'[below(5)] : type) + String(below(2))
  const any = () => key('hlszx'[below(5)] as string)
  const some = (item: () => string) => times(1 + below(below(4) === 0 ? 30 : 3), item).join(' ')
  const member = () => long(below(60))
  let id = 0
  const frequent = [
    () => `HSET ${key('h')} ${some(() => `${member()} ${id++}`)}`,
    () => `HINCRBY ${key('h')} ${member()} 1`,
    () => `HDEL ${key('h')} ${member()}`,
    () => `HGET ${key('h')} ${member()}`,
    () => `LPUSH ${key('l')} ${some(member)}`,
    () => `RPUSH ${key('l')} ${some(member)}`,
    () => `RPOPLPUSH ${key('l')} ${key('l')}`,
    () => `LREM ${key('l')} -1 ${member()}`,
    () => `LRANGE ${key('l')} 0 -1`,
    () => `SADD ${key('s')} ${some(member)}`,
    () => `SMOVE ${key('s')} ${key('s')} ${member()}`,
    () => `ZADD ${key('z')} ${some(() => `${below(9)} ${member()}`)}`,
    () => `ZPOPMIN ${key('z')} ${1 + below(3)}`,
    () => `ZRANK ${key('z')} ${member()}`,
    () => `XADD ${key('x')} MAXLEN 30 ${++id} f ${member()}`,
    () => `XRANGE ${key('x')} - + COUNT 2`
  ]
  const rare = [
    () => `DEL ${any()}`,
    () => `SET ${any()} text`,
    () => `RENAME ${any()} ${any()}`,
    () => `COPY ${any()} ${any()} REPLACE`,
    () => `EXPIREAT ${any()} ${below(4) === 0 ? 1 : 2 ** 32}`,
    () => `EXPIRETIME ${any()}`,
    () => `ZUNIONSTORE ${key('z')} 2 z0 z1`,
    () => `LTRIM ${key('l')} 1 ${below(40)}`,
    () => `MOVE ${any()} 1`,
    () => 'DBSIZE'
  ]
  return times(count, () => oneOf(below(6) === 0 ? rare : frequent)())
}

/** It runs the commands that `;` separates. */
const callAll = `
  local replies, words = {}, {}
  for _, word in ipairs(ARGV) do
    if word ~= ';' then table.insert(words, word) else
      local reply = redis.pcall(unpack(words))
      table.insert(replies, cjson.encode({ reply }))
      words = {}
    end
  end
  return replies`

const seedCount = campaign('shared saves', { short: 2, long: 200 })

test.each(times(seedCount, String))('scripts in a pipeline equal single calls, seed + %s', async (offset) => {
  const seed = seedOf('shared saves') + Number(offset)
  const all = mixedLines(seed, 360).map((line, i) => (i % 90 === 87 ? 'SELECT 1' : line))
  const scripts = times(all.length / 6, (i) => `${all.slice(6 * i, 6 * i + 6).join(' ; ')} ;`)
  const run = async () => {
    const store = await databaseStore()
    const ask = await connectTo((await served({ store })).address)
    const replies = await ask.peer.ask(scripts.map((script) => requestOf('EVAL', callAll, 0, ...script.split(' '))))
    const state: string[] = []
    for (const key of [...'hlszx'].flatMap((type) => [`${type}0`, `${type}1`])) {
      const reads = [`SORT ${key} ALPHA`, `XRANGE ${key} - +`, `HMGET ${key} ${times(60, long).join(' ')}`]
      state.push(...(await pipelined(ask, ['SELECT 0', ...reads, 'SELECT 1', ...reads])))
    }
    return { replies, state }
  }
  const reopens = vi.spyOn(OpenCollections.prototype, 'add').mockReturnValue()
  onTestFinished(() => void vi.restoreAllMocks())
  const expected = await run()
  reopens.mockRestore()
  expect(await run()).toEqual(expected)

  // Scripts are interrupted at any call, and postponed saves fail.
  const { below } = drawsOf(randomOf(seed))
  const { beginCommand } = Execution.prototype
  vi.spyOn(Execution.prototype, 'beginCommand').mockImplementation(function (this: Execution, ...args) {
    const fault = this.mode === 'short' ? below(120) : -1
    if (fault === 0) throw tooLong
    if (fault > 0 && fault < 6) throw new CacheMiss(async () => {})
    if (fault === 6 && this.open.hasPostponed) throw needsOwnSaves
    beginCommand.apply(this, args)
  })
  expect(await run()).toEqual(expected)
})

test('scripts in a pipeline save each collection once, and count each hit once although they run again', async () => {
  const ask = await (await start())()
  await pipelined(ask, ['RPUSH l a', 'HSET h f 0', 'SADD cold a'])
  const script = "redis.call('RPUSH', 'l', 'b') redis.call('HINCRBY', 'h', 'f', 1) return redis.call('LLEN', 'l')"
  await ask('EVAL', script, 0)
  const saves = vi.spyOn(Collection.prototype, 'save')
  const { get } = CommandCollections.prototype
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(CommandCollections.prototype, 'get')
    .mockImplementation(get)
    .mockImplementationOnce(() => {
      throw new CacheMiss(async () => {})
    })
  const evals = times(3, () => script).map((text) => requestOf('EVAL', text, 0))
  expect(await ask.peer.ask([...evals, requestOf('DEL', 'cold')])).toEqual([':3\r\n', ':4\r\n', ':5\r\n', ':1\r\n'])
  expect(saves).toHaveBeenCalledTimes(2)
  expect(await ask('INFO stats')).toContain('keyspace_hits:4 ')
})

test('a waiter that moves an element sees and keeps the unsaved changes of its target', async () => {
  const connect = await start()
  const [ask, mover] = [await connect(), await connect()]
  await ask('RPUSH to a')
  const moved = mover('BLMOVE from to LEFT RIGHT 0')
  await expect.poll(() => ask('INFO clients'), { interval: 1 }).toContain('blocked_clients:1')
  expect(await pipelined(ask, ['RPUSH to b', 'RPUSH from c', 'RPUSH to d'])).toEqual([':2', ':1', ':4'])
  expect(await moved).toBe('$1 c')
  expect(await ask('LRANGE to 0 -1')).toBe('*4 $1 a $1 b $1 c $1 d')
})

test('a script that was long twice begins under the write lock, until it is short again', async () => {
  const ask = await (await start())()
  const shortRuns = vi.spyOn(Lua.prototype, 'run')
  onTestFinished(() => shortRuns.mockRestore())
  const triedShort: boolean[] = []
  for (const count of [3_000, 3_000, 3_000, 1, 1]) {
    shortRuns.mockClear()
    await ask('EVAL', "for i = 1, ARGV[1] do redis.call('INCR', 'n') end", 0, count)
    triedShort.push(shortRuns.mock.calls.length > 0)
  }
  expect(triedShort).toEqual([true, true, false, false, true])
  expect(await ask('GET n')).toBe('$4 9002')
})

test('lookups that are done together return values of any length, from memory and from tables', async () => {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  // The values fill more than a slab. The last fields are stored under a digest.
  const fields = times(50, (i) => `${i}`.padEnd(5 * i, 'f'))
  const values = times(50, (i) => `${i}`.padEnd(i % 10 === 9 ? 5_000 : 4_000 * Math.sign(i), 'v'))
  await ask('HSET h', ...fields.flatMap((field, i) => [field, values[i] as string]))
  const lookups = fields.flatMap((field, i) => [`HGET h ${field}`, ...(i % 4 === 0 ? ['HGET h missing'] : [])])
  const expected = values.flatMap((value, i) => [`$${value.length} ${value}`, ...(i % 4 === 0 ? ['$-1'] : [])])
  const together = vi.spyOn(StoredSource.prototype, 'getMany')
  onTestFinished(() => together.mockRestore())
  for (let round = 0; round < 3; round++) {
    expect(await pipelined(ask, lookups)).toEqual(expected)
    await store.database.flush()
  }
  expect(
    together.mock.results.flatMap(({ value }) => value).filter((entry) => entry?.value.length === 4_000).length
  ).toBeGreaterThan(20)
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

test.each(['RPUSH k', 'LPUSH k', 'XADD k * f'])(
  'long values of short pipelines share their leaves: %s',
  async (push) => {
    const ask = await (await start())()
    using puts = vi.spyOn(CommandCollections.prototype, 'putSubkey')
    const line = `${push} ${'x'.repeat(1_100)}`
    for (let i = 0; i < 20; i++) await pipelined(ask, [line, line])
    // Each value has a subkey of its own.
    expect(new Set(puts.mock.calls.map(([key]) => key.join())).size).toBeLessThan(40 + 5)
  }
)
