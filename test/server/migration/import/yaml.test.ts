// Tests how `varve import` reads YAML.
import { expect, test } from 'vitest'
import { pairsOf, read } from './support.ts'

test('a mapping keeps plain values as they are written', async () => {
  const found = await read(
    'yaml',
    [
      '# prices',
      'user:1: Zoë',
      'zip: 007',
      'price: 1.10',
      'id: 12345678901234567890',
      'big: 1e400',
      'day: 2024-02-01',
      'answer: yes',
      'quoted: "a\\nb"',
      'empty:',
      'text: |',
      '  two',
      '  lines',
      '12: key of digits',
      'nested: {zip: 007, price: 1.10, id: 9007199254740993, ok: True, none: ~, list: [1, "2"]}'
    ].join('\n')
  )
  expect([found.fault, found.report]).toEqual([undefined, []])
  expect(pairsOf(found)).toEqual([
    ['user:1', 'Zoë'],
    ['zip', '007'],
    ['price', '1.10'],
    ['id', '12345678901234567890'],
    ['big', '1e400'],
    ['day', '2024-02-01'],
    ['answer', 'yes'],
    ['quoted', 'a\nb'],
    ['empty', ''],
    ['text', 'two\nlines\n'],
    ['12', 'key of digits'],
    ['nested', '{"zip":"007","price":1.10,"id":9007199254740993,"ok":true,"none":null,"list":[1,"2"]}']
  ])
  expect(found.entries[2]?.line).toBe(4)
})

test('a list has objects with key and value, also over several documents', async () => {
  const text =
    '- key: a\n  value: 1.10\n  expiresAt: 2030-01-31T12:00:00Z\n- {key: b, value: {c: 1}}\n---\nkey: d\nvalue: e\n'
  const found = await read('yaml', text)
  expect(found.fault).toBeUndefined()
  expect(pairsOf(found)).toEqual([
    ['a', '1.10'],
    ['b', '{"c":1}'],
    ['d', 'e']
  ])
  expect(found.entries[0]?.expiresAt).toBe(Date.UTC(2030, 0, 31, 12))
  expect(pairsOf(await read('yaml', '- id: 7\n  name: Ada\n', { key: 'id', value: 'name' }))).toEqual([['7', 'Ada']])
})

test('aliases are replaced by what they name', async () => {
  expect(pairsOf(await read('yaml', 'a: &x {n: 1}\nb: *x\nc: [*x, *x]\n'))).toEqual([
    ['a', '{"n":1}'],
    ['b', '{"n":1}'],
    ['c', '[{"n":1},{"n":1}]']
  ])
})

test.each([
  ['a: 1\na: 2\n', 'file:2: not YAML: Map keys must be unique.'],
  ['a: 1\nb: [\n', /^file:\d: not YAML: /],
  ['a:\n\tb: 1\n', /^file:2: not YAML: Tabs are not allowed/],
  ['a:\n  b:\u00a01\n  c: 2\n', /^file:\d: not YAML: .*; a no-break space near it is not a space\.$/],
  ['only text\n', 'file:1: not a mapping of keys to values.'],
  ['a: 1\n[b]: 2\n', 'file:2: a key must be a plain text.'],
  ['a: &x [*x]\n', 'file:1: this alias names a collection that contains it.'],
  ['a: *x\n', /^file:1: /],
  ['a: 1\nb: {<<: {c: 1}}\n', 'file:2: merged mappings (<<) are not read; write the fields out.'],
  ['- a\n', /^file:1: not an object/]
])('refuses %j', async (text, said) => {
  expect((await read('yaml', text)).fault).toEqual(typeof said === 'string' ? said : expect.stringMatching(said))
})

test('an empty file has no entries', async () => {
  for (const text of ['', '# nothing\n', '---\n']) {
    expect(await read('yaml', text)).toEqual({ entries: [], fault: undefined, report: [] })
  }
})

test('an object keeps its plain value as it is written', async () => {
  const found = await read('yaml', '- key: a\n  value:\n- key: b\n  value: True\n')
  expect(pairsOf(found)).toEqual([
    ['a', ''],
    ['b', 'True']
  ])
})
