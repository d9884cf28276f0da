// A program may repeat a call until a timer or a request changes its result, as when it waits for a lock.
import { describe, expect, test } from 'vitest'
import { type Database, open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'

const calls: Record<string, (db: Database<string, string>) => Promise<unknown>> = {
  putIf: (db) => db.putIf('lock', 'mine', { value: 'free' }),
  delIf: (db) => db.delIf('lock', { value: 'mine' }),
  persist: (db) => db.persist('lock'),
  decide: (db) => db.decide(['lock'], () => ({ result: false })),
  transaction: (db) => db.transaction((tx) => tx.get('lock')),
  'a pop of an empty list': (db) => db.list('jobs').pop()
}
// No machine makes this many calls in the millisecond after which they pause.
const callsMax = 50_000

describe.each([false, true])('with shared: %s', (shared) => {
  test.each(Object.entries(calls))('the event loop goes on while %s writes nothing', async (_, call) => {
    await using db = await open(scratch(), { shared })
    await db.put('lock', 'taken')
    await call(db)
    let hasTurned = false
    setImmediate(() => setImmediate(() => (hasTurned = true)))
    for (let count = 0; count < callsMax && !hasTurned; count++) await call(db)
    expect(hasTurned).toBe(true)
  })
})
