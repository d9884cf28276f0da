// A sweep and the removal of fields are stopped once they have ended the process twice at the same place.
// test/system/server/stopped-work.test.ts kills real processes in a build and in an eviction.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { allTimers } from '../../../lib/collections/structures/subkeys.ts'
import type { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { noteOrphans } from '../../../lib/indexes/model/records.ts'
import { sinkOf } from '../../../lib/indexes/model/sink.ts'
import { scratch } from '../../support/directory.ts'
import { endWithin, stoppedReason } from '../../support/fatal-work.ts'

type Db = Database<string, unknown>

async function opened(path: string): Promise<Db> {
  const db = await open<string, unknown>(path, { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  return db.on('background-error', () => undefined)
}

/** `cause` gives the work something to do, and `isDone` tells whether it has done that. */
async function expectStop(subject: string, cause: (db: Db) => Promise<unknown>, isDone: (db: Db) => boolean) {
  const path = scratch()
  let db: Db
  for (const work of [cause, undefined]) {
    const start = async (): Promise<void> => {
      db = await opened(path)
      await work?.(db)
    }
    await endWithin(subject, path, start, () => db.close())
  }
  db = await opened(path)
  await expect.poll(() => db.stats().stoppedWork).toEqual([expect.stringMatching(stoppedReason)])
  expect([db.stats().stoppedWork?.[0]?.startsWith(subject), isDone(db)]).toEqual([true, false])
  await db.put('other', { n: 2 })
  expect(await db.index('n').get(2)).toEqual({ n: 2 })
  await db.close()
  for (const name of readdirSync(path)) if (name.startsWith('.stopped-')) rmSync(join(path, name))
  db = await opened(path)
  await expect.poll(() => isDone(db)).toBe(true)
}

test('a sweep is stopped until its file is deleted', () =>
  expectStop(
    'The sweep',
    async (db) => {
      const { live, ready } = db.index('n', 'n')
      await Promise.all([ready, db.put('a', { n: 1, padding: 'x'.repeat(2_000) })])
      await db.writeBatch((batch) => noteOrphans(sinkOf(batch), 0, live.record.id), false)
      live.orphanGc.addWholeIndex()
    },
    (db) => db.index('n').live.isOrphanFree
  ))

test('so is the removal of expired fields', () =>
  expectStop(
    'The removal',
    async (db) => {
      await db.index('n', 'n', { hashes: true }).ready
      await db.hash('h').set('kept', 1)
      await db.hash('h').set('n', 1, { ttl: 50 })
    },
    (db) =>
      db.index('n').live.store.sourceOf(0, true).source.page(0, allTimers, { entriesMax: 1, bytesMax: 1 }).entries
        .length === 0
  ))
