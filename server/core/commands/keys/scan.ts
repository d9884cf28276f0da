// SCAN, KEYS, DBSIZE and RANDOMKEY: the commands that walk over many keys, as in Redis. Cursor 0 starts a scan, and a
// returned 0 ends it.
//
// As in Redis, a scan returns every key that exists during the whole scan. Here each key is returned once and in order,
// unless the scan begins again because its cursor is unknown (services/cursors.ts).
// If the pattern begins with literal bytes, only keys with that prefix are read.
import { keyAfter, noBytes, type Page, type PageRange, rangeOfPrefix } from '../../../../lib/internal/base.ts'
import { BulkStrings } from '../../../base/protocol/bulk-strings.ts'
import { argument } from '../../../base/protocol/description.ts'
import { globOf } from '../../../base/protocol/glob.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  type Reply,
  textValue,
  valueOrMissing,
  valueReply
} from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import { typeNameOf } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { eachKey, eachPage, type Keyspace, pageOf, type Steps, type Walk } from '../base/keyspace.ts'
import { cursorOf, invalidCursor, isAll, type ScanOptions, scanOptionsOf } from '../base/scan-options.ts'
import { holdsDocument } from '../json/documents.ts'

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
  const before = cursor === '0' ? undefined : cursor
  const next = before === undefined ? undefined : cursors.find(caller, before, ownership?.stamp)
  if (before !== undefined && next === undefined) {
    const refusal = cursors.refusalOf(before, caller.server.monotonicMs())
    if (refusal !== undefined) return errorReply(refusal)
  }
  const { gte, lt } = rangeOfPrefix(glob?.prefix ?? noBytes)
  const from = next !== undefined && (gte === undefined || Buffer.compare(next, gte) > 0) ? next : gte
  const range = { ...(from === undefined ? {} : { gte: from }), ...(lt === undefined ? {} : { lt }) }
  // One more key than requested is read, to learn whether the scan is complete.
  const keys = yield* someKeys(db, { ...range, limit: count + 1 })
  // The cursor is made last, when no read of the disk can repeat the command.
  const replyOf = (found: Reply[]): Reply => {
    const last = keys.length > count ? keys[count - 1] : undefined
    const on = cursors.add(caller, last && keyAfter(last), before, ownership?.stamp, db)
    return arrayReply([textValue(on), arrayReply(found)])
  }
  const examined = keys.slice(0, count)
  const matching = glob === undefined ? examined : yield* glob.filter(examined, (key) => key, db.collections)
  if (type === undefined && !hasTypes) return replyOf(matching.map(valueReply))
  const found: Reply[] = []
  const add = (key: Buffer, name: string): void => {
    found.push(valueReply(key))
    if (hasTypes) found.push(textValue(name))
  }
  if (type === 'rejson-rl') {
    for (const key of matching) {
      if (yield* holdsDocument(db, key)) add(key, 'string')
      db.forget()
      if (db.isSliceOver) yield
    }
  } else
    yield* eachKey(db, matching, (key) => {
      const name = typeNameOf(db, key, db.get(key, false))
      if (name === (type ?? name)) add(key, name)
    })
  return replyOf(found)
}

function* someKeys(db: Keyspace, walk: Walk): Steps<Buffer[]> {
  const found: Buffer[] = []
  yield* eachPage(db, { ...walk, values: false, collections: true }, (entries) =>
    found.push(...entries.map(([key]) => key))
  )
  return found
}

const keyOf = ([key]: Page['entries'][number]): Buffer => key
const tooManyKeys = errorReply(
  `there are too many such keys for one reply, use SCAN or raise ${requestSetting}`,
  'TOO_LARGE'
)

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
    let rest: PageRange | undefined = { ...rangeOfPrefix(glob?.prefix ?? noBytes), values: false, collections: true }
    while (rest !== undefined) {
      const page: Page = yield* pageOf(db, rest)
      const matching = glob === undefined ? page.entries : yield* glob.filter(page.entries, keyOf, db.collections)
      for (const [key] of matching) found.add(key)
      if (found.bytes > db.caller.heldBytesMax) return tooManyKeys
      rest = page.rest
      if (db.isSliceOver) yield
    }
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
  summary: 'A random key.',
  *run(db) {
    return valueOrMissing(yield* db.randomKey())
  }
}
