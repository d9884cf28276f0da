// Generates Lua programs that stay mostly in the subset of compiled scripts. Each variable keeps one type, so that most
// programs reach their end, but now and then an expression has the wrong type or is outside of the subset.
import { drawsOf, randomOf } from '../../../support/random.mjs'

/** In a form, each of these capitals after a `$` stands for a part of its kind. `L` is a list of strings. */
type Kind = 'N' | 'I' | 'S' | 'B' | 'K' | 'T' | 'L' | 'V' | 'M' | 'X'

const forms = (text: string): string[] => text.trim().split(/\s*\|\s*/)

const leaves: Readonly<Record<Kind, readonly string[]>> = {
  N: forms(`n | m | n | $I | $I | 0.5 | -1.25 | 1e14 | 1700000000123 | 2^31 | 9007199254740993 | 1e-7 | -zero | 0.1`),
  I: forms('0 | 1 | 1 | 2 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 12 | 17 | -1 | -2 | -9'),
  S: forms(String.raw`s | z | s | KEYS[1] | KEYS[2] | ARGV[1] | ARGV[2] | '' | 'a' | 'b' | 'key:a' | '7' | 'a"/\n' | '\0\255'
    | '__proto__' | 'constructor' | 'length' | 'ok'`),
  B: forms('true | false'),
  K: forms(`$I | $I | $S | $N | 'k' .. $I | 'field' .. $I`),
  T: forms('t | u | t | list | {} | KEYS'),
  L: forms('list | list | ARGV | {}'),
  V: forms('$N | $S | $B | nil | $N | $S | cjson.null'),
  M: forms('$V | $V, $V'),
  X: forms('n = $N | s = $S | t[$K] = $V | u[$K] = $V | t[$K] = nil | t[#t + 1] = $V | t[#t] = nil | see($V)')
}

const branches: Readonly<Record<Kind, readonly string[]>> = {
  N: forms(`($N + $N) | ($N - $N) | ($N * $N) | ($N / 3) | ($N % 7) | ($N % -2.5) | (- $N) | ($I ^ 3) | #$T | #($S)
    | (ARGV[1] + $N) | (tonumber($S) or $N) | (tonumber($V) or 0) | math.floor($N) | math.ceil($N) | math.abs($N)
    | math.max($N, $N, $N) | math.min($N, $N) | math.fmod($N, 3) | math.sqrt(math.abs($N)) | math.pow(2, 40)
    | bit.band($N, $N) | bit.lshift($N, $I) | select('#', $M) | string.len($S) | table.getn($T) | ($B and $N or $N)
    | redis.call('integer', $S) | bump() | sum($I) | (($S):find($S, $I, true) or 0) | (tonumber($I .. 'e' .. $I) or 0)`),
  I: leaves.I,
  S: forms(`($S .. $S) | ($S .. $N .. $S) | tostring($N) | tostring($B) | type($V) | ($S):sub($I) | ($S):sub($I, $I)
    | string.rep($S, $I) | (('long'):rep(19) .. $S .. $N) | ('aB' .. $N):upper() | string.lower('Ab') | string.char(65, 200) | table.concat($L, $S)
    | string.format('%d %s %5x', $N, $N, $I) | string.format('%.2f %f %.17g', $N, $N, $N) | cmsgpack.pack($V, $T)
    | cjson.encode({a = $V, [$S] = $S, $V}) | redis.call('echo', $S) | redis.call('echo', $N) | redis.call('ok').ok
    | struct.pack('>I2d', $I, $N) | redis.pcall('fail').err | assert($S)`),
  B: forms(`($V == $V) | ($S ~= $S) | ($S == $S) | ($N < $N) | ($N >= $N) | ($S < $S) | ($S <= $S) | (not $V)
    | ($B and $B) | ($B or $B) | rawequal($V, $V) | ($T == $T) | redis.call('missing')`),
  K: leaves.K,
  T: forms(`{$M} | {$V, $V, $V, $M} | {[$K] = $V, [$K] = $V, x = $V} | {$V, nil, $V, [$K] = $V} | {a = $T, $T} | $L
    | cmsgpack.unpack(cmsgpack.pack($T)) | cjson.decode(cjson.encode({a = $N, b = $L, [$S] = $B}))
    | redis.call('mixed', $S) | redis.call('map', $S, $N)`),
  L: forms(`{$S, $S} | {$S, unpack($L)} | redis.call('list', $S, $N, unpack($L))`),
  V: forms(`$N | $S | $B | $T | ($T)[$K] | ($T)[$V] | ($V or $V) | ($V and $V) | rawget($T, $K) | (pass($M))`),
  M: forms(`$V, $M | pass($M) | tail($M) | unpack($T) | unpack($T, $I, $I) | select(2, $M) | select(-1, $V, $M)
    | next($T) | ($S):byte($I, $I) | ($S):find('a', $I) | pcall(pass, $M) | table.remove($T) | table.remove($T, $I)
    | cmsgpack.unpack_one(cmsgpack.pack($V, $V)) | redis.call('double', $N)`),
  X: forms(`$X $X | if $B then $X else $X end | if $V then $X elseif $B then $X end | see($M) | n, m = $N, n | z = $S
    | for i = $I, $I do t[i] = $V $X end | for i = $I, $I, -2 do u[i] = i end | for i = 1, ARGV[1] do u[$S .. i] = i end
    | for i = $I, $I do t[i] = nil end | for k, v in pairs($T) do see(k, v) end | for i, v in ipairs($T) do n = i z = type(v) end
    | for k in pairs(u) do if $B then u[k] = nil end end | for k, v in next, t do see(k) if $B then break end end
    | do local i = 0 while i < $I do i = i + 1 $X end end | repeat $X until true | do local a, b, c = $M see(c, b, a) end
    | table.insert(t, $V) | table.insert(u, $I, $V) | table.insert(list, $S) | t = {$M} | u = {[$K] = $T}
    | see(#t, #u, t, u) | redis.log(1, $S, $N) | if $B and $B and $B then return $V end`)
}

