// The declarations of indexes as shards exchange them. The owner of one slot decides them, and the others adopt its list.
import { createHash } from 'node:crypto'
import { fieldsOf, isObject, type Source } from '../../../lib/internal/base.ts'
import { type Declaration, Definition, type StoredIndex } from '../../../lib/internal/indexes.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import type { UniqueIndex } from '../../base/topology/shards/cross-slots.ts'
import { fetched, onSnapshot } from './reading.ts'
import { databaseIndexes, type Store, systemDatabase } from './store.ts'

export const declaringSlot = 0
/** The call that lets the leader of a shard copy the declarations at once. */
export const copyCallName = 'indexes.copy'

/**
 * The system record of a shard that has begun from a copy, and has not compared its declarations with another shard yet.
 * They may be old, so it must not pass them on.
 */
export const restoredKey = 'shard-indexes:restored'
const restoredKeyBytes = Buffer.from(restoredKey)

export const hasRestoredDeclarations = (source: Source): boolean =>
  source.get(systemDatabase, restoredKeyBytes, false) !== undefined

export interface SharedDeclaration {
  readonly database: number
  readonly name: string
  readonly fingerprint: string
  readonly declaration: Declaration
}

type Indexed = Pick<Store, 'indexes'>

/** A shard that varve 0.3.0 has founded may have the record of a unique index, from the directory that it began with. */
const isShared = ({ definition }: StoredIndex): boolean => !definition.isUnique

/** The indexes of all databases. It may throw a CacheMiss, like the functions below that take a source or workspace. */
export function indexesIn({ indexes }: Indexed, source: Source): (readonly [database: number, StoredIndex])[] {
  if (!indexes.mayExist) return []
  const catalog = indexes.catalogIn(source)
  return databaseIndexes.flatMap((database) => catalog.of(database).map((index) => [database, index] as const))
}

export const declarationsIn = (store: Indexed, source: Source): SharedDeclaration[] =>
  indexesIn(store, source).flatMap(([database, index]) => {
    const { name, fingerprint, declaration } = index.definition
    return isShared(index) && declaration !== undefined ? { database, name, fingerprint, declaration } : []
  })

export function parseDeclarations(value: unknown): readonly SharedDeclaration[] {
  const isValid = (one: unknown): boolean => {
    const { database, name, declaration } = fieldsOf(one)
    return databaseIndexes.includes(database as number) && typeof name === 'string' && isObject(declaration)
  }
  if (Array.isArray(value) && value.every(isValid)) return value
  throw new Error('The declarations of indexes have an unknown form. Upgrade varve on all members.')
}

/** The changes after which the workspace has the wanted indexes. Each has its effect when it is called. */
export function changesTo(
  wanted: readonly SharedDeclaration[],
  store: Indexed,
  workspace: Workspace
): (() => unknown)[] {
  const idOf = (database: number, { name, fingerprint }: Definition | SharedDeclaration): string =>
    `${database} ${fingerprint} ${name}`
  const missing = new Map(wanted.map((one) => [idOf(one.database, one), one]))
  const changes: (() => unknown)[] = []
  for (const [database, index] of indexesIn(store, workspace))
    if (!missing.delete(idOf(database, index.definition))) changes.push(() => store.indexes.drop(workspace, index))
  for (const { database, name, declaration } of missing.values())
    changes.push(() => store.indexes.declare(workspace, database, Definition.of(name, declaration)))
  if (hasRestoredDeclarations(workspace)) changes.push(() => workspace.del(systemDatabase, restoredKeyBytes))
  return changes
}

/** It is the same in all shards that have the same declarations for these indexes. */
export function digestOfDeclarations(indexes: readonly StoredIndex[]): string {
  const all = indexes.filter(isShared).map(({ definition: { fingerprint, name } }) => fingerprint + name)
  return createHash('sha256').update(JSON.stringify(all.sort())).digest('base64url')
}

export const uniqueIndexesIn = (store: Indexed, source: Source): UniqueIndex[] =>
  indexesIn(store, source).flatMap(([database, { definition }]) =>
    definition.isUnique ? { database, name: definition.name } : []
  )

/** In the applied state of this server. */
export const uniqueIndexesOf = (store: Store): Promise<UniqueIndex[]> =>
  onSnapshot(store.reads, (source) => fetched(source, () => uniqueIndexesIn(store, source)))
