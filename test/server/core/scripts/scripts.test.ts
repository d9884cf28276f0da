// What scripts promise beyond their replies: atomicity, grants, isolation and limits.
import { describe, expect, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { LuaThread } from '../../../../server/core/lua/thread.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { atEnd } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { eventually, longPrefix, start, threads } from './support.ts'

useCheapHashes()

describe.each(threads)('on the %s thread', (_, prefix) => {
  test('no write of another client comes between the commands of a script', async () => {
    const { server, ask, other } = await start()
    const script = `local n = redis.call('get', 'n') or 0 ${prefix} return redis.call('set', 'n', n + 1)`
    let [increments, isDone] = [0, false]
    const incrementing = (async () => {
      for (; !isDone; increments++) await other('INCR n')
    })()
    const pipeline = Array.from({ length: 10 }, () => requestOf('EVAL', script, '0'))
    await Promise.all([ask, await connectTo(server.address)].map(({ peer }) => peer.ask(pipeline)))
    isDone = true
    await incrementing
    expect(await ask('INCRBY n 0')).toBe(`:${increments + 20}`)
  })

  test('a pipeline keeps its order although a script begins again', async () => {
    const { ask } = await start()
    const append = (text: string, first = '') => requestOf('EVAL', `${first} redis.call('append', 'k', '${text}')`, '0')
    await ask.peer.ask([append('a'), append('b', prefix), append('c'), requestOf('APPEND', 'k', 'd'), append('e')])
    expect(await ask('GET k')).toBe('$5 abcde')
  })

  test('messages and log lines go out once although a script begins again', async () => {
    const lines: unknown[] = []
    const { ask, other } = await start({ onScriptLog: (line) => lines.push(line) })
    await other('SUBSCRIBE c')
    await ask('EVAL', `redis.call('publish', 'c', 'm') redis.log(3, 'hi', 1) ${prefix} redis.call('incr', 'n')`, 0)
    expect([await other.next(), await other('PING')]).toEqual(['*3 $7 message $1 c $1 m', '*2 $4 pong $0 '])
    expect(lines).toEqual([{ level: 'warn', user: 'default', text: 'hi 1' }])
  })

  test('similar words reach their commands unchanged', async () => {
    const { ask } = await start()
    const script = `${prefix} for i = 0, 99 do
      local word = ('\\0'):rep(i % 50) .. ARGV[1] .. ('\\0'):rep(i / 50)
      for _ = 1, 2 do if redis.call('echo', word) ~= word then return i end end
    end return 'same'`
    for (const middle of ['', ...'abcdefgh']) expect(await ask('EVAL', script, 0, middle)).toBe('$4 same')
  })

  test('a script that fails or selects leaves nothing to the next one of its pipeline', async () => {
    const { ask } = await start()
    const scripts = [
      "redis.call('rpush', 'l', 'a')",
      "redis.call('llen', 'l') redis.call('select', 1) redis.call('rpush', 'l', 'other')",
      `redis.call('rpush', 'l', 'b') ${prefix} redis.call('lset', 'l', 9, 'x')`,
      "redis.call('rpush', 'l', 'c')"
    ]
    await ask.peer.ask(scripts.map((script) => requestOf('EVAL', script, '0')))
    expect(await ask('LRANGE l 0 -1')).toBe('*3 $1 a $1 b $1 c')
  })

  test('a transaction and its script see the writes of each other', async () => {
    const { ask } = await start()
    for (const line of ['WATCH w', 'MULTI', 'SET n 5']) await ask(line)
    await ask('EVAL', `${prefix} return redis.call('incr', 'n')`, 0)
    await ask('INCR n')
    expect(await ask('EXEC')).toBe('*3 +OK :6 :7')
  })

  test('role and grants hold inside a script', async () => {
    const { ask, other: admin } = await start({ users: await usersWith('ada', '~app:* &news +@read +@write') })
    await Promise.all([ask('AUTH ada ada'), admin('AUTH secret')])
    await admin('MSET app:1 1 secret 2')
    const call = (line: string) => ask('EVAL', `${prefix} return redis.call(unpack(ARGV))`, 0, ...line.split(' '))
    for (const line of ['GET secret', 'SET secret x', 'RENAME app:1 b', 'FLUSHALL', 'RANGE a z', 'PUBLISH private x']) {
      expect(await call(line), line).toMatch(/^-NOPERM/)
    }
    expect(await ask('EVAL return 1 secret')).toMatch(/^-NOPERM/)
    expect([await call('KEYS *'), await call('INCR app:1')]).toEqual(['*1 $5 app:1', ':2'])
    await admin('ACL SETUSER ada -@write')
    expect(await call('DEL app:1')).toMatch(/^-NOPERM/)
    expect(await call('GET app:1')).toBe('$1 2')
  })

  test('a script leaves nothing behind for the next one', async () => {
    const { ask } = await start()
    const changes = "setfenv(0, {}) setfenv(pcall, {}) collectgarbage('stop') cjson.encode_number_precision(1)"
    expect(await ask('EVAL', `${prefix} ${changes} return 1`, 0)).toBe(':1')
    const reads =
      "return {getfenv(0) == _G and getfenv(pcall) == _G, redis.call('ping'), ('a'):upper(), cjson.encode(1.25)}"
    expect(await ask('EVAL', prefix + reads, 0)).toBe('*4 :1 +PONG $1 A $4 1.25')
  })
})

describe('a long transaction', () => {
  const push = "for _ = 1, 50 do redis.call('exists', 'k') end return redis.call('rpush', 'l', ARGV[1])"
  const pushes = Array.from({ length: 100 }, (_, i) => requestOf('EVAL', push, '0', String(i)))

  test('runs its short scripts on the main thread', async () => {
    const { server, ask } = await start()
    const supervise = vi.spyOn(server.view.scripts, 'supervise')
    const runLong = vi.spyOn(server.view.scripts.lua, 'runLong')
    await ask.peer.ask([requestOf('MULTI'), ...pushes])
    expect(await ask('EXEC')).toBe(`*100 ${pushes.map((_, i) => `:${i + 1}`).join(' ')}`)
    expect([supervise.mock.calls.length, runLong.mock.calls.length]).toEqual([1, 0])
  })

  test.each([
    ['calculates', longPrefix],
    ['calls many commands', "for _ = 1, 2000 do redis.call('exists', 'k') end"],
    ['calls one long command', "redis.call('setrange', 'k', 6e6, 'x')"]
  ])('undoes what a script did before it moved to the worker, if it %s', async (_, work) => {
    const { server, ask, other } = await start()
    const runLong = vi.spyOn(server.view.scripts.lua, 'runLong')
    await other('SUBSCRIBE once')
    const long = `redis.call('rpush', 'l', 'long') redis.call('publish', 'once', 1) redis.call('select', 1) ${work}`
    await ask.peer.ask([requestOf('MULTI'), ...pushes.slice(0, 2), requestOf('EVAL', long, '0'), ...pushes.slice(2, 3)])
    expect([await ask('EXEC'), await ask('LRANGE l 0 -1')]).toEqual(['*4 :1 :2 $-1 :4', '*4 $1 0 $1 1 $4 long $1 2'])
    expect(runLong).toHaveBeenCalledTimes(1)
    await ask('PUBLISH once 2')
    expect([await other.next(), await other.next()]).toEqual([1, 2].map((n) => `*3 $7 message $4 once $1 ${n}`))
  })
})

test('bytecode is refused', async () => {
  const { ask } = await start()
  expect(await ask('EVAL', 'return {not loadstring(string.dump(function() end))}', 0)).toBe('*1 :1')
  expect(await ask('EVAL', '\x1bLua', 0)).toContain('bytecode cannot be loaded')
})

test('a script that is too long for the main thread is compiled by the worker', async () => {
  const { ask } = await start()
  const sha = await ask('SCRIPT LOAD', `local n = 0 ${'n = n + 1 '.repeat(60_000)} return n`)
  expect(await ask('EVALSHA', sha.slice(-40), 0)).toBe(':60000')
})

test('long scripts that are loaded one after the other share a thread', async () => {
  const { lua } = (await start()).server.view.scripts
  const compiling = vi.spyOn(LuaThread.prototype, 'compiling')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  try {
    for (const i of [1, 2]) await lua.load('default', Buffer.from(`--${'x'.repeat(2 ** 20)}\nreturn ${i}`))
    const [first, second] = compiling.mock.contexts as LuaThread[]
    expect([second === first, first?.isStopped]).toEqual([true, false])
    vi.advanceTimersByTime(1_000)
    expect(first?.isStopped).toBe(true)
  } finally {
    vi.useRealTimers()
    compiling.mockRestore()
  }
})

test('SCAN and RANGE in a script see its writes on every page', async () => {
  const { ask } = await start()
  await ask('MSET a 1 c 1 d 1 e 1 g 1')
  const script = `redis.call('del', 'c', 'd') redis.call('mset', 'b', 2, 'e', 2, 'h', 2)
    local cursor, found = 0, ''
    repeat
      local page = redis.call('scan', cursor, 'count', 2)
      cursor, found = page[1], found .. table.concat(page[2])
    until cursor == '0'
    return {found, table.concat(redis.call('range', '', '', 'rev', 'limit', 4))}`
  expect(await ask('EVAL', script, 0)).toBe('*2 $5 abegh $8 h2g1e2b2')
})

test('a key does not expire during a script', async () => {
  const { ask } = await start()
  await ask('EVAL', longPrefix, 0)
  await ask('SET k v PX 200')
  const script = `local function now() local t = redis.call('time') return t[1] + t[2] / 1e6 end
    local before, began = redis.call('get', 'k'), now()
    while now() < began + 0.25 do end
    return before == redis.call('get', 'k')`
  expect(await ask('EVAL', script, 0)).toBe(':1')
})

describe('a script without an end', () => {
  test.each(
    sampleInCi(
      [
        'while true do pcall(function() while true do end end) end',
        "string.find(('a'):rep(200), ('a*'):rep(20) .. 'b')",
        "while true do redis.call('get', 'k') end"
      ],
      3
    )
  )('is stopped at the time limit, and its writes are discarded: %s', async (endless) => {
    const { ask } = await start({ limits: { scriptMs: 200 } })
    expect(await ask('EVAL', `redis.call('set', 'k', 'x') ${endless}`, 0)).toContain('stopped after 200 ms')
    expect(await ask('INCR k')).toBe(':1')
  })

  test('lets other clients work, and can be killed by an admin but not by another user', async () => {
    const { server, ask, other } = await start({ users: await usersWith('ada', 'allkeys +@read +@write') })
    const admin = await connectTo(server.address)
    await Promise.all([ask('AUTH secret'), admin('AUTH secret'), other('AUTH ada ada')])
    const running = ask('EVAL', 'while true do end', 0)
    await expect.poll(() => other('SCRIPT KILL'), eventually).toMatch(/^-NOPERM/)
    expect(await other('EVAL', "return redis.call('incr', 'n')", 0)).toBe(':1')
    expect(await admin('SCRIPT KILL')).toBe('+OK')
    expect(await running).toContain('Script killed by user')
    expect(await ask('EVAL', `${longPrefix} return 1`, 0)).toBe(':1')
  })

  test('does not hold up a short script that reads from disk', async () => {
    const { server, ask, other } = await start()
    await ask('SET k v')
    const running = ask('EVAL', 'while true do end', 0)
    await expect.poll(() => server.view.scripts.running, eventually).toBeDefined()
    const { reads } = server.view.store
    const cold = reads.latest()
    cold.get = () => {
      throw new CacheMiss(async () => {})
    }
    vi.spyOn(reads, 'latest').mockReturnValueOnce(cold)
    expect(await other('EVAL_RO', "return redis.call('get', 'k')", 0)).toBe('$1 v')
    await Promise.all([other('SCRIPT KILL'), running])
  })

  test('does not begin if it was killed while it waited for the store', async () => {
    const { server, ask, other } = await start()
    let pass = () => {}
    const barrier = new Promise<void>((resolve) => {
      pass = resolve
    })
    vi.spyOn(server.view.store.reads, 'barrier').mockReturnValueOnce(barrier)
    const running = ask('EVAL', 'while true do end', 0)
    await expect.poll(() => other('SCRIPT KILL'), eventually).toBe('+OK')
    pass()
    expect(await running).toContain('Script killed by user')
  })

  test('has no time limit, and by default only the requests that must wait for it get BUSY', async () => {
    const { server, ask, other } = await start()
    const { scripts, store } = server.view
    const reader = await connectTo(server.address)
    const [decide, supervise] = [vi.spyOn(store, 'decide'), vi.spyOn(scripts, 'supervise')]
    const timers = vi.spyOn(globalThis, 'setTimeout')
    atEnd(() => timers.mockRestore())
    scripts.busyAfterMs = 2 ** 30
    const running = ask('EVAL', "redis.call('set', 'k', 1) while true do end", 0)
    await expect.poll(() => store.isLocked, eventually).toBe(true)
    decide.mockClear()
    const waiting = [other('INCR k'), reader('EVAL_RO', longPrefix, 0)]
    await expect.poll(() => [decide.mock.calls.length, supervise.mock.calls.length], eventually).toEqual([1, 2])
    timers.mock.calls.find(([, ms]) => ms === scripts.busyAfterMs)?.[0]()
    for (const reply of waiting) expect(await reply).toMatch(/^-BUSY/)
    for (const line of ['SET k 2', 'DEL k', 'BLPOP l 0']) expect(await other(line), line).toMatch(/^-BUSY/)
    expect([await other('GET k'), await other('PING'), scripts.timeoutMs]).toEqual(['$-1', '+PONG', 0])
    await Promise.all([other('SCRIPT KILL'), running])
    expect(await other('EVAL', `${longPrefix} return redis.call('incr', 'k')`, 0)).toBe(':1')
  })

  test('makes all requests get BUSY once busy-reply-threshold is set', async () => {
    const { ask, other } = await start()
    await ask('CONFIG SET busy-reply-threshold 1')
    const running = ask('EVAL', 'while true do end', 0)
    await expect.poll(() => other('GET k'), eventually).toMatch(/^-BUSY/)
    await other('MULTI')
    expect(await other('EXEC')).toMatch(/^-EXECABORT .*BUSY/)
    await Promise.all([other('SCRIPT KILL'), running])
    expect(await other('GET k')).toBe('$-1')
  })

  test('does not keep the server from stopping', async () => {
    const { server, ask, other } = await start()
    await ask('CONFIG SET busy-reply-threshold 1')
    const running = ask('EVAL', "redis.call('set', 'k', 1) while true do end", 0)
    await expect.poll(() => other('PING'), eventually).toMatch(/^-BUSY/)
    await server.stop(eventually.timeout)
    expect(await running).toContain('The server is stopping')
  })
})

test.each(
  sampleInCi(
    [
      ["local s = 'x' while true do pcall(function() s = s .. s end) end", 'MiB of memory'],
      ["local t = {('x'):rep(1e5)} for i = 1, 50 do t = {t, t} end return t", 'MiB of memory'],
      ["for i = 1, 200 do redis.call('setrange', i, 2^20, 'x') end", 'returns at most 128 MiB'],
      ["return ('a'):rep(3e5):find(('a?'):rep(3e5))", 'The script failed']
    ],
    4
  )
)('a script that needs too much memory writes nothing: %s', async (script, message) => {
  const { ask } = await start({ limits: { scriptBytesMax: 128 * 2 ** 20 } })
  expect(await ask('EVAL', `redis.call('set', 'k', 1) ${script}`, 0)).toContain(message)
  expect(await ask('EVAL', "return redis.call('dbsize')", 0)).toBe(':0')
})

test('limits.script_memory lets a script use more memory', { tags: 'long' }, async () => {
  const { ask } = await start({ limits: { scriptBytesMax: 2 ** 32 } })
  expect(await ask('EVAL', "local t, s = {}, ('x'):rep(2^20) for i = 1, 140 do t[i] = s .. i end return #t", 0)).toBe(
    ':140'
  )
})

test('the commands of a script reach monitors and produce keyspace events', async () => {
  const { server, ask, other: monitor } = await start()
  const subscriber = await connectTo(server.address)
  await ask('CONFIG SET notify-keyspace-events KA')
  await subscriber('SUBSCRIBE __keyspace@0__:n')
  await monitor('MONITOR')
  await ask("EVAL redis.call('incr','n') 0")
  expect(await subscriber.next()).toMatch(/ incrby$/)
  expect(await monitor.next()).toContain('"EVAL"')
  expect(await monitor.next()).toContain('[0 lua] "incr" "n"')
})

test.each([
  [1, 60],
  [60, 1]
])('the event loop turns between short scripts: %i connections send %i each', async (connections, count) => {
  const { server } = await start()
  const clients = await Promise.all(Array.from({ length: connections }, () => connectTo(server.address)))
  const { lua } = server.view.scripts
  const run = lua.run.bind(lua)
  let [inTurn, most] = [0, 0]
  vi.spyOn(lua, 'run').mockImplementation((...args) => {
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0))
    most = Math.max(most, inTurn)
    return run(...args)
  })
  const pipeline = Array.from({ length: count }, () => requestOf('EVAL', 'for _ = 1, 5e4 do end return 1', '0'))
  const replies = await Promise.all(clients.map(({ peer }) => peer.ask(pipeline)))
  expect(replies.flat()).toEqual(Array(60).fill(':1\r\n'))
  expect(most).toBeLessThan(25)
})

test('the statistics count a bounded number of error codes that scripts invent', async () => {
  const { ask } = await start()
  const codes = ['MINE', 'MINE', ...Array.from({ length: 200 }, (_, i) => `E${i}`)]
  await ask.peer.ask(codes.map((code) => requestOf('EVAL', 'return {err = ARGV[1]}', '0', `${code} message`)))
  const info = await ask('INFO everything')
  expect(info).toContain('errorstat_MINE:count=2')
  expect(info).toContain('total_error_replies:202')
  expect(info).not.toContain('errorstat_E199')
})
