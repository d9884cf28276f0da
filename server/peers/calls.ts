// PeerCalls: requests from one member to another, with an answer each, as peer messages of the kind `call`.
//
//   request  { id, name, argument }
//   answer   { id, result } or { id, error }
import { type Fields, fieldsOf, isCount } from '../../lib/base/fields.ts'
import type { PeerDispatcher } from './dispatcher.ts'
import { encodePeerMessage } from './messages.ts'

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
  readonly #pending = new Map<unknown, (answer: Fields) => void>()

  constructor(context: PeerCallsContext) {
    this.#context = context
    context.dispatcher.on('call', fieldsOf, (from, body) => this.#receive(from, body))
  }

  /** The caller receives the result of the handler, or the message of its error. */
  handle(name: string, handler: Handler): void {
    this.#handlers.set(name, handler)
  }

  /** Calls a member, which may be this one. If the call rejects, it may have been executed all the same. */
  call(to: number, name: string, argument: Fields = {}): Promise<Fields> {
    const { ownId, newId, send, isConnected, after } = this.#context
    if (to === ownId) return this.#execute(name, argument, ownId)
    const id = newId()
    return new Promise((resolve, reject) => {
      const end = ({ result, error }: Fields): void => {
        cancel()
        this.#pending.delete(id)
        if (typeof error === 'string') reject(new Error(error))
        else resolve(fieldsOf(result))
      }
      const cancel = after(answerMsMax, () => end({ error: 'The member has not answered for 5 s.' }))
      this.#pending.set(id, end)
      if (!isConnected(to) || !send(to, encodePeerMessage('call', { id, name, argument })))
        end({ error: 'The member cannot be reached.' })
    })
  }

  #receive(from: number, body: Fields): void {
    const { id, name, argument } = body
    if (name === undefined) {
      this.#pending.get(id)?.(body)
      return
    }
    const answer = (fields: Fields): void => void this.#context.send(from, encodePeerMessage('call', { id, ...fields }))
    this.#execute(name, fieldsOf(argument), from).then(
      (result) => answer({ result }),
      (error: Error) => answer({ error: error.message })
    )
  }

  /** Rejects the pending calls, and refuses further requests. */
  close(): void {
    this.#handlers.clear()
    for (const end of [...this.#pending.values()]) end({ error: 'This member is stopping.' })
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
