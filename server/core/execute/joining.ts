// Which jobs of a batch are *joined*: they run as one, in their order and in the name of the first client. A collection
// that many clients change is then opened and saved once. That is possible if it makes no difference which client asks.
import { compareKeys } from '../../../lib/internal/workspace.ts'
import { argument, oneKey } from '../../base/protocol/description.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import type { Runner } from './execution.ts'

/** The limits of a joined job. If one of its requests has to start again, so do those before it. */
export const joinedMax = { jobs: 64, requests: 512, bytes: 128 * 2 ** 10 } as const

/** Scripts, transactions, client sessions and blocking commands all depend on their connection. */
export const isJoinable = ({ command, requestId, reply }: AdmittedRequest): boolean =>
  command.isWrite &&
  command.keys === oneKey &&
  command.blocking === undefined &&
  requestId === undefined &&
  reply === undefined

/** Whether two jobs of joinable requests begin with the same key, and have the same effects and replies for each client. */
export const areAlike = ({ caller, first }: Runner, other: Runner): boolean =>
  compareKeys(argument(first.args, 0), argument(other.first.args, 0)) === 0 &&
  caller.server === other.caller.server &&
  caller.access === other.caller.access &&
  caller.link.version === other.caller.link.version &&
  caller.isNoTouch === other.caller.isNoTouch &&
  caller.tracking === undefined &&
  other.caller.tracking === undefined
