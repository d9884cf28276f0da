// Tests how `varve import` decodes a text: as UTF-8, or in the encoding that the user names.
import { describe, expect, test } from 'vitest'
import { pairsOf, read } from './support.ts'

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const littleEndian = (text: string): Buffer => Buffer.from(text, 'utf16le')
const bigEndian = (text: string): Buffer => littleEndian(text).swap16()
const splitsOf = (whole: Buffer): Buffer[][] =>
  Array.from({ length: whole.length + 1 }, (_, cut) => [whole.subarray(0, cut), whole.subarray(cut)])
const refusalOf = (line: number): RegExp => new RegExp(`^file:${line}: this line is not UTF-8\\. .* with --encoding`)

const text = 'key,value\ncafé,Zoë €\nplain,“über”\n'
const pairs = [
  ['café', 'Zoë €'],
  ['plain', '“über”']
]
const windows = bytes('key,value\ncaf\xe9,Zo\xeb \x80\nplain,\x93\xfcber\x94\n')

describe('a text is read', () => {
  test.each([
    ['UTF-8', undefined, Buffer.from(text)],
    ['UTF-8 with a mark', undefined, Buffer.from(`\ufeff${text}`)],
    ['UTF-16', 'utf-16le', littleEndian(`\ufeff${text}`)],
    ['UTF-16 without a mark', 'utf-16le', littleEndian(text)],
    ['big-endian UTF-16', 'utf-16be', bigEndian(`\ufeff${text}`)],
    ['Windows-1252', 'windows-1252', windows]
  ])('as %s, split at any byte', async (_, encoding, whole) => {
    for (const chunks of splitsOf(whole)) {
      const found = await read('csv', chunks, { encoding })
      expect([found.fault, pairsOf(found), found.report]).toEqual([undefined, pairs, []])
    }
  })

  test.each([
    ['windows-1251', bytes('\xcc\xee\xf1\xea\xe2\xe0'), 'Москва'],
    ['shift_jis', bytes('\x93\xfa\x96\x7b\x8c\xea'), '日本語'],
    ['macintosh', bytes('M\x9fller'), 'Müller'],
    // Latin-1 has control characters at these 32 bytes.
    [
      'windows-1252',
      Buffer.from(Array.from({ length: 32 }, (_, i) => 0x80 + i)),
      '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ'
    ],
    [undefined, Buffer.from('\0\ufeff\ufffd'), '\0\ufeff\ufffd']
  ])('with the characters of %s', async (encoding, value, expected) => {
    expect(pairsOf(await read('csv', [bytes('key,value\nb,'), value], { encoding }))).toEqual([['b', expected]])
  })

  test('whose first key begins with a zero, as an export sorts it', async () => {
    for (const chunks of splitsOf(bytes('key,value\n\0a,1\n')))
      expect(pairsOf(await read('csv', chunks))).toEqual([['\0a', '1']])
  })
})

describe('a text is refused', () => {
  test.each([
    ['csv', 'key,value\r\na,1\r\n'],
    ['jsonl', '{"key":"a","value":1}\n'],
    ['json', '{"a":1}'],
    ['yaml', 'a: 1\n']
  ] as const)('that is %s in UTF-16, also if all its bytes are valid in UTF-8', async (format, ascii) => {
    const wholes = [ascii, `\ufeff${ascii}`].flatMap((each) => [littleEndian(each), bigEndian(each)])
    for (const chunks of wholes.flatMap(splitsOf)) {
      const { entries, fault } = await read(format, chunks)
      expect([entries, fault]).toEqual([[], expect.stringMatching(refusalOf(1))])
    }
  })

  test.each([
    ['Windows-1252', windows, 2],
    ['a wrong byte after UTF-8', Buffer.concat([Buffer.from(text), bytes('c,\xe9\nd,1\n')]), 4],
    ['half a character at its end', Buffer.from(`${text}c,€`).subarray(0, -1), 4]
  ])('with the line that has %s', async (_, whole, line) => {
    for (const chunks of splitsOf(whole)) expect((await read('csv', chunks)).fault).toMatch(refusalOf(line))
  })

  test('late, after entries that a second import with --encoding replaces', async () => {
    const rows = Array.from({ length: 10_000 }, (_, i) => `key${i},${i}\n`).join('')
    const chunks = [bytes(`key,value\n${rows}`), bytes('a,1\ncaf\xe9,2\n')]
    const first = await read('csv', chunks)
    expect([first.entries.length, first.fault]).toEqual([10_000, expect.stringMatching(refusalOf(10_003))])
    const second = await read('csv', chunks, { encoding: 'windows-1252' })
    expect(pairsOf(second)).toEqual([...pairsOf(first), ['a', '1'], ['café', '2']])
  })

  test('that differs from the named encoding, or if there is no such encoding', async () => {
    const wrong = await read('csv', littleEndian(`\ufeff${text}`), { encoding: 'windows-1252' })
    expect(wrong.fault).toMatch(/^file:1: this line is not windows-1252\. /)
    expect((await read('csv', text, { encoding: 'klingon' })).fault).toMatch(/^klingon is no encoding/)
  })
})
