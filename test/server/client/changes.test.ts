// Tests the change feed of a stand-alone server: CHANGES on the wire, and `client.changes`.

import { expect, test, vi } from 'vitest'
import { restore } from '../../../lib/index.ts'
import { type Effective, parseConfig } from '../../../server/base/config/load.ts'
import { storedOptionsOf } from '../../../server/base/config/stored-options.ts'
import { errorReply } from '../../../server/base/protocol/reply.ts'
import { type Change, Client } from '../../../server/client/index.ts'
import { changes as changesCommand } from '../../../server/core/commands/keys/changes.ts'
import type { Position } from '../../../server/core/store/change-log.ts'
import { DatabaseStore, type DatabaseStoreOptions } from '../../../server/core/store/stand-alone.ts'
import type { ServerOptions } from '../../../server/start/server.ts'
import { scratch } from '../../support/directory.ts'
import { connectTo } from '../support/ask.ts'
import { LossyProxy } from '../support/lossy-proxy.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'
import { useCheapHashes, usersWith } from '../support/users.ts'
import { codeOf, useFakeConnections } from './support/fake-connections.ts'

useCheapHashes()

useFakeConnections()

async function start(storage: DatabaseStoreOptions = {}, options: Partial<ServerOptions> = {}, path = scratch()) {
  const store = await databaseStore(path, storage)
  const { address, view } = await served({ store, ...options })
  const client = await Client.connect({ ...address, ...(options.users && { password: 'secret' }) })
  atEnd(() => client.close())
  return { store, address, view, client, ask: await connectTo(address) }
}

async function all(feed: AsyncIterable<Change>): Promise<Change[]> {
  const changes: Change[] = []
  for await (const change of feed) changes.push(change)
  return changes
}

const puts = (count: number, value = '') =>
  Array.from({ length: count }, (_, i) => ({ type: 'put', key: `k${i}`, value }) as const)
const past = { since: 'start', follow: false } as const

test('a feed has every kind of change in its range, from the call on', async () => {
  const { client } = await start({ historyBytes: 2 ** 26, logExpiries: true })
  void client.put('a:0', 'before')
  using feed = client.changes({ prefix: 'a:' })
  await Promise.all([client.put('a:1', 'one'), client.put('b', ''), client.del('a:1'), client.clear()])
  await client.put('a:2', 'two', { ttl: 1 })
  expect(await Promise.all(Array.from({ length: 5 }, () => feed.next()))).toMatchObject([
    { type: 'put', key: 'a:1', value: 'one', expiresAt: undefined },
    { type: 'del', key: 'a:1' },
    { type: 'deleteRange', range: { gte: Buffer.from('a:'), lt: Buffer.from('a;') } },
    { type: 'put', key: 'a:2', expiresAt: expect.any(Number) },
    { type: 'expire', key: 'a:2' }
  ])
})

test('a feed resumes within a batch, also when replies are lost', async () => {
  const { client, address } = await start()
  await client.batch(puts(5_000))
  const changes = await all(client.changes(past))
  expect(changes.map((change) => 'key' in change && change.key)).toEqual(puts(5_000).map(({ key }) => key))
  const proxy = await LossyProxy.listen(address.port)
  atEnd(() => proxy.close())
  proxy.drops = (chunk) => proxy.dropped < 6 && chunk.includes('k49')
  await using other = await Client.connect({ port: proxy.port, reconnect: { firstMs: 1 } })
  expect(await all(other.changes({ since: changes[2_999]?.sequence ?? 0, follow: false }))).toEqual(
    changes.slice(3_000)
  )
  expect(proxy.dropped).toBe(6)
})

test('a page is bounded by COUNT and by its size', async () => {
  const { client, ask } = await start()
  await client.batch(puts(50, 'x'.repeat(100_000)))
  expect((await ask('CHANGES SINCE START COUNT 1')).slice(0, 70)).toMatch(/^\*2 :2 \*1 \*6 \+put :2 :\d+ \$2 k0 /)
  expect((await ask('CHANGES SINCE 2')).slice(0, 8)).toBe('*2 :5 *3')
})

test('a page without changes has passed all writes to other keys', async () => {
  const { client, ask } = await start()
  await client.batch(puts(5_000))
  expect(await ask('CHANGES SINCE 0 PREFIX other')).toBe(await ask('CHANGES SINCE NOW BLOCK 1'))
})

