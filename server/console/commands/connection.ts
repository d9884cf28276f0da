// PageConnection: a connection of the console to its own server, within the process. The server treats it like that of
// any client, so the page gets the same rights, limits, forwarding and observers.
import type { IncomingMessage } from 'node:http'
import type { Identity } from '../../auth/users.ts'
import type { Connection } from '../../net/connection.ts'
import { MemorySocket } from '../../net/memory-socket.ts'
import { ReplyParser, type ReplyValue } from '../../protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../protocol/resp-requests.ts'

export type Accept = (socket: Connection, identity: Identity) => void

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

  /** The server sees the address of the browser. */
  constructor(accept: Accept, identity: Identity, { socket }: IncomingMessage, events: ConnectionEvents) {
    const { client, server } = MemorySocket.pair()
    const { remoteAddress, remotePort, localAddress, localPort } = socket
    this.#socket = client.unref()
    this.#events = events
    client.on('data', (chunk: Buffer) => this.#receive(chunk))
    client.on('error', () => {})
    client.on('close', () => events.onClose())
    accept(Object.assign(server, { remoteAddress, remotePort, localAddress, localPort }), identity)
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
