// Runs a command that concerns all shards (commands/base/queries.ts), on the member that has its client.
//
// 1. Each shard computes its part on one snapshot without a fence, and names the slots that this snapshot owns. The
//    parts count only if each slot is in exactly one of them. So no key is missed or repeated during a move.
// 2. The parts also need the same declarations of the indexes that they use. If these differ, the shards first copy them.
// 3. A declaration or drop is made in one shard, from which the others copy it (shards/indexes/). A check before it shows
//    that all shards can be reached, allow it, and agree on the index by which they are going to delete documents.
import { randomUUID } from 'node:crypto'
import { type Backoff, backoffMs, type Fields, messageOf, noop, sleep } from '../../../../lib/internal/base.ts'
import { errorReply, type Reply, unknownOutcome } from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import type { Shard } from '../../../base/topology/shards/map.ts'
import { sizeOf, unionOf } from '../../../base/topology/shards/slot-set.ts'
import { slotCount } from '../../../base/topology/slots.ts'
import { type Caller, drainingMsMax } from '../../../core/commands/base/caller.ts'
import type { AcrossShards, AdmittedRequest, Part } from '../../../core/commands/base/command.ts'
import { CommandRefusal, isSteps } from '../../../core/commands/base/keyspace.ts'
import { fenceWaitMs, tryAgain } from '../../../core/commands/base/slots.ts'
import { errorReplyTo, isRefused } from '../../../core/execute/errors.ts'
import { abandoned, checkConnected } from '../../../core/execute/sliced-execution.ts'
import { copyCallName, declaringSlot } from '../../../core/store/shard-indexes.ts'
import { inTurns } from '../../../core/store/snapshot-collections.ts'
import type { ForwarderContext } from '../context.ts'
import { AnswerReader, callNames, encodeRequest } from './messages.ts'
import { callerFor, type PartAnswer, type PartOrder, runPart } from './parts.ts'

type Links = NonNullable<ForwarderContext['shards']>

/** The bytes that the running requests of a member have received. */
export interface ReceivedTotal {
  bytes: number
}

interface ShardAnswer extends PartAnswer {
  readonly shard: Shard
  /** It is unknown whether the shard has run the request. */
  readonly isLost?: true
}

const backoff: Backoff = { firstMs: 2, mostMs: 200 }
/** All requests together may hold this many times as much as one. */
const totalFactor = 2

const removed = 'This shard was removed from its cluster. Connect to another one.'
const notCovered = errorReply(
  'Some slots have no owner or two. Send the request again, and run "varve shards status" if this lasts.',
  'TRYAGAIN'
)
const differing = errorReply('The indexes of the shards are being changed. Send the request again.', 'TRYAGAIN')
const tooLarge = errorReply(
  `the results of the shards are too large; use a lower offset and limit, or raise ${requestSetting}`,
  'TOO_LARGE'
)
const tooMany = errorReply('Other queries hold too many results of shards. Send the request again.', 'TRYAGAIN')

const unavailable = ({ name }: Shard, cause: string): Reply =>
  errorReply(`The request needs all shards, and shard ${name} is unavailable. ${cause}`, 'CLUSTERDOWN')

const isTemporary = ({ reply }: PartAnswer): boolean =>
  reply.kind === 'error' && (reply.code === 'CLUSTERDOWN' || reply.code === 'TRYAGAIN')

function hasEachSlotOnce(answers: readonly PartAnswer[]): boolean {
  const ranges = answers.flatMap(({ state }) => state?.slots ?? [])
  return sizeOf(ranges) === slotCount && sizeOf(unionOf(ranges)) === slotCount
}

export class AllShardsRequest {
  readonly #context: ForwarderContext
  readonly #links: Links
  readonly #request: AdmittedRequest
  readonly #caller: Caller
  readonly #total: ReceivedTotal
  #bytes = 0
  #failures = 0
  #untilMs: number | undefined
  #drainingSinceMs: number | undefined
  #isEnded = false

  constructor(context: ForwarderContext, total: ReceivedTotal, request: AdmittedRequest, caller: Caller) {
    this.#context = context
    this.#links = context.shards as Links
    this.#total = total
    this.#request = request
    this.#caller = caller
  }

