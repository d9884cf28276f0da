// Writes at the member that the user has named. A follower refuses, unless it has `cluster.writes: forward`.
import { readOnlyText } from '../../base/protocol/not-executed.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { isReplyError, type Wire } from './wire.ts'

export async function writeDirectly(wire: Pick<Wire, 'call'>, ...request: readonly RequestArgument[]): Promise<void> {
  // If this fails for a reason that matters, the write fails too.
  wire.call('CLIENT', 'CAPA', 'redirect').catch(() => undefined)
  try {
    await wire.call(...request)
  } catch (error) {
    if (isReplyError(error) && error.word === 'REDIRECT') error.message = readOnlyText(error.message)
    throw error
  }
}
