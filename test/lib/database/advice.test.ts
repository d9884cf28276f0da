// What errors and warnings tell a developer who has the habits of another store.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { suggestion } from '../../../lib/base/known-options.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

test.each([
  [['a', 1], 'v', "not an array. For that, give open or space the option keyEncoding: 'ordered'."],
  [1, 'v', "keyEncoding: 'ordered'."],
  [Buffer.of(1), 'v', "keyEncoding: 'buffer'."],
  [undefined, 'v', 'not undefined.'],
  ['k', { a: 1 }, "not an Object. For that, give open or space the option valueEncoding: 'json'."],
  ['k', 1, "valueEncoding: 'json'."],
  ['k', Buffer.of(1), "valueEncoding: 'buffer'."],
  ['k', new Map(), 'not a Map.']
])('the error for the key %j and the value %j names an encoding that keeps them', async (key, value, end) => {
  await using db = await open(scratch())
  const [k, v] = [key as string, value as string]
  const writes = [
    () => db.put(k, v),
    () => db.putSync(k, v),
    () => db.batch([{ type: 'put', key: k, value: v }]),
    () => db.transaction((tx) => tx.put(k, v))
  ]
  for (const write of writes) expect((await failureOf(write)).message.slice(-end.length)).toBe(end)
})

test('the name of a duration leads to ttl', async () => {
  await using db = await open(scratch())
  const options = { expireIn: 5 } as object
  expect((await failureOf(() => db.put('a', 'b', options))).message).toContain(
    "'expireIn'; did you mean 'ttl', in milliseconds."
  )
  expect((await failureOf(() => db.hash('h').set('a', 'b', options))).message).toContain("did you mean 'ttl'")
  for (const name of ['expiresIn', 'maxAge', 'EX']) expect(suggestion(name, ['expiresAt', 'ttl'])).toContain("'ttl'")
  expect(suggestion('expireIn', ['sync'])).toBe('')
})

test.each([false, undefined])('temporary: %s opens the path', async (temporary) => {
  const path = scratch()
  await (await open(path, { temporary, shared: temporary === false })).close()
  expect(existsSync(join(path, 'CURRENT'))).toBe(true)
})

test.each([false, true])('the error of a duplicate has the name of its index, with shared: %s', async (shared) => {
  await using db = await open(scratch(), { valueEncoding: 'json', shared })
  db.withIndexes({ email: { on: 'email', unique: true }, phone: { on: 'phone', unique: true } })
  await db.put('ada', { email: 'a', phone: 1, city: 'London' })
  await db.put('bob', { email: 'b', phone: 2, city: 'London' })
  const failures = [
    await failureOf(() => db.put('eve', { email: 'a' })),
    await failureOf(() => db.transaction((tx) => tx.put('eve', { phone: 1 }))),
    await failureOf(() => db.index('city', 'city', { unique: true }).ready)
  ]
  expect(failures).toMatchObject(['email', 'phone', 'city'].map((index) => ({ code: 'VARVE_DUPLICATE_KEY', index })))
})
