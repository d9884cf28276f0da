// SCAN cursor [MATCH pattern] [COUNT n] [TYPE type] [WITHTYPE]: returns the next cursor and some keys. Cursor 0 starts
// a scan, and a returned 0 ends it.
//
// As in Redis, a scan returns every key that exists during the whole scan. Here each key is returned once and in order.
// If the pattern begins with literal bytes, only keys with that prefix are read.

import { keyAfter, noBytes, rangeOfPrefix } from '../../../../lib/internal/base.ts'
import { argument } from '../../../base/protocol/description.ts'
import { arrayReply, errorReply, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { typeNameOf } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps, Walk } from '../base/keyspace.ts'
import { eachKey, eachPage } from '../base/keyspace.ts'
import { cursorOf, invalidCursor, type ScanOptions, scanOptionsOf } from '../base/scan-options.ts'

export const scan: Command = {
  name: 'SCAN',
  arity: -2,
  flags: ['read'],
  group: 'generic',
  summary: 'The next keys, and the cursor at which to continue.',
  usage: 'cursor [MATCH pattern] [COUNT count] [TYPE type] [WITHTYPE]',
  run: (db, args) => {
    const cursor = cursorOf(argument(args, 0))
    if (cursor === undefined) return invalidCursor
    return scanFrom(db, cursor, scanOptionsOf(args, 1, 'TYPE'))
  }
}

function* scanFrom(db: Keyspace, cursor: string, { count, glob, type, hasTypes }: ScanOptions): Steps<Reply> {
  const { caller, ownership } = db
  const { cursors } = caller.server
  const next = cursor === '0' ? undefined : cursors.find(caller, cursor, ownership?.stamp)
  if (next === undefined && cursor !== '0')
    return errorReply(`unknown cursor, start again from 0${cursors.wasFull ? ', or raise limits.cursors' : ''}`)
  const { gte, lt } = rangeOfPrefix(glob?.prefix ?? noBytes)
  const from = next !== undefined && (gte === undefined || Buffer.compare(next, gte) > 0) ? next : gte
  const range = { ...(from === undefined ? {} : { gte: from }), ...(lt === undefined ? {} : { lt }) }
  // One more key than requested is read, to learn whether the scan is complete.
  const keys = yield* someKeys(db, { ...range, limit: count + 1 })
  const on =
    keys.length <= count
      ? '0'
      : cursors.add(caller, keyAfter(keys[count - 1] as Buffer), next && cursor, ownership?.stamp)
  const matching = keys.slice(0, count).filter((key) => glob === undefined || glob.matches(key))
  if (type === undefined && !hasTypes) return arrayReply([textValue(on), arrayReply(matching.map(valueReply))])
  const found: Reply[] = []
  yield* eachKey(db, matching, (key) => {
    const name = typeNameOf(db, key, db.get(key, false))
    if (name !== (type ?? name)) return
    found.push(valueReply(key))
    if (hasTypes) found.push(textValue(name))
  })
  return arrayReply([textValue(on), arrayReply(found)])
}

export function* someKeys(db: Keyspace, walk: Walk): Steps<Buffer[]> {
  const found: Buffer[] = []
  yield* eachPage(db, { ...walk, values: false, collections: true }, (entries) =>
    found.push(...entries.map(([key]) => key))
  )
  return found
}
