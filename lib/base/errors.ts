// The errors of varve: one class, and the table of all codes. The documentation explains each code under a heading of
// its own, and a test compares the two.

/** All error codes with their meanings. */
export const errorCodes = {
  VARVE_INVALID_ARGUMENT: 'An argument or option is invalid.',
  VARVE_NOT_FOUND: 'There is no database in the directory, and it may not be created; or no such backup.',
  VARVE_EXISTS: 'There is a database in the directory already, and errorIfExists was given.',
  VARVE_LOCKED: 'The database is open elsewhere, in this process or another.',
  VARVE_MEMBER: 'The directory of a cluster member was opened as a standalone database, or the other way round.',
  VARVE_OTHER_STORE: 'The path holds a database of LevelDB, RocksDB or lmdb.',
  VARVE_CORRUPTION: 'Bytes on disk are not what was written.',
  VARVE_UNSUPPORTED: 'The files were written by a newer format, or a bucket lacks conditional writes.',
  VARVE_IO_ERROR: 'The operating system refused to read or write.',
  VARVE_DISK_FULL: 'There is no space left on the disk.',
  VARVE_POISONED:
    'A write or sync of the log failed, so nothing more may be written until the database is opened again.',
  VARVE_READ_ONLY: 'The database was opened with readOnly.',
  VARVE_OWNER_ONLY: 'The call is not available in a thread that opened the database with attach.',
  VARVE_OWNER_TIMEOUT: 'No owner of a shared database has answered in time. A write was not executed.',
  VARVE_OUTCOME_UNKNOWN: 'The owner of a shared database has not answered a write, which it may have executed.',
  VARVE_WOULD_BLOCK: 'A synchronous write would have to wait for the event loop. Nothing was written.',
  VARVE_CLOSED: 'The database, snapshot or iterator was closed, or the space dropped.',
  VARVE_TOO_LARGE: 'A key, value or batch is over its limit, or a value does not fit into the given buffer.',
  VARVE_CONFLICT: 'A transaction conflicted with other writes more often than it may be retried.',
  VARVE_SELF_CONFLICT: 'The function of a transaction keeps writing through the database what it reads.',
  VARVE_TRANSACTION_TOO_LARGE: 'A transaction read more entries than it may.',
  VARVE_DUPLICATE_KEY: 'Two entries would have the same key in a unique index.',
  VARVE_WRONG_TYPE: 'The key holds another type than the call works on.',
  VARVE_NO_GROUP: 'The stream or its consumer group does not exist.',
  VARVE_HISTORY_GONE:
    'A change feed or an archive needs changes that were removed from the log, or that belong to another history.',
  VARVE_ARCHIVE_CONFLICT: 'Another database writes to the archive, so this one refuses writes.',
  VARVE_MIGRATION_MISMATCH: 'The database has had a migration that the program lacks, or has in another place.',
  VARVE_ENCODING_MISMATCH: 'Stored bytes do not fit the encoding that they are read with.',
  VARVE_BUCKET: 'A bucket cannot be reached or has refused a request, or there are no credentials for it.',
  VARVE_ENCRYPTION_KEY: 'The encryption key is wrong or missing, or was given for data that is not encrypted.',
  VARVE_MISSING_PACKAGE: 'An encoding needs a package that could not be loaded.',
  VARVE_ABORTED: 'The call was cancelled by its signal or by closing.',
  VARVE_NATIVE_UNAVAILABLE: 'The native addon could not be loaded.'
} as const

/** The `code` of a VarveError. */
export type ErrorCode = keyof typeof errorCodes

export interface ErrorDetails {
  readonly cause?: unknown
  readonly file?: string | undefined
  readonly offset?: number | undefined
  readonly sequence?: number
  readonly valueBytes?: number
  readonly key?: 'storage' | 'bucket' | undefined
  readonly index?: string | undefined
}

/**
 * The class of all errors of varve. `code` identifies the kind of error, and its meaning never changes. If the error
 * concerns a file, `file` is its path, and `offset` the position of the damage in it, if there is any.
 */
