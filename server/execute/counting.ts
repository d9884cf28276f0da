// countKeys: the number of keys as a command sees them. A snapshot knows the number of its own keys, and the writes of a
// transaction or script correct it.

import { CacheMiss, type Steps, textOf } from '../../lib/internal/base.ts'
import { canAccessKey, grantedRanges } from '../auth/access.ts'
import { eachKey, eachPage, type Keyspace } from '../commands/base/keyspace.ts'

/** A short attempt has no snapshot. It counts up to this many keys itself, and leaves more to a sliced execution. */
const fewKeys = 1_000

export function* countKeys(db: Keyspace, execution: { readonly mode: string; units: number }): Steps<number> {
  const few = execution.mode === 'short' ? yield* walk(db, fewKeys) : fewKeys
  if (few < fewKeys) return few
  const { source, space } = db.workspace.beneath(db.database)
  const { access } = db.caller
  if (source.count === undefined || db.ownership?.hasHiddenKeys === true) return yield* walk(db)
  const written = new Map<string, Buffer>()
  for (const write of db.workspace.writes) {
    execution.units++
    if (db.isSliceOver) yield
    if (write.space !== space || write.type === 'run') continue
    if (write.type === 'deleteRange') return yield* walk(db)
    if (canAccessKey(access, write.key)) written.set(textOf(write.key), Buffer.from(write.key))
  }
  let count = 0
  yield new CacheMiss(async () => {
    for (const range of access.isEveryKey ? [{}] : grantedRanges(access))
      count += (await source.count?.(space, range)) as number
  }, true)
  yield* eachKey(db, [...written.values()], (key) => {
    execution.units += 2
    const [before, after] = [source.get(space, key, false), db.workspace.get(db.database, key, false)]
    count += Number(after !== undefined) - Number(before !== undefined)
  })
  return count
}

function* walk(db: Keyspace, limit = Number.POSITIVE_INFINITY): Steps<number> {
  let count = 0
  yield* eachPage(db, { values: false, collections: true, limit }, ({ length }) => (count += length))
  return count
}
