// DirectoryTarget: an import writes batches into a database that no other process has open. It reads the next entries
// while a batch is stored. Like SET, it does not read what a key held, and leaves the parts of a collection to the sweep.
import { setImmediate } from 'node:timers/promises'
import type { Steps } from '../../../../lib/base/source.ts'
import { classes } from '../../../../lib/collections/any.ts'
import type { Collection } from '../../../../lib/collections/collection.ts'
import type { AnyElement } from '../../../../lib/collections/elements.ts'
import { each, fetched } from '../../../../lib/collections/store.ts'
import type { StreamElement } from '../../../../lib/collections/streams/elements.ts'
import type { Stream } from '../../../../lib/collections/streams/stream.ts'
import { addElement } from '../../../../lib/collections/streams/transfer.ts'
import { LoneWriter } from '../../../../lib/database/collections/alone.ts'
import type { LocalStore } from '../../../../lib/database/collections/store.ts'
import type { Database } from '../../../../lib/index.ts'
import { Databases } from '../../../store/databases.ts'
import { bytesOfPart, type Part } from '../../support/collections.ts'
import { type FileEntry, type FileLibrary, isLastPart } from '../entry.ts'
import { type Item, isCommand, isEntry } from '../read.ts'
import { type Failure, loadOf, type Target } from './target.ts'

const batchMax = { entries: 1_000, elements: 8_000, bytes: 2 ** 20 } as const

const bufferOf = (given: string | Buffer): Buffer => (typeof given === 'string' ? Buffer.from(given) : given)

export class DirectoryTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #database: Database<Buffer, Buffer>
  readonly #writer: LoneWriter
  readonly #databases: Databases
  /** The name of the space for entries that name none. */
  readonly #space: string
  readonly #storesByNumber: LocalStore[] = []
  #entries: FileEntry[] = []
  #libraries: FileLibrary[] = []
  /** The number and the size of the elements in `#entries`. */
  #count = 0
  #bytes = 0
  #commit: Promise<void> = Promise.resolve()
  /** The collection whose next part follows. */
  #open: Collection<unknown> | undefined

  constructor(
    database: Database<Buffer, Buffer>,
    { space, db }: { space?: string | undefined; db?: number | undefined }
  ) {
    this.#database = database
    this.#writer = new LoneWriter(database as Database<unknown, unknown>)
    this.#databases = new Databases(database, () => false)
    this.#space = space === undefined ? this.#databases.nameOf(db ?? 0) : database.space(space).name
  }

  room(): Promise<void> | undefined {
    const { entries, elements, bytes } = batchMax
    return this.#entries.length >= entries || this.#count >= elements || this.#bytes >= bytes
      ? this.#write()
      : undefined
  }

  send(item: Item): void {
    if (isCommand(item)) throw new TypeError('commands are sent to a server')
    if (!isEntry(item)) {
      this.#libraries.push(item)
      return
    }
    this.#entries.push(item)
    this.#count += item.part?.elements.length ?? 0
    this.#bytes += item.key.length + (item.part === undefined ? item.value.length : bytesOfPart(item.part))
  }

  async settled(): Promise<void> {
    await this.#write()
    await this.#commit
    this.#writer.close()
  }

  /** Resolves when the engine has begun to store the entries. */
  async #write(): Promise<void> {
    const entries = this.#entries
    this.#entries = []
    this.#count = this.#bytes = 0
    await this.#commit
    if (this.#libraries.length > 0) await this.#loadLibraries()
    const [first] = entries
    if (first === undefined || this.failure !== undefined) return
    const added = await this.#writer.run(this.#writer.storeOf(this.#space), () => this.#addAll(entries))
    this.#commit = this.#writer.commit().then(
      () => {
        this.stored += added
      },
      (error: unknown) => {
        this.failure = { item: first, error }
      }
    )
    await setImmediate()
  }

  /** Returns the number of keys that are complete. It ends at the first entry that is refused, which leaves no trace. */
  *#addAll(entries: readonly FileEntry[]): Steps<number> {
    let added = 0
    for (const entry of entries) {
      const store = this.#storeOf(entry)
      const [key, { part }] = [bufferOf(entry.key), entry]
      if (part === undefined) store.putHead(key, bufferOf(entry.value), entry.expiresAt, 0)
      else {
        const before = store.workspace.savepoint()
        try {
          yield* this.#addPart(store, key, entry, part)
        } catch (error) {
          store.workspace.rollback(before)
          this.failure = { item: entry, error }
          break
        }
      }
      if (isLastPart(entry)) added++
    }
    return added
  }

  /** Each part is saved, or the sweep would take the parts for orphans. For the same reason, only the last sets the expiry. */
  *#addPart(store: LocalStore, key: Buffer, entry: FileEntry, { type, offset, elements }: Part): Steps<void> {
    if (offset === 0) this.#open = new classes[type === 'zset' ? 'sortedSet' : type](store, key, undefined)
    const collection = this.#open as Collection<unknown>
    if (type === 'stream') yield* fetched(store, () => (collection as Stream).create())
    const count = entry.isChecked !== true ? 0 : type === 'stream' ? entryCountIn(elements) : elements.length
    const first = count === elements.length ? elements : elements.slice(0, count)
    const isInserted = count > 0 && (yield* fetched(store, () => collection.insertNew(first)))
    const rest = isInserted ? elements.slice(count) : elements
    if (rest.length > 0) yield* each(store, rest, (element) => insert(collection, element))
    if (isLastPart(entry)) collection.expiresAt = entry.expiresAt
    collection.isChanged = true
    collection.save()
  }

  #storeOf({ space, db }: FileEntry): LocalStore {
    if (db === undefined) return this.#writer.storeOf(space ?? this.#space)
    this.#storesByNumber[db] ??= this.#writer.storeOf(this.#databases.nameOf(db))
    return this.#storesByNumber[db]
  }

  /** Only Lua can tell which functions a library has, so a server in this process stores them. */
  async #loadLibraries(): Promise<void> {
    const { serve } = await import('../../../embed/index.ts')
    const server = await serve({ db: this.#database })
    try {
      const client = await server.client()
      for (const item of this.#libraries.splice(0)) {
        const error = await client.call(loadOf(item.code)).then(
          () => undefined,
          (cause: Error) => Object.assign(new Error(`varve refuses it: ${cause.message}`), { code: 'ERR_ELEMENT' })
        )
        if (error !== undefined && item.onRefused === undefined) this.failure ??= { item, error }
        else if (error !== undefined) item.onRefused?.(error)
      }
    } finally {
      await server.close()
    }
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
  const fault = addElement(collection as Stream, element)
  if (fault !== undefined) throw Object.assign(new Error(fault), { code: 'ERR_ELEMENT' })
}
