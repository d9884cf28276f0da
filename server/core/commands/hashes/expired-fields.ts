// A write of a hash may come between the expiry of its fields and their removal (services/field-expiry.ts).
import { endsWithFields, ownerValue, type StoredHash, sizeOf, trailerOf } from '../../../../lib/internal/collections.ts'
import { save } from '../base/collections.ts'
import type { Keyspace } from '../base/keyspace.ts'

const removedMax = 16

/** Removes a few expired fields, so that their events precede those of the command. REQUIRES: its arguments are valid. */
export function removeExpired(db: Keyspace, hash: StoredHash): void {
  if (hash.hiddenCount > 0) {
    hash.removeExpired(removedMax)
    save(db, hash)
  } else reportEnd(db, hash)
}

/** Reports a former hash at this key that has ended with its last field. Its timer exists until that is done. */
export function reportEnd(db: Keyspace, { store, key, isStored }: StoredHash): void {
  const { server } = db.caller
  if (isStored || server.store.databases.dataFormat < 4) return
  const head = server.store.databases.expiredHead(db.workspace.beneath(db.database).space, key)
  if (head === undefined || !endsWithFields(head) || (head.expiresAt as number) > store.nowMs + (store.leadMs ?? 0))
    return
  const timer = trailerOf(head)?.timer as Buffer
  // A RENAME that is not stored yet may have given the timer to another key.
  if (store.getSubEntry(timer, true)?.equals(ownerValue(store.spaceName, key)) !== true) return
  store.delSubEntry(timer)
  server.activity.fieldExpiry.report(sizeOf(head.value), key, db)
  db.notify('del', key)
}
