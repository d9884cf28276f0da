// What becomes of the requests of a connection that closes, and of the requests that other connections send afterwards.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { ok } from '../../../../server/base/protocol/reply.ts'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { needsRequests } from '../../../../server/core/store/signals.ts'
import { scratch } from '../../../support/directory.ts'
import { needsReactor, needsUnixSockets, skipUnless } from '../../../support/skip.ts'
import { connectTo } from '../../support/ask.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { socketTo } from '../../support/raw-client.ts'
import { atEnd, databaseStore, FakeClock, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

function requestOf(line: string): string {
  const words = line.split(' ')
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`
}

const encoded = (...lines: string[]): Buffer => Buffer.from(lines.map(requestOf).join(''))

/** A server whose UNLINK, TOUCH and COLDPOP wait for the disk until `read` is called, and an old connection to it. */
async function start(transport: 'tcp' | 'unix' | 'tls' = 'tcp') {
  const del = commands.get('DEL') as Command
  const disk = { isAsked: false, isRead: false, read: () => {} }
  const whenRead = new Promise<void>((resolve) => {
    disk.read = () => {
      disk.isRead = true
      resolve()
    }
  })
  const run: Command['run'] = (db, args) => {
    disk.isAsked = true
    if (!disk.isRead) throw new CacheMiss(() => whenRead)
    return (del.run as NonNullable<Command['run']>)(db, args)
  }
  const clock = new FakeClock()
  // Like a long script, it waits in a sliced execution, and writes a key that it does not name.
  const slow: Command = {
    ...(commands.get('FLUSHDB') as Command),
    name: 'SLOW',
    *run(db) {
      yield Promise.resolve()
      disk.isAsked = true
      yield whenRead
      db.put(Buffer.from('key'), Buffer.from('old'), undefined, 'set')
      return ok
    }
  }
  const step: Command = {
    ...slow,
    name: 'STEP',
    *run() {
      yield Promise.resolve()
      yield new Promise<void>((resolve) => clock.after(1_000, resolve))
      return ok
    }
  }
  const touch: Command['run'] = () => {
    disk.isAsked = true
    if (!disk.isRead) throw new CacheMiss(() => whenRead)
    return ok
  }
  const events: unknown[] = []
  const all = new Map(commands)
    .set('TOUCH', { ...(commands.get('EXISTS') as Command), name: 'TOUCH', run: touch })
    .set('UNLINK', { ...del, name: 'UNLINK', run })
    .set('COLDPOP', { ...(commands.get('BLPOP') as Command), name: 'COLDPOP', run: touch })
    .set('SLOW', slow)
    .set('STEP', step)
  const socket = transport === 'tcp' ? undefined : { path: join(scratch(), 's') }
  const tls = transport === 'tls' ? makeCertificates(scratch()).first : undefined
  const server = await served({
    store: await databaseStore(),
    commands: all,
    clock,
    onClosedEvent: (event) => events.push(event),
    ...(socket && { socket }),
    ...(tls && { tls })
  })
  const old: Socket = tls
    ? connect({ host: '127.0.0.1', port: server.address.port, rejectUnauthorized: false })
    : socketTo(socket ?? server.address, true)
  old.on('error', () => {})
  atEnd(() => void old.destroy())
  atEnd(disk.read)
  await expect.poll(() => server.view.clients.size).toBe(1)
  const [caller] = server.view.clients.values()
  const ask = await connectTo(socket ?? server.address)
  const send = async (text: Buffer | string): Promise<void> => {
    const { counts } = server.view.statistics
    const total = counts.bytesReceived + text.length
    old.write(text)
    await expect.poll(() => counts.bytesReceived).toBe(total)
  }
  const whenClosed = () => expect.poll(() => caller?.link.isDraining).toBe(true)
  const whenServed = () => expect.poll(() => server.view.clients.has(caller?.id as number)).toBe(false)
  return { server, events, clock, disk, old, id: String(caller?.id), ask, send, whenClosed, whenServed }
}

const endings = ['end', 'destroy', 'resetAndDestroy'] as const satisfies (keyof Socket)[]
const manyReads = Array.from({ length: 1_500 }, (_, i) => `${i % 100 === 0 ? 'EXISTS' : 'GET'} other:${i}`)
const inputs = {
  'a write behind many reads': [encoded('TOUCH a', ...manyReads, 'SET key old', 'INCR ran')],
  'a divided request': [`${encoded('TOUCH a')}*3\r\n$3\r\nSET\r\n$3\r\nke`, `y\r\n$3\r\nold\r\n${encoded('INCR ran')}`],
  'a divided line': ['TOUCH a\nPUT k', 'ey old\nMULTI\nINCR ran\nEXEC\n'],
  'a write of very many keys': [encoded('TOUCH a', `DEL ${'a '.repeat(5_000)}key`, 'INCR ran')],
  'the waiting write': [encoded('UNLINK key', 'INCR ran')],
  'a write behind it': [encoded('UNLINK other', 'GET a', 'SET key old', 'INCR ran')],
  'later input': [encoded('UNLINK other'), encoded('SET key old'), encoded('INCR ran')],
  'a transaction': [encoded('MULTI', 'UNLINK key', 'INCR ran'), encoded('EXEC')],
  'a script without declared keys': [encoded('UNLINK other', "EVAL redis.call('DEL','key') 0", 'INCR ran')],
  'lines of text': ['UNLINK other\nPUT key old\nINCR ran\n']
}

test.each(endings.flatMap((ending) => Object.entries(inputs).map(([name, texts]) => ({ ending, name, texts }))))(
  'after $ending, $name runs before a newer write of its key',
  async ({ ending, texts }) => {
    const { server, disk, old, ask, send, whenClosed, whenServed } = await start()
    for (const text of texts) await send(text)
    await expect.poll(() => disk.isAsked).toBe(true)
    old.resume()[ending]()
    await whenClosed()
    const { bytesReceived } = server.view.statistics.counts
    const newer = ask('SET', 'key', 'new')
    await expect.poll(() => server.view.statistics.counts.bytesReceived).toBeGreaterThan(bytesReceived)
    await turns(20)
    disk.read()
    await newer
    await whenServed()
    expect(await ask('MGET', 'key', 'ran')).toBe('*2 $3 new $1 1')
  }
)

test('reads and writes of other keys do not wait, and a client that has ended its input gets its replies', async () => {
  const { disk, old, ask, send, whenClosed } = await start()
  await send(encoded('MULTI', 'UNLINK key', 'EXEC', 'INCR key'))
  old.end()
  await whenClosed()
  expect([await ask('SET', 'other', '1'), await ask('EXISTS', 'a'), await ask('GET a'), await ask('PING')]).toEqual([
    '+OK',
    ':0',
    '$-1',
    '+PONG'
  ])
  disk.read()
  expect((await old.toArray()).join('')).toBe('+OK\r\n+QUEUED\r\n*1\r\n:0\r\n:1\r\n')
})

test.each([
  [encoded('GET key'), '$3\r\nold'],
  [encoded('MGET a key'), '$3\r\nold'],
  [encoded('EXISTS key'), ':1'],
  [encoded('HGET hash field'), '$3\r\nold'],
  [encoded('MULTI', 'GET key', 'EXEC'), '$3\r\nold'],
  [encoded('WATCH key', 'GET key', 'MULTI', 'SET key new', 'EXEC'), '*1\r\n+OK'],
  [encoded("EVAL_RO return(redis.call('GET','key')) 0"), '$3\r\nold'],
  [encoded('KEYS k*'), '$3\r\nkey'],
  [Buffer.from('GET key\n'), 'old']
])('read %# waits for the write of a closed connection', async (request, reply) => {
  const { server, disk, old, ask, send, whenClosed } = await start()
  await ask('EVAL return 0')
  await send(encoded('MULTI', 'UNLINK other', 'SET key old', 'HSET hash field old', 'EXEC'))
  old.resume().end()
  await whenClosed()
  const { counts } = server.view.statistics
  const total = counts.bytesReceived + request.length
  const replies = socketTo(server.address, true).end(request).toArray()
  await expect.poll(() => counts.bytesReceived).toBe(total)
  await turns(20)
  disk.read()
  expect((await replies).join('')).toContain(reply)
})

test.each(endings)('after %s, a connection whose writes have run delays no request', async (ending) => {
  const { disk, old, ask, send, whenClosed } = await start()
  await send(encoded('SET key old', 'TOUCH a', ...manyReads, 'MULTI', 'GET key', 'EXEC', 'EVAL_RO return 0'))
  await expect.poll(() => disk.isAsked).toBe(true)
  old.resume()[ending]()
  await whenClosed()
  expect([await ask('SET key new'), await ask('DBSIZE'), await ask('FLUSHDB')]).toEqual(['+OK', ':1', '+OK'])
})

test('reads go on while CLIENT PAUSE holds the write of a closed connection', async () => {
  const { old, ask, send, whenClosed } = await start()
  await ask('CLIENT PAUSE 60000 WRITE')
  await send(encoded("EVAL redis.call('SET','key','old') 0"))
  old.resume().end()
  await whenClosed()
  expect([await ask('GET key'), await ask('EXISTS other')]).toEqual(['$-1', ':0'])
  await ask('CLIENT UNPAUSE')
  expect(await ask('GET key')).toBe('$3 old')
})

test('a closed connection whose login is running delays writes, but not the reads of all keys', async () => {
  const { server, old, ask, send, whenClosed, whenServed } = await start()
  const { users } = server.view
  await users.seed('default', Buffer.from('secret'))
  await ask('AUTH secret')
  await send(encoded('RESET'))
  const login = await users.login('default', Buffer.from('secret'), '127.0.0.1')
  let logIn = () => {}
  vi.spyOn(users, 'login').mockReturnValueOnce(new Promise((resolve) => (logIn = () => resolve(login))))
  atEnd(logIn)
  await send(encoded('AUTH secret', 'FLUSHDB'))
  old.resume().end()
  await whenClosed()
  expect([await ask('GET key'), await ask('EXISTS key')]).toEqual(['$-1', ':0'])
  const newer = ask('SET key new')
  await turns(20)
  logIn()
  await newer
  await whenServed()
  expect(await ask('GET key')).toBe('$3 new')
})

test('SETs that the store hands back after a write lock run before a newer write', async () => {
  const { server, old, ask, send, whenClosed, whenServed } = await start()
  const { store } = server.view
  let handBack = () => {}
  const isLocked = vi.spyOn(store, 'isLocked', 'get').mockReturnValue(true)
  const put = vi.spyOn(store, 'putZeroCopy')
  put.mockReturnValueOnce(new Promise((_, reject) => (handBack = () => reject(needsRequests))))
  await send(encoded(...Array.from({ length: 20 }, () => 'SET key old')))
  await expect.poll(() => put.mock.calls.length).toBe(1)
  isLocked.mockRestore()
  old.resume().end()
  await whenClosed()
  const newer = ask('MSET key new')
  await turns(20)
  handBack()
  await newer
  await whenServed()
  expect(await ask('GET key')).toBe('$3 new')
})

test('after a reset, only the writes run', async () => {
  const { server, disk, old, ask, send, whenClosed, whenServed } = await start()
  await send(encoded('UNLINK a', ...manyReads, 'INCR ran'))
  old.resetAndDestroy()
  await whenClosed()
  disk.read()
  await whenServed()
  expect(server.view.statistics.counts.commands).toBe(2)
  expect(await ask('GET ran')).toBe('$1 1')
})

test('dropped writes are counted, and reported once a second', async () => {
  const { events, clock, disk, id, ask, send } = await start()
  await send(encoded('UNLINK key', 'GET a', 'INCR key', ...manyReads, 'SET a 1', 'SET b 1'))
  await expect.poll(() => disk.isAsked).toBe(true)
  await ask('CLIENT', 'KILL', 'ID', id)
  disk.read()
  await expect.poll(() => ask('INFO stats')).toContain('dropped_writes:4 ')
  clock.pass(2)
  expect(events).toEqual([{ event: 'writes-dropped', writes: 4, client: expect.stringContaining('127.0.0.1:') }])
})

const pops = [
  'BLPOP jobs 0',
  'BRPOP jobs 60',
  'BRPOPLPUSH jobs active 60',
  'BLMOVE jobs active LEFT RIGHT 0',
  'BLMPOP 0 1 jobs LEFT',
  'BZPOPMIN ranked 0',
  'BZPOPMAX ranked 0',
  'BZMPOP 0 1 ranked MIN',
  'XREADGROUP GROUP workers me BLOCK 0 STREAMS events >'
]

test.each([
  ['other pops', pops, 0],
  ['pops that are not decoded yet', Array.from({ length: 100 }, () => pops).flat(), 0],
  ['writes', [...pops, 'SET a 1', ...pops, 'LPOP jobs', 'XREADGROUP GROUP workers me STREAMS events >'], 3],
  ['a transaction', ['MULTI', 'BLPOP jobs 0', 'INCR a', 'EXEC'], 1]
])('of %s behind a pop that waits, no blocking pop counts as a dropped write', async (_, lines, count) => {
  const { server, events, clock, old, ask, send, whenServed } = await start()
  await send(encoded('BLPOP jobs 0', ...lines))
  await expect.poll(() => ask('INFO clients')).toContain('blocked_clients:1 ')
  old.destroy()
  await whenServed()
  await turns(20)
  clock.pass(2)
  expect(server.view.statistics.counts.writesDropped).toBe(count)
  expect(events).toHaveLength(Math.min(count, 1))
})

test('a blocking pop that CLIENT KILL finds waiting for the disk is no dropped write', async () => {
  const { server, disk, id, ask, send, whenServed } = await start()
  await send(encoded('COLDPOP jobs 0', 'INCR a'))
  await expect.poll(() => disk.isAsked).toBe(true)
  await ask('CLIENT', 'KILL', 'ID', id)
  disk.read()
  await whenServed()
  expect(server.view.statistics.counts.writesDropped).toBe(1)
})

test('a transaction of a closed connection still depends on its watched keys', async () => {
  const { disk, old, ask, send, whenClosed, whenServed } = await start()
  await send(encoded('WATCH watched', 'UNLINK other', 'MULTI', 'SET key old', 'EXEC'))
  await expect.poll(() => disk.isAsked).toBe(true)
  await ask('SET', 'watched', '1')
  old.resetAndDestroy()
  await whenClosed()
  disk.read()
  await whenServed()
  expect(await ask('EXISTS', 'key')).toBe(':0')
})

test('CLIENT KILL drops the requests that have not run', async () => {
  const { disk, id, ask, send, whenServed } = await start()
  await ask('SET', 'key', '1')
  await send(encoded('UNLINK key', 'GET a', 'INCR key'))
  await expect.poll(() => disk.isAsked).toBe(true)
  await ask('CLIENT', 'KILL', 'ID', id)
  disk.read()
  await whenServed()
  expect(await ask('GET', 'key')).toBe('$1 1')
})

test('a request that keeps others waiting for five seconds is the last of its closed connection', async () => {
  const { clock, disk, old, ask, send, whenClosed, whenServed } = await start()
  await send(encoded('UNLINK other', 'GET a', 'SET key old'))
  old.resume().end()
  await whenClosed()
  let reply: string | undefined
  void ask('SET', 'key', 'new').then((late) => (reply = late))
  while (reply === undefined) {
    clock.pass(1)
    await turns(5)
  }
  disk.read()
  await whenServed()
  expect(await ask('GET', 'key')).toBe('$3 new')
})

test('a request that has kept others waiting for five seconds does not undo their writes', async () => {
  const { clock, disk, old, ask, send, whenClosed } = await start()
  await send(encoded('SLOW'))
  await expect.poll(() => disk.isAsked).toBe(true)
  old.end()
  await whenClosed()
  let reply: string | undefined
  void ask('SET', 'key', 'new').then((late) => (reply = late))
  while (reply === undefined) {
    clock.pass(1)
    await turns(5)
  }
  disk.read()
  expect((await old.toArray()).join('')).toContain('did not run')
  expect(await ask('GET', 'key')).toBe('$3 new')
})

test.each([
  [['GET other'], 5],
  [['DBSIZE'], 5],
  [['MULTI', 'GET other', 'EXEC'], 5],
  [['GET ran'], 30]
])('%j stops waiting after %i seconds, and the writes still run', async (lines, seconds) => {
  const { server, events, clock, disk, old, ask, send, whenClosed, whenServed } = await start()
  await send(encoded('SLOW', 'INCR ran'))
  await expect.poll(() => disk.isAsked).toBe(true)
  old.resume().end()
  await whenClosed()
  const delay = vi.spyOn(server.view.activity.closedConnections, 'delay')
  let reads = 0
  const read = async (): Promise<void> => {
    for (const line of lines) await ask(line)
    reads++
  }
  const first = read()
  await expect.poll(() => delay.mock.calls.length).toBe(1)
  for (let i = 0; i < seconds; i++) {
    await turns(5)
    expect(reads).toBe(0)
    clock.pass(1)
  }
  await first
  await read()
  clock.pass(40)
  disk.read()
  await whenServed()
  expect(await ask('MGET key ran')).toBe('*2 $3 old $1 1')
  expect(events).toEqual([])
})

test('a write still waits after reads have stopped waiting', async () => {
  const { server, clock, disk, old, ask, send, whenClosed } = await start()
  await send(encoded('SLOW'))
  old.resume().end()
  await whenClosed()
  const delay = vi.spyOn(server.view.activity.closedConnections, 'delay')
  const read = ask('GET key')
  await expect.poll(() => delay.mock.calls.length).toBe(1)
  clock.pass(5)
  expect(await read).toBe('$-1')
  const newer = ask('GETSET key new')
  await expect.poll(() => delay.mock.lastCall?.[0].writes).toBe(true)
  await turns(20)
  disk.read()
  expect(await newer).toBe('$3 old')
})

test('many requests of a closed connection keep others waiting for a bounded time', async () => {
  const { clock, old, ask, send, whenClosed } = await start()
  await send(encoded(...Array.from({ length: 500 }, () => 'STEP'), 'SET ran 1'))
  old.resume().end()
  await whenClosed()
  let reply: string | undefined
  void ask('SET', 'key', 'new').then((late) => (reply = late))
  while (reply === undefined || !old.destroyed) {
    clock.pass(1)
    await turns(20)
  }
  expect(await ask('EXISTS', 'ran')).toBe(':0')
})

test.runIf(skipUnless(...needsUnixSockets)).each(['end', 'destroy'] as const)(
  'after %s with TLS, the remaining writes run before a newer one',
  async (ending) => {
    const { disk, old, ask, send, whenClosed, whenServed } = await start('tls')
    await send(encoded('UNLINK key', 'GET a', 'INCR ran'))
    await expect.poll(() => disk.isAsked).toBe(true)
    old.resume()[ending]()
    await whenClosed()
    const newer = ask('SET', 'key', 'new')
    await turns(20)
    disk.read()
    await newer
    await whenServed()
    expect(await ask('MGET', 'key', 'ran')).toBe('*2 $3 new $1 1')
  }
)

// Only the addon's reactor reads the end together with the last bytes.
test.runIf(skipUnless(...needsReactor))(
  'the close of a Unix socket counts in the turn of its last request',
  async () => {
    const { disk, old, ask, whenServed } = await start('unix')
    await ask('SET', 'key', 'old')
    old.write(encoded('UNLINK key'))
    old.destroy()
    const newer = ask('SET', 'key', 'new')
    await expect.poll(() => disk.isAsked).toBe(true)
    await turns(20)
    disk.read()
    await newer
    await whenServed()
    expect(await ask('GET', 'key')).toBe('$3 new')
  }
)

async function fillReport(ask: Awaited<ReturnType<typeof connectTo>>): Promise<void> {
  for (let i = 0; i < 24; i++) await ask('RPUSH', 'report', ...Array.from({ length: 100 }, () => '.'.repeat(10_000)))
}

test('no write waits for a closed connection that does not read, and a reset then drops what was overtaken', async () => {
  const { old, ask, send, whenClosed, whenServed } = await start()
  await fillReport(ask)
  await send(encoded('LRANGE report 0 -1', 'SET key old'))
  old.end()
  await whenClosed()
  await once(old, 'readable')
  await ask('SET', 'key', 'new')
  old.destroy()
  await whenServed()
  expect(await ask('GET', 'key')).toBe('$3 new')
})

test('an unread sorted reply delays no other sort, and its elements count as unsent replies', async () => {
  const { server, id, old, ask, send } = await start()
  await fillReport(ask)
  await ask('RPUSH', 'numbers', ...Array.from({ length: 10_000 }, (_, i) => String(i)))
  await send(encoded('SORT_RO report ALPHA'))
  await once(old, 'readable')
  expect(await ask('SORT', 'numbers', 'DESC', 'LIMIT', '0', '1')).toBe('*1 $4 9999')
  const link = server.view.clients.get(Number(id))?.link as unknown as { outputBytes: number }
  await expect.poll(() => link.outputBytes).toBeGreaterThan(24_000_000)
})

const rows = (count: number, textOf: (key: string) => string): string[] =>
  Array.from({ length: count }, (_, i) => textOf(`row:${i}`))
const keys = (count: number): string => rows(count, (key) => key).join(' ')
const pairs = (count: number, value = 'unrelated'): string => rows(count, (key) => `${key} ${value}`).join(' ')

/** The server reads all input of a client that takes no replies. After the reset, the first request waits for the disk. */
async function killedWith(input: Buffer) {
  const started = await start()
  const { disk, old, ask, send } = started
  await ask('MSET key first unrelated cached')
  await ask('SETRANGE long 24000000 .')
  await send(encoded('GET long'))
  await once(old, 'readable')
  await send(Buffer.concat([encoded('UNLINK other'), input]))
  old.resetAndDestroy()
  await expect.poll(() => disk.isAsked).toBe(true)
  return started
}

/** The last write of each changes `key`. */
const bulkJobs: Record<string, () => Buffer> = {
  'a pipeline of SETs': () => encoded(...rows(30_000, (key) => `SET ${key} 1`), 'SET key old'),
  'a pipeline of other writes': () => encoded(...rows(6_000, (key) => `HSET ${key} a 1`), 'DEL key'),
  'a transaction': () => encoded('MULTI', ...rows(6_000, (key) => `INCR ${key}`), 'DEL key', 'EXEC'),
  'an MSET': () => encoded(`MSET ${pairs(6_000)} key old`),
  'the end of a long MSET': () => encoded(`MSET ${pairs(50_001)} key old`),
  'the middle of a long DEL': () => encoded(`DEL ${keys(25_000)} key ${keys(50_000)}`),
  'a long request with counted keys': () => encoded(`MSETEX 50001 ${pairs(50_000, '1')} key old`),
  'a write behind a long request': () => encoded(`RPUSH list ${'unrelated '.repeat(100_000)}.`, 'DEL key'),
  'a write of a long value': () => encoded(`MSET a ${'.'.repeat(5 * 2 ** 20)} key old`),
  'a write before an incomplete request': () => encoded('DEL key', `DEL ${keys(100_000)}`).subarray(0, -20)
}

test.each(Object.entries(bulkJobs))('%s of a killed job delays only the requests for its keys', async (_, inputOf) => {
  const { server, disk, ask, whenServed } = await killedWith(inputOf())
  expect([await ask('GET unrelated'), await ask('SET page 1')]).toEqual(['$6 cached', '+OK'])
  const delay = vi.spyOn(server.view.activity.closedConnections, 'delay')
  const read = (await connectTo(server.address))('GET key')
  await expect.poll(() => delay.mock.calls.length).toBe(1)
  const newer = ask('SET key new')
  await expect.poll(() => delay.mock.calls.length).toBe(2)
  disk.read()
  expect(await read).not.toBe('$5 first')
  await newer
  await whenServed()
  expect(await ask('GET key')).toBe('$3 new')
})

test.each([
  ['SET key old', 'GET key', 30],
  ['FLUSHDB', 'GET unrelated', 5],
  ['EVAL return 0', 'GET unrelated', 5],
  [`EVAL return 0 ${keys(50_000)}`, 'GET unrelated', 5]
])('write %# behind thousands of keys holds a read as long as any other', async (write, line, seconds) => {
  const { server, clock, ask } = await killedWith(encoded(`MSET ${pairs(6_000)}`, write))
  const delay = vi.spyOn(server.view.activity.closedConnections, 'delay')
  let isAnswered = false
  const read = ask(line).then(() => (isAnswered = true))
  await expect.poll(() => delay).toHaveBeenCalled()
  await turns(1_000)
  for (let i = 0; i < seconds; i++) {
    await turns(5)
    expect(isAnswered).toBe(false)
    clock.pass(1)
  }
  await read
})

test.each([
  ['request', () => encoded(`UNLINK ${keys(6_000)} key`)],
  ['transaction', () => encoded('MULTI', ...rows(6_000, (key) => `UNLINK ${key}`), 'UNLINK key', 'EXEC')]
])('a running %s with thousands of keys delays only the requests for them', async (_, inputOf) => {
  const { disk, old, ask, send, whenClosed, whenServed } = await start()
  await send(inputOf())
  old.resume()
  await expect.poll(() => disk.isAsked).toBe(true)
  old.resetAndDestroy()
  await whenClosed()
  expect(await ask('GET unrelated')).toBe('$-1')
  const newer = ask('SET key new')
  await turns(20)
  disk.read()
  await newer
  await whenServed()
  expect(await ask('GET key')).toBe('$3 new')
})

test('a connection that has kept others waiting for five seconds gives up its thousands of keys', async () => {
  const { clock, disk, ask, whenServed } = await killedWith(encoded(`MSET ${pairs(6_000)} key old`))
  let reply: string | undefined
  void ask('SET key new').then((late) => (reply = late))
  while (reply === undefined) {
    clock.pass(1)
    await turns(5)
  }
  disk.read()
  await whenServed()
  expect(await ask('GET key')).toBe('$3 new')
})

test('the writes of a closed connection pause while a read waits for the scan of its input', async () => {
  const { server, disk, ask } = await killedWith(encoded(...rows(60_000, (key) => `INCR ${key}`)))
  const delay = vi.spyOn(server.view.activity.closedConnections, 'delay')
  delay.mockImplementationOnce((...args) => {
    disk.read()
    return server.view.activity.closedConnections.delay(...args)
  })
  expect(await ask('EXISTS unrelated')).toBe(':1')
  expect(server.view.statistics.counts.commands).toBeLessThan(5_000)
})

test('closed connections with over 100 000 keys together delay only the requests for those', async () => {
  const { server, disk, ask } = await start()
  await ask('SET 39:row:3000 first')
  const { counts } = server.view.statistics
  for (let job = 0; job < 40; job++) {
    const input = encoded(`UNLINK ${rows(3_900, (key) => `${job}:${key}`).join(' ')}`)
    const total = counts.bytesReceived + input.length
    socketTo(server.address, true).end(input).resume()
    await expect.poll(() => counts.bytesReceived, { interval: 1 }).toBe(total)
  }
  await expect.poll(() => server.view.activity.closedConnections.arrival.last).toBe(40)
  expect(await ask('GET unrelated')).toBe('$-1')
  const read = ask('GET 39:row:3000')
  await turns(20)
  disk.read()
  expect(await read).toBe('$-1')
})
