// Copies of a shared database, whose tables the owner pins.
import { expect, test, vi } from 'vitest'
import { Cancellation } from '../../../lib/backup/copies/cancellation.ts'
import { transferTables } from '../../../lib/backup/copies/transfer.ts'
import { Database } from '../../../lib/database/database.ts'
import { tableName } from '../../../lib/disk/files.ts'
import { filesOf, type TableFile, type Version } from '../../../lib/engine/tree/version.ts'
import { VersionPins } from '../../../lib/engine/tree/version-pins.ts'
import { scratch } from '../../support/directory.ts'
import { hurry } from '../support/hurry.ts'
import { replaceTables, tableNamesOf, writeTables } from '../support/long-copies.ts'
import { codeOf, inThread, join, pair } from '../support/sharers.ts'

/** Runs `meanwhile` before it reads each table. Resolves to the number of tables in each version that it has begun. */
function transfer(db: Database, meanwhile: (added: number) => Promise<unknown>): Promise<number[]> {
  return Database.componentsOf(db).admin.copy(async (source) => {
    const counts: number[] = []
    let added = 0
    const prepare = async ({ levels }: Version) => {
      counts.push(filesOf(levels).length)
      return filesOf(levels)
    }
    const add = async ({ number }: TableFile) => {
      await meanwhile(added++)
      await source.disk.stat(`${db.path}/${tableName(number)}`)
    }
    await transferTables(source, { tablesAtOnce: 1, prepare, add }, {}, new Cancellation('The copy'))
    return counts
  })
}

const untilTables = (db: Database, count: number) => expect.poll(() => tableNamesOf(db)).toHaveLength(count)

test.each(['owner', 'db'] as const)('each replaced table is removed when the copy of %s has it', async (who) => {
  const db = (await pair())[who]
  await writeTables(db)
  const meanwhile = (added: number) => (added === 0 ? replaceTables(db) : untilTables(db, 4 - added))
  expect(await transfer(db, meanwhile)).toEqual([3])
  await untilTables(db, 1)
})

test('a copy gives way, and ends with a newer version', async () => {
  const { owner, db } = await pair()
  await writeTables(db)
  using pinning = vi.spyOn(VersionPins.prototype, 'pinForCopy')
  const counts = await transfer(db, async (added) => {
    if (added > 0) return
    await replaceTables(owner)
    expect((pinning.mock.contexts[0] as VersionPins).giveWay(1)).toBe(true)
    await replaceTables(owner)
    await untilTables(db, 1)
  })
  expect(counts).toEqual([3, 1])
})

test('a copy whose owner is killed continues with the next one', async () => {
  const path = scratch()
  const [thread, db] = [await inThread(path), await join(path)]
  await writeTables(db)
  const change = () => thread.kill().then(() => replaceTables(db).then(() => untilTables(db, 1)))
  expect(await transfer(db, async (added) => added === 1 && change())).toEqual([3, 1])
})

test.each(['before', 'during'])('an owner that pauses %s a copy keeps no table afterwards', async (when) => {
  const path = scratch()
  const [thread, db] = [await inThread(path), await join(path)]
  await writeTables(db)
  const passTimeout = async (call: () => Promise<unknown>): Promise<void> => {
    const calm = hurry()
    expect(await codeOf(call)).toBe('VARVE_OWNER_TIMEOUT')
    calm()
  }
  const sockets = () => process.getActiveResourcesInfo().filter((name) => name === 'PipeWrap').length
  const idleSockets = sockets()
  const pause = (call: () => Promise<unknown>) => thread.hang().then(() => passTimeout(call))
  if (when === 'before') await pause(() => transfer(db, async () => {}))
  else expect(await transfer(db, async (added) => added === 0 && pause(() => db.flush()))).toEqual([3])
  await passTimeout(() => db.flush())
  // Once the other questions have timed out, nothing keeps the process from ending.
  const calm = hurry()
  await expect.poll(sockets).toBeLessThanOrEqual(idleSockets)
  calm()
  await thread.resume()
  await replaceTables(db)
  await untilTables(db, 1)
})
