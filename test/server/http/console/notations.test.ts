// Tests the notations in which the console's page shows and edits bytes. These modules need no browser.
import { expect, test } from 'vitest'
import { globMatches } from '../../../../server/base/protocol/glob.ts'

const load = (name: string) => import(new URL(`../../../../server/http/console/page/${name}`, import.meta.url).href)
const { bytesOf, bytesOfHex, escapedOf, hexOf, patternOf, plainTextOf, unescapedOf } = await load('bytes.js')
const { indented, tokensOf } = await load('json.js')

const pieces = [
  '',
  'a',
  '\\',
  'x41',
  'n',
  '\n',
  '\r',
  '\0',
  '\xff',
  '\xc3',
  ...['ä', '\ufeff', '\u202e', '😀'].map(bytesOf)
]
const samples: string[] = pieces.flatMap((a) => pieces.flatMap((b) => pieces.map((c) => `${a}${b}${c}`)))

test('each notation gives back the bytes that it was made of', () => {
  const isKept = (bytes: string): boolean => {
    const text = plainTextOf(bytes, true)
    const isTextKept = text === undefined || (bytesOf(text) === bytes && !text.includes('\r'))
    return isTextKept && unescapedOf(escapedOf(bytes)) === bytes && bytesOfHex(hexOf(bytes)) === bytes
  }
  expect(samples.filter((bytes) => !isKept(bytes))).toEqual([])
  expect(samples.filter((bytes) => /[\p{Cc}\p{Cf}]/u.test(escapedOf(bytes)))).toEqual([])
  expect(() => bytesOfHex('4')).toThrow('two digits')
})

test.each([
  ['user', 'user:1', true],
  ['user:?', 'user:12', false],
  ['*:42', 'a:42x', false],
  ['a\\*', 'a*b', true],
  ['a\\*', 'ab', false],
  ['a\\', 'a\\b', true],
  ['\\x2a', 'b', false],
  ['\\xff\\n', '\xff\n!', true],
  ['ä', bytesOf('äb'), true]
])('the search %j for the key %j is %s', (search, key, isFound) => {
  expect(globMatches(Buffer.from(patternOf(search, '*'), 'latin1'), Buffer.from(key, 'latin1'))).toBe(isFound)
})

test('JSON gets only line breaks and indents', () => {
  const text = '{"2":1e400,"1":[12345678901234567890.10,{},[]],"1":"\\u00e4 \\" , {"}'
  expect(indented(tokensOf(text)).join('')).toBe(
    '{\n  "2": 1e400,\n  "1": [\n    12345678901234567890.10,\n    {},\n    []\n  ],\n  "1": "\\u00e4 \\" , {"\n}'
  )
  expect(['{"a":}', '12', '[1] x'].map(tokensOf)).toEqual([undefined, undefined, undefined])
})
