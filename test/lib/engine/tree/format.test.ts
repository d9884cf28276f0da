// A directory takes format 5 with its first write, and never by being read. test/system/beside-release/first-write.test.ts has
// the directories of the releases.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test, vi } from 'vitest'
import native from '#native'
import { Installer } from '../../../../lib/engine/tree/installer.ts'
import { type Database, open, repair, restore, verify } from '../../../../lib/index.ts'
import { becomeMember } from '../../../../lib/member/member.ts'
import { inspectLevels, inspectWal } from '../../../../lib/repair/inspect.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf, openMemory } from '../../support/databases.ts'
import { cataloguedFormats, formatAt, formatIn, stateFormat, withFormat } from '../../support/formats.ts'
import { putHead } from '../../support/heads.ts'
import { filesOf, Machine, machineWith, useMachineTime } from '../../support/machine.ts'
import { newMember } from '../../support/members.ts'

const long = 'v'.repeat(100_000)
const manifestsOf = (path: string): string[] => readdirSync(path).filter((name) => name.startsWith('MANIFEST'))

/** A closed database of format 1, whose log has a value that belongs into a value file. */
async function old(): Promise<string> {
  const db = await open(scratch())
  await db.put('a', long.slice(0, 10_000))
  await db.close()
  stateFormat(db.path, 1)
  return db.path
}

test('a new directory has format 5', async () => {
  await using db = await open(scratch())
  expect(formatAt(db.path)).toBe(5)
})

test('reads, flushes, copies and checks keep the format, and write only files that it allows', async () => {
  const [path, checkpoint, backups, restored] = [await old(), scratch(), scratch(), scratch()]
  {
    await using db = await open(path, { compression: 'zstd' })
    await Promise.all([db.get('a'), db.hash('h').get('a'), db.space('other').get('a'), db.batch([])])
    await db.transaction((tx) => tx.get('a'))
    await db.flush()
    await db.checkpoint(checkpoint)
    await db.backup(backups)
    expect(db.describe()).toMatch(/\.sst/)
    expect(db.describe()).not.toMatch(/compressed|values:/)
  }
  expect([(await verify(path)).ok, (await repair(path)).ok]).toEqual([true, true])
  await restore(backups, restored)
  await becomeMember(checkpoint, newMember)
  expect([...[path, checkpoint, restored].map(formatAt), ...cataloguedFormats(backups)]).toEqual([1, 1, 1, 1])
})

const writes: Record<string, (db: Database) => unknown> = {
  put: (db) => db.put('b', '1'),
  'a large put': (db) => db.put('b', long.repeat(30)),
  del: (db) => db.del('a'),
  increment: (db) => db.increment('n'),
  transaction: (db) => db.transaction((tx) => tx.put('b', '1')),
  'a field that expires': (db) => db.hash('h').set('f', '1', { ttl: 1e9 })
}
const ownersWrites: typeof writes = {
  putSync: (db) => db.putSync('b', '1'),
  'a put before a synchronous read': (db) => Promise.all([db.put('b', '1'), expect(db.getSync('b')).toBe('1')]),
  load: (db) => db.load(Array.from({ length: 300 }, (_, i) => [`k${i}`, long] as const)),
  compact: (db) => db.compact(),
  'an index': (db) => db.index('n', 'n', { hashes: true }).ready
}

test.each(Object.entries({ ...writes, ...ownersWrites }))('%s raises it', async (_, write) => {
  await using db = await open(await old())
  await write(db)
  expect([formatAt(db.path), db.dataFormat]).toEqual([5, 5])
})

test.each(Object.entries(writes))('%s of an attached thread or a sharing process raises it', async (_, write) => {
  for (const isShared of [false, true]) {
    await using owner = await open(await old(), { shared: isShared })
    await using db = await open(owner.path, isShared ? { shared: true } : { attach: true })
    expect([await db.has('a'), formatAt(owner.path)]).toEqual([true, 1])
    await write(db)
    expect(formatAt(owner.path)).toBe(5)
    await db.put('last', '1')
    expect([await db.get('last'), await owner.get('last')]).toEqual(['1', '1'])
  }
})

