// Overlay: the entries that a batch of decisions sees. It begins with the stored entries and adds the writes of each
// decision, so that the next decision sees them before they are stored. The writes of a decision that throws are
// undone.
//
// Entries and operations are kept under the number that their database had before the batch. A swap only changes `order`.
import {
  type Decision,
  type DecisionView,
  databaseIndexes,
  type Entry,
  type Key,
  type Operation,
  type Range,
  systemDatabase
} from './store.ts'
import type { DiskRoom } from './write-size.ts'

/**
 * The sequence of an entry that an earlier decision of the batch wrote. It has no sequence until the batch is stored.
 */
export const unwritten = -1

const textOf = (key: Key): string => Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')

export const isPut = ({ type }: Operation): boolean => type === 'put'

export type Outcome = { readonly result: unknown } | { readonly error: unknown }

type Entries = Map<string, Entry | undefined>

/** The state that the views of all databases share. */
interface Batch {
  readonly nowMs: number
  readonly entries: Entries[]
  readonly operations: Operation[]
  /** For each database, the number of operations that its entries reflect. */
  entered: number[]
  readonly afterWrite: (() => void)[]
  order: readonly number[]
  /** The entries that the running decision has replaced, to be restored if it throws. */
  undo: [Entries, string, Entry | undefined][]
  /** The position in `operations` where the running decision begins. */
  undoFrom: number
}

export class Overlay {
  /** For each decision that has written, the position in `operations` where its writes end. */
  readonly ends: number[] = []
  readonly #batch: Batch

  /** `entries` are the stored entries of `keys`, and `databases` has the database of each key unless all are 0. */
  constructor(
    keys: readonly Key[],
    entries: readonly (Entry | undefined)[],
    nowMs: number,
    databases?: readonly number[]
  ) {
    this.#batch = {
      nowMs,
      entries: [],
      operations: [],
      entered: [],
      afterWrite: [],
      order: databaseIndexes,
      undo: [],
      undoFrom: 0
    }
    for (const [i, key] of keys.entries()) entriesOf(this.#batch, databases?.[i] ?? 0).set(textOf(key), entries[i])
  }

  /** The writes of all decisions, in order. */
  get operations(): readonly Operation[] {
    return this.#batch.operations
  }

  /** After the operations, database `i` gets the content of database `order[i]`. Undefined if there was no swap. */
  get order(): readonly number[] | undefined {
    return this.#batch.order === databaseIndexes ? undefined : this.#batch.order
  }

  /** With `putRefusal`, a decision that puts an entry fails with this error. So does one that `room` refuses. */
  run({ decide, database = 0 }: Decision, putRefusal?: Error, room?: DiskRoom): Outcome {
    const batch = this.#batch
    const { order } = batch
    const operationCount = batch.operations.length
    const callCount = batch.afterWrite.length
    batch.undo = []
    batch.undoFrom = operationCount
    try {
      const result = decide(new View(batch, database))
      if (putRefusal !== undefined && batch.operations.slice(operationCount).some(isPut)) throw putRefusal
      const refusal = room?.take(batch.operations.slice(operationCount))
      if (refusal !== undefined) throw refusal
      return { result }
    } catch (error) {
      for (const [entries, text, entry] of batch.undo.reverse()) entries.set(text, entry)
      batch.operations.length = operationCount
      batch.entered = batch.entered.map((count) => Math.min(count, operationCount))
      batch.afterWrite.length = callCount
      batch.order = order
      return { error }
    } finally {
      if (batch.operations.length > operationCount) this.ends.push(batch.operations.length)
    }
  }

