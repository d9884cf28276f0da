// XINFO: describes a stream, its groups and their consumers, as in Redis.
import {
  type Consumer,
  fetched,
  groupsOf,
  type Listing,
  lagOf,
  type StoredGroup,
  type StoredStream,
  trimStepOf,
  visitEach
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, keyAfterWord, wordOf } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  integerReply,
  mapReply,
  missing,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { integerAt, refuse } from '../base/arguments.ts'
import { streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { replyWith } from '../base/elements.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { badSubcommand } from './groups.ts'
import { deliveriesReply } from './pending.ts'
import { entries, entryReply, idReply, managedGroupOf } from './streams.ts'

type Fields = Readonly<Record<string, Reply>>

function existing(db: Keyspace, args: Arguments): StoredStream {
  const stream = streams.read(db, argument(args, 0))
  return stream.exists ? stream : refuse('no such key')
}

const integerOrMissing = (number: bigint | undefined): Reply => (number === undefined ? missing : integerReply(number))

function streamFields(stream: StoredStream): Fields {
  const nodes = Math.ceil(stream.size / trimStepOf(stream))
  return {
    length: integerReply(stream.size),
    'radix-tree-keys': integerReply(nodes),
    'radix-tree-nodes': integerReply(nodes + 1),
    'last-generated-id': idReply(stream.lastId),
    'max-deleted-entry-id': idReply(stream.maxDeletedId),
    'entries-added': integerReply(stream.entriesAdded),
    'recorded-first-entry-id': idReply(stream.firstId)
  }
}

const positionFields = (group: StoredGroup): Fields => ({
  'last-delivered-id': idReply(group.lastId),
  'entries-read': integerOrMissing(group.entriesRead),
  lag: integerOrMissing(lagOf(group))
})

/** An array with a reply for each element. `replyOf` is one step. */
function* listReply<Element>(
  db: Keyspace,
  list: () => Listing<Element>,
  replyOf: (element: Element) => Reply
): Steps<Reply> {
  const { count, reader } = yield* fetched(db.collections, list)
  const array = db.array(count)
  yield* visitEach(db.collections, reader, (element) => array.add(replyOf(element)))
  return array.end()
}

/** The same for replies that contain lists themselves. */
function* nestedReply<Element>(
  db: Keyspace,
  list: () => Listing<Element>,
  replyOf: (element: Element) => Steps<Reply>
): Steps<Reply> {
  const { count, reader } = yield* fetched(db.collections, list)
  const array = db.array(count)
  for (let some = yield* reader(); some !== undefined; some = yield* reader())
    for (const element of some) array.add(yield* replyOf(element))
  return array.end()
}

/** A map whose last values may be long lists. */
function* longMap(
  db: Keyspace,
  fieldsOf: () => Fields,
  lists: Readonly<Record<string, Steps<Reply> | Reply>>
): Steps<Reply> {
  const fields = Object.entries(yield* fetched(db.collections, fieldsOf))
  const map = db.array(2 * (fields.length + Object.keys(lists).length), 'map')
  for (const [name, value] of [...fields, ...Object.entries(lists)]) {
    map.add(textValue(name))
    map.add('kind' in value ? value : yield* value)
  }
  return map.end()
}

function fullConsumer(db: Keyspace, group: StoredGroup, consumer: Consumer, countMax: number): Steps<Reply> {
  const fields = (): Fields => ({
    name: valueReply(consumer.name),
    'seen-time': integerReply(consumer.seenAt),
    'pel-count': integerReply(group.pending({ consumer }).count)
  })
  const pending = listReply(
    db,
    () => group.pending({ consumer, countMax }),
    (one) => arrayReply([idReply(one.id), integerReply(one.deliveredAt), deliveriesReply(one)])
  )
  return longMap(db, fields, { pending, 'active-time': integerReply(consumer.seenAt) })
}

function fullGroup(db: Keyspace, group: StoredGroup, countMax: number): Steps<Reply> {
  const fields = (): Fields => ({
    name: valueReply(group.name),
    ...positionFields(group),
    'pel-count': integerReply(group.pending().count)
  })
  const pending = listReply(
    db,
    () => group.pending({ countMax }),
    (one) =>
      arrayReply([idReply(one.id), valueReply(group.ownerOf(one)), integerReply(one.deliveredAt), deliveriesReply(one)])
  )
  const consumers = nestedReply(
    db,
    () => group.consumers(),
    (consumer) => fullConsumer(db, group, consumer, countMax)
  )
  return longMap(db, fields, { pending, consumers })
}

const defaultCount = 10

const ofStream: Command = {
  name: 'XINFO STREAM',
  arity: -3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Describes a stream; with FULL also its first entries, its groups and their consumers.',
  usage: 'key [FULL [COUNT count]]',
  run: (db, args) => {
    const stream = existing(db, args)
    const entryAt = (rank: number): Reply => ((entry) => (entry ? entryReply(entry) : missing))(stream.at(rank))
    if (args.length === 1) {
      const groups = integerReply(groupsOf(stream).count)
      return mapReply({ ...streamFields(stream), groups, 'first-entry': entryAt(0), 'last-entry': entryAt(-1) })
    }
    const hasCount = args.length === 4 && wordOf(argument(args, 2)) === 'COUNT'
    if (wordOf(argument(args, 1)) !== 'FULL' || (args.length !== 2 && !hasCount))
      refuse(badSubcommand('XINFO', 'STREAM'))
    const asked = hasCount ? integerAt(args, 3) : defaultCount
    const countMax = asked < 0 ? defaultCount : asked || Number.POSITIVE_INFINITY
    const end = Math.min(countMax, stream.size)
    return longMap(db, () => streamFields(stream), {
      entries: replyWith(db, entries, end, stream.reader({ start: 0, end })),
      groups: nestedReply(
        db,
        () => groupsOf(stream),
        (group) => fullGroup(db, group, countMax)
      )
    })
  }
}

const ofGroups: Command = {
  name: 'XINFO GROUPS',
  arity: 3,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Describes the consumer groups of a stream.',
  usage: 'key',
  run: (db, args) => {
    const stream = existing(db, args)
    const describe = (group: StoredGroup): Reply =>
      mapReply({
        name: valueReply(group.name),
        consumers: integerReply(group.consumers().count),
        pending: integerReply(group.pending().count),
        ...positionFields(group)
      })
    return listReply(db, () => groupsOf(stream), describe)
  }
}

const ofConsumers: Command = {
  name: 'XINFO CONSUMERS',
  arity: 4,
  flags: ['read'],
  keyFlags: ['RO access'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Describes the consumers of a group.',
  usage: 'key group',
  run: (db, args) => {
    const group = managedGroupOf(existing(db, args), argument(args, 1))
    const idleOf = ({ seenAt }: Consumer): Reply => integerReply(Math.max(0, Math.floor(db.nowMs) - seenAt))
    const describe = (consumer: Consumer): Reply =>
      mapReply({
        name: valueReply(consumer.name),
        pending: integerReply(group.pending({ consumer }).count),
        idle: idleOf(consumer),
        inactive: idleOf(consumer)
      })
    return listReply(db, () => group.consumers(), describe)
  }
}

export const xinfo = container({ name: 'XINFO', group: 'stream', summary: 'Describes streams.' }, [
  ofStream,
  ofGroups,
  ofConsumers
])
