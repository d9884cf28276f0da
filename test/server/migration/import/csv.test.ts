// Tests how `varve import` reads CSV: cells and rows, and what it recognises of the files of spreadsheets.
import { describe, expect, test } from 'vitest'
import { CsvParser } from '../../../../server/migration/import/csv.ts'
import { badLine } from '../../../../server/tooling/terminal/exit.ts'
import { nowMs, pairsOf, read } from './support.ts'

const csv = async (text: string | readonly string[], options = {}) => {
  const found = await read('csv', text, options)
  return found.fault ?? pairsOf(found)
}

describe('rows and cells', () => {
  test('have quotes, and columns in any order', async () => {
    const text = '\ufeffid,Value, key\r\n1,"a ""b"", c",k1\r\n\r\n2,,k2\r\n'
    const bytes = Buffer.from(text)
    for (let cut = 0; cut <= bytes.length; cut++) {
      const { entries, fault } = await read('csv', [bytes.subarray(0, cut), bytes.subarray(cut)])
      expect([fault, entries]).toEqual([
        undefined,
        [
          { line: 2, key: 'k1', value: 'a "b", c' },
          { line: 4, key: 'k2', value: '' }
        ]
      ])
    }
  })

  test('keep line breaks, separators and spaces as they are', async () => {
    expect(await csv('key,value\na," x\r\ny,\n "\nb, z \n')).toEqual([
      ['a', ' x\r\ny,\n '],
      ['b', ' z ']
    ])
  })

  test('end with LF, CRLF or both, or with CR', async () => {
    const pairs = [
      ['ada', 'Paris'],
      ['grace', 'Oslo']
    ]
    expect(await csv('key,value\nada,Paris\r\ngrace,Oslo\r\n')).toEqual(pairs)
    expect(await csv('key,value\r\nada,Paris\ngrace,"Oslo"')).toEqual(pairs)
    expect(await csv('key,value\rada,Paris\rgrace,"Oslo"\r')).toEqual(pairs)
  })

  test('a long cell arrives in many pieces', async () => {
    const value = `${'long "cell", '.repeat(100_000)}\n`
    const text = `key,value\na,"${value.replaceAll('"', '""')}"\nb,2\n`
    const pieces = text.match(/[\s\S]{1,5000}/g) ?? []
    expect(await csv(pieces)).toEqual([
      ['a', value],
      ['b', '2']
    ])
  })

  test.each([
    ['', 'file:1: the header "key,value" is missing.'],
    ['a,b\n1,2\n', 'file:1: the header must name key and value, not a, b; --key and --value choose other columns.'],
    ['key,value\n1,2\n3\n', /^file:3: the row has 1 cell and the header 2; /],
    ['```csv\nkey,value\na,1\n```\n', /^file:4: the row has 1 cell and the header 2; /],
    ['key,value\n1,2,3\n', /^file:2: the row has 3 cells and the header 2; /],
    ['key,value\n1,"2\n', 'file:2: a quote opens in this row and is never closed.'],
    ['key,value\n1,"2" 3\n', /^file:2: text follows the closing quote/],
    ['key,value\na,1\n,2\n', /^file:3: the key is empty/],
    ['key,value,value\na,1,2\n', 'file:1: several columns are called value: rename all but one.']
  ])('refuse %j', async (text, said) => {
    expect(await csv(text)).toEqual(typeof said === 'string' ? said : expect.stringMatching(said))
  })

  test('an open quote in a large file is refused just before the row exceeds the longest string', () => {
    const parser = new CsvParser({ separator: ',' }, 1, (line, what) => badLine('file', line, what))
    expect([...parser.push('a,1\nb,"2\n')]).toHaveLength(1)
    const mebibytes = (count: number): string => 'c,3\n'.repeat(count * 2 ** 18)
    expect([...parser.push(mebibytes(257))]).toEqual([])
    expect(() => [...parser.push(mebibytes(254))]).toThrow(
      /^file:2: this row has more than 535822336 characters. Close its quote/
    )
  })

  test('before an error are read', async () => {
    const found = await read('csv', 'key,value\na,1\nb,"2\n')
    expect([pairsOf(found), found.fault]).toEqual([
      [['a', '1']],
      'file:3: a quote opens in this row and is never closed.'
    ])
  })

  test('may have an empty key in quotes', async () => {
    expect(await csv('key,value\n"",1\n"",""\n')).toEqual([
      ['', '1'],
      ['', '']
    ])
  })
})

