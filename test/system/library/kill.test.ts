// Kills writing processes with SIGKILL, repeatedly in one directory. The data in the page cache survives, so whatever
// the durability, every acknowledged write must be there. The keys of each writer must have the state after one of its
// writes: no write may be there in part, and none without the earlier ones. The same holds for the operations on
// collections. The seed determines the rounds, but not the moment of a kill.
import { watch } from 'node:fs'
import { expect, test } from 'vitest'
import native from '#native'
import { open } from '../../../lib/index.ts'
import { verify } from '../../../lib/repair/verify.ts'
import { openMemory } from '../../lib/support/databases.ts'
import { campaign, isInstrumented, meetsRareEvents, report, seedOf } from '../../support/campaign.ts'
import { sizeInCi } from '../../support/ci-size.ts'
import { scratch } from '../../support/directory.ts'
import { layoutAt } from '../../support/layouts.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { Expected, type Plan, WritingProcess } from '../support/rounds.ts'
import { writesOf } from '../support/workload.mjs'

const cycles = campaign('kill -9', { short: sizeInCi(10, 20), long: 1_000, instrumented: 8 })
const directory = scratch()

const seed = seedOf('kill -9')
const random = randomOf(seed)
const { below, oneOf } = drawsOf(random)

const counts = {
  kills: 0,
  killsInRecovery: 0,
  killsAtClose: 0,
  acknowledged: 0,
  readOnlyLooks: 0,
  verified: 0,
  valueFiles: 0
}

function planOf(round: number): Plan {
  return {
    directory,
    seed,
    round,
    writers: 1 + below(4),
    window: oneOf([1, 4, 16]),
    syncShare: oneOf([0, 0.1, 0.5, 0.98, 1]),
    writes: below(8) === 0 ? 1 + below(200) : 0,
    hasCollections: round > 2,
    options: {
      durability: oneOf(['interval', 'interval', 'sync', 'os'] as const),
      syncIntervalMs: oneOf([1, 10]),
      memtableBytes: oneOf([16 << 10, 64 << 10, 16 << 20]),
      tableBytes: 64 << 10,
      ...layoutAt(round)
    }
  }
}

/** Runs a plan and kills its process after a number of acknowledgements or of changes in the directory. */
async function killed(plan: Plan, { acknowledgements, changes }: { acknowledgements: number; changes: number }) {
  const child = new WritingProcess(plan)
  let seen = 0
  // Counting created and removed files places the kill inside a recovery, flush or compaction.
  const watcher = watch(directory, (event) => {
    if (event === 'rename' && ++seen === changes) child.kill()
  })
  const last = plan.writers === 0 ? 'open' : plan.writes > 0 ? oneOf(['closing', 'closed']) : ''
  await child.listen(() => {
    if (child.acknowledged >= acknowledgements || child.said.at(-1) === last) child.kill()
  })
  watcher.close()
  expect(child.said.filter((line) => /^(failed|stopped)/.test(line))).toEqual([])
  expect(child.errors).toEqual([])
  counts.kills++
  counts.acknowledged += child.acknowledged
  if (!child.said.includes('open')) counts.killsInRecovery++
  if (child.said.includes('closing')) counts.killsAtClose++
  return child
}

const never = Number.POSITIVE_INFINITY

test('every acknowledged write is there after a kill -9', async () => {
  const expected = new Expected()
  const startMs = performance.now()
  for (let round = 1; round <= cycles; round++) {
    const plan = planOf(round)
    const byChanges = below(3) === 0
    const child = await killed(plan, {
      acknowledgements: plan.writes > 0 ? never : 1 + below(byChanges ? 2000 : 300),
      changes: byChanges ? 1 + below(30) : never
    })
    // Some recoveries are killed too, before the check.
    while (below(4) === 0) await killed({ ...plan, writers: 0 }, { acknowledgements: never, changes: 1 + below(8) })
    const readOnly = below(3) === 0
    if (readOnly) counts.readOnlyLooks++
    const made = child.said.includes('open')
    // If the process was killed before it created the database, there is nothing to open read-only.
    if (!made && readOnly) continue
    const db = await open(directory, { readOnly })
    expect(await expected.look(db, 'acknowledged', child)).toEqual([])
    counts.valueFiles += db.stats().values.files
    await db.close()
    if (round % 10 > 0) continue
    expect(await verify(directory)).toMatchObject({ ok: true })
    counts.verified++
  }
  const { collectionOperations } = expected
  if (meetsRareEvents) expect(collectionOperations).toBeGreaterThan(0)
  const seconds = Math.round((performance.now() - startMs) / 1000)
  console.log(`kill -9: ${JSON.stringify({ cycles, ...counts, collectionOperations, seconds })}`)
  report('kill -9', { cycles, ...counts, collectionOperations, seconds })
  if (meetsRareEvents && !isInstrumented) expect(counts.valueFiles).toBeGreaterThan(0)
})

test('the check detects writes that are missing, partial or were never made', async () => {
  // The seed is fixed, because no check can detect the loss of a write that changes nothing, such as a `del` of a missing key.
  const plan = { ...planOf(1), seed: 1, writers: 1, window: 1 }
  const writes = writesOf({ ...plan, writer: 0 })
  const heard = (last: number) => () => ({ count: last, last, durable: 0 })
  await using db = await openMemory(native.memoryFileSystem())
  let last = 0
  let batch = { operations: [] as { key: string; type: string }[] }
  for (const { number, kind, operations } of writes) {
    await db.batch(operations as never)
    last = number
    batch = { operations }
    // Without its last put, this batch is there in part, and the state differs from the one before it.
    const puts = new Set(operations.filter(({ type }) => type === 'put').map(({ key }) => key))
    if (number > 50 && kind === 'batch' && operations.at(-1)?.type === 'put' && puts.size > 1) break
  }
  const faults = (from: Expected, acknowledged: number) =>
    from.look(db, 'acknowledged', { plan, heard: heard(acknowledged) })
  expect(await faults(new Expected(), last)).toEqual([])
  expect(await faults(new Expected(), last - 2)).toEqual([])
  expect((await faults(new Expected(), last + 1))[0]).toContain(`came to ${last}, but ${last + 1} must be there`)
  expect((await faults(new Expected(), last - 3))[0]).toContain('no state of its first')
  expect(await new Expected().look(db, 'durable', { plan, heard: heard(last + 1) })).toEqual([])
  await db.del(batch.operations.at(-1)?.key as string)
  expect((await faults(new Expected(), last))[0]).toContain('no state of its first')
})
