// Keyspace: one database of a workspace, as a command sees it. Its reads are synchronous and see all earlier writes, also
// those that are not stored yet. It checks the grants of the user and the slots of the shard, and informs the observers.
//
// A command that may take long is a generator. It yields whenever `isSliceOver`, and the helpers below do that for it.

import {
  CacheMiss,
  DiskMiss,
  type Page,
  type PageLimits,
  type PageRange,
  type Pair,
  type Steps
} from '../../../../lib/internal/base.ts'
import {
  type Collection,
  type CollectionStore,
  type CollectionType,
  fetched
} from '../../../../lib/internal/collections.ts'
import type { Declaration, IndexSource, StoredIndex } from '../../../../lib/internal/indexes.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import type { Shape } from '../../../base/protocol/chunks.ts'
import type { Arguments, CommandRequest } from '../../../base/protocol/description.ts'
import type { HeldItems } from '../../../base/protocol/held-items.ts'
import { errorReply, integerReply, type Reply } from '../../../base/protocol/reply.ts'
import type { Ownership } from '../../../base/topology/shards/ownership.ts'
import type { Invocation } from '../../lua/host.ts'
import { keysAheadMax, loadEntries, withLoad } from '../../store/load-ahead.ts'
import type { Entry, Key, Range } from '../../store/store.ts'
import type { Caller } from './caller.ts'

export type { Steps }

export type ReplyOrSteps = Reply | Steps<Reply>

export const isSteps = (outcome: ReplyOrSteps): outcome is Steps<Reply> => (outcome as Reply).kind === undefined

/** A command that throws this gets its reply. It must not have written anything. */
export class CommandRefusal {
  readonly reply: Reply

  constructor(reply: Reply) {
    this.reply = reply
  }
}

export const wrongType = errorReply('Operation against a key holding the wrong kind of value', 'WRONGTYPE')

