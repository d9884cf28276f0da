// The parser of JSON documents against JSON.parse, and its limits.
import { isUtf8 } from 'node:buffer'
import { expect, test } from 'vitest'
import { atOnce } from '../../../lib/base/source.ts'
import { JsonError } from '../../../lib/json/limits.ts'
import { Meter, stepBytes } from '../../../lib/json/meter.ts'
import { parseDocument } from '../../../lib/json/parse.ts'
import { stringBytesOf } from '../../../lib/json/strings.ts'
import { campaign } from '../../support/campaign.ts'
import { generatorOf } from './support/values.ts'

const parse = (text: string | Buffer) => atOnce(parseDocument(Buffer.from(text), new Meter()))
const canonical = (text: string | Buffer): string => String(parse(text).bytes)

function unless(refusal: new (message: string) => Error, run: () => unknown): unknown {
  try {
    return run()
  } catch (error) {
    if (error instanceof refusal) return undefined
    throw error
  }
}

test('numbers keep their digits, and members their order', () => {
  const text = '{"b":1.0,"2":-0,"1":123456789012345678901234567890,"__proto__":{"x":1E+400},"":0.10}'
  expect(canonical(` ${text.replaceAll(',', ' ,\n')}\t`)).toBe(text)
})

test.each([
  '{"a":1,"b":2,"\\u0061":{"x":1,"x":2},"b":3,"b":4}',
  '["\\/\\u00E9\\u000a\\u001F\\u001f\\u0022\\u005c\\ud83d\\ude00 \\uD83D \\ude00"]',
  '"\\ud83d\\ude00"',
  `{${Array.from({ length: 300 }, (_, i) => `"n${i % 290}":${i}`)}}`
])('escapes and repeated names become what JavaScript makes of them %#', (text) => {
  expect(canonical(text)).toBe(JSON.stringify(JSON.parse(text)))
})

test('a step may end at any byte', () => {
  const tail = 'é😀\\ud83d\\ude00\\n", {"name": [-12.5, true]}]'
  for (let cut = 0; cut < Buffer.byteLength(tail) + 3; cut++) {
    const text = `["${'x'.repeat(stepBytes - cut)}${tail}`
    const [document, value] = [parse(text), JSON.parse(text)]
    expect(String(document.bytes)).toBe(JSON.stringify(value))
    expect(String(atOnce(stringBytesOf(document, 1, new Meter())))).toBe(value[0])
    expect(document.sizeOf(1)).toBe(Buffer.byteLength(value[0]))
  }
})

test('it accepts exactly the damaged texts that JSON.parse accepts', () => {
  const { value, mutated, below } = generatorOf('JSON texts')
  for (let left = campaign('JSON texts', { short: 3_000, long: 100_000 }); left > 0; left--) {
    const whole = Buffer.from(JSON.stringify(value(3), null, below(2))).toString('latin1')
    const text = Buffer.from(mutated(whole, '{}[]",:\\u01.eE+- \0\x80\x90\xa0\xc0\xe0\xed\xf4'), 'latin1')
    const expected = isUtf8(text) ? unless(SyntaxError, () => JSON.parse(String(text))) : undefined
    expect(
      unless(JsonError, () => JSON.parse(canonical(text))),
      String(text)
    ).toEqual(expected)
  }
})

test.each([
  ['', 'EOF while parsing a value at line 1 column 0'],
  ['{"a":1,\n "b" 2}', 'expected `:` at line 2 column 6'],
  ['[1,]', 'trailing comma at line 1 column 4'],
  ['{}}', 'trailing characters at line 1 column 3'],
  ['['.repeat(100_000), 'more than 128 levels at line 1 column 129'],
  ['1'.repeat(4_097), 'a number is longer than 4096'],
  [`{"${'n'.repeat(2 ** 20 + 1)}":1}`, 'a name is longer than'],
  [`[${'0,'.repeat(4_999_999)}0]`, 'more than 5000000 values']
])('error %#', (text, message) => expect(() => parse(text)).toThrow(message))
