// Lookahead: examines a connection's next requests for a mixed group (execute/mixed-groups.ts), without accepting them.

import type { Decoded } from '../../base/protocol/request.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import {
  type AdmittedRequest,
  isPublication,
  type RequestKind,
  type ResolvedCommand
} from '../commands/base/command.ts'
import { commandOf } from '../execute/admit.ts'

/** A longer burst is no part of a mixed group, because the fast path saves about as much time as a local sync takes. */
const mixedBurstMax = 64

export const mayBeMixed = ({ from, count }: Burst): boolean => count - from <= mixedBurstMax

export const isMulti = ({ kind, command }: AdmittedRequest): boolean => kind === 'serve' && command.name === 'MULTI'

/** The writes of a client session do not count, because they join no earlier read. */
const beginsWrite = (command: ResolvedCommand | undefined): boolean =>
  command?.name === 'MULTI' || (command?.kind === 'write' && !command.flags.includes('envelope'))

export const hasAcceptedWrite = (accepted: readonly AdmittedRequest[]): boolean =>
  accepted.some(({ command, requestId }) => requestId === undefined && beginsWrite(command))

export function hasWrite(decoded: readonly Decoded[], start: number, caller: Caller): boolean {
  for (let at = start; at < decoded.length; at++) {
    const item = decoded[at] as Decoded
    if (item.kind === 'burst' && item.name === 'SET') return true
    if (item.kind === 'request' && beginsWrite(commandOf(item.name, item.args, caller))) return true
  }
  return false
}

const isReadOrLocal = (kind: RequestKind | undefined): boolean => kind === 'read' || kind === 'local'

export const needsNoCommit = ({ kind, transaction }: AdmittedRequest): boolean =>
  isReadOrLocal(kind) && transaction === undefined

/** The number of items at the end, from `start` on, that only read or use no keys. */
export function countTrailingReads(decoded: readonly Decoded[], start: number, caller: Caller): number {
  let end = decoded.length
  for (; end > start; end--) {
    const item = decoded[end - 1] as Decoded
    if (item.kind === 'burst' && item.name === 'GET') continue
    if (item.kind !== 'request' || !isReadOrLocal(commandOf(item.name, item.args, caller)?.kind)) break
  }
  return decoded.length - end
}

/** Whether all items from `start` on belong to the transaction that the MULTI before them begins. */
export function isOneTransaction(decoded: readonly Decoded[], start: number): boolean {
  for (let at = start; at < decoded.length - 1; at++) {
    const item = decoded[at] as Decoded
    if (item.kind === 'request' && item.name === 'EXEC') return false
  }
  return true
}

/**
 * Whether the MULTI before `start` begins a transaction that can join a mixed group: it watches no key, its EXEC has
 * arrived, and none of its requests concerns the connection or the server.
 */
export function hasPlainTransaction(decoded: readonly Decoded[], start: number, caller: Caller): boolean {
  if (caller.transaction !== undefined || caller.watched.size > 0) return false
  for (let at = start; at < decoded.length; at++) {
    const item = decoded[at] as Decoded
    if (item.kind === 'burst') continue
    if (item.kind !== 'request') return false
    if (item.name === 'EXEC') return true
    const command = commandOf(item.name, item.args, caller)
    if (command === undefined || command.flags.includes('envelope')) return false
    if (command.kind === 'serve' && !isPublication(command)) return false
  }
  return false
}
