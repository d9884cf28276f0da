// RANGE from to [REV] [LIMIT n] returns keys and values, and DELRANGE from to removes keys. Both cover the keys from
// `from` (inclusive) to `to` (exclusive) in byte order. An empty `from` is the start of all keys, an empty `to` the
// end. The SCAN of the line protocol uses the same code.

import { isEmpty, type Pair } from '../../../../lib/internal/base.ts'
import { fetched, sizeOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import { heldBytesMin, requestSetting } from '../../../base/protocol/request.ts'
import type { Range } from '../../store/store.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { notANumber, refuse, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { eachPage, type Keyspace, type Steps, type Walk } from '../base/keyspace.ts'
import { wholeNumberOf } from '../base/number.ts'

export const range: Command = {
  name: 'RANGE',
  arity: -3,
  flags: ['read'],
  rangesIn: rangeIn,
  group: 'varve',
  summary: 'Keys and values from a key on, below another, in order; with REV backwards.',
  usage: 'from to [REV] [LIMIT n]',
  run: (db, args) => {
    let reverse = false
    let limit: number | undefined
    for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
      const option = reader.option()
      if (option === 'REV') reverse = true
      else if (option === 'LIMIT') limit = countOf(reader.bytes()) ?? refuse(notANumber)
      else return syntaxError
    }
    return entriesIn(db, {
      ...rangeOf(argument(args, 0), argument(args, 1)),
      reverse,
      ...(limit === undefined ? {} : { limit })
    })
  }
}

export const delrange: Command = {
  name: 'DELRANGE',
  arity: 3,
  flags: ['write', 'dangerous', 'allow_oom'],
  rangesIn: rangeIn,
  group: 'varve',
  summary: 'Removes a range of keys, in constant time.',
  usage: 'from to',
  run: (db, args) => {
    const bounds = rangeOf(argument(args, 0), argument(args, 1))
    if (!isEmpty(bounds)) db.deleteRange({ gte: Buffer.alloc(0), ...bounds })
    return ok
  }
}

/** Parses a limit of entries; undefined if it is not a number from 0 on. */
export function countOf(bytes: Buffer): number | undefined {
  const count = wholeNumberOf(bytes)
  return count === undefined || count < 0n ? undefined : Number(count)
}

/** The range that the first two arguments specify. */
export function rangeIn(args: Arguments): readonly Range[] {
  return [rangeOf(argument(args, 0), argument(args, 1))]
}

export const rangeOf = (from: Buffer, to: Buffer): Range => ({
  ...(from.length === 0 ? {} : { gte: from }),
  ...(to.length === 0 ? {} : { lt: to })
})

/** The approximate memory that an entry needs for its Buffers and array, in addition to its bytes. */
const entryBytes = 100

export function* entriesIn(db: Keyspace, walk: Walk): Steps<Reply> {
  const entries: Pair[] = []
  let bytes = 0
  const isWhole = yield* eachPage(db, walk, (page) => {
    for (const entry of page) {
      entries.push(entry)
      bytes += entry[0].length + (entry.isTyped === true ? sizeOf(entry[1]) : entry[1].length) + entryBytes
    }
    // The objects of an entry take about 256 bytes.
    return bytes <= Math.max(heldBytesMin, db.caller.heldBytesMax - 256 * entries.length)
  })
  if (!isWhole)
    return errorReply(
      `there is too much in this range for one reply, give a limit or raise ${requestSetting}`,
      'TOO_LARGE'
    )
  for (const [i, { 0: key, 1: value, isTyped }] of entries.entries()) {
    if (isTyped !== true) continue
    const head = { value, isTyped, sequence: 0, expiresAt: undefined }
    entries[i] = [key, (yield* fetched(db.collections, () => db.whole(key, head))).value]
    if (db.isSliceOver) yield
  }
  return { kind: 'entries', entries }
}
