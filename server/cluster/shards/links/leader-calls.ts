// LeaderCalls: finds the leader of a shard for each call, and answers the calls of others. A request goes to the next
// member only if it cannot have been executed.
//
//   request  { name, fields }
//   answer   { fields, syncMs } or { error }; from a member that does not lead { isFollower: true, leader }
//
// `syncMs` tells another shard how slow the disks of this one are. The followers of this shard are told of the slowest shard
// instead, because they rarely call other shards. It is missing if the disks are quick.

import { fieldsOf, isCount, withinMs } from '../../../../lib/internal/base.ts'
import { deadlines, msOf } from '../../../base/topology/deadlines.ts'
import type { ShardCalls, ShardMessage } from '../../../base/topology/shards/calls.ts'
import type { Shard, ShardMember } from '../../../base/topology/shards/map.ts'
import { parseMember } from '../../../base/topology/shards/map-parser.ts'
import { leaderOf, leads } from '../../../base/topology/view.ts'
import { faultOf } from '../../transport/fault.ts'
import type { CallMessage } from '../../transport/shards/call-frames.ts'
import type { Recipient, ShardConnections } from './connections.ts'
import type { LinksContext } from './context.ts'
import type { LiveMap } from './live-map.ts'

type Handler = Parameters<ShardCalls['handle']>[1]

interface Waiting extends Recipient {
  readonly reject: (error: Error) => void
  cancel?: () => void
}

/** A former leader that is still running answers within this time. */
const deposedMs = 500
const attemptsMax = 16
/** A shard that has not answered for this long says nothing about its disks. */
const reportedMsMax = 60_000

export class LeaderCalls implements ShardCalls {
  readonly #context: LinksContext
  readonly #live: LiveMap
  readonly #connections: ShardConnections
  readonly #handlers = new Map<unknown, Handler>()
  /** The member to try first, for as long as the description of its shard has this stamp. */
  readonly #guesses = new Map<string, { readonly stamp: string; readonly member: ShardMember | undefined }>()
  /** The shards that have reported slow syncs, by their ids. */
  readonly #slow = new Map<string, { readonly syncMs: number; readonly atMs: number }>()
  readonly #waiting = new Map<Waiting, Shard>()

