// JSON.OBJKEYS and JSON.OBJLEN, as in RedisJSON.
import { type JsonDocument, Meter, unquoted } from '../../../../lib/internal/json.ts'
import { missing, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { jsonCommand, pathOf } from './documents.ts'
import { expected, noPathOr, readMatches, readSizes, replyToEach } from './matches.ts'

const noObject = noPathOr('not an object')

const objkeys = jsonCommand({
  name: 'JSON.OBJKEYS',
  arity: -2,
  flags: ['read'],
  summary: 'The names in the objects at a path.',
  usage: 'key [path]',
  *run(call, args) {
    const path = pathOf(call, args[1])
    const legacy = { noMatch: missing, otherType: noObject }
    const [document, nodes] = yield* readMatches(call, path, { type: 'object', legacy })
    return yield* replyToEach(call.db, path, nodes, (node) => namesOf(call.db, document, node))
  }
})

function* namesOf(db: Keyspace, document: JsonDocument, object: number): Steps<Reply> {
  // A part of the reply may have been sent, so this work has no limit.
  const meter = new Meter(db.collections, Number.POSITIVE_INFINITY)
  const names = db.array(document.sizeOf(object))
  for (let member = object + 1; member < document.after(object); member = document.after(member)) {
    names.add(valueReply(yield* unquoted(document.nameOf(member), meter)))
    if (meter.add(1_000)) yield
  }
  return names.end()
}

const objlen = jsonCommand({
  name: 'JSON.OBJLEN',
  arity: -2,
  flags: ['read'],
  summary: 'The numbers of members of the objects at a path.',
  usage: 'key [path]',
  run: (call, args) => {
    const legacy = { noMatch: missing, otherType: expected('object') }
    return readSizes(call, pathOf(call, args[1]), { type: 'object', noKey: noObject, legacy })
  }
})

export const jsonObjects: readonly Command[] = [objkeys, objlen]