export interface Keyspace {
  readonly caller: Caller
  /** Access through it bypasses grants, observers and postponed saves. */
  readonly workspace: Workspace
  readonly database: number
  /** In the state that the command reads; undefined unless the store is a shard. */
  readonly ownership: Ownership | undefined
  /** In milliseconds since 1970. Whether an entry has expired depends on `workspace.nowMs`. @see ServerView.loadingMs */
  readonly nowMs: number
  /** About a millisecond of work is done since the last yield. */
  readonly isSliceOver: boolean
  readonly isInScript: boolean
  /** The version of RESP in which the client or script gets the reply. */
  readonly version: 2 | 3
  /** The store of collections in this database. It checks grants, but sends no notifications. */
  readonly collections: CollectionStore
  readonly indexes: KeyspaceIndexes
  /** Set while a command that has waited runs again: the key that was written. */
  readonly readyKey: Buffer | undefined
  /** The entry of a key that the client asks for. It counts as a hit or a miss. With a value, it has to be a string. */
  read(key: Key, wantsValue?: boolean): Entry | undefined
  /** The entry of a key that the command is going to write. With a value, it has to be a string. */
  get(key: Key, wantsValue?: boolean): Entry | undefined
  /** `read` and `get` for any type. The value of a collection or a paged string is its head. */
  readAny(key: Key, wantsValue?: boolean): Entry | undefined
  getAny(key: Key, wantsValue?: boolean): Entry | undefined
  /** The collection of a key, if an earlier command has left it open with this type. With `isRead` it counts as a hit or a miss. */
  reopen(key: Key, type: CollectionType, isRead: boolean): Collection<unknown> | undefined
  /** Leaves a collection that was just opened or saved to later commands. */
  keepOpen(collection: Collection<unknown>): void
  /** A command that holds a collection for each of its keys calls this for each, so that it ends before the heap is full. */
  countHeldCollection(): void
  /** Takes over the saving of a changed collection, if that can wait for later commands. Returns whether it has. */
  postpone(collection: Collection<unknown>): boolean
  /** Does all that `readAny` does besides reading, for a value that was read from the workspace. */
  countRead(key: Key, value: Buffer | undefined): void
  /** Counts the read of a value as a use of its key. The keys that a command names need no such call. */
  noteUse(key: Key): void
  /** A paged string as a plain one, and any other entry as it is. `read` and `get` return strings in this way. */
  whole(key: Key, entry: Entry): Entry
  /** Whether the command may use keys that are made from a pattern, although they need not have the slot of its key. */
  mayLeaveSlot(pattern: Key): boolean
  /** @see Source.forget */
  forget(): void
  /** The entries that the user may read. */
  page(range: PageRange, limits: PageLimits): Page
  /** The number of keys that the user may read. */
  count(): Steps<number>
  /** One of them, each with about the same chance. */
  randomKey(): Steps<Buffer | undefined>
  /** `event` is the name of the keyspace notification; `set` and `del` by default. */
  put(key: Key, value: Uint8Array, expiresAt?: number, event?: string): void
  /**
   * Whether a command that reads may call `refresh`, as PFCOUNT does to cache its result in the value. It is false where that
   * write would delay or fail the read, as on a follower or under the write lock of another request. PFCOUNT then answers
   * without caching. Elsewhere the call may throw `wantsWrite`, after which the command runs again as a write.
   */
  mayRefresh(): boolean
  /** Replaces a value by one with the same meaning, without a notification. On a full disk it does nothing. */
  refresh(key: Key, value: Uint8Array, expiresAt: number | undefined): void
  del(key: Key, event?: string): void
  deleteRange(range: Range): void
  notify(event: string, key: Key): void
  in(database: number): Keyspace
  /** Chooses the database for the rest of the transaction or script. */
  select(database: number): void
  /** Exchanges all entries with those of another database. */
  swap(database: number): void
  /** Delays an effect until the command has succeeded and its writes are stored. */
  afterWrite(call: () => void, bytes?: number): void
  /** `afterWrite` for a message, which must not follow that of a later commit even if the request writes nothing. */
  inCommitOrder(call: () => void, bytes: number): void
  /** @see KeyUsage.noteEdited */
  noteEdited(key: Buffer, value: Buffer): void
  /** @see KeyUsage.idleSeconds */
  idleSeconds(key: Key, entry: Entry): number | undefined
  /** Reports the memory that the command keeps until its client has taken the whole reply. */
  holdsResult(bytes: number): void
  /** Differs for each run of a script, also for a repeated one; 0 outside of scripts. */
  readonly scriptRun: number
  /**
   * Begins an array as the reply, or as the next item of the one that was begun last. A long one is sent in chunks
   * while the command runs. Commands that write are never sent so, and need no `count` for a plain array.
   */
  array(count?: number, shape?: Shape): ArrayReply
  /** Collects the items of a reply whose length is not known. The caller limits their size. */
  heldItems(): HeldItems
  /** Begins a value of this length as the reply. A long one is sent in chunks while the command runs. */
  value(length: number): ValueReply
  /**
   * Stores the writes so far, so that a large result need not fit into one batch. No other write comes between the
   * batches. In a transaction or script it does nothing. The command cannot run again afterwards, so it has to read
   * through `eachKey` and `eachPage`, which wait for the disk.
   */
  flush(): Steps<void>
  /**
   * Ends a command that has found nothing and written nothing. It runs again, with `readyKey`, when it is the first in
   * the wait queue for a key that was written. `reply` is nil; transactions and scripts get it at once. @see Blocking
   */
  waitFor(wait: Wait, reply: Reply): Reply
  /** Whether the command has to treat the key as empty: earlier waiters are about to be served, or its client is leaving. */
  mustWait(key: Key, queue: string): boolean
  runScript(invocation: Invocation, isReadOnly: boolean): ReplyOrSteps
  /** Executes the requests, beginning in database 0. If one fails, it undoes the whole command. */
  runImported(requests: Iterable<CommandRequest>): Steps<void>
  /** Has to precede a write to the system space of `workspace`, in a command that may take long. */
  beforeSystemWrite(): void
}

