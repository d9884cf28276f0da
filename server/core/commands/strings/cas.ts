// CAS key expected new: replaces the value of a key if it equals `expected`, and keeps its expiry time. Returns 1 if
// the value was replaced, or 0 if it differs or the key is missing. Redis has no such command.

import { argument, oneKey } from '../../../base/protocol/description.ts'
import { integerReply } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'

export const cas: Command = {
  name: 'CAS',
  arity: 4,
  flags: ['write', 'fast'],
  keys: oneKey,
  group: 'varve',
  summary: 'Stores a value if the key has the expected one.',
  usage: 'key expected new',
  run: (db, args) => {
    const key = argument(args, 0)
    const entry = db.get(key)
    if (entry === undefined || !entry.value.equals(argument(args, 1))) return integerReply(0)
    db.put(key, argument(args, 2), entry.expiresAt)
    return integerReply(1)
  }
}
