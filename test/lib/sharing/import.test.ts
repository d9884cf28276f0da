// The writer of an import, on a shared database.
import { expect, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { exclusiveWriterOf } from '../../../lib/database/exclusive-writer-of.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

test('it leaves the flush of frozen memtables to the owner', async () => {
  await using db = await open(scratch(), { shared: true })
  const writer = exclusiveWriterOf(db as Database<unknown, unknown>)
  writer.storeOf('').putHead(Buffer.from('key'), Buffer.from('value'), undefined, 0)
  const { tree, scheduler } = Database.componentsOf(db as Database<unknown, unknown>)
  const unflushed = { memtable: tree.memtable, upTo: { ...tree.version.flushed, index: 100 }, fullBytes: 0 }
  const frozen = vi.spyOn(tree, 'frozen', 'get').mockReturnValue([unflushed, unflushed])
  const wake = vi.spyOn(scheduler, 'wake')
  await writer.commit()
  frozen.mockRestore()
  expect(wake).not.toHaveBeenCalled()
  expect(await db.get('key')).toBe('value')
})
