// Tests how `varve import` reads JSON lines and JSON files.
import { describe, expect, test } from 'vitest'
import { nowMs, pairsOf, read } from './support.ts'

describe('JSON lines', () => {
  test('have all kinds of values and line ends, and may be split at any byte', async () => {
    const text = '\ufeff{"key":"a","value":"1"}\r\n\n{"value":{"n":[1,null]},"key":"b"}\n{"key":"c","value":"\u2028"}'
    const entries = [
      { line: 1, key: 'a', value: '1' },
      { line: 3, key: 'b', value: '{"n":[1,null]}' },
      { line: 4, key: 'c', value: '\u2028' }
    ]
    const bytes = Buffer.from(text)
    for (let cut = 0; cut <= bytes.length; cut++) {
      const found = await read('jsonl', [bytes.subarray(0, cut), bytes.subarray(cut)])
      expect(found).toEqual({ entries, fault: undefined, report: [] })
    }
    expect((await read('jsonl', [])).entries).toEqual([])
  })

  test.each([
    ['{"key":"a","value":"1"}\n{', /^file:2: not JSON: .*\.$/],
    ['[1]\n', /^file:1: not an object \{"key": …, "value": …\}\.$/],
    ['null\n', /^file:1: not an object/],
    ['{"value":"1"}\n', /^file:1: the object needs a text "key"\.$/],
    ['{"id":7,"value":"1"}\n', /^file:1: the object needs a text "key", or --key with .* another field: id\.$/],
    ['{"key":null,"value":"1"}\n', /^file:1: the object needs a text "key"\.$/],
    ['\n\n{"key":"a"}\n', /^file:3: the object needs a "value"\.$/],
    ['{"key":"a","type":"string"}\n', /^file:1: the object needs a "value"\.$/],
    ['{"key":"a","type":"sortedSet","elements":[]}\n', /^file:1: "elements" need a "type" .*: hash, list, set, zset/],
    ['{"key":"a","elements":["x"]}\n', /^file:1: "elements" need a "type"/],
    ['{"key":"a","type":"SET","members":["x"]}\n', /^file:1: a set needs an array "elements"\.$/],
    ['{"key":"a","type":"hash","elements":{"f":"v"}}\n', /^file:1: a hash needs an array "elements"\.$/],
    ['{"key":"a","valueBase64":"é"}\n', /^file:1: "valueBase64" is not base64\.$/]
  ])('refuse %j', async (text, said) => {
    expect((await read('jsonl', text)).fault).toMatch(said)
  })

  test.each([
    ['12345678901234567890', '12345678901234567890'],
    ['9007199254740993', '9007199254740993'],
    ['9007199254740992', '9007199254740992'],
    ['1e400', '1e400'],
    ['-0', '-0'],
    ['0.1234567890123456789', '0.1234567890123456789'],
    [
      '{"id": 9007199254740993, "note": "9007199254740993 \\" 1e400"}',
      '{"id":9007199254740993,"note":"9007199254740993 \\" 1e400"}'
    ],
    ['[1e3, 1.10, 0.1, 100000000000000000000]', '[1000,1.1,0.1,100000000000000000000]'],
    ['"1e400"', '1e400'],
    ['true', 'true'],
    ['null', 'null']
  ])('keep the number of %s', async (value, stored) => {
    expect(pairsOf(await read('jsonl', `{"key":"a","value":${value}}`))).toEqual([['a', stored]])
  })

  test('have numbers as keys, without rounding', async () => {
    expect(pairsOf(await read('jsonl', '{"key":9007199254740993,"value":"a"}'))).toEqual([['9007199254740993', 'a']])
  })

  test('name other fields for the key and the value, or store the whole object', async () => {
    const text = '{"id":1,"name":"Ada","born":1815}\n{"id":2,"name":"Grace","born":1906}\n'
    const named = await read('jsonl', text, { key: 'id', value: 'name', prefix: 'user:' })
    expect(pairsOf(named)).toEqual([
      ['user:1', 'Ada'],
      ['user:2', 'Grace']
    ])
    expect(named.report).toEqual(['The field "born" is not imported.'])
    const whole = await read('jsonl', text, { key: 'id' })
    expect(pairsOf(whole)[0]).toEqual(['1', '{"id":1,"name":"Ada","born":1815}'])
    expect(whole.report).toEqual(['Each value is the whole object as JSON.'])
  })
})

