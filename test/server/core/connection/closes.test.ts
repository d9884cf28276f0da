// What becomes of the requests of a connection that closes, and of the writes that other connections send afterwards.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect, test } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { ok } from '../../../../server/base/protocol/reply.ts'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { scratch } from '../../../support/directory.ts'
import { needsReactor, needsUnixSockets, skipUnless } from '../../../support/skip.ts'
import { connectTo } from '../../support/ask.ts'
import { makeCertificates } from '../../support/certificates.ts'
import { respOf, socketTo } from '../../support/raw-client.ts'
import { atEnd, databaseStore, FakeClock, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

const encoded = (...lines: string[]): Buffer => Buffer.concat(lines.map((line) => respOf(...line.split(' '))))

/** A server whose UNLINK waits for the disk until `read` is called, and an old connection to it. */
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
  const all = new Map(commands)
    .set('UNLINK', { ...del, name: 'UNLINK', run })
    .set('SLOW', slow)
    .set('STEP', step)
  const socket = transport === 'tcp' ? undefined : { path: join(scratch(), 's') }
  const tls = transport === 'tls' ? makeCertificates(scratch()).first : undefined
  const server = await served({
    store: await databaseStore(),
    commands: all,
    clock,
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
  return { server, clock, disk, old, id: String(caller?.id), ask, send, whenClosed, whenServed }
}

const endings = ['end', 'destroy', 'resetAndDestroy'] as const satisfies (keyof Socket)[]
const inputs = {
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
  expect([await ask('SET', 'other', '1'), await ask('EXISTS', 'key')]).toEqual(['+OK', ':0'])
  disk.read()
  expect((await old.toArray()).join('')).toBe('+OK\r\n+QUEUED\r\n*1\r\n:0\r\n:1\r\n')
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
