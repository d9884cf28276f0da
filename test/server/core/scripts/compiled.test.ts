// Compiled scripts do what the same scripts do in WebAssembly, or are given up.
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  arrayReply,
  doubleReply,
  errorReply,
  integerReply,
  missing,
  ok,
  type Reply,
  valueReply
} from '../../../../server/base/protocol/reply.ts'
import { encodeResp } from '../../../../server/base/protocol/resp-encoder.ts'
import { type Script, ScriptCache } from '../../../../server/core/lua/cache.ts'
import { HotScripts } from '../../../../server/core/lua/compiled/hot-scripts.ts'
import { Exhausted, GivenUp, type Host, type Invocation } from '../../../../server/core/lua/host.ts'
import { Interpreter } from '../../../../server/core/lua/interpreter.ts'
import { loadModule } from '../../../../server/core/lua/sandbox.ts'
import { LuaThread } from '../../../../server/core/lua/thread.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { requestOf } from '../../support/raw-client.ts'
import { generatedScripts } from './generated.ts'
import { generatedPrograms, tablePrograms } from './programs.ts'
import { longPrefix, start, wordsOf } from './support.ts'

const interpreter = new Interpreter(await loadModule('short'))
const hot = new HotScripts(1)
const [keys, args] = [
  [Buffer.from('key:a'), Buffer.from('other')],
  [Buffer.from('7'), Buffer.of(0, 255)]
]

function invocationOf(source: string, version: 2 | 3 = 2): Invocation {
  const script = new ScriptCache().parse(Buffer.from(source, 'latin1')) as Script
  const compiled = interpreter.compile(source)
  if ('fault' in compiled) throw new Error(`${compiled.fault} in ${source}`)
  return { script: Object.assign(script, compiled), keys, args, version }
}

function answer([name, ...words]: Buffer[]): Reply {
  const [first = missing, second = missing] = words.map(valueReply)
  const replies: Record<string, Reply> = {
    echo: first,
    integer: integerReply(words[0]?.length ?? 0),
    double: doubleReply(Number(words[0]) || 0),
    list: arrayReply(words.map(valueReply)),
    mixed: arrayReply([first, missing, integerReply(-(2n ** 60n)), arrayReply([ok]), valueReply(Uint8Array.of(1))]),
    map: { kind: 'map', pairs: [[first, second]] },
    fail: errorReply('no such thing'),
    missing
  }
  return replies[String(name)] ?? ok
}

/** The requests of a run, and its reply unless it is given up or its fuel ends. */
function observed(runner: Pick<HotScripts, 'run'>, invocation: Invocation): { requests: string[]; reply?: string } {
  const requests: string[] = []
  const host: Host = (request) => {
    if (request.type === 'log') requests.push(`log ${request.level} ${request.message}`)
    else
      requests.push(
        [request.type, request.version, ...wordsOf(request).map((word) => word.toString('latin1'))].join('|')
      )
    return request.type === 'log' ? ok : answer(wordsOf(request))
  }
  try {
    const reply = runner.run(invocation, host)
    return reply === undefined
      ? { requests }
      : { requests, reply: encodeResp([reply], invocation.version).toString('latin1') }
  } catch (error) {
    if (error instanceof GivenUp || error instanceof Exhausted) return { requests }
    throw error
  }
}

const between = invocationOf(
  "cjson.encode_number_precision(1) redis.setresp(3) return KEYS[1] .. redis.call('echo', 1)"
)
/** Makes a long run, and another script's short run at each of its requests. */
const inSteps: Pick<HotScripts, 'run'> = {
  run: (invocation, host) => {
    const steps = hot.runLong(invocation)
    let step = steps.next()
    for (; step.done !== true; step = steps.next(host(step.value)))
      hot.run({ ...between, args: [] }, () => integerReply(1))
    return step.value
  }
}

/** Compares all ways to run a script. Returns whether the compiled run has reached its end. */
function compare(source: string, version: 2 | 3 = 2): boolean {
  const invocation = invocationOf(source, version)
  const compiled = observed(hot, invocation)
  const isComplete = compiled.reply !== undefined
  if (!isComplete && compiled.requests.length === 0) return false
  if (isComplete) expect(observed(inSteps, invocation), source).toEqual(compiled)
  const reference = observed(interpreter, invocation)
  // A run that ends early must agree as far as it gets.
  const end = Math.min(
    ...[compiled, reference].map((run) => (run.reply === undefined ? run.requests.length : Infinity))
  )
  expect(compiled.requests.slice(0, end), source).toEqual(reference.requests.slice(0, end))
  if (isComplete && reference.reply !== undefined) expect(compiled.reply, source).toBe(reference.reply)
  return isComplete
}

