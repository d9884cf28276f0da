// Relays: carries all connections between members, so that a test can partition them without the rights of root. As in
// TCP, the bytes of a cut connection are delayed, and arrive when the partition heals.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

interface Relayed {
  readonly from: string
  readonly to: string
  readonly held: (() => void)[]
}

export class Relays {
  readonly #servers: Server[] = []
  readonly #addresses = new Map<string, string>()
  readonly #waiting = new Set<Relayed>()
  #side: ReadonlySet<string> = new Set()

  /** Returns the port that the member has to advertise. */
  async add(member: string, port: number): Promise<number> {
    const server = createServer({ noDelay: true }, (socket) => {
      socket.on('error', () => {})
      let hello = Buffer.alloc(0)
      const hear = (chunk: Buffer): void => {
        hello = Buffer.concat([hello, chunk])
        // The handshake has the advertised address of the member that dials.
        const [from] = [...this.#addresses].find(([, address]) => hello.includes(address)) ?? []
        if (from !== undefined) this.#relay(socket.off('data', hear), hello, { from, to: member, held: [] }, port)
      }
      socket.on('data', hear)
    })
    this.#servers.push(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const advertised = (server.address() as AddressInfo).port
    this.#addresses.set(member, `127.0.0.1:${advertised}`)
    return advertised
  }

  /** Separates these members from all others. */
  cut(members: readonly string[]): void {
    this.#side = new Set(members)
  }

  /** Returns the number of connections on which something was delayed. */
  heal(): number {
    const { size } = this.#waiting
    this.#side = new Set()
    for (const { held } of this.#waiting) for (const deliver of held.splice(0)) deliver()
    this.#waiting.clear()
    return size
  }

  [Symbol.dispose](): void {
    this.heal()
    for (const server of this.#servers) server.close()
  }

  #relay(inbound: Socket, hello: Buffer, relayed: Relayed, port: number): void {
    const outbound = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
    const forward = (source: Socket, target: Socket): void => {
      source.on('data', (chunk: Buffer) => this.#pass(relayed, () => target.write(chunk)))
      source.on('close', () => this.#pass(relayed, () => target.end()))
    }
    this.#pass(relayed, () => outbound.write(hello))
    forward(inbound, outbound)
    forward(outbound, inbound)
  }

  #pass(relayed: Relayed, deliver: () => void): void {
    if (this.#side.has(relayed.from) === this.#side.has(relayed.to)) deliver()
    else {
      relayed.held.push(deliver)
      this.#waiting.add(relayed)
    }
  }
}
