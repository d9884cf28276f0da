// Runs the bootstrap of a cluster (the state machine in bootstrap.ts) with connections, a clock and a disk. It sends
// this node's statement to each expected peer repeatedly, and answers their statements.
//
//   const bootstrapping = new Bootstrapping({ self, peers, record, persist, exchange, … })
//   const transport = await Transport.listen({ …, onStatement: bootstrapping.answer })
//   const plan = await bootstrapping.run((...asked) => transport.exchange(...asked))
//
// A node that has formed the cluster continues to answer, because another node may have stopped before it learned that
// the cluster is formed.

import { type Clock, sleep, WakeSignal } from '../../../../lib/internal/base.ts'
import type { Address } from '../../../base/net/connection.ts'
import { parseAddress } from '../../transport/address.ts'
import type { Answer, OnStatement } from '../../transport/exchange.ts'
import { badBytes, TransportFault } from '../../transport/fault.ts'
import type { ExpectedPeer, MemberInfo } from '../../transport/identity.ts'
import { Bootstrap, type BootstrapRecord, type Candidate, type Plan, type Statement } from './bootstrap.ts'
import { decodeStatement, encodeStatement } from './codec.ts'

export interface BootstrappingOptions {
  readonly self: Candidate
  readonly peers: readonly ExpectedPeer[]
  /** The last record that was persisted. */
  readonly record?: BootstrapRecord | undefined
  /** Resolves once the record is durable, or else with the reason why the cluster must not be formed. */
  readonly persist: (record: BootstrapRecord) => Promise<string | undefined>
  readonly mintClusterId: () => string
  readonly clock: Clock
  /** The interval between two statements to a peer. */
  readonly pollMs?: number | undefined
  /** Called when the reason for waiting changes. */
  readonly onWaiting?: ((sentence: string) => void) | undefined
}

export type Exchange = (address: Address, name: string | undefined, statement: Uint8Array) => Promise<Answer>

const defaultPollMs = 100

export class Bootstrapping {
  readonly #machine: Bootstrap
  readonly #peers: readonly ExpectedPeer[]
  readonly #persist: BootstrappingOptions['persist']
  readonly #clock: Clock
  readonly #pollMs: number
  readonly #onWaiting: (sentence: string) => void
  readonly #wakeSignal = new WakeSignal()
  #lastReason = ''
  #isPersisting = false
  #isOver = false
  #failure: unknown
  #finish: { resolve(): void; reject(error: unknown): void } | undefined

  constructor({ self, peers, record, persist, mintClusterId, clock, pollMs, onWaiting }: BootstrappingOptions) {
    this.#machine = new Bootstrap({ self, expected: peers.map(({ name }) => name), record, mintClusterId })
    this.#peers = peers
    this.#persist = persist
    this.#clock = clock
    this.#pollMs = pollMs ?? defaultPollMs
    this.#onWaiting = onWaiting ?? (() => {})
  }

  /** The handler for `onStatement` of the transport. */
  readonly answer: OnStatement = (bytes, peer) => {
    this.#machine.overhear(checkedStatement(bytes, peer))
    this.#advance()
    return encodeStatement(this.#machine.statement())
  }

  /**
   * Resolves once the cluster is formed and this node has persisted that. Rejects with an explanation if it cannot be
   * formed.
   */
  async run(exchange: Exchange): Promise<Plan> {
    if (this.#failure !== undefined) throw this.#failure
    const over = new Promise<void>((resolve, reject) => {
      this.#finish = { resolve, reject }
    })
    this.#advance()
    for (const [number, peer] of this.#peers.entries()) void this.#poll(number, peer, exchange)
    try {
      await over
    } finally {
      this.#isOver = true
      this.#wakeSignal.wake()
    }
    const outcome = this.#machine.outcome()
    if (outcome.kind === 'formed') return outcome.plan
    // Tells the other nodes about the failure, so that they do not wait for this one.
    await Promise.all(this.#peers.map((peer) => this.#ask(peer, exchange).catch(() => {})))
    throw new Error(outcome.sentence)
  }

  stop(): void {
    this.#fail(new TransportFault('CLOSED', 'The bootstrap was stopped.'))
  }

  #fail(error: unknown): void {
    this.#failure ??= error
    this.#finish?.reject(error)
  }

  async #poll(number: number, peer: ExpectedPeer, exchange: Exchange): Promise<void> {
    while (!this.#isOver) {
      try {
        const statement = await this.#ask(peer, exchange)
        if (this.#isOver) return
        this.#machine.hear(number, statement)
        this.#advance()
      } catch (error) {
        // The peer is asked again, because it may not have been started yet.
        if (!(error instanceof TransportFault)) this.#fail(error)
      }
      if (!this.#isOver) await sleep(this.#clock, this.#pollMs, this.#wakeSignal)
    }
  }

  /** Tries the addresses of the peer until one answers. */
  async #ask({ name, addresses }: ExpectedPeer, exchange: Exchange): Promise<Statement> {
    let fault: unknown = new TransportFault('UNREACHABLE', `Node ${name ?? ''} has no address.`)
    for (const text of addresses) {
      const address = parseAddress(text)
      if (address === undefined) continue
      try {
        const { statement, peer } = await exchange(address, name, encodeStatement(this.#machine.statement()))
        return checkedStatement(statement, peer)
      } catch (error) {
        fault = error
      }
    }
    throw fault
  }

  /** Persists the next record, one at a time, and then checks whether the bootstrap is complete. */
  #advance(): void {
    if (this.#isPersisting || this.#isOver) return
    const record = this.#machine.toPersist()
    if (record !== undefined) {
      this.#isPersisting = true
      this.#persist(record).then(
        (objection) => {
          this.#isPersisting = false
          if (objection === undefined) this.#machine.persisted(record)
          else this.#machine.rejected(objection)
          // The statement has changed, so the peers are asked again at once.
          this.#wakeSignal.wake()
          this.#advance()
        },
        (error: unknown) => this.#fail(error)
      )
      return
    }
    const outcome = this.#machine.outcome()
    if (outcome.kind !== 'waiting') {
      this.#finish?.resolve()
    } else if (outcome.sentence !== this.#lastReason) {
      this.#lastReason = outcome.sentence
      this.#onWaiting(outcome.sentence)
    }
  }
}

function checkedStatement(bytes: Buffer, { id, name }: MemberInfo): Statement {
  const statement = decodeStatement(bytes)
  const { candidate } = statement
  if (candidate.id !== id || candidate.name !== name) throw badBytes('a statement names another node than its sender')
  return statement
}
