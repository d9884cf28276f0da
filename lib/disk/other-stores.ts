// Recognises the files of LevelDB, RocksDB and lmdb, so that varve leaves them alone. The first two also have files named
// CURRENT, LOCK, IDENTITY, MANIFEST-000001 and 000001.sst, which recovery and repair would take for damaged ones of varve.
// Recognition only reads. It has to come before the lock, which writes to LOCK.

import { VarveError } from '../base/errors.ts'
import { contentOfFile } from './checked-line.ts'
import { currentName, identityName, join, parseName } from './files.ts'
import { type Disk, isNotFound } from './fs.ts'
import { together } from './together.ts'

export interface OtherStore {
  readonly name: 'LevelDB' | 'RocksDB' | 'lmdb'
  /** Its name in `varve import --from`. */
  readonly from: 'level' | 'lmdb'
  /** The path with which the store's own package opens it: a directory, or the single file of lmdb. */
  readonly path: string
}

/** The store at an absolute path; undefined if there is none, or if the directory also has a database of varve. */
export async function otherStoreAt(
  disk: Disk,
  path: string,
  listing = disk.list(path)
): Promise<OtherStore | undefined> {
  const startOfFile = (name: string): Promise<Buffer> => disk.readRange(join(path, name), 0, startBytes).catch(emptyIfGone)
  let found: [names: string[], current: Buffer]
  try {
    found = await together([listing, startOfFile(currentName)])
  } catch (error) {
    if (isNotFound(error)) return undefined
    if (await isLmdbFile(disk, path)) return lmdbAt(path)
    throw error
  }
  const [names, current] = found
  const startOf = async (name: string): Promise<Buffer> => (names.includes(name) ? startOfFile(name) : Buffer.alloc(0))
  if (contentOfFile(current) !== undefined) return undefined

  const level: OtherStore = {
    name: names.some((name) => /^OPTIONS-\d+$/.test(name)) ? 'RocksDB' : 'LevelDB',
    from: 'level',
    path
  }
  // Unlike varve, these stores have no checksum in CURRENT, and their manifests are not text.
  const manifest = /^(MANIFEST-\d+)\r?\n$/.exec(current.toString('latin1'))?.[1]
  if (manifest !== undefined && (await startOf(manifest)).includes(0)) return level

  // CURRENT is missing or damaged. If other files are those of varve, this is a case for a repair.
  if (names.some((name) => parseName(name).kind === 'wal')) return undefined
  if (contentOfFile(await startOf(identityName)) !== undefined) return undefined
  return manifest !== undefined || hasLevelNames(names) ? level : lmdbIn(disk, path, names)
}

/** Throws VARVE_OTHER_STORE if `otherStoreAt` finds a store. Returns the names in the directory, if it exists. */
export async function refuseOtherStore(disk: Disk, path: string): Promise<string[]> {
  const listing = disk.list(path)
  const store = await otherStoreAt(disk, path, listing)
  if (store !== undefined) throw otherStoreError(path, store)
  return listing.catch(() => [])
}

export function otherStoreError(path: string, store: OtherStore): VarveError {
  const source = /^[\w./:\\-]+$/.test(store.path) ? store.path : `"${store.path}"`
  return new VarveError(
    'VARVE_OTHER_STORE',
    `${path} holds a database of ${store.name}, not of varve. Nothing was changed. Use another directory: ` +
      `\`varve import --from ${store.from} ${source} --dir <directory>\` copies the entries there.`,
    { file: store.path }
  )
}

/** Enough for all of CURRENT and IDENTITY. */
const startBytes = 256

function emptyIfGone(error: unknown): Buffer {
  if (isNotFound(error)) return Buffer.alloc(0)
  throw error
}

// Other programs number their logs too, so a log counts only beside a manifest.
function hasLevelNames(names: readonly string[]): boolean {
  const has = (pattern: RegExp): boolean => names.some((name) => pattern.test(name))
  return has(/^\d{6,}\.ldb$/) || (has(/^MANIFEST-\d+$|^\d{6,}\.sst$/) && has(/^\d{6,}\.log$|^OPTIONS-\d+$/))
}

const lmdbAt = (path: string): OtherStore => ({ name: 'lmdb', from: 'lmdb', path })

async function lmdbIn(disk: Disk, directory: string, names: readonly string[]): Promise<OtherStore | undefined> {
  const all = new Set(names)
  if (all.has('data.mdb') && all.has('lock.mdb')) return lmdbAt(directory)
  for (const name of names.filter((one) => /\.l?mdb$/.test(one) || all.has(`${one}-lock`))) {
    const file = join(directory, name)
    if (await isLmdbFile(disk, file)) return lmdbAt(name === 'data.mdb' ? directory : file)
  }
  return undefined
}

/** It follows the header of the first page, whose length depends on the version of lmdb and on the processor. */
const lmdbMagic = Buffer.of(0xde, 0xc0, 0xef, 0xbe)

async function isLmdbFile(disk: Disk, path: string): Promise<boolean> {
  try {
    // The size of a pipe is 0. Opening one would block.
    return (await disk.stat(path)).size > 0 && (await disk.readRange(path, 0, 32)).includes(lmdbMagic)
  } catch {
    // It is missing, unreadable or a directory.
    return false
  }
}
