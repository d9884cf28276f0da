// Loading ahead: brings what is known to be needed from the disk into the cache, with all reads in flight together.
//
// A *probe* is a synchronous function that reads the latest state and has no effect. All probes run, the reads that they
// have missed are made together, and those probes run again. So a round takes one step in each of them: from a head to its
// first page, or from a page to the next level. Nothing is kept outside of the cache, and errors are left to the real read.
import { setImmediate } from 'node:timers/promises'
import {
  type CacheMiss,
  DiskMiss,
  type PageLimits,
  type Range,
  type Source,
  sliceUnits
} from '../../../lib/internal/base.ts'
import { allSubkeysOf, fewSubkeysMax, idOf, sizeOf } from '../../../lib/internal/collections.ts'
import { type Key, type Reads, systemDatabase } from './store.ts'

/** It adds its work to `counter`. */
export type Probe = (source: Source, counter: { units: number }) => void

/** One load reads large values up to this size in all. */
const valueBytesMax = 8 * 2 ** 20
/** These limits bound the memory of the reads in flight. */
const probesAtOnce = 256
const pageMax: PageLimits = { entriesMax: 64, bytesMax: 32 * 2 ** 10 }
const roundsMax = 16
const probeUnits = 5
/** The first subkeys of a larger collection are unlikely to be the needed ones. */
const elementsMax = 1_024

/** The number of keys that a loop over keys loads when it needs the disk. */
export const keysAheadMax = 256

/** Loads entries and their values. Never rejects. */
export const loadEntries = (source: Source, database: number, keys: readonly Key[]): Promise<unknown> =>
  source.prefetch(database, keys, valueBytesMax)

/** Returns a miss whose fetch also awaits `load`. Any miss that does not concern the disk stays as it is. */
export const withLoad = (miss: CacheMiss, load: () => Promise<unknown>): CacheMiss =>
  miss instanceof DiskMiss ? new DiskMiss(() => Promise.all([miss.fetch(), load()]), miss.isLong) : miss

/** Loads entries, their values, and the first subkeys of collections. Never rejects. */
export async function loadKeys(reads: Reads, database: number, keys: readonly Key[]): Promise<void> {
  await loadEntriesIn(reads, database, keys)
  await probeAll(
    reads,
    keys.map((key) => firstPageOf(database, key))
  )
}

/** `loadEntries` on the latest state. */
export async function loadEntriesIn(reads: Reads, database: number, keys: readonly Key[]): Promise<void> {
  try {
    await loadEntries(reads.latest(), database, keys)
  } catch {
    // The store is closed, or has no state to read.
  }
}

/** The head of a collection that has subkeys. */
export function largeHeadOf(source: Source, database: number, key: Key): Buffer | undefined {
  const head = source.get(database, key, false)?.isTyped && source.get(database, key, true)?.value
  return head && idOf(head) && head
}

export const firstPageOf =
  (database: number, key: Key): Probe =>
  (source) => {
    const head = largeHeadOf(source, database, key)
    if (head === undefined || sizeOf(head) > elementsMax) return
    const range = { ...allSubkeysOf(idOf(head) as Buffer), values: false }
    source.page(systemDatabase, range, { ...pageMax, entriesMax: fewSubkeysMax })
  }

/** Goes through a collection's subkeys, which loads their blocks, but no large values. */
export function pagesOf(database: number, key: Key): Probe {
  let rest: Range | undefined
  let bytesLeft = pageMax.bytesMax
  return (source, counter) => {
    const head = largeHeadOf(source, database, key)
    if (head === undefined || sizeOf(head) > elementsMax) return
    for (rest ??= allSubkeysOf(idOf(head) as Buffer); rest !== undefined && bytesLeft > 0;) {
      const page = source.page(systemDatabase, { ...rest, values: false }, pageMax)
      for (const [key] of page.entries) bytesLeft -= key.length
      counter.units += probeUnits + page.entries.length
      rest = page.rest
    }
  }
}

/** Runs the probes until none of them needs the disk, or for a few rounds. Never rejects. */
export async function probeAll(reads: Reads, probes: readonly Probe[]): Promise<void> {
  const counter = { units: 0 }
  for (let from = 0; from < probes.length; from += probesAtOnce) {
    let left = probes.slice(from, from + probesAtOnce)
    for (let round = 0; round < roundsMax && left.length > 0; round++) left = await runRound(reads, left, counter)
  }
}

/** Returns the probes whose reads have been made. */
async function runRound(reads: Reads, probes: readonly Probe[], counter: { units: number }): Promise<Probe[]> {
  const missed: Probe[] = []
  const fetches: Promise<unknown>[] = []
  let source: Source | undefined
  for (const probe of probes) {
    if (counter.units >= sliceUnits) {
      await setImmediate()
      counter.units = 0
      source = undefined
    }
    counter.units += probeUnits
    try {
      source ??= withShortPages(reads.latest(true))
      probe(source, counter)
    } catch (error) {
      if (!(error instanceof DiskMiss)) continue
      const again = () => missed.push(probe)
      fetches.push(error.fetch().then(again, () => undefined))
    }
  }
  await Promise.all(fetches)
  return missed
}

const withShortPages = (source: Source): Source => ({
  nowMs: source.nowMs,
  get: (space, key, wantsValue) => source.get(space, key, wantsValue),
  page: (space, range, { entriesMax, bytesMax }) => {
    const limits = {
      entriesMax: Math.min(entriesMax, pageMax.entriesMax),
      bytesMax: Math.min(bytesMax, pageMax.bytesMax)
    }
    try {
      return source.page(space, range, limits)
    } catch (error) {
      if (!(error instanceof DiskMiss)) throw error
      // The fetch of a page reads its blocks one after the other. That of one entry leaves the others to the next round.
      return source.page(space, range, { ...limits, entriesMax: 1 })
    }
  },
  boundNear: (...asked) => source.boundNear?.(...asked),
  tableShare: (...asked) => source.tableShare?.(...asked),
  tableBound: (...asked) => source.tableBound?.(...asked),
  prefetch: (...asked) => source.prefetch(...asked),
  forget: () => source.forget()
})
