// Tests the commands of the line protocol in `varve shell`, its suggestions, and which lines stay out of its history.
import { expect, test } from 'vitest'
import { requestOf } from '../../../server/cli/shell/line-words.ts'
import { isSecret } from '../../../server/core/commands/secret-lines.ts'
import { run } from './support/in-process.ts'
import { startServer } from './support/local-server.ts'

test.each([
  ["put a it's  deep", ['SET', 'a', "it's  deep"]],
  ['PUT a {"b": 1}', ['SET', 'a', '{"b": 1}']],
  ['PUT a b NX', ['SET', 'a', 'b NX']],
  ['PUT "a b" "c\\n"', ['SET', 'a b', 'c\n']],
  ['DELETE a', ['DEL', 'a']],
  ['SCAN 1 9 5', ['RANGE', '1', '9', 'LIMIT', '5']],
  ['SCAN 0 count 5', ['SCAN', '0', 'count', '5']],
  ['SCAN 0', ['SCAN', '0']]
])('%s is sent as %j', (line, words) => {
  expect(requestOf(line)).toEqual({ ok: true, words: words.map((word) => Buffer.from(word)) })
})

test('a misspelt command gets a suggestion', async () => {
  await using server = await startServer()
  const options = { input: 'gte a\nptu a b\nclient lst\n', env: { XDG_CONFIG_HOME: server.directory } }
  const { stderr } = await run(['shell', '--port', `${server.port}`], options)
  expect(stderr).toBe('Did you mean GET?\nDid you mean PUT?\nDid you mean CLIENT LIST?\n')
})

test.each(['"AUTH" a b', "a'ut'h b", '"\\x41UTH" b', '"AUTH a b"', '"auth" "open'])('%s is not saved', (line) => {
  expect(isSecret(line)).toBe(true)
})

test.each([
  'MIGRATE h 6379 k 0 1000 AUTH2 root secret',
  '"migrate" h 6379 k 0 1000 AUTH "secret',
  'MIGRAT h 6379 k 0 1000 auth2 root secret',
  'HELO 3 AUTH root secret',
  'COMMAND GETKEYS MIGRATE h 6379 k 0 1000 AUTH secret',
  'VARVE.ONCE 1-0123456789abcdef 1 1 INCR n',
  'config set requirepass secret',
  'AUTH:secret'
])('%s is not saved, because it may have a password', (line) => {
  expect(isSecret(line)).toBe(true)
})

test.each(['GET auth', 'SET author ada', 'SET auth:1 a', 'CLIENT LIST', ''])('%j is saved', (line) => {
  expect(isSecret(line)).toBe(false)
})
