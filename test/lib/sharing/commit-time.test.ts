// The owner checks the commit of an attached thread at that thread's time. Its own time must not change by that.
import { expect, onTestFinished, test } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

const startMs = 1_700_000_000_000

async function ownerAndThread() {
  const path = scratch()
  const dates = { owner: startMs, other: startMs }
  const opened = async (name: keyof typeof dates): Promise<Database> => {
    const db = await open(path, { attach: name === 'other', durability: 'os', clock: () => dates[name] })
    onTestFinished(() => db.close())
    return db
  }
  const owner = await opened('owner')
  const other = await opened('other')
  await owner.put('session', 'alive', { ttl: 5_000 })
  const commit = (meanwhile: () => void) =>
    other.transaction(async (tx) => {
      await tx.get('count')
      meanwhile()
      tx.put('count', '1')
    })
  return { dates, owner, commit }
}

test('a commit does not take the time of the owner back', async () => {
  const { dates, owner, commit } = await ownerAndThread()
  dates.other += 1
  await commit(() => {
    dates.owner = startMs + 6_000
  })
  expect(await owner.get('session')).toBeUndefined()
})

test('the commit of a thread whose clock is ahead lets no entry expire early', async () => {
  const { dates, owner, commit } = await ownerAndThread()
  dates.other += 6_000
  await commit(() => {})
  dates.owner += 1
  expect(await owner.get('session')).toBe('alive')
})
