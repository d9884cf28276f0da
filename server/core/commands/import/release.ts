// One step of the walk that releases the held expiry times of a database (store/import-record.ts).
import { each, fetched, hasFieldExpiry, keyExpiryOf } from '../../../../lib/internal/collections.ts'
import { arrayReply, missing, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { isHeld, releasedTime } from '../../store/import-record.ts'
import { hashes, saveInSlices } from '../base/collections.ts'
import { expireAt } from '../base/expiry.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { smallNumberOf } from '../base/number.ts'

const pageLimits = { entriesMax: 500, bytesMax: 2 ** 18 } as const
const fieldsMax = 200

const place = (key: Uint8Array, cursor = 0): Reply => arrayReply([valueReply(key), textValue(String(cursor))])

/** `cursor` is the place among the fields of the key `from`. */
export function* releaseSome(db: Keyspace, from: Buffer, cursor: Buffer): Steps<Reply> {
  const { entries, rest } = db.page({ gte: from, values: false, collections: true }, pageLimits)
  let [bytes, fields] = [0, 0]
  for (const [key] of entries) {
    if (bytes >= pageLimits.bytesMax || fields >= fieldsMax) return place(key)
    const entry = yield* fetched(db.collections, () => releaseKey(db, key))
    bytes += entry?.value.length ?? 0
    if (entry?.isTyped === true && hasFieldExpiry(entry.value)) {
      const start = key.equals(from) ? Math.max(0, smallNumberOf(cursor) ?? 0) : 0
      const scanned = yield* releaseFields(db, key, start)
      if (scanned.cursor !== 0) return place(key, scanned.cursor)
      fields += scanned.count
    }
    if (db.isSliceOver) yield
  }
  return rest?.gte === undefined ? missing : place(rest.gte)
}

/** Returns the entry as it was, unless it is a string that needs no change. */
function releaseKey(db: Keyspace, key: Buffer): ReturnType<Keyspace['getAny']> {
  const found = db.getAny(key, false)
  const entry = found?.isTyped === true || isHeld(found?.expiresAt, 'key') ? db.getAny(key) : undefined
  const atMs = entry && keyExpiryOf(entry)
  if (entry !== undefined && isHeld(atMs, 'key')) expireAt(db, key, entry, releasedTime(atMs, 'key'))
  return entry
}

function* releaseFields(db: Keyspace, key: Buffer, start: number): Steps<{ cursor: number; count: number }> {
  const store = db.collections
  const hash = yield* fetched(store, () => hashes.get(db, key).withExpiries())
  const { elements, cursor } = yield* fetched(store, () => hash.scan(start, fieldsMax))
  yield* each(store, elements, ({ 0: name, expiresAt }) => {
    if (isHeld(expiresAt, 'field')) hash.expire(name, releasedTime(expiresAt, 'field'))
  })
  yield* saveInSlices(db, hash, 'hexpire')
  return { cursor, count: elements.length }
}
