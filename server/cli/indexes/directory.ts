// The indexes of a space in a data directory, through the library.
import type { Space } from '../../../lib/index.ts'
import { atOnce, unsliced } from '../../../lib/internal/base.ts'
import {
  Definition,
  type IndexSource,
  type IndexStatus,
  markIn,
  readCatalog,
  recordsIn,
  type StoredIndex,
  statusOf,
  statusOfFunction,
  verifyIndex
} from '../../../lib/internal/indexes.ts'
import type { Found } from '../../client/indexes/replies.ts'
import { spaceOf, withDirectory } from '../../tooling/local/directory.ts'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import type { IndexHost, KeyQuery } from './host.ts'

type BytesSpace = Space<Buffer, Buffer>

export async function withDirectoryHost<T>(
  dir: string,
  { space: name, db: database }: { readonly space?: string; readonly db?: number },
  readOnly: boolean,
  use: (host: IndexHost) => Promise<T>
): Promise<T> {
  return withDirectory(dir, readOnly, async (db) => use(hostOf((await spaceOf(db, name, database)) as BytesSpace)), {
    createIfMissing: false
  })
}

export function hostOf(space: BytesSpace): IndexHost {
  const checked = (query: KeyQuery): KeyQuery => {
    for (const name of Object.keys(query.where ?? {}).concat(query.orderBy ?? query.nearest?.index ?? []))
      builtIndex(sourceOf(space), name)
    return query
  }
  return {
    list: async () => statusesIn(sourceOf(space)),
    async create(name, declaration, onProgress) {
      await space.scope.indexed.declare(Definition.of(name, declaration, onProgress)).ready.catch((error: unknown) => {
        const isRefused = ['VARVE_DUPLICATE_KEY', 'VARVE_TOO_LARGE', 'VARVE_INVALID_ARGUMENT'].includes(codeOf(error))
        throw isRefused ? exit(exitCodes.failed, messageOf(error)) : error
      })
    },
    async drop(name) {
      const existed = space.indexes().includes(name)
      await space.dropIndex(name)
      return existed
    },
    async verify(name) {
      const at = sourceOf(space)
      const { duplicates = [], ...counts } = atOnce(verifyIndex(builtIndex(at, name), at, unsliced))
      const asBytes = (key: string): Buffer => Buffer.from(key, 'latin1')
      return { ...counts, duplicates: duplicates.map(({ indexKey, keys }) => ({ indexKey, keys: keys.map(asBytes) })) }
    },
    async page(query, hasValues) {
      const { entries, cursor } = await space.page(checked(query))
      return { found: entries.map((entry) => foundOf(entry, hasValues)), cursor }
    },
    count: (query) => space.count(checked(query)),
    explain: (query) => space.explain(checked(query))
  }
}

function foundOf(
  [key, value, distance]: [Buffer, Buffer | Record<string, Buffer>, number?],
  hasValues: boolean
): Found {
  if (!hasValues) return { key, value: undefined, distance }
  return { key, value: Buffer.isBuffer(value) ? value : Object.entries(value), distance }
}

function sourceOf({ scope: { indexed } }: BytesSpace): IndexSource {
  return indexed.store.sourceOf(indexed.space.id, true)
}

const storedIn = (at: IndexSource): StoredIndex[] =>
  readCatalog(at.source, at.system).filter(({ record }) => record.spaceId === at.documents)

function builtIndex(at: IndexSource, name: string): StoredIndex {
  const index = storedIn(at).find(({ record }) => record.name === name)
  if (index?.isComplete === true) return index
  const fault = index === undefined ? `There is no index '${name}' by field.` : `The index '${name}' is not built.`
  throw exit(exitCodes.failed, `${fault} See "varve index list" and "varve index create".`)
}

function statusesIn(at: IndexSource): IndexStatus[] {
  const byFunction = recordsIn(at.source, at.system)
    .filter(({ spaceId, definition }) => spaceId === at.documents && definition === undefined)
    .map((record) => statusOfFunction(record, markIn(at.source, at.system, record.id, 'complete') !== undefined))
  const stored = storedIn(at).map((index) => atOnce(statusOf(index, at, unsliced)))
  return [...stored, ...byFunction].sort((a, b) => (a.name < b.name ? -1 : 1))
}
