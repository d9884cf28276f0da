// Decides which requests wait during CLIENT PAUSE. They wait before they are admitted, so their permissions are checked
// when the pause has ended.

import { type Arguments, acceptsCount, mayWrite } from '../../base/protocol/description.ts'
import type { Decoded } from '../../base/protocol/request.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest, Command } from '../commands/base/command.ts'
import { lineCommands } from '../commands/line.ts'
import { commandOf, unknown } from '../execute/admit.ts'
import type { PauseMode } from '../services/pause.ts'

/** An administrator must be able to log in and end the pause. */
const neverPaused = ['AUTH', 'HELLO', 'CLIENT UNPAUSE']

export function isPaused(next: Decoded | AdmittedRequest | undefined, mode: PauseMode, caller: Caller): boolean {
  if (next?.kind === 'burst') return mode === 'ALL' || next.name === 'SET'
  if (next === undefined || !('args' in next)) return mode === 'ALL'
  const command = commandOf(next.name, next.args, caller) ?? lineCommands.get(next.name) ?? unknown
  if (neverPaused.includes(command.name)) return false
  const writes = (one: Command, args: Arguments): boolean => mayWrite(one) && one.onlyReads?.(args, caller) !== true
  if (mode === 'ALL') return true
  // A request with a wrong number of arguments gets its error at once, unless the line protocol would take it.
  if (writes(command, next.args))
    return [command, lineCommands.get(next.name)].some((one) => one && acceptsCount(one, next.args))
  const transaction = ('transaction' in next && next.transaction) || caller.transaction
  const queued = command.name === 'EXEC' ? (transaction?.requests ?? []) : []
  return queued.some((request) => writes(request.command, request.args))
}
