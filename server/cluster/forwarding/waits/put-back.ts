// Makes the write that returns the elements of a pop whose client has gone. A move and XREADGROUP need none, because their
// elements stay in the destination or pending.

import { type CommandRequest, wordOf } from '../../../base/protocol/description.ts'
import { ReplyParser, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { AdmittedRequest } from '../../../core/commands/base/command.ts'

const bytesOf = (value: ReplyValue | undefined): Buffer => (Buffer.isBuffer(value) ? value : Buffer.from(String(value)))
const itemsOf = (value: ReplyValue | undefined): readonly ReplyValue[] => (Array.isArray(value) ? value : [])

function push(isLeft: boolean, key: Buffer, elements: readonly ReplyValue[]): CommandRequest {
  return { name: isLeft ? 'LPUSH' : 'RPUSH', args: [key, ...elements.map(bytesOf).reverse()] }
}

/** A member that was added again in the meantime keeps its new score. */
function add(key: Buffer, pairs: readonly (readonly ReplyValue[])[]): CommandRequest {
  const words = pairs.flatMap(([member, score]) => [bytesOf(score), bytesOf(member)])
  return { name: 'ZADD', args: [key, Buffer.from('NX'), ...words] }
}

export const isPutBack = ({ name }: CommandRequest): boolean => ['LPUSH', 'RPUSH', 'ZADD'].includes(name)

/**
 * The refusal of an admitted request. The quota and a busy script do not refuse a put-back, which would lose its
 * elements.
 */
export function lastingRefusalOf(request: AdmittedRequest): AdmittedRequest['reply'] {
  const { reply } = request
  return reply?.kind === 'error' && ['OOM', 'BUSY'].includes(reply.code) && isPutBack(request) ? undefined : reply
}

/** `reply` is in RESP. */
export function putBackOf({ name, args }: CommandRequest, reply: Buffer): CommandRequest | undefined {
  if (!/^B(L|R|LM|ZM)POP$|^BZPOP/.test(name)) return undefined
  const [first, ...rest] = itemsOf(new ReplyParser().push(reply)[0])
  const key = bytesOf(first)
  if (name === 'BLPOP' || name === 'BRPOP') return push(name === 'BLPOP', key, rest)
  if (name === 'BLMPOP') return push(wordOf(args[2 + Number(args[1])] as Buffer) === 'LEFT', key, itemsOf(rest[0]))
  return add(key, name === 'BZMPOP' ? itemsOf(rest[0]).map(itemsOf) : [rest])
}
