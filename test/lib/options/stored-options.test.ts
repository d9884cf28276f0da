// The options that a database stores: an open without them, a copy and a repair keep them in force.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Components } from '../../../lib/components/components.ts'
import { type Database, type OpenOptions, open, repair, restore } from '../../../lib/index.ts'
import { becomeMember, openMember } from '../../../lib/member/member.ts'
import { scratch } from '../../support/directory.ts'
import { read } from '../support/feeds.ts'

const options = {
  historyBytes: 64 << 20,
  logExpiries: true,
  compression: 'zstd',
  largeValueBytes: 100,
  tableBytes: 64 << 10
} as const
const text = 'a lake keeps a layer for each year '.repeat(100)
const puts = Array.from({ length: 40 }, (_, i) => ({ type: 'put' as const, key: `k${i}`, value: text }))
const settingsOf = (db: object) => (Reflect.get(db, 'components') as Components).settings

async function session<Result>(path: string, given: OpenOptions<'utf8', 'utf8'>, use: (db: Database) => Result) {
  await using db = await open(path, given)
  return await use(db)
}

test('an open without options keeps the history, and historyBytes: 0 removes it', async () => {
  const path = scratch()
  await session(path, options, (db) => db.put('a', ''))
  for (let i = 0; i < 2; i++) await session(path, {}, (db) => db.compact())
  expect(await session(path, {}, (db) => read(db.changes({ since: 0, follow: false })))).toEqual(['put a'])
  expect(await session(path, { historyBytes: 0 }, settingsOf)).toMatchObject({ historyBytes: 0, logExpiries: false })
  await expect(session(path, {}, (db) => db.changes({ since: 0 }))).rejects.toThrow('are gone')
})

test('an open without options logs the expiries of its puts', async () => {
  const path = scratch()
  await session(path, { historyBytes: 64 << 20 }, () => undefined)
  await session(path, { logExpiries: true }, () => undefined)
  let nowMs = 1000
  await using db = await open(path, { clock: () => nowMs })
  await db.put('a', '', { ttl: 1 })
  nowMs += 1
  expect(await read(db.changes({ since: 0 }), 'expire a')).toEqual(['put a', 'expire a'])
})

test('a checkpoint, a backup, a repair and joining a cluster keep the options, and a reader changes none', async () => {
  const [path, copy, repository, restored] = [scratch(), scratch(), scratch(), scratch()]
  await session(path, options, async (db) => {
    await db.put('a', '')
    await Promise.all([db.checkpoint(copy), db.backup(repository)])
  })
  await session(path, { readOnly: true, historyBytes: 0, compression: 'none' }, () => undefined)
  await restore(repository, restored)
  rmSync(join(path, 'CURRENT'))
  expect((await repair(path)).ok).toBe(false)
  for (const one of [path, copy, restored]) expect(await session(one, {}, settingsOf)).toMatchObject(options)
  await becomeMember(path, { clusterId: 'c', memberId: 1, membership: {} })
  await using member = await openMember(path)
  expect(settingsOf(member.database)).toMatchObject(options)
})

test('a space keeps its compression, and a space that gets an unused id does not inherit one', async () => {
  const path = scratch()
  await session(path, {}, async (db) => {
    await db.space('plain', { compression: 'none' }).batch(puts)
    db.space('unwritten', { compression: 'none' })
  })
  await session(path, {}, (db) => db.space('later').batch(puts))
  const sizes = await session(path, {}, async (db) => {
    await db.compact()
    return ['plain', 'later'].map((name) => db.space(name).approximateSize() > (puts.length * text.length) / 2)
  })
  expect(sizes).toEqual([true, false])
})
