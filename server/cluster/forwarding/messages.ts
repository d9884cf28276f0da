// The messages for forwarded writes: the request and its response. The shape of a received message is checked here. A
// message of another shape is dropped, and the sender reports an unknown outcome after its timeout.
//
// Requests with very many arguments travel to the leader in chunks, each of which is encoded and decoded in a turn of
// its own. A million arguments at once would hold the event loops of both members for longer than an election takes.
//
// A chunk is a list of pieces in the encoding of peer messages. A piece is a request with its first arguments, or a
// list of further arguments.

import { setImmediate } from 'node:timers/promises'
import { fieldsOf, isCount, isObject } from '../../../lib/internal/base.ts'
import type { MessageId } from '../../base/peers/message-ids.ts'
import { decodePeerMessage, encodePeerMessage, peerMessageBytesMax } from '../../base/peers/messages.ts'
import { encodeInChunks, splitReplies } from '../../base/protocol/chunks.ts'
import type { CommandRequest } from '../../base/protocol/description.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { ForwardedRequest, ForwardOptions } from '../../core/commands/base/caller.ts'
import { databaseIndexes } from '../../core/store/store.ts'

export const refused = errorReply(noLeaderTexts.notForwarded, 'NO_LEADER')

export const shareBytesMin: number = 64 * 2 ** 20

/**
 * The limit for the requests or replies that wait in the queue to a member. A low total for clients does not lower it,
 * because the client of a dropped reply cannot know the outcome of its write.
 */
export const shareBytesFor = (bytesTotalMax: number): number => Math.max(bytesTotalMax, shareBytesMin)

export const tooLarge: Reply = errorReply(
  `a follower forwards at most ${peerMessageBytesMax} bytes at once; divide the request`,
  'TOO_LARGE'
)

/** The body of a request to the leader. */
export interface ForwardRequest extends ForwardOptions {
  readonly id: number
  /** The incarnation of the sender, so that a restarted process ignores answers to the previous one. */
  readonly run: string
  readonly user: string
  readonly language: 'line' | 'resp'
  readonly version: 2 | 3
  /** The selected database; 0 if it is missing. */
  readonly database?: number
  readonly requests: readonly ForwardedRequest[]
  /** The requests are a mixed group, of which the leader may execute and answer only the first ones, or none. */
  readonly isMixed?: boolean | undefined
  /** Replaces `requests`, which is empty then (`packRequests`). */
  readonly packed?: readonly Buffer[]
  /** Set for a transaction: its watched keys with the sequences of their entries. `null`: there was no entry. */
  readonly watched?: readonly {
    readonly database?: number
    readonly key: Buffer
    readonly sequence: number | null
    readonly epoch?: number | undefined
  }[]
  /** The sender has seen no change of the watched keys up to this index of the log. */
  readonly watchedUpTo?: number | undefined
  /** Set for a transaction. Without it, a leader of 0.8.0 does not publish the messages of the transaction. */
  readonly publishes?: true
  /** The message that those of the requests have to follow. */
  readonly follows?: MessageId | undefined
}

export type ForwardPayload = Omit<ForwardRequest, 'id' | 'run'>

export interface ForwardResponse extends Pick<ForwardRequest, 'id' | 'run'> {
  /** One reply for each request that has run. `refused`: nothing was executed. `running`: the replies follow later. */
  readonly replies: readonly Reply[] | 'refused' | 'running'
  /** @see refusalOfSection. There are no replies then, so members of varve 0.7.0 run the requests one by one. */
  readonly refusal?: Reply | undefined
  /** The last message that the requests have published. */
  readonly published?: MessageId | undefined
}

/** The reply as plain data, which is all that a message can hold. */
export function plain(reply: Reply): Reply {
  if (reply.kind === 'bulk-strings') return { kind: 'many', replies: [...splitReplies([reply])] }
  return reply.kind === 'array' ? { ...reply, items: reply.items.map(plain) } : reply
}

const plainItemsMax = 256
const chunkBytesMax = 128 * 2 ** 10
const noItems: readonly Reply[] = []

const itemsOf = (reply: Reply): readonly Reply[] =>
  reply.kind === 'array' ? reply.items : reply.kind === 'many' ? reply.replies : noItems

export const hasLongArray = (reply: Reply): boolean =>
  itemsOf(reply).length > plainItemsMax || itemsOf(reply).some(hasLongArray)

/**
 * Encodes the long arrays in the replies as RESP, a chunk in each turn. As JSON, each item would take 50 more bytes,
 * and both members would convert all items at once. The reply of a transaction stays an array, because the follower
 * completes it.
 */
export async function encodeLongArrays(
  replies: readonly Reply[],
  version: 2 | 3,
  isTransaction: (position: number) => boolean = () => false
): Promise<Reply[]> {
  const all: Reply[] = []
  for (const [at, reply] of replies.entries()) {
    if (!hasLongArray(reply)) all.push(reply)
    else if (reply.kind === 'array' && (isTransaction(at) || reply.items.length <= plainItemsMax))
      all.push({ ...reply, items: await encodeLongArrays(reply.items, version) })
    else {
      const chunks: Reply[] = []
      for (const bytes of encodeInChunks(splitReplies([reply]), chunkBytesMax, (parts) => encodeResp(parts, version)))
        chunks.push(await setImmediate<Reply>({ kind: 'encoded', bytes, count: 0 }))
      all.push({ kind: 'many', replies: chunks })
    }
  }
  return all
}

