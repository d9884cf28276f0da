// The interpreter, its thread and the cache, without a server.
import { expect, onTestFinished, test } from 'vitest'
import { ok, type Reply, valueReply } from '../../../../server/base/protocol/reply.ts'
import { encodeResp } from '../../../../server/base/protocol/resp-encoder.ts'
import { type Script, ScriptCache } from '../../../../server/core/lua/cache.ts'
import { scriptOfFunction, scriptOfLibrary } from '../../../../server/core/lua/function-library.ts'
import { Exhausted, type Host, type HostRequest, type Invocation } from '../../../../server/core/lua/host.ts'
import { Interpreter } from '../../../../server/core/lua/interpreter.ts'
import { scriptLimitsOf } from '../../../../server/core/lua/limits.ts'
import { loadModule } from '../../../../server/core/lua/sandbox.ts'
import { finish, LuaThread } from '../../../../server/core/lua/thread.ts'
import { keepsCaller } from '../../../support/garbage.ts'
import { wordsOf } from './support.ts'

const modules = { short: await loadModule('short'), long: await loadModule('long') }
const compiler = new Interpreter(modules.long)
const scriptOf = (source: string) => new ScriptCache().parse(Buffer.from(source)) as Script
const shown = (reply: Reply): string => encodeResp([reply], 2).toString('latin1').trim().replaceAll('\r\n', ' ')

function invocationOf(source: string | Script, ...args: Buffer[]): Invocation {
  const script = typeof source === 'string' ? scriptOf(source) : source
  const unit = script.library ?? script
  Object.assign(unit, compiler.compile(unit.source, unit.isLibrary))
  return { script, keys: [], args, version: 2 }
}

function start(kind: keyof typeof modules = 'short') {
  const interpreter = new Interpreter(modules[kind])
  return (source: string | Script, host: Host = () => ok) => shown(interpreter.run(invocationOf(source), host))
}

const functionOf = (code: string): Script =>
  scriptOfFunction(scriptOfLibrary(`-- library\n${code}`), { name: 'f', flags: '' })

test.each(['short', 'long'] as const)('the heap is sound after %s scripts have filled it or were stopped', (kind) => {
  const run = start(kind)
  expect(() => run("local s = '\\255' while true do s = s .. s .. s .. s .. s .. s .. s .. s end")).toThrow(Exhausted)
  for (let count = 1; count < 3_000; count = Math.ceil(1.3 * count)) {
    const script = `local t = {} for i = 1, ${count} do t[i] = redis.call('ping').ok .. i end return table.concat(t)`
    const text = Array.from({ length: count }, (_, i) => `OK${i + 1}`).join('')
    expect(run(script)).toBe(`$${text.length} ${text}`)
  }
})

test('a run finds the same heap whatever ran or was abandoned before', () => {
  const run = start()
  const probe = "return {tostring({}), gcinfo(), tostring(('x'):rep(300) .. 1):len(), tostring(function() end)}"
  const others = [
    "local t = {} for i = 1, 500 do t['k' .. i] = ('y'):rep(i) end collectgarbage() pcall(redis.call, 'stop')",
    "getmetatable(newproxy(true)).__gc = error setfenv(0, {}) coroutine.wrap(function() redis.call('stop') end)()",
    'local t = {} while true do t = {t, #t .. "x"} end'
  ]
  const abandon = () => {
    throw new Exhausted()
  }
  // The first round loads the scripts.
  const rounds = [1, 2].map(() =>
    others.map((other) => {
      expect(() => run(other, abandon)).toThrow(Exhausted)
      return run(probe)
    })
  )
  expect(rounds[1]).toEqual(others.map(() => rounds[0]?.at(-1)))
})

test('scripts stay correct when more are loaded than the sandbox keeps', () => {
  const run = start()
  const first = functionOf("redis.register_function('f', function() return 'first' end)")
  for (let i = 0; i < 25; i++) {
    expect(run(`return #'${'x'.repeat(100_000 + i)}'`)).toBe(`:${100_000 + i}`)
    expect(run(first)).toBe('$5 first')
  }
})

test('a new global is refused, in a script and in a library', () => {
  const run = start()
  for (const script of ['x = 1', functionOf('x = 1')])
    expect(run(script)).toContain('Attempt to modify a readonly table')
})

