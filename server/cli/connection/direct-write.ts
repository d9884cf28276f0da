// Writes at the member that the user has named. A follower refuses, unless it has `cluster.writes: forward`.
import { readOnlyText } from '../../base/protocol/not-executed.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { isReplyError, type ReplyFault, type Wire } from './wire.ts'

export async function writeDirectly(wire: Wire, ...request: readonly RequestArgument[]): Promise<void> {
  await changeDirectly(wire, () => wire.call(...request))
}

export const isRefusedByFollower = (error: unknown): error is ReplyFault =>
  isReplyError(error) && (error.word === 'READONLY' || error.word === 'REDIRECT')

/** Makes a former leader refuse the change with a reply. It would otherwise close the connection. */
export async function changeDirectly<T>(wire: Wire, change: (wire: Wire) => Promise<T>): Promise<T> {
  // If this fails for a reason that matters, the write fails too.
  wire.call('CLIENT', 'CAPA', 'redirect').catch(() => undefined)
  try {
    return await change(wire)
  } catch (error) {
    if (isReplyError(error) && error.word === 'REDIRECT') error.message = readOnlyText(error.message)
    throw error
  }
}