test('the first writes wait for one manifest without blocking, and keep their order', async () => {
  await using db = await open(await old())
  await using reader = await open(db.path, { readOnly: true })
  const statedAtRaise: number[] = []
  const { raiseFormatNow } = Installer.prototype
  using _ = vi.spyOn(Installer.prototype, 'raiseFormatNow').mockImplementation(function (this: Installer) {
    statedAtRaise.push(db.dataFormat)
    raiseFormatNow.call(this)
  })
  const calls = [db.put('b', '1'), db.get('b'), db.put('b', '2'), db.get('b')]
  expect(await Promise.all(calls)).toEqual([undefined, '1', undefined, '2'])
  const manifests = manifestsOf(db.path)
  await db.put('b', '3')
  expect([statedAtRaise, manifestsOf(db.path)]).toEqual([[5], manifests])
  await reader.refresh()
  expect(await reader.get('b')).toBe('3')
})

test('a close waits for the first write', async () => {
  const db = await open(await old())
  await Promise.all([db.put('b', '1'), db.close()])
  await using again = await open(db.path, { readOnly: true })
  expect([again.dataFormat, await again.get('b')]).toEqual([5, '1'])
})

test('a restore that replays an archive has format 5', async () => {
  const [url, restored] = [pathToFileURL(scratch()).href, scratch()]
  {
    await using db = await open(await old(), { archive: { url } })
    await db.flushArchive()
    expect(formatAt(db.path)).toBe(1)
    await db.hash('h').set('f', long)
  }
  await restore(url, restored)
  await using db = await open(restored, { readOnly: true })
  expect([db.dataFormat, await db.hash('h').get('f')]).toEqual([5, long])
})

test.each([
  ['log', 5],
  ['table', 5],
  ['nulls', 6]
])('a repair without a manifest finds a collection (%s), and states format %i', async (place, format) => {
  const db = await open(scratch())
  await db.hash('h').set('a', '1', { ttl: 1e9 })
  if (place === 'table') await db.flush()
  if (place === 'nulls') await db.index('n', 'n', { hashes: true, nulls: true }).ready
  await db.close()
  for (const name of manifestsOf(db.path)) rmSync(join(db.path, name))
  await repair(db.path)
  expect([formatAt(db.path), (await verify(db.path)).collections?.count]).toEqual([format, 1])
})

test('verify reports no collections of a database without them', async () => {
  const db = await open(scratch())
  await db.put('a', '1').finally(() => db.close())
  expect(await verify(db.path)).not.toHaveProperty('collections')
})

test('inspect shows the format and the heads', async () => {
  const lines: string[] = []
  await using db = await open(scratch())
  await putHead(db, 'h')
  await inspectWal(db.path, (line) => lines.push(line))
  await db.flush()
  await inspectLevels(db.path, (line) => lines.push(line))
  expect(lines.join('\n')).toMatch(/head "\\x01h" 5 B.* 1 heads of collections\n.*format: 5/s)
})

async function oldFiles(): ReturnType<typeof filesOf> {
  useMachineTime()
  const machine = new Machine(1)
  const db = await machine.run(machine.open({}))
  await machine.run(db.put('a', '1'))
  await machine.run(db.close())
  return withFormat(await filesOf(machine), 1)
}

test('after a power cut at any moment, the first write is there only with the format', async () => {
  const files = await oldFiles()
  const seen = new Set<string>()
  for (let atCall = 1, isWritten = false; !isWritten; atCall++) {
    const machine = machineWith(files)
    const db = await machine.run(machine.open({ durability: 'sync' }))
    native.memoryFaults(machine.fs, { atCall, forever: true })
    const [outcome] = await machine.run(Promise.allSettled([db.set('s').add('m')]))
    isWritten = outcome.status === 'fulfilled'
    await machine.run(db.close().catch(() => undefined))
    native.memoryCrash(machine.fs, atCall)
    native.memoryFaults(machine.fs, null)
    const format = formatIn(await filesOf(machine))
    const again = await machine.run(machine.open({}))
    seen.add(`${format} ${await machine.run(again.has('s'))}`)
    expect(await machine.run(again.get('a'))).toBe('1')
    await machine.run(again.close())
    machine.release()
  }
  expect([...seen].sort()).toEqual(['1 false', '5 false', '5 true'])
})

test('a full disk refuses the first write, which succeeds later', async () => {
  const { fs } = machineWith(await oldFiles())
  await using db = await openMemory(fs)
  native.memoryCapacity(fs, 1)
  for (const write of [() => db.del('a'), () => db.delSync('a')])
    expect((await failureOf(write)).code).toBe('VARVE_DISK_FULL')
  expect([db.dataFormat, await db.get('a')]).toEqual([1, '1'])
  native.memoryCapacity(fs, 2 ** 40)
  await db.resume()
  await db.del('a')
  expect([db.dataFormat, await db.get('a')]).toEqual([5, undefined])
})
