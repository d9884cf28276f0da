// PendingWrites: the writes of a transaction to one space. The transaction's own reads see them, and the commit writes
// them to a batch.
//
// Keys are stored as latin1 text of their bytes, which compares like the bytes. Deleting a range discards earlier
// writes in it; later ones are kept in `writes`. So writing the deleted ranges first gives the same result.
//
// A Workspace would keep every write, each as an object with two buffers. This class keeps only the last write of a
// key, and most strings as they are. So its memory grows only with the number of different keys.

import { bytesOf, isAscii, textOf } from '../../../base/key-text.ts'
import { type Entry, putFlags, type Source } from '../../../base/source.ts'
import type { Batch } from '../../../bytes/batch.ts'
import { isPaged } from '../../../collections/structures/head.ts'
import { never } from '../expiry.ts'
import { unwritten } from '../workspace/workspace.ts'
import type { Write } from '../workspace/write-set.ts'
import { KeyMap } from './key-map.ts'

export type Pending =
  | { readonly type: 'put'; readonly value: string | Uint8Array; readonly expiresAtMs: number; readonly flags?: number }
  | { readonly type: 'del' }

export const isPendingHead = (write: Pending): boolean =>
  write.type === 'put' && ((write.flags ?? 0) & putFlags.typed) !== 0

/** Whether the write only changes the expiry of a paged string, whose value is then still that of the snapshot. */
export const isTouchedPaged = (write: Pending): boolean =>
  write.type === 'put' && isPendingHead(write) && isPaged({ value: write.value as Uint8Array, isTyped: true })

/**
 * A key as the calls of collections see it. A later put or delete detaches this object from the key. Calls that have
 * not ended go on with it, but what they write to the key is not committed.
 */
export interface KeyState {
  write: Pending | undefined
  /** Resolves when the calls have ended. */
  busy: Promise<unknown> | undefined
}

/**
 * A write as it is kept: only the value of a put that does not expire. So a million of them need no objects, which the
 * garbage collector would have to copy.
 */
type Kept = string | Uint8Array | Pending

/** The writes of a transaction up to one moment. */
export interface FrozenWrites {
  readonly pending: PendingWrites
  /** Has the subkeys of all collections. */
  readonly subkeys: Source
  release(): void
}

export interface DeletedRange {
  readonly start: string
  /** undefined: up to the end of the space. */
  readonly end: string | undefined
}

export const rangeOf = (start: Uint8Array | null, end: Uint8Array | null | undefined): DeletedRange => ({
  start: start ? textOf(start) : '',
  end: end ? textOf(end) : undefined
})

export const isIn = (key: string, { start, end }: DeletedRange): boolean =>
  key >= start && (end === undefined || key < end)

/** Once it has been given this much text, it encodes each string that is larger than a Buffer's object, to spare the heap. */
const textLengthMax = 2 ** 23
const encodedLengthMin = 256

export class PendingWrites {
  readonly #writes = new KeyMap<Kept>()
  readonly #ranges: DeletedRange[] = []
  /** The keys that were deleted and then got a collection. The delete is logged too, for change feeds. */
  #replaced: Set<string> | undefined
  #textLength = 0
  #sorted: string[] | undefined
  #states: Map<string, KeyState> | undefined

  get size(): number {
    return this.#writes.size
  }

  get isEmpty(): boolean {
    return this.#writes.size === 0 && this.#ranges.length === 0
  }

