// DELEX of Redis and DELIFEQ of Valkey: remove a key, depending on its value.
import { argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { refusalOfOption } from '../base/refused-options.ts'
import { hasValue, isCollection } from '../base/strings.ts'
import { deleteKey } from './delete.ts'

export const delex: Command = {
  name: 'DELEX',
  arity: -2,
  flags: ['write', 'fast', 'allow_oom'],
  keyFlags: ['RW delete variable_flags'],
  keyFlagsIn: (args) => [args.length > 1 ? 'RW delete' : 'RM delete'],
  keys: oneKey,
  group: 'string',
  summary: 'Removes a key if its value equals a given one, or differs from it.',
  usage: 'key [IFEQ ifeq-value | IFNE ifne-value]',
  run: (db, args) => {
    const key = argument(args, 0)
    if (args.length === 1) return integerReply(Number(deleteKey(db, key)))
    if (args.length !== 3) return errorReply("wrong number of arguments for 'delex' command")
    const word = wordOf(argument(args, 1))
    const refusal = refusalOfOption('DELEX', word)
    if (refusal !== undefined) return refusal
    const entry = db.getAny(key)
    if (entry === undefined) return integerReply(0)
    if (isCollection(entry)) return errorReply('Key should be of string type if conditions are specified')
    if (word !== 'IFEQ' && word !== 'IFNE') return errorReply('Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE')
    return integerReply(Number(hasValue(db, key, entry, argument(args, 2)) === (word === 'IFEQ') && deleteKey(db, key)))
  }
}

export const delifeq: Command = {
  name: 'DELIFEQ',
  arity: 3,
  flags: ['write', 'fast', 'allow_oom'],
  keyFlags: ['RM delete'],
  keys: oneKey,
  group: 'string',
  summary: 'Removes a key if it has a given value.',
  usage: 'key value',
  run: (db, args) => {
    const key = argument(args, 0)
    return integerReply(Number(hasValue(db, key, db.getAny(key), argument(args, 1)) && deleteKey(db, key)))
  }
}
