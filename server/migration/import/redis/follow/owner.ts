// Which process may write to the target: the one that the import record of each shard names as its owner. A process
// *claims* the records to become that, and the target then refuses the batches of the former owner.
//
// A process with --finish or --detach only borrows the import. The former owner stands by until the end has begun, and
// goes on if the borrower gives the import back or falls silent.
import { randomUUID } from 'node:crypto'
import type { ImportRecord } from '../../../../core/store/import-record.ts'
import { type FollowAttempt, reconnectMs } from './attempt.ts'
import { heartbeatMs, type Records, type TargetConnection, Writer, Writers } from './target.ts'

const borrowerPrefix = 'ending-'

export class Owner {
  /** A random name of this process. Each of its claims names an owner that begins with it. */
  readonly #name: string
  #claims = 0
  #hasClaimed = false
  #lender: string | undefined

  constructor({ isBorrower }: { readonly isBorrower: boolean }) {
    this.#name = `${isBorrower ? borrowerPrefix : ''}${randomUUID()}`
  }

  /** Whether this process has ever owned all shards. */
  get hasClaimed(): boolean {
    return this.#hasClaimed
  }

  /** Whether this process has taken the import from another one, to which it can give it back. */
  get hasBorrowed(): boolean {
    return this.#name.startsWith(borrowerPrefix) && this.#lender !== undefined
  }

  /** Says which process has the import: this one, a borrower, or else another one or none. */
  holderOf(records: Records): 'self' | 'borrower' | 'other' {
    const owners = records.flatMap((record) => record?.owner ?? [])
    const others = owners.filter((owner) => !owner.startsWith(this.#name))
    if (owners.length === 0 || others.some((owner) => !owner.startsWith(borrowerPrefix))) return 'other'
    return others.length === 0 ? 'self' : 'borrower'
  }

  /**
   * Rejects with `TakenOver` if the owner of a shard has changed since its record was read. `check` gets the claimed
   * records when no other process can write to the target, and this one has not written yet.
   */
  async claim(
    connections: readonly TargetConnection[],
    records: Records,
    attempt: FollowAttempt,
    check?: (claimed: readonly ImportRecord[]) => Promise<void>
  ): Promise<Writers> {
    this.#lender ??= records.find((record) => record?.owner.startsWith(this.#name) === false)?.owner
    const claimed: [TargetConnection, ImportRecord][] = []
    for (const [at, connection] of connections.entries()) {
      const owner = `${this.#name}/${this.#claims++}`
      const reply = await connection.call('VARVE.IMPORT', 'CLAIM', owner, records[at]?.owner ?? '')
      claimed.push([connection, JSON.parse(String(reply)) as ImportRecord])
    }
    this.#hasClaimed = true
    await check?.(claimed.map(([, record]) => record))
    const writers = claimed.map(([connection, record]) => new Writer(connection, record, attempt))
    return new Writers(writers, attempt)
  }

  async giveBack(connections: readonly TargetConnection[]): Promise<void> {
    for (const connection of connections) {
      const owner = (await connection.record())?.owner
      // The name must be new, so that no batch from before the loan is accepted.
      if (owner?.startsWith(this.#name))
        await connection.call('VARVE.IMPORT', 'CLAIM', `${this.#lender}/${this.#claims}`, owner)
    }
  }
}

/** It changes with each claim and each batch. */
export const progressOf = (records: Records): string => records.map((one) => `${one?.owner} ${one?.batch}`).join()

/** After this time without a batch, the owner is taken to have stopped. */
export const stoppedMs: number = 4 * heartbeatMs
/** The same for a borrower. It is longer, because a wrong verdict makes a --finish fail. */
export const borrowerStoppedMs: number = 20 * heartbeatMs

/** Observes readings of the records, `reconnectMs` apart, to tell whether their owner is running. */
export class Pulse {
  /** Whether the records have changed since the first reading. */
  hasBeaten = false
  /** It counts only the pauses between the readings, because the owner cannot write while the target stalls. */
  silentMs = 0
  #progress: string | undefined

  note(records: Records): void {
    const progress = progressOf(records)
    const hasChanged = progress !== this.#progress
    this.hasBeaten ||= hasChanged && this.#progress !== undefined
    this.silentMs = hasChanged ? 0 : this.silentMs + reconnectMs
    this.#progress = progress
  }
}
