// Two copies of one directory with the same archive.
import { cpSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { verifyBackup } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { archiveWorld } from '../../support/archives.ts'

const conflict = { code: 'VARVE_ARCHIVE_CONFLICT' }

async function cloned(isStopped: boolean) {
  const world = await archiveWorld()
  const [db, copy] = [await world.open(), scratch()]
  await world.write(db, 'a')
  await db.backupToArchive()
  await (isStopped ? db.close() : db.drain())
  cpSync(db.path, copy, { recursive: true })
  return { world, db, copy }
}

test.each(['running', 'stopped'])('the original takes its archive back from a clone of its %s disk', async (how) => {
  const { world, db, copy } = await cloned(how === 'stopped')
  const original = how === 'stopped' ? await world.open(db.path) : db
  await original.flushArchive()
  const clone = await world.open(copy, { keepMs: 0 })
  await world.write(clone, 'test')
  await clone.backupToArchive()
  await original.flushArchive()
  expect(world.errors.map(String)).toEqual([expect.stringContaining('taken it back')])
  await expect(world.write(clone, 'more')).rejects.toMatchObject(conflict)
  await clone.close()
  await expect(world.write(await world.open(copy), 'most')).rejects.toMatchObject(conflict)
  await world.write(original, 'b')
  expect(original.stats().archive).toMatchObject({ state: 'ok', series: 2 })
  expect([await world.keysAt(), await world.keysAt({ sequence: 0 })]).toEqual([['a', 'b'], []])
  await original.close()
  expect((await verifyBackup(world.url, world.bucket)).ok).toBe(true)
  await world.write(await world.open(scratch(), { restoreIfMissing: true }), 'c')
  expect(await world.keysAt()).toEqual([...'abc'])
})

test('if the original was stopped while its clone wrote, both say so until the operator decides', async () => {
  const { world, db, copy } = await cloned(true)
  let clone = await world.open(copy)
  await world.write(clone, 'b')
  const returns = async () => {
    await using original = await world.open(db.path)
    await expect(world.write(original, 'x')).rejects.toMatchObject(conflict)
  }
  await returns()
  await world.write(clone, 'c')
  expect(world.codes()).toEqual([conflict.code, 'VARVE_BUCKET'])
  await clone.close()
  // Two days later, a base is due.
  world.time.nowMs += 2 * 86_400_000
  clone = await world.open(copy, { keepMs: 0 })
  await world.write(clone, 'd')
  expect(clone.stats().archive).toMatchObject({ state: 'failing', error: expect.stringContaining('backup --archive') })
  await clone.close()
  expect(await world.keysAt({ sequence: 1 })).toEqual(['a'])
  clone = await world.open(copy)
  await clone.backupToArchive()
  await returns()
  await world.write(clone, 'e')
  expect([clone.stats().archive?.state, await world.keysAt()]).toEqual(['ok', [...'abcde']])
})

test('a moved directory continues its timeline, and an old clone at its former path changes nothing', async () => {
  const { world, db, copy } = await cloned(true)
  const again = await world.open(db.path)
  await world.write(again, 'b')
  await again.close()
  const path = join(scratch(), 'moved')
  renameSync(db.path, path)
  renameSync(copy, db.path)
  const moved = await world.open(path)
  await world.write(moved, 'c')
  await expect(world.write(await world.open(db.path), 'x')).rejects.toMatchObject(conflict)
  await world.write(moved, 'd')
  expect(moved.stats().archive).toMatchObject({ state: 'ok', series: 1, failures: 0 })
})

test('a volume that gets a new location at each start reports nothing, whether it writes or not', async () => {
  const world = await archiveWorld()
  let path = scratch()
  for (const key of ['a', 'b', undefined, 'c']) {
    const db = await world.open(path)
    if (key !== undefined) await world.write(db, key)
    await db.flushArchive()
    expect(db.stats().archive).toMatchObject({ state: 'ok', series: 1, failures: 0 })
    await db.backupToArchive()
    await db.close()
    path = join(scratch(), 'moved')
    renameSync(db.path, path)
  }
  expect([world.errors, await world.keysAt()]).toEqual([[], [...'abc']])
})
