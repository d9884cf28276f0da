// Draws a key for RANDOMKEY, at a cost that does not grow with the database.
//
// Keys that are cheap to count are drawn by rank. Otherwise an attempt reads a random *window* of the entries of the
// tables, and takes a random place in it. It fails if the window has fewer keys, so those among deleted or overwritten
// entries are not preferred.

import type { Range, Steps } from '../../../lib/internal/base.ts'
import { eachPage, type Keyspace } from '../commands/base/keyspace.ts'
import { keyAtRank, readableRanges } from './counting.ts'

/** The most that tables may hold of keys that are drawn by rank. The memtables have a bound of their own. */
const countedMax = { entries: 500_000, bytes: 128 * 2 ** 20 } as const
/** The entries of tables, the places, and the most keys that are read. */
const perWindow = { entries: 256, places: 512, keysMax: 4_096 } as const
const attemptsMax = 24
/** After attempts in vain, one of this many consecutive keys is drawn. */
const lastKeysMax = 16_384

export function* drawKey(db: Keyspace): Steps<Buffer | undefined> {
  const { workspace, database } = db
  const ranges = readableRanges(db)
  const shares = ranges.map((range) => workspace.tableShare(database, range) ?? { entries: 0, bytes: 0 })
  const total = (name: 'entries' | 'bytes'): number => shares.reduce((sum, share) => sum + share[name], 0)
  if (total('entries') <= countedMax.entries && total('bytes') <= countedMax.bytes) {
    const count = yield* db.count()
    return count === 0 ? undefined : yield* keyAtRank(db, Math.floor(db.collections.random() * count))
  }
  // A window may reach beyond an end of its range, so that all keys lie in equally many windows.
  const widths = shares.map(({ entries }) => entries + perWindow.entries)
  let start: Uint8Array | undefined
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    let end = db.collections.random() * (total('entries') + ranges.length * perWindow.entries)
    let at = 0
    while (at < ranges.length - 1 && end >= (widths[at] as number)) end -= widths[at++] as number
    const window = yield* windowBefore(db, ranges[at] as Range, end)
    const keys = yield* keysIn(db, window, perWindow.keysMax)
    const key = keys[Math.floor(db.collections.random() * Math.max(perWindow.places, keys.length))]
    if (key !== undefined) return key
    start = window.gte
  }
  return yield* keyAround(db, start ?? new Uint8Array(0))
}

/** The window that ends after this many entries of the range. */
function* windowBefore(db: Keyspace, range: Range, end: number): Steps<Range> {
  const { workspace, database } = db
  const locate = (): Range => {
    const gte = end > perWindow.entries ? workspace.tableBound(database, range, end - perWindow.entries) : undefined
    const lt = workspace.tableBound(database, range, end)
    return { ...range, ...(gte && { gte }), ...(lt && { lt }) }
  }
  // The bounds are rough until a read has loaded that part of the indexes.
  yield* keysIn(db, locate(), 1)
  return locate()
}

function* keysIn(db: Keyspace, range: Range, limit: number): Steps<Buffer[]> {
  const keys: Buffer[] = []
  yield* eachPage(db, { ...range, values: false, collections: true, limit }, (entries) => {
    for (const [key] of entries) keys.push(key)
  })
  return keys
}

/** One of the keys from a position on. The first keys follow the last ones. */
function* keyAround(db: Keyspace, position: Uint8Array): Steps<Buffer | undefined> {
  let chosen: Buffer | undefined
  let seen = 0
  for (const range of [{ gte: position }, { lt: position }])
    yield* eachPage(db, { ...range, values: false, collections: true, limit: lastKeysMax - seen }, (entries) => {
      seen += entries.length
      chosen = entries[Math.floor(db.collections.random() * seen)]?.[0] ?? chosen
    })
  return chosen
}
