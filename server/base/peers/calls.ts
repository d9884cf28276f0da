// PeerCalls: requests from one member to another, with an answer each, as peer messages of the kind `call`.
//
//   request  { id, name, argument }
//   answer   { id, result } or { id, error }

import { type Fields, fieldsOf, isCount } from '../../../lib/internal/base.ts'
import type { PeerDispatcher } from './dispatcher.ts'
import { encodePeerMessage } from './messages.ts'
import { PendingCalls } from './pending-calls.ts'

export interface PeerCallsContext {
  readonly ownId: number
  readonly dispatcher: PeerDispatcher<number>
  /** An id must not repeat after a restart, because an answer may arrive then. */
  readonly newId: () => string
  /** Returns false if the message was dropped. */
  readonly send: (to: number, message: Buffer) => boolean
  /** Whether an answer could come back. */
  readonly isConnected: (id: number) => boolean
  readonly after: (ms: number, call: () => void) => () => void
}

type Handler = (argument: Fields, from: number) => object | Promise<object>

const answerMsMax = 5_000

export class PeerCalls {
  readonly #context: PeerCallsContext
  readonly #handlers = new Map<unknown, Handler>()
  /** Each call keeps the id of its recipient. */
  readonly #pending: PendingCalls<Fields, number>

  constructor(context: PeerCallsContext) {
    this.#context = context
    this.#pending = new PendingCalls(context)
    context.dispatcher.on('call', fieldsOf, (from, body) => this.#receive(from, body))
    context.dispatcher.onLost((peer) => {
      for (const [id, to] of this.#pending)
        if (to === peer) this.#pending.reject(id, new Error('The member has closed its connections.'))
    })
  }

  /** The caller receives the result of the handler, or the message of its error. */
  handle(name: string, handler: Handler): void {
    this.#handlers.set(name, handler)
  }

  /** Calls a member, which may be this one. If the call rejects, it may have been executed all the same. */
  call(to: number, name: string, argument: Fields = {}): Promise<Fields> {
    const { ownId, newId, send, isConnected } = this.#context
    if (to === ownId) return this.#execute(name, argument, ownId)
    const id = newId()
    const onTimeout = (): void => this.#pending.reject(id, new Error('The member has not answered for 5 s.'))
    const answer = this.#pending.add(id, to, { ms: answerMsMax, onTimeout })
    if (!isConnected(to) || !send(to, encodePeerMessage('call', { id, name, argument })))
      this.#pending.reject(id, new Error('The member cannot be reached.'))
    return answer
  }

  #receive(from: number, { id, name, argument, result, error }: Fields): void {
    if (name !== undefined) this.#respond(from, id, name, argument)
    else if (typeof error === 'string') this.#pending.reject(id, new Error(error))
    else this.#pending.resolve(id, fieldsOf(result))
  }

  #respond(from: number, id: unknown, name: unknown, argument: unknown): void {
    const answer = (fields: Fields): void => void this.#context.send(from, encodePeerMessage('call', { id, ...fields }))
    this.#execute(name, fieldsOf(argument), from).then(
      (result) => answer({ result }),
      (error: Error) => answer({ error: error.message })
    )
  }

  /** Rejects the pending calls, and refuses further requests. */
  close(): void {
    this.#handlers.clear()
    for (const [id] of this.#pending) this.#pending.reject(id, new Error('This member is stopping.'))
  }

  async #execute(name: unknown, argument: Fields, from: number): Promise<Fields> {
    const handler = this.#handlers.get(name)
    if (handler === undefined) throw new Error('The member does not accept this request.')
    return fieldsOf(await handler(argument, from))
  }
}

/** Returns a field that must be a whole number from 0 on. */
export function countOf(value: unknown): number {
  if (isCount(value)) return value
  throw new Error('A member has sent an invalid number.')
}
