// The identities of published messages, by which receivers keep those of one connection in order
// (core/services/pubsub/message-order.ts). Members of varve 0.7.0 and earlier neither send nor read them.
import { fieldsOf } from '../../../lib/internal/base.ts'

export interface MessageId {
  /** The member that has sent the message to the others. */
  readonly member: string
  /** It rises with each message of that member, also over a restart. */
  readonly number: number
  /** It is a message of SPUBLISH, which other shards do not get. */
  readonly isOfShard?: boolean | undefined
}

/** Where a message stands among others. */
export interface MessagePlace {
  readonly member: string
  /** Of several messages that travel together, only the first and the last have it. */
  readonly number: number | undefined
  /** The previous message of its connection, if another member has sent that. */
  readonly follows: MessageId | undefined
}

export function messageIdOf(value: unknown): MessageId | undefined {
  const { member, number, isOfShard } = fieldsOf(value)
  if (typeof member !== 'string' || typeof number !== 'number') return undefined
  return isOfShard === true ? { member, number, isOfShard } : { member, number }
}

/** Reads the fields `number` and `follows` of what a member has sent. */
export const placeOf = (member: string, number: unknown, follows: unknown): MessagePlace => ({
  member,
  number: typeof number === 'number' ? number : undefined,
  follows: follows === undefined ? undefined : messageIdOf(follows)
})
