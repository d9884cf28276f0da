// Reading: what a query or an iterator of an index reads through: its snapshot, and in a transaction the read set and
// the transaction's own writes.

import { checkSignal } from '../../base/abort.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { type Encodings, valueEncodingOf } from '../../bytes/encodings.ts'
import type { Reader } from '../../engine/read/reader.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { RangeCheck } from '../../engine/write/checks.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { Access, Accessible } from '../../engine/write/transactions/access.ts'
import type { Attempt } from '../../engine/write/transactions/attempt.ts'
import type { PendingWrites } from '../../engine/write/transactions/pending.ts'
import type { IndexedSpace } from '../local/indexed-space.ts'
import type { LiveIndex } from '../local/live-index.ts'
import type { IndexStore, Scan } from '../local/store.ts'
import { markKey } from '../model/records.ts'

/** Where a read is called: on a space, or in a transaction on it. */
export interface Scope {
  readonly space: Accessible
  readonly indexed: IndexedSpace
  readonly encodings: Encodings
  readonly transaction?: { readonly attempt: Attempt; readonly access: Access }
}

interface ReadingOptions {
  readonly snapshot?: Snapshot | undefined
  readonly signal?: AbortSignal | undefined
}

/** Begins the message of VARVE_ABORTED. */
export const theRead = 'The read'

const asBuffer = valueEncodingOf('buffer')

export class Reading {
  readonly store: IndexStore
  readonly snapshot: Snapshot
  readonly signal: AbortSignal | undefined
  /** The writes that the transaction had made when the read was called. */
  readonly #own: PendingWrites | undefined
  readonly #transaction: Scope['transaction']
  readonly #space: number
  /** Created for the first value that was not read ahead. */
  #reader: Reader | undefined
  readonly #ownsSnapshot: boolean
  readonly #indexes: readonly { readonly live: LiveIndex; readonly id: number }[]

  /** Without a snapshot in the options, it reads the state at the call, or at the end of the last build. */
  static async open(scope: Scope, indexes: readonly LiveIndex[], options: ReadingOptions): Promise<Reading> {
    const { indexed, transaction } = scope
    const { store, space } = indexed
    if (transaction !== undefined && options.snapshot !== undefined)
      throw invalid('A transaction reads at its own snapshot. Leave out the option snapshot.')
    const given = transaction?.attempt.snapshot ?? options.snapshot
    const own = transaction?.attempt.pendingOf(space).copy()
    if (given === undefined && space.blocked !== undefined) await space.blocked.last
    for (;;) {
      for (const live of indexes) if (!live.isComplete) await live.whenBuilt()
      // A snapshot of an attached thread shows only the writes that the owner has answered.
      if (store.context.settings.attach) await store.context.writer.drain()
      if (transaction !== undefined) for (const live of indexes) noteIndex(transaction.attempt, live)
      for (const live of indexes) live.check(given)
      const reading = new Reading(scope, indexes, given, options.signal, own)
      // Each of these steps catches up with the owner, which may have replaced an index.
      if (indexes.every((live) => live.isComplete && live.failure === undefined)) return reading
      reading.close()
    }
  }

  private constructor(
    scope: Scope,
    indexes: readonly LiveIndex[],
    given?: Snapshot,
    signal?: AbortSignal,
    own?: PendingWrites
  ) {
    const { store, space } = scope.indexed
    this.store = store
    this.snapshot = given ?? store.context.snapshot(Reading.open)
    this.signal = signal
    this.#own = own
    this.#transaction = scope.transaction
    this.#space = space.id
    this.#ownsSnapshot = given === undefined
    this.#indexes = indexes.map((live) => ({ live, id: live.record.id }))
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined
  }

  check(): void {
    checkSignal(theRead, this.signal)
    this.#transaction?.attempt.check()
  }

  /** Throws if an index has moved to another build, which the snapshot does not show. */
  checkIndexes(): void {
    for (const { live, id } of this.#indexes) {
      if (live.record.id === id) continue
      const text = `The index '${live.record.name}' was built again during this read. Repeat the read.`
      throw new VarveError('VARVE_CLOSED', text)
    }
  }

  /** Accounts for a value that was read ahead. Returns a promise if the caller has to wait before it uses the value. */
  take(): Promise<void> | undefined {
    this.check()
    this.snapshot.check()
    return this.store.context.turn.spend(4)
  }

  /** Resolves to the value in the snapshot; undefined if there is none, or if the transaction has replaced it. */
  stored(primary: string): Promise<Buffer | undefined> {
    this.check()
    if (this.#transaction === undefined) {
      this.#reader ??= this.store.reader(this.#space)
      return this.store.get(this.#reader, primary, asBuffer, this.snapshot) as Promise<Buffer | undefined>
    }
    if (this.#own?.get(primary) !== undefined) return this.store.context.turn.answer(undefined)
    const { attempt, access } = this.#transaction
    return attempt.read(access, bytesOf(primary), primary).then((entry) => (entry?.isTyped ? undefined : entry?.value))
  }

  /** Yields the entries that the transaction has put. */
  async *ownEntries(): AsyncGenerator<[primary: string, stored: Buffer], void> {
    for (const [primary, value] of this.#own?.puts(this.snapshot.timeMs) ?? []) {
      yield [primary, Buffer.from(value as Uint8Array)]
      await this.store.context.turn.spend(2)
    }
  }

  /** In a transaction: returns the record of a scan, to which the caller reports the keys that it has used. */
  track(scan: Scan): TrackedScan | undefined {
    if (this.#transaction === undefined) return undefined
    const tracked = new TrackedScan(scan, this.snapshot.sequence)
    this.#transaction.attempt.readSet.noteScan(tracked)
    return tracked
  }

  close(): void {
    if (this.#ownsSnapshot) this.snapshot.close()
  }
}

// The ranges of an index prove nothing once it is dropped or outdated, so the commit also checks its mark.
function noteIndex(attempt: Attempt, live: LiveIndex): void {
  const { id, name } = live.record
  attempt.check()
  live.check()
  if (attempt.sequence < live.completeSequence) {
    attempt.isOutdated = true
    throw new VarveError('VARVE_CONFLICT', `The index '${name}' is newer than the transaction, which runs again.`)
  }
  const key = markKey(id, 'complete')
  attempt.readSet.noteKey(systemSpace, key, bytesOf(key), live.completeSequence, false)
}

/** The part of a scan that a transaction has used. */
export class TrackedScan {
  readonly #scan: Scan
  readonly #sequence: number
  #last: string | undefined
  #entries = 0
  #isAtEnd = false

  constructor(scan: Scan, sequence: number) {
    this.#scan = scan
    this.#sequence = sequence
  }

  pass(key: string): void {
    this.#last = key
    this.#entries++
  }

  end(): void {
    this.#isAtEnd = true
  }

  checks(): RangeCheck[] {
    const { space, span, reverse } = this.#scan
    let { start, end } = span
    if (!this.#isAtEnd) {
      if (this.#last === undefined) return []
      if (reverse === true) start = this.#last
      else end = `${this.#last}\0`
    }
    const bounds = { start: bytesOf(start), end: end === undefined ? null : bytesOf(end) }
    return [{ type: 'range', space, ...bounds, sequence: this.#sequence, entries: this.#entries }]
  }
}
