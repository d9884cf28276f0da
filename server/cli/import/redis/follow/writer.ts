// Writer: sends commands to one group of the target in numbered batches, each with the state after it. A batch is kept
// until it is acknowledged, and the server skips one that it has, so each command is executed once.

import type { CommandRequest } from '../../../../base/protocol/description.ts'
import type { RequestArgument } from '../../../../base/protocol/resp-requests.ts'
import { itemsIn } from '../../../../cli/connection/replies.ts'
import type { ImportPhase, ImportRecord } from '../../../../core/store/import-record.ts'
import { databaseIndexes } from '../../../../core/store/store.ts'
import type { Attempt } from './attempt.ts'
import type { Group } from './group.ts'
import type { Position } from './masters.ts'

/** It is stored as JSON in `ImportRecord.state`. */
export interface State {
  readonly phase: ImportPhase
  /** The `ImportRecord.stamp` at the copy. The positions say nothing about keys that have arrived from another shard. */
  readonly stamp: string
  /** By the name of the master. */
  readonly positions: Record<string, Position>
}

export const stateOf = (record: ImportRecord | undefined): State | undefined =>
  record?.state ? (JSON.parse(record.state) as State) : undefined

interface Batch {
  readonly words: readonly RequestArgument[]
  readonly bytes: number
  readonly state: State
}

/** The server executes a batch of this size in one turn, without taking its write lock. */
const batchMax = { words: 1_000, bytes: 2 ** 18 } as const
const unsentMax = { batches: 32, bytes: 4 * 2 ** 20 } as const
/** An idle writer sends empty batches, by which it learns that it has been replaced. */
export const heartbeatMs = 500

export class Writer {
  readonly group: Group
  readonly record: ImportRecord
  /** The state after the commands that were added, and the one that the group has acknowledged. */
  state: State
  stored: State
  readonly #attempt: Attempt
  readonly #batches: Batch[] = []
  #queuedBytes = 0
  #number: number
  #words: RequestArgument[] = []
  #bytes = 0
  #database = 0
  #isChanged = false
  #isSending = false

  /** `record` is the reply to CLAIM. */
  constructor(group: Group, record: ImportRecord, attempt: Attempt) {
    this.group = group
    this.record = record
    this.#attempt = attempt
    this.#number = record.batch
    this.stored = stateOf(record) ?? { phase: 'copying', stamp: record.stamp, positions: {} }
    this.state = structuredClone(this.stored)
    attempt.spawn(async () => {
      for (; this.state.phase !== 'ending'; await attempt.sleep(heartbeatMs)) if (this.isIdle) this.commit()
    })
  }

  get hasRoom(): boolean {
    return this.#batches.length < unsentMax.batches && this.#queuedBytes < unsentMax.bytes
  }

  get isIdle(): boolean {
    return !this.#isSending
  }

  /** `commit` has to follow without an await in between. */
  add(database: number, { name, args }: CommandRequest): void {
    if (database !== this.#database) this.#words.push(2, 'SELECT', database)
    this.#database = database
    this.#words.push(1 + args.length, name)
    for (const word of args) {
      this.#words.push(word)
      this.#bytes += word.length
    }
  }

  /** The commands since the last call will be stored together, and with `state`. */
  commit(): void {
    this.#isChanged = true
    if (this.#words.length >= batchMax.words || this.#bytes >= batchMax.bytes) this.#seal()
    if (this.#isSending) return
    this.#isSending = true
    this.#attempt.spawn(() => this.#send())
  }

  /** Gives all keys and fields their real expiry times. */
  async release(): Promise<void> {
    for (const database of databaseIndexes) {
      for (let place: readonly unknown[] = ['', '']; place.length > 0; ) {
        const words = ['VARVE.IMPORT', 'RELEASE', this.record.owner, database, ...(place as Buffer[])]
        place = itemsIn((await this.group.call(...words)) ?? [])
      }
    }
  }

  #seal(): void {
    const state = { ...this.state, positions: { ...this.state.positions } }
    const head: RequestArgument[] = ['VARVE.IMPORT', 'APPLY', this.record.owner, ++this.#number, JSON.stringify(state)]
    this.#batches.push({ words: head.concat(this.#words), bytes: this.#bytes, state })
    this.#queuedBytes += this.#bytes
    this.#words = []
    this.#bytes = this.#database = 0
    this.#isChanged = false
  }

  async #send(): Promise<void> {
    while (this.#isChanged || this.#batches.length > 0) {
      await this.group.use(async (wire) => {
        if (this.#isChanged && this.hasRoom) this.#seal()
        const replies = this.#batches.map(({ words }) => wire.request(words))
        // Only the first error counts, because it causes those after it.
        void Promise.allSettled(replies)
        for (const reply of replies) {
          await reply
          const { bytes, state } = this.#batches.shift() as Batch
          this.#queuedBytes -= bytes
          this.stored = state
        }
      })
    }
    this.#isSending = false
  }
}
