// A disk call fails, once or for a while. Afterwards the database is well again without a new open: every call settles,
// every key can be read, compactions catch up, and the health is 'ok'. It begins with tables that are not loaded yet.
// Indexes, a cache, expiries and a change feed have to catch up too.
import { constants } from 'node:os'
import { beforeAll, expect, test } from 'vitest'
import { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { keyA } from '../../../lib/support/encryption.ts'
import { type Fault, FaultRun } from '../../../lib/support/fault-run.ts'
import { FeatureLoad } from '../../../lib/support/feature-load.ts'
import { type Files, filesOf, Machine, machineTime, machineWith, useMachineTime } from '../../../lib/support/machine.ts'
import { meetsRareEvents, progress, report, seedCountOf, seedOf } from '../../../support/campaign.ts'
import { layoutAt, noise } from '../../../support/layouts.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

const seeds = seedCountOf('recovery', { short: 8, long: 300 })
const { EIO, ENOSPC, EMFILE } = constants.errno
/** The masks are those of native/testing/memory_disk.h. */
const kinds = [
  { name: 'EIO', errno: EIO, operations: 255 },
  { name: 'EIO of reads', errno: EIO, operations: 2 },
  { name: 'EIO of opens and reads', errno: EIO, operations: 1 | 2 },
  { name: 'EIO of all but writes and syncs', errno: EIO, operations: 1 | 2 | 32 | 128 },
  { name: 'EIO after half a write', errno: EIO, operations: 4, shortWrite: true },
  { name: 'ENOSPC', errno: ENOSPC, operations: 4 | 8 | 16 | 32 },
  { name: 'ENOSPC after half a write', errno: ENOSPC, operations: 4, shortWrite: true },
  { name: 'EMFILE', errno: EMFILE, operations: 1 }
] as const
/** A database with more than 64 tables loads them at their first read. */
const oldKeys = Array.from({ length: 70 }, (_, i) => `old ${100 + i}`)
const oldValues = oldKeys.map((key) => noise(key, 33_000))
const readOld = async (db: Database): Promise<unknown[]> => db.space('old').getMany(oldKeys)
/** The manual names these causes: the log or the manifest could not be written. */
const documentedPoison = /cannot (write|sync|rename|allocate|truncate).*\(\/data(\/(\d+\.wal|MANIFEST|CURRENT)|\))/

beforeAll(useMachineTime)

async function oldFiles(key: OpenOptions): Promise<Files> {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ ...key, tableBytes: 32 << 10, compression: 'none', largeValueBytes: 0 }))
  await machine.run(FeatureLoad.prepare(db))
  for (const [i, one] of oldKeys.entries()) {
    await machine.run(db.space('old').put(one, oldValues[i] as string))
    await machine.run(db.flush())
  }
  await machine.run(db.close())
  const files = await filesOf(machine)
  expect([...files.keys()].filter((name) => name.endsWith('.sst')).length).toBeGreaterThan(64)
  machine.release()
  return files
}

async function checkWell(machine: Machine, db: Database, load: FeatureLoad): Promise<void> {
  const { tree, scheduler } = Database.componentsOf(db)
  expect({ health: db.health, damage: db.stats().damage }).toEqual({ health: 'ok', damage: undefined })
  expect({ aside: tree.aside.size, hasWork: scheduler.hasWork }).toEqual({ aside: 0, hasWork: false })
  await machine.run(load.check(db))
  await machine.run(db.put('after', 'the fault', { sync: true }))
  await machine.run(db.flush())
}

async function run(files: Files, key: OpenOptions, fault: Fault, n: number) {
  const one = new FaultRun(1, 0, fault, machineWith(files))
  const { machine } = one
  const load = new FeatureLoad()
  const startMs = machineTime().nowMs
  const clock = (): number => 1_700_000_000_000 + Math.floor(machineTime().nowMs - startMs)
  const options = { ...key, clock, logExpiries: true, historyBytes: 16 << 20 }
  const { db, calls } = await one.workAndRecover(n, options, { before: [readOld, ...load.before], after: load.after })
  if (db !== undefined) {
    expect((await machine.run(readOld(db))).every((value, i) => value === oldValues[i])).toBe(true)
    if (one.poison === undefined) await checkWell(machine, db, load)
    else expect(one.poison.message).toMatch(documentedPoison)
    await machine.run(db.close())
  }
  machine.release()
  return { calls, outcome: db === undefined ? 'unopened' : one.poison ? 'poisoned' : 'well' } as const
}

test.each([
  ['plain', {}],
  ['encrypted', { encryptionKey: keyA }]
])('a database recovers from a transient fault by itself: %s', async (name, key) => {
  const files = await oldFiles(key)
  const first = seedOf('recovery')
  const callsByMask = new Map<number, number>()
  const counts = { unopened: 0, poisoned: 0, well: 0 }
  const violations: string[] = []
  for (let seed = first; seed < first + seeds; seed++) {
    progress(`recovery, ${name}: seed ${seed - first + 1} of ${seeds}`)
    const { below } = drawsOf(randomOf(seed))
    const kind = kinds[seed % kinds.length] as (typeof kinds)[number]
    const { operations } = kind
    const fault = { shortWrite: false, ...kind, forever: below(2) === 0, layout: layoutAt(0) }
    const count = callsByMask.get(operations) ?? (await run(files, key, fault, 0)).calls
    callsByMask.set(operations, count)
    const n = 1 + below(count)
    await run(files, key, { ...fault, layout: layoutAt(seed) }, n).then(
      ({ outcome }) => counts[outcome]++,
      (error) =>
        violations.push(
          `seed ${seed}: ${kind.name}, ${fault.forever ? 'from' : 'at'} call ${n}: ${error} ${JSON.stringify(error.actual)}`
        )
    )
  }
  console.log(`recovery, ${name}: ${JSON.stringify(counts)}`)
  report(`recovery ${name}`, counts)
  expect(violations).toEqual([])
  if (meetsRareEvents) expect(counts.well).toBeGreaterThan(0)
})