  constructor(context: LinksContext, live: LiveMap, connections: ShardConnections) {
    this.#context = context
    this.#live = live
    this.#connections = connections
    live.onChange(() => this.#mapChanged())
  }

  syncMsOf(shardId: string): number {
    const { view } = this.#context
    const { ownId = '' } = this.#live
    if (shardId === ownId) return view.quorumSyncMs ?? 0
    return this.#reportedMsOf(shardId) || (leads(view) ? 0 : this.#reportedMsOf(ownId))
  }

  handle(name: string, handler: Handler): void {
    this.#handlers.set(name, handler)
  }

  async call(
    shardId: string,
    name: string,
    { fields, bytes, isOfQuery, involvesAll }: ShardMessage
  ): Promise<ShardMessage> {
    if (this.#live.muted !== undefined) throw new Error(this.#live.muted)
    const request = { head: { name, fields }, bytes }
    const kind = isOfQuery === true ? 'query' : bytes === undefined ? 'short' : 'long'
    const isLocal = shardId === this.#live.ownId && leads(this.#context.view)
    const knownMs = involvesAll === true ? this.#slowestMs : this.syncMsOf(shardId)
    const answer = await (isLocal
      ? this.#answerOwn(request, shardId, knownMs)
      : this.#search(shardId, kind, request, knownMs))
    const { error, fields: result, syncMs } = fieldsOf(answer.head)
    if (typeof error === 'string') throw new Error(error)
    if (isCount(syncMs) && !isLocal) this.#slow.set(shardId, { syncMs, atMs: this.#context.clock.monotonicMs() })
    else this.#slow.delete(shardId)
    return { fields: fieldsOf(result), bytes: answer.bytes }
  }

  async answer({ head, bytes }: CallMessage, fromShardId: string): Promise<CallMessage> {
    const { name, fields } = fieldsOf(head)
    try {
      if (!leads(this.#context.view)) return { head: { isFollower: true, leader: this.#ownLeader() } }
      if (this.#live.muted !== undefined) throw new Error(this.#live.muted)
      const handler = this.#handlers.get(name)
      if (handler === undefined) throw new Error(`The shard does not accept the request ${name}.`)
      const answer = await handler({ fields: fieldsOf(fields), bytes }, fromShardId)
      const syncMs = Math.ceil(
        fromShardId === this.#live.ownId ? this.#slowestMs : (this.#context.view.quorumSyncMs ?? 0)
      )
      return { head: { fields: answer.fields, ...(syncMs > 0 && { syncMs }) }, bytes: answer.bytes }
    } catch (error) {
      return { head: { error: faultOf(error).message } }
    }
  }

  get #slowestMs(): number {
    return Math.max(this.#context.view.quorumSyncMs ?? 0, ...[...this.#slow.keys()].map((id) => this.#reportedMsOf(id)))
  }

  #reportedMsOf(shardId: string): number {
    const { syncMs = 0, atMs = 0 } = this.#slow.get(shardId) ?? {}
    return this.#context.clock.monotonicMs() - atMs <= reportedMsMax ? syncMs : 0
  }

  #answerOwn(request: CallMessage, ownId: string, syncMs: number): Promise<CallMessage> {
    const ms = msOf(deadlines.shardCall, syncMs)
    const silence = `This member has not finished the request within ${Math.round(ms / 1_000)} s.`
    return withinMs(this.#context.clock, ms, this.answer(request, ownId), silence)
  }

  #ownLeader(): ShardMember | undefined {
    const leader = leaderOf(this.#context.view)
    return this.#context.members().find(({ id }) => id === leader?.id)
  }

  #firstOf({ id, members, leaderId, stamp }: Shard): ShardMember | undefined {
    const guess = this.#guesses.get(id)
    const guessed = guess?.stamp === String(stamp) ? guess.member : undefined
    const own = id === this.#live.ownId ? this.#ownLeader() : undefined
    return own ?? guessed ?? members.find((member) => member.id === leaderId) ?? members[0]
  }

  async #search(shardId: string, kind: Recipient['kind'], request: CallMessage, syncMs: number): Promise<CallMessage> {
    const shard = this.#live.shard(shardId)
    if (shard === undefined) throw new Error(`The cluster has no shard with the id ${shardId}.`)
    const stamp = String(shard.stamp)
    const tried = new Set<string>()
    const placeOf = ({ name, peer }: ShardMember): string => `${name} ${peer}`
    const untried = (members: readonly ShardMember[]) => members.find((one) => !tried.has(placeOf(one)))
    let cause: string | undefined
    for (let member = this.#firstOf(shard); member !== undefined && tried.size < attemptsMax;) {
      tried.add(placeOf(member))
      try {
        const answer = await this.#ask({ shardId, member, kind }, shard, request, syncMs)
        const { isFollower, leader } = fieldsOf(answer.head)
        this.#guesses.set(shardId, { stamp, member })
        if (isFollower !== true) return answer
        member = untried([...(leader === undefined ? [] : [parseMember(leader)]), ...shard.members])
      } catch (error) {
        const { code, message } = faultOf(error)
        cause ??= `Member ${member?.name} at ${member?.peer}: ${message}`
        member = untried(shard.members)
        this.#guesses.set(shardId, { stamp, member })
        if (code !== 'UNREACHABLE') break
      }
    }
    cause ??= tried.size === 0 ? 'Its addresses are not known yet.' : 'Its members have not elected one.'
    throw new Error(`The leader of shard ${shard.name} cannot be reached. ${cause}`)
  }

  #ask(recipient: Recipient, shard: Shard, request: CallMessage, syncMs: number): Promise<CallMessage> {
    return new Promise((resolve, reject) => {
      const waiting: Waiting = { ...recipient, reject }
      this.#waiting.set(waiting, shard)
      void this.#connections
        .call(recipient, request, { syncMs })
        .then(resolve, reject)
        .then(() => {
          waiting.cancel?.()
          this.#waiting.delete(waiting)
        })
    })
  }

  /** A call to a leader that has gone silent need not wait for its time limit once another one is known. */
  #mapChanged(): void {
    for (const known of [this.#guesses, this.#slow])
      for (const id of known.keys()) if (this.#live.shard(id) === undefined) known.delete(id)
    for (const [waiting, before] of this.#waiting) {
      const { leaderId } = this.#live.shard(before.id) ?? before
      if (leaderId === before.leaderId || leaderId === waiting.member.id) continue
      waiting.cancel ??= this.#context.clock.after(deposedMs, () => waiting.reject(new Error('It has lost the lead.')))
    }
  }
}
