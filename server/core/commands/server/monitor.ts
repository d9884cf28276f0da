// MONITOR: the connection receives a line for each request that the server accepts (services/monitors.ts).

import { errorReply, ok } from '../../../base/protocol/reply.ts'
import { canMonitor } from '../../auth/access.ts'
import type { Command } from '../base/command.ts'
import { notInTransaction } from '../base/command.ts'

export const monitor: Command = {
  name: 'MONITOR',
  arity: 1,
  flags: ['admin', 'dangerous', 'no_multi'],
  group: 'server',
  summary: 'Shows the requests of all clients of this server as they arrive.',
  serve: (caller) => {
    if (caller.transaction !== undefined) return notInTransaction
    if (!canMonitor(caller.access)) return errorReply('MONITOR needs grants for all keys and channels', 'NOPERM')
    caller.server.activity.monitors.clients.add(caller)
    return ok
  }
}
