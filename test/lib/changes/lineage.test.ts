// A feed does not continue in silence from a position of another history, or past the drop of its space.
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { newLineage, sequenceOf, withSession } from '../../../lib/engine/tree/lineage.ts'
import { type Database, open, repair, restore } from '../../../lib/index.ts'
import { batchesOf, becomeMember, openMember } from '../../../lib/member/member.ts'
import { Survivor } from '../../../lib/member/survivor.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf, openMemory } from '../support/databases.ts'
import { read } from '../support/feeds.ts'

const options = { historyBytes: 64 << 20, memtableBytes: 128 << 10 }
const gone = 'VARVE_HISTORY_GONE'

async function putAll(db: Database, keys: string): Promise<void> {
  for (const key of keys) await db.put(key, '')
}

/** The position and the token of a consumer that has read everything. */
async function endOf(db: Database): Promise<[number, string]> {
  const feed = db.changes({ since: 'start', follow: false })
  await read(feed)
  return [feed.position, feed.token]
}

const resumed = async (db: Database, since: number | string): Promise<string> => {
  try {
    return (await read(db.changes({ since, follow: false }))).join()
  } catch (error) {
    return (error as { code: string }).code
  }
}
const resumedAll = (db: Database, positions: (number | string)[]) => Promise.all(positions.map((at) => resumed(db, at)))

test('a token continues after restarts, also in a reader and from the middle of a feed', async () => {
  const path = scratch()
  const tokens: string[] = []
  for (const keys of ['ab', '', 'c']) {
    await using db = await open(path, options)
    using feed = db.changes()
    await putAll(db, keys)
    for (const _ of keys) tokens.push((await feed.next()) === undefined ? '' : feed.token)
  }
  await using db = await open(path, { readOnly: true })
  expect(await resumedAll(db, tokens)).toEqual(['put b,put c', 'put c', ''])
})

test.each([
  ['a restored backup', 'ab'],
  ['a restored backup', ''],
  ['a checkpoint', 'ab']
])('%s with "%s" continues only from the position at which it was made', async (kind, keys) => {
  const [repository, copy] = [scratch(), scratch()]
  await using original = await open(scratch(), options)
  await putAll(original, keys)
  await (kind === 'a checkpoint'
    ? original.checkpoint(copy)
    : original.backup(repository).then(() => restore(repository, copy)))
  const atCopy = await endOf(original)
  await putAll(original, 'cd')
  const later = await endOf(original)
  {
    await using reader = await open(copy, { readOnly: true })
    expect(await endOf(reader)).toEqual(atCopy)
  }
  for (const written of ['xy', 'z']) {
    await using db = await open(copy)
    await putAll(db, written)
  }
  await using db = await open(copy)
  expect(await resumedAll(db, [...atCopy, ...later])).toEqual(['put x,put y,put z', 'put x,put y,put z', gone, gone])
  expect(await resumedAll(original, await endOf(db))).toEqual([gone, gone])
})

test('two restores of one backup refuse the positions of each other', async () => {
  const [repository, ...paths] = [scratch(), scratch(), scratch()] as const
  await using original = await open(scratch(), options)
  await original.backup(repository)
  for (const path of paths) await restore(repository, path)
  await using one = await open(paths[0])
  await using other = await open(paths[1])
  await Promise.all([putAll(one, 'a'), putAll(other, 'xy')])
  expect(await resumedAll(other, await endOf(one))).toEqual([gone, gone])
})

test.each([
  ['loses a table', '.sst', [gone, gone]],
  ['loses nothing', 'CURRENT', ['put x', gone]]
])('a repair that %s begins a new line', async (_, removed, expected) => {
  const before = await open(scratch(), options)
  await putAll(before, 'ab')
  await before.flush()
  const positions = await endOf(before)
  await before.close()
  for (const name of readdirSync(before.path)) if (name.endsWith(removed)) rmSync(join(before.path, name))
  await repair(before.path)
  await using db = await open(before.path)
  await putAll(db, 'x')
  expect(await resumedAll(db, positions)).toEqual(expected)
})

