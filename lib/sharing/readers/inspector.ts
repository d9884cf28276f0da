// Observation: a directory as a tool sees it that knows nothing of the program: all spaces as bytes, and the stored
// indexes. It takes no lock and writes nothing. Unlike `readOnly`, it also follows a cluster member, whose log may end
// with writes that the cluster has not committed.

import { encodingsOf } from '../../bytes/encodings.ts'
import type { Parts } from '../../components/components.ts'
import { Database } from '../../database/database.ts'
import { openParts } from '../../database/open.ts'
import { Space } from '../../database/space.ts'
import type { Version } from '../../engine/tree/version.ts'
import { hasMark, type IndexRecord, recordsNow } from '../../indexes/records.ts'
import { IndexStore } from '../../indexes/store.ts'
import { realEnvironment } from '../../options/options.ts'
import { FollowedSource } from './followed-source.ts'

export interface StoredIndex extends Readonly<IndexRecord> {
  /** False during its build, and after writes of a program that has not declared it. */
  readonly isComplete: boolean
  /** False while it has entries that are left over from a deleted range. */
  readonly isSwept: boolean
  /** The index entries, as lib/indexes/records.ts specifies them. */
  readonly entries: Space<Buffer, Buffer>
}

const asBytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
/** A tool reads little twice, and shares the memory of the machine with the program. */
const blockCacheBytes = 16 * 2 ** 20

export class Observation {
  readonly database: Database<Buffer, Buffer>
  readonly #parts: Parts
  readonly #source: FollowedSource

  private constructor(parts: Parts) {
    this.#parts = parts
    this.database = new Database(parts)
    this.#source = new FollowedSource(parts.history, () => this.database.refresh())
  }

  static async open(path: string): Promise<Observation> {
    const options = { ...asBytes, readOnly: true, blockCacheBytes }
    return new Observation(await openParts(path, options, realEnvironment, 'observer'))
  }

  get member(): Version['member'] {
    return this.#parts.tree.version.member
  }

  /** The size of the records in the log. The files are longer, because the writer reserves their space. */
  get logBytes(): number {
    return this.#parts.log.usedBytes
  }

  /** Refreshes the database if its files may have changed. Resolves to the pause that bounds the cost of that. */
  poll(): Promise<number> {
    return this.#source.poll()
  }

  indexes(): StoredIndex[] {
    const parts = this.#parts
    const { spaces } = parts
    const store = new IndexStore(parts)
    const encodings = encodingsOf(asBytes, parts.settings)
    // The ids differ if a version of varve without indexes has dropped the space.
    const isAttached = ({ space, spaceId }: IndexRecord): boolean => spaces.hasId(space, spaceId)
    return recordsNow(store)
      .filter(isAttached)
      .map((record) => ({
        ...record,
        isComplete: hasMark(store, record.id, 'complete'),
        isSwept: hasMark(store, record.id, 'swept'),
        entries: new Space(parts, { ...spaces.system, id: record.id }, encodings)
      }))
  }
}
