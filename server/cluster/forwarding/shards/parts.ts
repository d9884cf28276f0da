// Runs this shard's part of a command that concerns all shards (commands/base/queries.ts), as an ordinary job.

import type { Arguments } from '../../../base/protocol/description.ts'
import { ok, type Reply } from '../../../base/protocol/reply.ts'
import { slotsIn } from '../../../base/topology/shards/map.ts'
import type { Slots } from '../../../base/topology/shards/slot-set.ts'
import type { Identity } from '../../../core/auth/users.ts'
import { Caller, type ServerView } from '../../../core/commands/base/caller.ts'
import type { AcrossShards, AdmittedRequest, Part } from '../../../core/commands/base/command.ts'
import { isSteps, type Keyspace, type Steps } from '../../../core/commands/base/keyspace.ts'
import { checkAllSlots, tryAgain } from '../../../core/commands/base/slots.ts'
import { run } from '../../../core/execute/dispatch.ts'
import { declaringSlot, digestOfDeclarations, hasRestoredDeclarations } from '../../../core/store/shard-indexes.ts'

/** What a shard has to run, with the settings of the client. */
export interface PartOrder extends Pick<Caller, 'version' | 'database' | 'readsLocally' | 'readsLatest'> {
  /** `check` has no effect, and returns an empty part. */
  readonly step: 'check' | 'part' | 'declare'
}

export interface PartAnswer {
  /** Without a part, it is the refusal, or the reply of the step `declare`. */
  readonly reply: Reply
  readonly part?: Part | undefined
  /** The slots and the digest of the used declarations in the state that was read. Missing if the command has not begun. */
  readonly state?: { readonly slots: Slots; readonly digest: string } | undefined
}

/** A read of this caller ends once it is not wanted. */
export function callerFor(server: ServerView, identity: Identity, order: PartOrder, isWanted: () => boolean): Caller {
  const caller = Caller.detached(server, identity, order.version, order.database)
  caller.readsLocally = order.readsLocally
  caller.readsLatest = order.readsLatest
  Object.defineProperty(caller.link, 'isGone', { get: () => !isWanted() })
  return caller
}

/** Never rejects. */
export async function runPart(request: AdmittedRequest, { step }: PartOrder, caller: Caller): Promise<PartAnswer> {
  const across = request.command.acrossShards as AcrossShards
  let state: PartAnswer['state']
  let part: Part | undefined
  function* attempt(db: Keyspace, args: Arguments): Steps<Reply> {
    const { ownership } = db
    state = part = undefined
    checkAllSlots(ownership)
    if (ownership === undefined) return tryAgain
    if (step === 'declare' && across.declare !== undefined) {
      const decides = ownership.serves(declaringSlot) && !hasRestoredDeclarations(db.workspace)
      const outcome = decides ? across.declare(db, args) : tryAgain
      return isSteps(outcome) ? yield* outcome : outcome
    }
    const used = across.usedIndexes(args)?.flatMap((name) => db.indexes.named(name) ?? []) ?? db.indexes.all()
    state = { slots: slotsIn(ownership.record.owned), digest: digestOfDeclarations(used) }
    part = step === 'check' ? { rows: [], summary: undefined } : yield* across.part(db, args)
    return ok
  }
  const [reply] = await run([{ ...request, command: { ...request.command, run: attempt } }], caller)
  return { reply: reply as Reply, part: reply === ok ? part : undefined, state }
}
