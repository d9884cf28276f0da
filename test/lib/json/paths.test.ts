// Paths against the evaluator of json-p3, regular expressions against those of JavaScript, and the bounds of both.
import { query } from 'json-p3'
import { expect, test } from 'vitest'
import { atOnce } from '../../../lib/base/source.ts'
import { JsonError } from '../../../lib/json/limits.ts'
import { Meter } from '../../../lib/json/meter.ts'
import { parseDocument } from '../../../lib/json/parse.ts'
import { compilePath } from '../../../lib/json/paths/path.ts'
import { Regex } from '../../../lib/json/paths/regex.ts'
import { campaign } from '../../support/campaign.ts'
import { generatorOf } from './support/values.ts'

const rounds = campaign('JSON paths', { short: 1_000, long: 30_000 })

function find(path: string, text: string, meter = new Meter()): string {
  const document = atOnce(parseDocument(Buffer.from(text), meter))
  return atOnce(compilePath(path).find(document, meter))
    .map((node) => document.textOf(node))
    .join()
}

test('a path selects what json-p3 selects, in the text and in a parsed value', () => {
  const random = generatorOf('JSON paths')
  for (let round = 0; round < rounds; round++) {
    const [path, value] = [random.path(), random.container(3)]
    const [text, expected] = [JSON.stringify(value), query(path, value).values()]
    expect(`[${find(path, text)}]`, `${path} in ${text}`).toBe(JSON.stringify(expected))
    expect(compilePath(path).select(value, Buffer.from(text))).toEqual(expected)
  }
})

test.each([
  ['$.1.a:b-$', '{"1":{"a:b-$":7}}', '7'],
  ['$a.[0]["x.y=~"]', '{"$a":[{"x.y=~":7}]}', '7'],
  ['$[?@==$[0]]', '[[],{}]', '[]'],
  ['[1]', '[6,7]', '7'],
  ['$[?(@.0<0.5)].0', '[{"0":0.25},{"0":0.75}]', '0.25'],
  ['$[?@==9007199254740993]', '[9007199254740992,9007199254740993]', '9007199254740993'],
  ['$[?@.x==@.y]', '[{},{"x":{"a":1,"b":2},"y":{"b":2.0,"a":1}}]', '{"x":{"a":1,"b":2},"y":{"b":2.0,"a":1}}'],
  ['$[?(@ =~ "(?i)^é\\\\-\\\\pL$")]', '["É-ж","é-1",1]', '"É-ж"'],
  ['$[?match(@, "a.")]', '["ab","abc"]', '"ab"'],
  ['$[?"ab" =~ @]', '["(","[b-a]","^a"]', '"^a"'],
  [`$[?${'@.a||'.repeat(800)}@.b]`, '[{"b":1},{}]', '{"b":1}']
])('the dialect of RedisJSON %#', (path, text, found) => expect(find(path, text)).toBe(found))

test('inherited properties are no members', () => {
  const text = '{"a":[],"b":{"__proto__":1}}'
  const paths = ['$.constructor', '$.a.length', '$.*.__proto__']
  expect(paths.map((path) => compilePath(path).select(JSON.parse(text), Buffer.from(text)))).toEqual([[], [], [1]])
})

test.each([
  ['$.a:b[x]', 'at position 7'],
  ['a:b[x]', 'at position 5'],
  ['$[?@ =~ "(?=a)"]', 'at position 10: the regular expression is malformed or not supported at its character 2'],
  ['$[?@ =~ "((a{99}){99}){99}"]', 'more than 4096 parts'],
  [`$[?${'('.repeat(4_000)}`, 'more than 32 levels'],
  [`$[?${'! '.repeat(2_000)}@]`, 'more than 32 levels'],
  ['.a'.repeat(2_049), 'longer than 4096']
])('error %#', (path, message) => expect(() => find(path, '["a"]')).toThrow(message))

test('a damaged path works, or is refused with a position', () => {
  const { path, mutated } = generatorOf('damaged JSON paths')
  for (let round = 0; round < 3 * rounds; round++) {
    const text = mutated(path(), '$@.[]()*?!=~<&|,:"\'\\ 0-ea\ud83d')
    try {
      find(text, '{"a":[1,"a",{"b":null}],"b":2}')
    } catch (error) {
      expect(error, text).toBeInstanceOf(JsonError)
      expect(String(error), text).toMatch(/at position \d+/)
    }
  }
})

test('a regular expression matches what that of JavaScript matches', () => {
  const { oneOf, some, below } = generatorOf('regular expressions')
  const atom = (depth: number): string =>
    depth > 0 && below(3) === 0
      ? `(${pattern(depth - 1)}|${pattern(depth - 1)})`
      : oneOf(['a', 'B', '.', '[^a]', '\\d', '[a-é]'])
  const part = (depth: number): string =>
    below(6) === 0
      ? oneOf(['^', '$', '\\b', '\\B'])
      : atom(depth) + oneOf(['', '', '*', '+?', '?', '{2}', '{0,2}', '{1,}'])
  const pattern = (depth: number): string => some(3, () => part(depth)).join('')
  for (let round = 0; round < rounds; round++) {
    const [source, flag, text] = [pattern(2), oneOf([...'ims']), some(5, () => oneOf([...'aab1é\n'])).join('')]
    const regex = atOnce(Regex.compile(`(?${flag})${source}`, new Meter()))
    // With the flag s, V8 14.6 misses matches of a few patterns that repeat a dot.
    const [plain, flags] = flag === 's' ? [source.replaceAll('.', '(?:.|\\n)'), 'u'] : [source, `u${flag}`]
    const expected = [plain, `(?<![^])(?:${plain})(?![^])`].map((each) => new RegExp(each, flags).test(text))
    expect(
      [false, true].map((isWhole) => atOnce(regex.test(Buffer.from(text), isWhole))),
      `${source} ${text}`
    ).toEqual(expected)
  }
})

test('a path from the root in a filter is evaluated once', () => {
  expect(find('$[?@ == $[-1]]', `[${[...new Array(5_000).keys()]}]`, new Meter(undefined, 20))).toBe('4999')
})

test('an index finds the matches of a filter among many short values', () => {
  const numbers = [...new Array<number>(20_000).fill(0), 7]
  expect(compilePath('$[?@ < 0 || @ > 5]').select(numbers, Buffer.from(JSON.stringify(numbers)))).toEqual([7])
})

test('no path and no regular expression runs without a bound', () => {
  const nested = `${'['.repeat(100)}${']'.repeat(100)}`
  const endless = `$${'..[?@'.repeat(10)}.x${']'.repeat(10)}`
  expect(() => find(endless, nested, new Meter(undefined, 10))).toThrow('exceeds the limit')
  expect(compilePath(endless).select(JSON.parse(nested), Buffer.from(nested))).toEqual([])
  expect(() => find(`$[${'*,'.repeat(1_000)}*]`, `[${new Array(1_000).fill(0)}]`)).toThrow('more than 1000000 values')
  expect(find('$[?@ =~ "^(a+)+$"]', `["${'a'.repeat(5_000)}b"]`, new Meter(undefined, 10))).toBe('')
})
