// Libraries: the libraries of a server or cluster. One system record holds them all, so each change is atomic, durable,
// replicated and part of backups.
//
//   functions    {"formatVersion":1,"libraries":[{"name":"locks","code":"#!lua name=locks…","functions":[…]}]}
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { type Store, StoreError } from '../store/store.ts'
import type { Script } from './cache.ts'
import { type Library, scriptOfFunction, scriptOfLibrary } from './function-library.ts'
import type { SizeLimit } from './limits.ts'

const recordKey = 'functions'
const formatVersion = 1

/** The libraries of a data directory, of which `system` is the system space. */
export const storedLibraries = async (system: { get(key: string): Promise<unknown> }): Promise<readonly Library[]> =>
  librariesIn(await system.get(recordKey))

function librariesIn(record: unknown = { formatVersion, libraries: [] }): readonly Library[] {
  const { formatVersion: found, libraries } = record as { formatVersion: unknown; libraries: Library[] }
  if (found !== formatVersion) throw new Error(`The record '${recordKey}' has an unknown format. Upgrade varve.`)
  return libraries
}

export class Libraries {
  /** As of the last `measure`. */
  sizes = { libraries: 0, functions: 0 }
  readonly #store: Store
  readonly #limit: SizeLimit
  /** By their names in lower case. */
  #functions = new Map<string, Script>()
  /** Undefined if the record may have changed. */
  #read: Promise<readonly Library[]> | undefined
  /** The read from which `#functions` comes. */
  #loaded: unknown = null
  /** Undefined if `sizes` may be out of date. */
  #measured: Promise<void> | undefined
  #reads: Promise<unknown> = Promise.resolve()
  #changes: Promise<unknown> = Promise.resolve()

  constructor(store: Store, limit: SizeLimit) {
    this.#limit = limit
    this.#store = store
    store.records.onChange?.(() => {
      this.#read = this.#measured = undefined
    })
  }

  /** Returns the libraries with every change that was acknowledged before the call. */
  async list(): Promise<readonly Library[]> {
    await this.#store.reads.barrier()
    if (this.#read === undefined) {
      const read: Promise<readonly Library[]> = this.#reads.then(() => this.#load(read))
      this.#read = read
      this.#reads = this.#read.catch(() => {
        this.#read = undefined
      })
    }
    return this.#read
  }

  /** The libraries as this member has them, without waiting for others. */
  async #listApplied(): Promise<readonly Library[]> {
    const { records } = this.#store
    const [, record] = (records.listApplied?.(recordKey) ?? (await records.list(recordKey)))?.[0] ?? []
    return (record as { libraries?: Library[] } | undefined)?.libraries ?? []
  }

  /** Counts the libraries for `sizes`. If they cannot be read, the last counts stay. */
  measure(): Promise<void> {
    if (this.#measured !== undefined) return this.#measured
    const measured: Promise<void> = this.#listApplied().then(
      (libraries) => {
        if (this.#measured !== measured) return this.measure()
        this.sizes = { libraries: libraries.length, functions: libraries.flatMap(({ functions }) => functions).length }
        return undefined
      },
      () => (this.#measured = undefined)
    )
    this.#measured = measured
    return measured
  }

  /** Whether this server has stored no change since the last `list`. */
  get isCurrent(): boolean {
    return this.#loaded === this.#read
  }

  /** The script of a function, as of the last `list`. */
  scriptOf(name: Buffer): Script | undefined {
    return this.#functions.get(name.toString('latin1', 0, this.#limit.bytesMax).toLowerCase())
  }

  /** Stores the result of `edit`. Resolves with the error reply if there is one. */
  change(edit: (libraries: readonly Library[]) => readonly Library[] | Reply): Promise<Reply | undefined> {
    const store = this.#store
    const changed = this.#changes.then(async () => {
      const term = await store.decide({ keys: [], decide: () => store.status().term })
      const before = await this.list()
      const libraries = edit(before)
      if ('kind' in libraries) return libraries
      // Libraries can be deleted although the limit was lowered.
      const { length } = JSON.stringify(libraries)
      if (length > this.#limit.bytesMax && length > JSON.stringify(before).length) return this.#limit.refusal
      const status = store.status()
      if (status.term !== term || status.role !== 'LEADER') {
        // This call rejects with the address of the new leader, to which the request is then forwarded or redirected.
        await store.decide({ keys: [], decide: () => undefined })
        throw new StoreError('NO_LEADER', noLeaderTexts.changed)
      }
      // A conflict lets the records of the server pass, but functions are data of its users.
      const archive = store.engineStats()?.archive
      if (archive?.state === 'conflict') return errorReply(archive.error ?? '', 'MISCONF')
      await store.records.put(recordKey, { formatVersion, libraries })
      this.#read = this.#measured = undefined
      // The change is stored, whether this read succeeds or not.
      await this.list().catch(() => undefined)
      return undefined
    })
    this.#changes = changed.catch(() => undefined)
    return changed
  }

  async #load(read: unknown): Promise<readonly Library[]> {
    const libraries = librariesIn((await this.#store.records.list(recordKey))?.[0]?.[1])
    this.#functions = new Map(
      libraries.flatMap(({ code, functions }) => {
        const library = scriptOfLibrary(code)
        return functions.map((declared) => [declared.name.toLowerCase(), scriptOfFunction(library, declared)])
      })
    )
    this.#loaded = read
    return libraries
  }
}
