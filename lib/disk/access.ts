// Keeps a copy from being readable by more accounts than its source. Only folders are closed: that covers the files in
// them, also hard links, whose mode is that of the original. Nothing is ever opened further than the umask allows.
//
// A place that an operator has prepared for a group or for another account keeps that access.

import { chmodSync, chownSync, realpathSync, type Stats, statSync } from 'node:fs'
import { dirname, isAbsolute, join, sep } from 'node:path'
import { identityName } from './files.ts'
import type { Disk } from './fs.ts'

const group = 0o070
const others = 0o007
const setgid = 0o2000

export interface CopyFolder {
  /** It has no data yet. */
  readonly path: string
  /** The path that the user has named for the copy: this folder, or the one that has it. */
  readonly root: string
  /** False if the folder existed before the call. */
  readonly isNew: boolean
}

/** The `source` that stands for the database in a directory. */
export const accessOf = (directory: string): string => join(directory, identityName)

/** `source` is a file of the original, or the folder with its files. One that is no path, as in S3, counts as private. */
export async function limitAccess(disk: Disk, folder: CopyFolder, source: string): Promise<void> {
  const { path, root, isNew } = folder
  const made = process.platform === 'win32' ? undefined : statOf(path)
  if (made === undefined) return
  // The paths of a simulated disk may exist on the real one too.
  const { device, inode } = await disk.stat(path)
  if (device !== made.dev || inode !== made.ino) return
  const guards = isAbsolute(source) ? guardsOf(source, path) : [undefined]
  if (guards.every((guard) => admits(guard, others))) return
  const isNamed = !isNew || path !== root
  const place = isNew ? statOf(isNamed ? root : dirname(path)) : made
  const isPrepared = place !== undefined && isPreparedPlace(place, isNamed)
  if (isPrepared && (place.mode & others) === 0) return
  if (isPrepared && isNew && isNamed)
    attempt(() => chownSync(path, process.geteuid?.() === 0 ? place.uid : -1, place.gid))
  const gid = statOf(path)?.gid
  const keepsGroup =
    (isPrepared && gid === place.gid && (isForGroup(place) || isNew)) ||
    guards.every((guard) => admits(guard, guard?.gid === gid ? group : others))
  attempt(() => chmodSync(path, made.mode & 0o7777 & ~others & ~(keepsGroup ? 0 : group)))
}

const isForGroup = ({ mode, gid }: Stats): boolean =>
  (mode & group) !== 0 && ((mode & setgid) !== 0 || (gid !== 0 && gid !== process.getegid?.()))

/** The mode 0750 may stand for an access control list. But it is also that of home directories, so the user must name it. */
function isPreparedPlace(place: Stats, isNamed: boolean): boolean {
  const isClosed = (place.mode & others) === 0
  const isOfAnother = place.uid !== 0 && place.uid !== process.geteuid?.()
  if (isNamed) return isForGroup(place) || isOfAnother || (isClosed && (place.mode & group) !== 0)
  return (isForGroup(place) && (isClosed || (place.mode & setgid) !== 0)) || (isOfAnother && isClosed)
}

/** Whether these accounts can read a file, or pass through a folder. */
const admits = (guard: Stats | undefined, accounts: number): boolean =>
  guard !== undefined && (guard.mode & accounts & (guard.isDirectory() ? 0o111 : 0o444)) !== 0

/** The source, and the folders above it that do not protect the copy as well. Undefined stands for an unknown one. */
function guardsOf(source: string, copy: string): (Stats | undefined)[] {
  const [from, to] = [source, copy].map((path) => attempt(() => realpathSync.native(path)))
  if (from === undefined || to === undefined) return [undefined]
  const guards = [statOf(from), statOf(dirname(from))].slice(0, statOf(from)?.isDirectory() ? 1 : 2)
  for (let path = dirname(from); !join(to, sep).startsWith(join(path, sep)); path = dirname(path))
    guards.push(statOf(path))
  return guards
}

const statOf = (path: string): Stats | undefined => attempt(() => statSync(path))

// Some file systems have no modes, and a volume may belong to another account. A copy has to work there too.
function attempt<Result>(call: () => Result): Result | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}
