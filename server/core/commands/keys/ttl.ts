// TTL and PTTL key return the remaining time of a key, EXPIRETIME and PEXPIRETIME key its expiry time. As in Redis, -1
// means that the key does not expire, and -2 that it does not exist.

import { argument, oneKey } from '../../../base/protocol/description.ts'
import { integerReply } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { ownExpiryOf } from '../base/expiry.ts'

function ttlCommand(name: string, summary: string, of: (expiresAt: number, nowMs: number) => number): Command {
  return {
    name,
    arity: 2,
    flags: ['read', 'fast', 'no_touch'],
    keys: oneKey,
    group: 'generic',
    summary,
    usage: 'key',
    run: (db, args) => {
      const entry = db.read(argument(args, 0), false)
      if (entry === undefined) return integerReply(-2)
      const expiresAt = ownExpiryOf(db, argument(args, 0), entry)
      return integerReply(expiresAt === undefined ? -1 : of(expiresAt, db.nowMs))
    }
  }
}

const seconds = (ms: number): number => Math.floor((ms + 500) / 1_000)
const left = (expiresAt: number, nowMs: number): number => Math.max(expiresAt - nowMs, 0)

export const ttl = ttlCommand('TTL', 'In how many seconds a key expires.', (at, now) => seconds(left(at, now)))
export const pttl = ttlCommand('PTTL', 'In how many milliseconds a key expires.', left)
export const expiretime = ttlCommand('EXPIRETIME', 'When a key expires, in seconds since 1970.', seconds)
export const pexpiretime = ttlCommand('PEXPIRETIME', 'When a key expires, in milliseconds since 1970.', (at) => at)
