// The system record `import`, which exists while `varve import --follow` keeps this store equal to a Redis.
//
// Redis sends a deletion for each key or field that expires, and may extend an expiry until then. So nothing may expire
// here by the clock, however far the import is behind. The import therefore *shifts* each expiry time: it adds about
// a thousand years to it. At its end it *releases* the times. A shifted time is recognised by its range, so a release
// can be repeated, and leaves alone what clients have written meanwhile.
import { assert, type Source } from '../../../lib/internal/base.ts'
import { systemDatabase } from './store.ts'

export interface ImportRecord {
  /** A random name of the process that may write. */
  readonly owner: string
  /** The number of its last batch. */
  readonly batch: number
  /** What the import needs to resume, as JSON. The server reads only its `phase`. */
  readonly state: string
  /** The slots of the store when the owner began, and their `Ownership.stamp`. */
  readonly slots: string
  readonly stamp: string
}

export type ImportPhase = 'copying' | 'following' | 'ending'

export const phaseOf = ({ state }: Pick<ImportRecord, 'state'>): ImportPhase =>
  (/"phase":"(following|ending)"/.exec(state)?.[1] as ImportPhase | undefined) ?? 'copying'

export const importRecordKey: Buffer = Buffer.from('import')

export function importRecordIn(source: Pick<Source, 'get'>): ImportRecord | undefined {
  const entry = source.get(systemDatabase, importRecordKey, true)
  return entry && (JSON.parse(entry.value.toString()) as ImportRecord)
}

/** The first words of the errors of VARVE.IMPORT. */
export const importErrors = { notOwner: 'NOTOWNER', outdated: 'OUTDATED', notApplied: 'NOTAPPLIED' } as const

const shiftMs = 34e12
/**
 * Later times are stored as they are. The limit for keys is in the year 2109, which keeps the range of shifted times
 * small. The times of fields must keep their order, because one command compares several with GT or LT, and must stay
 * below 2^46.
 */
const shiftedEndMs = { key: 2 ** 42, field: shiftMs } as const

export type Expiring = keyof typeof shiftedEndMs

export const isShifted = (timeMs: number | undefined, of: Expiring): timeMs is number =>
  timeMs !== undefined && timeMs > shiftMs && timeMs < shiftMs + shiftedEndMs[of]

export function shiftedTime(timeMs: number, of: Expiring): number {
  assert(!isShifted(timeMs, of), 'a time is shifted twice')
  return timeMs < shiftedEndMs[of] ? Math.max(1, timeMs) + shiftMs : Math.min(timeMs, Number.MAX_SAFE_INTEGER)
}

export const releasedTime = (timeMs: number, of: Expiring): number =>
  isShifted(timeMs, of) ? timeMs - shiftMs : timeMs
