// Runs the clauses of a request with the library's planner.
import { fetched } from '../../../../lib/internal/collections.ts'
import {
  type AnyQuery,
  fieldEncodings,
  type PlannedQuery,
  plannedOf,
  type QueryReader,
  readerOn,
  type StoredIndex
} from '../../../../lib/internal/indexes.ts'
import { queryLimits } from '../../../base/protocol/queries.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { indexNamed } from './access.ts'
import type { Clauses } from './clauses.ts'
import { refuseInvalid } from './words.ts'

function fieldIndexNamed(db: Keyspace, name: string): StoredIndex {
  const index = indexNamed(db, name)
  if (index.definition.fields !== undefined) return index
  return refuse(errorReply(`The index '${name}' was made by FT.CREATE. Read it with FT.SEARCH.`, 'BADQUERY'))
}

/** The query covers only the keys that the user may read and that the shard owns. */
export function* withPlanned<Result>(
  db: Keyspace,
  { query, eachTerm }: Clauses,
  run: (reader: QueryReader, planned: PlannedQuery) => Steps<Result>
): Steps<Result> {
  const source = yield* db.indexes.open()
  try {
    const { where, keys, order, nearest, reverse, limit, after } = yield* fetched(db.collections, () =>
      plannedOf(query as AnyQuery, (name) => fieldIndexNamed(db, name), fieldEncodings.keyEncoding)
    )
    // A spread that adds properties is slow in V8.
    const { acceptsKey } = db.indexes
    const planned = {
      where,
      keys,
      order,
      nearest,
      reverse,
      limit,
      after,
      eachTerm,
      acceptsKey,
      bytesMax: queryLimits.pageBytes
    }
    return yield* run(readerOn(source, db.collections), planned)
  } catch (error) {
    return refuseInvalid(error)
  }
}
