// What the leases of the main thread and the reads of the I/O threads agree on.
import type { Attachable } from '../store/store.ts'

export interface Reading extends Attachable {
  readonly state: Int32Array
}

/** The positions in `Reading.state`. */
export const states = {
  /** A lease holds only in the epoch of its profile. It is 0 while the threads must answer nothing. */
  epoch: 0,
  /** Reads that take so long are left to the main thread, for its slow log. */
  slowMicros: 1,
  length: 2
} as const

export const epochsMax: number = 2 ** 24

export const profileNumberOf = (epoch: number, database: number, version: 2 | 3): number =>
  (epoch << 6) | (database << 2) | version

export const settingsOf = (number: number): { epoch: number; database: number; version: 2 | 3 } => ({
  epoch: number >> 6,
  database: (number >> 2) & 15,
  version: (number & 3) as 2 | 3
})