describe('what spreadsheets and people add', () => {
  test.each([
    ['semicolons', 'key;value\na;1,5\n', ['The cells are separated by semicolons.']],
    ['tabs', 'key\tvalue\na\t1,5\n', ['The cells are separated by tabs.']],
    ['a line that names the separator', 'sep=;\r\nkey;value\r\na;1,5\r\n', ['The cells are separated by semicolons.']],
    ['a separator at the end', 'key,value,\na,"1,5",\n', []],
    ['a title', 'Prices\n\nkey,value\na,"1,5"\n', ['Skipped rows above the header: 2, the first in line 1.']],
    ['blank rows', 'key,value\n,\na,"1,5"\n\n , \n', ['Skipped blank rows: 3, the first in line 2.']],
    ['quoted blank rows', '"key","value"\n"a","1,5"\n"",""\n', ['Skipped blank rows: 1, the first in line 3.']],
    ['spaces behind commas', 'key, value\na, "1,5"\n', ['The space behind each separator is not part of the cells.']],
    ['another column', 'key,value,note\na,"1,5",x\n', ['These columns are not imported: note.']]
  ])('%s', async (_, text, report) => {
    const found = await read('csv', text)
    expect([found.fault, pairsOf(found), found.report]).toEqual([undefined, [['a', '1,5']], report])
  })

  test('keys with unusual characters are kept and reported', async () => {
    expect((await read('csv', 'key,value\na ,1\ncafe\u0301,2\nb ,3\n')).report).toEqual([
      'Kept keys that begin or end with a space: 2, the first in line 2.',
      'Kept keys whose accents are characters of their own: 1, the first in line 3.'
    ])
  })
})

test('repeated keys and totals are reported', async () => {
  expect((await read('csv', 'key,value\na,1\nb,2\na,3\nTotal,6\n')).report).toEqual([
    'Skipped earlier entries whose key is repeated: 1, the first in line 4.',
    'Kept rows that look like totals: 1, the first in line 5.'
  ])
  // All keys of four letters differ.
  const keys = Array.from({ length: 26 ** 3 }, (_, i) => `${(i + 26 ** 3).toString(26)},`)
  expect((await read('csv', ['key,value', ...keys].join('\n'))).report).toEqual([])
})

describe('columns', () => {
  const people = 'id;name;city\n007;Ada;London\n'

  test('are chosen by name', async () => {
    expect(await csv(people, { key: 'ID', value: 'name', prefix: 'p:' })).toEqual([['p:007', 'Ada']])
    expect(await csv('id,name\n1,Ada\n', { key: 'id' })).toEqual([['1', 'Ada']])
    expect(await csv(people, { key: 'nr' })).toBe('file:1: no header names nr; the columns seem to be id, name, city.')
    expect(await csv('a:key\n', { key: 'a:key', separator: ':' })).toBe(
      'file:1: no header names a:key; the columns seem to be a, key.'
    )
  })

  test('that are left are stored together as JSON', async () => {
    expect(await csv(people, { key: 'id' })).toEqual([['007', '{"id":"007","name":"Ada","city":"London"}']])
    expect(await csv('key,name,city\na,Ada,\n')).toEqual([['a', '{"key":"a","name":"Ada","city":""}']])
  })

  test('say when entries expire', async () => {
    const { entries } = await read('csv', `key,value,expiresAt\na,1,${nowMs}\nb,2,\n`)
    expect(entries.map(({ expiresAt }) => expiresAt)).toEqual([nowMs, undefined])
    expect(await csv('key,value,ttl\na,1,60\n')).toMatch(/^file:2: "ttl" may be in seconds or milliseconds/)
  })
})

test.each([
  ['4102444800000.0', 4_102_444_800_000],
  ['4.102444800000E+12', 4_102_444_800_000],
  ['4.10244E+12', expect.stringContaining('is the rounded number 4.10244E+12')]
])('the expiry %s of a spreadsheet is read only if it has all digits', async (text, result) => {
  const { entries, fault } = await read('csv', `key,value,expiresAt\na,b,${text}\n`)
  expect(fault ?? entries[0]?.expiresAt).toEqual(result)
})