test('a script may replace the functions of libraries, as in 0.2.0, and the next one finds the originals', () => {
  const run = start()
  expect(run('cjson.encode = type setmetatable(_G, {}) x = cjson.encode(1) return x')).toBe('$6 number')
  expect(run('return cjson.encode(1)')).toBe('$1 1')
  expect(run('x = 1')).toContain('Attempt to modify a readonly table')
})

test.each([
  ['string.x = 1', "('').x"],
  ['math.floor = 1', 'math.floor == 1'],
  ['redis.x = 1', 'redis.x'],
  ['unpack = 1', 'unpack == 1'],
  ["rawset(_G, 'x', 1)", "rawget(_G, 'x')"],
  ['table.insert(math, 1)', 'math[1]'],
  ['setmetatable(struct, {__index = {x = 1}})', 'struct.x'],
  ["getmetatable('').x = 1", "getmetatable('').x"],
  ['setmetatable({}, {__newindex = bit}).x = 1', 'bit.x'],
  ['pcall(function() setfenv(pcall, {x = 1}) end)', 'getfenv(pcall) ~= _G']
])('%s holds for the script or library that does it, and for no other', (change, read) => {
  const run = start()
  const inLibrary = functionOf(`${change} redis.register_function('f', function() return ${read} end)`)
  for (const script of [`${change} return ${read}`, inLibrary, inLibrary])
    expect([run(script), run(`return ${read}`)]).toEqual([':1', '$-1'])
})

test.each(['short', 'long'] as const)('each %s call finds its library as it was after loading', (kind) => {
  const run = start(kind)
  const counter = functionOf(`local n, floor = 5, math.floor cjson.encode_number_precision(2)
    redis.register_function('f', function() n = n + 1 return {floor(n), cjson.encode(1 / 3)} end)`)
  const replies = [counter, 'return cjson.encode(0.125)', counter].map((script) => run(script))
  expect(replies).toEqual(['*2 :6 $4 0.33', '$5 0.125', '*2 :6 $4 0.33'])
})

test('a short script can make thousands of calls, whose words stay unchanged', () => {
  const words: Buffer[] = []
  start()("for i = 1, 3000 do redis.call('del', 'key:' .. i) end", (request) => {
    if (request.type === 'call') words.push(request.args[0] as Buffer)
    return ok
  })
  expect(words.map(String)).toEqual(Array.from({ length: 3_000 }, (_, i) => `key:${i + 1}`))
})

test.each([
  'coroutine.wrap(function() while true do end end)()',
  'xpcall(error, function() while true do end end)',
  'getmetatable(newproxy(true)).__gc = function() while true do end end collectgarbage()',
  "string.rep('', 2^31 - 1)",
  "string.find(('a'):rep(40), ('a?'):rep(40) .. 'b')",
  'local t = {} for i = 1, 50 do t = {t, t} end cjson.encode(t)',
  'local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)',
  'cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})'
])('the fuel runs out in %s', (script) => {
  expect(() => start()(script)).toThrow(Exhausted)
})

test.each(['0, 2^31 - 1', '-1, 2^31 - 2', '-2^31, -1', '-2^31, 2^31 - 1', '1, 2^31 - 1', '1, 8001'])(
  'unpack refuses the range %s at once',
  (range) => expect(start()(`return unpack({}, ${range})`)).toContain('too many results to unpack')
)

test.each(['short', 'long'] as const)(
  'in a %s script, an infinite position is the lowest integer, as on x86',
  (kind) => {
    const script = "return {('abc'):sub(1, math.huge), ('abc'):sub(math.huge), ('abc'):sub(-math.huge, 2.9)}"
    expect(start(kind)(script)).toBe('*3 $0  $3 abc $2 ab')
  }
)

test('a run finds the heap that an earlier one has overwritten with one long copy', () => {
  const interpreter = new Interpreter(modules.short)
  const run = (script: Script, ...args: Buffer[]) => shown(interpreter.run(invocationOf(script, ...args), () => ok))
  // The collector frees the library's string, and the argument takes its place.
  const script = functionOf(`local kept = ('k'):rep(20000)
    redis.register_function('f', function(_, args)
      if #args == 0 then return select(2, kept:gsub('k', '')) end
      kept = nil collectgarbage()
      local texts = {}
      for i = 1, 200 do texts[i] = args[1] .. i end
    end)`)
  run(script, Buffer.alloc(4_000, 'x'))
  expect(run(script)).toBe(':20000')
})