  /** Never rejects. */
  async run(): Promise<Reply> {
    const { merge } = this.#request.command.acrossShards as AcrossShards
    try {
      if (merge === undefined) return await this.#declare()
      const parts = (await this.#gather('part')).map(({ part }) => part as Part)
      const outcome = merge(parts, this.#request.args, this.#caller)
      return isSteps(outcome) ? await inTurns(outcome) : outcome
    } catch (error) {
      return error instanceof CommandRefusal ? error.reply : errorReplyTo(this.#request, error, this.#caller)
    } finally {
      this.#isEnded = true
      this.#release()
    }
  }

  readonly #isWanted = (): boolean => {
    const { isGone, isDraining } = this.#caller.link
    if (this.#isEnded || isGone) return false
    if (!isDraining || this.#request.kind === 'write') return true
    this.#drainingSinceMs ??= this.#context.nowMs()
    return this.#context.nowMs() - this.#drainingSinceMs < drainingMsMax
  }

  async #declare(): Promise<Reply> {
    const { command, args } = this.#request
    const { usedIndexes, rebuiltIndex } = command.acrossShards as AcrossShards
    for (;;) {
      const answers = await this.#gather('check')
      if (usedIndexes(args)?.length !== 0) await this.#gather('part')
      const { shard } = answers.find(({ state }) => state?.slots[0]?.[0] === declaringSlot) as ShardAnswer
      const answer = await this.#ask(shard, 'declare')
      if (answer.isLost) return unknownOutcome
      if (!isTemporary(answer)) {
        // The change is made. A shard that fails now copies it later, and before it takes part in a query.
        const name = answer.reply.kind === 'error' ? undefined : rebuiltIndex?.(args)
        await this.#letCopy(answers, { database: this.#caller.database, rebuiltIndex: name })
        return answer.reply
      }
      // A restored shard declares nothing before it has copied.
      await this.#letCopy([answer])
      await this.#pauseAfter(answer.reply)
    }
  }

  /** Resolves to answers that all have a part. */
  async #gather(step: PartOrder['step']): Promise<readonly ShardAnswer[]> {
    for (;;) {
      this.#release()
      const answers = await Promise.all(this.#shards().map((shard) => this.#partOf(shard, step)))
      if (new Set(answers.map(({ state }) => state?.digest)).size > 1) {
        await this.#pauseAfter((await this.#letCopy(answers)) ?? differing)
        continue
      }
      const refused = answers.find(({ part }) => part === undefined)
      if (refused !== undefined) throw new CommandRefusal(refused.reply)
      if (hasEachSlotOnce(answers)) return answers
      await this.#pauseAfter(notCovered)
    }
  }

  /** A query does not need the shards without slots. */
  #shards(): readonly Shard[] {
    const { map } = this.#links
    const ownership = this.#context.store.shard?.ownership
    const refusal = ownership?.isRemoved === true ? removed : ownership?.refusal
    if (refusal !== undefined) throw new CommandRefusal(errorReply(refusal, 'CLUSTERDOWN'))
    if (map === undefined) throw new CommandRefusal(tryAgain)
    const owners = new Set(map.ranges.map(({ shardId }) => shardId))
    return map.shards.filter(({ id }) => this.#request.kind === 'write' || owners.has(id))
  }

  /** Asks again while the shard elects a leader. */
  async #partOf(shard: Shard, step: PartOrder['step']): Promise<ShardAnswer> {
    for (;;) {
      const answer = await this.#ask(shard, step)
      if (isTemporary(answer)) await this.#pauseAfter(answer.reply)
      else if (answer.state === undefined) throw new CommandRefusal(answer.reply)
      else return answer
    }
  }

  /** Throws the reply if the request has been failing for too long. */
  async #pauseAfter(reply: Reply): Promise<void> {
    const nowMs = this.#context.nowMs()
    this.#untilMs ??= nowMs + fenceWaitMs
    if (nowMs >= this.#untilMs || !this.#isWanted()) throw new CommandRefusal(reply)
    await sleep(this.#context, backoffMs(++this.#failures, backoff))
    checkConnected(this.#caller)
  }

  /** Resolves to the error reply for a shard that has not copied the declarations. */
  async #letCopy(answers: readonly ShardAnswer[], fields: Fields = {}): Promise<Reply | undefined> {
    const copies = answers.map(({ shard }) =>
      this.#links.calls.call(shard.id, copyCallName, { fields, involvesAll: true }).then(
        () => undefined,
        (error: unknown) => unavailable(shard, `It cannot update its indexes. ${messageOf(error)}`)
      )
    )
    return (await Promise.all(copies)).find((reply) => reply !== undefined)
  }

  async #ask(shard: Shard, step: PartOrder['step']): Promise<ShardAnswer> {
    const { server, user: name, access, version, database, readsLocally, readsLatest } = this.#caller
    const order = { step, version, database, readsLocally, readsLatest }
    const isLocal = this.#request.kind === 'read' && shard.id === server.store.shard?.record?.shardId
    try {
      const answer = await (isLocal
        ? runPart(this.#request, order, callerFor(server, { name, access }, order, this.#isWanted))
        : this.#askLeader(shard, order))
      return isRefused(answer.reply) ? { shard, reply: unavailable(shard, 'It has no leader.') } : { ...answer, shard }
    } catch (error) {
      if (error instanceof CommandRefusal) throw error
      return { shard, reply: unavailable(shard, messageOf(error)), isLost: true }
    }
  }

  async #askLeader(shard: Shard, order: PartOrder): Promise<PartAnswer> {
    const { name, args } = this.#request
    const { user, access } = this.#caller
    const fields = { id: randomUUID() }
    const reader = new AnswerReader()
    const call = (callName: string, bytes?: Buffer) =>
      this.#links.calls.call(shard.id, callName, { fields, bytes, isOfQuery: true })
    let message = await call(callNames.begin, encodeRequest({ ...order, name, args, user, keys: access.keys }))
    try {
      for (; this.#isWanted(); message = await call(callNames.next)) {
        if (order.step === 'part') this.#hold(message.bytes?.length ?? 0)
        const answer = reader.add(message)
        if (answer !== undefined) return answer
      }
      throw new CommandRefusal(abandoned)
    } catch (error) {
      call(callNames.end).catch(noop)
      throw error
    }
  }

  #hold(bytes: number): void {
    const { heldBytesMax } = this.#caller
    this.#bytes += bytes
    this.#total.bytes += bytes
    if (this.#bytes > heldBytesMax) throw new CommandRefusal(tooLarge)
    if (this.#total.bytes > totalFactor * heldBytesMax) throw new CommandRefusal(tooMany)
  }

  #release(): void {
    this.#total.bytes -= this.#bytes
    this.#bytes = 0
  }
}
