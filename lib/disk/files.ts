// The names of the files in the directory of a database, and the kind of file that each name stands for.
// The patterns of rare names come after a cheaper check, because each process would compile them.

export { basename as nameOf, dirname as parentOf } from 'node:path'

export type FileKind = 'wal' | 'table' | 'manifest' | 'current' | 'lock' | 'identity' | 'key' | 'temporary' | 'foreign'

export interface FileName {
  readonly kind: FileKind
  readonly number: number
}

const digits = (number: number): string => String(number).padStart(6, '0')

export const currentName = 'CURRENT'
export const lockName = 'LOCK'
export const identityName = 'IDENTITY'
/** Exists after a decryption (decryption.ts). */
export const decryptedName = 'DECRYPTED'
/** The two copies of the key line of an encrypted database (key-files.ts). The second is written first and removed last. */
export const keyName = 'KEY'
const secondKeyName = 'MANIFEST-000000'
export const keyNames: readonly string[] = [keyName, secondKeyName]
/** Other processes reach the owner of a shared directory through it. It has no data, so its kind is 'foreign'. */
export const socketName = 'SOCKET'
/** Also true for the files that exist while the socket is created, or while a process connects. */
export const isSocketName = (name: string): boolean =>
  name.startsWith(socketName) && /^SOCKET(-[0-9a-f]{24,48}(\.seen)?)?$/.test(name)
/** The owner of a shared directory publishes the end of its log in it. It stays after `close`, and is 'foreign', too. */
export const positionName = 'POSITION'
/** The files of crash-guard.ts. They are 'foreign', too. */
export const markName = '.attempt'
export const stoppedName = (hash: number): string => `.stopped-${hash.toString(16).padStart(8, '0')}`
export const isGuardName = (name: string): boolean =>
  name === markName || (name.startsWith('.') && /^\.stopped-[0-9a-f]{8}$/.test(name))
/** Is locked while the steps of a migration run. It stays afterwards, and is 'foreign', too. */
export const migrationLockName = '.migration-lock'
/** Describes the cluster that a member belongs to; the server writes it. */
export const clusterFileName = 'cluster.json'
/** Exists while the database is restored. */
export const restoringName = 'RESTORE.tmp'
export const walName = (number: number): string => `${digits(number)}.wal`
export const tableName = (number: number): string => `${digits(number)}.sst`
/** The sorted runs of a bulk load, or one of its tables before that is installed. */
export const loadName = (number: number): string => `LOAD-${digits(number)}.tmp`
export const manifestName = (number: number): string => `MANIFEST-${digits(number)}`
export const temporaryName = (name: string): string => `${name}.tmp`

const ofVolumes = ['lost+found', 'System Volume Information', '$RECYCLE.BIN']

/** A directory counts as empty despite such names: those of a new volume, hidden ones, and those of a failed `open`. */
export const isIgnorable = (name: string): boolean =>
  name.startsWith('.') || [...ofVolumes, lockName, positionName].includes(name) || isSocketName(name)

export const holdsData = (name: string): boolean => ['table', 'wal', 'manifest'].includes(parseName(name).kind)

/** Leaves out a KEY that stands alone, because it may be a file of the user in a plain directory. */
export const withoutUsersKey = (names: readonly string[]): string[] =>
  names.filter((name) => name !== keyName || names.includes(secondKeyName))

const fixed: Readonly<Record<string, FileKind>> = {
  CURRENT: 'current',
  LOCK: 'lock',
  IDENTITY: 'identity',
  [decryptedName]: 'identity',
  [keyName]: 'key',
  [secondKeyName]: 'key'
}

export function parseName(name: string): FileName {
  const kind = Object.hasOwn(fixed, name) ? fixed[name] : undefined
  if (kind !== undefined) return { kind, number: 0 }
  if (name.endsWith('.tmp') && /^(CURRENT|IDENTITY|KEY|RESTORE|LOAD-\d{6,15})\.tmp$/.test(name))
    return { kind: 'temporary', number: 0 }
  const numbered = /^(?:(MANIFEST)-)?(\d{6,15})(?:\.(wal|sst))?$/.exec(name)
  if (numbered === null) return { kind: 'foreign', number: 0 }
  const number = Number(numbered[2])
  if (numbered[1] !== undefined && numbered[3] === undefined) return { kind: 'manifest', number }
  if (numbered[1] === undefined && numbered[3] === 'wal') return { kind: 'wal', number }
  if (numbered[1] === undefined && numbered[3] === 'sst') return { kind: 'table', number }
  return { kind: 'foreign', number: 0 }
}

/**
 * Appends a name to a directory. On Windows the native functions return paths with backslashes, and accept slashes as
 * well.
 */
export function join(directory: string, name: string): string {
  const separator = process.platform === 'win32' && directory.includes('\\') ? '\\' : '/'
  return directory.endsWith(separator) ? `${directory}${name}` : `${directory}${separator}${name}`
}