  /** Has to be called when the operations are written. */
  written(): void {
    for (const call of this.#batch.afterWrite) call()
  }
}

/** The entries of a database after all operations so far. Writes that no decision reads are never entered. */
function entriesOf(batch: Batch, database: number): Entries {
  const { operations, entered } = batch
  const original = batch.order[database] ?? database
  batch.entries[original] ??= new Map()
  const entries = batch.entries[original]
  for (let at = entered[original] ?? 0; at < operations.length; at++) {
    const operation = operations[at] as Operation
    if ((operation.database ?? 0) === original) enter(operation, entries, at >= batch.undoFrom ? batch.undo : undefined)
  }
  entered[original] = operations.length
  return entries
}

function enter(operation: Operation, entries: Entries, undo: Batch['undo'] | undefined): void {
  const set = (text: string, entry: Entry | undefined): void => {
    if (undo !== undefined && entries.has(text)) undo.push([entries, text, entries.get(text)])
    entries.set(text, entry)
  }
  if (operation.type === 'put') {
    const { key, value, expiresAt } = operation
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength)
    set(textOf(key), { value: bytes, sequence: unwritten, expiresAt })
  } else if (operation.type === 'deleteRange') {
    const { gte, lt } = operation.range
    const from = gte === undefined ? '' : textOf(gte)
    const to = lt === undefined ? undefined : textOf(lt)
    // Latin1 strings have the same order as their bytes.
    for (const text of entries.keys()) if (text >= from && (to === undefined || text < to)) set(text, undefined)
  } else if (operation.expiredAt === undefined) set(textOf(operation.key), undefined)
}

class View implements DecisionView {
  readonly nowMs: number
  readonly database: number
  readonly #batch: Batch

  constructor(batch: Batch, database: number) {
    this.#batch = batch
    this.nowMs = batch.nowMs
    this.database = database
  }

  get(key: Key): Entry | undefined {
    const text = textOf(key)
    const entries = entriesOf(this.#batch, this.database)
    const entry = entries.get(text)
    if (entry === undefined && !entries.has(text)) throw new Error('a decision looks only at keys that it named')
    return entry
  }

  put(key: Key, value: Uint8Array, expiresAt?: number): void {
    const isDue = expiresAt !== undefined && expiresAt <= this.nowMs
    if (isDue) {
      this.del(key)
      return
    }
    this.#add(expiresAt === undefined ? { type: 'put', key, value } : { type: 'put', key, value, expiresAt })
  }

  del(key: Key): void {
    this.#add({ type: 'del', key })
  }

  expire(key: Key, atMs: number): void {
    this.#add({ type: 'del', key, expiredAt: atMs })
  }

  deleteRange(range: Range): void {
    this.#add({ type: 'deleteRange', range })
  }

  in(database: number): DecisionView {
    return database === this.database ? this : new View(this.#batch, database)
  }

  swap(other: number): void {
    const { order } = this.#batch
    this.#batch.order = order.with(this.database, order[other] as number).with(other, order[this.database] as number)
  }

  afterWrite(call: () => void): void {
    this.#batch.afterWrite.push(call)
  }

  #add(operation: Operation): void {
    const database = this.#batch.order[this.database] ?? this.database
    this.#batch.operations.push(database === 0 ? operation : { ...operation, database })
  }
}

/** Writes an operation in the database that it names, or else in that of the view. */
export function perform(operation: Operation, own: DecisionView): void {
  const view = operation.database === undefined ? own : own.in(operation.database)
  if (operation.type === 'put') view.put(operation.key, operation.value, operation.expiresAt)
  else if (operation.type === 'del') view.del(operation.key)
  else view.deleteRange(operation.range)
}

/** The entries that a batch of decisions needs: their keys, and the database of each key unless all are 0. */
export function readsOf(decisions: readonly Decision[]): { keys: Key[]; databases?: number[] } {
  if (
    decisions.every(
      ({ database = 0, databases, systemKeys }) => database === 0 && (databases ?? systemKeys) === undefined
    )
  ) {
    return { keys: decisions.flatMap(({ keys }) => keys) }
  }
  const reads = { keys: [] as Key[], databases: [] as number[] }
  // After a swap, a decision finds its keys in any of the swapped databases.
  const swapped = new Set<number>()
  for (const { keys, database: own = 0, databases = [], swaps, systemKeys = [] } of decisions) {
    for (const key of systemKeys) {
      reads.keys.push(key)
      reads.databases.push(systemDatabase)
    }
    if (swaps === true) for (const database of databases) swapped.add(database)
    for (const database of new Set([own, ...databases, ...swapped])) {
      for (const key of keys) {
        reads.keys.push(key)
        reads.databases.push(database)
      }
    }
  }
  return reads
}
