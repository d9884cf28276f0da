// ReadOrder: lets a read, a flush or a copy follow the writes that were called before it. Such a write may still wait in one of
// three queues, which it passes in this order:
//
// 1. at the gate of a transaction that *holds* it (transactions/write-gate.ts);
// 2. among the *blocked writes*, for the build of a unique index or for sliced work (blocked-writes.ts);
// 3. in the open record or the write queue of the Writer (writer.ts).
//
// Each method is for one kind of call, and asks all queues that concern it. For example, a program calls `put('a', 1)` during the
// build of a unique index, and then `get('a')`. A get that only drained the Writer would miss the put, which is still in the
// second queue. `read` waits for it there, and then in the third.
//
// Writes enter by `Spaces.write` and `Decisions`, which pass the same queues. Collections (collections/calls/calls.ts) and
// transactions order their reads together with their writes. docs/internals/waits.md lists all waits.

import type { Bounds } from '../read/bounds.ts'
import type { BlockedWrites } from './blocked-writes.ts'
import type { Target } from './claims.ts'
import { checkNotDropped, type KnownSpace } from './spaces/spaces.ts'
import type { Writer } from './writer.ts'

export class ReadOrder {
  readonly #blocked: BlockedWrites
  readonly #writer: Writer
  readonly #checkOpen: () => void

  constructor(blocked: BlockedWrites, writer: Writer, checkOpen: () => void) {
    this.#blocked = blocked
    this.#writer = writer
    this.#checkOpen = checkOpen
  }

  /**
   * Drains the Writer if no write of the space can be held or blocked. True means that the caller may read at once, which saves
   * the closure for `read`.
   */
  isApplied(space: KnownSpace): boolean {
    return space.blocked === undefined && !this.#blocked.isGated && this.#writer.drain() === undefined
  }

  /**
   * Calls `read` after the earlier writes of the keys, and before the later ones. Without keys it may read any key of the space.
   * In an attached thread or a shared process, such a read may also see later writes. Writes that are still held or blocked are
   * not in a snapshot, so a read of one waits only in the write queue.
   */
  read<Result>(
    space: KnownSpace,
    keys: Target['keys'],
    snapshot: object | undefined,
    read: () => Promise<Result>
  ): Promise<Result> {
    if (snapshot !== undefined) return this.#inWriteQueue(keys, snapshot, read)
    const delayed = this.#blocked.beforeRead({ space, keys }, (isDue) => {
      this.#checkReadable(space)
      return isDue ? this.#inWriteQueue(keys, snapshot, read) : this.read(space, keys, snapshot, read)
    })
    return delayed ?? this.#inWriteQueue(keys, snapshot, read)
  }

  /** `read` for a range. Like an iterator, it does not wait for blocked writes. */
  readRange<Result>(space: KnownSpace, snapshot: object | undefined, read: () => Promise<Result>): Promise<Result> {
    if (snapshot !== undefined) return this.#inWriteQueue(undefined, snapshot, read)
    const delayed = this.#blocked.afterHeldWrites({ space, keys: undefined }, () => {
      this.#checkReadable(space)
      return this.readRange(space, snapshot, read)
    })
    return delayed ?? this.#inWriteQueue(undefined, snapshot, read)
  }

  /**
   * Precedes a synchronous read of a key. It cannot wait, so it submits a held write of that key, does not see a blocked one, and
   * applies the write queue at once.
   */
  beforeSyncRead(space: KnownSpace, key: string | Uint8Array, snapshot: object | undefined): void {
    if (snapshot === undefined) this.#blocked.force(space, key)
    this.#writer.drainSync()
  }

  /** `beforeSyncRead` for any keys of the space, and for a caller that must not block. Returns false if it would have to. */
  tryBeforeSyncRead(space: KnownSpace): boolean {
    this.#blocked.force(space)
    return this.#writer.drain() === undefined
  }

  /**
   * Precedes a call that fixes its place in the order at once, such as a snapshot or a load. It submits the held writes, and
   * does not wait for blocked ones. The write queue may keep its records, because the call follows the Writer's last sequence.
   */
  beforeSnapshot(): void {
    this.#blocked.force()
  }

  /** `beforeSnapshot` for an iterator, which needs only the held writes in its range. */
  beforeIterator(space: KnownSpace, bounds: () => Bounds): void {
    if (this.#blocked.isGated) this.#blocked.forceIn(space, bounds())
  }

  /**
   * Precedes the snapshot of a query, which can wait. Returns undefined if it may be taken at once, and otherwise calls `open`
   * after the held or blocked writes of the space. With `isDue`, that must not ask again, or it would also wait for later writes.
   */
  beforeQuery<Result>(space: KnownSpace, open: (isDue: boolean) => Promise<Result>): Promise<Result> | undefined {
    return this.#blocked.beforeRead({ space, keys: undefined }, open)
  }

  /**
   * Precedes a flush or a copy. Resolves when the earlier writes are applied; undefined if they are already. During the
   * build of a unique index it does not wait for blocked writes.
   */
  beforeFlush(): Promise<unknown> | undefined {
    return this.#blocked.beforeFlush()?.then(() => this.#writer.drain()) ?? this.#writer.drain()
  }

  #inWriteQueue<Result>(
    keys: Target['keys'],
    snapshot: object | undefined,
    read: () => Promise<Result>
  ): Promise<Result> {
    return this.#writer.drain() === undefined ? read() : this.#writer.inOrder(read, snapshot, keys)
  }

  #checkReadable(space: KnownSpace): void {
    this.#checkOpen()
    checkNotDropped(space)
  }
}
