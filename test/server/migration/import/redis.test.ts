// Tests how `varve import` reads files of Redis commands: inline commands and RESP.
import { Readable } from 'node:stream'
import { describe, expect, test } from 'vitest'
import { splitWords } from '../../../../server/base/protocol/inline.ts'
import { encodeRequest } from '../../../../server/base/protocol/resp-requests.ts'
import { isCommand, readItems } from '../../../../server/migration/import/read.ts'
import { Report } from '../../../../server/migration/import/report.ts'
import { nowMs } from './support.ts'

/** The commands as texts of bytes, each after its line; or the message of the error. */
async function read(chunks: readonly (Buffer | string)[], prefix = '', encoding?: string): Promise<string[] | string> {
  const commands: string[] = []
  const input = Readable.from(chunks.map((chunk) => Buffer.from(chunk as string)))
  try {
    for await (const items of readItems('redis', input, {
      file: 'file',
      nowMs,
      prefix,
      encoding,
      report: new Report()
    })) {
      for (const item of items) {
        if (!isCommand(item)) throw new Error('an entry among commands')
        commands.push([item.line, ...item.words.map((word) => word.toString('latin1'))].join(' '))
      }
    }
  } catch (error) {
    return (error as Error).message
  }
  return commands
}

test('inline commands and RESP may be mixed, and split at any byte', async () => {
  const whole = Buffer.concat([
    Buffer.from("SELECT 0\r\nSET a \"1 \\x00\\n\"\r\n\r\nset b 'it\\'s' EX 10\n"),
    encodeRequest(['SET', 'c\r\n', Buffer.from([0xff, 0x0a])]),
    Buffer.from('DEL a b')
  ])
  for (let cut = 0; cut <= whole.length; cut++) {
    expect(await read([whole.subarray(0, cut), whole.subarray(cut)])).toEqual([
      '2 SET a 1 \0\n',
      "4 set b it's EX 10",
      '5 SET c\r\n \xff\n',
      '14 DEL a b'
    ])
  }
})

test('a file may begin with the mark of UTF-8', async () => {
  const whole = Buffer.from('\ufeffSET a é\r\n')
  for (let cut = 0; cut <= whole.length; cut++)
    expect(await read([whole.subarray(0, cut), whole.subarray(cut)])).toEqual(['1 SET a \xc3\xa9'])
})

test.each(['\ufeffSET a "é"\r\n', 'SET a é\r\n', '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$2\r\né\r\n'])(
  '%j in UTF-16 needs --encoding, and is sent as UTF-8',
  async (text) => {
    const bytes = Buffer.from(text, 'utf16le')
    expect(await read([bytes])).toMatch(/^file:1: this line is not UTF-8\. .*--encoding/)
    expect(await read([bytes], '', 'utf-16le')).toEqual(['1 SET a \xc3\xa9'])
  }
)

test('the prefix is put before keys only', async () => {
  const lines = 'SET a b\nMSET a 1 b 2\nDEL a b\nEXPIRE a 10\nRENAME a b\n'
  expect(await read([lines], 'p:')).toEqual([
    '1 SET p:a b',
    '2 MSET p:a 1 p:b 2',
    '3 DEL p:a p:b',
    '4 EXPIRE p:a 10',
    '5 RENAME p:a p:b'
  ])
})

test.each([
  ['SET a 1\nPUBLISH s 1\n', /^file:2: PUBLISH cannot be imported/],
  ['FLUSHALL\n', /^file:1: FLUSHALL cannot be imported/],
  ['SELECT 16\n', /^file:1: SELECT takes a number from 0 to 15/],
  ['constructor a\n', /^file:1: constructor cannot be imported/],
  ['SET a "1\n', /^file:1: a quote is not closed/],
  ['SET a "1"2\n', /^file:1: a quote is not closed, or text follows it/],
  ['*2\r\n$3\r\nDEL\r\n$1\r\nab\r\n', /^file:1: an argument of this RESP command is not as long as it says/],
  ['*1\r\n+DEL\r\n', /^file:1: this RESP command lacks the length/],
  ['*1\n$3\nDEL\n', /^file:1: .* RESP needs CRLF/],
  ['*2\r\n$3\r\nDEL\r\n', 'file:1: the file ends within a command.']
])('refuses %j', async (text, said) => {
  expect(await read([text])).toEqual(typeof said === 'string' ? said : expect.stringMatching(said))
})

describe('the words of an inline command', () => {
  test.each([
    ['a  b\tc', ['a', 'b', 'c']],
    ['"" \'\'', ['', '']],
    ['"\\x41\\n\\"\\q"', ['A\n"q']],
    ["'a\\n\\'b'", ["a\\n'b"]],
    ['ab"c d"', ['abc d']],
    ['caf\xc3\xa0 x', ['caf\xc3\xa0', 'x']],
    ["'a\\\\'", undefined],
    ['"a', undefined]
  ])('of %j', (line, words) => {
    expect(splitWords(Buffer.from(line, 'latin1'))?.map((word) => word.toString('latin1'))).toEqual(words)
  })
})
