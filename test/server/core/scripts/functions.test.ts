// FUNCTION and FCALL. like-redis.test.ts compares their replies with those of Redis.
import { expect, test } from 'vitest'
import { databaseStore } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { library, start, threads } from './support.ts'

useCheapHashes()

test.each(threads)('a function writes on the %s thread', async (_, prefix) => {
  const { ask } = await start()
  await ask('FUNCTION LOAD', library(`${prefix} redis.call('set', keys[1], args[1])`))
  await ask('FCALL f 1 k v')
  expect(await ask('GET k')).toBe('$1 v')
})

test('libraries that are loaded concurrently outlive FLUSHALL and the server', async () => {
  const store = await databaseStore()
  const { ask, other, server } = await start({ store })
  await Promise.all([ask('FUNCTION LOAD', library('return 1')), other('FUNCTION LOAD', library('return 2', 'g'))])
  await ask('FLUSHALL')
  await server.stop()
  const next = (await start({ store })).ask
  for (const line of ['MULTI', 'FCALL f 0', 'FCALL g 0']) await next(line)
  expect(await next('EXEC')).toBe('*2 :1 :2')
})

test.each([
  ['(', 'Error compiling'],
  ["redis.call('set', 'k', 1)", "user_function:2: Script attempted to access nonexistent global variable 'call'"],
  ["redis.register_function('a b', type)", 'names can only contain'],
  ["redis.register_function{ function_name = 'f', callback = type, flags = { 'x' } }", 'unknown flag'],
  ["redis.register_function('f', type) redis.register_function('F', type)", 'already exists']
])('the library %s is refused, and the former one stays', async (code, message) => {
  const { ask } = await start()
  await ask('FUNCTION LOAD', library('return 1'))
  expect(await ask('FUNCTION LOAD REPLACE', `#!lua name=of_f\n${code}`)).toContain(message)
  expect(await ask('FCALL f 0')).toBe(':1')
})

test('a user neither changes libraries nor gains rights by a function', async () => {
  const { ask, other } = await start({ users: await usersWith('root', 'on >pw +@all ~* &*') })
  for (const line of ['AUTH root pw', 'ACL SETUSER app on >pw +@read +@write ~app:*']) await ask(line)
  await ask('FUNCTION LOAD', library("return redis.call('get', 'secret')"))
  expect(await other('AUTH app pw')).toBe('+OK')
  for (const line of ['FCALL f 0', 'FUNCTION FLUSH', 'FUNCTION DELETE of_f', 'FUNCTION LOAD x', 'SHUTDOWN'])
    expect(await other(line), line).toMatch(/^-NOPERM/)
})
