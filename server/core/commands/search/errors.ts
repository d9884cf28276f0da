// The errors of the search commands. As in Redis they have no code, because libraries compare their whole text.
import { errorReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'

/** REQUIRES: the message does not begin with a word in capitals, which clients would take for a code. */
export function fail(message: string): never {
  return refuse(errorReply(message, ''))
}

export function unsupported(what: string, reason: string): never {
  return refuse(`${what} is not supported, because ${reason}`)
}

export const noRanking = 'varve does not rank results. Use SORTBY'

/** A name that the client has sent, for a message. */
export const shortened = (text: string): string => (text.length > 128 ? `${text.slice(0, 128)}…` : text)

/** The place of a character in a query, as Redis names it. */
export function positionIn(query: string, at: number): string {
  const rest = query.slice(at, at + 32)
  const near = /^@?([\p{L}\p{N}_.]+|.)/su.exec(rest)?.[1] ?? 'the end'
  return `at offset ${Buffer.byteLength(query.slice(0, at))} near ${near}`
}
