// Source: the space in which an adapter keeps its entries. It belongs to a database of the program, or to one that is
// opened at the first use. Adapters with the same path share that database, and the last one closes it.

import { resolve } from 'node:path'
import { keyError } from '../base/errors.ts'
import { threadState } from '../base/thread-state.ts'
import { refuseUrl } from '../base/urls.ts'
import { type Database, type OpenOptions, open, VarveError } from '../index.ts'
import { keyOf, maxBytesOf } from '../options/values.ts'

/** An open database, whatever its encodings are. */
export type AnyDatabase = Pick<Database<never, never>, 'path' | 'close'>

/** Where an adapter keeps its entries. Give either `path` or `db`. */
export interface SourceOptions {
  /** The directory of a database that the adapter opens and closes. */
  readonly path?: string | undefined
  /** The options with which `path` is opened. Of several adapters with one path, the first that is used opens it. */
  readonly open?: OpenOptions | undefined
  /** Short for `open: { shared }`: several processes use `path` at once. */
  readonly shared?: boolean | undefined
  /** Short for `open: { lockTimeoutMs }`. */
  readonly lockTimeoutMs?: number | undefined
  /** An open database. The adapter does not close it. */
  readonly db?: AnyDatabase | undefined
  /** The name of the space for the entries. Default: 'keyv' or 'unstorage'. */
  readonly space?: string | undefined
  /** Beyond this size of the space, the entries that were used least recently are deleted. Default: no bound. */
  readonly maxBytes?: number | undefined
}

/** Other versions of varve use these objects too, so the fields must stay. */
interface Shared {
  readonly database: Promise<Database>
  readonly key?: Buffer | undefined
  users: number
  closed?: Promise<void>
}

const byPath = threadState('adapters', () => new Map<string, Shared>())

function acquire(path: string, options: OpenOptions | undefined): Shared {
  const key = keyOf(options)
  let shared = byPath.get(path)
  if (shared === undefined || shared.closed !== undefined) {
    shared = { database: Promise.allSettled([shared?.closed]).then(() => open(path, options)), key, users: 0 }
    byPath.set(path, shared)
  }
  if (key === undefined ? shared.key !== undefined : shared.key?.equals(key) !== true) {
    throw keyError(path, 'is open in another adapter. Give all of its adapters the same encryptionKey.')
  }
  shared.users++
  return shared
}

async function release(path: string, shared: Shared): Promise<void> {
  if (--shared.users > 0) return
  // If the database could not be opened, the calls that needed it have reported that.
  shared.closed = shared.database.then(
    (db) => db.close(),
    () => undefined
  )
  try {
    await shared.closed
  } finally {
    if (byPath.get(path) === shared) byPath.delete(path)
  }
}

const optionNames = ['path', 'open', 'shared', 'lockTimeoutMs', 'db', 'space', 'maxBytes']

/** The part of the options that `db.space` takes. @internal */
export const boundOf = ({ maxBytes }: SourceOptions): { maxBytes?: number } =>
  maxBytes === undefined ? {} : { maxBytes }

const openOptionsOf = ({ open: given, shared, lockTimeoutMs }: SourceOptions): OpenOptions => ({
  ...given,
  ...(shared !== undefined && { shared }),
  ...(lockTimeoutMs !== undefined && { lockTimeoutMs })
})

/** @internal */
export class Source<Space> {
  readonly #options: SourceOptions
  readonly #path: string
  readonly #spaceOf: (db: Database) => Space
  #use: { readonly space: Promise<Space>; readonly shared: Shared | undefined } | undefined

  constructor(options: SourceOptions, spaceOf: (db: Database) => Space) {
    const unknown = Object.keys(options).find((name) => !optionNames.includes(name))
    if (unknown !== undefined) {
      throw new VarveError(
        'VARVE_INVALID_ARGUMENT',
        `The adapter has no option '${unknown}'. Options of the database belong in 'open'.`
      )
    }
    const path = options.path ?? options.db?.path
    if (typeof path !== 'string' || path === '' || (options.path !== undefined && options.db !== undefined)) {
      throw new VarveError(
        'VARVE_INVALID_ARGUMENT',
        'The adapter takes either { path } with a directory, or { db } with an open database.'
      )
    }
    if (options.db !== undefined && (options.shared ?? options.lockTimeoutMs) !== undefined) {
      throw new VarveError('VARVE_INVALID_ARGUMENT', 'With { db }, give shared and lockTimeoutMs to open().')
    }
    maxBytesOf(options.maxBytes)
    refuseUrl(path)
    this.#options = options
    this.#path = resolve(path)
    this.#spaceOf = spaceOf
  }

  /** Resolves to the space. After a failure or `close`, the next call opens the database again. */
  space(): Promise<Space> {
    if (this.#use !== undefined) return this.#use.space
    const { db } = this.#options
    let shared: Shared | undefined
    try {
      if (db === undefined) shared = acquire(this.#path, openOptionsOf(this.#options))
    } catch (error) {
      return Promise.reject(error)
    }
    const space = (shared?.database ?? Promise.resolve(db as Database)).then(this.#spaceOf)
    this.#use = { space, shared }
    space.catch(() => (this.#use?.space === space ? this.close() : undefined)).catch(() => undefined)
    return space
  }

  async close(): Promise<void> {
    const use = this.#use
    this.#use = undefined
    if (use?.shared === undefined) return
    // Calls that wait for the space come first.
    await use.space.catch(() => undefined)
    await release(this.#path, use.shared)
  }
}
