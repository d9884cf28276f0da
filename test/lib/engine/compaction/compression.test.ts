// Compressed tables: they are smaller, every copy of the database can be read, and its format number keeps out versions
// that cannot read them.
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type Database, type OpenOptions, open, repair, restore, verify, verifyBackup } from '../../../../lib/index.ts'
import { inspectLevels, inspectManifest } from '../../../../lib/repair/inspect.ts'
import { scratch } from '../../../support/directory.ts'
import { format1 } from '../../../support/layouts.ts'

const count = 3_000
const keyOf = (i: number): string => String(i).padStart(6, '0')
const valueOfKey = (i: number): string =>
  JSON.stringify({ id: i, name: `user ${i}`, text: 'always the same words '.repeat(10) })

async function fill(db: Database): Promise<void> {
  for (let i = 0; i < count; i += 100) {
    await db.batch(
      Array.from({ length: 100 }, (_, j) => ({ type: 'put', key: keyOf(i + j), value: valueOfKey(i + j) }))
    )
  }
  await db.compact()
}

async function expectAll(path: string, options: OpenOptions = {}): Promise<void> {
  await using db = await open(path, { createIfMissing: false, ...options })
  const entries = await db.iterator().all()
  expect(entries).toHaveLength(count)
  for (const [i, entry] of entries.entries()) expect(entry).toEqual([keyOf(i), valueOfKey(i)])
  expect(await db.get(keyOf(17))).toBe(valueOfKey(17))
}

const tableBytes = (path: string): number =>
  readdirSync(path)
    .filter((name) => name.endsWith('.sst'))
    .reduce((sum, name) => sum + statSync(join(path, name)).size, 0)

describe('compression', () => {
  test.each(['lz4', 'zstd'] as const)('%s shrinks tables', async (compression) => {
    const [plain, compressed] = [scratch(), scratch()]
    const db = await open(compressed, { compression })
    await fill(db)
    await db.close()
    const other = await open(plain, format1)
    await fill(other)
    await other.close()
    expect(tableBytes(compressed)).toBeLessThan(tableBytes(plain) / 3)
    expect(await verify(compressed)).toMatchObject({ ok: true })
  })

  test('tables are read whatever the option says, and compact() removes their compression', async () => {
    const path = scratch()
    const db = await open(path, { compression: 'lz4' })
    await fill(db)
    await db.close()
    await expectAll(path)
    await expectAll(path, { readOnly: true })
    await expectAll(path, { blockCacheBytes: 0 })
    const plain = await open(path, format1)
    await plain.compact()
    expect(plain.describe()).not.toContain('compressed')
    await plain.close()
    await expectAll(path)
  })

  test('checkpoints, backups and repairs have the same content', async () => {
    const [path, copy, repository, restored, repaired] = [scratch(), scratch(), scratch(), scratch(), scratch()]
    const db = await open(path, { compression: 'lz4' })
    await fill(db)
    await db.checkpoint(copy)
    await db.backup(repository)
    await db.close()
    await expectAll(copy)
    expect(await verifyBackup(repository)).toMatchObject({ ok: true })
    await restore(repository, restored)
    await expectAll(restored)
    {
      await using again = await open(path, { createIfMissing: false })
      await again.checkpoint(repaired)
    }
    await repair(repaired)
    await expectAll(repaired)
  })

  test('the inspect functions show the format and the compressed blocks', async () => {
    const path = scratch()
    {
      await using db = await open(path, { compression: 'lz4' })
      await fill(db)
    }
    const lines: string[] = []
    await inspectManifest(path, (line) => lines.push(line))
    expect(lines[1]).toMatch(/^ {2}\{"format":5,/)
    await inspectLevels(path, (line) => lines.push(line))
    expect(lines.join('\n')).toMatch(/\.sst .* \d+ compressed blocks/)
  })

  test('tableBytes counts values without compression', async () => {
    await using db = await open(scratch(), { tableBytes: 100_000 })
    await fill(db)
    expect(db.stats().levels.at(-1)?.tables).toBe(8)
  })

  test('an unknown name is refused', async () => {
    await expect(open(scratch(), { compression: 'zip' as 'lz4' })).rejects.toThrow(/compression must be/)
  })
})
