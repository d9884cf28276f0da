// What later versions of Redis do to streams. Those since 8.2 remove entries with regard to the groups, by a policy:
//
//   KEEPREF   the entry stays pending in its groups, as after XDEL
//   DELREF    it also leaves the pending entries of all groups
//   ACKED     it is removed only if all groups have read and acknowledged it
import {
  compareIds,
  drain,
  each,
  fetched,
  findGroup,
  groupsOf,
  repeat,
  type StoredGroup,
  type StoredStream,
  type StreamId
} from '../../../../../lib/internal/collections.ts'
import { integerAt, refuse } from '../../../../commands/base/arguments.ts'
import { save, saveInSlices, streams } from '../../../../commands/base/collections.ts'
import type { Command } from '../../../../commands/base/command.ts'
import { syntaxError } from '../../../../commands/base/expiry.ts'
import type { Keyspace, Steps } from '../../../../commands/base/keyspace.ts'
import { wholeNumberOf } from '../../../../commands/base/number.ts'
import { idOf } from '../../../../commands/streams/ids.ts'
import { pendingCommands } from '../../../../commands/streams/pending.ts'
import { groupOf, meet } from '../../../../commands/streams/streams.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../../protocol/description.ts'
import { ok, type Reply } from '../../../../protocol/reply.ts'

const policies = ['KEEPREF', 'DELREF', 'ACKED']

function* allGroupsOf(stream: StoredStream): Steps<StoredGroup[]> {
  const groups: StoredGroup[] = []
  const { reader } = yield* fetched(stream.store, () => groupsOf(stream))
  yield* drain(reader, (group) => groups.push(group))
  return groups
}

/** Returns whether the entry may be removed. It can be repeated after a CacheMiss. */
function release(groups: readonly StoredGroup[], id: StreamId, policy: string): boolean {
  if (policy === 'DELREF') for (const group of groups) group.acknowledge(id)
  return policy !== 'ACKED' || groups.every((group) => compareIds(id, group.lastId) <= 0 && !group.pendingAt(id))
}

/** [policy] IDS count id …, in any order */
function optionsOf(args: Arguments, from: number): { policy: string; ids: StreamId[] } {
  let [policy, ids] = ['KEEPREF', [] as StreamId[]]
  for (let at = from; at < args.length; at++) {
    const word = wordOf(argument(args, at))
    if (word === 'IDS' && at + 2 < args.length) {
      ids = args.slice(at + 2, at + 2 + Math.max(0, integerAt(args, at + 1))).map(idOf)
      at += 1 + ids.length
    } else policy = policies.includes(word) ? word : refuse(syntaxError)
  }
  return { policy, ids }
}

function* remove(db: Keyspace, stream: StoredStream, ids: readonly StreamId[], policy: string): Steps<Reply> {
  const groups = policy === 'KEEPREF' ? [] : yield* allGroupsOf(stream)
  yield* each(stream.store, ids, (id) => release(groups, id, policy) && stream.remove(id))
  yield* saveInSlices(db, stream)
  return ok
}

const xdelex: Command = {
  name: 'XDELEX',
  arity: -5,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Removes entries.',
  run: (db, args) => {
    const { policy, ids } = optionsOf(args, 1)
    return remove(db, streams.get(db, argument(args, 0)), ids, policy)
  }
}

const xackdel: Command = {
  name: 'XACKDEL',
  arity: -6,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Acknowledges entries of a group, and removes those that were pending.',
  *run(db, args) {
    const { policy, ids } = optionsOf(args, 2)
    const stream = streams.get(db, argument(args, 0))
    const group = findGroup(stream, argument(args, 1))
    const acknowledged: StreamId[] = []
    yield* each(stream.store, ids, (id) => group?.acknowledge(id) === true && acknowledged.push(id))
    return yield* remove(db, stream, acknowledged, policy)
  }
}

const trim: Command = {
  name: 'AOF.XTRIM',
  arity: 5,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: oneKey,
  group: 'stream',
  summary: 'Removes the oldest entries that the policy releases.',
  usage: 'key policy (MAXLEN | MINID) threshold',
  *run(db, args) {
    const policy = wordOf(argument(args, 1))
    const keep = wordOf(argument(args, 2)) === 'MAXLEN' ? integerAt(args, 3) : idOf(argument(args, 3))
    const stream = streams.get(db, argument(args, 0))
    const { maxDeletedId } = stream
    const groups = yield* allGroupsOf(stream)
    let rank = 0
    yield* repeat(stream.store, () => {
      if (rank >= stream.size) return false
      const id = Buffer.from(stream.idAt(rank))
      if (typeof keep === 'number' ? stream.size <= keep : compareIds(id, keep) >= 0) return false
      if (policy === 'ACKED' && groups.some(({ lastId }) => compareIds(id, lastId) > 0)) return false
      if (!release(groups, id, policy) || !stream.remove(id)) rank++
      stream.store.spend(1)
      return true
    })
    // Trimming does not count as deleting.
    stream.maxDeletedId = maxDeletedId
    yield* saveInSlices(db, stream)
    return ok
  }
}

const xclaim = pendingCommands.find(({ name }) => name === 'XCLAIM') as Command

const claimCreating: Command = {
  ...xclaim,
  name: 'AOF.XCLAIM',
  *run(db, args) {
    const reply = yield* xclaim.run?.(db, args) as Steps<Reply>
    if (reply.kind !== 'array' || reply.items.length > 0) return reply
    const stream = yield* fetched(db.collections, () => streams.get(db, argument(args, 0)))
    yield* fetched(stream.store, () => meet(db, groupOf(stream, argument(args, 1)), argument(args, 2)))
    yield* saveInSlices(db, stream)
    return reply
  }
}

const setRead: Command = {
  name: 'AOF.XSETREAD',
  arity: 4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'stream',
  summary: 'Sets the number of entries that a group has read, also above the number of those that were added.',
  usage: 'key group entries-read',
  run: (db, args) => {
    const stream = streams.get(db, argument(args, 0))
    const group = findGroup(stream, argument(args, 1))
    const entriesRead = wholeNumberOf(argument(args, 2)) ?? 0n
    if (entriesRead > stream.entriesAdded) group?.moveTo({ lastId: group.lastId, entriesRead })
    save(db, stream)
    return ok
  }
}

export const streamCommands: readonly Command[] = [xdelex, xackdel, trim, claimCreating, setRead]
