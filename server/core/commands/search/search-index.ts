// SearchIndex: an index that FT.CREATE has declared, in the state that a command reads.
import { fetched } from '../../../../lib/internal/collections.ts'
import {
  type CompiledSchema,
  Condition,
  compiledOf,
  type QueryReader,
  readerOn,
  type Schema,
  type StoredIndex
} from '../../../../lib/internal/indexes.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { nameOf } from './argument-reader.ts'
import { fail } from './errors.ts'

export interface SearchIndex {
  readonly stored: StoredIndex
  readonly compiled: CompiledSchema
  readonly reader: QueryReader
  /** Every document of the index meets it. */
  readonly all: Condition
}

/** Undefined for an index of the library. */
export const schemaOf = ({ definition: { declaration } }: StoredIndex): Schema | undefined =>
  declaration !== undefined && 'schema' in declaration ? declaration.schema : undefined

export function* findIndex(db: Keyspace, name: string): Steps<SearchIndex | undefined> {
  const source = yield* db.indexes.open()
  const stored = yield* fetched(db.collections, () => db.indexes.named(name))
  const schema = stored && schemaOf(stored)
  if (stored === undefined || schema === undefined) return undefined
  const compiled = compiledOf(schema)
  const all = Condition.ofTerm(stored, compiled.all, compiled.termOfAll)
  return { stored, compiled, reader: readerOn(source, db.collections), all }
}

// Libraries expect the first text from FT.SEARCH, and the second from FT.INFO and FT.DROPINDEX.
export const noSuchIndex = (name: string): never => fail(`${name}: no such index`)
export const unknownIndex = (): never => fail('Unknown index name')

/** For a command whose first argument is the index. */
export const usedIndexes = (args: Arguments): string[] => [nameOf(argument(args, 0))]