test.each([
  [0, 'HISTORY_GONE'],
  [2 ** 28, 'done']
])('with a history of %i bytes, resuming after a flush and a restart is %s', async (historyBytes, outcome) => {
  const path = scratch()
  for (let i = 0; i < 2; i++) {
    await using before = await DatabaseStore.open(path, { historyBytes })
    // A shorter log stays, although it is flushed.
    await before.database.put(Buffer.from('k'), Buffer.alloc(50_000))
    await before.database.flush()
  }
  const { client } = await start({ historyBytes }, {}, path)
  expect(await codeOf(all(client.changes({ since: 0, follow: false })))).toBe(outcome)
})

test('a feed shows the selected database, and ends when that is swapped', async () => {
  const { ask } = await start()
  for (const line of ['SET zero 0', 'SELECT 1', 'SET one 1', 'SWAPDB 2 3']) await ask(line)
  expect(await ask('CHANGES SINCE 0')).toMatch(/^\*2 :\d+ \*1 .* one /)
  for (const line of ['SWAPDB 0 1', 'SET later 1']) await ask(line)
  expect(await ask('CHANGES SINCE 0')).toMatch(/^-HISTORY_GONE SWAPDB/)
  expect(await ask('CHANGES SINCE START')).toMatch(/^\*2 :\d+ \*1 .* later /)
})

test('a feed needs a grant for its range, also while it waits', async () => {
  const { client, ask, store } = await start({}, { users: await usersWith('ann', '+@read ~ann:*') })
  expect(await ask('CHANGES SINCE 0')).toMatch(/^-NOAUTH/)
  await ask('AUTH ann ann')
  for (const range of ['', ' PREFIX an', ' RANGE ann: b'])
    expect(await ask(`CHANGES SINCE 0${range}`)).toMatch(/^-NOPERM/)
  const wait = vi.spyOn(store.changeLog, 'wait')
  const waiting = ask('CHANGES SINCE 0 PREFIX ann: BLOCK 0')
  await expect.poll(() => wait, { timeout: 30_000 }).toHaveBeenCalled()
  await client.call(['ACL', 'SETUSER', 'ann', 'resetkeys', '~other:*'])
  await client.put('ann:1', 'secret')
  expect(await waiting).toMatch(/^-NOPERM/)
})

test('invalid requests and options are refused', async () => {
  const { ask, client } = await start()
  for (const rest of [
    '-1',
    '1.5',
    '0 COUNT 0',
    '0 BLOCK -1',
    '0 PREFIX',
    '0 RANGE a',
    '0 PREFIX a RANGE a b',
    '0 X 1'
  ]) {
    expect(await ask(`CHANGES SINCE ${rest}`)).toMatch(/^-ERR/)
  }
  expect(await ask('EVAL', "return redis.call('CHANGES', 'SINCE', 0)", 0)).toMatch(/not allowed from script/)
  for (const options of [{ since: -1 }, { from: 1 }, { timeoutMs: 0 }]) expect(() => client.changes(options)).toThrow()
  expect(await codeOf(client.changes({ since: 99 }).next())).toBe('HISTORY_GONE')
})

test('a waiting feed ends by close, by its signal, and with its client', async () => {
  const { client } = await start()
  const ending = new AbortController()
  const feeds = [client.changes(), client.changes({ signal: ending.signal }), client.changes()]
  await client.put('k', 'v')
  await Promise.all(feeds.map((feed) => feed.next()))
  const ends = Promise.all(feeds.map((feed) => codeOf(feed.next())))
  await client.ping()
  feeds[0]?.close()
  ending.abort()
  await client.close()
  expect(await ends).toEqual(['done', 'ABORTED', 'CLOSED'])
})

test.each([
  [false, 'done'],
  [true, 'UNREACHABLE']
])('a feed whose first reply is lost asks again unless the client wrote since: %s, %s', async (writes, outcome) => {
  const proxy = await LossyProxy.listen((await start()).address.port)
  atEnd(() => proxy.close())
  await using client = await Client.connect({ port: proxy.port, poolSize: 1 })
  proxy.drops = () => proxy.dropped === 0
  const feed = client.changes({ follow: false })
  if (writes) await client.put('k', 'v')
  expect(await codeOf(feed.next())).toBe(outcome)
})

test('the configuration refuses storage.log_expiries without storage.history', () => {
  expect(parseConfig('storage: { log_expiries: true }', 'f')).toMatchObject({
    faults: [expect.stringContaining('needs storage.history')]
  })
  expect(parseConfig('storage: { log_expiries: true, history: 1GiB }', 'f').ok).toBe(true)
})

