// Catalog: the indexes of the numbered databases in one state of the store.
import type { Range, Source } from '../../../../lib/internal/base.ts'
import {
  catalogKey,
  type IndexRecord,
  type IndexSource,
  recordPrefix,
  type Sink,
  type StoredIndex,
  sweepPrefix
} from '../../../../lib/internal/indexes.ts'
import { compareKeys, type Workspace, type Write } from '../../../../lib/internal/workspace.ts'
import { indexSpaceOf, systemDatabase } from '../space-numbers.ts'

const none: readonly never[] = []

/** Its databases have the numbers that writes carry, so a swap counts only once it is stored. */
export class Catalog {
  readonly records: IndexRecord[] = []
  readonly #indexes: StoredIndex[][] = []
  readonly #byFunction: IndexRecord[][] = []

  /** The indexes whose declarations are stored. */
  of(database: number): readonly StoredIndex[] {
    return this.#indexes[database] ?? none
  }

  byFunction(database: number): readonly IndexRecord[] {
    return this.#byFunction[database] ?? none
  }

  named(database: number, name: string): StoredIndex | undefined {
    return this.of(database).find(({ record }) => record.name === name)
  }

  /** It also finds an index by function. */
  recordNamed(database: number, name: string): IndexRecord | undefined {
    return this.named(database, name)?.record ?? this.byFunction(database).find((record) => record.name === name)
  }

  add(database: number, record: IndexRecord, index: StoredIndex | undefined): void {
    this.#indexes[database] ??= []
    this.#byFunction[database] ??= []
    if (index === undefined) this.#byFunction[database].push(record)
    else this.#indexes[database].push(index)
    this.records.push(record)
  }
}

export const indexSourceOf = (source: Source, database: number): IndexSource => ({
  source,
  documents: database,
  system: systemDatabase,
  entriesOf: indexSpaceOf
})

/** Takes the writes of indexes, and keeps their entries outside of the heap if they are many. */
export class WorkspaceSink implements Sink {
  readonly #workspace: Workspace

  constructor(workspace: Workspace) {
    this.#workspace = workspace
  }

  put(space: number, key: Uint8Array, value: Uint8Array, expiresAt?: number, flags?: number): void {
    if (space <= systemDatabase) this.#workspace.put(space, key, value, expiresAt, flags)
    else this.#workspace.writeEntry({ space, key, value, expiresAt }, space - systemDatabase, flags)
  }

  del(space: number, key: Uint8Array): void {
    if (space <= systemDatabase) this.#workspace.del(space, key)
    else this.#workspace.writeEntry({ space, key, value: undefined, expiresAt: undefined }, space - systemDatabase)
  }

  deleteRange(space: number, range: Range): void {
    this.#workspace.deleteRange(space, range)
  }
}

export const changesCatalog = (write: Write): boolean =>
  write.space === systemDatabase && write.type === 'put' && compareKeys(write.key, catalogKey) === 0

/** Whether the write is that of `noteOnlyRanges`. */
export const notesOnlyRanges = (write: Write): boolean =>
  write.space === systemDatabase &&
  write.type === 'put' &&
  write.value.length === 0 &&
  startsWith(write.key, sweepPrefix)

/** Whether it puts or deletes the record of an index. */
export const isIndexRecord = (write: Write): boolean =>
  write.space === systemDatabase &&
  (write.type === 'put' || write.type === 'del') &&
  startsWith(write.key, recordPrefix)

function startsWith(key: Uint8Array, prefix: string): boolean {
  for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix.charCodeAt(i)) return false
  return true
}

/** The name of the space in the stored record of an index. */
export const declaredSpaceOf = (record: Uint8Array): string =>
  (JSON.parse(Buffer.from(record).toString()) as IndexRecord).space
