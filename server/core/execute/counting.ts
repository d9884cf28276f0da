// countKeys: the number of keys as a command sees them.

import type { Steps } from '../../../lib/internal/base.ts'
import { countRanges } from '../../../lib/internal/workspace.ts'
import { grantedRanges, readsAllKeys } from '../auth/access.ts'
import { eachPage, type Keyspace } from '../commands/base/keyspace.ts'

/** A short attempt has no snapshot. It counts up to this many keys itself, and leaves more to a sliced execution. */
const fewKeys = 1_000

export function* countKeys(db: Keyspace, execution: { readonly mode: string }): Steps<number> {
  const few = execution.mode === 'short' ? yield* walk(db, fewKeys) : fewKeys
  if (few < fewKeys) return few
  if (db.ownership?.hasHiddenKeys === true) return yield* walk(db)
  const { access } = db.caller
  const ranges = readsAllKeys(access) ? [{}] : grantedRanges(access)
  return (yield* countRanges(db.workspace, db.database, ranges, db.collections)) ?? (yield* walk(db))
}

function* walk(db: Keyspace, limit = Number.POSITIVE_INFINITY): Steps<number> {
  let count = 0
  yield* eachPage(db, { values: false, collections: true, limit }, ({ length }) => (count += length))
  return count
}