/** The indexes of one database, in the state that a command sees. */
export interface KeyspaceIndexes {
  /** Whether a query may show a key, which is latin1 text. Undefined if it may show all. */
  readonly acceptsKey: ((key: string) => boolean) | undefined
  /**
   * Adds the earlier writes of the transaction or script to the indexes, and returns the workspace as their source, which
   * checks no grants. A query has to call it before `named`, because it may change `isOrphanFree`.
   */
  open(): Steps<IndexSource>
  /** Those whose declarations are stored. */
  all(): readonly StoredIndex[]
  named(name: string): StoredIndex | undefined
  /** The records of the indexes by function, which a server can only list and drop. */
  byFunction(): readonly StoredIndex['record'][]
  /** Replaces an index of that name, unless it has the same declaration. A small database is indexed at once. */
  declare(name: string, declaration: Declaration): Steps<StoredIndex>
  /** Returns whether the index existed. */
  drop(name: string): Steps<boolean>
  /** Drops the indexes of FT.CREATE. */
  dropSchemas(): void
  /** Counts work for `isSliceOver`, in units of about a microsecond. */
  spend(units: number): void
}

export interface Wait {
  readonly keys: readonly Buffer[]
  /**
   * The name of its wait queue at each key. If a waiter finds nothing, those behind it in its wait queue are not tried.
   */
  readonly queues: readonly string[]
  /** Whether it also runs when a key is deleted or gets a string. */
  readonly needsKey?: boolean
  /** It also runs after this time, as when one of the keys expires. Of a later `waitFor`, only this property counts. */
  readonly expiresInMs?: number
  /** The arguments for its next executions, if they differ from those of the request. */
  readonly args?: Arguments
}

export interface ArrayReply {
  add(item: Reply): void
  /** The reply of the command, once all items are added. */
  end(): Reply
}

export interface ValueReply {
  /** Zeros, which the command overwrites with the next bytes and then adds. */
  next(length: number): Buffer
  add(chunk: Buffer): void
  /** The reply of the command, once all bytes are added. */
  end(): Reply
}

/** Visits the keys in order. A visit may be repeated, so it has to read before it has any effect. */
export function* eachKey(
  db: Keyspace,
  keys: readonly Buffer[],
  visit: (key: Buffer, index: number) => void
): Steps<void> {
  for (let i = 0, loadedEnd = 0; i < keys.length;) {
    try {
      visit(keys[i] as Buffer, i)
      db.forget()
      i++
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      if (i < loadedEnd || !(error instanceof DiskMiss)) yield error
      else {
        loadedEnd = i + keysAheadMax
        const ahead = keys.slice(i + 1, loadedEnd)
        yield withLoad(error, () => loadEntries(db.workspace, db.database, ahead))
      }
    }
    if (db.isSliceOver) yield
  }
}

/** Replies with the number of keys for which `holds` returns true. One key needs no generator. @see eachKey */
export function countEach(
  db: Keyspace,
  keys: readonly Buffer[],
  holds: (key: Buffer, index: number) => boolean
): ReplyOrSteps {
  return keys.length === 1 ? integerReply(holds(keys[0] as Buffer, 0) ? 1 : 0) : countInSlices(db, keys, holds)
}

function* countInSlices(...[db, keys, holds]: Parameters<typeof countEach>): Steps<Reply> {
  let count = 0
  yield* eachKey(db, keys, (key, index) => holds(key, index) && count++)
  return integerReply(count)
}

export interface Walk extends PageRange {
  readonly limit?: number
}

const pageEntriesMax = 1_000
const pageBytesMax = 256 * 2 ** 10

/** Reads the first page of a range. */
export const pageOf = (db: Keyspace, range: PageRange): Steps<Page> =>
  fetched(db.collections, () => db.page(range, { entriesMax: pageEntriesMax, bytesMax: pageBytesMax }))

/** Visits the pages of a range in order, until a visit returns false. Returns whether none did. */
export function* eachPage(db: Keyspace, walk: Walk, visit: (entries: readonly Pair[]) => unknown): Steps<boolean> {
  let { limit = Number.POSITIVE_INFINITY } = walk
  for (let rest: PageRange | undefined = walk; rest !== undefined && limit > 0;) {
    try {
      const page = db.page(rest, { entriesMax: Math.min(limit, pageEntriesMax), bytesMax: pageBytesMax })
      if (visit(page.entries) === false) return false
      db.forget()
      limit -= page.entries.length
      rest = page.rest
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      yield error
    }
    if (db.isSliceOver) yield
  }
  return true
}