describe('the expiry', () => {
  const expiryOf = async (field: string, options = {}) => {
    const { entries, fault, report } = await read('jsonl', `{"key":"a","value":"b",${field}}`, options)
    return fault ?? [entries[0]?.expiresAt, ...report]
  }
  const seconds = nowMs / 1000

  test('is a time in milliseconds or seconds, or a date with its zone', async () => {
    expect(await expiryOf(`"expiresAt":${nowMs}`)).toEqual([nowMs])
    expect(await expiryOf(`"expiresAt":${seconds}`)).toEqual([
      nowMs,
      'The times in "expiresAt" are seconds since 1970.'
    ])
    expect(await expiryOf('"expires_at":"2030-01-01 02:00:00 +02:00"')).toEqual([nowMs])
    expect(await expiryOf('"expiresAt":"2030-01-01T00:00:00Z"')).toEqual([nowMs])
    expect(await expiryOf('"expiresAt":null')).toEqual([undefined])
    expect(await expiryOf('"expiresAt":-1')).toEqual([undefined])
    for (const wrong of ['"soon"', '"2030-01-01"', '0', '1.5', '[]']) {
      expect(await expiryOf(`"expiresAt":${wrong}`)).toMatch(
        /^file:1: "expiresAt" must be whole milliseconds since 1970/
      )
    }
  })

  test('is a duration whose unit is known', async () => {
    expect(await expiryOf('"ttl":60')).toBe(
      'file:1: "ttl" may be in seconds or milliseconds: choose with --ttl-unit seconds or --ttl-unit milliseconds.'
    )
    expect(await expiryOf('"ttl":60', { ttlUnit: 'seconds' })).toEqual([nowMs + 60_000])
    expect(await expiryOf('"ttl":60', { ttlUnit: 'milliseconds' })).toEqual([nowMs + 60])
    expect(await expiryOf('"ttl":-1')).toEqual([undefined])
    expect(await expiryOf('"ttl_seconds":60')).toEqual([nowMs + 60_000])
    expect(await expiryOf('"pttl":60')).toEqual([nowMs + 60])
  })
})

describe('a JSON file', () => {
  test('is an array of objects, an object of entries, or JSON lines', async () => {
    const pairs = [
      ['a', '9007199254740993'],
      ['b', '{"c":[1,"]}"]}']
    ]
    const array = '[\n  {"key": "a", "value": 9007199254740993},\n  {"key": "b", "value": {"c": [1, "]}"]}}\n]\n'
    const found = await read('json', array)
    expect(pairsOf(found)).toEqual(pairs)
    expect(found.entries.map(({ line }) => line)).toEqual([2, 3])
    expect(pairsOf(await read('jsonl', array))).toEqual(pairs)
    expect(pairsOf(await read('json', '{\n  "a": 9007199254740993,\n  "b": {"c": [1, "]}"]}\n}'))).toEqual(pairs)
    expect(pairsOf(await read('json', '{"key":"a","value":1}\n{"key":"b","value":2}\n'))).toEqual([
      ['a', '1'],
      ['b', '2']
    ])
    expect(pairsOf(await read('json', '{\n"key":"a",\n"value":1}'))).toEqual([['a', '1']])
    expect(await read('json', '')).toEqual({ entries: [], fault: undefined, report: [] })
  })

  test('is refused with the line of its error', async () => {
    expect((await read('json', '[\n{"key":"a","value":1},\n{"key":"b"}\n]')).fault).toBe(
      'file:3: the object needs a "value".'
    )
    expect((await read('json', '{\n"a": 1,\n,}')).fault).toMatch(/^file:3: not JSON: /)
    expect((await read('json', '[\n{"key":"a","value":1},\n{"key":"b","value":x}\n]')).fault).toMatch(
      /^file:3: not JSON: .*$/
    )
    expect((await read('json', '[\n{"key":"a","value":1},\n]\n')).fault).toMatch(/^file:2: not JSON: .*$/)
    expect((await read('json', '7')).fault).toMatch(/^file:1: not an object/)
  })
})
