// A flush syncs the log before it drops segments, and a feed can open in between.
import { expect, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { read } from '../support/feeds.ts'

test.each([0, 1])('a feed that opens during a drop keeps its changes (historyBytes: %i)', async (historyBytes) => {
  await using db = await open(scratch(), { historyBytes })
  const { log, writer } = Database.componentsOf(db)
  const keys = ['a', 'b', 'c']
  for (const key of keys) await db.put(key, 'value')
  await log.prepare()
  expect(log.rotate()).toBe(true)
  let feed: ReturnType<typeof db.changes> | undefined
  const whenFree = writer.whenFree.bind(writer)
  const dropBelow = vi.spyOn(log, 'dropBelow')
  vi.spyOn(writer, 'whenFree').mockImplementation((work) => {
    if (dropBelow.mock.calls.length > 0) feed ??= db.changes({ since: 'start', follow: false })
    return whenFree(work)
  })
  await db.flush()
  expect(feed && (await read(feed))).toEqual(keys.map((key) => `put ${key}`))
})
