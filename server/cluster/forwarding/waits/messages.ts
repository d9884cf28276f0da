// The messages for waits. They belong to a *link*: the numbered messages between one process of a member and the leader
// of one term. A link ends as soon as a message is missing, and the member sends its waits again on the next one.

import { fieldsOf, isCount } from '../../../../lib/internal/base.ts'
import { decodePeerMessage } from '../../../base/peers/messages.ts'
import type { CommandRequest } from '../../../base/protocol/description.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import { isDatabase, isListOf, isReply, isRequest } from '../messages.ts'

export interface SentWait {
  readonly number: number
  readonly user: string
  readonly version: 2 | 3
  readonly database: number
  /** With the remaining time as its timeout. */
  readonly request: CommandRequest
  /** For how long its client has waited. */
  readonly ageMs: number
  /** The wait must take nothing. The member only asks whether it has taken something before. */
  readonly isCancelled: boolean
}

interface OnLink {
  /** The incarnation of the member: it differs after each start of its process. */
  readonly run: string
  /** Grows with each link of the process. */
  readonly link: number
  /** The number of earlier messages on the link in this direction. */
  readonly sequence: number
}

/** From a member to the leader. */
export interface Calls extends OnLink {
  readonly term: number
  readonly waits: readonly SentWait[]
  /** The numbers of waits on this link that have to end. */
  readonly cancelled: readonly number[]
  /** The numbers of waits whose stored replies the member has got. */
  readonly received: readonly number[]
  /** More waits follow at once. */
  readonly hasMore: boolean
  /** Asks for an answer, also without outcomes. */
  readonly isPing: boolean
}

export interface WaitOutcome {
  readonly number: number
  readonly reply: Reply
}

/** From the leader to a member. */
export interface Answers extends OnLink {
  readonly outcomes: readonly WaitOutcome[]
  /** The link has ended. Its waits take nothing more. */
  readonly isEnded: boolean
}

/** A message has at most this many waits or outcomes, and ends with the one that exceeds `itemBytesMax`. */
export const itemsMax = 128
export const itemBytesMax = 2 ** 20

const isIncarnation = (value: unknown): value is string => typeof value === 'string' && /^[0-9a-f]{1,40}$/.test(value)

function isOnLink(body: unknown): boolean {
  const { run, link, sequence } = fieldsOf(body)
  return isIncarnation(run) && isCount(link) && isCount(sequence)
}

function isWait(value: unknown): boolean {
  const { number, user, version, database, request, ageMs } = fieldsOf(value)
  const isSender = typeof user === 'string' && (version === 2 || version === 3) && isDatabase(database)
  return isSender && isCount(number) && isRequest(request) && isCount(ageMs)
}

function isOutcome(value: unknown): boolean {
  const { number, reply } = fieldsOf(value)
  return isCount(number) && isReply(reply)
}

export function parseCalls(body: unknown): Calls | undefined {
  const { waits, cancelled, received } = fieldsOf(body)
  const isValid =
    isOnLink(body) && isListOf(waits, isWait) && isListOf(cancelled, isCount) && isListOf(received, isCount)
  return isValid ? (body as Calls) : undefined
}

export function parseAnswers(body: unknown): Answers | undefined {
  const { outcomes } = fieldsOf(body)
  return isOnLink(body) && isListOf(outcomes, isOutcome) ? (body as Answers) : undefined
}

/** @see PutBackRelay */
export function decodeRelayed(message: Buffer): { readonly run: string; readonly wait: SentWait } | undefined {
  const { run, wait } = fieldsOf(decodePeerMessage(message)?.body)
  return isIncarnation(run) && isWait(wait) ? { run, wait: wait as SentWait } : undefined
}
