// The commands of hashes, as in Redis.
import type { Pair } from '../../../../lib/internal/base.ts'
import { endsWithFields, ownerValue, type StoredHash, sizeOf, trailerOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply, valueOrMissing, valueReply } from '../../../base/protocol/reply.ts'
import { notANumber, refuse } from '../base/arguments.ts'
import { change, changed, hashes, save } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import {
  type Form,
  flatPairs,
  randomReply,
  replyForEach,
  replyWithTable,
  scanReply,
  singles
} from '../base/elements.ts'
import type { Keyspace, ReplyOrSteps } from '../base/keyspace.ts'
import { formatLongDouble, longDoubleOf, sumOf } from '../base/long-double.ts'
import { addIntegers, bytesOfNumber, integerOf } from '../base/number.ts'

const two = ([field, value]: Pair) => [valueReply(field), valueReply(value)] as const
const zero = Buffer.from('0')

function setCommand(name: string, summary: string, reply: (added: number) => Reply): Command {
  const run = (db: Keyspace, args: Arguments): ReplyOrSteps => {
    if (args.length % 2 === 0) return errorReply(`wrong number of arguments for '${name.toLowerCase()}' command`)
    const hash = hashes.get(db, argument(args, 0))
    removeExpired(db, hash)
    const added = hash.putMany(
      args.length >>> 1,
      (i) => argument(args, 2 * i + 1),
      (i) => argument(args, 2 * i + 2)
    )
    return changed(db, hash, { event: 'hset', reply }, added)
  }
  return {
    name,
    arity: -4,
    flags: ['write', 'fast'],
    keyFlags: ['RW update'],
    keys: oneKey,
    memberAt: 1,
    group: 'hash',
    summary,
    usage: 'key field value [field value ...]',
    run
  }
}