test('a copy of the files refuses the tokens of writes that it lacks', async () => {
  const [path, copy] = [scratch(), scratch()]
  const tokens: string[] = []
  for (const keys of ['a', 'b']) {
    if (keys === 'b') cpSync(path, copy, { recursive: true })
    await using db = await open(path, options)
    await putAll(db, keys)
    tokens.push((await endOf(db))[1])
  }
  await using db = await open(copy)
  await putAll(db, 'xy')
  expect(await resumedAll(db, tokens)).toEqual(['put x,put y', gone])
})

test('a token after writes that a power cut has lost is refused', async () => {
  const fs = native.memoryFileSystem()
  const before = await openMemory(fs, { ...options, durability: 'os' })
  await before.put('lost', '')
  const { token } = before.changes({ follow: false })
  native.memoryCrash(fs, 0)
  await before.close().catch(() => undefined)
  await using db = await openMemory(fs)
  await putAll(db, 'xy')
  expect(await resumed(db, token)).toBe(gone)
})

test('the lineage is bounded, and still accepts the tokens of its oldest sessions', () => {
  const random = (bytes: number) => crypto.getRandomValues(new Uint8Array(bytes))
  let lineage = withSession(newLineage(random), 0, random)
  const first = { line: lineage.line, session: lineage.sessions[0]?.[0] ?? '', sequence: 1 }
  for (let sequence = 1; sequence < 1000; sequence++) lineage = withSession(lineage, sequence, random)
  expect([lineage.sessions.length, sequenceOf(first, lineage, 1000)]).toEqual([256, 1])
})

test('a recovered cluster has another line, and does not use the sequences of lost writes', async () => {
  const path = scratch()
  await becomeMember(path, { clusterId: 'before', memberId: 1, membership: {} }, options)
  const before = await openMember(path)
  before.log.append([{ ...batchesOf((batch) => batch.put(1, 'a', ''), 1), index: 1, term: 1 }])
  const { line } = before.database.history.lineage
  await before.close()
  {
    await using survivor = await Survivor.open(path)
    await survivor.refound('after', {})
  }
  await using member = await openMember(path)
  const { history } = member.database
  expect([await member.database.keys().all(), history.lineage.line === line]).toEqual([[Buffer.from('a')], false])
  expect(history.start).toBeGreaterThan(2 ** 32)
})

describe('a space that was dropped while its consumer was away', () => {
  test.each([{}, { readOnly: true }, { attach: true }])('is reported with all its changes with %j', async (role) => {
    await using db = await open(scratch(), options)
    await db.space('s').put('seen', '')
    const since = db.snapshot().sequence
    await db.space('s').index('value', (value) => value).ready
    for (const key of ['first', 'second']) {
      await Promise.all([db.space('s').put(key, ''), db.space('other').put('x', '')])
      await Promise.all([db.dropSpace('other'), db.dropSpace('s')])
    }
    const dropped = ['put first', 'deleteRange -', 'put second', 'deleteRange -']
    expect(await read(db.space('s').changes({ since, follow: false }))).toEqual(dropped)
    await db.space('s').put('third', '')
    await using reader = Object.keys(role).length === 0 ? undefined : await open(db.path, role)
    const feed = (reader ?? db).space('s').changes({ since, follow: false })
    expect(await read(feed)).toEqual([...dropped, 'put third'])
  })

  test('is reported after any sequence before its drop, and not after a later one', async () => {
    await using db = await open(scratch(), options)
    await db.space('s').index('value', (value) => value).ready
    await db.space('s').put('old', '')
    const first = db.snapshot().sequence
    await db.dropSpace('s')
    const drop = await db.space('s').changes({ since: first, follow: false }).next()
    const last = db.snapshot().sequence
    await db.space('s').put('new', '')
    for (let since = first; since <= last; since++) {
      const wanted = since < (drop?.sequence ?? 0) ? ['deleteRange -', 'put new'] : ['put new']
      expect(await read(db.space('s').changes({ since, follow: false }))).toEqual(wanted)
    }
  })

  test('ends the feed if version 0.2.0 has dropped it', async () => {
    await using db = await open(scratch(), options)
    await db.system.del('space:s')
    expect((await failureOf(() => db.space('s').changes({ since: 0 }).next())).code).toBe(gone)
  })
})
