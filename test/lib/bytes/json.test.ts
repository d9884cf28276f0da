// The parser for compact JSON returns what JSON.parse returns, or gives up.
import { isDeepStrictEqual } from 'node:util'
import { expect, test, vi } from 'vitest'
import { parseCompact, parseJson } from '../../../lib/bytes/json.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'

/** Returns whether the parser has accepted the text. */
function accepts(text: string): boolean {
  const value = parseCompact(text)
  if (value === undefined) return false
  const expected: unknown = JSON.parse(text)
  // The second comparison sees the order of the names.
  if (!isDeepStrictEqual(value, expected) || JSON.stringify(value) !== JSON.stringify(expected))
    throw new Error(`${text} was parsed as ${JSON.stringify(value)}`)
  return true
}

// Some differ only in their length, or only in one group of four bytes.
const names = [
  'a',
  'b',
  'ab',
  'id',
  'name',
  'names',
  'aaaaaaa',
  'aaaaaaaa',
  'abcdXefghijk',
  'abcdefghXijk',
  'abcdefghYijk'
]

function randomValue(random: () => number, depth: number): unknown {
  const { below, oneOf } = drawsOf(random)
  const some = (most: number): unknown[] => Array.from({ length: below(most) }, () => randomValue(random, depth + 1))
  const kinds = [
    () => Object.fromEntries(some(5).map((value) => [oneOf(names), value])),
    () => some(4),
    () => oneOf([true, false, null]),
    () =>
      Number(
        `${oneOf(['', '-'])}1${random()
          .toFixed(18)
          .slice(2, 2 + below(18))}e${below(30) - 24}`
      ),
    () => below(2000) / 100,
    () => Array.from({ length: below(20) }, () => oneOf([...'abc :,{}[]0123456789"\\\n\x7f'])).join('')
  ]
  return (kinds[depth === 0 ? 0 : depth < 4 ? below(6) : 2 + below(4)] as () => unknown)()
}

test('random values are accepted, and damaged ones only if JSON.parse agrees', () => {
  const random = randomOf(seedOf('json'))
  const { below, oneOf } = drawsOf(random)
  const insertions = ['', '', ...'"\\,:{}[]0-+.eE tn\0\né€']
  for (let left = campaign('json', { short: 1500, long: 200_000 }); left > 0; left--) {
    const text = JSON.stringify(randomValue(random, 0))
    if (!accepts(text)) throw new Error(`${text} was not accepted`)
    // The rest of the whole text is still in the parser's memory.
    accepts(text.slice(0, below(text.length)))
    for (let i = 0; i < 8; i++) {
      const at = below(text.length + 1)
      accepts(text.slice(0, at) + oneOf(insertions) + text.slice(at + below(2)))
    }
  }
})

test('numbers are exact, and only those of the grammar are accepted', () => {
  const good = '0 -0 -0.0 0.1 0.30000000000000004 2147483648 999999999999999 9007199254740993 1e400 5e-324 1.0e+2'
  expect(good.split(' ').filter((number) => !accepts(`{"a":${number}}`))).toEqual([])
  const bad = '01 -01 - +1 .5 1. 1.e2 1e 1.2.3 0x1 1,2 --1 1234567890123456. 1234567890123456.1.2'
  expect(bad.split(' ').filter((number) => accepts(`{"a":${number}}`))).toEqual([])
})

test('repeated names, wide objects and very many names give the same objects', () => {
  const wide = (prefix: string, length: number): string =>
    JSON.stringify(Object.fromEntries(Array.from({ length }, (_, i) => [`${prefix}${i}`, i])))
  const texts = ['{"a":1,"b":2,"a":3}', wide('a', 40), wide('b', 1100), wide('a', 40), `{"a":"${'x'.repeat(16_376)}"}`]
  expect(texts.map(accepts)).toEqual(texts.map(() => true))
})

test('it leaves inherited names, other characters and deep values to JSON.parse', () => {
  const members = ['"__proto__":{"a":1}', '"toString":1', '"1":1', '"":1', '"\\u0061":1', `"${'n'.repeat(62)}":1`]
  members.push('"a":"é"', '"a": 1', `"a":${'['.repeat(8000)}${']'.repeat(8000)}`)
  expect(members.filter((member) => accepts(`{${member}}`))).toEqual([])
  expect(accepts(`{"a":"${'é'.repeat(16_376)}"}`)).toBe(false)
})

test('JSON.parse reports all errors, and gets the data for which it is faster', () => {
  const parse = vi.spyOn(JSON, 'parse')
  const parsedByV8 = (text: string, times: number): number => {
    parse.mockClear()
    for (let i = 0; i < times; i++) parseJson(text)
    return parse.mock.calls.length
  }
  try {
    const record = '{"a":1,"b":"two","id":[3],"name":{"a":null}}'
    parsedByV8(record, 8300)
    expect(parsedByV8(record, 100)).toBe(0)
    for (const text of ['{"a":1},{"a":2}', '{"a":[1}', '{"a":1', '1,2', '[1', ''])
      expect(() => parseJson(text)).toThrow(SyntaxError)
    expect(parsedByV8(`{"a":"${'x'.repeat(8000)}"}`, 100)).toBeGreaterThan(80)
  } finally {
    parse.mockRestore()
  }
})