const hsetnx: Command = {
  name: 'HSETNX',
  arity: 4,
  flags: ['write', 'fast'],
  keyFlags: ['RW insert'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'Sets a field of a hash if it is missing.',
  usage: 'key field value',
  run: (db, args) => {
    const hash = hashes.get(db, argument(args, 0))
    const field = argument(args, 1)
    reportEnd(db, hash)
    return change(db, hash, { count: 1, event: 'hset' }, () => !hash.has(field) && hash.set(field, argument(args, 2)))
  }
}

const hdel: Command = {
  name: 'HDEL',
  arity: -3,
  flags: ['write', 'allow_oom', 'fast'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'Removes fields of a hash, and returns how many existed.',
  usage: 'key field [field ...]',
  run: (db, args) => {
    const hash = hashes.get(db, argument(args, 0))
    const removed = hash.removeMany(args.length - 1, (i) => argument(args, i + 1))
    return changed(db, hash, { event: 'hdel' }, removed)
  }
}

const hincrby: Command = {
  name: 'HINCRBY',
  arity: 4,
  flags: ['write', 'fast'],
  keyFlags: ['RW access update'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'Adds to the whole number in a field of a hash.',
  usage: 'key field increment',
  run: (db, args) => {
    const by = integerOf(argument(args, 2))
    if (by === undefined) return notANumber
    const hash = hashes.get(db, argument(args, 0))
    reportEnd(db, hash)
    const sum = hash.increment(argument(args, 1), bytesOfNumber, (value) => {
      const before = integerOf(value) ?? refuse('hash value is not an integer')
      return addIntegers(before, by) ?? refuse('increment or decrement would overflow')
    })
    save(db, hash, 'hincrby')
    return integerReply(sum)
  }
}

const hincrbyfloat: Command = {
  name: 'HINCRBYFLOAT',
  arity: 4,
  flags: ['write', 'fast'],
  keyFlags: ['RW access update'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'Adds to the number in a field of a hash, which may have a fraction.',
  usage: 'key field increment',
  run: (db, args) => {
    const by = longDoubleOf(argument(args, 2))
    if (by === undefined) return errorReply('value is not a valid float')
    if (sumOf(by, longDoubleOf(zero) ?? by) === undefined) return errorReply('value is NaN or Infinity')
    const hash = hashes.get(db, argument(args, 0))
    reportEnd(db, hash)
    const sum = hash.increment<string>(argument(args, 1), Buffer.from, (value) => {
      const before = longDoubleOf(value) ?? refuse('hash value is not a float')
      return formatLongDouble(sumOf(before, by) ?? refuse('increment would produce NaN or Infinity'))
    })
    save(db, hash, 'hincrbyfloat')
    return valueReply(Buffer.from(sum))
  }
}

const hget: Command = {
  name: 'HGET',
  arity: 3,
  flags: ['read', 'fast'],
  keyFlags: ['RO access'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'The value of a field of a hash.',
  usage: 'key field',
  run: (db, args) => valueOrMissing(hashes.read(db, argument(args, 0)).get(argument(args, 1)))
}

const hmget: Command = {
  name: 'HMGET',
  arity: -3,
  flags: ['read', 'fast'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'hash',
  summary: 'The values of several fields of a hash.',
  usage: 'key field [field ...]',
  run: (db, args) => {
    const hash = hashes.read(db, argument(args, 0))
    return replyForEach(db, hash, args, (field) => valueOrMissing(hash.get(field)))
  }
}

const hexists: Command = {
  name: 'HEXISTS',
  arity: 3,
  flags: ['read', 'fast'],
  keyFlags: ['RO'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'Whether a hash has a field.',
  usage: 'key field',
  run: (db, args) => integerReply(Number(hashes.read(db, argument(args, 0)).has(argument(args, 1))))
}

const hstrlen: Command = {
  name: 'HSTRLEN',
  arity: 3,
  flags: ['read', 'fast'],
  keyFlags: ['RO'],
  keys: oneKey,
  memberAt: 1,
  group: 'hash',
  summary: 'The length of the value of a field of a hash.',
  usage: 'key field',
  run: (db, args) => integerReply(hashes.read(db, argument(args, 0)).get(argument(args, 1))?.length ?? 0)
}

const hlen: Command = {
  name: 'HLEN',
  arity: 2,
  flags: ['read', 'fast'],
  keyFlags: ['RO'],
  keys: oneKey,
  group: 'hash',
  summary: 'The number of fields of a hash.',
  usage: 'key',
  run: (db, args) => integerReply(hashes.read(db, argument(args, 0)).size)
}

const whole = (name: string, summary: string, form: Form<Pair>): Command => ({
  name,
  arity: 2,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'hash',
  summary,
  usage: 'key',
  run: (db, args) => replyWithTable(db, form, hashes.read(db, argument(args, 0)))
})

const hrandfield: Command = {
  name: 'HRANDFIELD',
  arity: -2,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  group: 'hash',
  summary: 'Random fields of a hash. With a negative count they may repeat.',
  usage: 'key [count [WITHVALUES]]',
  run: (db, args) => randomReply(db, args, hashes, { word: 'WITHVALUES', two })
}

const hscan: Command = {
  name: 'HSCAN',
  arity: -3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: oneKey,
  needsStoredState: true,
  group: 'hash',
  summary: 'The next fields and values of a hash, and the cursor at which to continue.',
  usage: 'key cursor [MATCH pattern] [COUNT count] [NOVALUES]',
  run: (db, args) => scanReply(db, args, hashes, () => flatPairs(two), 'NOVALUES')
}

export const hashCommands: readonly Command[] = [
  setCommand('HSET', 'Sets fields of a hash, and returns how many are new.', integerReply),
  setCommand('HMSET', 'Sets fields of a hash.', () => ok),
  ...[hsetnx, hdel, hincrby, hincrbyfloat, hget, hmget, hexists, hstrlen, hlen, hrandfield, hscan],
  whole('HGETALL', 'All fields and values of a hash.', flatPairs(two, 'map')),
  whole(
    'HKEYS',
    'All fields of a hash.',
    singles(([field]) => valueReply(field))
  ),
  whole(
    'HVALS',
    'All values of a hash.',
    singles(([, value]) => valueReply(value))
  )
]

const removedMax = 16

/**
 * Removes a few expired fields, so that their events precede those of the command. A write may come between the expiry
 * of fields and their removal by services/field-expiry.ts.
 * REQUIRES: the arguments of the command are valid.
 */
export function removeExpired(db: Keyspace, hash: StoredHash): void {
  if (hash.hiddenCount > 0) {
    hash.removeExpired(removedMax)
    save(db, hash)
  } else reportEnd(db, hash)
}

/** Reports a former hash at this key that has ended with its last field. Its timer exists until that is done. */
function reportEnd(db: Keyspace, { store, key, isStored }: StoredHash): void {
  const { server } = db.caller
  if (isStored || !server.store.databases.hasExpiringFields) return
  const head = server.store.databases.expiredHead(db.workspace.beneath(db.database).space, key)
  if (head === undefined || !endsWithFields(head) || (head.expiresAt as number) > store.nowMs + (store.leadMs ?? 0))
    return
  const timer = trailerOf(head)?.timer as Buffer
  // A RENAME that is not stored yet may have given the timer to another key.
  if (store.getSubkey(timer, true)?.equals(ownerValue(store.spaceName, key)) !== true) return
  store.delSubkey(timer)
  server.activity.fieldExpiry.report(sizeOf(head.value), key, db)
  db.notify('del', key)
}
