// A read-only database beside a writer. test/system/library/sharing.test.ts has a writer that never pauses.
import { readdirSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import native from '#native'
import { Disk } from '../../../lib/disk/fs.ts'
import { open, VarveError } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { closedDatabase, failureOf, openMemory } from '../support/databases.ts'

const whole = (value: string): string => value

test('it keeps its state until refresh, while writers come and go', async () => {
  await using db = await open(await closedDatabase(), { readOnly: true })
  for (const value of ['1', '2']) {
    const before = await db.iterator({ fillCache: false }).all()
    await using writer = await open(db.path)
    await writer.clear()
    await writer.compact()
    await writer.put('a', value)
    expect(await db.iterator().all()).toEqual(before)
    await db.refresh()
    expect(await db.iterator().all()).toEqual([['a', value]])
  }
})

test('snapshots and iterators keep their state through a refresh, also in indexes', async () => {
  await using writer = await open(scratch())
  await writer.put('a', 'old')
  await writer.index('value', whole).ready
  await writer.flush()
  await using db = await open(writer.path, { readOnly: true })
  const index = db.index('value', whole)
  using snapshot = db.snapshot()
  const iterator = db.values()
  await writer.put('a', 'new')
  await writer.compact()
  await db.refresh()
  expect([await db.get('a', { snapshot }), await index.get('old', { snapshot }), await iterator.next()]).toEqual([
    'old',
    'old',
    'old'
  ])
  expect([await index.get('old'), await index.get('new')]).toEqual([undefined, 'new'])
})

test('refresh follows spaces that are created and dropped', async () => {
  await using writer = await open(scratch())
  await writer.space('dropped').put('a', '0')
  await using db = await open(writer.path, { readOnly: true })
  const [dropped, unused, created] = [db.space('dropped'), db.space('unused'), db.space('created')]
  await Promise.all([writer.dropSpace('dropped'), writer.space('created').put('a', '1')])
  await db.refresh()
  expect([db.spaces(), await unused.get('a'), await created.get('a')]).toEqual([['created'], undefined, '1'])
  expect((await failureOf(() => dropped.get('a'))).code).toBe('VARVE_CLOSED')
})

test('an index that the writer does not maintain refuses reads', async () => {
  const first = await open(scratch())
  await first.index('value', whole).ready
  await first.close()
  await using db = await open(first.path, { readOnly: true })
  const index = db.index('value', whole)
  await using writer = await open(db.path)
  await writer.put('a', '1')
  await db.refresh()
  expect((await failureOf(() => index.get('1'))).message).toContain('outdated')
})

test('a refresh that finds damage leaves the state as it was', async () => {
  await using writer = await open(scratch())
  await writer.put('a', '1')
  await using db = await open(writer.path, { readOnly: true })
  await writer.put('a', '2')
  await writer.flush()
  for (const name of readdirSync(db.path)) if (name.endsWith('.sst')) rmSync(join(db.path, name))
  expect([(await failureOf(() => db.refresh())).code, await db.get('a')]).toEqual(['VARVE_CORRUPTION', '1'])
})

test('a feed continues after a refresh', async () => {
  await using writer = await open(scratch(), { durability: 'os' })
  await writer.put('a', '1')
  await using db = await open(writer.path, { readOnly: true })
  await writer.put('b', '2')
  await db.refresh()
  const changes: unknown[] = []
  for await (const change of db.changes({ since: 1 })) changes.push(change)
  expect(changes).toMatchObject([{ key: 'b', sequence: 2 }])
})

test('a power cut does not take back a change that a feed has yielded, also after a refresh', async () => {
  const fs = native.memoryFileSystem()
  const writer = await openMemory(fs, { durability: 'os' })
  const db = await openMemory(fs, { readOnly: true })
  for (const [since, key] of ['a', 'b'].entries()) {
    await writer.put(key, '')
    await db.refresh()
    expect(await db.changes({ since }).next()).toMatchObject({ key })
  }
  native.memoryCrash(fs, 0)
  await Promise.allSettled([writer.close(), db.close()])
  await using again = await openMemory(fs)
  expect(await again.keys().all()).toEqual(['a', 'b'])
})

test.each([
  ['EROFS', 'put'],
  ['EACCES', 'put'],
  ['EIO', 'VARVE_IO_ERROR']
] as const)('if opening the log for a sync fails with %s, a feed gives %s', async (name, expected) => {
  await using writer = await open(scratch(), { durability: 'os' })
  await writer.put('a', '1')
  await using db = await open(writer.path, { readOnly: true })
  const error = new VarveError('VARVE_IO_ERROR', name, { cause: { errno: constants.errno[name] } })
  using _ = vi.spyOn(Disk.prototype, 'append').mockRejectedValue(error)
  const first = db.changes({ since: 0 }).next()
  expect(await first.then((change) => change?.type).catch(({ code }) => code)).toBe(expected)
})

test('a feed reports that the writer has reused its log', async () => {
  await using writer = await open(scratch(), { memtableBytes: 128 << 10 })
  await writer.put('a', '1')
  await using db = await open(writer.path, { readOnly: true })
  for (let i = 0; i < 30; i++) {
    for (let j = 0; j < 10; j++) await writer.put('b', 'v'.repeat(2000))
    await writer.flush()
  }
  const read = async (): Promise<unknown> => {
    for await (const change of db.changes({ since: 0 })) return change.type === 'put' && change.key
    return undefined
  }
  // The writer removes a segment instead of reusing it if it has grown.
  expect(['VARVE_HISTORY_GONE', 'a']).toContain(await read().catch(({ code }) => code))
})

test('close waits for a running refresh', async () => {
  const db = await open(await closedDatabase(), { readOnly: true })
  const refreshed = db.refresh()
  await db.get('last')
  await db.close()
  await expect(refreshed).resolves.toBeUndefined()
})

test.each([{ readOnly: true }, { attach: true }])('a snapshot with %j keeps its large values', async (options) => {
  await using writer = await open(scratch())
  const [old, latest] = ['o'.repeat(100_000), 'n'.repeat(100_000)]
  await writer.put('a', old)
  await writer.compact()
  expect(writer.stats().values.files).toBe(1)
  await using db = await open(writer.path, options)
  using snapshot = db.snapshot()
  await writer.put('a', latest)
  await writer.compact()
  await db.refresh()
  expect([await db.get('a', { snapshot }), await db.get('a')]).toEqual([old, latest])
})
