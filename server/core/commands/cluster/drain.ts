// VARVE.CLUSTER DRAIN member [CANCEL]

import { errorReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import { ChangeRefused } from '../../../base/topology/membership.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { syntaxError } from '../base/expiry.ts'
import { notClustered } from './leader-only.ts'

export const drain: Command = {
  name: 'VARVE.CLUSTER DRAIN',
  arity: -3,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  usage: 'member [CANCEL]',
  summary: 'Prepares a member for a stop, unless another one is drained or the majority needs it.',
  serve: (caller, args) => {
    const [name = '', ...words] = args.map(String)
    if (words.length > 0 && words.join(' ').toUpperCase() !== 'CANCEL') return syntaxError
    return run(caller, words.length > 0 ? 'cancel' : 'drain', name)
  }
}

async function run({ server: { cluster } }: Caller, action: 'drain' | 'cancel', name: string): Promise<Reply> {
  if (cluster?.view.drains === undefined) return notClustered
  try {
    await cluster.view.drains[action](name)
    return ok
  } catch (error) {
    const isMember = cluster.view.members.some((member) => member.name === name)
    if (error instanceof ChangeRefused) return errorReply(error.message, isMember ? 'BUSY' : 'ERR')
    throw error
  }
}
