// The checks of a shard that depend on the kind of request. A job checks the keys that each request names, in the state
// on which it runs, and its keyspace checks each key again when it is used.
import type { Workspace } from '../../../lib/internal/workspace.ts'
import { type Arguments, type CommandDescription, keysOf } from '../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { abortedIn } from '../../base/topology/shards/move-steps.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { commonSlotOf } from '../../base/topology/slots.ts'
import type { Caller } from '../commands/base/caller.ts'
import { checkAllSlots, crossSlot, notLocal, redirectTo } from '../commands/base/slots.ts'
import type { Invocation } from '../lua/host.ts'
import { ownershipIn, writeRecord } from '../store/shard-state.ts'
import { fenced } from '../store/signals.ts'
import type { Key } from '../store/store.ts'

export const noCluster = errorReply("Can not run script on cluster, 'no-cluster' flag is set.")
const otherSlot = errorReply('Script attempted to access keys that do not hash to the same slot')

/**
 * A refusal by the applied record, for a request that is not executed at once. It does not replace the check of its
 * job.
 */
export function earlyRefusal(command: CommandDescription, args: Arguments, caller: Caller): Reply | undefined {
  const ownership = caller.server.store.shard?.ownership
  if (ownership === undefined) return undefined
  const keys = keysOf(command, args)
  if (keys.length === 0) return undefined
  const slot = commonSlotOf(keys)
  if (slot === undefined) return crossSlot
  const reply = ownership.owns(slot) ? undefined : redirectTo(slot, caller, ownership)
  return reply?.kind === 'error' && reply.code === 'MOVED' ? reply : undefined
}

/**
 * Has to precede a write to a range or a whole database. A move cannot pass such a write on, and a target would lose
 * incoming keys, so the same entry of the log aborts the move.
 */
export function abortMove(workspace: Workspace, reason: string): void {
  const ownership = ownershipIn(workspace)
  if (ownership === undefined) return
  checkAllSlots(ownership)
  const next = abortedIn(ownership.record, reason, workspace.nowMs)
  if (next !== ownership.record) writeRecord(workspace, next)
}

/** As in Redis, a function or a script with `#!` stays in one slot. Other scripts may use all slots of their shard. */
export class ScriptSlots {
  readonly #ownership: Ownership
  readonly #mayCross: boolean
  #slot: number | undefined

  constructor(ownership: Ownership, { script, keys }: Invocation) {
    this.#ownership = ownership
    this.#mayCross = script.flags?.includes('allow-cross-slot-keys') ?? true
    this.#slot = commonSlotOf(keys)
  }

  /** Takes the keys of the next call. MOVED would make the client repeat the calls before it. Throws `fenced`. */
  refusalOf(keys: readonly Key[]): Reply | undefined {
    if (keys.length === 0) return undefined
    const slot = commonSlotOf(keys)
    if (slot === undefined) return otherSlot
    if (!this.#ownership.owns(slot)) return notLocal
    this.#slot ??= slot
    if (slot !== this.#slot && !this.#mayCross) return otherSlot
    if (!this.#ownership.serves(slot)) throw fenced
    return undefined
  }
}
