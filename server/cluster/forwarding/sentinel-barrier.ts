// SentinelBarrier: waits until a former leader has answered the requests that it was serving.
//
// After a change of leader, node-redis pauses its calls, asks SENTINEL MASTER, closes its connection to the former leader,
// and repeats the calls that were unanswered. A write that was being forwarded would run twice. The reply to SENTINEL
// MASTER therefore waits, on whichever member. The peer messages are { asked: id } and { answered: id }.

import { type Fields, fieldsOf } from '../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../base/peers/messages.ts'
import { PendingCalls } from '../../base/peers/pending-calls.ts'
import { type ClusterView, memberOf } from '../../base/topology/view.ts'
import type { ClientConnection } from '../../core/connection/client-connection.ts'

interface SentinelBarrierContext {
  readonly view: ClusterView
  readonly connections: ReadonlyMap<number, ClientConnection>
  readonly after: (ms: number, call: () => void) => () => void
}

/** A connection may be busy for ever, and a message may be lost. */
const waitMsMax = 500

export class SentinelBarrier {
  readonly #context: SentinelBarrierContext
  readonly #pending: PendingCalls<void>
  readonly #stop: (() => void) | undefined
  #lastId = 0

  constructor(context: SentinelBarrierContext) {
    this.#context = context
    this.#pending = new PendingCalls(context)
    this.#stop = context.view.peerMessages?.on('sentinel-barrier', fieldsOf, (from, body) => this.#receive(from, body))
  }

  wait(formerLeader: string): Promise<void> {
    const { view } = this.#context
    const id = ++this.#lastId
    const end = (): void => this.#pending.resolve(id)
    const answer = this.#pending.add(id, undefined, { ms: waitMsMax, onTimeout: end })
    if (formerLeader === view.ownId) void this.#served().then(end)
    else if (!this.#canAnswer(formerLeader) || !this.#send(formerLeader, { asked: id })) end()
    return answer
  }

  close(): void {
    this.#stop?.()
    for (const [id] of this.#pending) this.#pending.resolve(id)
  }

  #canAnswer(id: string): boolean {
    const { view } = this.#context
    return memberOf(view, id)?.version !== 1 && view.peers.some((peer) => peer.id === id && peer.isConnected)
  }

  async #served(): Promise<void> {
    // A busy connection is not read, so its last requests are only seen in a second round.
    for (let round = 0; round < 2; round++) {
      // The first turn reads the requests that have arrived, and the second one sends the replies.
      await nextTurn()
      const connections = [...this.#context.connections.values()].filter(
        ({ caller, isServing }) => isServing && !caller.isSentinelClient
      )
      await Promise.all(connections.map((connection) => connection.whenServed()))
      await nextTurn()
    }
  }

  #send(to: string, body: object): boolean {
    return this.#context.view.peerMessages?.send(to, encodePeerMessage('sentinel-barrier', body)) === true
  }

  #receive(from: string, { asked, answered }: Fields): void {
    if (asked === undefined) this.#pending.resolve(answered)
    else void this.#served().then(() => this.#send(from, { answered: asked }))
  }
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
