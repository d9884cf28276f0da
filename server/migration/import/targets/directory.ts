// DirectoryTarget: an import loads batches into a database that is open only here, or shared. It reads the next entries
// while a batch is stored. Like SET, it does not read what a key held, and leaves the subkeys of a collection to
// the orphan GC.
import { setImmediate } from 'node:timers/promises'
import type { Steps } from '../../../../lib/internal/base.ts'
import {
  type AnyElement,
  addElement,
  type Collection,
  classes,
  each,
  earliestExpiryOf,
  fetched,
  fieldOf,
  type StoredStream,
  type StreamElement
} from '../../../../lib/internal/collections.ts'
import { type ExpiryTime, expiryDespiteLead, type Mark } from '../../../../lib/internal/store.ts'
import { Database, type ExclusiveWriter, exclusiveWriterOf, type LocalStore } from '../../../../lib/internal/tools.ts'
import { Databases } from '../../../core/store/databases.ts'
import type { Part } from '../../../tooling/connection/collections.ts'
import { type FileEntry, type FileLibrary, isLastPart } from '../entry.ts'
import { type Item, isCommand, isEntry } from '../read.ts'
import { type Failure, loadOf, type Target } from './target.ts'

/** Text is imported in small batches, because an error names only the first line of its batch. */
const batchMax = { keys: 1_000, checkedKeys: 20_000, bytes: 2 ** 20 } as const

interface Place {
  readonly space?: string | undefined
  readonly db?: number | undefined
}

const bufferOf = (given: string | Buffer): Buffer => (typeof given === 'string' ? Buffer.from(given) : given)

