// DeclaredIndexes: the indexes that this process has declared on a shared database. The owner builds and maintains them.
// A declaration lasts through changes of the owner and through rebuilds, until its index is dropped or replaced.

import { noop } from '../../base/empty.ts'
import { invalid } from '../../base/errors.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { Definition } from '../../indexes/definition.ts'
import { type Declarations, droppedIndexError, IndexedSpace } from '../../indexes/indexed-space.ts'
import { LiveIndex } from '../../indexes/live-index.ts'
import { hasMark, type IndexRecord, recordsNow } from '../../indexes/records.ts'
import { agreesWithFunction, agreesWithIndex } from '../../indexes/sample.ts'
import { type IndexContext, IndexStore } from '../../indexes/store.ts'
import type { SentIndex, Task } from './messages.ts'

/** What this file needs of SharingProcess. */
interface DeclaringProcess {
  readonly isOwner: boolean
  ask(task: Task): Promise<unknown>
  announceFunctions(functions: SentIndex[]): void
}

export const indexKey = ({ space, name }: Pick<SentIndex, 'space' | 'name'>): string => JSON.stringify([space, name])

function sentIndex({ space, definition }: LiveIndex): SentIndex {
  const { name, fingerprint, fields, isUnique, version } = definition
  const options = { unique: isUnique, ...(version === undefined ? {} : { version }) }
  return { space: space.name, name, fingerprint, fields, options }
}

export class DeclaredIndexes implements Declarations {
  readonly #context: IndexContext
  readonly #store: IndexStore
  readonly #process: DeclaringProcess
  readonly #live = new Map<string, LiveIndex>()

  constructor(context: IndexContext, process: DeclaringProcess) {
    this.#context = context
    this.#store = new IndexStore(context)
    this.#process = process
  }

  of(space: KnownSpace): LiveIndex[] {
    return [...this.#live.values()].filter((live) => live.space === space)
  }

  /** The indexes by function. */
  get functions(): SentIndex[] {
    const usable = [...this.#live.values()].filter(({ failure }) => failure === undefined)
    return usable.map(sentIndex).filter(({ fields }) => fields === undefined)
  }

  /** Whether a complete index needs a function that this process does not have. */
  get lacksFunction(): boolean {
    return recordsNow(this.#store).some(
      (record) => record.definition === undefined && this.#isComplete(record) && !this.#live.has(indexKey(record))
    )
  }

  definitionOf(index: SentIndex): Definition | undefined {
    const live = this.#live.get(indexKey(index))
    return live?.definition.fingerprint === index.fingerprint ? live.definition : undefined
  }

  declare(space: KnownSpace, definition: Definition): LiveIndex {
    const { name, fingerprint, fields } = definition
    const key = indexKey({ space: space.name, name })
    const known = this.#live.get(key)
    if (known !== undefined && known.failure === undefined && isSame(known, definition)) {
      const isOther = fields === undefined && definition.keysOf !== known.definition.keysOf
      known.redeclare(definition)
      // The function may differ for entries that are written later.
      if (isOther && this.#process.isOwner) this.#process.ask({ type: 'build', index: sentIndex(known) }).catch(noop)
      return known
    }
    this.#remove(key)
    const stored = this.#recordFor({ space, definition })
    const record = stored ?? { id: 0, space: space.name, spaceId: space.id, name, fingerprint }
    const live = new LiveIndex(this.#store, space, record, definition)
    this.#live.set(key, live)
    if (fields === undefined) this.#process.announceFunctions(this.functions)
    if (fields !== undefined && stored !== undefined && this.#isComplete(stored)) live.resume()
    else this.#awaitOwner(live, this.#process.ask({ type: 'declare', index: sentIndex(live) }))
    return live
  }

  #awaitOwner(live: LiveIndex, declared?: Promise<unknown>): void {
    live.awaitOwner(async (use) => {
      await declared
      let record: IndexRecord | undefined
      do {
        await this.#process.ask({ type: 'build', index: sentIndex(live) })
        checkNotDropped(live.space)
        record = this.#recordFor(live)
        if (record === undefined || live.failure !== undefined) throw droppedIndexError(live.record.name)
      } while (!this.#isComplete(record))
      use(record)
      if (live.definition.fields !== undefined || this.#process.isOwner || agreesWithIndex(live, live.isOrphanFree))
        return
      throw invalid(
        `The function of the index '${record.name}' returns other keys here than in the process that owns the database. Give each variant of the function its own version.`
      )
    })
  }

  async drop(space: KnownSpace, name: string): Promise<void> {
    this.#remove(indexKey({ space: space.name, name }))
    await this.#process.ask({ type: 'dropIndex', space: space.name, name })
  }

  /** Is called when the records of the indexes have been read again. */
  follow(): void {
    for (const [key, live] of this.#live) {
      if (live.space.state === 'dropped') this.#remove(key)
      if (!live.isComplete || live.failure !== undefined) continue
      const record = this.#recordFor(live)
      if (record === undefined) this.#remove(key)
      else if (record.id === live.record.id && this.#isComplete(record)) live.follow()
      else this.#awaitOwner(live)
    }
  }

  #recordFor({ space, definition }: Pick<LiveIndex, 'space' | 'definition'>): IndexRecord | undefined {
    return IndexedSpace.of(this.#context, space).recordFor(definition)
  }

  #isComplete({ id }: IndexRecord): boolean {
    return hasMark(this.#store, id, 'complete')
  }

  #remove(key: string): void {
    const live = this.#live.get(key)
    if (live === undefined) return
    live.failure ??= droppedIndexError(live.record.name)
    this.#live.delete(key)
    this.#process.announceFunctions(this.functions)
  }
}

function isSame(known: LiveIndex, definition: Definition): boolean {
  const { fingerprint, fields, keysOf } = known.definition
  if (fingerprint !== definition.fingerprint) return false
  return fields !== undefined || keysOf === definition.keysOf || agreesWithFunction(known, definition)
}
