// What the commands of all types of collections share: opening a collection, changing it and notifying.
import {
  type AnyCollection,
  type Collection,
  type CollectionType,
  classes,
  deleteSubkeysAt,
  putMoved,
  StoredHash,
  saveOver,
  typeOf
} from '../../../../lib/internal/collections.ts'
import { integerReply, type Reply } from '../../../base/protocol/reply.ts'
import { heldBytesMin } from '../../../base/protocol/request.ts'
import { redisNameOf } from '../../../base/protocol/type-names.ts'
import type { Entry, Key } from '../../store/store.ts'
import { refuse } from './arguments.ts'
import { eachKey, type Keyspace, type ReplyOrSteps, type Steps, wrongType } from './keyspace.ts'

type Of<Type extends CollectionType> = InstanceType<(typeof classes)[Type]>

/** Opens the collections of one type. A key of another type ends the command with WRONGTYPE. */
export interface Opener<Kind> {
  /** For a command that reads. It counts as a hit or a miss. */
  read(db: Keyspace, key: Key): Kind
  /** For a command that writes. */
  get(db: Keyspace, key: Key): Kind
  /** An empty collection, for `store`. */
  create(db: Keyspace, key: Key): Kind
}

function createOpener<Type extends CollectionType>(type: Type): Opener<Of<Type>> {
  const Kind = classes[type]
  const open = (db: Keyspace, key: Key, isRead: boolean): Of<Type> => {
    const known = db.reopen(key, type, isRead)
    if (known !== undefined) return known as Of<Type>
    const entry = isRead ? db.readAny(key) : db.getAny(key)
    if (entry !== undefined && typeOf(entry) !== type) refuse(wrongType)
    const collection = new Kind(db.collections, key, entry) as Of<Type>
    // The scripts of a queue ask for the same missing keys again and again.
    if (entry !== undefined || db.isInScript) db.keepOpen(collection)
    return collection
  }
  return {
    read: (db, key) => open(db, key, true),
    get: (db, key) => open(db, key, false),
    create: (db, key) => new Kind(db.collections, key, undefined) as Of<Type>
  }
}

export const hashes: Opener<Of<'hash'>> = createOpener('hash')
export const lists: Opener<Of<'list'>> = createOpener('list')
export const sets: Opener<Of<'set'>> = createOpener('set')
export const sortedSets: Opener<Of<'sortedSet'>> = createOpener('sortedSet')
export const streams: Opener<Of<'stream'>> = createOpener('stream')

/** The name of a key's type in Redis. The entry was read without its value, which may be a long string. */
export function typeNameOf(db: Keyspace, key: Key, entry: Entry | undefined): string {
  if (entry === undefined) return 'none'
  return redisNameOf(typeOf(entry.isTyped === true ? (db.getAny(key) as Entry) : entry))
}

/**
 * Stores an entry of any type under another key, in place of what that holds. As in Redis, the key counts as new. The
 * caller deletes the old key, and notifies of the command.
 */
export function putMovedEntry(db: Keyspace, key: Key, entry: Entry): void {
  if (deleteSubkeysAt(db.collections, key)) db.notify('new', key)
  if (entry.isTyped === true) putMoved(db.collections, key, entry)
  else db.collections.putHead(key, entry.value, entry.expiresAt, 0)
}

/** Saves the changes of a few steps, if there are any, and notifies of the event. */
export function save(db: Keyspace, collection: Collection<unknown>, event?: string): void {
  if (!collection.isChanged) return
  if (!db.postpone(collection)) {
    collection.save()
    if (collection.exists) db.keepOpen(collection)
  }
  notify(db, collection, event)
}

export function* saveInSlices(
  db: Keyspace,
  collection: Collection<unknown>,
  event?: string,
  nextEvent?: string
): Steps<void> {
  if (!collection.isChanged) return
  if (!db.postpone(collection)) {
    yield* collection.saveInSlices()
    if (collection.exists) db.keepOpen(collection)
  }
  notify(db, collection, event, nextEvent)
}

function notify(db: Keyspace, collection: Collection<unknown>, event: string | undefined, nextEvent?: string): void {
  const { key, exists } = collection
  if (collection instanceof StoredHash && collection.times !== undefined)
    db.caller.server.activity.fieldExpiry.report(collection.takeRemovedCount(), key, db)
  if (event !== undefined) db.notify(event, key)
  if (nextEvent !== undefined) db.notify(nextEvent, key)
  if (!exists) db.notify('del', key)
}

interface Changes {
  readonly event?: string
  readonly reply?: (counted: number) => Reply
}

/** Makes `count` steps, saves, and replies with what `reply` makes of the number of steps that returned true. */
export function change(
  db: Keyspace,
  collection: Collection<unknown>,
  changes: Changes & { readonly count: number },
  step: (index: number) => boolean
): ReplyOrSteps {
  return changed(db, collection, changes, collection.change(changes.count, step))
}

/** `change` for the outcome of a method such as `pushMany`. */
export function changed(
  db: Keyspace,
  collection: Collection<unknown>,
  changes: Changes,
  counted: number | Steps<number>
): ReplyOrSteps {
  const { event, reply = integerReply } = changes
  if (typeof counted !== 'number') return finishChange(db, collection, changes, counted)
  save(db, collection, event)
  return reply(counted)
}

function* finishChange(
  db: Keyspace,
  collection: Collection<unknown>,
  { event, reply = integerReply }: Changes,
  steps: Steps<number>
): Steps<Reply> {
  const counted = yield* steps
  yield* saveInSlices(db, collection, event)
  return reply(counted)
}

/** Saves the result of a STORE command in place of what its key holds, and replies with its size. */
export function* store(db: Keyspace, result: Collection<unknown>, event: string): Steps<Reply> {
  const existed = yield* saveOver(result)
  if (result.size > 0 || existed) db.notify(result.size > 0 ? event : 'del', result.key)
  return integerReply(result.size)
}

/** For reading. The missing keys share one empty collection. */
export function* openAll<Kind extends AnyCollection>(
  db: Keyspace,
  keys: readonly Buffer[],
  open: (db: Keyspace, key: Buffer) => Kind
): Steps<Kind[]> {
  const all: Kind[] = []
  let empty: Kind | undefined
  yield* eachKey(db, keys, (key) => {
    const collection = open(db, key)
    if (collection.size === 0) empty ??= collection
    else db.countHeldCollection()
    all.push(collection.size === 0 ? (empty as Kind) : collection)
  })
  return all
}

/** The first collection that is not empty. The keys after it may have any type. */
export function* firstFilled<Kind extends AnyCollection>(
  db: Keyspace,
  keys: readonly Buffer[],
  { get }: Opener<Kind>
): Steps<Kind | undefined> {
  let found: Kind | undefined
  yield* eachKey(db, keys, (key) => {
    const collection = found ?? get(db, key)
    if (collection.size > 0) found = collection
  })
  return found
}

/** The limit for the elements of one command, each with the overhead. While they are sorted, they take twice that. */
export const sortedBytesMax = ({ caller }: Keyspace): number => Math.max(heldBytesMin, caller.heldBytesMax / 2)
export const itemOverheadBytes = 128
