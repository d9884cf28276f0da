// Runs one decision, an atomic read-modify-write, on the workspace that it shares with the other decisions of its batch
// (queue.ts). A savepoint keeps its failure from affecting them.
import { CacheMiss, type Spans } from '../../../lib/internal/base.ts'
import { type Workspace, type Write, writeBytes } from '../../../lib/internal/workspace.ts'
import {
  type Decision,
  type DecisionOutcome,
  type DecisionView,
  type Entry,
  type Key,
  keyBytesMax,
  type Range,
  StoreError,
  type StoreOperation
} from './store.ts'

/** If the decision throws, its writes are rolled back. After a CacheMiss the caller has to fetch and run it again. */
export function runDecision(
  workspace: Workspace,
  decision: Decision,
  indexes?: { updateNow(workspace: Workspace): void }
): DecisionOutcome | CacheMiss {
  const savepoint = workspace.savepoint()
  try {
    const result = decision.decide(new View(workspace, decision.database ?? 0))
    // A sliced execution has made its writes beforehand. Its `decide` has only checked that they are still valid.
    if (decision.workspace === undefined) indexes?.updateNow(workspace)
    else {
      workspace.absorb(decision.workspace)
      workspace.markIndexed()
    }
    return { result }
  } catch (error) {
    workspace.rollback(savepoint)
    return error instanceof CacheMiss ? error : { error }
  }
}

/** What a decision reads and writes through: one numbered database of the workspace. */
export class View implements DecisionView {
  readonly workspace: Workspace
  readonly #database: number

  constructor(workspace: Workspace, database: number) {
    this.workspace = workspace
    this.#database = database
  }

  get nowMs(): number {
    return this.workspace.nowMs
  }

  get(key: Key): Entry | undefined {
    return this.workspace.get(this.#database, checked(key))
  }

  put(key: Key, value: Uint8Array, expiresAt?: number): void {
    this.workspace.put(this.#database, checked(key), value, expiresAt)
  }

  del(key: Key): void {
    this.workspace.del(this.#database, checked(key))
  }

  deleteRange(range: Range): void {
    this.workspace.deleteRange(this.#database, range)
  }

  in(database: number): DecisionView {
    return new View(this.workspace, database)
  }
}

/**
 * Refuses a key that is too long. If it reached the database, the whole batch would fail, and not only this decision.
 */
function checked(key: Key): Key {
  if (key.length <= keyBytesMax) return key
  throw new StoreError('TOO_LARGE', `A key has at most ${keyBytesMax} bytes.`)
}

/** A decision that makes the given writes and reads nothing. */
export function writeDecision(operations: readonly StoreOperation[]): Decision<void> {
  const decide = (own: DecisionView): void => {
    for (const operation of operations) {
      const view = operation.database === undefined ? own : own.in(operation.database)
      if (operation.type === 'put') view.put(operation.key, operation.value, operation.expiresAt)
      else if (operation.type === 'del') view.del(operation.key)
      else view.deleteRange(operation.range)
    }
  }
  return { keys: [], bytes: bytesOf(operations), count: operations.length, decide }
}

/** An upper bound for the size of writes in the log. */
export function bytesOf(writes: readonly (Write | StoreOperation)[] | Spans): number {
  let bytes = 0
  if ('spans' in writes) {
    const { spans, from, count } = writes
    for (let i = from; i < count; i++) bytes += writeBytes + (spans[4 * i + 1] ?? 0) + (spans[4 * i + 3] ?? 0)
    return bytes
  }
  for (const write of writes) {
    if (write.type === 'deleteRange') bytes += (write.range.gte?.length ?? 0) + (write.range.lt?.length ?? 0)
    else if (write.type === 'run') bytes += write.run.bytes
    else bytes += write.key.length + (write.type === 'put' ? write.value.length : 0)
  }
  return bytes + writes.length * writeBytes
}
