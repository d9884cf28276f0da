// Converts replies to the types that the commands expect. A reply of another type ends the command with an error.
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { exit, exitCodes } from '../terminal/exit.ts'

const unexpected = (): Error =>
  exit(exitCodes.failed, 'The server sent an unexpected reply. Is its version compatible with this varve?')

export function bytesIn(reply: ReplyValue | undefined): Buffer | undefined {
  if (reply === null || reply === undefined) return undefined
  if (Buffer.isBuffer(reply)) return reply
  if (typeof reply === 'string') return Buffer.from(reply)
  throw unexpected()
}

export function itemsIn(reply: ReplyValue | undefined): readonly ReplyValue[] {
  if (Array.isArray(reply)) return reply as readonly ReplyValue[]
  throw unexpected()
}

/** The pairs of a map reply, which is a flat list in RESP2. Values become text or numbers. */
export function pairsIn(reply: ReplyValue | undefined): readonly (readonly [string, string | number])[] {
  const flat = reply instanceof Map ? [...reply].flat() : itemsIn(reply)
  const pairs: [string, string | number][] = []
  for (let i = 0; i + 1 < flat.length; i += 2) pairs.push([String(flat[i]), plain(flat[i + 1])])
  return pairs
}

/** Like `pairsIn`, but returns a map and does not convert the values. */
export function mapIn(reply: ReplyValue | undefined): ReadonlyMap<string, ReplyValue> {
  const flat = reply instanceof Map ? [...reply].flat() : itemsIn(reply)
  const map = new Map<string, ReplyValue>()
  for (let i = 0; i + 1 < flat.length; i += 2) map.set(String(flat[i]), flat[i + 1] as ReplyValue)
  return map
}

export const textIn = (reply: ReplyValue | undefined): string | undefined => bytesIn(reply)?.toString()

const plain = (value: ReplyValue | undefined): string | number => (typeof value === 'number' ? value : String(value))
