// What a directory stores of its indexes: their format, schemas, the position of a build, and damage.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open, repair, restore, verify } from '../../../lib/index.ts'
import type { Declaration } from '../../../lib/indexes/model/declaration.ts'
import { Definition } from '../../../lib/indexes/model/definition.ts'
import { newRecord, putNewIndex } from '../../../lib/indexes/model/records.ts'
import { sinkOf } from '../../../lib/indexes/model/sink.ts'
import { batchesOf, formatOfEntry } from '../../../lib/member/member.ts'
import { realEnvironment } from '../../../lib/options/options.ts'
import { openAlone } from '../../../lib/repair/verify.ts'
import { scratch } from '../../support/directory.ts'
import { stateFormat } from '../support/formats.ts'
import { keyOf, openUsers, type User, users } from '../support/users.ts'

const vector = { dimensions: 2, metric: 'l2' } as const
const schema: Declaration = {
  schema: { on: 'hash', prefixes: ['a', 'c'], fields: [{ type: 'NUMERIC', identifier: 'n', name: 'n', flags: [] }] }
}

const removeFiles = (path: string, pattern: RegExp): void => {
  for (const name of readdirSync(path)) if (pattern.test(name)) rmSync(join(path, name))
}

test.each([
  [{}, 5],
  [{ hashes: true }, 5],
  [{ vector }, 5],
  [{ nulls: true }, 6]
])('the options %j need format %i, also in a backup and after a lost manifest', async (options, format) => {
  const [backups, restored] = [scratch(), scratch()]
  const first = await users(3)
  first.index('born', 'born', options)
  await first.close({ timeoutMs: 0 })
  const db = await openUsers(first.path)
  await db.backup(backups).finally(() => db.close())
  await restore(backups, restored)
  removeFiles(db.path, /^MANIFEST/)
  await repair(db.path)
  for (const path of [restored, db.path]) {
    await using copy = await openUsers(path)
    expect([copy.dataFormat, await copy.index('born').verify()]).toMatchObject([format, { ok: true, entries: 3 }])
  }
})

test('an index that is dropped or replaced while it waits for its format is not stored', async () => {
  const first = await users(3)
  for (const name of ['dropped', 'replaced']) first.index(name, 'born', { nulls: true })
  await Promise.all([first.dropIndex('dropped'), first.index('replaced', 'email').ready])
  await first.close()
  await using db = await openUsers(first.path)
  expect([db.indexes(), await db.count({ where: { replaced: 'u1' } })]).toEqual([['replaced'], 1])
})

test('a follower finds the format in a record, and takes no entry of a user for one', () => {
  const formatWith = (declaration: Declaration, system = 0): number => {
    const record = newRecord(Definition.of('some', declaration), { id: 2, space: '', spaceId: 1 })
    return formatOfEntry(batchesOf((batch) => putNewIndex(sinkOf(batch), system, record), 1))
  }
  const declarations: Declaration[] = [
    { fields: 'hashes' },
    { fields: 'nulls', vector },
    { fields: 'a', nulls: true },
    schema
  ]
  expect([...declarations.map((one) => formatWith(one)), formatWith({ fields: 'a', nulls: true }, 1)]).toEqual([
    5, 5, 6, 5, 5
  ])
})

test('every open maintains a schema, which refuses no document', async () => {
  const first = await open(scratch())
  for (const key of 'abc') await first.hash(key).set('n', '1')
  await first.scope.indexed.declare(Definition.of('schema', schema)).built
  await first.close()
  const db = await open(first.path)
  await Promise.all([
    db.hash('a').set('n', 'text'),
    db.hash('c2').set('n', '2'),
    db.hash('c'.repeat(65_530)).set('n', '3')
  ])
  expect(() => db.index('schema')).toThrow('Read it with FT.SEARCH')
  await db.close()
  expect((await verify(db.path)).indexes).toEqual([{ space: '', name: 'schema', ok: true, missing: 0, extra: 0 }])
})

test('an interrupted build starts over if an earlier release can have written meanwhile', async () => {
  const first = await users(3000)
  await new Promise((resolve) =>
    first.index('born', 'born', { onProgress: () => resolve(first.close({ timeoutMs: 0 })) })
  )
  // varve 0.2.0 neither maintains an index by field nor knows the state of its build.
  const earlier = await openAlone(first.path, false, realEnvironment)
  const { writer, spaces } = Database.componentsOf(earlier)
  await writer.batch((batch) => batch.put(spaces.default.id, keyOf(0), '{"born":-7}'), false)
  await earlier.close()
  stateFormat(first.path, 1)
  await using db = await openUsers(first.path)
  expect(await db.index('born').verify()).toEqual({ ok: true, entries: 3000, missing: 0, extra: 0 })
  expect(await db.index('born').get(-7)).toEqual({ born: -7 })
})

test('a build continues at its stored position', async () => {
  const first = await users(3000)
  await new Promise((resolve) =>
    first.index('born', 'born', { onProgress: (done) => done > 1500 && resolve(first.close({ timeoutMs: 0 })) })
  )
  await using db = await openUsers(first.path)
  const visited = await new Promise((resolve) => db.index('born', 'born', { onProgress: resolve }).ready)
  for (const i of [0, 2999]) await db.put(keyOf(i), { born: 77 })
  expect(await db.index('born').verify()).toEqual({ ok: true, entries: 3000, missing: 0, extra: 0 })
  expect(visited).toBeGreaterThan(1500)
})

test('verify finds a damaged index, and a repair has it built again without a loss', async () => {
  const first = await users(30)
  await Promise.all(['born', 'email'].map((name) => first.index(name, name).ready))
  const { id } = first.index('email').live.record
  await (first as unknown as Database).writeBatch((batch) => batch.del(id, `@u7\0${keyOf(7)}`), false)
  await first.close()
  const damaged = {
    ok: false,
    indexes: [
      { name: 'born', ok: true },
      { name: 'email', ok: false, missing: 1, extra: 0 }
    ]
  }
  for (const dryRun of [true, false]) {
    expect(await verify(first.path)).toMatchObject(damaged)
    expect(await repair(first.path, { dryRun })).toMatchObject({
      ok: false,
      isLossy: false,
      indexes: [{ name: 'email' }]
    })
  }
  expect(await verify(first.path)).toMatchObject({
    ok: true,
    indexes: [{ name: 'born' }],
    uncheckedIndexes: [{ name: 'email', reason: 'unbuilt' }]
  })
  await using db = await openUsers(first.path)
  expect(await db.count({ where: { email: 'u7' } })).toBe(1)
})

test('a repair that loses entries outdates all indexes', async () => {
  const born = (user: User) => user.born
  const first = await users(30)
  await first.flush()
  const table = readdirSync(first.path).find((name) => name.endsWith('.sst')) as string
  await first.index('born', born).ready
  await first.close()
  expect((await verify(first.path)).uncheckedIndexes).toEqual([{ space: '', name: 'born', reason: 'function' }])
  rmSync(join(first.path, table))
  expect(await repair(first.path)).toMatchObject({ isLossy: true, indexes: [{ space: '', name: 'born' }] })
  await using reader = await openUsers(first.path, { readOnly: true })
  expect(() => reader.index('born', born)).toThrow('it lacks entries')
})