export const replyCountOf = ({ requests, watched }: ForwardPayload): number =>
  watched === undefined ? requests.length : 1

/**
 * A leader of a release without numbered databases would write into database 0. A request that uses others is therefore
 * nested in the field `selected`, a shape that such a leader drops.
 */
export function encodeForwardRequest(request: ForwardRequest): Buffer {
  const { id, run, requests, watched = [] } = request
  const isNested =
    [request, ...watched].some(({ database = 0 }) => database !== 0) ||
    requests.some(({ name, args }) => name === 'SELECT' && String(args[0]) !== '0')
  return encodePeerMessage('forward', isNested ? { id, run, selected: request } : request)
}

export function parseForwardRequest(outer: unknown): ForwardRequest | undefined {
  const { selected } = fieldsOf(outer)
  const body = isObject(selected) ? selected : outer
  const { id, run, user, language, version, database, requests, packed, watched, watchedUpTo } = fieldsOf(body)
  const isRequestBody =
    typeof id === 'number' &&
    typeof run === 'string' &&
    typeof user === 'string' &&
    (language === 'line' || language === 'resp') &&
    (version === 2 || version === 3) &&
    isDatabase(database) &&
    isListOf(requests, isForwardedRequest) &&
    (packed === undefined || isListOf(packed, isBytes)) &&
    (watched === undefined || isListOf(watched, isWatched)) &&
    (watchedUpTo === undefined || isCount(watchedUpTo))
  return isRequestBody ? (body as ForwardRequest) : undefined
}

export function parseForwardResponse(body: unknown): ForwardResponse | undefined {
  const { id, run, replies, refusal } = fieldsOf(body)
  const isResponseBody =
    typeof id === 'number' &&
    typeof run === 'string' &&
    (replies === 'refused' || replies === 'running' || isListOf(replies, isReply)) &&
    (refusal === undefined || isReply(refusal))
  return isResponseBody ? (body as ForwardResponse) : undefined
}

export const isListOf = (value: unknown, is: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(is)
export const isDatabase = (value: unknown = 0): boolean => databaseIndexes.includes(value as number)
export const isBytes = (value: unknown): boolean => Buffer.isBuffer(value)
export const isReply = (value: unknown): boolean => typeof fieldsOf(value)['kind'] === 'string'

export function isRequest(value: unknown): boolean {
  const { name, args, clientName } = fieldsOf(value)
  return typeof name === 'string' && isListOf(args, isBytes) && typeof (clientName ?? '') === 'string'
}

const isForwardedRequest = (value: unknown): boolean =>
  isRequest(value) && isListOf(fieldsOf(value)['queued'] ?? [], isRequest)

function isWatched(value: unknown): boolean {
  const { database, key, epoch, sequence } = fieldsOf(value)
  const isSequence = sequence === null || typeof sequence === 'number'
  return isDatabase(database) && isBytes(key) && typeof (epoch ?? 0) === 'number' && isSequence
}

type Piece = CommandRequest | Buffer[]

/** A chunk ends after about this many arguments. The name of a command counts as one. */
const chunkArguments = 8_192

export const hasManyArguments = (requests: readonly CommandRequest[]): boolean =>
  requests.reduce((count, { args }) => count + 1 + args.length, 0) > 2 * chunkArguments

export async function packRequests(requests: readonly CommandRequest[]): Promise<Buffer[]> {
  const chunks: Buffer[] = []
  const pieces: Piece[] = []
  let count = 0
  for (const request of requests) {
    for (let at = 0; at === 0 || at < request.args.length; at += chunkArguments) {
      const args = request.args.slice(at, at + chunkArguments)
      pieces.push(at === 0 ? { ...request, args } : args)
      count += 1 + args.length
      if (count < chunkArguments) continue
      chunks.push(await setImmediate(encodePeerMessage('forward', pieces.splice(0))))
      count = 0
    }
  }
  return [...chunks, encodePeerMessage('forward', pieces)]
}

/** Rejects if a chunk is invalid. The arguments are views into the chunks. */
export async function unpackRequests(chunks: readonly Buffer[]): Promise<CommandRequest[]> {
  const requests: CommandRequest[] = []
  let args: Buffer[] = []
  for (const chunk of chunks) {
    const pieces = await setImmediate(decodePeerMessage(chunk)?.body)
    if (!isListOf(pieces, isPiece)) throw new Error('A member has sent invalid requests.')
    for (const piece of pieces as Piece[]) {
      if (Array.isArray(piece)) args.push(...piece)
      else {
        args = [...piece.args]
        requests.push({ ...piece, args })
      }
    }
  }
  return requests
}

const isPiece = (value: unknown): boolean => isListOf(value, isBytes) || isRequest(value)
