// Overwrites: derives the events `overwritten` and `type_changed`. A put does not tell whether it replaces a value or
// changes it, so the former type is kept until the command's own event tells that.
import { typeOf } from '../../../../lib/internal/collections.ts'
import type { Key } from '../../store/store.ts'
import type { ObservedKeyspace } from '../observers.ts'

/** Redis sends these before `overwritten`, and `set` and the events of the STORE commands after it. */
const movingEvents = ['rename_to', 'copy_to', 'restore']

/** The value of a string may be long, so only the head of a collection is read. */
function typeAt(db: ObservedKeyspace, key: Key): string | undefined {
  const found = db.getAny(key, false)
  const entry = found?.isTyped === true ? db.getAny(key, true) : found
  return entry && typeOf(entry)
}

export class Overwrites {
  readonly #lastPuts = new WeakMap<object, { db: ObservedKeyspace; key: Key; formerType: string | undefined }>()

  putting(key: Key, db: ObservedKeyspace): void {
    this.#lastPuts.set(db, { db, key, formerType: typeAt(db, key) })
  }

  /** The event of a command together with the derived ones, in their order. */
  eventsWith(name: string, key: Key, db: object): readonly string[] {
    const isMoving = movingEvents.includes(name)
    const put = isMoving || name === 'set' || name.endsWith('store') ? this.#lastPuts.get(db) : undefined
    if (put?.formerType === undefined || Buffer.compare(put.key, key) !== 0) return [name]
    const derived = put.formerType === typeAt(put.db, key) ? ['overwritten'] : ['overwritten', 'type_changed']
    return isMoving ? [name, ...derived] : [...derived, name]
  }
}
