// Conditions: each member tells the others once a second whether it works, and which members it does not reach. So
// every member can assess the whole cluster.
import { fieldsOf } from '../../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../peers/messages.ts'
import { type Condition, conditionIn, type Trouble } from '../condition.ts'
import { type ClusterView, memberOf } from '../view.ts'

const silent: Condition = { trouble: 'silent', unreachable: [], lookups: [] }
/** Within this many ticks, every running member reports again. */
const reportedTicks = 3

export class Conditions {
  readonly #view: ClusterView
  readonly #ownTrouble: () => Trouble | undefined
  #stop: (() => void) | undefined
  /** Consecutive ticks in which writes were refused. */
  #stoppedTicks = 0

  constructor(view: ClusterView, ownTrouble: () => Trouble | undefined) {
    this.#view = view
    this.#ownTrouble = ownTrouble
  }

  /** Begins the exchange once the server listens. */
  start(): void {
    // A member that restarts with a full disk must not seem ready, or a rollout would stop the next one.
    if (this.#ownTrouble() === 'stopped') this.#stoppedTicks = reportedTicks
    this.#stop = this.#view.peerMessages?.on('condition', fieldsOf, (from, body) => {
      this.#view.states?.note(Number(from), 'condition', conditionIn(body))
      if (body['asks'] === true) this.#send([from], false)
    })
    this.#send(this.#reporters(), true)
  }

  /** Undefined if it is not known: the member is offline, or has just connected. */
  of(id: string): Condition | undefined {
    const view = this.#view
    if (id === view.ownId) return this.#own()
    if (view.states?.isSilent(Number(id), 'condition') !== true) return view.states?.of(Number(id), 'condition')
    // The heartbeats of a leader show that it runs, and a report may wait behind the log.
    return memberOf(view, id)?.role === 'leader' || view.peerMessages?.isTransferring(id) ? undefined : silent
  }

  /** Whether this member's writes have stopped so recently that the reports of the others may be older. */
  get hasJustStopped(): boolean {
    return this.#stoppedTicks < reportedTicks && this.#ownTrouble() === 'stopped'
  }

  /** Has to be called about once a second. */
  tick(): void {
    const own = this.#own()
    this.#stoppedTicks = own.trouble === 'stopped' ? this.#stoppedTicks + 1 : 0
    const ids = this.#reporters()
    const { states } = this.#view
    for (const id of states?.ids ?? []) if (!ids.includes(String(id))) states?.forget(id, 'condition')
    // The silence of a member counts from its connection.
    for (const id of ids.map(Number))
      if (states?.ageMs(id, 'condition') === undefined) states?.note(id, 'condition', undefined)
    this.#send(ids, false, own)
  }

  close(): void {
    this.#stop?.()
  }

  #own(): Condition {
    const { peers } = this.#view
    return {
      trouble: this.#ownTrouble(),
      certificate: this.#view.certificateFault?.(),
      unreachable: peers.filter(({ isConnected }) => !isConnected).map(({ id }) => id),
      lookups: peers.flatMap(({ id, lookup }) =>
        lookup === undefined ? [] : { id, isSlow: lookup.state === 'slow', ms: Math.round(lookup.ms) }
      )
    }
  }

  #reporters(): string[] {
    return this.#view.peers.filter(({ isConnected }) => isConnected).map(({ id }) => id)
  }

  #send(ids: readonly string[], asks: boolean, own = this.#own()): void {
    if (ids.length === 0) return
    const message = encodePeerMessage('condition', { ...own, asks })
    for (const id of ids) this.#view.peerMessages?.send(id, message)
  }
}
