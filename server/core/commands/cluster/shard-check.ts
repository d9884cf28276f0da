// VARVE.SHARDS CHECK seconds: the request of `varve shards check`. It concerns one server, which need not be a member.

import { argument } from '../../../base/protocol/description.ts'
import { errorReply, textValue } from '../../../base/protocol/reply.ts'
import { canAccessRange } from '../../auth/access.ts'
import { uniqueIndexesOf } from '../../store/shard-indexes.ts'
import type { Command } from '../base/command.ts'
import { smallNumberOf } from '../base/number.ts'

const secondsMax = 3_600

export const shardCheck: Command = {
  name: 'VARVE.SHARDS CHECK',
  arity: 3,
  flags: ['admin', 'dangerous', 'allow_busy'],
  group: 'varve',
  summary:
    'Counts the requests that shards would refuse for this time from now on, and returns the counts so far as JSON.',
  usage: 'seconds',
  serve: async ({ server, access }, args) => {
    const seconds = smallNumberOf(argument(args, 0)) ?? -1
    if (seconds < 0 || seconds > secondsMax) return errorReply(`the time is from 0 to ${secondsMax} seconds`)
    if (!canAccessRange(access, {}))
      return errorReply('the counts show keys, so the user needs access to all', 'NOPERM')
    if (server.store.shard?.ownership !== undefined)
      return errorReply('this cluster has shards already, and refuses such requests: see CROSSSLOT in INFO errorstats')
    const counts = server.activity.crossSlots.countFor(seconds * 1_000)
    return textValue(JSON.stringify({ ...counts, uniqueIndexes: await uniqueIndexesOf(server.store) }))
  }
}
