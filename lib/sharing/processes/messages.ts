// The messages between the processes of a shared database, besides those of rpc/messages.ts. All processes have the
// same `protocolVersion` (socket.ts), so no message allows for an older receiver. The first change of a message or its
// meaning after a release has to raise that number.

import type { EventName } from '../../base/events.ts'
import type { ReadReport } from '../../engine/tree/read-work.ts'
import type { ListedReads } from '../../engine/write/transactions/recent-reads.ts'
import type { FieldDeclaration } from '../../indexes/model/declaration.ts'
import type { IndexFields } from '../../indexes/model/types.ts'
import type { CompressionName, Durability } from '../../options/options.ts'
import type { Answer, CacheCall, Question, Replies, Requests, SentError } from '../rpc/messages.ts'

/** The declaration of an index, without its function. The name of the default space is empty. */
export interface SentIndex {
  readonly space: string
  readonly name: string
  readonly fingerprint: string
  readonly fields: IndexFields | undefined
  readonly options: Omit<FieldDeclaration, 'fields'>
}

export type IndexName = Pick<SentIndex, 'space' | 'name'>

/** The last declaration of an index by one process, or without `index` its drop (owner-indexes.ts). */
export interface IndexClaim extends IndexName {
  readonly index?: SentIndex
  /** If the space has another id, it was dropped since. */
  readonly spaceId?: number
  /** Whether the function disagrees with the stored index, although it has the same fingerprint. */
  readonly hasOtherKeys?: boolean
  /** Whether the declaration gives way to that of another process (owner-indexes.ts). */
  readonly isTentative?: boolean
}

/**
 * Each of these may be repeated at the next owner. The keys of `compact` are latin1 text. `pin` flushes, and answers with
 * a manifest whose tables stay until `unpin`. `build` is answered when the stored index of that declaration is complete,
 * or cannot be built. `takeTurn` and `endTurn` take and end a commit lease.
 */
export type Task =
  | { readonly type: 'flush' | 'flushArchive' | 'drain' | 'resume' | 'endTurn' }
  /**
   * With `holdMs`, the lease lasts that long and also stops the plain writes of other processes.
   * With `reads`, it stops only what meets these.
   */
  | {
      readonly type: 'takeTurn'
      readonly holdMs?: number | undefined
      readonly reads?: readonly ListedReads[] | undefined
    }
  | CacheCall
  | { readonly type: 'backupToArchive'; readonly incremental: boolean }
  | { readonly type: 'takeOverArchive' }
  | { readonly type: 'compact'; readonly first: string; readonly last: string }
  | { readonly type: 'compress'; readonly space: string; readonly compression: CompressionName }
  | { readonly type: 'pin' | 'unpin'; readonly copy: number }
  /** Releases tables of a pin, and answers with its state. */
  | { readonly type: 'release'; readonly copy: number; readonly tables: readonly number[] }
  | { readonly type: 'declare'; readonly index: SentIndex; readonly isTentative: boolean }
  /** With `isPassive`, it does not start a build that waits for activation. */
  | { readonly type: 'build'; readonly index: SentIndex; readonly isPassive?: boolean }
  | { readonly type: 'dropIndex'; readonly space: string; readonly name: string }

export interface TaskCall {
  readonly type: 'task'
  readonly task: Task
}

/** How well a process suits as the owner. `unable`: its last attempt to open the directory has failed. */
export const ranks = { unable: 0, guest: 1, plain: 2, archiving: 3 } as const

/**
 * `functions`: all indexes by function that the process has declared. `closing`: asks the owner to sync the log, and
 * then to end the connection. `claims`: those that no task tells this owner.
 */
export type NoticeToOwner =
  | {
      readonly notice: 'hello'
      readonly functions: readonly SentIndex[]
      readonly claims: readonly IndexClaim[]
      readonly durability: Durability
      readonly rank: number
      readonly isOpening: boolean
      readonly isMigrating: boolean
    }
  | { readonly notice: 'functions'; readonly functions: readonly SentIndex[]; readonly claims: readonly IndexClaim[] }
  | { readonly notice: 'ping' | 'closing' }
  /** Asks for `resting`, and for one `moved` at the next change of POSITION. */
  | { readonly notice: 'rest' }
  | ({ readonly notice: 'reads' } & ReadReport)

/** `stats` answers a ping, and precedes events and the answers of tasks. */
export type News =
  | { readonly notice: 'stats'; readonly stats: unknown }
  | {
      readonly notice: 'event'
      readonly name: EventName
      readonly detail: object
      readonly error: SentError | undefined
    }
  | { readonly notice: 'resting' | 'moved' }
  /** Ends the tentative state of a declaration. */
  | { readonly notice: 'confirmed'; readonly index: SentIndex }
  | { readonly notice: 'progress'; readonly index: SentIndex; readonly done: number; readonly total: number }

export type ToOwner = Requests | Question | Question<TaskCall> | NoticeToOwner

/**
 * `idle`: whether a wait has certainly taken nothing. With `leftMs`, the owner promises not to serve it after that time.
 * `farewell`: the owner executes no request that it has not answered,
 * and closes the connection when the lock is free. `defers`: another process should take over.
 */
export type FromOwner =
  | Replies
  | Answer
  | News
  | { readonly notice: 'farewell'; readonly defers: boolean; readonly hasBacklog?: boolean }
  | { readonly notice: 'idle'; readonly wait: number; readonly isIdle: boolean; readonly leftMs?: number }