const strays =
  forms(`$V | $V | nil | (zero / zero) | undefined | error($S) | redis.call('fail') | redis.call('echo', $V)
  | ($S):match('%a') | setmetatable({}, {}) | string | (2 ^ 0.5) | ' 0x10 ' | ('').length | redis.constructor | pass`)

const head = `local zero = tonumber('0') local n, m, s, z, t, u, list = 1, 2, 'x', 'y', {}, {}, {'p'}
local function see(...) redis.call('see', select('#', ...), cmsgpack.pack({...})) end
local function pass(...) return ... end
local function tail(first, ...) return pass(...) end
local function sum(i) if i <= 0 then return 0 end return i + sum(i - 1) end
local function counter(count) return function() count, m = count + 1, count return count end end
local bump = counter(0)`

const results = forms('$M | $T | {t, u, n, m, s, z} | {map = t} | {double = $N} | redis.error_reply($S) | {set = u}')

/** The same seed gives the same programs. They use the commands of the host in compiled.test.ts. */
export function* generatedPrograms(seed: number, count: number): Generator<string> {
  const { below, oneOf } = drawsOf(randomOf(seed))
  const expand = (form: string, depth: number): string =>
    form.replace(/\$([A-Z])/g, (_, kind: Kind) => {
      if (kind !== 'X' && below(1_000) === 0) return `(${expand(oneOf(strays), 0)})`
      return expand(oneOf((depth > 0 && below(4) > 0 ? branches : leaves)[kind]), depth - 1)
    })
  for (let i = 0; i < count; i++) {
    const statements = Array.from({ length: 1 + below(12) }, () => expand('$X', below(5)))
    const version = below(8) === 0 ? 'redis.setresp(3)' : ''
    yield [head, version, ...statements, 'see(#t, #u, t, u)', `return ${expand(oneOf(results), 2)}`].join('\n')
  }
}

/** Programs that add and remove many keys of one table, and show its length and its order on the way. */
export function* tablePrograms(seed: number, count: number): Generator<string> {
  const { below, oneOf } = drawsOf(randomOf(seed))
  for (let i = 0; i < count; i++) {
    const range = oneOf([4, 12, 40, 150])
    const keys = [() => 1 + below(range), () => `'k${below(range)}'`, () => (below(range) - 3) / 2, () => '#t + 1']
    const mix = [oneOf(keys), oneOf(keys), oneOf(keys)]
    const some = (max: number, make: () => string) => Array.from({ length: below(max) }, make)
    const items = some(oneOf([1, 6, 70]), () => oneOf(['1', '1', 'nil']))
    const fields = some(oneOf([1, 20]), () => `k${below(range)} = 1`)
    const change = () => `t[${oneOf(mix)()}] = ${oneOf(['1', '1', 'nil'])} ${below(range) < 2 ? 'show()' : ''}`
    yield `local t = {${[...items, ...fields]}}
      local function show() local keys = {} for k in pairs(t) do keys[#keys + 1] = k end redis.call('see', #t, unpack(keys)) end
      ${some(4 * range, change).join(' ')} show()`
  }
}
