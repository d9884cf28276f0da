// What the commands share that use a part of a string, which may be paged
// (lib/collections/structures/bitmaps/pages.ts). A command that needs all of it calls `read` or `get` of the keyspace.

import {
  Bitmap,
  bitmapBytesMax,
  isPaged,
  plainBytesMax,
  sizeOf,
  windowBytes
} from '../../../../lib/internal/collections.ts'
import { valueBytesForMemory } from '../../../base/protocol/long-arguments.ts'
import { errorReply, integerReply, type Reply } from '../../../base/protocol/reply.ts'
import type { Entry } from '../../store/store.ts'
import { refuse } from './arguments.ts'
import { type Keyspace, type Steps, wrongType } from './keyspace.ts'

const valueBytesMin = valueBytesForMemory()

/** The longest plain value or payload that a command may create. */
export const valueBytesMax = ({ server }: Keyspace['caller']): number =>
  Math.max(valueBytesMin, server.limits.bulkBytesMax)
export const tooLong: Reply = errorReply('string exceeds maximum allowed size (proto-max-bulk-len)')

export const isCollection = (entry: Entry | undefined): boolean => entry?.isTyped === true && !isPaged(entry)

/** Reads the value of a key. A collection counts as missing. */
export function stringAt(db: Keyspace, key: Buffer): Buffer | undefined {
  const entry = db.readAny(key)
  return entry === undefined || isCollection(entry) ? undefined : db.whole(key, entry).value
}

export function lengthOf(entry: Entry | undefined): number {
  if (entry?.isTyped !== true) return entry?.value.length ?? 0
  return isPaged(entry) ? sizeOf(entry.value) : refuse(wrongType)
}

/** Compares a string with these bytes. A paged one is read only if it has their length. */
export const hasValue = (db: Keyspace, key: Buffer, entry: Entry | undefined, bytes: Buffer): boolean =>
  entry !== undefined && lengthOf(entry) === bytes.length && db.whole(key, entry).value.equals(bytes)

export const bitmapOf = (db: Keyspace, key: Buffer, entry: Entry | undefined): Bitmap =>
  isCollection(entry) ? refuse(wrongType) : new Bitmap(db.collections, key, entry)

/** `readAny` or `getAny` for a command that looks at a few bits. It does not read a long plain string each time. */
export function entryForBits(db: Keyspace, key: Buffer, use: 'readAny' | 'getAny'): Entry | undefined {
  const { longStrings } = db.caller.server.activity
  const kept = longStrings.find(db.database, key)
  let entry = db[use](key, kept === undefined)
  if (kept !== undefined && entry !== undefined) entry = entry.sequence === kept.sequence ? kept : db.getAny(key)
  longStrings.keep(db.database, key, entry)
  return entry
}

/** An index needs the whole value of each write. */
const allowsPages = ({ caller, database, workspace, collections }: Keyspace, key: Uint8Array): boolean =>
  !caller.server.store.indexes.mayCoverValue(workspace, database, key, collections)

/** Prepares a bit write that makes the string at least this long. @see Bitmap.prepare */
export function prepareBits(db: Keyspace, bitmap: Bitmap, length: number): Steps<void> {
  const inPages =
    Math.max(length, bitmap.length) > plainBytesMax && (bitmap.id !== undefined || allowsPages(db, bitmap.key))
  if (!inPages && length > Math.max(bitmap.length, valueBytesMax(db.caller))) refuse(tooLong)
  return bitmap.prepare(length, inPages)
}

export function* saveBits(db: Keyspace, bitmap: Bitmap): Steps<void> {
  const { plain, isChanged } = bitmap
  yield* bitmap.save()
  if (isChanged && plain !== undefined) db.noteEdited(bitmap.key as Buffer, plain)
}

/** Overwrites bytes of a paged string, and replies with its length. */
export function* writePaged(db: Keyspace, bitmap: Bitmap, start: number, bytes: Buffer, event: string): Steps<Reply> {
  if (start + bytes.length > bitmapBytesMax) refuse(tooLong)
  yield* bitmap.prepare(start + bytes.length, true)
  yield* bitmap.writeLong(start, bytes)
  yield* bitmap.save()
  db.notify(event, bitmap.key)
  return integerReply(bitmap.length)
}

/** The bytes from `start` up to `end` as the reply. A long one is sent in chunks. */
export function* bytesReply(db: Keyspace, bitmap: Bitmap, start: number, end: number): Steps<Reply> {
  const reply = db.value(end - start)
  for (let at = start; at < end; at += windowBytes) {
    const chunk = reply.next(Math.min(windowBytes, end - at))
    yield* bitmap.copyInto(chunk, at)
    reply.add(chunk)
    db.collections.spend(chunk.length >>> 10)
    if (db.isSliceOver) yield
  }
  return reply.end()
}
