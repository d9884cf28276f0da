// PutBackRelay: puts elements back at the new owner of their key, if its slot has moved since the pop. That shard stores the
// reply under the session of this member, so the request can be repeated there until its outcome is known.
import { Caller } from '../../../commands/base/caller.ts'
import { admitted } from '../../../execute/accept.ts'
import { run } from '../../../execute/dispatch.ts'
import type { Reply } from '../../../protocol/reply.ts'
import { memberTicket } from '../../../services/sessions/member-session.ts'
import { encodePeerMessage } from '../../../topology/peer-messages.ts'
import type { ShardMessage } from '../../../topology/shards/calls.ts'
import { rangeOf } from '../../../topology/shards/map.ts'
import { slotOf } from '../../../topology/slots.ts'
import type { ForwarderContext } from '../context.ts'
import { queuedBytesMax } from '../messages.ts'
import { decodeRelayed, type SentWait } from './messages.ts'

const callName = 'waits.put-back'
const retryDelayMs = 250

/** Whether a shard has refused the write because of its slot. */
export const isMisplaced = (reply: Reply | undefined): boolean =>
  reply?.kind === 'error' && ['MOVED', 'TRYAGAIN', 'CLUSTERDOWN'].includes(reply.code)

export class PutBackRelay {
  readonly #context: ForwarderContext

  constructor(context: ForwarderContext) {
    this.#context = context
    context.shards?.calls.handle(callName, (message) => this.#execute(message))
  }

  /** Resolves when the write has an outcome, or is not wanted any more. Never rejects. */
  async send(wait: SentWait, isWanted: () => boolean): Promise<void> {
    const { shards, server, after } = this.#context
    const slot = slotOf(wait.request.args[0] as Buffer)
    const message = { fields: {}, bytes: encodePeerMessage('waits', { run: server().runId, wait }) }
    let ownerId: string | undefined
    while (shards?.map !== undefined && isWanted()) {
      ownerId ??= rangeOf(shards.map.ranges, slot)?.shardId
      const answer = await shards.calls.call(ownerId ?? '', callName, message).catch(() => undefined)
      if (answer?.fields['isMisplaced'] === false) return
      // Without an answer, only the same shard knows whether it has executed the write.
      if (answer !== undefined) ownerId = undefined
      await new Promise<void>((resolve) => after(retryDelayMs, resolve))
    }
  }

  async #execute({ bytes = new Uint8Array() }: ShardMessage): Promise<ShardMessage> {
    const relayed = decodeRelayed(Buffer.from(bytes))
    if (relayed === undefined || !['LPUSH', 'RPUSH', 'ZADD'].includes(relayed.wait.request.name))
      throw new Error('The request does not put elements back.')
    const [server, { wait }] = [this.#context.server(), relayed]
    const caller = Caller.detached(server, server.users.identityOf(wait.user), wait.version, wait.database)
    const ticket = memberTicket(relayed.run, wait.number, wait, {
      refusal: () => undefined,
      replyBytesMax: queuedBytesMax
    })
    const [reply] = await run([{ ...admitted(wait.request, caller, 'resp'), kind: 'write', ticket }], caller)
    if (reply?.kind !== 'array') throw new Error('The shard has not stored the write.')
    return { fields: { isMisplaced: isMisplaced(reply.items[0]) } }
  }
}
