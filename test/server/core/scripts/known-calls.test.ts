// A compiled script remembers the command of each name. Its later calls are still refused like the first one.
import { expect, test, vi } from 'vitest'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { eventually, start } from './support.ts'

useCheapHashes()

const limits = { scriptHotRuns: 1 }
/** With `pcall`, a refusal does not give the compiled run up. */
const calling = (name: string): string => `return redis.pcall('${name}', unpack(ARGV))`

test.each([
  ['get', 'k', 'k more', /^-ERR Wrong number of args/],
  ['get', 'k', 'k'.repeat(70_000), /^-ERR the key is longer/],
  ['apply', 'PUT k v', 'SYNC PUT k v', /^-ERR SYNC is not allowed/],
  ['object', 'ENCODING k', 'NOTHING k', /^-ERR Unknown Redis command/]
])('the arguments of %s are checked in each call', async (name, accepted, refused, error) => {
  const { ask } = await start({ limits })
  expect(await ask('EVAL', calling(name), 0, ...accepted.split(' '))).not.toMatch(/^-/)
  expect(await ask('EVAL', calling(name), 0, ...refused.split(' '))).toMatch(error)
})

test('the arguments choose the subcommand of each call', async () => {
  const { ask } = await start({ limits })
  await ask('SET k text')
  expect(await ask('EVAL', calling('object'), 0, 'ENCODING', 'k')).toBe('$6 embstr')
  expect(await ask('EVAL', calling('object'), 0, 'REFCOUNT', 'k')).toBe(':1')
})

test.each([
  ['get', ['secret']],
  ['publish', ['private', 'text']],
  ['flushall', []]
])('a call of %s is refused for one user after it has run for another', async (name, args) => {
  const { ask, other: admin } = await start({ limits, users: await usersWith('ada', '~app:* &news +@read +@write') })
  await Promise.all([ask('AUTH ada ada'), admin('AUTH secret')])
  expect(await admin('EVAL', calling(name), 0, ...args)).not.toMatch(/^-/)
  expect(await ask('EVAL', calling(name), 0, ...args)).toMatch(/^-NOPERM/)
})

test.each(['set', 'publish'])('a read-only run refuses %s after another run has called it', async (name) => {
  const { ask } = await start({ limits })
  expect(await ask('EVAL', calling(name), 0, 'k', 'v')).not.toMatch(/^-/)
  expect(await ask('EVAL_RO', calling(name), 0, 'k', 'v')).toMatch(/^-ERR Write commands are not allowed/)
})

test('the quota and an open import refuse a known write', async () => {
  const { server, ask } = await start({ limits })
  const set = () => ask('EVAL', calling('set'), 0, 'k', 'v')
  expect(await set()).toBe('+OK')
  await ask('CONFIG SET maxmemory 1')
  expect(await set()).toMatch(/^-OOM/)
  await ask('CONFIG SET maxmemory 0')
  expect(await set()).toBe('+OK')
  const { importGuard } = server.view.activity
  vi.spyOn(importGuard, 'phase', 'get').mockReturnValue('copying')
  importGuard.invalidate()
  expect(await set()).toMatch(/^-ERR this write is refused while an import/)
})

test('a long script loses a right while it runs', async () => {
  const users = await usersWith('ada', '~* +@read +@write')
  const { server, ask, other: admin } = await start({ limits, users })
  await Promise.all([ask('AUTH ada ada'), admin('AUTH secret')])
  const runLong = vi.spyOn(server.view.scripts.lua, 'runLong')
  const reply = ask('EVAL_RO', "local found repeat found = redis.pcall('get', 'k') until found return found", 0)
  await expect.poll(() => runLong.mock.calls.length, eventually).toBeGreaterThan(0)
  await admin('ACL SETUSER ada -get')
  expect(await reply).toMatch(/^-NOPERM/)
})
