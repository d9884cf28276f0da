// The sliced JSON of the REST API, compared with that of JavaScript.
import { expect, test } from 'vitest'
import { parseCommands } from '../../../../server/http/rest/json-commands.ts'
import { valueJson } from '../../../../server/http/rest/json-replies.ts'
import { commandsMax, pieceBytes, wordsMax } from '../../../../server/http/rest/limits.ts'
import { shareOf } from './support.ts'

async function parsed(text: string | Buffer, isList = false): Promise<(string | undefined)[][]> {
  const share = shareOf(Infinity)
  return (await parseCommands(Buffer.from(text), isList, share)).map((words) => words.map((word) => word?.toString()))
}

test('numbers keep their digits', async () => {
  expect(await parsed(' [ ["a" ,\n9007199254740993,-1.5e+3],[true,false,null,""] ]\r\n', true)).toEqual([
    ['a', '9007199254740993', '-1.5e+3'],
    ['true', 'false', undefined, '']
  ])
})

test('a piece of a long string may end at any character', async () => {
  const tail = String.raw`é😀\ud83d\ude00\\\"\n\u00e9\\ud83d€`
  for (let back = 0; back <= Buffer.byteLength(tail); back++) {
    const json = `["\\t${'x'.repeat(pieceBytes - back)}${tail}${'y'.repeat(pieceBytes)}","next"]`
    const words = JSON.parse(json)
    expect(await parsed(json)).toEqual([words])
    const bytes = Buffer.from(words[0])
    for (const encoding of ['utf8', 'base64'] as const)
      expect(JSON.parse([...valueJson(bytes, encoding)].join(''))).toBe(bytes.toString(encoding))
  }
})

test('malformed JSON is refused', async () => {
  const texts = [
    '',
    '[]',
    '{}',
    '["a"',
    '["a",]',
    '["a"]x',
    '["a',
    '["\\',
    '["\\x"]',
    '["\\u1"]',
    '["\n"]',
    '[01]',
    '[["a"]]'
  ]
  for (const text of texts) await expect(parsed(text), text).rejects.toThrow('malformed at byte')
  await expect(parsed(Buffer.from('["\xff"]', 'latin1'))).rejects.toThrow('UTF-8')
})

test('too many commands or arguments are refused', async () => {
  await expect(parsed(`[${'[1],'.repeat(commandsMax)}[1]]`, true)).rejects.toThrow('more than 20000 commands')
  await expect(parsed(`[${'"",'.repeat(wordsMax)}1]`)).rejects.toThrow('more than 250000 arguments')
})
