// NodeListener: accepts connections with Node's own sockets. It is used for TLS, and on systems without the reactor.
import { createServer, type Server, type Socket } from 'node:net'
import { type Address, highWaterMark, type ListenAddress, type ListenEvents, type Listener } from './connection.ts'

export class NodeListener implements Listener {
  readonly #server: Server

  private constructor(server: Server) {
    this.#server = server
  }

  /** Rejects with the system's error if the address cannot be used. */
  static async listen({
    onConnection,
    onFault,
    ...place
  }: ListenAddress & ListenEvents<Socket>): Promise<NodeListener> {
    const server = createServer({ allowHalfOpen: true, highWaterMark }, onConnection)
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(place, resolve)
    })
    server.removeAllListeners('error')
    server.on('error', onFault)
    return new NodeListener(server)
  }

  get address(): Address | undefined {
    const address = this.#server.address()
    return address === null || typeof address === 'string' ? undefined : { host: address.address, port: address.port }
  }

  limit(connectionsMax: number): void {
    this.#server.maxConnections = connectionsMax
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#server.close(() => resolve()))
  }
}