test('a feed has the first write of a database while that still waits for the disk', async () => {
  const { store } = await start({ durability: 'sync' })
  const written = store.databases.spaceOf(5).put(Buffer.from('k'), Buffer.from('v'))
  await store.changeLog.now()
  const { changes } = await store.changeLog.page(0 as Position, { database: 5, range: {}, countMax: 10 })
  await written
  expect(changes).toHaveLength(1)
})

test('WITHTOKENS adds a token to each change and to the page, and SINCE takes it', async () => {
  const { ask } = await start()
  await ask('SET k v')
  const reply = await ask('CHANGES SINCE 0 WITHTOKENS COUNT 5')
  const token = reply.split(' ').at(-1)
  expect(reply).toMatch(new RegExp(`^\\*3 :1 \\*1 \\*7 \\+put .* :-1 \\$\\d+ ${token} \\$\\d+ ${token}$`))
  expect(await ask(`CHANGES SINCE ${token}`)).toBe('*2 :1 *0')
  expect(await ask(`CHANGES SINCE f${token}`)).toMatch(/^-HISTORY_GONE/)
})

test('after a restore, the token and the sequence of a feed are refused', async () => {
  const [repository, path] = [scratch(), scratch()]
  const before = await start()
  await before.store.database.backup(repository)
  await before.client.put('lost', '')
  const feeds = [before.client.changes(past), before.client.changes({ follow: false })]
  for (const feed of feeds) await all(feed)
  expect(feeds[1]?.token).toBe(feeds[0]?.token)
  await restore(repository, path)
  const { client } = await start({}, {}, path)
  await client.batch(puts(3))
  for (const since of [feeds[0]?.token, feeds[0]?.position]) {
    expect(await codeOf(all(client.changes({ since, follow: false })))).toBe('HISTORY_GONE')
  }
})

test('a feed sends its token, so another server refuses it at the same sequence', async () => {
  const [one, other] = [await start(), await start()]
  for (const { client } of [one, other]) await client.put('k', '')
  const feed = one.client.changes(past)
  await all(feed)
  expect(await codeOf(all(other.client.changes({ since: feed.token, follow: false })))).toBe('HISTORY_GONE')
})

test('a reply without a token ends the feed', async () => {
  const { client, view } = await start()
  const command = view.commands.get(changesCommand.name) as Required<typeof changesCommand>
  const { serve } = command
  using _ = vi.spyOn(command, 'serve').mockImplementation((caller, args, ...rest) => {
    const words = args.filter((word) => String(word) !== 'WITHTOKENS')
    return serve(caller, words, ...rest)
  })
  await expect(all(client.changes({ since: 'start', follow: false }))).rejects.toMatchObject({
    code: 'PROTOCOL',
    message: expect.stringContaining('without a token')
  })
})

test('a feed takes encodings, names a value that it cannot decode, and passes it with the next call', async () => {
  const { client } = await start()
  await Promise.all([client.put('odd', '{'), client.put('k', '1')])
  using feed = client.changes({ since: 0, valueEncoding: 'json', keyEncoding: 'buffer' })
  const sequence = (await client.getEntry('odd'))?.sequence
  await expect(feed.next()).rejects.toMatchObject({ sequence, message: expect.stringContaining('"odd"') })
  expect([feed.position, await feed.next()]).toMatchObject([0, { key: Buffer.from('k'), value: 1 }])
})

test('a write does not wake the waiting requests for other keys', async () => {
  const { client, store, address } = await start()
  const { dispatcher } = store.database
  const subscribe = dispatcher.subscribe.bind(dispatcher)
  const [subscribed, woken] = [new Set<string>(), new Set<string>()]
  vi.spyOn(dispatcher, 'subscribe').mockImplementation((subscriber, since) => {
    const prefix = String(subscriber.bounds.start)
    subscribed.add(prefix)
    const onReady = (): void => {
      woken.add(prefix)
      subscriber.onReady()
    }
    return subscribe({ ...subscriber, onReady }, since)
  })
  const replies: Promise<string>[] = []
  for (let i = 0; i < 5; i++) replies.push((await connectTo(address))(`CHANGES SINCE 0 PREFIX ${i}: BLOCK 0`))
  await expect.poll(() => subscribed.size, { timeout: 30_000 }).toBe(5)
  await client.batch(puts(20))
  await client.put('3:inbox', '')
  expect(await replies[3]).toContain('3:inbox')
  expect([...woken].filter((prefix) => prefix !== '3:')).toEqual([])
  await client.clear()
  for (const reply of replies.toSpliced(3, 1)) expect(await reply).toContain('deleteRange')
})

