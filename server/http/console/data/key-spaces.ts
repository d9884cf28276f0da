// KeySpaces: the data that the view of keys reads, and what its visitor may read of it. A server has its numbered
// databases, and a directory its named spaces and its indexes.

import type { Source } from '../../../../lib/internal/base.ts'
import type { Access } from '../../../core/auth/access.ts'
import { ownedPart } from '../../../core/store/owned-keys.ts'
import { onSnapshot } from '../../../core/store/reading.ts'
import { databaseIndexes, type Reads } from '../../../core/store/store.ts'
import { HttpError } from '../../answer.ts'

export interface KeySpaces {
  /** The page offers them by name, and sends the id. */
  readonly all: readonly { readonly id: string; readonly name: string }[]
  /**
   * Runs `work` on a snapshot, in which the key space has the number `space`, and the subkeys of collections have
   * the number `systemDatabase`. It may run it again.
   * @throws HttpError if there is no such space
   */
  read<Result>(id: string, work: (source: Source, space: number) => Promise<Result>): Promise<Result>
}

export interface Rights {
  readonly access: Access
  /** Whether the visitor may run a command, such as `GET` or `XINFO GROUPS`. A view shows only what those return. */
  mayRun(command: string): boolean
}

export function checkMayRun(rights: Rights, command: string): void {
  if (!rights.mayRun(command)) throw new HttpError(403, `Log in as a user that may run ${command}.`)
}

export function databaseOf(id: string): number {
  if (databaseIndexes.includes(Number(id))) return Number(id)
  throw new HttpError(400, `The database must be a number from 0 to ${databaseIndexes.at(-1)}.`)
}

export const databasesOf = (reads: Reads): KeySpaces => ({
  all: databaseIndexes.map((index) => ({ id: String(index), name: `Database ${index}` })),
  async read(id, work) {
    const database = databaseOf(id)
    return onSnapshot(reads, (source) => work(ownedPart(source), database), reads.barrier())
  }
})
