// VARVE.SESSION OPEN and CLOSE begin and end a client session (docs/server/client-sessions.md). execute/once.ts unwraps the
// requests of VARVE.ONCE.

import { argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { bucketCount, keyOfBucket, ownerOf, SessionRecord } from '../../services/sessions/record.ts'
import { idOf, invalidId, keyOfId, SessionStep } from '../../services/sessions/request-id.ts'
import { View } from '../../store/decisions.ts'
import { systemDatabase } from '../../store/store.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace } from '../base/keyspace.ts'

/** A new session takes the least recently used of this many buckets. */
const candidateCount = 8

export const notNested = errorReply('client sessions cannot be used in a transaction or a script')

export const varveOnce: Command = {
  name: 'VARVE.ONCE',
  arity: -5,
  flags: ['write', 'secret', 'alone', 'allow_oom', 'envelope'],
  group: 'varve',
  summary: 'Executes a write of a client session, or repeats its reply.',
  usage: 'id number floor command [argument ...]'
}

export const varveSession: Command = {
  name: 'VARVE.SESSION',
  arity: -2,
  flags: ['write', 'alone', 'allow_oom'],
  group: 'varve',
  summary: 'Begins or ends a client session, in which each write is executed once.',
  usage: '(OPEN | CLOSE id)',
  run: (db, args) => {
    const word = wordOf(argument(args, 0))
    if (word === 'OPEN' && args.length === 1) return open(db)
    if (word !== 'CLOSE' || args.length !== 2) return errorReply('VARVE.SESSION takes OPEN, or CLOSE and an id')
    const id = idOf(argument(args, 1))
    if (id === undefined) return invalidId
    new SessionStep(db.workspace, { sessionId: id, user: db.caller.user }).remove()
    return ok
  }
}

function open({ workspace, caller: { user, server } }: Keyspace): Reply {
  const first = Math.floor(server.random() * bucketCount)
  const buckets = Array.from({ length: candidateCount }, (_, i) => (first + i) % bucketCount)
  const system = new View(workspace, systemDatabase)
  const usedMs = buckets.map(keyOfBucket).map((key) => {
    const record = SessionRecord.read(system, key)
    if (record === undefined && system.get(key) !== undefined) system.del(key)
    return record?.usedMs ?? -1
  })
  const suffix = Buffer.from(server.store.databases.randomBytes(8)).toString('hex')
  const id = `${buckets[usedMs.indexOf(Math.min(...usedMs))]}-${suffix}`
  new SessionRecord(ownerOf(id, user)).write(system, keyOfId(id))
  return textValue(id)
}
