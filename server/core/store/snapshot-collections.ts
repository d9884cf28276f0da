// Reads collections from a snapshot, outside of a command's execution: for MIGRATE and for exports.
import { setImmediate } from 'node:timers/promises'
import { type Entry, runSteps, SliceCounter, type Source, type Steps } from '../../../lib/internal/base.ts'
import { type CollectionStore, defaultThresholds } from '../../../lib/internal/collections.ts'
import { systemDatabase } from './store.ts'
import { WholeStrings } from './whole-strings.ts'

export interface SnapshotStore extends CollectionStore {
  /** `get` returns a paged string as a plain one, and this its head. */
  getAny(key: Uint8Array): Entry | undefined
}

/** A store that only reads. The source has the system space as `systemDatabase`. */
export function collectionsIn(source: Source, database: number): SnapshotStore {
  const strings = new WholeStrings()
  const counter = new SliceCounter()
  const refuse = (): never => {
    throw new TypeError('The collections of a snapshot cannot be changed.')
  }
  return {
    spaceName: '',
    thresholds: defaultThresholds,
    get nowMs() {
      return source.nowMs
    },
    // Each reader yields when it sees this, so the next slice begins here.
    get isSliceOver() {
      return counter.endsWith(0)
    },
    spend: (units) => counter.spend(units),
    get: (key, wantsValue = true) => {
      const entry = source.get(database, key, wantsValue)
      return entry && wantsValue ? strings.of(source, key, entry) : entry
    },
    getAny: (key) => source.get(database, key, true),
    getSubkey: (key, wantsValue) => source.get(systemDatabase, key, wantsValue)?.value,
    pageSubkeys: (range, limits) => source.page(systemDatabase, range, limits),
    forget: () => {
      source.forget()
      strings.forget()
    },
    random: refuse,
    randomBytes: refuse,
    putHead: refuse,
    delHead: refuse,
    putSubkey: refuse,
    delSubkey: refuse,
    deleteSubkeys: refuse,
    flush: refuse
  }
}

/** Runs the steps, and lets the event loop continue between their slices. */
export const inTurns = <Result>(steps: Steps<Result>): Promise<Result> => runSteps(steps, setImmediate)
