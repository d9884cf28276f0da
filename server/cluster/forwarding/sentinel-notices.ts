// SentinelNotices: decides when the subscribers of this member hear of a change of leader.
//
// All hear of it at once, except node-redis. At any event that library holds its calls while it generates two client
// classes, which takes several times as long as a handover. After a handover the former leader forwards its writes, so
// it gets the event when the writes pause or the former leader is lost. The former leader confirms that it forwards with
// the peer message { term }.

import { fieldsOf } from '../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../base/peers/messages.ts'
import type { LeaderSwitch } from '../../base/topology/leader-watch.ts'
import { type ClusterView, leaderOf, othersOf } from '../../base/topology/view.ts'
import type { Subscriber } from '../../core/services/pubsub/broker.ts'

interface NoticesContext {
  readonly view: ClusterView
  readonly nowMs: () => number
  readonly after: (ms: number, call: () => void) => () => void
  readonly publish: (change: LeaderSwitch, admits: (subscriber: Subscriber) => boolean) => void
}

/** Without a confirmation in this time, the change counts as a failure of the former leader. */
const confirmationMs = 100
/** The time that clients need to act on an event. */
const movingMs = 2_000

/** Only node-redis subscribes to this pattern, which lacks the "+" and matches no event. */
const isNodeRedis = ({ patterns }: Subscriber): boolean => patterns.has('switch-master')

export class SentinelNotices {
  readonly #context: NoticesContext
  readonly #stop: (() => void) | undefined
  readonly #formerLeaders = new Set<string>()
  /** The timers of the changes that wait for their confirmation, by term. */
  readonly #unconfirmed = new Map<unknown, () => void>()
  #confirmedTerm: unknown
  #delayed: LeaderSwitch | undefined
  #releasedMs = 0
  #indexAtTick = -1

  constructor(context: NoticesContext) {
    this.#context = context
    this.#stop = context.view.peerMessages?.on('handover', fieldsOf, (_, { term }) => this.#confirm(term))
  }

  /** The members that node-redis may still take for the leader. */
  get formerLeaders(): readonly string[] {
    return [...this.#formerLeaders]
  }

  /** This member has handed the leadership over, and forwards the writes of its clients. */
  handedOver(): void {
    const { view } = this.#context
    const message = encodePeerMessage('handover', { term: view.term })
    for (const { id } of othersOf(view)) view.peerMessages?.send(id, message)
    this.#confirm(view.term)
  }

  switched(change: LeaderSwitch): void {
    const { view, after, publish } = this.#context
    publish(change, (subscriber) => !isNodeRedis(subscriber))
    this.#delayed = change
    this.#formerLeaders.add(change.from.id).delete(change.to.id)
    if (!this.#isReachable(change.from.id)) this.#release()
    else if (this.#confirmedTerm !== view.term) this.#unconfirmed.set(view.term, after(confirmationMs, this.#release))
  }

  /** Has to be called about once a second. */
  tick(): void {
    const { view, nowMs } = this.#context
    const isIdle = view.commitIndex === this.#indexAtTick
    this.#indexAtTick = view.commitIndex
    if (this.#delayed === undefined) {
      if (nowMs() - this.#releasedMs >= movingMs) this.#formerLeaders.clear()
    } else if (leaderOf(view) !== undefined && (isIdle || !this.formerLeaders.every(this.#isReachable))) this.#release()
  }

  close(): void {
    this.#stop?.()
    this.#cancelTimers()
  }

  #confirm(term: unknown): void {
    this.#confirmedTerm = term
    this.#unconfirmed.get(term)?.()
    this.#unconfirmed.delete(term)
  }

  readonly #isReachable = (id: string): boolean => {
    const { ownId, peers } = this.#context.view
    return id === ownId || peers.some((peer) => peer.id === id && peer.isConnected)
  }

  readonly #release = (): void => {
    this.#cancelTimers()
    if (this.#delayed !== undefined) this.#context.publish(this.#delayed, isNodeRedis)
    this.#delayed = undefined
    this.#releasedMs = this.#context.nowMs()
  }

  #cancelTimers(): void {
    for (const cancel of this.#unconfirmed.values()) cancel()
    this.#unconfirmed.clear()
  }
}
