// Converts replies of the server to the expected types. A reply of another type is a PROTOCOL error.
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import type { Entry as StoredEntry } from '../core/store/store.ts'
import { ClientError, errorOfReply } from './errors.ts'

export interface ServerStatus {
  readonly nodeId: number
  readonly role: 'LEADER' | 'FOLLOWER'
  readonly term: number
  /** Index of the last applied record. */
  readonly commitIndex: number
  readonly activeConnections: number
}

/** A request with the conversion of its reply. @internal */
export type Command<Answer> = readonly [args: readonly RequestArgument[], answerOf: (reply: ReplyValue) => Answer]

/** @internal */
export function bytesOrNone(reply: ReplyValue | undefined): Buffer | undefined {
  if (reply === null) return undefined
  if (Buffer.isBuffer(reply)) return reply
  throw unexpected('a value', reply)
}

/** @internal */
export function numberOf(reply: ReplyValue | undefined): number {
  if (typeof reply === 'number') return reply
  throw unexpected('a number', reply)
}

/** @internal */
export function listOf(reply: ReplyValue | undefined): readonly ReplyValue[] {
  if (Array.isArray(reply)) return reply as readonly ReplyValue[]
  throw unexpected('a list', reply)
}

/**
 * The reply of APPLY: whether its checks held.
 * @internal
 */
export function appliedOf(reply: ReplyValue): boolean {
  if (reply === 'OK') return true
  if (reply === null) return false
  throw unexpected('OK', reply)
}

type Entry = StoredEntry & { readonly epoch?: number }

/** @internal */
export interface Entries {
  readonly nowMs: number
  readonly entries: readonly (Entry | undefined)[]
}

/**
 * The reply of ENTRIES.
 * @internal
 */
export function entriesOf(reply: ReplyValue): Entries {
  const [nowMs, ...entries] = listOf(reply)
  return { nowMs: numberOf(nowMs), entries: entries.map(entryOf) }
}

function entryOf(reply: ReplyValue): Entry | undefined {
  if (reply === null) return undefined
  const [value, sequence, expiresAt, epoch] = listOf(reply)
  const bytes = bytesOrNone(value)
  if (bytes === undefined) throw unexpected('an entry', reply)
  const at = numberOf(expiresAt)
  const entry = { value: bytes, sequence: numberOf(sequence), expiresAt: at < 0 ? undefined : at }
  return epoch === undefined ? entry : { ...entry, epoch: numberOf(epoch) }
}

/**
 * A map, or a flat list in RESP2.
 * @internal
 */
export function mapOf(reply: ReplyValue): ReadonlyMap<string, ReplyValue> {
  const pairs = new Map<string, ReplyValue>()
  if (reply instanceof Map) for (const [name, value] of reply) pairs.set(String(name), value as ReplyValue)
  else {
    const items = listOf(reply)
    for (let i = 0; i + 1 < items.length; i += 2) pairs.set(String(items[i]), items[i + 1] ?? null)
  }
  return pairs
}

/**
 * The reply of STATUS.
 * @internal
 */
export function statusOf(reply: ReplyValue): ServerStatus {
  const pairs = mapOf(reply)
  return {
    nodeId: numberOf(pairs.get('node_id')),
    role: String(pairs.get('role')) === 'LEADER' ? 'LEADER' : 'FOLLOWER',
    term: numberOf(pairs.get('term')),
    commitIndex: numberOf(pairs.get('commit_index')),
    activeConnections: numberOf(pairs.get('active_connections'))
  }
}

function unexpected(what: string, reply: ReplyValue | undefined): ClientError {
  if (reply instanceof ReplyError) return errorOfReply(reply)
  const shown = Buffer.isBuffer(reply) ? 'bytes' : reply === null ? 'nothing' : typeof reply
  return new ClientError('PROTOCOL', `The server answered with ${shown} instead of ${what}.`)
}
