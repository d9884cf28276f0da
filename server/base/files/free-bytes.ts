// Measures the free space of a disk.
import { type StatsFs, statfsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'

export interface DiskSpace {
  readonly freeBytes: number
  readonly totalBytes: number
}

/** Some file systems, such as ramfs and many of FUSE, report no blocks at all. */
const spaceOf = ({ blocks, bavail, bsize }: StatsFs): DiskSpace | undefined =>
  blocks === 0 ? undefined : { freeBytes: bavail * bsize, totalBytes: blocks * bsize }

/** Resolves with undefined if the file system does not tell. */
export const diskSpaceAt = (directory: string): Promise<DiskSpace | undefined> =>
  statfs(directory).then(spaceOf, () => undefined)

/**
 * Returns Infinity if the file system does not tell. The call is synchronous, because local file systems answer from
 * memory.
 */
export function freeBytesAt(directory: string): number {
  try {
    return spaceOf(statfsSync(directory))?.freeBytes ?? Number.POSITIVE_INFINITY
  } catch {
    return Number.POSITIVE_INFINITY
  }
}