test('a request that waits does not pass a swap of its database', async () => {
  const { ask, store } = await start()
  const request = { database: 0, range: {}, countMax: 10 }
  const page = await store.changeLog.page(0 as Position, request)
  await ask('SWAPDB 0 1')
  await expect(store.changeLog.wait(page, request, 1)).rejects.toThrow('SWAPDB')
})

test('the server passes on only the stored options that its configuration sets', () => {
  const optionsOf = (text: string) => storedOptionsOf(parseConfig(text, 'f') as Effective)
  expect(optionsOf('storage: { data_dir: d }')).toEqual({})
  expect(optionsOf('storage: { history: 0B, log_expiries: false, compression: lz4 }')).toEqual({
    historyBytes: 0,
    logExpiries: false,
    compression: 'lz4'
  })
})

test('a write to a collection is a change of its own type, unless the feed leaves those out', async () => {
  const { client } = await start({ historyBytes: 2 ** 26, logExpiries: true })
  using plain = client.changes({ collections: false })
  using feed = client.changes()
  await client.call(['RPUSH', 'list', ...Array.from({ length: 600 }, (_, i) => `item ${i}`)])
  await client.call(['PEXPIRE', 'list', '200'])
  const about = { key: 'list', sequence: expect.any(Number), timeMs: expect.any(Number) }
  expect([await feed.next(), await feed.next(), await feed.next()]).toEqual([
    { ...about, type: 'collection', expiresAt: undefined },
    { ...about, type: 'collection', expiresAt: expect.any(Number) },
    { ...about, type: 'expire' }
  ])
  expect(await plain.next()).toEqual({ ...about, type: 'expire' })
})

test.each([0, 1, 2])(
  'a feed from the start has the longest history, which server %i of three keeps',
  async (keeper) => {
    const addresses: string[] = []
    for (const server of [0, 1, 2]) {
      const [path, historyBytes] = [scratch(), server === keeper ? 2 ** 28 : 0]
      for (const key of ['a', 'b']) {
        await using before = await DatabaseStore.open(path, { historyBytes })
        await before.database.put(Buffer.from(key), Buffer.from('v'))
        await before.database.flush()
      }
      addresses.push(`127.0.0.1:${(await start({ historyBytes }, {}, path)).address.port}`)
    }
    await using client = await Client.connect({ addresses, timeoutMs: 600_000, connectTimeoutMs: 600_000 })
    for (let i = 0; i < 5; i++) expect(await all(client.changes(past))).toMatchObject([{ key: 'a' }, { key: 'b' }])
  }
)

/** A feed that has returned the first change of its second page, after the server has answered its third request. */
async function feedBehind(count: number, third: 'answered' | 'refused') {
  const { client, view } = await start()
  await client.batch(puts(count))
  const command = view.commands.get(changesCommand.name) as Required<typeof changesCommand>
  const { serve } = command
  let answered = 0
  const spy = vi.spyOn(command, 'serve').mockImplementation(async (...given) => {
    const reply = answered === 2 && third === 'refused' ? errorReply('not now') : await serve(...given)
    answered++
    return reply
  })
  const feed = client.changes({ since: 'start' })
  atEnd(async () => spy.mockRestore())
  const take = async (length: number) =>
    (await Promise.all(Array.from({ length }, () => feed.next()))).map((one) => one && 'key' in one && one.key)
  await take(64)
  expect(spy).toHaveBeenCalledTimes(1)
  await take(1)
  await expect.poll(() => answered).toBe(3)
  return { client, feed, spy, take }
}

const keysOf = (count: number) => puts(count).map(({ key }) => key)

test('a feed that is behind holds one further page, and its token stays at the last change that it has returned', async () => {
  const { client, feed, spy, take } = await feedBehind(2_100, 'answered')
  const { token } = feed
  expect(await take(999)).toEqual(keysOf(1_064).slice(65))
  expect(spy).toHaveBeenCalledTimes(3)
  expect(await take(1_036)).toEqual(keysOf(2_100).slice(1_064))
  expect(spy).toHaveBeenCalledTimes(4)
  using resumed = client.changes({ since: token })
  expect(await resumed.next()).toMatchObject({ key: 'k65' })
})

test('a page that was refused ahead of its time is asked for again', async () => {
  const { take } = await feedBehind(1_100, 'refused')
  expect(await take(1_035)).toEqual(keysOf(1_100).slice(65))
})

test('a feed has the writes after a page that it has read ahead without changes', async () => {
  const { client, take } = await feedBehind(200, 'answered')
  await client.put('later', '')
  expect(await take(136)).toEqual([...keysOf(200).slice(65), 'later'])
})
