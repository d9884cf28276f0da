// PeerDispatcher: decodes each received peer message, and passes it to the handlers of its kind.
//
// A node has two dispatchers. That of the member gets a message first, and that of the server gets the other kinds.
// `From` is the type of a member's id: a number in Raft, and a string in the server.
import { decodePeerMessage, type PeerMessageKind, peerMessageKindOf } from './messages.ts'

type Receiver<From> = (from: From, body: unknown) => void

export class PeerDispatcher<From> {
  readonly #receivers = new Map<PeerMessageKind, Set<Receiver<From>>>()
  readonly #lossListeners: ((peer: From) => void)[] = []

  /**
   * Calls `handle` for each message of this kind, until the returned function is called. `parse` checks the shape of
   * the body, and returns undefined to drop the message. The bytes in a body do not change afterwards.
   */
  on<Body>(
    kind: PeerMessageKind,
    parse: (body: unknown) => Body | undefined,
    handle: (from: From, body: Body) => void
  ): () => void {
    const receiver: Receiver<From> = (from, body) => {
      const parsed = parse(body)
      if (parsed !== undefined) handle(from, parsed)
    }
    const receivers = this.#receivers.get(kind) ?? new Set()
    this.#receivers.set(kind, receivers.add(receiver))
    return () => void receivers.delete(receiver)
  }

  onLost(listener: (peer: From) => void): void {
    this.#lossListeners.push(listener)
  }

  /** A peer has closed all its connections, and its last messages were dispatched. */
  lost(peer: From): void {
    for (const listener of this.#lossListeners) listener(peer)
  }

  /** Returns false, without decoding the message, if its kind has no handler. Invalid bytes are dropped. */
  dispatch(from: From, message: Buffer): boolean {
    const kind = peerMessageKindOf(message)
    const receivers = kind && this.#receivers.get(kind)
    if (receivers === undefined || receivers.size === 0) return false
    const decoded = decodePeerMessage(message)
    if (decoded !== undefined) for (const receive of receivers) receive(from, decoded.body)
    return true
  }
}
