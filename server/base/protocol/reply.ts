// Replies of commands, independent of the protocol. A codec encodes them.
import type { BulkStrings } from './bulk-strings.ts'

export type Reply =
  | { readonly kind: 'ok' }
  | { readonly kind: 'pong' }
  /** A short status text: +QUEUED, +string. */
  | { readonly kind: 'simple'; readonly text: string }
  /** The key has no entry. */
  | { readonly kind: 'missing' }
  /** A null array: the reply of EXEC when the transaction was aborted. */
  | { readonly kind: 'missing-array' }
  /** `isOwned`: see `ownedOrMissing`. */
  | { readonly kind: 'value'; readonly value: Uint8Array; readonly isOwned?: true }
  | { readonly kind: 'integer'; readonly value: number | bigint }
  | { readonly kind: 'boolean'; readonly value: boolean }
  /** `text`: its digits, if they are not the usual 17 significant ones. */
  | { readonly kind: 'double'; readonly value: number; readonly text?: string }
  /** `isEnvelope`: the only item is the reply of the command that was executed. */
  | { readonly kind: 'array'; readonly items: readonly Reply[]; readonly isEnvelope?: true }
  /** An array of values that are encoded for RESP already. */
  | { readonly kind: 'bulk-strings'; readonly values: BulkStrings }
  | { readonly kind: 'set'; readonly items: readonly Reply[] }
  /** A message that is no reply to a request, such as a published message. */
  | { readonly kind: 'push'; readonly items: readonly Reply[] }
  | { readonly kind: 'map'; readonly pairs: readonly (readonly [Reply, Reply])[] }
  /** A long text for people to read: INFO. */
  | { readonly kind: 'text'; readonly text: string }
  /** Lines followed by an empty line: STATUS of the line protocol. */
  | { readonly kind: 'lines'; readonly lines: readonly string[] }
  /**
   * SCAN of the line protocol: the entries, then their number and the number of entries that the protocol cannot
   * represent.
   */
  | { readonly kind: 'entries'; readonly entries: readonly (readonly [key: Uint8Array, value: Uint8Array])[] }
  | { readonly kind: 'error'; readonly code: ErrorCode; readonly message: string }
  /**
   * The outcome of the write is unknown. RESP clients may repeat the write after any error reply, so they get none,
   * and the connection closes.
   */
  | { readonly kind: 'unknown-outcome' }
  /**
   * The request was not executed, and another member has to be asked. The client gets no reply, and the connection
   * closes. RESP only.
   */
  | { readonly kind: 'unanswered' }
  /**
   * `count` replies that are encoded already in the protocol of the connection. A part of a long value has `keptBytes`:
   * this much of the value is encoded, but stays in memory until the rest is.
   */
  | { readonly kind: 'encoded'; readonly bytes: Buffer; readonly count: number; readonly keptBytes?: number }
  /** Several replies to one request (SUBSCRIBE a b), or none. */
  | { readonly kind: 'many'; readonly replies: readonly Reply[] }

export const isNil = ({ kind }: Reply): boolean => kind === 'missing' || kind === 'missing-array'

/** The first word of an error reply, which programs compare. */
export type ErrorCode =
  | 'ERR'
  /** The errors of Redis' search commands have none. */
  | ''
  | 'WRONGTYPE'
  | 'INVALIDOBJ'
  | 'NOAUTH'
  | 'WRONGPASS'
  | 'NOPERM'
  | 'NOPROTO'
  | 'EXECABORT'
  | 'BUSY'
  | 'NOTBUSY'
  | 'NOSCRIPT'
  | 'BUSYKEY'
  | 'BUSYGROUP'
  | 'NOGROUP'
  | 'NOINDEX'
  | 'BADQUERY'
  | 'OOM'
  | 'IOERR'
  | 'TOO_LARGE'
  | 'UNBLOCKED'
  | 'NOT_LEADER'
  | 'NO_LEADER'
  | 'TIMEOUT'
  | 'READONLY'
  | 'MISCONF'
  | 'DUPLICATE'
  | 'MOVED'
  | 'NOEPOCH'
  | 'TRYAGAIN'
  | 'CROSSSLOT'
  | 'REDIRECT'
  | 'CLUSTERDOWN'
  | 'NOQUORUM'
  | 'NOSESSION'
  | 'NOTOWNER'
  | 'OUTDATED'
  | 'NOTAPPLIED'
  | 'OUTOFORDER'
  | 'EXECUTED'
  | 'HISTORY_GONE'

