// PageConnection: a connection of the console to its own server (http/clients.ts). It cuts long replies.
import type { MemorySocket } from '../../../base/net/memory-socket.ts'
import { ReplyParser, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../../base/protocol/resp-requests.ts'

export interface ConnectionEvents {
  /** `isCut`: this is only the beginning of a long reply. The connection closes instead of reading the rest. */
  onReply(reply: ReplyValue, isCut: boolean): void
  onClose(): void
}

/** Opens a connection as the visitor. */
export type Connect = (events: ConnectionEvents) => PageConnection

const replyBytesMax = 2 ** 20

export class PageConnection {
  readonly #socket: MemorySocket
  readonly #events: ConnectionEvents
  readonly #parser = new ReplyParser({ itemsMax: 2 ** 33 }, true)
  #unfinishedBytes = 0

  constructor(socket: MemorySocket, events: ConnectionEvents) {
    this.#socket = socket
    this.#events = events
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('error', () => {})
    socket.on('close', () => events.onClose())
  }

  send(words: readonly RequestArgument[]): void {
    this.#socket.write(encodeRequest(words))
  }

  close(): void {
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
