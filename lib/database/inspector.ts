// ReadOnlyInspector: shows a directory to a tool that does not know the program's options: all spaces as bytes, and the
// stored indexes. It takes no lock and writes nothing. Unlike `readOnly`, it also follows a cluster member, whose log
// may end with writes that the cluster has not committed.

import type { Components } from '../components/components.ts'
import type { Version } from '../engine/tree/version.ts'
import { hasMark, recordsNow } from '../indexes/local/catalog.ts'
import { IndexStore } from '../indexes/local/store.ts'
import type { IndexRecord } from '../indexes/model/records.ts'
import { realEnvironment } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'
import { LogPoller } from '../sharing/readers/log-poller.ts'
import { Database } from './database.ts'
import { openComponents } from './open.ts'
import type { Space } from './space.ts'

export interface StoredIndex extends Readonly<IndexRecord> {
  /** False during its build, and after writes of a program that has not declared it. */
  readonly isComplete: boolean
  /** False while it has entries that are left over from a deleted range. */
  readonly isOrphanFree: boolean
  /** The index entries, as lib/indexes/model/records.ts specifies them. */
  readonly entries: Space<Buffer, Buffer>
}

const asBytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
/** A tool reads little twice, and shares the memory of the machine with the program. */
const blockCacheBytes = 16 * 2 ** 20

export class ReadOnlyInspector {
  readonly database: Database<Buffer, Buffer>
  readonly #components: Components
  readonly #poller: LogPoller

  private constructor(components: Components) {
    this.#components = components
    this.database = new Database(components)
    this.#poller = new LogPoller(components.history, () => this.database.refresh())
  }

  static async open(path: string, { encryptionKey }: KeyOption = {}): Promise<ReadOnlyInspector> {
    const options = { ...asBytes, readOnly: true, blockCacheBytes, encryptionKey }
    return new ReadOnlyInspector(await openComponents(path, options, realEnvironment, 'inspector'))
  }

  get member(): Version['member'] {
    return this.#components.tree.version.member
  }

  /** The size of the records in the log. The files are longer, because the writer reserves their space. */
  get logBytes(): number {
    return this.#components.log.usedBytes
  }

  /** Refreshes the database if its files may have changed. Resolves to the pause that bounds the cost of that. */
  poll(): Promise<number> {
    return this.#poller.poll()
  }

  indexes(): StoredIndex[] {
    const components = this.#components
    const { spaces } = components
    const store = new IndexStore(components)
    // The ids differ if a version of varve without indexes has dropped the space.
    const isAttached = ({ space, spaceId }: IndexRecord): boolean => spaces.hasId(space, spaceId)
    return recordsNow(store)
      .filter(isAttached)
      .map((record) => ({
        ...record,
        isComplete: hasMark(store, record.id, 'complete'),
        isOrphanFree: hasMark(store, record.id, 'swept'),
        entries: this.database.indexEntries(record.id)
      }))
  }
}
