// A proxy on loopback that drops replies: it closes a connection instead of passing on what the server has sent.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export class LossyProxy {
  /** The port of the server for new connections. */
  target: number
  /** Decides for each chunk from the server. */
  drops: (chunk: Buffer) => boolean = () => false
  dropped = 0
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer({ noDelay: true }, (client) => this.#accept(client))

  private constructor(target: number) {
    this.target = target
  }

  static async listen(target = 0): Promise<LossyProxy> {
    const proxy = new LossyProxy(target)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** Drops the next chunk that begins with the reply of a client session. */
  dropNextReply(onDrop: () => void = () => {}): void {
    this.drops = (chunk) => {
      if (!isSessionReply(chunk)) return false
      this.drops = () => false
      onDrop()
      return true
    }
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #accept(client: Socket): void {
    const server = connect({ host: '127.0.0.1', port: this.target, noDelay: true })
    for (const socket of [client, server]) {
      this.#sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => {
        this.#sockets.delete(socket)
        client.destroy()
        server.destroy()
      })
    }
    client.pipe(server)
    server.on('data', (chunk: Buffer) => {
      if (!this.drops(chunk)) return void client.write(chunk)
      this.dropped++
      server.destroy()
    })
  }
}

export const isSessionReply = (chunk: Buffer): boolean => chunk.toString('latin1', 0, 4) === '*1\r\n'