const completeShare = (sources: Iterable<string>): number => {
  const outcomes = Array.from(sources, (source, i) => compare(source, i % 2 === 0 ? 2 : 3))
  return outcomes.filter(Boolean).length / outcomes.length
}

test('generated programs make the same requests and get the same replies', () => {
  const count = campaign('compiled programs', { short: 200, long: 50_000 })
  expect(completeShare(generatedPrograms(seedOf('compiled programs'), count))).toBeGreaterThan(0.9)
})

test('tables have the same order and length', () => {
  const count = campaign('compiled tables', { short: 40, long: 10_000 })
  expect(completeShare(tablePrograms(seedOf('compiled tables'), count))).toBeGreaterThan(0.95)
})

test('the libraries treat numbers and tables in the same way', () => {
  const count = campaign('compiled libraries', { short: 30, long: 5_000 })
  expect(completeShare(generatedScripts(seedOf('compiled libraries'), count))).toBeGreaterThan(0)
})

test('the examples that are compared with Redis have the same replies', () => {
  const lines = readFileSync(new URL('examples.txt', import.meta.url), 'latin1').split('\n')
  const sources = lines.filter((line) => /^[^-]/.test(line) && 'bytecode' in interpreter.compile(line))
  expect(completeShare(sources)).toBeGreaterThan(0.4)
})

test.each([
  "if redis.call('echo', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end",
  "local n = redis.call('integer', KEYS[1]) if n > tonumber(ARGV[1]) then return {err = 'slow down'} end return n",
  'local t = {} t.__proto__, t.constructor = {x = 1}, 2 return {t.x or 0, t.toString or 0, KEYS.length or 0, cjson.encode(t)}',
  "if #KEYS > 5 then setmetatable({}, {}) x = 1 end return 'the rest is in the subset'"
])('%s is in the subset', (source) => {
  expect(compare(source)).toBe(true)
})

test.each([
  'return redis.constructor',
  "return ('').length",
  'return pairs.name',
  'redis.call = nil',
  'for _ in pairs(redis) do end',
  'return {[{}] = 1}',
  'local fs = {} for i = 1, 2 do fs[i] = function() return i end end return fs[1]()',
  'return (function(...) return arg.n end)(1)',
  'return pcall(error)',
  'return unpack({}, 1, 8001)'
])('%s is given up', (source) => {
  expect(compare(source)).toBe(false)
})

test.each([
  'while true do end',
  'local function f() return f() end f()',
  "local s = 'x' while true do s = s .. s end",
  'local t = {} while true do t = {t} end',
  "return ('x'):rep(2^29)",
  'table.insert({}, -2^29, 1)',
  'local t = {} for i = 1, 50 do t = {t, t} end return t',
  'local t = {} for i = 1, 50 do t = {t, t} end cjson.encode(t)',
  "local s, t = ('x'):rep(2^20), {} for i = 1, 100 do t[i] = s end return t",
  "local s = ('x'):rep(2^16) return s:find(s:sub(2^15) .. 'y', 1, true)"
])('the fuel or the depth ends %s', (source) => {
  expect(hot.run(invocationOf(source), () => ok)).toBeUndefined()
})

test('the fuel pays for comparing the long name of a field', () => {
  const source = `local t = {[('x'):rep(10000)] = 1} for _ = 1, 10000 do local _ = t.${'x'.repeat(10_000)} end return 1`
  expect(hot.run(invocationOf(source), () => ok)).toBeUndefined()
})

test('a run finds nothing of the one before', () => {
  const source =
    'local seen = {KEYS[3] or 0, cjson.encode(1 / 3)} KEYS[3] = 1 cjson.encode_number_precision(2) return seen'
  const invocation = invocationOf(source)
  expect([observed(hot, invocation), observed(hot, invocation)]).toEqual(
    Array(2).fill(observed(interpreter, invocation))
  )
})

