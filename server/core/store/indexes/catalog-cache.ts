// CatalogCache: finds the catalog of any source with one lookup.
//
// Each change of the catalog writes `catalogKey`. So that entry identifies a catalog: by its sequence once it is stored,
// and before that by the buffer of its value. Nothing has to be invalidated, neither after a rollback, a change of leader
// or an installed snapshot, nor when the library changes an index.
import type { Source, WorkCounter } from '../../../../lib/internal/base.ts'
import { catalogKey, readCatalog, recordsIn, type StoredIndex } from '../../../../lib/internal/indexes.ts'
import { unwritten } from '../../../../lib/internal/workspace.ts'
import { parsePositions, positionsKey, spaceNames } from '../databases.ts'
import { systemDatabase } from '../store.ts'
import { Catalog } from './catalog.ts'

/** The latest catalog, a proposed one, and those of a few snapshots. */
const keptMax = 4

export class CatalogCache {
  readonly #storedIdAt: (position: number) => number | undefined
  /** The oldest comes first. */
  readonly #kept = new Map<number | Buffer, Catalog>()
  readonly #empty = new Catalog()
  #lastRead: readonly StoredIndex[] = []

  constructor(storedIdAt: (position: number) => number | undefined) {
    this.#storedIdAt = storedIdAt
  }

  /** It may throw a CacheMiss. Each read counts as work, so that a job can tell its misses apart. */
  in(source: Source, counter?: WorkCounter): Catalog {
    const entry = source.get(systemDatabase, catalogKey, false)
    if (entry === undefined) return this.#empty
    const version = entry.sequence === unwritten ? entry.value : entry.sequence
    const kept = this.#kept.get(version)
    if (kept !== undefined) return kept
    const catalog = this.#read({
      get: (...asked) => {
        counter?.spend(1)
        return source.get(...asked)
      },
      page: (...asked) => {
        counter?.spend(1)
        return source.page(...asked)
      }
    })
    const [oldest = 0] = this.#kept.keys()
    if (this.#kept.set(version, catalog).size > keptMax) this.#kept.delete(oldest)
    return catalog
  }

  #read(source: Pick<Source, 'get' | 'page'>): Catalog {
    const stored = source.get(systemDatabase, Buffer.from(positionsKey), true)
    const positions = parsePositions(stored && JSON.parse(stored.value.toString()))
    this.#lastRead = readCatalog(source, systemDatabase, this.#lastRead)
    const indexes = new Map(this.#lastRead.map((index) => [index.record.id, index]))
    const catalog = new Catalog()
    for (const record of recordsIn(source, systemDatabase)) {
      const position = spaceNames.indexOf(record.space)
      // The ids differ if a version of varve without indexes has dropped the space.
      if (position >= 0 && (this.#storedIdAt(position) ?? record.spaceId) === record.spaceId)
        catalog.add(positions.indexOf(position), record, indexes.get(record.id))
    }
    return catalog
  }
}
