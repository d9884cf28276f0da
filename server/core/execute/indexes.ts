// CommandIndexes: the indexes of one database, for the commands of one client.
import { VarveError } from '../../../lib/index.ts'
import type { Steps, WorkCounter } from '../../../lib/internal/base.ts'
import {
  type Declaration,
  Definition,
  type IndexRecord,
  type IndexSource,
  retried,
  type StoredIndex
} from '../../../lib/internal/indexes.ts'
import { errorReply } from '../../base/protocol/reply.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { canAccessKey, readsAllKeys } from '../auth/access.ts'
import { CommandRefusal, type Keyspace, type KeyspaceIndexes } from '../commands/base/keyspace.ts'
import { type Catalog, indexSourceOf } from '../store/indexes/catalog.ts'
import type { Indexes } from '../store/indexes/types.ts'

/** @see DatabaseView */
interface View extends Pick<Keyspace, 'caller' | 'workspace' | 'database' | 'ownership' | 'beforeSystemWrite'> {
  readonly execution: WorkCounter & { updateIndexes(): Steps<void> | undefined }
}

const uniqueInShard = errorReply(
  'A sharded cluster cannot have a unique index, because no write can check the keys of another shard. Declare it without unique, and reserve each value with a key of its own.'
)

export class CommandIndexes implements KeyspaceIndexes {
  readonly #db: View
  readonly #stored: Indexes

  constructor(db: View) {
    this.#db = db
    this.#stored = db.caller.server.store.indexes
  }

  get acceptsKey(): ((key: string) => boolean) | undefined {
    const { caller, ownership } = this.#db
    const { access } = caller
    const hiding = ownership?.hasHiddenKeys === true ? ownership : undefined
    if (readsAllKeys(access) && hiding === undefined) return undefined
    return (text) => {
      const key = Buffer.from(text, 'latin1')
      return canAccessKey(access, key) && (hiding?.owns(slotOf(key)) ?? true)
    }
  }

  *open(): Steps<IndexSource> {
    const { execution, workspace, database } = this.#db
    const steps = execution.updateIndexes()
    if (steps !== undefined) yield* steps
    return indexSourceOf(workspace, database)
  }

  all(): readonly StoredIndex[] {
    return this.#catalog.of(this.#space)
  }

  named(name: string): StoredIndex | undefined {
    return this.#catalog.named(this.#space, name)
  }

  byFunction(): readonly IndexRecord[] {
    return this.#catalog.byFunction(this.#space)
  }

  *declare(name: string, declaration: Declaration): Steps<StoredIndex> {
    const db = this.#db
    const definition = definitionOf(name, declaration)
    if (definition.isUnique && db.ownership !== undefined) throw new CommandRefusal(uniqueInShard)
    yield* this.open()
    const known = yield* retried(() => this.named(name))
    if (known !== undefined && this.#stored.isDeclared(known, definition)) return known
    db.beforeSystemWrite()
    return yield* this.#stored.declaring(db.workspace, db.database, definition, db.execution)
  }

  *drop(name: string): Steps<boolean> {
    const record = yield* retried(() => this.#catalog.recordNamed(this.#space, name))
    if (record !== undefined) this.#erase(record)
    return record !== undefined
  }

  dropSchemas(): void {
    if (!this.#stored.mayExist) return
    for (const { record, definition } of this.all()) if (definition.fields === undefined) this.#erase(record)
  }

  spend(units: number): void {
    this.#db.execution.spend(units)
  }

  get #catalog(): Catalog {
    return this.#stored.catalogOf(this.#db.workspace, this.#db.execution)
  }

  /** The number of the database before a swap of the same transaction. */
  get #space(): number {
    const { workspace, database } = this.#db
    return workspace.order?.[database] ?? database
  }

  #erase(record: IndexRecord): void {
    this.#db.beforeSystemWrite()
    this.#stored.drop(this.#db.workspace, { record })
  }
}

function definitionOf(name: string, declaration: Declaration): Definition {
  try {
    return Definition.of(name, declaration)
  } catch (error) {
    throw error instanceof VarveError ? new CommandRefusal(errorReply(error.message)) : error
  }
}
