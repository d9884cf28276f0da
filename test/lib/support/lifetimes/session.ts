// Session: a database from its `open` to its `close`. It is either one of the library, or the storage of a member.
import type { Database } from '../../../../lib/database/database.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { type Batch, batchesOf, type EntryBody, emptyBody, type Member } from '../../../../lib/member/member.ts'
import { directory, type Machine } from '../machine.ts'
import { at, enter } from '../members.ts'
import type { Value } from './keys.ts'

export type Operation =
  | { readonly type: 'put'; readonly key: string; readonly value: Value; readonly ttl?: number }
  | { readonly type: 'del'; readonly key: string }
  | { readonly type: 'deleteRange'; readonly range: { readonly gte: string; readonly lte: string } }

export type SessionOptions = OpenOptions & { readonly clock: () => number }

export interface Session {
  /** In a member it can only read, and each read has to name `encodings`. */
  readonly db: Database<string, Value>
  /** Writes one batch to the default space. */
  write(operations: readonly Operation[]): Promise<void>
  /** Does the periodic work of the program. */
  tick(): Promise<void>
  close(): Promise<void>
}

export const encodings = { keyEncoding: 'utf8', valueEncoding: 'json' } as const

const withValues = (db: unknown) => db as Database<string, Value>

export async function openLibrary(machine: Machine, options: SessionOptions): Promise<Session> {
  const db = withValues(await machine.run(machine.open({ ...options, ...encodings })))
  return { db, write: (operations) => db.batch([...operations]), tick: async () => {}, close: () => db.close() }
}

/** REQUIRES: the directory belongs to a member. */
export async function openMember(machine: Machine, options: SessionOptions): Promise<Session> {
  return new Leader(await enter(machine, directory, options), options.clock)
}

const defaultSpace = 1

/** Does for the storage of a member what the server does in a cluster of one. */
class Leader implements Session {
  readonly db: Database<string, Value>
  readonly #member: Member
  readonly #clock: () => number
  #isTimeWanted = false

  constructor(member: Member, clock: () => number) {
    this.db = withValues(member.database)
    this.#member = member
    this.#clock = clock
    member.database.on('time-wanted', () => {
      this.#isTimeWanted = true
    })
  }

  async write(operations: readonly Operation[]): Promise<void> {
    const { refusal } = this.#member
    if (refusal !== undefined && operations.some(({ type }) => type === 'put')) throw refusal
    const nowMs = this.#clock()
    await this.#commit(
      batchesOf((batch) => {
        for (const operation of operations) encode(batch, operation, nowMs)
      }, nowMs)
    )
  }

  async tick(): Promise<void> {
    if (this.#member.isShortOfSpace) this.#member.reclaim()
    if (!this.#isTimeWanted) return
    this.#isTimeWanted = false
    await this.#commit({ ...emptyBody, timeMs: this.#clock() })
  }

  close(): Promise<void> {
    return this.#member.close()
  }

  async #commit(body: EntryBody): Promise<void> {
    const member = this.#member
    const entries = [at(member.applied.index + 1, 1, body)]
    member.log.append(entries)
    await member.log.sync()
    await member.apply(entries)
  }
}

function encode(batch: Batch, operation: Operation, nowMs: number): void {
  if (operation.type === 'del') batch.del(defaultSpace, operation.key)
  else if (operation.type === 'deleteRange')
    batch.deleteRange(defaultSpace, operation.range.gte, `${operation.range.lte}\0`)
  else {
    const { key, value, ttl } = operation
    batch.put(defaultSpace, key, JSON.stringify(value), ttl === undefined ? 0 : nowMs + ttl)
  }
}
