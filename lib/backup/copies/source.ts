// CopySource: the components of an open database that a checkpoint or backup uses.

import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import type native from '#native'
import { timers } from '../../base/timers.ts'
import type { Disk } from '../../disk/fs.ts'
import type { LsmTree, PinnedVersion } from '../../engine/tree/lsm-tree.ts'
import type { Cancellation } from './cancellation.ts'

export interface CopySource {
  readonly directory: string
  /** The directory is a temporary copy, so it does not tell where the database runs. */
  readonly isTemporary?: boolean
  /** The disk that is bound to the database's directory. */
  readonly disk: Disk
  /** The disk for all other paths. */
  readonly outside: Disk
  readonly engine: native.Engine
  readonly tree: Pick<LsmTree, 'pin'>
  readonly random: (bytes: number) => Uint8Array
  /** Milliseconds since 1970. */
  readonly clock: () => number
  /** Resolves when everything that is visible at the call is in tables. */
  readonly flush: () => Promise<void>
  /** Removes table files that are no longer needed. */
  readonly collectFiles: () => void
  /** Aborted when the database is closed. */
  readonly closing: AbortSignal
}

/**
 * A hash of where a database runs: its host and path, or the addresses of its cluster. Unlike anything in its directory,
 * that tells it from most clones of its disk.
 */
export const locationOf = ({ directory }: CopySource, addresses?: readonly string[]): string =>
  createHash('sha256')
    .update(String(addresses?.toSorted() ?? [hostname(), directory]))
    .digest('base64url')
    .slice(0, 12)

/**
 * Flushes, and runs `use` on a pinned version that contains everything that was visible at the call. The files of the
 * version are kept until `use` ends. `flushMs` is the duration of the flush.
 */
export async function withPinned<Result>(
  source: CopySource,
  cancellation: Cancellation,
  use: (pinned: PinnedVersion, flushMs: number) => Promise<Result>
): Promise<Result> {
  const start = timers.monotonicMs()
  await cancellation.race(source.flush())
  const pinned = source.tree.pin()
  try {
    return await use(pinned, Math.round(timers.monotonicMs() - start))
  } finally {
    pinned.unpin()
    source.collectFiles()
  }
}
