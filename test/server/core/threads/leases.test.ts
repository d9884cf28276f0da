import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { Server } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import { askLines, connectTo } from '../../support/ask.ts'
import { atEnd, databaseStore, FakeClock } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'
import { askThread, threaded, withThreads } from './support/threaded.ts'

useCheapHashes()

describe.runIf(skipUnless(...needsReactor))('reads under a lease', () => {
  it('see each write that another thread has acknowledged, with the settings of their connection', async () => {
    const { connect } = await threaded({}, 3)
    const [writer, reader] = [await connect('SELECT 3'), await connect('SELECT 3', 'HELLO 3')]
    for (let i = 1; i < 10; i++) {
      await writer('INCR n')
      expect(askThread(reader, 'GET n', 'GET none')).toEqual([`$1 ${i}`, '_'])
    }
    await reader('SELECT 0')
    expect(askThread(reader, 'GET n')).toEqual(['_'])
  })

  it('are made on an encrypted database', async () => {
    const { connect } = await threaded({ store: await databaseStore(scratch(), { encryptionKey: randomBytes(32) }) })
    expect(askThread(await connect('SET a 1'), 'GET a')).toEqual(['$1 1'])
  })

  it('are counted once, and shown by CLIENT LIST', async () => {
    const { admin, connect } = await threaded()
    const reader = await connect('CLIENT SETNAME reader', 'MSET a 1 b 2', 'CONFIG RESETSTAT')
    // The thread tries this chunk, and leaves it because of its error.
    await askLines(reader.peer, 'STRLEN a', 'LLEN a')
    askThread(reader, 'GET a', 'GET none')
    askThread(reader, 'STRLEN b', 'MGET a b none')
    const info = await admin('INFO everything')
    for (const part of [
      'keyspace_hits:6 ',
      'keyspace_misses:2 ',
      '_get:calls=2,',
      '_strlen:calls=2,',
      '_mget:calls=1,'
    ])
      expect(info).toContain(part)
    expect(await admin('CLIENT LIST')).toMatch(/name=reader [^\n]*cmd=mget/)
  })

  it('count as a use of their keys, except after CLIENT NO-TOUCH', async () => {
    const clock = new FakeClock()
    const { admin, connect } = await threaded({ clock })
    const [reader, quiet] = [await connect('MSET a 1 b 2 c 3'), await connect('CLIENT NO-TOUCH ON')]
    clock.pass(5)
    askThread(reader, 'GET a')
    askThread(reader, 'STRLEN b')
    await quiet('GET c')
    const idle = []
    for (const key of 'abc') idle.push(await admin('OBJECT IDLETIME', key))
    expect(idle).toEqual([':0', ':0', ':5'])
  })

  it('end when a user is added, changed or removed', async () => {
    const { admin, connect } = await threaded()
    const guest = await connect('SET a 1')
    expect(askThread(guest, 'GET a')).toEqual(['$1 1'])
    await admin('ACL SETUSER root on >root allkeys allchannels +@all')
    expect(await guest('GET a')).toMatch(/^-NOAUTH/)
    await admin('AUTH root root')
    await admin('ACL SETUSER app on >app ~a +@read +ping')
    const app = await connect('AUTH app app')
    expect(askThread(app, 'GET a')).toEqual(['$1 1'])
    expect(await app('INCR a')).toMatch(/^-NOPERM/)
    await admin('ACL SETUSER app resetkeys ~b')
    expect(await app('GET a')).toMatch(/^-NOPERM/)
    expect(askThread(app, 'GET b')).toEqual(['$-1'])
    await admin('ACL DELUSER app')
    await expect(app('GET b').catch(() => '-closed')).resolves.toMatch(/^-/)
  })

  it('are suspended for MONITOR, key misses, the slow log and CLIENT PAUSE', async () => {
    const { admin, connect } = await threaded()
    const [reader, watcher] = [await connect(), await connect()]
    const expectLease = async (): Promise<void> => {
      await reader('PING')
      expect(askThread(reader, 'GET a')).toEqual(['$-1'])
    }
    await expectLease()
    await watcher('MONITOR')
    await reader('GET seen')
    expect(await watcher.next()).toContain('"GET" "seen"')
    await watcher('RESET')

    await watcher('SUBSCRIBE __keyevent@0__:keymiss')
    await expectLease()
    await admin('CONFIG SET notify-keyspace-events Em')
    await reader('GET missed')
    expect(await watcher.next()).toContain('missed')
    await admin('CONFIG SET notify-keyspace-events', '')

    await expectLease()
    await admin('CONFIG SET slowlog-log-slower-than 0')
    await reader('GET slow')
    expect(await admin('SLOWLOG GET 1')).toContain('GET $4 slow')
    await admin('CONFIG SET slowlog-log-slower-than -1')

    await expectLease()
    await admin('CLIENT PAUSE 600000 WRITE')
    expect(askThread(reader, 'GET a')).toEqual(['$-1'])
  })

  it('wait during CLIENT PAUSE ALL', async () => {
    const clock = new FakeClock()
    const { server, admin, connect } = await threaded({ clock })
    const reader = await connect()
    await admin('CLIENT PAUSE 1000 ALL')
    const reply = reader('GET a')
    await expect.poll(() => server.view.activity.pause.waitingCount).toBe(1)
    clock.pass(1)
    expect(await reply).toBe('$-1')
    expect(askThread(reader, 'GET a')).toEqual(['$-1'])
  })

  it('are not made in a transaction, or for a client that tracks its keys', async () => {
    const { admin, connect } = await threaded()
    const client = await connect('HELLO 3')
    await client('MULTI')
    expect([await client('GET a'), await client('INCR a')]).toEqual(['+QUEUED', '+QUEUED'])
    await client('DISCARD')
    await client('CLIENT TRACKING ON')
    await client('GET a')
    await admin('INCR a')
    expect(await client.next()).toBe('>2 $10 invalidate *1 $1 a')
  })

  it('are left to the main thread if the threads cannot attach', async () => {
    const store = await databaseStore()
    store.attachable = { path: `${store.database.path}-moved`, encryptionKey: undefined }
    const fault = Promise.withResolvers<unknown>()
    const server = await withThreads(1, () => Server.listen({ store, port: 0, onFault: fault.resolve }))
    atEnd(() => server.stop())
    expect(String(await fault.promise)).toMatch(/An I\/O thread has failed.*-moved/)
    const ask = await connectTo(server.address)
    expect([await ask('INCR a'), await ask('GET a')]).toEqual([':1', '$1 1'])
  })
})
