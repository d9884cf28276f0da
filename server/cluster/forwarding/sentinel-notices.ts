// SentinelNotices: decides when the Sentinel clients of this member hear of a change of leader, by an event or in a reply.
//
// The other members are first asked to hold the writes of such clients (sentinel-hold.ts), with the peer messages
// { asked: id, holds } and { answered: id }. Nothing is asked without a Sentinel client, or if the former leader is lost.

import { type Fields, fieldsOf } from '../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../base/peers/messages.ts'
import { PendingCalls } from '../../base/peers/pending-calls.ts'
import type { LeaderSwitch } from '../../base/topology/leader-watch.ts'
import type { ShardLinks } from '../../base/topology/shards/view.ts'
import { listensToSentinels } from '../../core/commands/cluster/sentinel.ts'
import type { HoldContext, SentinelHold } from './sentinel-hold.ts'

interface NoticesContext extends HoldContext {
  /** A sharded cluster has no Sentinel clients. */
  readonly shards?: Pick<ShardLinks, 'map'> | undefined
  readonly hold: SentinelHold
  readonly publish: (change: LeaderSwitch) => void
}

/** A member may hang, and a message may be lost. */
const holdMs = 1_000
/** Other members have only clients that missed an earlier change. To wait longer would use up the former leader's hold. */
const otherHoldMs = 250
/** This allows for a hold that has to end first. */
const repliesMs = 2_000
/** For this time after a change, clients that ask may still write to the former leader. */
const movingMs = 3_000

export class SentinelNotices {
  readonly #context: NoticesContext
  readonly #pending: PendingCalls<void>
  readonly #stop: (() => void) | undefined
  #change: LeaderSwitch | undefined
  #changedMs = 0
  #held: Promise<void> | undefined
  #lastId = 0

  constructor(context: NoticesContext) {
    this.#context = context
    this.#pending = new PendingCalls(context)
    this.#stop = context.view.peerMessages?.on('sentinel-barrier', fieldsOf, (from, body) => this.#receive(from, body))
  }

  switched(change: LeaderSwitch): void {
    const { connections, nowMs, publish, shards } = this.#context
    this.#change = change
    this.#changedMs = nowMs()
    this.#held = undefined
    const hasListeners = [...connections.values()].some(({ caller }) => listensToSentinels(caller))
    const held = hasListeners && shards?.map === undefined ? this.whenHeld() : undefined
    if (held === undefined) publish(change)
    // An outdated event would make clients close their connections to the present leader.
    else void held.then(() => this.#change === change && publish(change))
  }

  /** Holds the writes once for each change. A hold for each question would starve the clients that stay. */
  whenHeld(): Promise<void> | undefined {
    this.#held ??= this.#askAll(true, () => this.whenHeld())
    return this.#held
  }

  whenAnswered(): Promise<void> | undefined {
    return this.#askAll(false, () => this.whenAnswered())
  }

  close(): void {
    this.#stop?.()
    this.#change = this.#held = undefined
    for (const [id] of this.#pending) this.#pending.resolve(id)
  }

  /** Undefined if there is no need or no way to ask. Goes on with `again` if the leader changes meanwhile. */
  #askAll(holds: boolean, again: () => Promise<void> | undefined): Promise<void> | undefined {
    const { view, nowMs } = this.#context
    const change = this.#change
    if (change === undefined || nowMs() - this.#changedMs >= movingMs || !this.#canAnswer(change.from.id))
      return undefined
    const holdMsOf = (id: string): number => (id === change.from.id ? holdMs : otherHoldMs)
    const answers = view.members
      .filter(({ id }) => id !== change.to.id && this.#canAnswer(id))
      .map(({ id }) => this.#ask(id, holds, holds ? holdMsOf(id) : repliesMs))
    return Promise.all(answers).then(() => (this.#change === change ? undefined : again()))
  }

  #ask(member: string, holds: boolean, ms: number): Promise<void> {
    const { view } = this.#context
    const id = ++this.#lastId
    const end = (): void => this.#pending.resolve(id)
    const answer = this.#pending.add(id, undefined, { ms, onTimeout: end })
    if (member === view.ownId) void this.#prepare(holds).then(end)
    else if (!this.#send(member, { asked: id, holds })) end()
    return answer
  }

  #prepare(holds: boolean): Promise<void> {
    const { hold } = this.#context
    return holds ? hold.whenHeld() : hold.whenAnswered()
  }

  #canAnswer(id: string): boolean {
    const { view } = this.#context
    if (id === view.ownId) return true
    return view.peers.some((peer) => peer.id === id && peer.isConnected)
  }

  #send(to: string, body: object): boolean {
    return this.#context.view.peerMessages?.send(to, encodePeerMessage('sentinel-barrier', body)) === true
  }

  #receive(from: string, { asked, holds, answered }: Fields): void {
    if (asked === undefined) this.#pending.resolve(answered)
    else void this.#prepare(holds === true).then(() => this.#send(from, { answered: asked }))
  }
}
