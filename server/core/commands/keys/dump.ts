// DUMP key and RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME s | FREQ n]: a value in the serialized form of Redis,
// with which tools copy keys between servers. IDLETIME and FREQ are hints for eviction.

import {
  type Collection,
  classes,
  collectionOf,
  deleteAllSubkeys,
  deleteSubkeysAt,
  fetched,
  saveOver
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, missing, ok, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { expiryOf, timeOf } from '../base/expiry.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { wholeNumberOf } from '../base/number.ts'
import { valueBytesMax } from '../base/strings.ts'
import { type DumpedCollection, decodeDump, encodeDump } from './dump-format.ts'

export const dump: Command = {
  name: 'DUMP',
  arity: 2,
  flags: ['read', 'heavy'],
  keys: oneKey,
  group: 'generic',
  summary: 'The value of a key in the form that RESTORE takes.',
  usage: 'key',
  *run(db, args) {
    const key = argument(args, 0)
    const entry = db.readAny(key)
    if (entry === undefined) return missing
    return valueReply(
      yield* encodeDump(
        (yield* fetched(db.collections, () => collectionOf(db.collections, key, entry))) ?? db.whole(key, entry).value,
        valueBytesMax(db.caller)
      )
    )
  }
}

/** The decoded strings of long payloads, so that a RESTORE does not decode again while it holds the write lock. */
const decoded = new WeakMap<Buffer, Buffer>()

export const restore: Command = {
  name: 'RESTORE',
  arity: -4,
  flags: ['write', 'dangerous', 'heavy'],
  keyFlags: ['OW update'],
  keys: oneKey,
  group: 'generic',
  summary: 'Stores a value that DUMP of varve or Redis has returned.',
  usage: 'key milliseconds payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]',
  // The errors have the same precedence as in Redis.
  *run(db, args) {
    const options = optionsOf(args)
    const key = argument(args, 0)
    const payload = argument(args, 2)
    const exists = db.get(key, false) !== undefined
    if (exists && !options.has('REPLACE')) return errorReply('Target key name already exists.', 'BUSYKEY')
    const expiresAt = expiresAtOf(argument(args, 1), options.has('ABSTTL'), db)
    if (typeof expiresAt === 'object') return expiresAt
    const value = decoded.get(payload) ?? (yield* decodeDump(payload, valueBytesMax(db.caller)))
    if ('kind' in value) return value
    if (!Buffer.isBuffer(value)) {
      const reply = yield* restoreCollection(db, key, value, expiresAt)
      if (reply === ok) applyHints(db, key, options)
      return reply
    }
    if (value.length > 2 ** 16) decoded.set(payload, value)
    if (exists) deleteSubkeysAt(db.collections, key)
    if (expiresAt === undefined || expiresAt > db.workspace.nowMs) db.put(key, value, expiresAt, 'restore')
    else if (exists) db.del(key)
    applyHints(db, key, options)
    return ok
  }
}

/** The words after the payload, each with its number if it takes one. */
type Options = ReadonlyMap<string, number | undefined>

function applyHints(db: Keyspace, key: Buffer, options: Options): void {
  if (options.has('IDLETIME') || options.has('FREQ'))
    db.afterWrite(() => db.caller.server.activity.usage.restore(key, options.get('IDLETIME'), options.get('FREQ')))
}

/** The old value stays until the whole payload is read. Like Redis, it also checks a payload that has expired. */
function* restoreCollection(
  db: Keyspace,
  key: Buffer,
  dumped: DumpedCollection,
  expiresAt: number | undefined
): Steps<Reply> {
  const store = db.collections
  const hasExpired = expiresAt !== undefined && expiresAt <= db.workspace.nowMs
  const target: Collection<unknown> = new classes[dumped.type](store, key, undefined)
  const fault = yield* dumped.fill(target)
  if (fault === undefined && !hasExpired && (dumped.type !== 'hash' || target.size > 0)) {
    target.expiresAt = expiresAt
    yield* saveOver(target)
    db.notify('restore', key)
    return ok
  }
  if (target.id !== undefined) deleteAllSubkeys(store, target.id)
  if (fault === undefined && (yield* fetched(store, () => deleteSubkeysAt(store, key)))) db.del(key)
  return fault ?? ok
}

function expiresAtOf(ttl: Buffer, isAbsolute: boolean, db: Keyspace): number | undefined | Reply {
  const number = wholeNumberOf(ttl)
  if (number === 0n) return undefined
  if (number !== undefined && number < 0n) return errorReply('Invalid TTL value, must be >= 0')
  const expiry = expiryOf(isAbsolute ? 'PXAT' : 'PX', ttl, 'restore')
  return 'kind' in expiry ? expiry : timeOf(expiry, db)
}

function optionsOf(args: Arguments): Options {
  const options = new Map<string, number | undefined>()
  for (const reader = new ArgumentReader(args, 3); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'REPLACE' || option === 'ABSTTL') options.set(option, undefined)
    else if (option === 'IDLETIME' && !options.has('FREQ')) {
      const seconds = reader.integer()
      options.set(option, seconds >= 0 ? seconds : refuse('Invalid IDLETIME value, must be >= 0'))
    } else if (option === 'FREQ' && !options.has('IDLETIME')) {
      const count = reader.integer()
      options.set(option, count >= 0 && count <= 255 ? count : refuse('Invalid FREQ value, must be >= 0 and <= 255'))
    } else refuse(syntaxError)
  }
  return options
}
