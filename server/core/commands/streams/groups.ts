// XGROUP: creates, changes and deletes consumer groups and their consumers, as in Redis.
import { addGroup, findGroup, type StoredStream } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, keyAfterWord } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse } from '../base/arguments.ts'
import { save, saveInSlices, streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import type { Keyspace } from '../base/keyspace.ts'
import { boundOf, idOf, isSign, managedGroupOf } from './streams.ts'

export const badSubcommand = (name: string, word: string): string =>
  `unknown subcommand or wrong number of arguments for '${word}'. Try ${name} HELP.`

function existing(db: Keyspace, args: Arguments, creates = false): StoredStream {
  const stream = streams.get(db, argument(args, 0))
  if (stream.exists || creates) return stream
  return refuse(
    'The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to ' +
      'create an empty stream automatically.'
  )
}

/** The options after key, group and id. */
function optionsOf(args: Arguments, word: 'CREATE' | 'SETID'): { creates: boolean; entriesRead: bigint | undefined } {
  let creates = false
  let entriesRead = -1n
  for (const reader = new ArgumentReader(args, 3); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'MKSTREAM' && word === 'CREATE') creates = true
    else if (option === 'ENTRIESREAD' && !reader.isAtEnd) entriesRead = reader.bigint()
    else refuse(badSubcommand('XGROUP', word))
    if (entriesRead < -1n) refuse('value for ENTRIESREAD must be positive or -1')
  }
  return { creates, entriesRead: entriesRead < 0n ? undefined : entriesRead }
}

/** A group cannot have read more entries than were added. */
const limited = (entriesRead: bigint | undefined, { entriesAdded }: StoredStream): bigint | undefined =>
  entriesRead !== undefined && entriesRead > entriesAdded ? entriesAdded : entriesRead

const create: Command = {
  name: 'XGROUP CREATE',
  arity: -5,
  flags: ['write'],
  keyFlags: ['RW insert'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Creates a consumer group, which delivers the entries after an id.',
  usage: 'key group (id | $) [MKSTREAM] [ENTRIESREAD entries-read]',
  run: (db, args) => {
    const { creates, entriesRead } = optionsOf(args, 'CREATE')
    const stream = existing(db, args, creates)
    const name = argument(args, 1)
    const id = argument(args, 2)
    const lastId = isSign(id, '$') ? stream.lastId : idOf(id)
    if (findGroup(stream, name) !== undefined) return errorReply('Consumer Group name already exists', 'BUSYGROUP')
    addGroup(stream, name, { lastId, entriesRead: limited(entriesRead, stream) })
    save(db, stream, 'xgroup-create')
    return ok
  }
}

const setId: Command = {
  name: 'XGROUP SETID',
  arity: -5,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW update'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Sets the id after which a group delivers entries.',
  usage: 'key group (id | $) [ENTRIESREAD entries-read]',
  run: (db, args) => {
    const { entriesRead } = optionsOf(args, 'SETID')
    const stream = existing(db, args)
    const id = argument(args, 2)
    const group = managedGroupOf(stream, argument(args, 1))
    group.moveTo({ lastId: isSign(id, '$') ? stream.lastId : boundOf(id), entriesRead: limited(entriesRead, stream) })
    save(db, stream, 'xgroup-setid')
    return ok
  }
}

const destroy: Command = {
  name: 'XGROUP DESTROY',
  arity: 4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Deletes a group with its consumers and pending entries.',
  usage: 'key group',
  *run(db, args) {
    const stream = existing(db, args)
    const group = findGroup(stream, argument(args, 1))
    if (group === undefined) return integerReply(0)
    yield* group.delete()
    yield* saveInSlices(db, stream, 'xgroup-destroy')
    return integerReply(1)
  }
}

const createConsumer: Command = {
  name: 'XGROUP CREATECONSUMER',
  arity: 5,
  flags: ['write'],
  keyFlags: ['RW insert'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Creates a consumer in a group. Returns 0 if it exists.',
  usage: 'key group consumer',
  run: (db, args) => {
    const stream = existing(db, args)
    const group = managedGroupOf(stream, argument(args, 1))
    if (group.consumer(argument(args, 2)) !== undefined) return integerReply(0)
    group.addConsumer(argument(args, 2), Math.floor(db.nowMs))
    save(db, stream, 'xgroup-createconsumer')
    return integerReply(1)
  }
}

const deleteConsumer: Command = {
  name: 'XGROUP DELCONSUMER',
  arity: 5,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW delete'],
  keys: keyAfterWord,
  group: 'stream',
  summary: 'Deletes a consumer with its pending entries, and returns their number.',
  usage: 'key group consumer',
  *run(db, args) {
    const stream = existing(db, args)
    const group = managedGroupOf(stream, argument(args, 1))
    const consumer = group.consumer(argument(args, 2))
    if (consumer === undefined) return integerReply(0)
    const count = yield* group.deleteConsumer(consumer)
    yield* saveInSlices(db, stream, 'xgroup-delconsumer')
    return integerReply(count)
  }
}

export const xgroup = container({ name: 'XGROUP', group: 'stream', summary: 'Manages consumer groups.' }, [
  create,
  setId,
  destroy,
  createConsumer,
  deleteConsumer
])
