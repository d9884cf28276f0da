// Scripts that pass generated numbers, strings and tables through the libraries of Lua.
import { createHash } from 'node:crypto'

/** The same seed gives the same scripts. */
export function* generatedScripts(seed: number, count: number): Generator<string> {
  let drawn = 0
  const bytes = () => createHash('sha256').update(`${seed} ${drawn++}`).digest()
  const below = (limit: number) => bytes().readUInt32LE() % limit
  const pick = <T>(...choices: readonly T[]): T => choices[below(choices.length)] as T
  const some = (max: number, make: () => string) => Array.from({ length: below(max + 1) }, make)
  const finite = (): string =>
    pick(
      () => `${below(20)}`,
      () => `${pick('', '-')}(2^${pick(5, 7, 8, 15, 16, 24, 31, 32, 53, 63, 64, 70)} + ${below(3) - 1})`,
      () => `${below(2 ** 30) - 2 ** 29} / ${pick(2, 8, 10, 1_000, 1_024, 3)}`,
      () => `${10 ** pick(12, 13, 14) + below(100)}${pick('.5', '.25', '5')}`,
      () => `${pick('1', '9.9999999999999995', '1.5')}e${below(40) - 20}`,
      () => String(bytes().readDoubleLE()).replace('NaN', '1')
    )()
  const number = () => (below(8) > 0 ? finite() : pick('1/zero', '-1/zero', 'zero/zero', '-zero', '5e-324'))
  const string = () =>
    `'${some(3, () => `\\${pick(0, 34, 47, 92, 127, 255, below(256))}`).join('')}' .. ('ab'):rep(${pick(0, 1, 15, 16, 40, 200)}) .. ${below(99)}`
  const key = () => pick(string, string, finite, () => `${1 + below(12)}`)()
  const table = (depth: number) =>
    `{${[...some(pick(0, 4), () => value(depth + 1)), ...some(pick(0, 5), () => `[${key()}] = ${value(depth + 1)}`)]}}`
  const value = (depth: number): string =>
    pick(finite, string, () => pick('true', 'false', number()), ...(depth < 2 ? [() => table(depth)] : []))()
  const numeral = () => some(5, () => pick(...'- + 0 1 25 . e E 0x f p inf nan 9007199254740993'.split(' '))).join('')
  for (let i = 0; i < count; i++) {
    const layout = pick('<', '>', '!4') + pick(...'b B h H i I l L T f d i3 I5 i7 i9 I16'.split(' '))
    yield `local zero, t, n = tonumber('0'), ${table(0)}
      n = ${number()}
      -- varve prints these integers and NaN as later versions do (later-fixes.test.ts).
      local isLarge = math.abs(n) >= 1e17 and math.abs(n) <= 2^62
      local function try(f, ...) return {pcall(f, ...)} end
      local function bits(...) return cmsgpack.pack(...) end
      cjson.encode_number_precision(${pick(14, 14, 1 + below(14))}) cjson.encode_invalid_numbers(${pick('true', 'false', "'null'")})
      return {
        try(cjson.encode, t), try(cjson.encode, n), try(function() return bits(cjson.decode(cjson.encode(t))) end),
        try(function() return bits(cjson.decode('[${numeral()}]')) end),
        bits(t, n), bits(cmsgpack.unpack(bits(t, n))), tostring(n), n ~= n or {double = n}, isLarge or redis.call('echo', n),
        struct.pack('${layout}', n), bits(struct.unpack('${layout}', '${[...bytes()].map((byte) => `\\${byte}`).join('')}'))
      }`
  }
}
