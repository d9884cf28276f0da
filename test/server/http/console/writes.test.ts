// Tests the edits and the command line of the console, and who may use them.
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { defaultConfig } from '../../../../server/base/config/config.ts'
import { Caller } from '../../../../server/core/commands/base/caller.ts'
import { accept } from '../../../../server/core/execute/accept.ts'
import { dispatch } from '../../../../server/core/execute/dispatch.ts'
import type { Observer } from '../../../../server/core/services/observers.ts'
import type { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import type { AdminServer } from '../../../../server/http/admin-server.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { useCheapHashes } from '../../support/users.ts'
import { bytes, type Call, callerOf, type Sent } from './support/calls.ts'
import { serveConsole } from './support/console.ts'

useCheapHashes()

let local: LocalServer
let http: AdminServer
let wire: Wire
let call: Call

const key = bytes('k\xff\0')
const edit = (type: string, name: string, fields: Sent = {}, as = call) =>
  as('edit', { key, type, edit: name, ...fields })
const ask = async (name: string, ...words: (string | number | Buffer)[]): Promise<string> =>
  [await wire.call(name, key, ...words)]
    .flat(9 as 1)
    .map((item) => (Buffer.isBuffer(item) ? item.toString('latin1') : item))
    .join(' ')

/** A command line. It returns the output of a line, or without one the next output. */
function commandLine(as = call, space = '0') {
  const send = async (line?: string): Promise<string> => {
    send.last = await as('command', { line, space, session: send.last.session })
    return (send.last.outputs ?? []).map(({ text, note }: Record<string, string>) => text ?? `# ${note}`).join('\n')
  }
  const run = async (line: string): Promise<string> => {
    let output = await send(line)
    while (send.last.isWaiting && !send.last.isListening) output += await send()
    return output
  }
  send.last = {} as Awaited<ReturnType<Call>>
  onTestFinished(() => as('disconnect', { session: send.last.session }).catch(() => {}))
  return { send, run }
}

beforeAll(async () => {
  local = await startServer()
  http = await serveConsole(local)
  wire = await Wire.connect({ host: '127.0.0.1', port: local.port })
  call = callerOf(http)
})

beforeEach(async () => void (await wire.call('DEL', key, 'other')))

afterAll(async () => {
  await Promise.all([wire.close(), http.stop()])
  await local[Symbol.asyncDispose]()
})

test('a hash field shows its expiry, which an edit keeps, changes or removes', async () => {
  const [a, b, expiresAt] = [bytes('a'), bytes('b'), '4000000000000']
  await ask('HSETEX', 'PXAT', expiresAt, 'FIELDS', 1, a, a)
  for (const find of [bytes(''), a]) {
    const shown = await call('value', { key, find })
    expect([shown.expiresAt, shown.size, shown.rows[0].expiresAt]).toEqual([undefined, 1, Number(expiresAt)])
  }
  const change = async (fields: Sent): Promise<string> => {
    await edit('hash', 'change', { oldName: b, oldValue: a, name: b, value: a, ...fields })
    return ask('HPEXPIRETIME', 'FIELDS', 1, b)
  }
  expect(await change({ oldName: a, expiresAt })).toBe(expiresAt)
  const changed = await change({ ttlMs: '86400000' })
  expect(Math.round((Number(changed) - Date.now()) / 3_600_000)).toBe(24)
  // The page shows an outdated time.
  expect(await change({ expiresAt })).toBe(changed)
  expect(await change({ ttlMs: String(2 ** 46) })).toBe(changed)
  // The page shows no time.
  expect(await change({ expiresAt: 'never', value: b })).toBe(changed)
  expect(await change({})).toBe('-1')
  expect(await change({ expiresAt: 'never', value: b })).toBe('-1')
  expect(await ask('HGET', b)).toBe('b')
})

describe('an edit', () => {
  const [a, b, c] = [bytes('a\xfe'), bytes('b\r\n'), bytes('')]
  /** For each type: its only element, a change of it, another client's change, and what they lead to. */
  const cases = [
    ['string', { value: a }, { oldValue: a, value: b }, ['APPEND', 'x'], ['GET'], 'b\r\n'],
    [
      'hash',
      { name: a, value: c },
      { oldName: a, oldValue: c, name: b, value: a },
      ['HSET', a, 'x'],
      ['HGETALL'],
      'b\r\n a\xfe'
    ],
    ['list', { value: a }, { index: '0', oldValue: a, value: b }, ['LPUSH', 'x'], ['LRANGE', 0, -1], 'b\r\n'],
    ['set', { name: a }, { oldName: a, name: b }, ['SADD', b], ['SMEMBERS'], 'b\r\n'],
    [
      'zset',
      { name: a, score: '0.1' },
      { oldName: a, oldScore: '0.1', name: b, score: '-inf' },
      ['ZINCRBY', 1, a],
      ['ZRANGE', 0, -1, 'WITHSCORES'],
      'b\r\n -inf'
    ]
  ] as const

  test.each(cases)(
    'of a %s keeps its bytes and its expiry time',
    async (type, first, change, _, [read, ...words], result) => {
      expect(await edit(type, 'create', { ...first, ttlMs: '1000000' })).toEqual({ status: 200 })
      const expiry = await ask('PEXPIRETIME')
      expect(Number(expiry)).toBeGreaterThan(Date.now())
      expect(await edit(type, 'change', change)).toEqual({ status: 200 })
      expect([await ask(read, ...words), await ask('PEXPIRETIME')]).toEqual([result, expiry])
    }
  )

  test.each(cases)(
    'of a %s does not overwrite a change, or bring back a key',
    async (type, first, change, [other, ...words]) => {
      await edit(type, 'create', first)
      await ask(other, ...words)
      const before = await ask('DUMP')
      expect((await edit(type, 'change', change)).status).toBe(409)
      expect((await edit(type, 'create', first)).status).toBe(409)
      expect(await ask('DUMP')).toBe(before)
      await ask('DEL')
      expect((await edit(type, type === 'string' ? 'change' : 'add', { ...change })).error).toMatch(/was deleted/)
      expect(await ask('EXISTS')).toBe('0')
    }
  )

  test.each([
    ['g', 200, 'new'],
    ['f', 409, 'theirs']
  ])('checks again if the field %s is written between its check and its write', async (field, status, value) => {
    await ask('HSET', 'f', 'old')
    const admitted = local.server.view.observers.always.admitted as unknown as Observer[]
    const interloper: Observer = {
      ignores: () => false,
      admitted({ name }) {
        if (name !== 'MULTI') return
        admitted.splice(admitted.indexOf(interloper), 1)
        const other = Caller.detached(local.server.view, local.server.view.users.guest)
        const request = { kind: 'request', name: 'HSET', args: [key, bytes(field), bytes('theirs')] } as const
        void dispatch([accept(request, other, 'resp')], other)
      }
    }
    admitted.push(interloper)
    const [name, oldValue] = [bytes('f'), bytes('old')]
    expect((await edit('hash', 'change', { oldName: name, oldValue, name, value: bytes('new') })).status).toBe(status)
    expect([await ask('HGET', 'f'), await ask('HEXISTS', field)]).toEqual([value, '1'])
  })

  test('removes the chosen one of equal values in a list', async () => {
    await ask('RPUSH', 'x', 'y', 'x', 'z', 'x')
    await edit('list', 'remove', { index: '2', oldValue: bytes('x'), end: 'tail' })
    await edit('list', 'add', { value: bytes('w'), end: 'head' })
    expect(await ask('LRANGE', 0, -1)).toBe('w x y z x')
  })

  test.each(['', 'nan', '1e999', '0x10', '1..'])('with the score "%s" does not lose the member', async (score) => {
    await ask('ZADD', 1, a)
    expect((await edit('zset', 'change', { oldName: a, oldScore: '1', name: b, score })).status).toBe(400)
    expect(await ask('ZSCORE', a)).toBe('1')
  })

  test('changes a stream and its groups', async () => {
    const [pairs, group] = [`${btoa('f')},${btoa('v')}`, bytes('g')]
    await edit('stream', 'create', { pairs, id: '1-1' })
    await edit('stream', 'add', { pairs, id: '2-1' })
    expect((await edit('stream', 'add', { pairs, id: '2-1' })).error).toMatch(/equal or smaller/)
    await edit('stream', 'addGroup', { group, id: '0-0' })
    await wire.call('XREADGROUP', 'GROUP', group, 'ann', 'STREAMS', key, '>')
    await edit('stream', 'acknowledge', { group, id: '1-1' })
    await edit('stream', 'remove', { id: '1-1' })
    expect([await ask('XRANGE', '-', '+'), await ask('XPENDING', group)]).toEqual(['2-1 f v', '1 2-1 2-1 ann 1'])
    await edit('stream', 'removeConsumer', { group, oldName: bytes('ann') })
    expect(await wire.call('XINFO', 'CONSUMERS', key, group)).toEqual([])
    await edit('stream', 'removeGroup', { group })
    expect(await wire.call('XINFO', 'GROUPS', key)).toEqual([])
  })

  test('sets the expiry, renames only to a free name, and deletes', async () => {
    await wire.call('MSET', key, 'mine', 'other', 'theirs')
    expect((await edit('string', 'expire', { ttlMs: '0' })).status).toBe(400)
    await edit('string', 'expire', { ttlMs: '1000000' })
    expect(Number(await ask('PTTL'))).toBeGreaterThan(0)
    await edit('string', 'expire')
    expect(await ask('PTTL')).toBe('-1')
    expect((await edit('string', 'rename', { name: bytes('other') })).error).toMatch(/exists already/)
    await edit('string', 'delete', { key: bytes('other') })
    await edit('string', 'rename', { name: bytes('other') })
    expect((await wire.call('MGET', key, 'other')) as unknown[]).toEqual([null, bytes('mine')])
    expect((await edit('string', 'constructor')).status).toBe(400)
  })

  test('is seen by MONITOR and notifications, and refused above maxmemory', async () => {
    const [monitor, events] = [commandLine(), commandLine()]
    await wire.call('CONFIG', 'SET', 'notify-keyspace-events', 'K$')
    await monitor.run('MONITOR')
    await events.run('SUBSCRIBE __keyspace@3__:other')
    await edit('string', 'create', { space: '3', key: bytes('other'), value: bytes('v') })
    const [seen, told] = await Promise.all([monitor.send(), events.send()])
    expect(seen).toMatch(/\[3 127\.0\.0\.1:\d+\] "SET" "other" "v"/)
    expect(told).toBe('1) "message"\n2) "__keyspace@3__:other"\n3) "set"')
    await wire.call('CONFIG', 'SET', 'maxmemory', '1')
    onTestFinished(async () => void (await wire.call('CONFIG', 'SET', 'maxmemory', '0')))
    expect((await edit('string', 'create')).error).toMatch(/^OOM/)
  })
})

describe('the command line', () => {
  test('prints replies as redis-cli does, and keeps the state of its connection', async () => {
    const { run, send } = commandLine(call, '5')
    expect(await run('rpush l "a\\x00b" \'c d\'')).toBe('(integer) 2')
    expect([await run('MULTI'), await run('LRANGE l 0 -1'), await run('SELECT 6')]).toEqual(['OK', 'QUEUED', 'QUEUED'])
    expect(send.last).toMatchObject({ isInTransaction: true, database: 5 })
    expect(await run('EXEC')).toBe('1) 1) "a\\x00b"\n   2) "c d"\n2) OK')
    expect(send.last).toMatchObject({ isInTransaction: false, database: 6 })
    expect([await run('GET l'), await run('INCR')]).toEqual(['(nil)', expect.stringMatching(/^\(error\) ERR wrong/)])
    expect(await run('QUIT')).toMatch(/^OK\n# The connection is closed/)
  })

  test.each(['AUTH secret', 'hello 3 auth a secret', 'RESET', 'CLIENT REPLY OFF', 'SYNC', 'GET "open'])(
    'does not send %s',
    async (line) => {
      const answer = await call('command', { line })
      expect(answer).toMatchObject({ isRefused: true, isSecret: line.includes('secret') })
    }
  )

  test('waits for a blocking command, and takes nothing once it is stopped', async () => {
    const [first, second] = [commandLine(), commandLine()]
    await Promise.all([first.send('BLPOP other 0'), second.send('BLPOP other 0')])
    expect(first.send.last).toMatchObject({ isWaiting: true, outputs: [] })
    await vi.waitUntil(() => local.server.blockedConnections === 2, { interval: 1, timeout: 30_000 })
    await call('disconnect', { session: second.send.last.session })
    await vi.waitUntil(() => local.server.blockedConnections === 1, { interval: 1, timeout: 30_000 })
    await wire.call('RPUSH', 'other', 'a', 'b')
    expect([await first.send(), await wire.call('LLEN', 'other')]).toEqual(['1) "other"\n2) "a"', 1])
  })

  test('does not run a command of a transaction whose connection is gone', async () => {
    const { run, send } = commandLine()
    const id = (await run('CLIENT ID')).replace('(integer) ', '')
    await run('MULTI')
    await wire.call('CLIENT', 'KILL', 'ID', id)
    await run('SET other 1')
    expect([send.last.session, await wire.call('EXISTS', 'other')]).toEqual([undefined, 0])
  })

  test('shows the beginning of a long reply, and does not read a very long one to its end', async () => {
    const { run, send } = commandLine()
    await wire.call('RPUSH', 'other', ...Array.from({ length: 1_500 }, () => 'x'))
    expect(await run('LRANGE other 0 -1')).toMatch(/\n1000\) "x"\n# This is only the beginning of the reply.$/)
    await wire.call('SET', 'other', 'x'.repeat(2 ** 21))
    expect(await run('MGET other other')).toMatch(/^1\) "x{16384}"\n# This is only .*\n# The connection is closed/)
    expect([send.last.session, await run('PING')]).toEqual([undefined, 'PONG'])
  })

  test('has at most eight connections for one login', async () => {
    const lines = Array.from({ length: 9 }, () => commandLine())
    for (const { run } of lines) await run('PING')
    expect([await lines[0]?.run('PING'), await lines[1]?.run('PING')]).toEqual(['', 'PONG'])
  })
})

describe('who may write', () => {
  const attempts = async (as: Call) => [
    (await edit('string', 'create', {}, as)).status,
    (await as('command', { line: 'PING' })).status
  ]

  test.each([{ origin: 'http://other.example' }, { origin: 'null' }, { 'sec-fetch-site': 'same-site' }])(
    'without users, a request with %j neither writes nor reads',
    async (headers) => {
      const as = callerOf(http, headers)
      const reads = [(await as('list')).status, (await as('value', { key })).status]
      expect([...(await attempts(as)), ...reads, await ask('EXISTS')]).toEqual([403, 403, 403, 403, '0'])
    }
  )

  test('a body has a limit, which is higher only for the edits of those who may write', async () => {
    const value = Buffer.alloc(300_000)
    expect((await call('command', { line: `ECHO ${'x'.repeat(20_000)}` })).status).toBe(413)
    expect((await edit('string', 'create', { value }, callerOf({ address: http.address }))).status).toBe(413)
    expect((await edit('string', 'create', { value: Buffer.alloc(2 ** 21) })).status).toBe(413)
    expect((await edit('string', 'create', { value })).status).toBe(200)
  })

  test('without a TCP port, a login on the machine allows only reads', async () => {
    await using own = await startServer()
    await using port = await serveConsole(own)
    vi.spyOn(own.server.view, 'port', 'get').mockReturnValue(0)
    await own.server.view.users.seed('root', bytes('pw'))
    const { token } = await callerOf(port)('login', { user: 'root', password: 'pw' })
    const root = callerOf(port, { 'x-varve-token': token })
    expect([...(await attempts(root)), (await root('list')).status]).toEqual([403, 403, 200])
  })

  test('http.console_writes: none leaves only reads', async () => {
    await using port = await serveConsole(local, { http: { ...defaultConfig.http, port: 0, consoleWrites: 'none' } })
    await ask('SET', 'v')
    expect([await attempts(callerOf(port)), (await callerOf(port)('value', { key })).edits]).toEqual([[403, 403], []])
  })

  test('a user keeps to its commands and keys, and its connections end with its login', async () => {
    await using own = await startServer({ password: 'pw' })
    await using port = await serveConsole(own)
    const { users, commands } = own.server.view
    await users.change('ann', 'on >pw ~k* %R~other +@read +@write -del'.split(' ').map(bytes), { commands })
    const logIn = async (user: string) =>
      callerOf(port, { 'x-varve-token': (await callerOf(port)('login', { user, password: 'pw' })).token })
    const [ann, root] = await Promise.all([logIn('ann'), logIn('root')])
    expect(await attempts(callerOf(port))).toEqual([403, 403])
    expect((await edit('string', 'create', {}, ann)).status).toBe(200)
    expect((await ann('value', { key })).edits).toEqual(['expire', 'rename', 'change'])
    expect((await edit('string', 'delete', {}, ann)).status).toBe(403)
    expect((await edit('string', 'create', { key: bytes('other') }, ann)).status).toBe(403)
    expect(users.denials.newest(2)).toMatchObject([{ user: 'ann', object: 'other' }, { object: 'del' }])
    const { run, send } = commandLine(ann)
    expect([await run('ACL WHOAMI'), await run('FLUSHALL')]).toEqual(['"ann"', expect.stringContaining('NOPERM')])
    expect(await root('command', { line: 'PING', session: send.last.session })).toMatchObject({ isLost: true })
    await ann('logout')
    await vi.waitUntil(() => own.server.activeConnections === 0, { interval: 1, timeout: 30_000 })
  })
})

test('a follower forwards edits and commands to the leader', async () => {
  const cluster = await ServedMembers.start(1)
  await using port = await serveConsole({
    server: cluster.server(2),
    store: cluster.members.store(2) as unknown as DatabaseStore
  })
  const work = async () => {
    await edit('string', 'create', { value: bytes('1') }, callerOf(port))
    await edit('string', 'change', { oldValue: bytes('1'), value: bytes('2') }, callerOf(port))
    return commandLine(callerOf(port)).run('INCR "k\\xff\\x00"')
  }
  let output: string | undefined
  const working = work().then((last) => (output = last))
  while (output === undefined) await Promise.race([working, cluster.pass(0.025)])
  expect(output).toBe('(integer) 3')
})
