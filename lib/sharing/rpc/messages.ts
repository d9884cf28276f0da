// The messages between an attached thread and the owner of its database. A message is a text of JSON and bytes. The
// bytes are the batches of its requests, one after the other, in the format of the log.

import { type ErrorCode, toVarveError, VarveError } from '../../base/errors.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import { textOfKey } from '../../bytes/codec.ts'
import type { Disk } from '../../disk/fs.ts'
import { directoryIdOf, readIdentity } from '../../disk/identity.ts'
import type { Lineage } from '../../engine/tree/lineage.ts'
import type { Check } from '../../engine/write/checks.ts'
import type { SentRequest } from './collection-messages.ts'

/** What a key must have. 'value': the value of the second operation of the request. */
export type SentExpected = 'absent' | 'present' | 'value' | { readonly sequence: number }

/** A check of a commit, with its keys and values as latin1 text. */
export type SentCheck =
  | [space: number, key: string, sequence: number | null]
  | [space: number, key: string, value: string, expiresAt: number]
  | [space: number, start: string | null, end: string | null, sequence: number, entries: number, withHeads: boolean]

/** The call is answered when it has begun. Its outcome follows as the answer to this question. null: no time limit. */
export interface SentWait {
  readonly question: number
  readonly waitMs: number | null
}

/**
 * `singles` stands for consecutive puts and deletes, each of which has a result of its own. The calls from `writeIf` on
 * concern the key of the first operation of their batch. `reportsExistence` asks which deleted keys existed
 * (existence.ts). A commit that `follows` runs after the sender's previous one, and shares its conflict (commit-order.ts).
 */
export type Call =
  | { readonly type: 'attach' }
  | { readonly type: 'write'; readonly reportsExistence?: true }
  | { readonly type: 'singles'; count: number }
  | { readonly type: 'collection'; readonly request: SentRequest; readonly wait?: SentWait }
  | { readonly type: 'endWait'; readonly question: number }
  | { readonly type: 'commit'; readonly checks: readonly SentCheck[]; readonly timeMs: number; readonly follows?: true }
  | { readonly type: 'drop'; readonly name: string }
  | { readonly type: 'writeIf'; readonly expected: SentExpected }
  | { readonly type: 'increment'; readonly by: number; readonly isMsgpack: boolean; readonly expiresAtMs: number }
  | { readonly type: 'expireAt'; readonly timeMs: number }

export interface Requests {
  /** `end`: the offset at which the batch of the call ends. `isShrinking`: a full disk accepts all of its puts. */
  readonly calls: [call: Call, sync: boolean, end: number, isShrinking: boolean][]
  /** The names of the spaces for which the sender has used provisional ids. */
  readonly names: Record<number, string>
  readonly id: number
}

export interface SentError {
  readonly message: string
  readonly code?: ErrorCode
  readonly file?: string | undefined
  readonly offset?: number | undefined
  readonly key?: VarveError['key']
  readonly index?: string | undefined
}

export type Result = boolean | number | string | null

export interface Replies {
  readonly id: number
  readonly results: (Result | SentError)[]
  /** The time of the database, which no thread may fall behind. */
  readonly timeMs: number
}

/**
 * A call of the change source (changes/source.ts). `reader` is an id that the sender has chosen. `next` states its
 * position, so that the next owner of a shared database can answer it, too.
 */
export type SourceCall =
  | { readonly type: 'greet' }
  | { readonly type: 'open'; readonly reader: number; readonly since: number | 'start' }
  | {
      readonly type: 'next'
      readonly reader: number
      readonly since: number | 'start'
      readonly keptIndex: number | undefined
    }
  | { readonly type: 'close'; readonly reader: number }
  | { readonly type: 'sync'; readonly index: number }
  | { readonly type: 'wait'; readonly sequence: number }

/** `id` keeps a bound from reaching a later space of the same name; null if it is not known. `maxBytes` null: no bound. */
export type CacheCall =
  | {
      readonly type: 'cacheBound'
      readonly space: string
      readonly id: number | null
      readonly maxBytes: number | null
    }
  | { readonly type: 'cacheReads'; readonly space: string; readonly hashes: readonly number[] }

/** Begins or ends the steps of a migration (components/migrating.ts). */
export interface MigrationCall {
  readonly type: 'migration'
  readonly isRunning: boolean
}

export interface SourceGreeting {
  readonly lineage: Lineage
  readonly start: number
}

/** The operations are the bytes of the message. */
export interface SentSlice {
  readonly places: readonly (readonly [sequence: number, index: number, timeMs: number])[]
  readonly sequence: number
  readonly isLast: boolean
}

/** A question has a message of its own, so that writes and reads do not wait for its answer. */
export interface Question<Asked = SourceCall> {
  readonly question: number
  readonly call: Asked
}

export interface Answer {
  readonly question: number
  readonly result?: SourceGreeting | SentSlice | string | undefined
  readonly error?: SentError
}

export const ownerPort = 0

/**
 * The name under which a directory is shared. It is the same for every path to the directory. A copy of the files has
 * the same identity, and large inode numbers are rounded, so it takes both.
 */
export async function sharedName(disk: Disk, directory: string): Promise<string> {
  return directoryIdOf(...(await Promise.all([disk.stat(directory), readIdentity(disk, directory)])))
}

export function sentError(cause: unknown): SentError {
  const error = toVarveError(cause)
  const { message } = error
  return error instanceof VarveError
    ? { message, code: error.code, file: error.file, offset: error.offset, key: error.key, index: error.index }
    : { message }
}

export const receivedError = ({ code, message, ...details }: SentError): Error =>
  code === undefined ? new Error(message) : new VarveError(code, message, details)

/** REQUIRES: the check of a key expects a sequence or no entry. */
export function sentCheck(check: Check): SentCheck {
  if (check.type === 'range') {
    const { space, start, end, sequence, entries, withHeads = false } = check
    return [space, start && textOf(start), end && textOf(end), sequence, entries, withHeads]
  }
  const { space, key, expected } = check
  return [space, textOfKey(key), typeof expected === 'object' && 'sequence' in expected ? expected.sequence : null]
}

/** `space`: the owner's id of the space. */
export function receivedCheck(check: SentCheck, space: number): Check {
  if (check.length === 3) {
    const [, key, sequence] = check
    return { type: 'key', space, key: bytesOf(key), expected: sequence === null ? 'absent' : { sequence } }
  }
  if (check.length === 4) {
    const [, key, value, expiresAt] = check
    return { type: 'key', space, key: bytesOf(key), expected: { value: bytesOf(value), expiresAt } }
  }
  const [, start, end, sequence, entries, withHeads] = check
  return { type: 'range', space, start: boundOf(start), end: boundOf(end), sequence, entries, withHeads }
}

const boundOf = (text: string | null): Buffer | null => (text === null ? null : bytesOf(text))

/** The sender never changes the bytes of a longer message, so they need no copy on their way. */
export const copiedBytesMax: number = 1 << 20

/** The bytes of a message, in memory that does not change. */
export const keptBytes = (bytes: Uint8Array): Uint8Array => (bytes.length > copiedBytesMax ? bytes : Buffer.from(bytes))
