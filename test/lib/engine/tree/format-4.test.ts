// Format 4: a database gets it with the first expiry of a hash field, and it and all of its copies keep it.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { putFlags } from '../../../../lib/base/source.ts'
import { open, repair, restore } from '../../../../lib/index.ts'
import { batchesOf, formatOfEntry } from '../../../../lib/member/member.ts'
import { scratch } from '../../../support/directory.ts'

const day = { ttl: 86_400_000 }

async function formatOf(path: string): Promise<number> {
  await using db = await open(path, { readOnly: true })
  return db.dataFormat
}

test('only the expiry of a field raises it, and checkpoints and backups keep it', async () => {
  const [checkpoint, backups, restored] = [scratch(), scratch(), scratch()]
  await using db = await open(scratch())
  await db.hash('h').set('a', '1')
  await db.touch('h', day)
  await db.hash('h').persist('a')
  expect(await formatOf(db.path)).toBe(3)
  await db.hash('h').touch('a', day)
  await db.del('h')
  await db.compact()
  await db.checkpoint(checkpoint)
  await db.backup(backups)
  await restore(backups, restored)
  expect(await Promise.all([db.path, checkpoint, restored].map(formatOf))).toEqual([4, 4, 4])
})

test('requests for both formats at once end with the later one', async () => {
  await using db = await open(scratch())
  await Promise.all([db.prepareFormat(3), db.prepareFormat(4), db.prepareFormat(3)])
  expect(await formatOf(db.path)).toBe(4)
})

test.each(['log', 'table'])('a repair without a manifest finds it by a head in a %s', async (place) => {
  const db = await open(scratch())
  await db.hash('h').set('a', '1', day)
  if (place === 'table') await db.flush()
  await db.close()
  for (const name of readdirSync(db.path)) if (name.startsWith('MANIFEST')) rmSync(join(db.path, name))
  await repair(db.path)
  expect(await formatOf(db.path)).toBe(4)
})

test('a follower finds such a head behind other operations, and takes no string for one', () => {
  const headWith = (flags: number): Buffer => Buffer.concat([Buffer.of(1, flags), Buffer.alloc(300)])
  const entryWith = (...heads: Buffer[]) =>
    batchesOf((batch) => {
      batch.put(1, 'k'.repeat(200), headWith(4), 5_000)
      batch.del(1, 'gone')
      batch.deleteRange(1, Buffer.from('a'), Buffer.from('b'))
      for (const [i, head] of heads.entries()) batch.put(1, 'h', head, i * 5_000, putFlags.typed)
    }, 1)
  const entries = [entryWith(), entryWith(headWith(3)), entryWith(headWith(4)), entryWith(headWith(0), headWith(7))]
  expect(entries.map((entry) => formatOfEntry(entry))).toEqual([1, 3, 4, 4])
})
