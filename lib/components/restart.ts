// Restart: prepares a replayed directory for writing if it is new, or is not as `close` leaves it. The log continues in a
// new segment and the manifest in a new file, and files that the manifest does not name are removed. Afterwards all that
// was replayed is on disk.

import native from '#native'
import { identityName, join, parseName, tableName, walName } from '../disk/files.ts'
import type { Disk } from '../disk/fs.ts'
import { writeIdentity } from '../disk/identity.ts'
import { outcome } from '../disk/jobs.ts'
import { renewKeyCopies } from '../disk/key-files.ts'
import { together } from '../disk/together.ts'
import { firstReservedBytes } from '../engine/log/log.ts'
import { mergingOf, trimReplayed } from '../engine/log/replayed-segments.ts'
import type { Retention } from '../engine/log/retention.ts'
import { Manifest } from '../engine/tree/manifest.ts'
import type { Version } from '../engine/tree/version.ts'
import type { Environment, Settings } from '../options/options.ts'

export interface Replayed {
  readonly disk: Disk
  readonly directory: string
  readonly engine: native.Engine
  readonly names: readonly string[]
  readonly walNumbers: readonly number[]
  /** The paths of the segments that are not part of the log. */
  readonly unused: readonly string[]
  /** With the session that begins. */
  readonly version: Version
  readonly nextNumber: number
  readonly segmentBytes: number
}

/** The files of a database that may be written. */
export interface Continued {
  readonly manifest: Manifest
  readonly retention: Retention
  readonly nextNumber: number
}

/** `identity` is written if the directory has none. */
export async function restart(
  replayed: Replayed,
  identity: string,
  settings: Settings,
  environment: Environment
): Promise<Continued> {
  const { disk, directory, engine, names, version } = replayed
  // These precede the first segment. Without the key line, an open without the key would remove it as unused.
  if (disk.key !== undefined) await renewKeyCopies(disk, directory)
  const [, replaced] = await together([
    names.includes(identityName) || writeIdentity(disk, directory, Buffer.from(identity, 'base64url')),
    restartLog(replayed, settings, environment)
  ])
  // The log was copied to a new segment and synced, and a torn end was cut off. So its present end is certain.
  const syncedIndex = provable(version, native.walState(engine))
  const number = replayed.nextNumber + 1
  const manifest = await Manifest.create(disk, directory, number, { ...version, syncedIndex }, number + 1)
  try {
    const leftovers = names.filter(leftoversOf(version, undefined)).map((name) => join(directory, name))
    for (const path of [...leftovers, ...replayed.unused, ...replaced]) await disk.unlink(path).catch(() => undefined)
    const log = { ...replayed, isMember: version.member !== undefined }
    const retention = await trimReplayed(log, droppable(version), settings.historyBytes, settings.archive !== undefined)
    return { manifest, retention, nextNumber: number + 1 }
  } catch (error) {
    await manifest.close()
    throw error
  }
}

// Returns the paths of the segments that the new one replaces.
async function restartLog(
  { engine, disk, directory, version, nextNumber: number, segmentBytes }: Replayed,
  { historyBytes, archive }: Settings,
  { random }: Environment
): Promise<string[]> {
  const bytes = version.member === undefined ? firstReservedBytes : segmentBytes
  const segment = await outcome(native.createSegment(engine, join(directory, walName(number)), bytes, segmentBytes))
  try {
    await disk.syncDirectory(directory)
    const merging = mergingOf(segmentBytes, archive === undefined ? droppable(version) : 0, historyBytes)
    const request = { segment, number, id: random(16), life: random(8), flushedIndex: version.flushed.index }
    return await outcome(native.restartJob(engine, { ...request, ...merging }))
  } finally {
    native.release(segment)
  }
}

// Returns the index up to which the log is certainly on disk. If a later open finds a log that lacks one of these
// entries, the log is damaged. In a cluster member, entries that are not committed do not count, because the group may
// replace them by fewer entries.
function provable({ member, flushed }: Version, { syncedIndex, hardCommit }: native.LogState): number {
  return member === undefined ? syncedIndex : Math.min(syncedIndex, Math.max(flushed.index, hardCommit))
}

// Other members may need flushed entries from the log, but not those from before the database joined the group.
function droppable({ member, flushed }: Version): number {
  return member === undefined ? flushed.index : Math.min(flushed.index, member.sinceIndex)
}

/**
 * Recognises the files that neither this manifest nor its version needs. They are left behind by a crash that happens
 * after a file was written and before the manifest names it.
 */
export function leftoversOf(version: Version, manifest: string | undefined): (name: string) => boolean {
  const live = new Set(version.levels.flat().map(({ number }) => tableName(number)))
  return (name) => {
    const { kind } = parseName(name)
    if (kind === 'table') return !live.has(name)
    return kind === 'manifest' ? name !== manifest : kind === 'temporary'
  }
}