export class DirectoryTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #database: Database<Buffer, Buffer>
  readonly #writer: ExclusiveWriter
  readonly #databases: Databases
  readonly #time: ExpiryTime
  /** The name of the space for entries that name none. */
  readonly #space: string
  readonly #storesByNumber: LocalStore[] = []
  readonly #libraries: FileLibrary[] = []
  /** The first entry of the open batch, and the number of keys that the batch completes. */
  #first: FileEntry | undefined
  #keys = 0
  /** If the bulk load fails, no entry is certain to be stored. */
  #firstOfAll: FileEntry | undefined
  #isStopped = false
  #resumeOrphanGc: (() => void) | undefined
  #commit: Promise<void> = Promise.resolve()
  /** While a part waits for a read. */
  #adding: Promise<void> | undefined
  /** The collection whose next part follows. */
  #open: Collection<unknown> | undefined
  /** Other processes could change a collection between two of its batches, so beside them it is stored in one. */
  readonly #isShared: boolean

  constructor(database: Database<Buffer, Buffer>, { space, db }: Place) {
    this.#database = database
    this.#time = Database.componentsOf(database as Database<unknown, unknown>).time
    this.#writer = exclusiveWriterOf(database as Database<unknown, unknown>)
    this.#isShared = database.stats().shared !== undefined
    this.#writer.readsHeads = false
    this.#databases = new Databases(database, () => false)
    this.#space = space === undefined ? this.#databases.nameOf(db ?? 0) : database.space(space).name
  }

  room(): Promise<void> | undefined {
    if (this.#adding !== undefined) return this.#adding.then(() => this.room())
    if (this.#isShared && this.#open !== undefined) return undefined
    if (this.#libraries.length > 0 && this.#first !== undefined) return this.#write()
    const keysMax = this.#first?.isChecked === true ? batchMax.checkedKeys : batchMax.keys
    return this.#keys >= keysMax || this.#writer.batch.payloadBytes >= batchMax.bytes ? this.#write() : undefined
  }

  send(item: Item): void {
    if (isCommand(item)) throw new TypeError('commands are sent to a server')
    if (!isEntry(item)) {
      this.#libraries.push(item)
      return
    }
    this.#first ??= item
    const store = this.#storeOf(item)
    const mark = this.#writer.batch.mark()
    try {
      const entry = this.#withStoredTimes(item)
      if (entry.part === undefined) {
        store.putHead(bufferOf(entry.key), bufferOf(entry.value), entry.expiresAt, 0)
        this.#keys++
        return
      }
      this.#writer.readsMembers = item.isChecked !== true
      this.#adding = this.#writer
        .run(store, this.#addPart(store, entry, entry.part))
        ?.catch((error: unknown) => this.#refuse(item, error, mark))
        .finally(() => {
          this.#adding = undefined
        })
    } catch (error) {
      this.#refuse(item, error, mark)
    }
  }

  async drain(): Promise<void> {
    await this.#adding
    await this.#write()
    await this.#commit
    await this.#writer.finishLoad().catch((error: unknown) => this.#stop(this.#firstOfAll as FileEntry, error))
    this.#writer.close()
    this.#resumeOrphanGc?.()
    this.#resumeOrphanGc = undefined
  }

  /** @see expiryDespiteLead */
  #withStoredTimes(entry: FileEntry): FileEntry {
    const time = this.#time
    if (time.leadMs === 0) return entry
    const expiresAt = entry.expiresAt && expiryDespiteLead(entry.expiresAt, time)
    if (entry.part?.type !== 'hash') return { ...entry, expiresAt }
    const elements = entry.part.elements.map((field) =>
      'expiresAt' in field ? fieldOf(field[0], field[1], expiryDespiteLead(field.expiresAt, time)) : field
    )
    return { ...entry, expiresAt, part: { ...entry.part, elements } }
  }

  /** The entries before it are stored all the same. */
  #refuse(item: FileEntry, error: unknown, mark: Mark): void {
    this.#writer.batch.rewind(mark)
    this.failure ??= { item, error }
  }

  /** The item precedes the open batch, so that must not be stored. */
  #stop(item: Item, error: unknown): void {
    if (!this.#isStopped) this.failure = { item, error }
    this.#isStopped = true
  }

  /** Resolves when the engine has begun to store the batch. */
  async #write(): Promise<void> {
    await this.#commit
    if (this.#libraries.length > 0) await this.#loadLibraries()
    const first = this.#first
    const keys = this.#keys
    if (first === undefined || this.#isStopped) return
    // The head of an unfinished hash expires with the fields that it has so far, but its next part needs the subkeys.
    if (earliestExpiryOf(this.#open) !== undefined) this.#resumeOrphanGc ??= this.#database.pauseOrphanGc()
    this.#firstOfAll ??= first
    this.#first = undefined
    this.#keys = 0
    this.#commit = this.#writer.load().then(
      () => {
        this.stored += keys
      },
      (error: unknown) => {
        this.#stop(first, error)
      }
    )
    await setImmediate()
  }

  /**
   * Each part is saved, or the orphan GC would take the subkeys for orphans. For the same reason, only the last
   * sets the expiry.
   */
  *#addPart(store: LocalStore, entry: FileEntry, { type, offset, elements }: Part): Steps<undefined> {
    if (offset === 0) {
      // A new collection reads only its own subkeys.
      this.#writer.forgetWrites()
      this.#open = new classes[type === 'zset' ? 'sortedSet' : type](store, bufferOf(entry.key), undefined)
    }
    const collection = this.#open as Collection<unknown>
    if (type === 'stream') yield* fetched(store, () => (collection as StoredStream).create())
    const count = entry.isChecked !== true ? 0 : type === 'stream' ? entryCountIn(elements) : elements.length
    const first = count === elements.length ? elements : elements.slice(0, count)
    const isInserted = count > 0 && (yield* fetched(store, () => collection.insertNew(first)))
    const rest = isInserted ? elements.slice(count) : elements
    if (rest.length > 0) yield* each(store, rest, (element) => insert(collection, element))
    if (isLastPart(entry)) collection.expiresAt = entry.expiresAt
    collection.isChanged = true
    yield* fetched(store, () => collection.save())
    if (!isLastPart(entry)) return
    // Like an entry that has expired, a hash whose fields have all expired deletes its key.
    if (type === 'hash' && collection.size === 0) store.delHead(bufferOf(entry.key))
    this.#keys++
    this.#open = undefined
  }

  #storeOf({ space, db }: FileEntry): LocalStore {
    if (db === undefined) return this.#writer.storeOf(space ?? this.#space)
    this.#storesByNumber[db] ??= this.#writer.storeOf(this.#databases.nameOf(db))
    return this.#storesByNumber[db]
  }

  /** Only Lua can tell which functions a library has, so a server in this process stores them. */
  async #loadLibraries(): Promise<void> {
    if (this.#isShared) {
      for (const item of this.#libraries.splice(0))
        this.#refuseLibrary(item, 'a shared database has no server to load it')
      return
    }
    const { serve } = await import('../../../start/index.ts')
    const server = await serve({ db: this.#database })
    try {
      const client = await server.client()
      for (const item of this.#libraries.splice(0)) {
        await client.call(loadOf(item.code)).catch((cause: Error) => this.#refuseLibrary(item, cause.message))
      }
    } finally {
      await server.close()
    }
  }

  #refuseLibrary(item: FileLibrary, reason: string): void {
    const error = Object.assign(new Error(`varve refuses it: ${reason}`), { code: 'ERR_ELEMENT' })
    if (item.onRefused === undefined) this.#stop(item, error)
    else item.onRefused(error)
  }
}

/** The entries of a stream come before its other elements. */
function entryCountIn(elements: readonly AnyElement[]): number {
  const other = (elements as readonly StreamElement[]).findIndex(({ kind }) => kind !== 'entry')
  return other < 0 ? elements.length : other
}

function insert(collection: Collection<unknown>, element: AnyElement): void {
  if (!('kind' in element)) {
    collection.insert(element)
    return
  }
  const fault = addElement(collection as StoredStream, element)
  if (fault !== undefined) throw Object.assign(new Error(fault), { code: 'ERR_ELEMENT' })
}