  set(key: string, given: Pending): void {
    const write = this.#toKeep(given)
    if (isPendingHead(write) && (this.#writes.get(key) as Pending | undefined)?.type === 'del') {
      this.#replaced ??= new Set()
      this.#replaced.add(key)
    }
    this.#states?.delete(key)
    if (this.#sorted !== undefined && !this.#writes.has(key)) this.#sorted.splice(this.#position(key), 0, key)
    this.#writes.set(key, write.type === 'put' && write.expiresAtMs === 0 && !write.flags ? write.value : write)
  }

  #toKeep(write: Pending): Pending {
    if (write.type !== 'put' || typeof write.value !== 'string' || write.value.length < encodedLengthMin) return write
    this.#textLength += write.value.length
    return this.#textLength > textLengthMax ? { ...write, value: Buffer.from(write.value) } : write
  }

  /** Takes over a write of a workspace. */
  append(write: Write): void {
    if (write.type === 'run') throw new TypeError('The workspace of a transaction must not have runs.')
    if (write.type === 'deleteRange') {
      const { gte, lt } = write.range
      this.deleteRange({ start: gte === undefined ? '' : textOf(gte), end: lt && textOf(lt) })
    } else if (write.type === 'del') this.set(textOf(write.key), deleted)
    else {
      const flags = (write.flags ?? 0) & ~putFlags.merged
      this.set(textOf(write.key), { type: 'put', value: write.value, expiresAtMs: write.expiresAt ?? 0, flags })
    }
  }

  stateOf(key: string): KeyState {
    this.#states ??= new Map()
    const state = this.#states.get(key) ?? { write: this.get(key), busy: undefined }
    this.#states.set(key, state)
    return state
  }

  setState(key: string, state: KeyState, write: Pending): void {
    state.write = write
    if (this.#states?.get(key) !== state) return
    this.set(key, write)
    this.#states.set(key, state)
  }

  /** The state of a key on which calls of collections are running. */
  busyState(key: string): KeyState | undefined {
    const state = this.#states?.get(key)
    return state?.busy && state
  }

  /** `busyState` for all keys. */
  busyStates(): Map<string, KeyState> {
    return new Map([...(this.#states ?? [])].filter(([, { busy }]) => busy !== undefined))
  }

  deleteRange(range: DeletedRange): void {
    for (const key of this.#writes.keys()) if (isIn(key, range)) this.#writes.delete(key)
    for (const key of this.#states?.keys() ?? []) if (isIn(key, range)) this.#states?.delete(key)
    this.#ranges.push(range)
    this.#sorted = undefined
  }

  /** The transaction's own write to the key; undefined if there is none. */
  get(key: string): Pending | undefined {
    const kept = this.#writes.get(key)
    if (kept !== undefined) return pendingOf(kept)
    return this.#ranges.some((range) => isIn(key, range)) ? deleted : undefined
  }

  /** The keys that were put or deleted one by one. */
  keys(): Iterable<string> {
    return this.#writes.keys()
  }

  get ranges(): readonly DeletedRange[] {
    return this.#ranges
  }

  /** A copy, which later writes do not change. */
  copy(): PendingWrites {
    const copy = new PendingWrites()
    for (const [key, kept] of this.#writes.entries()) copy.#writes.set(key, kept)
    for (const range of this.#ranges) copy.#ranges.push(range)
    return copy
  }

  /** The first written key at or after `key`, or in reverse the last one at or before it. */
  seek(key: string, reverse: boolean, inclusive: boolean): string | undefined {
    const sorted = this.#inOrder()
    const at = this.#position(key)
    const isThere = sorted[at] === key
    if (isThere && inclusive) return key
    return reverse ? sorted[at - 1] : sorted[isThere ? at + 1 : at]
  }

  /** The greatest written key. */
  last(): string | undefined {
    return this.#inOrder().at(-1)
  }

  #inOrder(): readonly string[] {
    this.#sorted ??= [...this.#writes.keys()].sort()
    return this.#sorted
  }

  /** Writes the operations to the batch, and yields after each. */
  *writeTo(batch: Batch, space: number): Generator<void> {
    for (const { start, end } of this.#ranges) {
      batch.deleteRange(space, bytesOf(start), end === undefined ? null : bytesOf(end))
      yield
    }
    for (const [text, kept] of this.#writes.entries()) {
      const key = isAscii(text) ? text : bytesOf(text)
      const write = pendingOf(kept)
      if (this.#replaced?.has(text) === true && isPendingHead(write)) batch.del(space, key)
      if (write.type === 'put') batch.put(space, key, write.value, write.expiresAtMs, write.flags)
      else batch.del(space, key)
      yield
    }
  }

  // The index of the first key that is not below `key`.
  #position(key: string): number {
    const sorted = this.#sorted ?? []
    let low = 0
    let high = sorted.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((sorted[middle] as string) < key) low = middle + 1
      else high = middle
    }
    return low
  }
}

const deleted: Pending = { type: 'del' }

const pendingOf = (kept: Kept): Pending =>
  typeof kept === 'string' || kept instanceof Uint8Array ? { type: 'put', value: kept, expiresAtMs: 0 } : kept

export function entryOfPending(write: Pending, nowMs: number): Entry | undefined {
  if (write.type === 'del' || (write.expiresAtMs !== never && write.expiresAtMs <= nowMs)) return undefined
  const expiresAt = write.expiresAtMs === never ? undefined : write.expiresAtMs
  const value = Buffer.isBuffer(write.value) ? write.value : Buffer.from(write.value)
  return { value, sequence: unwritten, expiresAt, isTyped: isPendingHead(write) || undefined }
}
