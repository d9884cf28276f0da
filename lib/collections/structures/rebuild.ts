// Makes a sound collection of the members that can still be read in a damaged one.
import type { Steps } from '../../base/source.ts'
import { type AnyCollection, classes } from './any.ts'
import { Bitmap, copyOf } from './bitmaps/bitmap.ts'
import type { Collection } from './collection.ts'
import { StoredHash } from './hash.ts'
import { type Scored, scoreBytes, scoredOf } from './scores.ts'
import { orders } from './sequence.ts'
import { StoredSortedSet } from './sorted-set.ts'
import { mapped, visitEach } from './store.ts'
import { rebuildStream } from './streams/mending.ts'
import { StoredStream } from './streams/stream.ts'
import { deleteAllSubkeys } from './subkeys.ts'
import { Walk } from './walk.ts'

/**
 * Replaces the collection, or deletes it if no member is left and it is no stream. Returns the number of members. A
 * paged string keeps its length, which is returned, and has zeros in place of lost pages. The old subkeys stay
 * until the last batch, so an interrupted call can be repeated. `keepsSubkeys`: they belong to another head.
 */
export function* rebuild(source: AnyCollection | Bitmap, keepsSubkeys = false): Steps<number> {
  if (source instanceof Bitmap) {
    const copy = yield* copyOf(source, source.store, source.key)
    if (!keepsSubkeys) deleteAllSubkeys(source.store, source.id as Uint8Array)
    yield* copy.save()
    return copy.length
  }
  const { store, key, id, type } = source
  const target: Collection<unknown> = new classes[type](store, key, undefined)
  const items = () => new Walk(source, source.opened, type === 'list' ? orders.list : orders.sortedSet, () => {}).reader
  if (source instanceof StoredHash) source.withExpiries()
  if (source instanceof StoredStream) yield* rebuildStream(source, target as StoredStream)
  else yield* target.addAll(type === 'list' ? items() : source.scanner())
  if (target instanceof StoredSortedSet) {
    // The tree has the members whose own entries are lost.
    const elementOf = (item: Buffer): Scored =>
      item.length < scoreBytes ? { member: item, score: Number.NaN } : scoredOf(item)
    yield* target.addAll(mapped(items(), elementOf), { only: 'new' })
  }
  if (source instanceof StoredHash) yield* restoreFieldTimes(source, target as StoredHash)
  target.expiresAt = source.expiresAt
  target.isCompact &&= source.isCompact
  if (id !== undefined && !keepsSubkeys) deleteAllSubkeys(store, id)
  yield* target.saveInSlices()
  if (!target.exists) store.delHead(key)
  return target.size
}

/** The tree has the expiry times whose own entries are lost. */
function* restoreFieldTimes({ store, times }: StoredHash, target: StoredHash): Steps<void> {
  if (times === undefined) return
  yield* visitEach(store, new Walk(times, times.opened, orders.sortedSet, () => {}).reader, (item) => {
    if (item.length < scoreBytes) return
    const { member, score } = scoredOf(item)
    if (Number.isSafeInteger(score) && target.has(member) && target.expiryOf(member) === undefined)
      target.expire(member, score + times.shiftMs)
  })
}
