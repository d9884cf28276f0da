// Tests how `varve import` recognises the encoding of a text, and that it refuses what it would have to guess.
import { describe, expect, test } from 'vitest'
import { pairsOf, read } from './support.ts'

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const bigEndian = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16()

const text = 'key,value\ncafé,Zoë €\nplain,“über”\n'
const pairs = [
  ['café', 'Zoë €'],
  ['plain', '“über”']
]
const windows = bytes('key,value\ncaf\xe9,Zo\xeb \x80\nplain,\x93\xfcber\x94\n')

describe('a text is recognised', () => {
  test.each([
    ['UTF-8', Buffer.from(text), []],
    ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`), []],
    ['UTF-16', Buffer.from(`\ufeff${text}`, 'utf16le'), ['The text is UTF-16.']],
    ['UTF-16 without a mark', Buffer.from(text, 'utf16le'), ['The text is UTF-16.']],
    ['big-endian UTF-16', bigEndian(`\ufeff${text}`), ['The text is UTF-16.']],
    ['big-endian UTF-16 without a mark', bigEndian(text), ['The text is UTF-16.']],
    [
      'Windows-1252',
      windows,
      [expect.stringMatching(/^The text is Windows-1252, because line 2 is not UTF-8: "\w*é"\.$/)]
    ]
  ])('as %s, split at any byte', async (_, whole, report) => {
    for (let cut = 0; cut <= whole.length; cut++) {
      const found = await read('csv', [whole.subarray(0, cut), whole.subarray(cut)])
      expect([found.fault, pairsOf(found), found.report]).toEqual([undefined, pairs, report])
    }
  })
})

describe('a text is refused', () => {
  const faultOf = async (...chunks: Buffer[]) => (await read('csv', [bytes('key,value\na,1\n'), ...chunks])).fault

  test.each([
    ['Cyrillic in Windows-1251', bytes('b,\xcc\xee\xf1\xea\xe2\xe0\n')],
    ['Japanese in Shift JIS', bytes('b,\x93\xfa\x96\x7b\x8c\xea\n')],
    ['an old Mac', bytes('b,M\x9fller\n')],
    ['DOS', bytes('b,M\x81ller\n')]
  ])('that is %s', async (_, chunk) => {
    expect(await faultOf(chunk)).toMatch(/^file:3: this line is not UTF-8, and .* Name the encoding with --encoding/)
  })

  test('that mixes UTF-8 and Windows-1252, in either order', async () => {
    const said = /^file:\d: this line is not UTF-8, though other lines are, /
    expect(await faultOf(Buffer.from('b,é\n'), bytes('c,\xe9\n'))).toMatch(said)
    expect(await faultOf(bytes('b,\xe9\n'), Buffer.from('c,é\n'))).toMatch(said)
    expect(await faultOf(Buffer.from('b,é\n'), bytes('c,\xe9\n'))).toMatch(/^file:4/)
  })

  test('that differs from the chosen encoding', async () => {
    const chosen = await read('csv', windows, { encoding: 'utf-8' })
    expect(chosen.fault).toBe('file:2: the text is not utf-8: name its encoding with --encoding.')
    expect((await read('csv', text, { encoding: 'klingon' })).fault).toMatch(/^klingon is no encoding/)
  })
})

test('the user can choose the encoding', async () => {
  const found = await read('csv', bytes('key,value\nb,\xcc\xee\xf1\xea\xe2\xe0\n'), { encoding: 'windows-1251' })
  expect(pairsOf(found)).toEqual([['b', 'Москва']])
})
