// ExpiringKeys: counts the keys that expire. The engine only hides them, so their times are noted as they are written.
// Unlike notifications/expiries.ts, which has to name every key, it is always on: it reads nothing from the store, and a
// write costs at most a hash of its key and a lookup in a map.
//
// 1. While the notes fit into `exactBytes`, each key has one. Beyond that, one key in 2, 4, 8 … gets a note that counts
//    for as many. So memory is bounded, and the count becomes an estimate without a bias.
// 2. Only the writes that this server has executed are known: none from before its start, or before it became the leader.

import { fnv1a, putFlags, type Spans, textOf } from '../../../../lib/internal/base.ts'
import { endsWithFields } from '../../../../lib/internal/collections.ts'
import type { Write } from '../../../../lib/internal/workspace.ts'
import { spells } from '../../../base/protocol/request.ts'
import { leads } from '../../../base/topology/view.ts'
import { isZeroCopy } from '../../store/databases.ts'
import { expiryNowMs } from '../../store/expiry-time.ts'
import { databaseIndexes, type Store, type WriteObserver } from '../../store/store.ts'
import { RangeSerials } from '../notifications/range-serials.ts'

interface Note {
  /** In latin1. */
  readonly key: string
  readonly atMs: number
  readonly weight: number
  /** The number of deleted ranges before the note. */
  readonly serial: number
}

interface Notes {
  /** By the hashes of their keys. Of two keys with the same hash, only the first has a note. */
  readonly byHash: Map<number, Note>
  /** The ranges that were deleted since the last pass of `countDue`. */
  deleted: RangeSerials | undefined
}

const exactBytes = 2 * 2 ** 20
/** The share of keys that get a note is halved after each further amount of this size. */
const halvingBytes = 128 * 2 ** 10
const noteBytes = 100
/** The filter has 2^13 words of 32 bits, which fit into the fastest cache of a processor. */
const filterShift = 32 - 13
/** Only a pass of `countDue` clears the bits of removed notes. */
const passGapMsMax = 10_000

export class ExpiringKeys implements WriteObserver {
  readonly #onExpired: (count: number) => void
  #databases: readonly Notes[] = databaseIndexes.map(() => ({ byHash: new Map(), deleted: undefined }))
  #nowMs: () => number = () => 0
  #isLeader: () => boolean = () => true
  /** Has a bit set for the hash of each note, so that most writes need no lookup. */
  readonly #filter = new Int32Array(2 ** (32 - filterShift))
  #nextPassMs = 0
  #bytes = 0
  #serial = 0
  #random = 1

  constructor(onExpired: (count: number) => void) {
    this.#onExpired = onExpired
  }

  /** Returns a function that ends the watch. */
  watch(store: Store, nowMs: () => number): () => void {
    this.#nowMs = () => expiryNowMs(store, nowMs)
    this.#isLeader = () => store.cluster === undefined || leads(store.cluster)
    store.writeObservers.add(this)
    return () => void store.writeObservers.delete(this)
  }

  written(writes: readonly Write[] | Spans): void {
    if (isZeroCopy(writes)) this.#putZeroCopy(writes)
    else for (const operation of writes) this.#perform(operation)
  }

  reordered(order: readonly number[]): void {
    this.#databases = order.map((database) => this.#databases[database] as Notes)
  }

  /** Counts the keys that are due. Has to be called about once a second. */
  countDue(): void {
    const nowMs = this.#nowMs()
    const isLeader = this.#isLeader()
    if (this.#nextPassMs > nowMs && (isLeader || this.#bytes === 0)) return
    this.#nextPassMs = nowMs + passGapMsMax
    this.#filter.fill(0)
    for (const notes of this.#databases) {
      notes.byHash.forEach((note, hash) => {
        if (note.atMs <= nowMs || !isLeader || isDeleted(note, notes)) this.#remove(notes, hash, note, nowMs)
        else this.#mark(hash, note.atMs)
      })
      notes.deleted = undefined
    }
  }

  #mark(hash: number, atMs: number): void {
    const word = hash >>> filterShift
    this.#filter[word] = (this.#filter[word] as number) | (1 << (hash & 31))
    this.#nextPassMs = Math.min(this.#nextPassMs, atMs)
  }

  #noteOf({ byHash }: Notes, hash: number): Note | undefined {
    return ((this.#filter[hash >>> filterShift] as number) & (1 << (hash & 31))) === 0 ? undefined : byHash.get(hash)
  }

  #putZeroCopy({ source, spans, from, count }: Spans): void {
    const notes = this.#databases[0] as Notes
    if (notes.byHash.size === 0) return
    for (let i = from; i < count; i++) {
      const start = spans[4 * i] as number
      const end = start + (spans[4 * i + 1] as number)
      const hash = fnv1a(source, start, end)
      const note = this.#noteOf(notes, hash)
      if (note !== undefined && spells(source, note.key, start, end)) this.#remove(notes, hash, note, this.#nowMs())
    }
  }

  #perform(operation: Write): void {
    const notes = this.#databases[operation.space]
    const atMs = operation.type === 'put' ? expiryOf(operation) : undefined
    if (notes === undefined || (notes.byHash.size === 0 && atMs === undefined) || operation.type === 'run') return
    if (operation.type === 'deleteRange') {
      const { gte, lt } = operation.range
      notes.deleted ??= new RangeSerials()
      notes.deleted.add(gte === undefined ? '' : textOf(gte), lt && textOf(lt), ++this.#serial)
      this.#nextPassMs = 0
      return
    }
    // The record of an expiry deletes nothing that was written after it.
    if (operation.type === 'del' && operation.expiredAt !== undefined) return
    const { key } = operation
    const hash = fnv1a(key, 0, key.length)
    const former = this.#noteOf(notes, hash)
    if (former !== undefined) {
      if (!spells(key, former.key)) return
      this.#remove(notes, hash, former, this.#nowMs())
    }
    const weight = atMs === undefined ? 0 : this.#drawWeight()
    if (atMs === undefined || weight === 0) return
    notes.byHash.set(hash, { key: former?.key ?? textOf(key), atMs, weight, serial: this.#serial })
    this.#bytes += key.length + noteBytes
    this.#mark(hash, atMs)
  }

  /** The number of keys for which the next note counts; 0 if the key gets none. */
  #drawWeight(): number {
    const weight = 1 << Math.min(30, Math.max(0, Math.ceil((this.#bytes - exactBytes) / halvingBytes)))
    this.#random = (Math.imul(this.#random, 1_664_525) + 1_013_904_223) | 0
    return (this.#random >>> 0) * weight < 2 ** 32 ? weight : 0
  }

  #remove(notes: Notes, hash: number, note: Note, nowMs: number): void {
    notes.byHash.delete(hash)
    this.#bytes -= note.key.length + noteBytes
    if (note.atMs <= nowMs && !isDeleted(note, notes)) this.#onExpired(note.weight)
  }
}

/** The end of a hash with its last field counts in `expired_subkeys` instead. */
function expiryOf({ expiresAt, value, flags = 0 }: Write & { type: 'put' }): number | undefined {
  if (expiresAt === undefined || (flags & putFlags.typed) === 0) return expiresAt
  return endsWithFields({ value, isTyped: true }) ? undefined : expiresAt
}

const isDeleted = ({ key, serial }: Note, { deleted }: Notes): boolean => serial < (deleted?.serialOf(key) ?? 0)
