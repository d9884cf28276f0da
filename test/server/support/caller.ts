// A caller without a connection, for tests of commands.

import type { Reply } from '../../../server/base/protocol/reply.ts'
import { Caller } from '../../../server/core/commands/base/caller.ts'
import { accept } from '../../../server/core/execute/accept.ts'
import { dispatchAll } from '../../../server/core/execute/dispatch.ts'
import type { Store } from '../../../server/core/store/store.ts'
import { Server, type ServerOptions } from '../../../server/start/server.ts'
import { atEnd } from '../../support/cleanup.ts'

export function callerOver(store: Store, options: Partial<ServerOptions> = {}): Caller {
  const server = Server.withoutListener({ store, ...options })
  atEnd(() => server.stop())
  return Caller.detached(server.view, server.view.users.guest)
}

export async function replyTo(
  caller: Caller,
  [name = '', ...words]: readonly (string | Buffer)[],
  language: 'resp' | 'line' = 'resp'
): Promise<Reply> {
  const args = words.map((word) => (typeof word === 'string' ? Buffer.from(word, 'latin1') : word))
  const [reply] = await dispatchAll([accept({ kind: 'request', name: String(name), args }, caller, language)], caller)
  return reply as Reply
}
