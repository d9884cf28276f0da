// Switches a damaged database to its repaired state. A crash at any step loses nothing.
//
//   link originals to lost/<n> → manifest → (remove CURRENT → remove log) → IDENTITY → CURRENT → remove originals
//
// If the log is replaced, CURRENT is removed first. Otherwise a crash could leave the old state without its log, and
// the database would open with missing data. A directory that has tables but no CURRENT does not open, and a repeated
// repair finds the complete new manifest in it.

import { linkFile } from '../../backup/copies/tables.ts'
import { accessOf, limitAccess } from '../../disk/access.ts'
import { currentName, join, keyName, manifestName, parseName, tableName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { writeIdentity } from '../../disk/identity.ts'
import { renewKeyCopies } from '../../disk/key-files.ts'
import { encodeState, putInForce } from '../../engine/tree/manifest.ts'
import type { Version } from '../../engine/tree/version.ts'
import type { RepairContext } from './tables.ts'

export interface Switch {
  readonly version: Version
  /** The files in the directory. */
  readonly names: readonly string[]
  readonly replaced: readonly number[]
  readonly replacesLog: boolean
  readonly replacesIdentity: boolean
  /** Called before the first existing file is changed. */
  readonly onBegin: () => void
}

/** Switches to the new version. Returns the directory that contains the original files. */
export async function switchTo(context: RepairContext, to: Switch): Promise<string> {
  const { disk, directory, nextNumber, random, made } = context
  const isReplaced = (name: string): boolean => {
    const { kind, number } = parseName(name)
    if (kind === 'table') return to.replaced.includes(number)
    if (kind === 'wal') return to.replacesLog
    return kind === 'manifest' || kind === 'current' || (kind === 'identity' && to.replacesIdentity)
  }
  const originals = to.names.filter(isReplaced)
  const kept = await keepOriginals(disk, directory, originals)
  let isBegun = false
  try {
    const name = manifestName(nextNumber())
    made.push(name)
    await disk.writeFile(join(directory, name), encodeState(to.version, nextNumber()))
    await disk.syncDirectory(directory)
    to.onBegin()
    isBegun = true
    const remove = async (names: readonly string[]): Promise<void> => {
      for (const one of names) await disk.unlink(join(directory, one))
      if (names.length > 0) await disk.syncDirectory(directory)
    }
    if (to.replacesLog) {
      await remove(originals.filter((one) => one === currentName))
      await remove(originals.filter((one) => parseName(one).kind === 'wal'))
    }
    if (to.replacesIdentity) await writeIdentity(disk, directory, random(16))
    await putInForce(disk, directory, name)
    if (disk.key !== undefined) await renewKeyCopies(disk, directory)
    const live = new Set(to.version.levels.flat().map(({ number }) => tableName(number)))
    const scaffolding = made.filter((one) => parseName(one).kind === 'table' && !live.has(one))
    for (const one of scaffolding) await disk.unlink(join(directory, one)).catch(() => undefined)
    await remove(originals.filter((one) => ['table', 'manifest'].includes(parseName(one).kind)))
    return kept
  } catch (error) {
    if (!isBegun) await forget(disk, kept)
    throw error
  }
}

// Links or copies the originals to a new directory lost/<n>, with the key line that they need.
async function keepOriginals(
  { stored: disk, key }: Disk,
  directory: string,
  originals: readonly string[]
): Promise<string> {
  const lost = join(directory, 'lost')
  await disk.makeDirectory(lost)
  await disk.syncDirectory(directory)
  const number = 1 + Math.max(0, ...(await disk.list(lost)).map((name) => Number(name)).filter(Number.isSafeInteger))
  const kept = join(lost, String(number))
  await disk.makeDirectory(kept)
  await limitAccess(disk, { path: kept, root: kept, isNew: true }, accessOf(directory))
  try {
    for (const name of originals) {
      const isLinked = await linkFile(disk, join(directory, name), disk, join(kept, name))
      if (!isLinked) await disk.copyFile(join(directory, name), disk, join(kept, name))
    }
    if (key !== undefined) await disk.writeFile(join(kept, keyName), key.line)
    await disk.syncDirectory(kept)
    await disk.syncDirectory(lost)
    return kept
  } catch (error) {
    await forget(disk, kept)
    throw error
  }
}

async function forget(disk: Disk, kept: string): Promise<void> {
  for (const name of await disk.list(kept).catch(() => [])) await disk.unlink(join(kept, name)).catch(() => undefined)
  await disk.removeDirectory(kept).catch(() => undefined)
}