test.each(['short', 'long'] as const)('a %s script has room for many parameters and `...` on a new stack', (kind) => {
  const names = Array.from({ length: 190 }, (_, i) => `a${i}`).join(', ')
  // Parameters beyond the end of the stack would overwrite the heap.
  const script = `local function f(${names}, ...)
      local rest, texts = ..., {}
      for i = 1, 40 do texts[i] = ('x'):rep(100) .. i end
      return a189 or #table.concat(texts)
    end
    return coroutine.wrap(f)()`
  expect(start(kind)(script)).toBe(':4071')
})

test('the thread passes words of any size, and runs the next script after an abandoned one', async () => {
  const thread = new LuaThread()
  onTestFinished(() => thread.stop())
  for (const length of [0, 49, 2 ** 18, 2 ** 20 + 1]) {
    const word = Buffer.alloc(length, 'abc')
    const echo = invocationOf("return redis.call('echo', ARGV[1])", word)
    for (const abandons of [true, false]) {
      const steps = thread.run('ada', echo)
      let step = steps.next()
      for (; step.value instanceof Promise; step = steps.next()) await step.value
      expect((step.value as { args: Buffer[] }).args[0]?.equals(word)).toBe(true)
      step = abandons ? steps.return(valueReply(word)) : steps.next(valueReply(word))
      expect(shown(step.done ? step.value : await finish(steps))).toBe(shown(valueReply(word)))
    }
  }
})

test('the thread of an abandoned script does not keep its request, whose writes may fill the heap', async () => {
  const thread = new LuaThread()
  onTestFinished(() => thread.stop())
  const steps = thread.run('ada', invocationOf('while true do end'))
  steps.next()
  expect(await keepsCaller(() => steps.return(ok))).toBe(false)
  expect(thread.isStopped).toBe(true)
})

test('the host sees exactly the calls of a long script, although the thread guesses their replies', async () => {
  const thread = new LuaThread()
  onTestFinished(() => thread.stop())
  const script = `local sum, random = 0, math.random(1e9) redis.call('seed', random)
    for i = 1, 6000 do
      local n = redis.call('del', i)
      if n == 0 then redis.call('missed', i) end
      if i == 5000 then redis.log(0, 'late') end
      sum = sum + n
    end
    return {sum, random}`
  const missed = [3_000, 3_001, 4_990, 6_000]
  const seen: string[] = []
  const steps = thread.run('ada', invocationOf(script))
  let step = steps.next()
  while (!step.done) {
    const request = await step.value
    const words = step.value instanceof Promise ? undefined : wordsOf(request as HostRequest)
    if (words !== undefined) seen.push(words.join(' '))
    step = steps.next({ kind: 'integer', value: missed.includes(Number(words?.[1])) ? 0 : 1 })
  }
  const callsOf = (i: number) => [
    `del ${i}`,
    ...(missed.includes(i) ? [`missed ${i}`] : []),
    ...(i === 5_000 ? ['log'] : [])
  ]
  expect(seen.slice(1)).toEqual(Array.from({ length: 6_000 }, (_, i) => callsOf(i + 1)).flat())
  expect(shown(step.value)).toBe(`*2 :5996 :${seen[0]?.slice('seed '.length)}`)
})

test('the cache never drops a pinned script, and refuses to pin more than 64 MiB', () => {
  const cache = new ScriptCache(scriptLimitsOf(128 * 2 ** 20))
  const source = 'x'.repeat(4 * 2 ** 20 - 1_000)
  const scripts = Array.from({ length: 40 }, (_, i) => ({ sha: String(i).padStart(40), source, isReadOnly: false }))
  const refusals = scripts.slice(0, 17).map((script) => cache.pin(script))
  expect(refusals.map((refusal) => refusal && shown(refusal))).toEqual([
    ...Array(16),
    expect.stringContaining('64 MiB')
  ])
  for (const script of scripts.slice(16)) cache.add(script)
  expect(scripts.filter(({ sha }) => cache.get(sha) === undefined)).toEqual(scripts.slice(16, 24))
})
