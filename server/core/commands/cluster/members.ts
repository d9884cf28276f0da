// VARVE.CLUSTER ADD, REPLACE, REMOVE, PROMOTE and FINALIZE: the changes of the members and of the cluster version.

import { randomBytes } from 'node:crypto'
import type { Arguments } from '../../../base/protocol/description.ts'
import { errorReply, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { ChangeRefused, type InvitationRequest, type MembershipControl } from '../../../base/topology/membership.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { notClustered, unlessLeader } from './leader-only.ts'

const defaultSeconds = 3_600
const secondsMax = 7 * 24 * 3_600
const administrative = { flags: ['admin', 'dangerous', 'alone'], group: 'varve' } as const

async function change(
  { server: { cluster } }: Caller,
  make: (control: MembershipControl) => Promise<void>,
  reply: Reply = ok
): Promise<Reply> {
  if (cluster?.view.membership === undefined) return notClustered
  const refusal = unlessLeader(cluster.view)
  if (refusal !== undefined) return refusal
  try {
    await make(cluster.view.membership)
    return reply
  } catch (error) {
    if (error instanceof ChangeRefused) return errorReply(error.message)
    throw error
  }
}

function invite(caller: Caller, args: Arguments, role: InvitationRequest['as']): Reply | Promise<Reply> {
  const [name = '', ...words] = args.map(String)
  if (!/^[1-9]\d{0,9}$/.test(name)) return errorReply('the name of a member is its node.id, a number from 1 on')
  let [as, seconds] = [role, defaultSeconds]
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word.toUpperCase() === 'REPLICA' && role === 'voter') as = 'replica'
    else if (word.toUpperCase() === 'EX') seconds = Number(/^\d+$/.exec(words.shift() ?? '')?.[0])
    else return errorReply('syntax error')
  }
  if (!(seconds >= 1 && seconds <= secondsMax))
    return errorReply(`a join token is valid for 1 to ${secondsMax} seconds`)
  const token = `join-${randomBytes(24).toString('hex')}`
  return change(caller, (control) => control.invite({ name, as, token, validMs: seconds * 1_000 }), textValue(token))
}

export const memberCommands: readonly Command[] = [
  {
    ...administrative,
    name: 'VARVE.CLUSTER ADD',
    arity: -3,
    usage: 'member [REPLICA] [EX seconds]',
    summary: 'Returns a token with which a new node can join once. A replica serves reads and never votes.',
    serve: (caller, args) => invite(caller, args, 'voter')
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER REPLACE',
    arity: -3,
    usage: 'member [EX seconds]',
    summary: 'Returns a token with which an empty node takes the place of a stopped member.',
    serve: (caller, args) => invite(caller, args, 'successor')
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER REMOVE',
    arity: 3,
    usage: 'member',
    summary: 'Begins to remove a member other than the leader, or withdraws its join token.',
    serve: (caller, [name]) => change(caller, (control) => control.remove(String(name)))
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER PROMOTE',
    arity: 3,
    usage: 'member',
    summary: 'Lets a replica vote once it has caught up.',
    serve: (caller, [name]) => change(caller, (control) => control.promote(String(name)))
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER FINALIZE',
    arity: -2,
    usage: '[FORCE]',
    summary: 'Raises the cluster version after all members were upgraded. FORCE ignores members that are offline.',
    serve: (caller, args) => {
      const words = args.map(String).join(' ').toUpperCase()
      if (args.length > 0 && words !== 'FORCE') return errorReply('syntax error')
      return change(caller, async (control) => {
        const { store } = caller.server
        const isShard = store.shard?.ownership !== undefined
        if (store.indexes.areUnmaintained)
          await store.decide({
            keys: [],
            decide: ({ workspace }) => store.indexes.markUnmaintained(workspace, isShard)
          })
        await control.finalize(words === 'FORCE')
      })
    }
  }
]
