// Crashes a database while real threads write, flush and compact. It must reopen with the state after a whole number of
// writes, which includes all acknowledged ones. The metamorphic test waits for its writes before a crash, and the mixed
// model has neither threads nor batches that are large enough for the write queue.
import { expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import { openMemory } from '../../../lib/support/databases.ts'
import { ascending, scattered } from '../../../lib/support/metamorphic/keys.ts'
import { optionSets } from '../../../lib/support/metamorphic/options.ts'
import { Tally } from '../../../lib/support/tally.ts'
import { campaign, isInstrumented, meetsRareEvents, progress, report, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

type Change = { type: 'put'; key: string; value: string } | { type: 'del'; key: string }
type State = Map<string, string | undefined>
type Below = (n: number) => number

/** The writes of one process, and how many of them are acknowledged as written and as durable. */
interface History {
  readonly writes: (readonly Change[])[]
  written: number
  durable: number
  /** The writes before the last flush that has resolved. It does not vouch for one that was rejected. */
  flushed: number
}

const crashesPerDatabase = 12
const textOptions = optionSets.map(({ options }) => options).filter(({ keyEncoding }) => keyEncoding === undefined)

/** Returns while the last calls are still under way. */
async function work(db: Database, syncsAll: boolean, below: Below): Promise<History> {
  const history: History = { writes: [], written: 0, durable: 0, flushed: 0 }
  const track = async (call: Promise<void>, isDurable: boolean): Promise<void> => {
    const count = history.writes.length
    await call
    history.written = Math.max(history.written, count)
    if (isDurable) history.durable = Math.max(history.durable, count)
  }
  const flush = async (): Promise<void> => {
    const count = history.writes.length
    await db.flush()
    history.flushed = Math.max(history.flushed, count)
  }
  // Tables with ascending keys do not overlap, so compactions move them without rewriting.
  let position = below(3) === 0 ? below(ascending.length) : ascending.length
  const change = (): Change => {
    const key = ascending[position++] ?? (scattered[below(scattered.length)] as string)
    const die = below(2000)
    const value = `${below(1e9)}${'v'.repeat(die === 0 ? 40_000 : die < 20 ? 5000 : below(90))}`
    return below(4) === 0 ? { type: 'del', key } : { type: 'put', key, value }
  }
  const write = (length: number): Promise<void> => {
    const [changes, sync] = [Array.from({ length }, change), below(20) === 0]
    history.writes.push(changes)
    const only = length === 1 ? changes[0] : undefined
    const single = only?.type === 'put' ? db.put(only.key, only.value, { sync }) : only && db.del(only.key, { sync })
    return track(single ?? db.batch(changes, { sync }), sync || syncsAll)
  }
  const call = (die: number): Promise<void> => {
    if (die === 0) return write(1500)
    if (die === 1) return db.compact(below(3) === 0 ? {} : { gte: change().key })
    return die < 6 ? flush() : write(die < 140 ? below(40) : 1)
  }
  for (let left = below(400); left >= 0; left--) {
    // Long batches, compactions and flushes are rare, except just before the crash.
    const done = call(below(left < 2 ? 16 : 400))
    done.catch(() => undefined)
    // The writer ends its group at any `await`, so the next call may find this one still queued.
    const wait = below(3)
    if (wait > 0) await (wait === 1 ? done : undefined)
  }
  for (let turns = below(4); turns > 0; turns--) await new Promise(setImmediate)
  return history
}

/** The largest number of writes that leads from `before` to `found`; -1 if that state never existed. */
function wholeWritesIn(found: State, before: State, { writes }: History): number {
  const state = new Map(before)
  let wrong = [...new Set([...state.keys(), ...found.keys()])].filter((key) => state.get(key) !== found.get(key)).length
  let count = wrong === 0 ? 0 : -1
  for (const [at, changes] of writes.entries()) {
    for (const change of changes) {
      const [value, stored] = [change.type === 'put' ? change.value : undefined, found.get(change.key)]
      wrong += Number(value !== stored) - Number(state.get(change.key) !== stored)
      state.set(change.key, value)
    }
    if (wrong === 0) count = at + 1
  }
  return count
}

async function crashRepeatedly(below: Below, tally: Tally): Promise<void> {
  const fs = native.memoryFileSystem()
  let options = textOptions[0]
  let db = await openMemory(fs, options)
  let state: State = new Map()
  try {
    for (let crash = 0; crash < crashesPerDatabase; crash++) {
      const history = await work(db, options?.durability === 'sync', below)
      const isKill = below(3) === 0
      tally.add(db.stats())
      tally.crashes++
      // From here on, no write of the dead process reaches the disk.
      native.memoryFaults(fs, { atCall: 1, forever: true })
      if (isKill) native.memoryKill(fs)
      else native.memoryCrash(fs, below(8) === 0 ? 0 : 1 + below(2 ** 31))
      await db.close().catch(() => undefined)
      native.memoryFaults(fs, null)
      options = textOptions[below(textOptions.length)]
      db = await openMemory(fs, options)
      const entries = await db.iterator().all()
      const found = new Map(entries)
      expect(entries.map(([key]) => key).join()).toBe([...found.keys()].sort().join())
      const { written, durable, flushed } = history
      const acknowledged = isKill ? written : Math.max(durable, Math.min(flushed, written))
      expect(wholeWritesIn(found, state, history), `crash ${tally.crashes}`).toBeGreaterThanOrEqual(acknowledged)
      state = found
    }
  } finally {
    await db.close().catch(() => undefined)
    native.release(fs)
  }
}

test('a crash amid writes, flushes and compactions leaves whole writes, and all acknowledged ones', async () => {
  const databases = campaign('busy crashes', { short: 5, long: 200, instrumented: 1 })
  const { below } = drawsOf(randomOf(seedOf('busy crashes')))
  const tally = new Tally()
  for (let i = 0; i < databases; i++) {
    progress(`busy crashes: database ${i + 1} of ${databases}`)
    await crashRepeatedly(below, tally)
  }
  report('busy crashes', { ...tally })
  console.log(`busy crashes: ${JSON.stringify(tally)}`)
  if (isInstrumented || !meetsRareEvents) return
  for (const name of ['flushes', 'compactions', 'collections', 'moves'] as const)
    expect(tally[name], name).toBeGreaterThan(0)
})
