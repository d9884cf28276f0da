// The errors of the client: one class and a table of codes.
import { shareClass } from '../../lib/internal/base.ts'
import { isSlotRefusal } from '../base/protocol/not-executed.ts'
import type { ReplyError } from '../base/protocol/resp-replies.ts'

export const clientErrorCodes = {
  INVALID_ARGUMENT: 'An argument or option is not what the call takes; nothing was written.',
  TOO_LARGE: 'A key, value or query is over its limit; nothing was written.',
  CLOSED: 'The client or iterator was closed, or the index dropped; nothing was sent.',
  BUSY: 'Too much waits to be sent already; nothing of this was sent.',
  UNREACHABLE: 'There was no connection within the time given, or it was lost again and again; nothing was written.',
  TIMEOUT: 'A read was not answered in time, or a call was not sent in time; nothing was written.',
  ABORTED: 'The signal of the call was aborted; nothing was written.',
  OUTCOME_UNKNOWN: 'The request was sent and no answer came: it may have been executed, or not.',
  DENIED: 'The server does not know the user or the password, or does not let this user do this.',
  REFUSED: 'The server answered with an error.',
  WRONG_TYPE: 'The key holds another type than the call is for; nothing was written.',
  ENCODING_MISMATCH: 'Stored bytes do not fit the encoding that they are read with.',
  DUPLICATE_KEY: 'Two entries would have the same key in a unique index; nothing was written.',
  NO_GROUP: 'The stream or its consumer group does not exist; nothing was written.',
  NOT_LEADER: 'The server is not the leader, so it takes no writes; nothing was written.',
  NO_LEADER: 'The cluster has no leader now; nothing was written.',
  HISTORY_GONE: 'The server does not have the changes that a feed needs next.',
  REPLY_LOST: 'The write was executed once, but its reply was lost and was too long for its session to keep.',
  PROTOCOL: 'What the server said is not what a varve server says.'
} as const

export type ClientErrorCode = keyof typeof clientErrorCodes

/** The error of every rejected call. `code` says what happened and whether anything was written. */
export class ClientError extends Error {
  readonly code: ClientErrorCode
  /** The first word of an error reply, for example ERR or MISCONF; undefined if the error was no reply. */
  readonly reply: string | undefined
  /** Only if a change feed cannot decode a change: its sequence. */
  declare readonly sequence?: number
  /** Only if a pop, a move or a consumer cannot decode all that it has taken: the elements that it could decode. */
  declare readonly decoded?: unknown[]
  /** The other elements that this call has taken, with Buffers in place of their values. */
  declare readonly undecoded?: unknown[]
  /** Only with DUPLICATE_KEY: the name of the unique index. */
  declare readonly index?: string

  constructor(
    code: ClientErrorCode,
    message: string,
    details: { cause?: unknown; reply?: string; sequence?: number; index?: string | undefined } = {}
  ) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.name = 'ClientError'
    this.code = code
    this.reply = details.reply
    if (details.sequence !== undefined) this.sequence = details.sequence
    if (details.index !== undefined) this.index = details.index
  }
}

shareClass(ClientError, 'ClientError')

/** @internal */
export const invalid = (message: string): ClientError => new ClientError('INVALID_ARGUMENT', message)

/** @internal */
export function outcomeUnknown(why: string, cause?: unknown): ClientError {
  const said = why.endsWith('.') ? why.slice(0, -1) : why
  return new ClientError('OUTCOME_UNKNOWN', `It was sent and may have been executed, or not: ${said}.`, { cause })
}

/** @internal */
export const closedBefore = (): ClientError => new ClientError('CLOSED', 'The client was closed before this was sent.')

/** @internal */
export const aborted = (signal: AbortSignal | undefined): ClientError =>
  new ClientError('ABORTED', 'The call was aborted by its signal.', { cause: signal?.reason })

/** @internal */
export const busy = (queueBytesMax: number): ClientError =>
  new ClientError('BUSY', `Over ${queueBytesMax} bytes wait to be sent: await some calls before you make more.`)

/** Whether a shard has refused a request because it does not serve the slot at present. @internal */
export const isRedirect = ({ reply, message }: ClientError): boolean => isSlotRefusal(reply, message)

/** Converts the refusal of a call for strings, one of whose keys holds a collection. Other errors stay. @internal */
export function forStrings(error: unknown, keys: readonly (string | Uint8Array)[]): unknown {
  if (!(error instanceof ClientError) || error.code !== 'REFUSED' || error.reply !== 'WRONGTYPE') return error
  const shown = keys.slice(0, 5).map((key) => `'${Buffer.from(key).toString('utf8', 0, 200)}'`)
  const which =
    keys.length === 1 ? `The key ${shown[0]}` : `One of the keys ${shown.join(', ')}${keys.length > 5 ? ', …' : ''}`
  const advice = 'Ask type(key), and use hash(key), list(key), set(key), sortedSet(key) or stream(key).'
  return new ClientError('WRONG_TYPE', `${which} holds a collection, not a string. ${advice}`, {
    cause: error,
    reply: error.reply
  })
}

/** Whether the server has refused a request that it, or another member, may accept later. @internal */
export const isTransient = ({ code, reply }: ClientError): boolean =>
  code === 'NOT_LEADER' || code === 'NO_LEADER' || reply === 'BUSY'

const codesOfReplies: Readonly<Record<string, ClientErrorCode>> = {
  NOAUTH: 'DENIED',
  WRONGPASS: 'DENIED',
  NOPERM: 'DENIED',
  TOO_LARGE: 'TOO_LARGE',
  DUPLICATE: 'DUPLICATE_KEY',
  BADQUERY: 'INVALID_ARGUMENT',
  NOINDEX: 'INVALID_ARGUMENT',
  READONLY: 'NOT_LEADER',
  MOVED: 'NOT_LEADER',
  REDIRECT: 'NOT_LEADER',
  NOT_LEADER: 'NOT_LEADER',
  NO_LEADER: 'NO_LEADER',
  CLUSTERDOWN: 'NO_LEADER',
  HISTORY_GONE: 'HISTORY_GONE',
  EXECUTED: 'REPLY_LOST',
  TIMEOUT: 'OUTCOME_UNKNOWN'
}

/**
 * Converts an error reply to a ClientError.
 * @internal
 */
export function errorOfReply({ code, message }: ReplyError): ClientError {
  const text = message === '' ? code : message
  // A key in the message may have the same words, so the last match counts.
  const index = code === 'DUPLICATE' ? /^.* in the unique index '(.*)'\. /s.exec(message)?.[1] : undefined
  return new ClientError(codesOfReplies[code] ?? 'REFUSED', text, { reply: code, index })
}

/**
 * Prefers an error that leaves the outcome open.
 * @internal
 */
export function worstOf(outcomes: readonly PromiseSettledResult<unknown>[]): ClientError | undefined {
  const errors = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? (outcome.reason as ClientError) : []))
  return errors.find(({ code }) => code === 'OUTCOME_UNKNOWN') ?? errors[0]
}