export class VarveError extends Error {
  readonly code: ErrorCode
  readonly file: string | undefined
  readonly offset: number | undefined
  /** Only if a change feed cannot decode a change: its sequence. */
  declare readonly sequence?: number
  /** Only if a pop, a move or a consumer cannot decode all that it has taken: the elements that it could decode. */
  declare readonly decoded?: unknown[]
  /** The other elements that this call has taken, with Buffers in place of their values. */
  declare readonly undecoded?: unknown[]
  /** Only if the target of `getInto` is too short: the size of the value. */
  declare readonly valueBytes?: number
  /** Only with VARVE_ENCRYPTION_KEY: whether it concerns the key of the database or that of a bucket. */
  declare readonly key?: 'storage' | 'bucket'
  /** Only with VARVE_DUPLICATE_KEY: the name of the unique index. */
  declare readonly index?: string

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.name = 'VarveError'
    this.code = code
    this.file = details.file
    this.offset = details.offset
    if (details.sequence !== undefined) this.sequence = details.sequence
    if (details.valueBytes !== undefined) this.valueBytes = details.valueBytes
    if (details.index !== undefined) this.index = details.index
    if (code === 'VARVE_ENCRYPTION_KEY') this.key = details.key ?? 'storage'
  }
}

/**
 * Makes `instanceof` recognise instances that were created by other copies of this module. A process has several copies
 * after a hot reload, or if it uses bundles or both module formats. Subclasses recognise only their own instances.
 * @internal
 */
export function shareClass(shared: abstract new (...args: never[]) => object, name: string): void {
  const brand = Symbol.for(`varve.${name}`)
  Object.defineProperty(shared.prototype, brand, { value: true })
  Object.defineProperty(shared, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== shared) return Function.prototype[Symbol.hasInstance].call(this as object, value)
      return typeof value === 'object' && value !== null && brand in value
    }
  })
}

shareClass(VarveError, 'VarveError')

const nativeCodes: Readonly<Record<string, ErrorCode>> = {
  CORRUPTION: 'VARVE_CORRUPTION',
  IO_ERROR: 'VARVE_IO_ERROR',
  NO_SPACE: 'VARVE_DISK_FULL',
  NOT_FOUND: 'VARVE_IO_ERROR',
  EXISTS: 'VARVE_IO_ERROR',
  LOCKED: 'VARVE_LOCKED',
  WOULD_BLOCK: 'VARVE_IO_ERROR',
  INVALID_ARGUMENT: 'VARVE_INVALID_ARGUMENT',
  UNSUPPORTED: 'VARVE_UNSUPPORTED',
  TOO_LARGE: 'VARVE_TOO_LARGE',
  CLOSED: 'VARVE_CLOSED',
  ABORTED: 'VARVE_ABORTED',
  ENCRYPTION_KEY: 'VARVE_ENCRYPTION_KEY'
}

interface Coded {
  readonly code?: unknown
  readonly message?: unknown
  readonly file?: unknown
  readonly offset?: unknown
}

/**
 * The code of an error that the native addon has created, for example "NO_SPACE"; undefined for other errors.
 * @internal
 */
export function nativeCode(error: unknown): string | undefined {
  const said = error instanceof VarveError ? error.cause : error
  const code = (said as Coded | undefined)?.code
  return typeof code === 'string' && code in nativeCodes ? code : undefined
}

/**
 * Converts an error of the native addon to a VarveError. Returns other errors unchanged.
 * @internal
 */
export function toVarveError(error: unknown): Error {
  if (error instanceof VarveError) return error
  const coded = error as Coded
  const known = nativeCode(error)
  if (known === undefined) return error instanceof Error ? error : new Error(String(error))
  const file = typeof coded.file === 'string' ? coded.file : undefined
  const offset = typeof coded.offset === 'number' ? coded.offset : undefined
  const place = file === undefined ? '' : ` (${file}${offset === undefined ? '' : ` at ${offset}`})`
  const code = nativeCodes[known] ?? 'VARVE_IO_ERROR'
  const made = new VarveError(code, `${String(coded.message)}${place}`, { cause: error, file, offset })
  if (file !== undefined) for (const listener of fileErrorListeners) listener(made)
  return made
}

