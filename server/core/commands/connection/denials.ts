// Records the refused requests of a connection for ACL LOG.
import type { Denial, DenialEvent } from '../../auth/denials.ts'
import type { Caller } from '../base/caller.ts'
import { lineOf } from './client-list.ts'

/** `user` differs from that of the connection for a failed login. */
export function recordDenial(
  caller: Caller,
  denial: Denial,
  context?: DenialEvent['context'],
  user = caller.user
): void {
  const { server, transaction } = caller
  server.users.denials.add({
    ...denial,
    context: context ?? (transaction === undefined ? 'toplevel' : 'multi'),
    user,
    client: lineOf(caller, server),
    atMs: server.nowMs()
  })
}
