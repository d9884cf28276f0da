// MULTI, EXEC, DISCARD, WATCH key … and UNWATCH: transactions, as in Redis. execute/transaction.ts queues and executes
// their requests.

import { allKeys } from '../../../base/protocol/description.ts'
import { errorReply, ok } from '../../../base/protocol/reply.ts'
import { newTransaction } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { checkKeys, pastFence } from '../base/slots.ts'

const group = 'transactions'

export const multi: Command = {
  name: 'MULTI',
  arity: 1,
  flags: ['fast', 'no_multi', 'allow_busy'],
  group,
  summary: 'Begins a transaction. The following commands are queued until EXEC.',
  serve: (caller) => {
    if (caller.transaction !== undefined) return errorReply('MULTI calls can not be nested')
    caller.transaction = newTransaction()
    return ok
  }
}

export const discard: Command = {
  name: 'DISCARD',
  arity: 1,
  flags: ['fast', 'no_multi', 'allow_busy'],
  group,
  summary: 'Discards the transaction, and stops watching all keys.',
  serve: (caller) => {
    if (caller.transaction === undefined) return errorReply('DISCARD without MULTI')
    caller.transaction = undefined
    caller.watched.clear()
    return ok
  }
}

export const exec: Command = {
  name: 'EXEC',
  arity: 1,
  flags: ['no_multi', 'allow_busy'],
  group,
  summary: 'Executes the transaction atomically, unless a watched key has changed.',
  serve: (caller) => {
    const { transaction } = caller
    if (transaction === undefined) return errorReply('EXEC without MULTI')
    caller.transaction = undefined
    return caller.server.exec(transaction, caller)
  }
}

export const watch: Command = {
  name: 'WATCH',
  arity: -2,
  flags: ['fast', 'no_multi', 'allow_busy'],
  keyFlags: ['RO'],
  keys: allKeys,
  group,
  summary: 'Lets EXEC do nothing if one of these keys is written before it.',
  usage: 'key [key ...]',
  serve: async (caller, keys) => {
    const { transaction, watched, reads, server } = caller
    const { shard, watches } = server.store
    if (transaction !== undefined) return errorReply('WATCH inside MULTI is not allowed')
    const served = async () => {
      await reads.barrier()
      checkKeys(keys, shard?.ownership, caller)
      return shard?.ownership
    }
    // If the slot moves before its keys are read, EXEC finds another epoch.
    await watched.add(keys, caller, watches, shard?.ownership && (await pastFence(caller, served)))
    return ok
  }
}

export const unwatch: Command = {
  name: 'UNWATCH',
  arity: 1,
  flags: ['fast', 'allow_busy'],
  group,
  summary: 'Stops watching all keys.',
  serve: ({ watched }) => {
    watched.clear()
    return ok
  }
}