const fileErrorListeners = new Set<(error: VarveError) => void>()

/**
 * Calls the listener whenever the error of a native call names a file, until the returned function is called.
 * @internal
 */
export function onFileError(listener: (error: VarveError) => void): () => void {
  fileErrorListeners.add(listener)
  return () => fileErrorListeners.delete(listener)
}

/** @internal */
export function invalid(message: string): VarveError {
  return new VarveError('VARVE_INVALID_ARGUMENT', message)
}

/** The error of a synchronous write that cannot be made. @internal */
export function wouldBlock(cause: string): VarveError {
  return new VarveError(
    'VARVE_WOULD_BLOCK',
    `${cause} This write was not made, and earlier ones are not affected. Repeat it with put, del or batch, and await that.`
  )
}

/** `what` continues a sentence that begins with the path or URL. @internal */
export const keyError = (file: string, what: string, key?: 'bucket'): VarveError =>
  new VarveError('VARVE_ENCRYPTION_KEY', `${file} ${what}`, { file, key })

/** @internal */
export const missingKey = (file: string): VarveError => keyError(file, 'is encrypted. Give its key as encryptionKey.')

/** @internal */
export const isKeyError = (error: unknown): error is VarveError =>
  error instanceof VarveError && error.code === 'VARVE_ENCRYPTION_KEY'

/** For a reader without a lock. Its key was right when it opened the directory. @internal */
export const asRewritten = (error: unknown, directory: string): unknown =>
  isKeyError(error) ? keyError(directory, 'was rewritten while it was open. Close it, and open it again.') : error

/** The end of the message of VARVE_LOCKED for an `open` without `shared`. The command line leaves it out. @internal */
export const lockAdvice =
  ' Processes can share a database if all open it with the option shared, and threads with attach. The option lockTimeoutMs waits for a process that is closing.'

const isCausedByRemoval = (error: unknown): boolean =>
  nativeCode(error) === 'NOT_FOUND' || (error instanceof VarveError && isCausedByRemoval(error.cause))

/** The error for all writes after the database was poisoned, with advice for the user. */
export function poisoned(cause: Error): VarveError {
  if (cause instanceof VarveError && cause.code === 'VARVE_POISONED') return cause
  const advice = isCausedByRemoval(cause)
    ? 'Files of the database were removed: put them back, or restore a backup, then open the database again.'
    : 'Open the database again to continue.'
  return new VarveError('VARVE_POISONED', `Writing stopped: ${cause.message}. ${advice}`, { cause })
}

/** @internal */
export const isArchiveConflict = (error: unknown): error is VarveError =>
  error instanceof VarveError && error.code === 'VARVE_ARCHIVE_CONFLICT'

/** The error for a write that was applied before the conflict was known, and has not been acknowledged. */
export const appliedInConflict = ({ code, message }: VarveError): VarveError =>
  new VarveError(code, `The write was applied here, but the archive may lack it. ${message}`)

export const isCorruption = (error: unknown): error is VarveError =>
  error instanceof VarveError && error.code === 'VARVE_CORRUPTION'

/** The message of anything that was thrown. @internal */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

/**
 * Prepares an error, with its causes, to be stored for longer than its call. Until its stack is first read, an error keeps the
 * receiver and the closure of each frame alive. For example, one that was made within a script would keep all writes of that
 * script in the heap.
 * @internal
 */
export function withoutFrames<Thrown>(error: Thrown): Thrown {
  const seen = new Set<Error>()
  try {
    for (let one: unknown = error; one instanceof Error && !seen.has(one); one = one.cause) {
      seen.add(one)
      void one.stack
    }
  } catch {
    // A getter or the program's `Error.prepareStackTrace` has thrown. The caller must still store the error.
  }
  return error
}
