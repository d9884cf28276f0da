// PageConnection: a connection of the console to its own server (http/clients.ts). It cuts long replies.
import type { IncomingMessage } from 'node:http'
import type { Connection } from '../../../base/net/connection.ts'
import { ReplyParser, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../../base/protocol/resp-requests.ts'
import type { Identity } from '../../../core/auth/users.ts'
import { type Accept, connectAs } from '../../clients.ts'

export interface ConnectionEvents {
  /** `isCut`: this is only the beginning of a long reply. The connection closes instead of reading the rest. */
  onReply(reply: ReplyValue, isCut: boolean): void
  onClose(): void
}

/** Opens a connection as the visitor. */
export type Connect = (events: ConnectionEvents) => PageConnection

const replyBytesMax = 2 ** 20

export class PageConnection {
  readonly #socket: Connection
  readonly #events: ConnectionEvents
  readonly #parser = new ReplyParser({ itemsMax: 2 ** 33 }, true)
  #serverEnd: Connection | undefined
  #unfinishedBytes = 0

  constructor(identity: Identity, request: IncomingMessage, accept: Accept, events: ConnectionEvents) {
    const socket = connectAs(identity, request, (serverEnd) => {
      this.#serverEnd = serverEnd
      accept(serverEnd, identity)
    })
    this.#socket = socket
    this.#events = events
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('end', () => socket.destroy())
    socket.on('close', () => events.onClose())
  }

  send(words: readonly RequestArgument[]): void {
    this.#socket.write(encodeRequest(words))
  }

  close(): void {
    // The server would see the end of the client only in the next tick, and a blocked command could take an element.
    this.#serverEnd?.destroy()
    this.#socket.destroy()
  }

  #receive(chunk: Buffer): void {
    let replies: readonly ReplyValue[]
    try {
      replies = this.#parser.push(chunk)
    } catch {
      // A script can nest its reply deeper than the parser allows.
      this.close()
      return
    }
    for (const reply of replies) this.#events.onReply(reply, false)
    this.#unfinishedBytes = replies.length > 0 ? 0 : this.#unfinishedBytes + chunk.length
    if (this.#unfinishedBytes <= replyBytesMax) return
    this.#events.onReply(this.#parser.beginning, true)
    this.close()
  }
}
