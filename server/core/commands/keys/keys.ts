// KEYS pattern, DBSIZE and RANDOMKEY, as in Redis. These commands walk over many keys.

import { noBytes, rangeOfPrefix } from '../../../../lib/internal/base.ts'
import { BulkStrings } from '../../../base/protocol/bulk-strings.ts'
import { argument } from '../../../base/protocol/description.ts'
import { globOf } from '../../../base/protocol/glob.ts'
import { errorReply, integerReply, type Reply, valueOrMissing } from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { eachPage } from '../base/keyspace.ts'
import { isAll } from '../base/scan-options.ts'
import { someKeys } from './scan.ts'

export const keys: Command = {
  name: 'KEYS',
  arity: 2,
  flags: ['read', 'dangerous'],
  group: 'generic',
  summary: 'All keys that match a pattern, in order.',
  usage: 'pattern',
  *run(db, args) {
    const glob = isAll(argument(args, 0)) ? undefined : globOf(argument(args, 0))
    const found = new BulkStrings()
    const isWhole = yield* eachPage(
      db,
      { ...rangeOfPrefix(glob?.prefix ?? noBytes), values: false, collections: true },
      (entries) => {
        for (const [key] of entries) if (glob === undefined || glob.matches(key)) found.add(key)
        return found.bytes <= db.caller.heldBytesMax
      }
    )
    if (!isWhole)
      return errorReply(`there are too many such keys for one reply, use SCAN or raise ${requestSetting}`, 'TOO_LARGE')
    return { kind: 'bulk-strings', values: found }
  }
}

export const dbsize: Command = {
  name: 'DBSIZE',
  arity: 1,
  flags: ['read'],
  group: 'server',
  category: 'keyspace',
  summary: 'Counts the keys of the database.',
  *run(db) {
    return integerReply(yield* db.count())
  }
}

export const randomkey: Command = {
  name: 'RANDOMKEY',
  arity: 1,
  flags: ['read'],
  group: 'generic',
  summary: 'A random key. Above 1 000 keys, those after a gap are more likely.',
  run: randomKeyOf
}

const fewKeys = 1_000
/**
 * The number of keys after a random position from which one is drawn. This compensates for uneven gaps between keys.
 */
const candidatesMax = 64

function* randomKeyOf(db: Keyspace): Steps<Reply> {
  const { random } = db.caller.server
  const oneOf = (keys: readonly Buffer[]): Reply => valueOrMissing(keys[Math.floor(random() * keys.length)])
  const first = yield* someKeys(db, { limit: fewKeys })
  const lowest = first[0]
  if (lowest === undefined || first.length < fewKeys) return oneOf(first)
  const [highest = lowest] = yield* someKeys(db, { limit: 1, reverse: true })
  const near = yield* someKeys(db, { limit: candidatesMax, gte: between(lowest, highest, random) })
  return oneOf(near.length > 0 ? near : first)
}

/**
 * A random position between two keys: their common prefix followed by six bytes that are drawn between those of the
 * keys.
 */
function between(first: Buffer, last: Buffer, random: () => number): Buffer {
  let common = 0
  while (common < first.length && first[common] === last[common]) common++
  const from = sixBytes(first, common)
  const number = from + Math.floor(random() * (sixBytes(last, common) - from + 1))
  const tail = Buffer.alloc(6)
  tail.writeUIntBE(number, 0, 6)
  return Buffer.concat([first.subarray(0, common), tail])
}

function sixBytes(key: Buffer, at: number): number {
  const bytes = Buffer.alloc(6)
  key.copy(bytes, 0, at, at + 6)
  return bytes.readUIntBE(0, 6)
}