test('the host gets the buffers of arguments and replies, and one buffer for each constant and short string', () => {
  const seen: Buffer[][] = []
  const value = Buffer.from('value')
  const source = "local key = KEYS[1] .. 1 redis.call('get', KEYS[1], key, redis.call('get', KEYS[1], key))"
  hot.run(invocationOf(source), (request) => {
    if (request.type === 'call') seen.push(wordsOf(request))
    return valueReply(value)
  })
  const expected = [seen[0]?.[0], keys[0], seen[0]?.[2], value]
  expect(seen[1]?.map((word, i) => word === expected[i])).toEqual([true, true, true, true])
})

test.each([
  [0, [false, false, false, false]],
  [1, [true, true, true, true]],
  [3, [false, false, true, true]]
])('with the setting %i, the first runs are compiled or not: %j', (firstRun, expected) => {
  const [scripts, invocation] = [new HotScripts(firstRun), invocationOf('return 1')]
  expect(expected.map(() => scripts.run(invocation, () => ok) !== undefined)).toEqual(expected)
})

test('a script pauses after a run is given up, and stays in WebAssembly if that happens often', () => {
  const invocation = invocationOf("redis.call('ping') error('no')")
  const runs = Array.from({ length: 500 }, (_, run) => run)
  expect(runs.filter(() => observed(hot, invocation).requests.length > 0)).toEqual([0, 17, 34, 51])
})

test.each([
  ['alone', 1, [], []],
  ['in a pipeline', 40, [], []],
  ['in a transaction', 40, [requestOf('MULTI')], [requestOf('EXEC')]],
  ['in a long transaction', 40, [requestOf('MULTI'), requestOf('EVAL', longPrefix, '0')], [requestOf('EXEC')]]
])('the calls of a run that is given up %s have their effect once, and count once', async (_, count, before, after) => {
  const { ask } = await start({ limits: { scriptHotRuns: 1 } })
  const script = requestOf('EVAL', "redis.call('rpush', 'list', 'a') setmetatable({}, {}) redis.call('incr', 'n')", '0')
  await ask.peer.ask([...before, ...Array(count).fill(script), ...after])
  expect([await ask('LLEN list'), await ask('INCRBY n 0')]).toEqual([`:${count}`, `:${count}`])
  expect(await ask('INFO commandstats')).toContain(`cmdstat_rpush:calls=${count},`)
})

test('a compiled script fails with the error of WebAssembly, also if it only reads', async () => {
  const servers = await Promise.all([0, 1].map((scriptHotRuns) => start({ limits: { scriptHotRuns } })))
  for (const command of ['EVAL', 'EVAL_RO']) {
    const script = `return redis.call('get', '${command}').field`
    const [plain, compiled] = await Promise.all(servers.map(({ ask }) => ask(command, script, 0)))
    expect([plain, compiled]).toEqual([expect.stringContaining('user_script:1: attempt to index a boolean'), plain])
  }
})

test('a long compiled script stays on the main thread, and one that is given up writes once', async () => {
  const { ask } = await start({ limits: { scriptHotRuns: 1 } })
  const onThread = vi.spyOn(LuaThread.prototype, 'run')
  onTestFinished(() => onThread.mockRestore())
  const script = `local function add(i) return select(2, pcall(redis.call, 'RPUSH', KEYS[1], i)) end
    local length for i = 1, 3000 do length = add(i) end
    if ARGV[1] then setmetatable({}, {}) end
    return length`
  expect(await ask('EVAL', script, 1, 'compiled')).toBe(':3000')
  expect(onThread).not.toHaveBeenCalled()
  expect(await ask('EVAL', script, 1, 'repeated', 'x')).toBe(':3000')
  expect(onThread).toHaveBeenCalledTimes(1)
  expect(await ask('INFO commandstats')).toContain('cmdstat_rpush:calls=6000,')
})

test('os.clock counts seconds, and is the only function of its library', () => {
  const { user, system } = process.cpuUsage()
  const seconds = (user + system) / 1e6
  const invocation = invocationOf(`return os.clock() >= ${seconds} and os.clock() < ${100 * seconds}`)
  for (const runner of [interpreter, hot]) expect(observed(runner, invocation).reply).toBe(':1\r\n')
  expect(observed(interpreter, invocationOf('return next(os, next(os)) == nil')).reply).toBe(':1\r\n')
})