/** The approximate encoded size of the replies in bytes. */
export function sizeOf(replies: readonly Reply[]): number {
  let bytes = 0
  for (let i = 0; i < replies.length; i++) {
    const reply = replies[i] as Reply
    bytes += reply.kind === 'value' ? reply.value.length + 16 : sizeOfReply(reply)
  }
  return bytes
}

/** @see sizeOf */
export function sizeOfReply(reply: Reply): number {
  switch (reply.kind) {
    case 'value':
      return reply.value.length + 16
    case 'array':
    case 'push':
      return sizeOf(reply.items) + 16
    case 'map':
      return reply.pairs.reduce((sum, pair) => sum + sizeOf(pair), 16)
    case 'encoded':
      return reply.bytes.length
    case 'entries':
      return reply.entries.reduce((sum, [key, value]) => sum + key.length + value.length + 32, 0)
    case 'bulk-strings':
      return reply.values.bytes + 16
    case 'many':
      return sizeOf(reply.replies)
    default:
      return 32
  }
}

export const ok: Reply = { kind: 'ok' }
export const pong: Reply = { kind: 'pong' }
export const missing: Reply = { kind: 'missing' }
export const missingArray: Reply = { kind: 'missing-array' }
export const emptyArray: Reply = { kind: 'array', items: [] }
export const unknownOutcome: Reply = { kind: 'unknown-outcome' }
export const unanswered: Reply = { kind: 'unanswered' }
export const queued: Reply = { kind: 'simple', text: 'QUEUED' }
export const valueReply = (value: Uint8Array): Reply => ({ kind: 'value', value })
export const textValue = (text: string): Reply => ({ kind: 'value', value: Buffer.from(text) })
export const latin1Value = (text: string): Reply => valueReply(Buffer.from(text, 'latin1'))
export const simpleReply = (text: string): Reply => ({ kind: 'simple', text })
export const valueOrMissing = (value: Uint8Array | undefined): Reply =>
  value === undefined ? missing : valueReply(value)
/** Longer values and replies are freed as soon as they are sent, because the garbage collector would free them late. */
export const longBytes: number = 64 * 2 ** 10
/**
 * For a value that has just been read from the engine, and is used for nothing else. A connection frees a long one when
 * it has sent it. It frees no other values, so commands may keep those, or return them twice.
 */
export const ownedOrMissing = (value: Uint8Array | undefined): Reply =>
  value !== undefined && value.length > longBytes ? { kind: 'value', value, isOwned: true } : valueOrMissing(value)
export const linesReply = (lines: readonly string[]): Reply => ({ kind: 'lines', lines })
export const integerReply = (value: number | bigint): Reply => ({ kind: 'integer', value })
export const doubleReply = (value: number): Reply => ({ kind: 'double', value })
export const pairsReply = (pairs: readonly (readonly [name: string, value: Reply])[]): Reply => ({
  kind: 'map',
  pairs: pairs.map(([name, value]) => [textValue(name), value])
})
export const mapReply = (fields: Readonly<Record<string, Reply>>): Reply => pairsReply(Object.entries(fields))
export const arrayReply = (items: readonly Reply[]): Reply => ({ kind: 'array', items })
export const errorReply = (message: string, code: ErrorCode = 'ERR'): Reply => ({ kind: 'error', code, message })
